/** One page of a list or a collection. It is read in steps, so that a list of large values cannot fill the server's memory. */
import { StoreError } from '../../core/errors.ts'
import type { RangeOptions, RangeResult } from '../../store/api/requests.ts'
import type { Call } from './call.ts'
import { jsonReply, type Reply } from './replies.ts'

/** Items that are read at a time. */
export const stepItems = 32
const limitDefault = 100
const limitMax = 1000
/** A page ends with the step that brings it beyond this many characters. */
const pageLength = 4 * 1024 * 1024

/** Some entries, in the form in which they are sent. */
export interface Step extends Pick<RangeResult, 'next' | 'from' | 'isWhole'> {
  readonly entries: readonly object[]
  readonly unreadable?: readonly object[]
}

export async function pageReply({ target, request, charge }: Call, read: (options: RangeOptions) => Promise<Step>): Promise<Reply> {
  const { limit = limitDefault, ...options } = target.options
  if (limit < 1 || limit > limitMax) throw new StoreError('ERR_OPTIONS', `The parameter limit must be 1 to ${limitMax}.`)
  const bound = options.reverse === true ? 'to' : 'from'
  const steps: Step[] = []
  let [left, length] = [limit, 0]
  let next = options[bound]
  do {
    if (steps.length > 0) charge(1, 0)
    const step = await read({ ...options, [bound]: next, limit: Math.min(left, stepItems), signal: request.signal })
    steps.push(step)
    // An item that gives no entry counts too, so the work of one request is bounded.
    left -= stepItems
    length += JSON.stringify(step.entries).length
    next = step.next
  } while (next !== undefined && left > 0 && length < pageLength)
  return jsonReply({
    entries: steps.flatMap(({ entries }) => entries),
    unreadable: steps[0]?.unreadable && steps.flatMap(({ unreadable = [] }) => unreadable),
    next: next === undefined ? null : target.with(bound, next),
    from: steps.some(({ from }) => from === 'kept') ? 'kept' : 'owners',
    isWhole: steps.every(({ isWhole }) => isWhole)
  })
}
