/**
 * Keeps an old app from editing a field that a newer `upgrade` has converted. Version 2 fills
 * `cents` from `euros`. If Ben's old tab corrected `euros` afterwards, nobody would ever see that.
 *
 * Ben's tab does not have the new `upgrade`, so it cannot know which fields that function reads.
 * The newer app therefore lists those fields, the *sources*, in each entry (`withSources`), and the
 * old app refuses to change them (`mustKeepSources`). If the entry's type has no fields, the whole
 * entry is the only source, and has the empty name. The newer app finds the sources by *trials*,
 * which are calls of `upgrade` whose results are thrown away.
 *
 * The sources are stored in an *annotation*, a metadata node of the entry's CRDT state
 * (`dot-store.ts`). It has one tuple for version 1, and one for the version just before the entry's
 * own, if that is a later one. `["1\n.euros", 1, 2, "0"]` says that the upgrade from version 1 to 2
 * reads `euros`. The last element is unused.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { DataType, Dotted } from '../api/data-types.ts'
import { valueAt } from '../support/value-path.ts'
import {
  childOf,
  COUNTER,
  emptyNode,
  isSameJson,
  leafOf,
  SOURCES_NODE,
  TIME,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { dryRunEdit } from './edit.ts'

type Fields = Readonly<Record<string, unknown>>

const nameOf = (type: DataType<unknown>, field: string): string =>
  `.${type.typeOf?.(field)?.storedName ?? field}`

/** What the trials of one `upgrade` have found so far. */
interface Findings {
  readonly type: DataType<unknown>
  readonly version: number
  /** The fields that had another value than their default in some trial. */
  readonly filled: Set<string>
  /** The node names of the sources, by the version of the old app. */
  readonly sources: ReadonlyMap<number, Set<string>>
}

const findingsByUpgrade = new WeakMap<object, Findings>()

/** Adds the annotation with the sources of `upgrade`, unless the store has it for its version. */
export function withSources<Value>(
  type: DataType<Value>,
  store: DotStore,
  upgrade: (value: Value, version: number) => Value
): DotStore {
  const { version, root } = store
  if (version < 2 || childOf(root, SOURCES_NODE).values.some(each => each[TIME] === version))
    return store
  const lists = [...sourcesOf(type, store, upgrade)].map(([from, names]): Dotted => [
    [from, ...[...names].sort()].join('\n'),
    from,
    version,
    '0'
  ])
  return { ...store, root: withChildren(root, [[SOURCES_NODE, leafOf(...lists)]]) }
}

/**
 * Sources belong to the function, so one entry's trials serve all others. But a function may read
 * `dollars` only in a bill that has some. So an entry is tried too if it fills a field that no
 * earlier one has filled, which happens at most once for each field.
 */
function sourcesOf<Value>(
  type: DataType<Value>,
  { version, root }: DotStore,
  upgrade: (value: Value, version: number) => Value
): Findings['sources'] {
  // An upgrade from the first version takes every step, so it stands for the versions in between.
  const oldVersions = [1, version - 1]
  if (type.fieldAt === undefined) return new Map(oldVersions.map(from => [from, new Set([''])]))
  const known = findingsByUpgrade.get(upgrade)
  const findings =
    known?.type === type && known.version === version
      ? known
      : {
          type,
          version,
          filled: new Set<string>(),
          sources: new Map(oldVersions.map(from => [from, new Set<string>()]))
        }
  findingsByUpgrade.set(upgrade, findings)
  const read = (): Fields => type.read(root) as Fields
  const newlyFilled = Object.entries(read()).filter(
    ([field, value]) => !findings.filled.has(field) && !isSameJson(value, type.fallbackOf?.(field))
  )
  if (findings === known && newlyFilled.length === 0) return findings.sources
  for (const [field] of newlyFilled) findings.filled.add(field)
  for (const [from, names] of findings.sources)
    for (const field of fieldsReadBy(fields => upgrade(fields as Value, from) as Fields, read))
      names.add(nameOf(type, field))
  return findings.sources
}

/**
 * Returns the fields that `upgrade` uses, and does not merely copy. Recording its reads is not
 * enough, because a spread such as `{ ...bill }` reads every field. So a field counts if it passes
 * one of two tests:
 *
 * - `upgrade` reads it by name, outside a spread. The proxy `spy` records that.
 * - With `poison` in place of the field's value, `upgrade` throws, fails to pass the poison on, or
 *   gives another field a different value.
 */
function fieldsReadBy(upgrade: (fields: Fields) => Fields, read: () => Fields): readonly string[] {
  const named = new Set<string | symbol>()
  let spread: string | symbol | undefined
  const spy = new Proxy(read(), {
    // A spread asks for each property's descriptor just before its value.
    getOwnPropertyDescriptor: (fields, name) =>
      Reflect.getOwnPropertyDescriptor(fields, (spread = name)),
    get: (fields, name): unknown => {
      if (spread !== name) named.add(name)
      spread = undefined
      return Reflect.get(fields, name)
    }
  })
  const attempt = (fields: Fields): Fields | undefined => {
    try {
      return { ...upgrade(fields) }
    } catch {
      return undefined
    }
  }
  attempt(spy)
  const [result, again] = [attempt(read()), attempt(read())]
  // Any use of a revoked proxy throws, also by a later step that reads a copy of the entry.
  const { proxy: poison, revoke } = Proxy.revocable({}, {})
  revoke()
  const isUsed = (field: string): boolean => {
    const trial = attempt({ ...read(), [field]: poison })
    if (result === undefined || trial?.[field] !== poison) return true
    // A field that differs between two runs on the same input, such as a random id, proves nothing.
    const isStable = (other: string): boolean => isSameJson(result[other], again?.[other])
    try {
      return Object.keys(result).some(
        other => other !== field && isStable(other) && !isSameJson(result[other], trial[other])
      )
    } catch {
      return true
    }
  }
  return Object.keys(read()).filter(field => named.has(field) || isUsed(field))
}

/** Throws if an app of this `version` would change a source of a newer upgrade to `value`. */
export function mustKeepSources<Value>(
  type: DataType<Value>,
  { root }: DotStore,
  version: number,
  value: Value
): void {
  const lists = childOf(root, SOURCES_NODE).values.filter(
    each => each[COUNTER] <= version && version < each[TIME]
  )
  if (lists.length === 0) return
  // The annotation has no list for most old versions. An upgrade from an earlier version takes this
  // version's steps too, so the list of the nearest version at or below this one is used.
  const nearest = Math.max(...lists.map(each => each[COUNTER]))
  const before = type.read(root)
  // The order of a set's elements is no change.
  const after = type.read(type.write(emptyNode, value, dryRunEdit))
  for (const [list, from, newerVersion] of lists)
    for (const name of from === nearest ? list.split('\n').slice(1) : []) {
      const field = type.fieldAt?.(name)
      const path = field === undefined ? [] : [field]
      const isKnown = field !== undefined || name === ''
      if (isKnown && !isSameJson(valueAt(before, path), valueAt(after, path)))
        throw new StoreError(
          'ERR_STORE_VERSION',
          `A newer version of this app has converted ${field ?? 'this entry'}, so nothing was ` +
            'written. Reload, and make the change again.',
          { details: { field, newerVersion } }
        )
    }
}
