/**
 * A *history segment* has only entries of a history's lists. A history soon outweighs its list, and
 * a newcomer needs none of it for her first rows. So each segment has one bit for each older one of
 * its listing, which is set for a history segment (`body.ts`). The first is the lowest of byte 0.
 */

/** `undefined` if no bit is set. */
export function historyBitsOf(areHistory: readonly boolean[]): Uint8Array | undefined {
  const bits = new Uint8Array(Math.ceil((areHistory.lastIndexOf(true) + 1) / 8))
  for (const [at, isHistory] of areHistory.entries())
    if (isHistory) bits[at >> 3] = (bits[at >> 3] ?? 0) | (1 << (at % 8))
  return bits.length === 0 ? undefined : bits
}

/** Splits the segments before a listing's head by the head's bits. Both parts are newest first. */
export function olderSegments(
  names: readonly string[],
  bits: Uint8Array | undefined
): { readonly history: readonly string[]; readonly others: readonly string[] } {
  const [history, others]: [string[], string[]] = [[], []]
  for (const [at, name] of names.slice(0, -1).entries()) {
    const isHistory = (((bits?.[at >> 3] ?? 0) >> (at % 8)) & 1) === 1
    const part = isHistory ? history : others
    part.unshift(name)
  }
  return { history, others }
}
