/**
 * Decides whether a *mailbox*, the log of a group's data at a relay, claims to have all of that
 * data. A newcomer who downloads the mailbox relies on the claim to tell her app that no item of a
 * list is missing.
 *
 * The claim is the field `source` in the summary of each *segment*, a file of the log
 * (`../format/body.ts`). A source describes the *data set* of the segment's writer, which is the
 * data that her replica holds. `origin` is the id of that data set, and `keys` is its size. The
 * field `awaited` names a data set that has not fully arrived. If it is set, the mailbox is
 * incomplete.
 *
 * Suppose that a relay has lost a mailbox, and Cy, who was just invited, adds an item. The mailbox
 * then has all of Cy's replica, but the next visitor must not take that one item for the whole
 * list. So Cy marks the mailbox as *unconfirmed*, until a member comes who has synced before.
 *
 * That mark is a source that is incomplete and has 0 keys. The 0 matters. A replica that meets a
 * source with more keys than its own counts itself as incomplete until it has downloaded that
 * source. The mark must not have that effect, and no replica has fewer than 0 keys. That also holds
 * for peers of earlier releases.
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
  // While this member is still uploading, the mailbox has only a part of her replica. So the claim
  // must have `awaited`. Unless she is waiting for another data set herself, it names her own.
  return isWhole ? own : { ...own, awaited: own.awaited ?? own.origin }
}

/**
 * True if the mailbox's latest claim says that it is incomplete, and this member can correct that:
 * she has all of the group's data, and may write.
 */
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
