/**
 * Converts the losing value of a conflict (`conflicts.ts`) that is of an earlier schema version. Ada's
 * 2 euros have lost to Ben's 3, and version 2 stores cents in that field. Her value must then read as
 * 200. `upgrade` takes only whole entries, so her value is put into the entry's *original*, its state
 * before the upgrade (`originals.ts`), and that is converted.
 */
import type { DataType } from '../api/data-types.ts'
import { valueAt, withValueAt } from '../support/value-path.ts'
import type { Convert, Ending } from './conflicts.ts'
import { isSameJson, type DotStore } from './dot-store.ts'
import { originalsIn } from './originals.ts'

interface OldLosers<Value> {
  /** Shows a loser as `upgrade` would have converted it. */
  readonly converter: (store: DotStore) => Convert
  /**
   * Returns `value` with the other fields that `upgrade` would have filled from a chosen loser. Say
   * that `upgrade` fills a new field `cents` from `euros`. There, 3 has won over 2, so `cents` is
   * 300. If Ada ends the conflict by choosing the 2, `cents` becomes 200, unless somebody has
   * edited it. `endings` are the conflicts that her write ends.
   */
  readonly withOldChoice: (store: DotStore, endings: readonly Ending[], value: Value) => Value
}

export function oldLosersOf<Value>(
  type: DataType<Value>,
  version: number,
  upgrade: ((value: Value, version: number) => Value) | undefined
): OldLosers<Value> {
  /**
   * What `upgrade` makes of the entry's original after `change`. It is `undefined` if that throws,
   * or if the entry is of a newer version than this program.
   */
  const upgraded = (store: DotStore, from: number, change: (old: Value) => Value): unknown => {
    if (store.version > version) return undefined
    const original = originalsIn(store).find(each => each.version === from) ?? store
    try {
      return upgrade?.(change(type.read(original.root)), from)
    } catch {
      return undefined
    }
  }
  return {
    converter: store => (path, value, from) => {
      const entry = upgraded(store, from, old => withValueAt(old, path, value))
      return valueAt(entry, path) ?? value
    },
    withOldChoice: (store, [ending], value) => {
      if (ending?.oldChoice === undefined || type.fieldAt === undefined) return value
      const { path, value: chosen, version: from } = ending.oldChoice
      const before = upgraded(store, from, old => old)
      const after = upgraded(store, from, old => withValueAt(old, path, chosen))
      const unedited = Object.entries(after ?? {}).filter(
        ([field]) =>
          field !== path[0] && isSameJson(valueAt(value, [field]), valueAt(before, [field]))
      )
      return { ...value, ...Object.fromEntries(unedited) }
    }
  }
}
