/**
 * True if a copy has so many siblings that it may have refused further ones, which a reader would
 * then miss.
 */
export function mayHaveRefused(siblings: number, heldSiblingsMax: number): boolean {
  return siblings > heldSiblingsMax / 2
}
