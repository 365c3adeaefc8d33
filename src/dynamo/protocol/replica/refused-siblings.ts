/**
 * True for so many siblings that a copy may have refused further ones, which a reader would then
 * miss.
 */
export function mayHaveRefused(siblings: number, heldSiblingsMax: number): boolean {
  return siblings > heldSiblingsMax / 2
}
