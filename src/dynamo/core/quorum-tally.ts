/**
 * Counts the answers for a quorum (the Dynamo paper, section 4.5). A tally is an immutable value
 * that lists who was asked, who has acknowledged, and who has failed.
 *
 * A peer counts once, however often its answer arrives. The tally knows nothing of time, networks
 * or records: a coordinator adds the deadline.
 */
import type { PeerId } from './identifiers.ts'
import { appended, none, without } from './containers/short-list.ts'

export interface QuorumTally {
  /** R or W. */
  readonly needed: number
  /** Asked and silent so far. */
  readonly pending: readonly PeerId[]
  readonly acknowledged: readonly PeerId[]
  /** Refused, or silent for too long. */
  readonly failed: readonly PeerId[]
}

/** The tally of a request that needs `needed` acknowledgements and has asked nobody yet. */
export function quorumTally(needed: number): QuorumTally {
  return { needed, pending: none, acknowledged: none, failed: none }
}

/**
 * Records that `peer` was asked. A peer that had failed becomes pending again. A peer that has
 * already acknowledged stays acknowledged.
 */
export function ask(tally: QuorumTally, peer: PeerId): QuorumTally {
  if (tally.acknowledged.includes(peer) || tally.pending.includes(peer)) return tally
  const { needed, pending, acknowledged, failed } = tally
  return { needed, pending: appended(pending, peer), acknowledged, failed: without(failed, peer) }
}

/** Asks `peer` again and discards its earlier reply. */
export function askAgain(tally: QuorumTally, peer: PeerId): QuorumTally {
  const { needed, pending, acknowledged, failed } = tally
  return {
    needed,
    pending: appended(without(pending, peer), peer),
    acknowledged: without(acknowledged, peer),
    failed: without(failed, peer)
  }
}

/** Records an acknowledgement from `peer`, even after it timed out. */
export function acknowledge(tally: QuorumTally, peer: PeerId): QuorumTally {
  if (tally.acknowledged.includes(peer)) return tally
  const { needed, pending, acknowledged, failed } = tally
  return {
    needed,
    pending: without(pending, peer),
    acknowledged: appended(acknowledged, peer),
    failed: without(failed, peer)
  }
}

/** Records that `peer` refused or stayed silent, unless it has already acknowledged. */
export function fail(tally: QuorumTally, peer: PeerId): QuorumTally {
  if (tally.acknowledged.includes(peer) || tally.failed.includes(peer)) return tally
  const { needed, pending, acknowledged, failed } = tally
  return { needed, pending: without(pending, peer), acknowledged, failed: appended(failed, peer) }
}

/** True if `peer` was asked, whatever the outcome. Replies from other peers do not count. */
export function wasAsked(tally: QuorumTally, peer: PeerId): boolean {
  return (
    tally.pending.includes(peer) || tally.acknowledged.includes(peer) || tally.failed.includes(peer)
  )
}

/** True if the quorum would be missed even if every pending peer acknowledged. */
export function isShort({ needed, acknowledged, pending }: QuorumTally): boolean {
  return acknowledged.length + pending.length < needed
}
