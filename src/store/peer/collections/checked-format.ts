/** The format of an entry whose collection has the option `check`. */
import { writeStep } from '../../support/write-step.ts'
import type { EntryCheck } from '../../api/collections.ts'
import type { Writer } from '../../crdt/actors.ts'
import type { Format } from './formats.ts'

/** A put is made again on top of its own draft, and would look like an edit of that draft. */
const passed = new WeakMap<Writer, { readonly isPut: boolean }>()

export function checkedFormat<Value>(
  format: Format<Value>,
  check: EntryCheck,
  entry: { readonly list: string; readonly id: string; readonly expiresAt: number | undefined }
): Format<Value> {
  const ask: NonNullable<Format<Value>['check']> = (siblings, value) => {
    const answer: unknown = check({ ...entry, siblings, value })
    if (answer === writeStep) checked.isStep = true
  }
  const checked: Format<Value> = {
    ...format,
    check: ask,
    write: (all, value, writer, isKept) => {
      // A put repairs an entry whose bytes are of no use to anybody.
      const siblings = writer.isPut
        ? all.filter(each => format.read([each]).error?.code !== 'ERR_VALUE_MALFORMED')
        : all
      const write = (isPut: boolean): Uint8Array => {
        const bytes = format.write(siblings, value, { ...writer, isPut }, isKept)
        if (!writer.isPut || !passed.has(writer)) ask(all, bytes)
        passed.set(writer, { isPut })
        return bytes
      }
      const { isPut } = passed.get(writer) ?? writer
      try {
        return write(isPut)
      } catch (error) {
        // A put states all fields. A user who may change only some of them states her changes.
        if (isPut && siblings.some(each => each.value !== undefined)) return write(false)
        throw error
      }
    }
  }
  return checked
}
