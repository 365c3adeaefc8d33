/**
 * Checks the arguments of a watch of a list. Unlike a range, it arrives in pieces, so its limit has
 * no ceiling.
 */
import { checkSignal } from './call-input.ts'
import { keyBytes } from './key-input.ts'
import { OptionReader } from './option-reader.ts'
import { checkRange, type CheckedRange } from './options.ts'

const rangeOptions = ['from', 'to', 'limit', 'reverse']

/** Without a `limitDefault`, that of a range counts. */
export function checkRangeWatch(
  list: unknown,
  options: unknown,
  limitDefault?: number
): { readonly range: CheckedRange; readonly signal: AbortSignal | undefined } {
  const signal = checkSignal('watchRange', options, rangeOptions)
  const reader = new OptionReader('range options', options, ['signal', ...rangeOptions])
  const limit =
    reader.get('limit') === Infinity
      ? Infinity
      : reader.integer('limit', limitDefault, 1, Number.MAX_SAFE_INTEGER)
  reader.finish()
  const range = checkRange(list, {
    from: reader.get('from'),
    to: reader.get('to'),
    reverse: reader.get('reverse')
  })
  // Throws for a name that leaves no room for an item.
  keyBytes([range.list, Uint8Array.of(0)])
  return { range: { ...range, limit: limit ?? range.limit }, signal }
}
