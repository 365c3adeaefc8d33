/**
 * Wraps an entry's format, so that the collection's option `check` validates each write on the
 * device.
 */
import { writeStep } from '../../support/write-step.ts'
import type { EntryCheck } from '../../api/collections.ts'
import type { Writer } from '../../crdt/actors.ts'
import type { Format } from './formats.ts'

/**
 * The edits that have passed validation, each known by its `Writer`. A put that `check` refuses is
 * tried again as an update (see below). `isPut` says which of the two forms has passed, so that the
 * edit takes the same form when it is computed again.
 *
 * A put is computed twice. The device stores the first result as a *draft* while it waits for the
 * owners, and then computes the put again on top of that draft. Only the first result is validated.
 * The second time, `check` would find the draft among the siblings, and would take Ada's put of a
 * new entry for an edit of an existing one.
 */
const validatedEdits = new WeakMap<Writer, { readonly isPut: boolean }>()

export function checkedFormat<Value>(
  format: Format<Value>,
  check: EntryCheck,
  entry: { readonly list: string; readonly id: string; readonly expiresAt: number | undefined }
): Format<Value> {
  const validate: NonNullable<Format<Value>['check']> = (siblings, value) => {
    const answer: unknown = check({ ...entry, siblings, value, deleted: format.deleted })
    // With this answer, `check` asks the outbox not to combine the write with earlier unsent ones.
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
      // A put ignores malformed siblings, so that it can repair the entry.
      const siblings = writer.isPut
        ? allSiblings.filter(each => format.read([each]).error?.code !== 'ERR_VALUE_MALFORMED')
        : allSiblings
      const { isPut } = validatedEdits.get(writer) ?? writer
      try {
        return write(siblings, { ...writer, isPut })
      } catch (error) {
        // Ada saves an entry unchanged. Such a put writes every field again with a new time, so
        // `check` refuses it if she may change only some fields. An update writes only the fields
        // that differ. So a failed put of an existing entry is tried once more, as an update.
        if (isPut && siblings.some(each => each.value !== undefined))
          return write(siblings, { ...writer, isPut: false })
        throw error
      }
    }
  }
  return checked
}
