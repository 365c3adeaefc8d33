/**
 * Finds in a text what `JSON.parse` would refuse or change. `JSON.parse` rounds numbers without a
 * word, and its errors differ between runtimes and often have no place.
 */
import { jsonDepthMax } from '../../core/limits.ts'

export type JsonFault = { readonly offset: number } & (
  | { readonly kind: 'syntax'; readonly why: string }
  | { readonly kind: 'depth' }
  | { readonly kind: 'number'; readonly digits: string }
)

type Expected = 'value' | 'name' | 'colon' | 'comma'

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const WORD = /true|false|null/y
/** A text up to its closing quote, or up to its first mistake. */
// oxlint-disable-next-line no-control-regex -- JSON forbids exactly these characters in a text
const TEXT = /"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[^"\\\0-\x1f]*)*/y

/** Yields each number that would be changed. A fault of another kind is the last. */
export function* faultsIn(text: string): Generator<JsonFault, void> {
  /** The closing bracket of each open array and object. */
  const open: string[] = []
  let expected: Expected = 'value'
  let mayClose = false
  for (let offset = afterSpace(text, 0), end = 0; ; offset = afterSpace(text, end)) {
    const character = text[offset]
    const closer = open.at(-1)
    if (character === undefined && closer === undefined && expected === 'comma') return
    end = offset + 1
    if (mayClose && closer !== undefined && character === closer) {
      open.pop()
      expected = 'comma'
    } else if (expected === 'comma' && character === ',' && closer !== undefined) expected = closer === '}' ? 'name' : 'value'
    else if (expected === 'colon' && character === ':') expected = 'value'
    else if (expected === 'value' && (character === '[' || character === '{')) {
      if (open.push(character === '[' ? ']' : '}') > jsonDepthMax) return yield { kind: 'depth', offset }
      expected = character === '[' ? 'value' : 'name'
    } else if ((expected === 'value' || expected === 'name') && character === '"') {
      end = endOf(TEXT, text, offset)
      if (text[end] !== '"') return yield { kind: 'syntax', offset: end, why: whyNoText(text[end]) }
      end++
      expected = expected === 'name' ? 'colon' : 'comma'
    } else {
      const numberEnd = endOf(NUMBER, text, offset)
      end = expected === 'value' ? Math.max(numberEnd, endOf(WORD, text, offset)) : 0
      if (end === 0) return yield { kind: 'syntax', offset, why: whyUnexpected(text.slice(offset, offset + 9), expected, closer, mayClose) }
      if (numberEnd > 0 && !isKept(text.slice(offset, end))) yield { kind: 'number', offset, digits: text.slice(offset, end) }
      expected = 'comma'
    }
    mayClose = expected === 'comma' || character === '[' || character === '{'
  }
}

/** Like `line 21, column 16`. Both count from 1. */
export function placeOf(text: string, offset: number): string {
  let [line, lineStart] = [1, 0]
  for (const { index, 0: lineBreak } of text.slice(0, offset).matchAll(/\r\n?|\n/g))
    [line, lineStart] = [line + 1, index + lineBreak.length]
  return `line ${line}, column ${offset - lineStart + 1}`
}

/**
 * True if JavaScript writes the same number again, as it writes `1.5` for `1.50`. A fraction may
 * also have the 17 digits with which C writes the same double, as `0.10000000000000001` for `0.1`.
 */
function isKept(digits: string): boolean {
  if (digits.length <= 15 && !/e/i.test(digits)) return true
  const [number, decimal] = [Number(digits), decimalOf(digits)]
  if (!Number.isFinite(number)) return false
  return decimal === decimalOf(String(number)) || (/[.e]/i.test(digits) && decimal === decimalOf(number.toPrecision(17)))
}

/** One spelling for each size of a number: `1.50`, `-15e-1` and `0.15e1` are all `15e1`. */
function decimalOf(digits: string): string {
  const [, whole = '', fraction = '', exponent = '0'] = /^-?(\d+)\.?(\d*)(?:e(.+))?$/i.exec(digits) ?? []
  const all = whole + fraction
  const first = all.search(/[1-9]/)
  let end = all.length
  while (all[end - 1] === '0') end--
  return first < 0 ? '0' : `${all.slice(first, end)}e${whole.length - first + Number(exponent)}`
}

function afterSpace(text: string, offset: number): number {
  let end = offset
  while (text[end] === ' ' || text[end] === '\n' || text[end] === '\r' || text[end] === '\t') end++
  return end
}

/** 0 if the pattern does not match at the offset. */
function endOf(pattern: RegExp, text: string, offset: number): number {
  pattern.lastIndex = offset
  return pattern.test(text) ? pattern.lastIndex : 0
}

function whyNoText(found: string | undefined): string {
  if (found === undefined) return 'a text has no closing quote'
  return found === '\\'
    ? 'JSON has no such escape; write a backslash as \\\\'
    : 'a text has a line break or another control character in it'
}

function whyUnexpected(found: string, expected: Expected, closer: string | undefined, mayClose: boolean): string {
  if (/^(\/[/*]|#)/.test(found)) return 'JSON has no comments'
  if (/^-?(NaN|Infinity)/.test(found)) return 'JSON has no NaN and no Infinity; send null or a text'
  if (expected === 'comma' && closer === undefined) return 'more follows after the end of the value'
  const followsComma = !mayClose && expected === (closer === '}' ? 'name' : 'value')
  if (followsComma && closer !== undefined && found.startsWith(closer)) return `JSON has no comma before '${closer}'`
  const wanted = { value: 'a value', name: 'a name in double quotes', colon: "':'", comma: `',' or '${closer}'` }[expected]
  if (found === '') return `expected ${wanted}, and the body ends`
  return expected === 'value' && /^['\p{L}]/u.test(found) ? `expected ${wanted}; a text needs double quotes` : `expected ${wanted}`
}
