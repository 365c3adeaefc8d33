/**
 * Wraps an entry's format, so that the collection's option `check` validates each write on the
 * device.
 */
import { writeStep } from '../../support/write-step.ts'
import type { EntryCheck } from '../../api/collections.ts'
import type { Writer } from '../../crdt/actors.ts'
import type { Format } from './formats.ts'

/**
 * The writers whose write has passed validation. A put is applied again on top of its own draft,
 * and a second validation would take it for an edit of that draft.
 */
const passed = new WeakMap<Writer, { readonly isPut: boolean }>()

export function checkedFormat<Value>(
  format: Format<Value>,
  check: EntryCheck,
  entry: { readonly list: string; readonly id: string; readonly expiresAt: number | undefined }
): Format<Value> {
  const validate: NonNullable<Format<Value>['check']> = (siblings, value) => {
    const answer: unknown = check({ ...entry, siblings, value })
    if (answer === writeStep) checked.isStep = true
  }
  const checked: Format<Value> = {
    ...format,
    check: validate,
    write: (all, value, writer, isKept) => {
      // A put repairs an entry whose bytes are of no use to anybody.
      const siblings = writer.isPut
        ? all.filter(each => format.read([each]).error?.code !== 'ERR_VALUE_MALFORMED')
        : all
      const write = (isPut: boolean): Uint8Array => {
        const bytes = format.write(siblings, value, { ...writer, isPut }, isKept)
        if (!writer.isPut || !passed.has(writer)) validate(all, bytes)
        passed.set(writer, { isPut })
        return bytes
      }
      const { isPut } = passed.get(writer) ?? writer
      try {
        return write(isPut)
      } catch (error) {
        // A put writes all fields. If the user may change only some, it is retried as an update,
        // which writes only the changed fields.
        if (isPut && siblings.some(each => each.value !== undefined)) return write(false)
        throw error
      }
    }
  }
  return checked
}
