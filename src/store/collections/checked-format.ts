/** The format of an entry whose collection has the option `check`. */
import type { EntryCheck } from '../api/collections.ts'
import type { Writer } from './data-types/actors.ts'
import type { Format } from './formats.ts'

/** A put is made again on top of its own draft, and would look like an edit of that draft. */
const passed = new WeakMap<Writer, { readonly isPut: boolean }>()

export function checkedFormat<Value>(
  format: Format<Value>,
  check: EntryCheck,
  entry: { readonly list: string; readonly id: string; readonly expiresAt: number | undefined }
): Format<Value> {
  return {
    ...format,
    check: (siblings, value) => check({ ...entry, siblings, value }),
    write: (all, value, writer, isKept) => {
      // A put mends an entry whose bytes are of no use to anybody.
      const siblings = writer.isPut
        ? all.filter(each => format.read([each]).error?.code !== 'ERR_VALUE_MALFORMED')
        : all
      const write = (isPut: boolean): Uint8Array => {
        const bytes = format.write(siblings, value, { ...writer, isPut }, isKept)
        if (!writer.isPut || !passed.has(writer)) check({ ...entry, siblings: all, value: bytes })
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
}
