/**
 * A JSON scanner that finds what `JSON.parse` would refuse or change. `JSON.parse` rounds numbers
 * silently, and its errors differ between runtimes and often have no position.
 */
import { jsonDepthMax } from '../../dynamo/core/limits.ts'

export type JsonFault = { readonly offset: number } & (
  | { readonly kind: 'syntax'; readonly why: string }
  | { readonly kind: 'depth' }
  | { readonly kind: 'number'; readonly digits: string }
)

/**
 * What must come next. `'comma'` follows any value, and also allows a closing bracket or the end.
 */
type Expected = 'value' | 'name' | 'colon' | 'comma'

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const LITERAL = /true|false|null/y
/** A JSON string up to its closing quote, or up to its first mistake. */
const STRING = /"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[^"\\\0-\x1f]*)*/y

/**
 * Yields each number that `JSON.parse` would change. A fault of syntax or depth is yielded too, and
 * ends the scan.
 */
export function* faultsIn(text: string): Generator<JsonFault, void, void> {
  const scanner = new Scanner(text)
  while (!scanner.isDone) {
    const fault = scanner.step()
    if (fault === undefined) continue
    yield fault
    if (fault.kind !== 'number') return
  }
}

/** The scanner is iterative, so no nesting can overflow the stack. */
class Scanner {
  readonly #text: string
  /** The closing bracket of each open array and object. */
  readonly #closers: string[] = []
  #offset: number
  #expected: Expected = 'value'
  /** True after an opening bracket, and after a value. */
  #mayClose = false

  constructor(text: string) {
    this.#text = text
    this.#offset = afterSpace(text, 0)
  }

  get isDone(): boolean {
    return (
      this.#offset === this.#text.length && this.#closers.length === 0 && this.#expected === 'comma'
    )
  }

  /** Reads one bracket, comma, colon, string, number or literal. */
  step(): JsonFault | undefined {
    const character = this.#text[this.#offset] ?? ''
    const closer = this.#closers.at(-1)
    const expected = this.#expected
    if (this.#mayClose && character === closer) {
      this.#closers.pop()
      return this.#expect('comma')
    }
    if (expected === 'value') return this.#value(character)
    if (expected === 'name' && character === '"') return this.#quoted('colon')
    if (expected === 'colon' && character === ':') return this.#expect('value')
    if (expected === 'comma' && character === ',' && closer !== undefined)
      return this.#expect(closer === '}' ? 'name' : 'value')
    return this.#unexpected()
  }

  #value(character: string): JsonFault | undefined {
    const text = this.#text
    const offset = this.#offset
    if (character === '"') return this.#quoted('comma')
    if (character === '[' || character === '{') {
      if (this.#closers.push(character === '[' ? ']' : '}') > jsonDepthMax)
        return { kind: 'depth', offset }
      // `true` is `mayClose`, because an array or an object may be empty.
      return this.#expect(character === '[' ? 'value' : 'name', offset + 1, true)
    }
    const numberEnd = endOf(NUMBER, text, offset)
    const end = numberEnd || endOf(LITERAL, text, offset)
    if (end === 0) return this.#unexpected()
    this.#expect('comma', end)
    const digits = text.slice(offset, end)
    return numberEnd === 0 || roundTrips(digits) ? undefined : { kind: 'number', offset, digits }
  }

  #quoted(next: Expected): JsonFault | undefined {
    const end = endOf(STRING, this.#text, this.#offset)
    return this.#text[end] === '"'
      ? this.#expect(next, end + 1)
      : { kind: 'syntax', offset: end, why: whyInvalidString(this.#text[end]) }
  }

  /**
   * Moves on to `offset`, and notes what must come there. It returns `undefined` for "no fault".
   */
  #expect(next: Expected, offset = this.#offset + 1, mayClose = next === 'comma'): undefined {
    this.#expected = next
    this.#offset = afterSpace(this.#text, offset)
    this.#mayClose = mayClose
    return undefined
  }

  #unexpected(): JsonFault {
    const found = this.#text.slice(this.#offset, this.#offset + '-Infinity'.length)
    return {
      kind: 'syntax',
      offset: this.#offset,
      why: whyUnexpected(found, this.#expected, this.#closers.at(-1), this.#mayClose)
    }
  }
}

/** Formats an offset like `line 21, column 16`. Both count from 1. */
export function placeOf(text: string, offset: number): string {
  let line = 1
  let lineStart = 0
  for (const { index, 0: lineBreak } of text.slice(0, offset).matchAll(/\r\n?|\n/g)) {
    line += 1
    lineStart = index + lineBreak.length
  }
  return `line ${line}, column ${offset - lineStart + 1}`
}

/**
 * True if parsing these digits and printing the number gives the same decimal value, as `1.50`
 * gives `1.5`. A fraction also passes if it is the 17 digits that C prints for a double, such as
 * `0.10000000000000001` for `0.1`.
 */
function roundTrips(digits: string): boolean {
  // A double keeps any 15 decimal digits.
  if (digits.length <= 15 && !/e/i.test(digits)) return true
  const number = Number(digits)
  const decimal = decimalOf(digits)
  if (!Number.isFinite(number)) return false
  // JavaScript writes such an integer as `1e+21`, which other languages read as a float.
  if (Math.abs(number) >= 1e21 && !/[.e]/i.test(digits)) return false
  return (
    decimal === decimalOf(String(number)) ||
    (/[.e]/i.test(digits) && decimal === decimalOf(number.toPrecision(17)))
  )
}

/**
 * A canonical form of a number's magnitude, only for comparing. It has the significant digits, and
 * the exponent for a point in front of them. So `1.50`, `-15e-1` and `0.15e1` all give `15e1`.
 */
function decimalOf(digits: string): string {
  const [, whole = '', fraction = '', exponent = '0'] =
    /^-?(\d+)\.?(\d*)(?:e(.+))?$/i.exec(digits) ?? []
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

/** Returns the end of the pattern's match at the offset, or 0 if there is none. */
function endOf(pattern: RegExp, text: string, offset: number): number {
  pattern.lastIndex = offset
  return pattern.test(text) ? pattern.lastIndex : 0
}

function whyInvalidString(found: string | undefined): string {
  if (found === undefined) return 'a text has no closing quote'
  return found === '\\'
    ? 'JSON has no such escape; write a backslash as \\\\'
    : 'a text has a line break or another control character in it'
}

function whyUnexpected(
  found: string,
  expected: Expected,
  closer: string | undefined,
  mayClose: boolean
): string {
  if (/^(\/[/*]|#)/.test(found)) return 'JSON has no comments'
  if (/^-?(NaN|Infinity)/.test(found)) return 'JSON has no NaN and no Infinity; send null or a text'
  if (expected === 'comma' && closer === undefined) return 'more follows after the end of the value'
  const followsComma = !mayClose && expected === (closer === '}' ? 'name' : 'value')
  if (followsComma && closer !== undefined && found.startsWith(closer))
    return `JSON has no comma before '${closer}'`
  const wanted = {
    value: 'a value',
    name: 'a name in double quotes',
    colon: "':'",
    comma: `',' or '${closer}'`
  }[expected]
  if (found === '') return `expected ${wanted}, and the body ends`
  return expected === 'value' && /^['\p{L}]/u.test(found)
    ? `expected ${wanted}; a text needs double quotes`
    : `expected ${wanted}`
}
