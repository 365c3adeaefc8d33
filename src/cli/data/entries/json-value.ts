/** Parses JSON that a person has written, and says where it is wrong. */
import { faultsIn, type JsonFault } from '../../../app/runtime/json-faults.ts'

export type Parsed = { readonly value: unknown } | { readonly why: string; readonly offset: number }

/**
 * Matches a text that may have a number which needs more than a plain `JSON.parse`:
 * - A number with 16 digits or an exponent, which `JSON.parse` may silently round. `faultsIn`
 *   checks whether it would.
 * - `-0`, which `JSON.parse` keeps as a negative zero. `parseJson` returns a plain 0 for it.
 */
const oddNumber = /[\d.]{16}|\d[eE]|\B-0/

export function parseJson(text: string): Parsed {
  try {
    if (!oddNumber.test(text)) return { value: JSON.parse(text) as unknown }
  } catch {
    // `faultsIn` below finds the mistake again, and says what and where it is.
  }
  for (const fault of faultsIn(text)) return { why: whyOf(fault, text), offset: fault.offset }
  return { value: JSON.parse(text, (_, part: unknown) => (part === 0 ? 0 : part)) as unknown }
}

export function whyOf(fault: JsonFault, text: string): string {
  if (fault.kind === 'syntax') return fault.why.replace('the body ends', 'nothing follows')
  if (fault.kind === 'depth') return 'it is nested too deeply'
  const before = text.slice(Math.max(fault.offset - 100, 0), fault.offset)
  const field = /"([^"]*)"\s*:\s*$/.exec(before)?.[1]
  const what = field === undefined ? 'it' : `the field ${field}`
  return `${what} has a number that JavaScript would round; put it in quotes`
}
