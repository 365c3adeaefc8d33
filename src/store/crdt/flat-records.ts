/**
 * Reads the value of a *flat record*, whose fields are all registers, straight from its stored text.
 * Building its tree (`dot-store.ts`) takes several times as long, and a reader of a long list wants
 * nothing but the values.
 *
 * One regular expression matches the usual form of such an entry: each field has one value, and
 * there is no other node. That form has no conflict, no unknown field and nothing to merge. Any other
 * text, also a damaged one, is left to the general reader.
 */
import type { DataType } from '../api/data-types.ts'
import { parsed } from './dot-store.ts'

/** Gives `undefined` for a text that has not the usual form. The caller checks the version. */
type FlatReader = (text: string) => unknown

/**
 * The key is a record's method `read`. So a type that wraps a record has the record's flat reader
 * only if it reads as the record does.
 */
export const flatReaders: WeakMap<object, FlatReader> = new WeakMap()

/** What follows a field's name: a register with one value. It captures the value's JSON, in quotes. */
const register =
  /,\[\[\],\[\["=",\[\[\["[ !#-[\]-~]*"(?:,(?:0|[1-9]\d{0,14})){2},("[^"\\]*(?:\\.[^"\\]*)*")\]\],\[\]\]\]\]\]\]/

/** `fields` has the name and the type of each field, by the name of its node. */
export function flatReader(
  fields: ReadonlyMap<string, readonly [name: string, type: DataType<unknown>]>,
  template: Readonly<Record<string, unknown>>
): FlatReader {
  const stored = [...fields].sort(([a], [b]) => (a < b ? -1 : 1))
  let pattern: RegExp | undefined
  return text => {
    pattern ??= new RegExp(
      `^\\[\\d+,\\[],\\[\\[],\\[${stored
        .map(([node]) => `\\[${JSON.stringify(node).replace(/\W/g, '\\$&')}${register.source}`)
        .join()}]]]$`
    )
    try {
      const match = pattern.exec(text)
      if (match === null) return undefined
      const value = { ...template }
      let group = 1
      for (const [, [name, type]] of stored) {
        const part = parsed(parsed(match[group++] as string) as string)
        if (type.accepts?.(part) !== true) return undefined
        value[name] = part
      }
      return value
    } catch {
      // The general reader meets the same fault, and reports it.
      return undefined
    }
  }
}
