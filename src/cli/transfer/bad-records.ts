/**
 * Collects the bad records in the file of an import, with their lines, so that one run names
 * several mistakes. A *record* here is one row of CSV, or one JSON object.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { reasonOf } from '../../store/support/text.ts'
import type { RecordText } from './record-texts.ts'

type Position = Omit<RecordText, 'text'>

const problemsMax = 10

export class BadRecords {
  readonly #file: string
  readonly #problems: (Position & { readonly why: string })[] = []

  constructor(file: string) {
    this.#file = file
  }

  get isEmpty(): boolean {
    return this.#problems.length === 0
  }

  get isFull(): boolean {
    return this.#problems.length >= problemsMax
  }

  add({ line, column }: Position, why: string): void {
    this.#problems.push({ line, column, why: why.replace(/\.$/, '') })
  }

  /**
   * Runs `work` for a record. If it throws, the record is bad, and the result is `undefined`. The
   * app's codec or schema may throw anything.
   */
  attempt<Result>(record: RecordText, work: () => Result): Result | undefined {
    try {
      return work()
    } catch (error) {
      const details = isStoreError(error) ? error.details : {}
      const isRejected = isStoreError(error) && error.code === 'ERR_REJECTED'
      const why = isRejected ? String(details['reason']) : reasonOf(error)
      const offset = details['offset'] ?? fieldIn(record, why)
      this.add(typeof offset === 'number' ? positionIn(record, offset) : record, why)
      return undefined
    }
  }

  /** Returns one error that lists the bad records. `ending` is the end of its message. */
  error(ending: string): StoreError {
    const problems = this.#problems
      .toSorted((one, other) => one.line - other.line || one.column - other.column)
      .slice(0, problemsMax)
    // A whole column is often wrong in one way, so each advice is shown once. It follows the last
    // semicolon of `why`.
    const shownAdvice = new Set<string>()
    const lines = problems.map(({ line, column, why }, index) => {
      const place = `line ${line}${column > 1 ? `, column ${column}` : ''}`
      if (why === problems[index - 1]?.why) return `${place}: the same`
      const [, mistake = why, advice = ''] = /^(.*)(; .*)$/s.exec(why) ?? []
      const newAdvice = shownAdvice.has(advice) ? '' : advice
      shownAdvice.add(advice)
      return `${place}: ${mistake}${newAdvice}`
    })
    const more = this.isFull ? ' There may be more.' : ''
    return new StoreError(
      'ERR_VALUE_TYPE',
      `${this.#file}, ${lines.join('. And ')}.${more} ${ending}`,
      { details: { problems } }
    )
  }
}

/**
 * Returns the offset of the field that the message `why` names, if the record has several lines and
 * has that field once.
 */
function fieldIn({ text }: RecordText, why: string): number | undefined {
  // The field's name is parsed out of `why`. A data type's message begins with "The field NAME does
  // not fit", and the other messages have the name in quotes.
  const [, mistyped, unknown] =
    /^The field (.+?) does not fit|(?:got one with|no field for|in the column) "(.*?)"/.exec(why) ??
    []
  const name = `"${mistyped ?? unknown}":`
  const offset = text.indexOf(name)
  const occursOnce = offset >= 0 && offset === text.lastIndexOf(name)
  return occursOnce && text.includes('\n') ? offset : undefined
}

/**
 * Turns an offset in a record into a line and a column of the file. A record without its closing
 * brace fails only at the `{` of the next one, or at the end. Such a mistake is placed at the end
 * of the text before it, which is the line to fix.
 */
function positionIn(record: RecordText, offset: number): Position {
  const before = record.text.slice(0, offset)
  const isAfterEnd = (record.text[offset] ?? '{') === '{'
  const lines = (isAfterEnd ? before.trimEnd() : before).split(/\r\n?|\n/)
  const column = (lines.at(-1) ?? '').length + (lines.length === 1 ? record.column : 1)
  return { line: record.line + lines.length - 1, column }
}
