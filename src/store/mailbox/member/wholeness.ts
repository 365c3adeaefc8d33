/**
 * Decides whether a mailbox claims to have all of its group's data. The claim is the field `source`
 * in the summary of each segment (`../format/body.ts`). A source has an `origin`, which names a
 * data set, and a number of `keys`. If it also has `awaited`, the origin whose data is still to
 * come, it is incomplete.
 *
 * Suppose that a relay has lost a mailbox, and Cy, who was just invited, adds an item. The mailbox
 * then has all of Cy's replica, but the next visitor must not take that one item for the whole
 * list. So Cy marks the mailbox as *unconfirmed*, until a member comes who has synced before. The
 * mark is a source that is incomplete and has 0 keys. A replica waits only for a source that is
 * larger than itself, so this mark makes no replica of any release wait.
 */
import type { SyncSource } from '../../../dynamo/protocol/wire/messages.ts'
import type { Exchange } from './exchange.ts'

export function isUnconfirmed(source: SyncSource | undefined): boolean {
  return source?.awaited !== undefined && source.keys === 0
}

/**
 * Returns the claim for the next segment. `own` is this replica's claim, and `isLast` is true if
 * the mailbox will then have all of this replica.
 */
export function nextSource(exchange: Exchange, own: SyncSource, isLast: boolean): SyncSource {
  if (cannotConfirm(exchange)) return { origin: own.origin, keys: 0, awaited: own.origin }
  const before = exchange.known.checkpoint.summary?.source
  const isWhole = isLast || (before?.origin === own.origin && before.awaited === undefined)
  // A mailbox that is being filled says that it awaits this replica, as a newcomer would.
  return isWhole ? own : { ...own, awaited: own.awaited ?? own.origin }
}

/** True if the last writer had only a part of the group's data, and this member has all of it. */
export function canMarkWhole(exchange: Exchange): boolean {
  const { known, run } = exchange
  const isCalledPartial = known.checkpoint.summary?.source.awaited !== undefined
  if (!isCalledPartial || run.options.isReadOnly) return false
  return !run.protocol.isPartlySynced && !cannotConfirm(exchange)
}

/**
 * True for an invited member who has synced with nobody. Without the option `invited`, such a
 * member may be the founder, whose replica is the whole group.
 */
function cannotConfirm({ run }: Exchange): boolean {
  return run.options.invited && run.ringPeer.firstSync.state === 'none'
}
