/**
 * The outbox's part in a *redirect*. Ben has edited an entry offline, and a server refuses that
 * *moved write*, because Ada has moved the entry. The write stays in his outbox, on the disk, and
 * counts as unsent. Only a tab knows the entry's type and keys, so a tab takes it to the entry's new
 * key (`../../peer/collections/redirects.ts`), and then says here what has become of it.
 */
import { decodeUtf8, encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { isMoveTombstone, moveTombstone, type EntryPath } from '../../../dynamo/core/move-traces.ts'
import { isClosedMove, movedReasons } from '../../../dynamo/core/move-refusals.ts'
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { CausalContext } from '../../../dynamo/core/versions/causal-context.ts'
import { compareDots, formatDot } from '../../../dynamo/core/versions/dot.ts'
import { hybridTime } from '../../../dynamo/core/versions/hybrid-clock.ts'
import type { NewWrite, Sibling } from '../../../dynamo/core/versions/record.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { Entries } from './entries.ts'
import { saysMoved } from './entry-state.ts'
import type { OutboxEntry } from './entry.ts'
import type { Outbox } from './outbox.ts'
import { provisionalDot } from './provisional.ts'
import { idOf } from './refusals.ts'

export interface MovedWrite {
  readonly id: string
  /** The write as a read would show it, and as the owners would have stored it. */
  readonly sibling: SiblingInfo
  readonly stored: Sibling
  /** What its writer had seen. */
  readonly context: CausalContext
  /** True if a later moved write of the key was made on top of this one. */
  readonly isSuperseded: boolean
}

/**
 * - `'arrived'`: the entry has the write, which can go.
 * - `'resend'`: the delete is sent again, and no server will refuse it for the move.
 * - Otherwise the write cannot follow, and `peer.refused()` lists it with that reason.
 */
export type RedirectResult =
  | 'arrived'
  | 'resend'
  | { readonly reason: string; readonly value?: Uint8Array | undefined }

/** A listed write counts too, if it only waits for a tab that knows its collection. */
const isMoved = ({ state }: OutboxEntry): boolean =>
  state.stage === 'refused' && saysMoved(state.validationError)

/** The moved writes of a key, oldest first. A delete that waits for a put of its batch is not due. */
export function movedWritesOf(
  entries: Entries,
  key: Uint8Array,
  infoOf: (write: NewWrite<Uint8Array>) => SiblingInfo
): readonly MovedWrite[] {
  const moved = entries.ofKey(key).filter(each => isMoved(each) && !entries.awaitsPuts(each))
  return moved.map(entry => {
    const { request, value, expiresAtMs, madeAtMs, seenToSend } = entry
    const dot = provisionalDot(request)
    const wallTime = hybridTime(madeAtMs, [])
    const write = {
      dot,
      request,
      wallTime,
      clusterMs: 0,
      value,
      ...(expiresAtMs && { expiresAtMs })
    }
    return {
      id: idOf(entry),
      sibling: infoOf(write),
      stored: { ...write, superseded: seenToSend.writes },
      context: seenToSend.context,
      isSuperseded: moved.some(each => each.number > entry.number && each.hasSeen(entry))
    }
  })
}

/** Returns a function that reports the path and the id of each redirect that is new since its last call. */
export function redirectReporter(
  entries: () => Entries,
  report: (redirect: readonly [path: EntryPath, id: string]) => void
): () => void {
  const reported = new WeakSet<object>()
  return () => {
    for (const entry of entries().at.redirected.entries.values()) {
      const [list, id] = partsOf(entry.key)?.map(decodeUtf8) ?? []
      if (reported.has(entry.state) || list === undefined || id === undefined) continue
      reported.add(entry.state)
      report([[list, id], idOf(entry)])
    }
  }
}

/**
 * A tab that finds no home for a write may only lack its collection, which another tab has, or which
 * the page opens in a moment. So the write is listed only if that lasts this long.
 */
const homeUnknownMsMax = 4000
const homeUnknownSinceMs = new WeakMap<OutboxEntry, number>()

/** Without an `id`, it ends all redirects of the key. False if there is none, as when another tab was first. */
export async function endRedirect(
  { entries, failed }: Pick<Outbox, 'entries' | 'failed'>,
  key: Uint8Array,
  id: string | undefined,
  result: RedirectResult,
  nowMs: number
): Promise<boolean> {
  const end = async (entry: OutboxEntry): Promise<void> => {
    if (result === 'arrived') return failed.redirected(entry)
    if (result !== 'resend') {
      const sinceMs = homeUnknownSinceMs.get(entry) ?? nowMs
      homeUnknownSinceMs.set(entry, sinceMs)
      if (result.reason === movedReasons.redirect && nowMs - sinceMs < homeUnknownMsMax) return
      return failed.list(entry, encodeUtf8(result.reason), result.value)
    }
    if (isMoveTombstone(entry))
      entry.expiresAtMs = isClosedMove(entry) ? moveTombstone.resentClosed : moveTombstone.resent
    return failed.retry(entry)
  }
  const isMeant = (entry: OutboxEntry): boolean =>
    isMoved(entry) && (id === undefined || idOf(entry) === id)
  return (await Promise.all(entries.ofKey(key).filter(isMeant).map(end))).length > 0
}

/**
 * The dots of those `siblings` that this device has written, as far as it still retains its writes.
 * A request id cannot tell that, since Ben may choose one that begins like Ada's. If he has taken her
 * next one, the owners even acknowledge her write with the dot of his. So the bytes must be hers too.
 */
export function ownDotsAmong(
  entries: readonly OutboxEntry[],
  siblings: readonly Sibling<Uint8Array>[]
): readonly string[] {
  const isOwn = ({ dot, value }: Sibling<Uint8Array>): boolean =>
    entries.some(
      ({ receipt, value: own }) =>
        receipt !== undefined &&
        compareDots(receipt, dot) === 0 &&
        (own && value ? equalBytes(own, value) : own === value)
    )
  return siblings.filter(isOwn).map(({ dot }) => formatDot(dot))
}
