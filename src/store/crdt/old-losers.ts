/**
 * Converts the losing value of a conflict (`conflicts.ts`) that is of an earlier schema version. Ada's
 * 2 euros have lost to Ben's 3, and version 2 stores cents in that field. Her value must then read as
 * 200. `upgrade` takes only whole entries, so her value is put into the entry's *original*, its state
 * before the upgrade (`originals.ts`), and that is converted.
 */
import type { DataType, Dotted } from '../api/data-types.ts'
import { valueAt, withValueAt } from '../support/value-path.ts'
import { registersIn, type Convert, type Ending } from './conflicts.ts'
import {
  byTime,
  childOf,
  emptyNode,
  isSameJson,
  latest,
  REGISTER_NODE,
  type DotStore
} from './dot-store.ts'
import { originalsIn } from './originals.ts'
import { isStamped } from './stamps.ts'
import { bylinesOf, writerOf } from './writers.ts'

/** How many of the original's registers `writerOfResult` tries, the latest written first. */
const trialsMax = 32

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
  /**
   * Finds whom to name as the writer of `result`, the value that `upgrade` has made at `path`. It
   * alters one field of the original at a time, the latest written first, and runs `upgrade` again.
   * The first field that changes the result gives the writer. Say that Ben's old app sets 7 euros,
   * and Cem's then renames the bill. Another title leaves the 700 cents as they are, but other
   * euros change them, so they are Ben's.
   */
  readonly writerOfResult: (
    store: DotStore,
    path: readonly string[],
    result: unknown
  ) => string | undefined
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
    writerOfResult: (store, path, result) => {
      const [original] = originalsIn(store)
      if (original === undefined) return undefined
      const givesOther = (change: (old: Value) => Value): boolean => {
        const entry = upgraded(store, original.version, change)
        return entry !== undefined && !isSameJson(valueAt(entry, path), result)
      }
      if (givesOther(old => old)) return undefined
      const source = [...registersIn({ type, node: original.root, path: [], nodeNames: [] }, 1)]
        .map(each => ({
          ...each,
          write: latest(childOf(each.node, REGISTER_NODE).values) as Dotted
        }))
        .sort((a, b) => byTime(b.write, a.write))
        .slice(0, trialsMax)
        .find(({ type: field, node, path: at }) => {
          const other = [field.read(emptyNode), 1, '1', true].find(
            each => field.accepts?.(each) && !isSameJson(each, field.read(node))
          )
          return givesOther(old => withValueAt(old, at, other))
        })
      return source && isStamped(source.write)
        ? writerOf(source.write, bylinesOf(original))
        : undefined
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
