/**
 * Wraps an entry's format, so that the collection's option `check` validates each write on the
 * device.
 */
import { writeStep } from '../../support/write-step.ts'
import type { EntryCheck } from '../../api/collections.ts'
import type { Writer } from '../../crdt/actors.ts'
import type { Format } from './formats.ts'

/**
 * The edits that have passed validation, each known by its `Writer`, and whether they passed as a
 * put or as an update. A put is computed again on top of its own *draft*, the value that the device
 * has stored while it waited for the owners. A second validation would mistake that for an edit.
 */
const validatedEdits = new WeakMap<Writer, { readonly isPut: boolean }>()

/** The checks that only observe. A write goes exactly as it would without such a check. */
export const observers: WeakSet<EntryCheck> = new WeakSet()

export function checkedFormat<Value>(
  format: Format<Value>,
  check: EntryCheck,
  entry: { readonly list: string; readonly id: string; readonly expiresAt: number | undefined }
): Format<Value> {
  const validate: NonNullable<Format<Value>['check']> = (siblings, value) => {
    const answer: unknown = check({ ...entry, siblings, value, deleted: format.deleted })
    if (answer === writeStep) checked.isStep = true
  }
  const checked: Format<Value> = {
    ...format,
    check: validate,
    write: (allSiblings, value, writer, isKept) => {
      const write = (siblings: typeof allSiblings, asWriter: Writer): Uint8Array => {
        const bytes = format.write(siblings, value, asWriter, isKept)
        if (!writer.isPut || !validatedEdits.has(writer)) validate(allSiblings, bytes)
        validatedEdits.set(writer, asWriter)
        return bytes
      }
      if (observers.has(check)) return write(allSiblings, writer)
      // A put ignores malformed siblings, so that it can repair the entry.
      const siblings = writer.isPut
        ? allSiblings.filter(each => format.read([each]).error?.code !== 'ERR_VALUE_MALFORMED')
        : allSiblings
      const { isPut } = validatedEdits.get(writer) ?? writer
      try {
        return write(siblings, { ...writer, isPut })
      } catch (error) {
        // A put that differs in nothing states all fields. If the user may change only some, it is
        // retried as an update, which states none.
        if (isPut && siblings.some(each => each.value !== undefined))
          return write(siblings, { ...writer, isPut: false })
        throw error
      }
    }
  }
  return checked
}
