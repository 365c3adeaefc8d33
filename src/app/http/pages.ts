/**
 * Answers an HTTP request for one page of a list or a collection. The page is read in several small
 * range reads (*steps*), so that a list of large values cannot fill the server's memory.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { RangeResult } from '../../store/api/requests.ts'
import type { Call } from './call.ts'
import { bytesIn } from './json-bytes.ts'
import { jsonReply, type Reply } from './replies.ts'
import { Rows, type Listing } from './rows.ts'

/** Items that are read at a time, and the bytes of values with which a step ends early. */
export const stepItems = 32
export const stepBytes: number = 1024 * 1024
const limitDefault = 100
const limitMax = 1000
/**
 * A page ends when it has read this many bytes of values, even if none of them has become a row of
 * the reply.
 */
const readBytesMax = 8 * stepBytes

interface Step extends Pick<RangeResult, 'next' | 'from' | 'isWhole'> {
  readonly items: number
  readonly bytes: number
  readonly isPageFull: boolean
}

export async function pageReply(call: Call, listing: Listing): Promise<Reply> {
  const { limit = limitDefault, ...options } = call.target.options
  if (limit < 1 || limit > limitMax)
    throw new StoreError('ERR_OPTIONS', `The parameter limit must be 1 to ${limitMax}.`)
  const bound = movingBoundOf(call)
  const rows = new Rows()
  const steps: Step[] = []
  let itemsLeft = limit
  let readBytes = 0
  let next = options[bound]
  for (let hasMore = true; hasMore;) {
    // Each further step counts as one more request against the user's rate limit.
    if (steps.length > 0) call.charge(1, 0)
    const step = await readStep(call, listing, rows, next, Math.min(itemsLeft, stepItems))
    steps.push(step)
    // A step may return fewer items than it asked for. If its limit on bytes has ended it, only
    // those items count. Otherwise it counts as a full step all the same, so that a page takes a
    // bounded number of steps.
    itemsLeft -= step.bytes >= stepBytes ? step.items : stepItems
    readBytes += step.bytes
    next = step.next
    const isPageComplete = next === undefined || itemsLeft <= 0 || step.isPageFull
    hasMore = !isPageComplete && readBytes < readBytesMax && call.hasCapacity()
  }
  const from = steps.some(step => step.from === 'kept') ? 'kept' : 'owners'
  return jsonReply({
    entries: rows.shown,
    unreadable: rows.unreadable(listing),
    next: next === undefined ? null : call.target.with(bound, next),
    from,
    // A page is not whole if it began in the cache (`'kept'`) and ended at the owners, because its
    // last steps are then newer than its first.
    isWhole: steps.every(({ isWhole }) => isWhole) && steps.at(-1)?.from === from
  })
}

/** The end of the range that moves from step to step. */
const movingBoundOf = ({ target }: Call): 'from' | 'to' =>
  target.options.reverse === true ? 'to' : 'from'

/** Reads up to `itemsMax` items from `start` on, and adds as many to `rows` as fit. */
async function readStep(
  call: Call,
  listing: Listing,
  rows: Rows,
  start: Uint8Array | undefined,
  itemsMax: number
): Promise<Step> {
  const { options } = call.target
  const bound = movingBoundOf(call)
  const range = {
    ...options,
    [bound]: start,
    // `isWhole` says that no item is missing. A cache may have each step's items as of another
    // moment, and lack what was added in between. So each step passes the bounds of the first one,
    // and the cache judges `isWhole` for all steps so far.
    firstPage: { from: options.from, to: options.to },
    limit: itemsMax,
    bytesMax: stepBytes,
    signal: call.request.signal
  }
  const { entries, next, from, isWhole } = await call.peer.range(listing.list, range)
  const firstUnfit = entries.findIndex(item => !rows.add(listing.rowOf(item)))
  // The rows so far count against the server's memory limit for replies.
  call.hold(rows.bytes)
  const bytes = entries.reduce((sum, { values }) => sum + bytesIn(values), 0)
  // The next page begins at the first item that did not fit. Forwards, that item becomes the
  // inclusive bound `from`. In reverse the bound is `to`, which is exclusive, so it has to name the
  // last item that did fit.
  const isPageFull = firstUnfit >= 0
  const boundAt = bound === 'from' ? firstUnfit : firstUnfit - 1
  const rest = isPageFull ? (entries[boundAt]?.item ?? start) : next
  return { next: rest, from, isWhole, items: entries.length, bytes, isPageFull }
}
