/**
 * A streaming splitter: cuts a file into the texts of its JSON records, without holding more than
 * one. The records may be lines, the elements of an array, or objects of several lines each, as
 * `jq` prints them.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import { recordCharactersMax } from './limits.ts'
import { badFile } from './faults.ts'

export interface RecordText {
  readonly text: string
  /** Where the record begins. Both numbers count from 1. */
  readonly line: number
  readonly column: number
}

const tab = 9
const lineFeed = 10
const carriageReturn = 13
const space = 32
const quote = 34
const comma = 44
const backslash = 92
const arrayStart = 91
const arrayEnd = 93
const objectStart = 123
const objectEnd = 125
const byteOrderMark = 0xfeff
/** This character begins each record of RFC 7464, which `jq --seq` writes. */
const recordSeparator = 0x1e
const separators = new Set([space, tab, comma, byteOrderMark, recordSeparator])

/** Throws `ERR_VALUE_MALFORMED` if a record exceeds the size limit, or an array is never closed. */
export async function* recordTexts(
  chunks: AsyncIterable<string>
): AsyncGenerator<RecordText, void> {
  const splitter = new Splitter()
  for await (const chunk of chunks) yield* splitter.take(chunk)
  yield* splitter.end()
}

/**
 * A scanner that tracks only strings and the depth of brackets. A record ends where its outermost
 * bracket closes. A malformed record must end too, so that the later records are still found. So a
 * line break also ends a record in two cases: inside a string, where JSON allows none, and while no
 * bracket is open.
 */
class Splitter {
  #line = 1
  #column = 0
  #previous = 0
  #isInArray = false
  /** The record that has begun, with its text from earlier chunks. */
  #openRecord: RecordText | undefined
  #depth = 0
  #isInString = false
  #isEscaped = false;

  *take(chunk: string): Iterable<RecordText> {
    let start = 0
    for (let at = 0; at < chunk.length; at++) {
      const code = chunk.charCodeAt(at)
      const isLineEnd = code === lineFeed || code === carriageReturn
      this.#advancePosition(code, isLineEnd)
      if (this.#openRecord === undefined) {
        if (isLineEnd || this.#skipsBetweenRecords(code)) continue
        this.#openRecord = { text: '', line: this.#line, column: this.#column }
        start = at
      }
      const endsAtLineBreak = isLineEnd && (this.#isInString || this.#depth === 0)
      if (!endsAtLineBreak && !this.#scanForEnd(code)) continue
      yield { ...this.#openRecord, text: this.#openRecord.text + chunk.slice(start, at + 1) }
      this.#openRecord = undefined
      this.#depth = 0
      this.#isInString = false
      this.#isEscaped = false
    }
    if (this.#openRecord === undefined) return
    // The record goes on in the next chunk.
    this.#openRecord = { ...this.#openRecord, text: this.#openRecord.text + chunk.slice(start) }
    if (this.#openRecord.text.length <= recordCharactersMax) return
    // A bracket may be missing. The text so far is yielded, because parsing it tells where.
    yield this.#openRecord
    throw this.#fault(`the record of line ${this.#openRecord.line} has not ended yet`)
  }

  *end(): Iterable<RecordText> {
    if (this.#openRecord !== undefined) yield this.#openRecord
    else if (this.#isInArray)
      throw this.#fault("the array has no ']', so the file may be cut short")
  }

  #fault(why: string): StoreError {
    return badFile(why, this.#line)
  }

  /** Counts lines and columns for error messages. CR and LF together are one line break. */
  #advancePosition(code: number, isLineEnd: boolean): void {
    const isSecondHalfOfCrLf = code === lineFeed && this.#previous === carriageReturn
    this.#previous = code
    this.#column = isLineEnd ? 0 : this.#column + 1
    if (isLineEnd && !isSecondHalfOfCrLf) this.#line++
  }

  /**
   * True for a character between records, including the brackets of an array around them. Files
   * that were joined with `cat` have several arrays, or byte order marks in the middle.
   */
  #skipsBetweenRecords(code: number): boolean {
    const outerBracket = this.#isInArray ? arrayEnd : arrayStart
    if (code !== outerBracket) return separators.has(code)
    this.#isInArray = !this.#isInArray
    return true
  }

  /** Takes the next character of the open record. Returns true if it closes the record. */
  #scanForEnd(code: number): boolean {
    if (this.#isInString) {
      // A quote ends the string, unless a backslash precedes it that is not itself escaped.
      this.#isInString = this.#isEscaped || code !== quote
      this.#isEscaped = !this.#isEscaped && code === backslash
    } else if (code === quote) this.#isInString = true
    else if (code === objectStart || code === arrayStart) this.#depth++
    else if (code === objectEnd || code === arrayEnd) return --this.#depth <= 0
    return false
  }
}
