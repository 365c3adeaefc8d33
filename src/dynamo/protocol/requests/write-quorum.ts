/**
 * When a write has its quorum. In a stable ring, that is when W distinct peers have acknowledged it.
 *
 * While members join or leave, a key has owners in two rings (`../membership/rings.ts`), and a
 * reader may know only one of those rings. So a write needs a joint quorum: W holders in each ring.
 * Suppose that Dee takes the place of Cy among the owners Ada, Ben and Cy, with R = W = 2. Ada and
 * Dee are no quorum, because a reader who has not heard of Dee could ask Ben and Cy.
 */
import { assert } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { QuorumTally } from '../../core/quorum-tally.ts'

export interface WriteQuorum {
  readonly w: number
  readonly sloppy: boolean
  /** The key's owners before the ring change, and after it. They are equal in a stable ring. */
  readonly serving: readonly PeerId[]
  readonly next: readonly PeerId[]
  /** All peers that have owned the key since the put began. Any other peer is a fallback. */
  readonly everOwners: readonly PeerId[]
  /** The owners whose acknowledgement may still come. */
  readonly awaited: readonly PeerId[]
}

export function hasWriteQuorum(tally: QuorumTally, quorum: WriteQuorum): boolean {
  const { acknowledged, needed } = tally
  return (
    acknowledged.length >= needed &&
    hasQuorumAmong(quorum.next, acknowledged, quorum) &&
    hasQuorumAmong(quorum.serving, acknowledged, quorum)
  )
}

/**
 * Returns true if the write has its quorum in the ring in which `owners` own the key.
 *
 * The acknowledgements of those owners count. So does that of a fallback, because its hint takes
 * the write to an owner. Any other peer that has owned the key since the put began does not count:
 * it has stored the write as an owner, and so without a hint.
 *
 * A sloppy put prefers availability. Once no further owner of this ring can reply, the put does
 * without this ring's quorum.
 */
function hasQuorumAmong(
  owners: readonly PeerId[],
  acknowledged: readonly PeerId[],
  { w, sloppy, everOwners, awaited }: WriteQuorum
): boolean {
  const holders = acknowledged.filter(peer => owners.includes(peer) || !everOwners.includes(peer))
  if (holders.length >= Math.min(w, owners.length)) return true
  return sloppy && !owners.some(owner => awaited.includes(owner))
}

/** Call before a caller is told that its write has a quorum. */
export function assertQuorum({ needed, acknowledged }: QuorumTally): void {
  assert(acknowledged.length >= needed, 'a write succeeded with fewer acknowledgements than W')
  assert(
    acknowledged.every((peer, place) => acknowledged.indexOf(peer) === place),
    'one peer counted twice in a quorum'
  )
}
