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

/** A step reads up to `stepItems` items, and ends early once their values have `stepBytes`. */
export const stepItems = 32
export const stepBytes: number = 1024 * 1024
const limitDefault = 100
const limitMax = 1000
/**
 * A page ends when it has read this many bytes of values, however small the JSON that the reply
 * shows for them, and even if none of them has become a row of the reply.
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
    // A step that has reached `stepBytes` is charged only the items that it has returned. Any other
    // step is charged `stepItems`, even if it has returned fewer. Otherwise short steps could use
    // up the page's limit so slowly that their number had no bound.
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
    // `'kept'` means that a step was answered from this peer's cache, because the owners were out
    // of reach. If the owners have answered the last step after that, the page joins an older state
    // of the list to a newer one, so it is not called whole.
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
    // `isWhole` says that no item is missing. Say that the cache got the items of step 1 on Monday,
    // and those of step 2 on Friday. Each is complete by itself, but step 1 lacks an item from
    // Wednesday. With `firstPage`, the cache reports `isWhole` only if all steps so far are
    // complete as one range.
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
