/** Parses JSON that a person has written, and says where it is wrong. */
import { faultsIn, type JsonFault } from '../../../app/runtime/json-faults.ts'

export type Parsed = { readonly value: unknown } | { readonly why: string; readonly offset: number }

/**
 * Matches the numbers for which a plain `JSON.parse` is not enough. It may silently round a number
 * with 16 digits or an exponent, so `faultsIn` has to check the text. And it keeps `-0`, which
 * `parseJson` turns into 0.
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
