/**
 * Checks the arguments of `indexOf` and of its queries. A query's range of keys becomes a *span*,
 * which is the same range as two encoded texts (`key-order.ts`).
 */
import { OptionReader } from '../store/support/option-reader.ts'
import { kindOf } from '../store/support/text.ts'
import { spanOf, type Span } from './key-order.ts'

const nameBytesMax = 256
const rangesMax = 256
const rangeOptions = ['prefix', 'startsWith', 'from', 'to']

export interface CheckedQuery {
  readonly span: Span
  /**
   * An entry can have several keys in one index. To match, it needs a key in `span`, and also a key
   * in each of these spans.
   */
  readonly and: readonly Span[]
  readonly isReverse: boolean
  readonly limit: number
  readonly signal: AbortSignal | undefined
}

export function checkDefinition(definition: unknown): void {
  const reader = new OptionReader('indexOf options', definition, ['name', 'version', 'keys'])
  reader.text('name', '', nameBytesMax)
  reader.integer('version', 1, 1, Number.MAX_SAFE_INTEGER)
  if (typeof reader.get('keys') !== 'function')
    reader.problem('ERR_OPTIONS', 'keys must be a function that returns the keys of a value')
  reader.finish()
}

/** `call` names the public call in errors. `options` are those that it takes besides a range. */
export function checkQuery(call: string, query: unknown, options: readonly string[]): CheckedQuery {
  const reader = new OptionReader(`${call} options`, query, [...rangeOptions, 'and', ...options])
  const given = reader.get('and') ?? []
  const isList = Array.isArray(given) && given.length <= rangesMax
  if (!isList) reader.problem('ERR_OPTIONS', `and must be an array of at most ${rangesMax} ranges`)
  const checked = {
    span: spanIn(reader),
    and: (isList ? given : []).map((range: unknown) => {
      const inner = new OptionReader(`A range in the option and of ${call}`, range, rangeOptions)
      const span = spanIn(inner)
      inner.finish()
      return span
    }),
    isReverse: reader.boolean('reverse', false),
    limit:
      reader.get('limit') === Infinity
        ? Infinity
        : reader.integer('limit', Infinity, 1, Number.MAX_SAFE_INTEGER),
    signal: reader.signal('signal')
  }
  reader.finish()
  return checked
}

function spanIn(reader: OptionReader): Span {
  const [prefix, text, from, to] = rangeOptions.map(name => reader.get(name))
  const startsWith = typeof text === 'string' ? text : undefined
  if (startsWith !== text)
    reader.problem('ERR_OPTIONS', `startsWith must be a text, got ${kindOf(text)}`)
  const span = reader.check('prefix, from or to', () => spanOf({ prefix, startsWith, from, to }))
  // An invalid range has no span. The empty one only stands in until `reader.finish` throws.
  return span ?? { from: '', to: '' }
}
