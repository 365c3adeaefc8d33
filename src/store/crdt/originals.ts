/**
 * Lets a schema upgrade include the late edits of an old app. Say that version 2 stores cents where
 * version 1 stored euros. Ann upgrades an entry, while Bob's old app changes its price offline. His
 * edit must be converted too.
 *
 * So an upgraded entry keeps its *original*, which is its state in the old version, in an
 * *annotation* (a metadata node of its CRDT, the *store*). Each merge adds late edits to that
 * original. The stored upgrade is then *outdated*, and a reader who has the application's `upgrade`
 * makes it again. The new upgrade wins over the outdated ones, and edits of the upgraded entry stay
 * on top of it (`upgrades.ts`).
 *
 * A sibling's original may be unknown, as when it was too large to keep. Then the merge has no
 * original either, and the upgrade cannot be made again. Of the stored upgrades, the one to the
 * highest version counts, and among those the one that was made from the latest value.
 */
import type { DataType } from '../api/data-types.ts'
import { aligned } from './alignment.ts'
import {
  childOf,
  emptyNode,
  FINGERPRINTS_NODE,
  leafOf,
  ORIGINAL_NODE,
  storeOf,
  textOfStore,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { mergeStores } from './merge.ts'
import {
  hashOf,
  hasOutdatedUpgrade,
  hasUpToDateUpgrade,
  resultOfWinner,
  upgraded,
  winnerOf,
  withOneUpgrade
} from './upgrades.ts'
import { withOneList } from './writers.ts'

/** A larger original is not kept, so that its entry does not outgrow the limit on values. */
const originalLengthMax = 65_536

/** The original of an entry that was created in its version. */
export const noOriginal: DotStore = { version: 0, seen: new Map(), root: emptyNode }

/**
 * Returns the upgraded store. It has `value`, the result of the application's `upgrade`, and keeps
 * `original` in an annotation. When an upgrade is made again, `rival` is the store with the
 * outdated upgrades, which the new one must win over.
 */
export function upgradeOf<Value>(
  type: DataType<Value>,
  original: DotStore,
  value: Value,
  version: number,
  rival = noOriginal
): DotStore {
  const annotated = withOriginal({ ...original, version }, original)
  return upgraded(type, { ...annotated, version: original.version }, value, version, rival)
}

/** The merge of these stores, with the merge of their originals. */
export function mergeWithOriginals(stores: readonly DotStore[]): DotStore {
  const store = mergeStores(stores)
  const annotations = childOf(store.root, ORIGINAL_NODE).values
  const hasCurrentUpgrade = (each: DotStore): boolean =>
    each.version === store.version &&
    each.root.children.has(ORIGINAL_NODE) &&
    !hasOutdatedUpgrade(each)
  if (annotations.length === 0 || (annotations.length === 1 && stores.every(hasCurrentUpgrade)))
    return store
  // A store of an older version is an original itself. An empty list means that it is unknown.
  const originalsByStore = stores.map(each =>
    each.version < store.version ? [each] : originalsIn(each)
  )
  const originals = originalsByStore.flat().filter(({ version }) => version > 0)
  // The merge keeps no original if one is unknown, or if they are of different versions. Those may
  // have different units, and `upgrade` cannot lead from one to the other.
  if (
    originalsByStore.some(each => each.length === 0) ||
    new Set(originals.map(({ version }) => version)).size > 1
  )
    return withOriginal(store)
  // Whether an upgrade is outdated is told by a hash of the original's bytes, so equal originals
  // must have equal bytes. A merge keeps each side's list of writers, also with the writers of
  // values that it has dropped. `withOneList` leaves one list, without those.
  //
  // An upgrade converts a counter by adding to its old counts, so the original must have the same
  // old counts as the upgraded value. In a map they can differ, as when Bob's old app removes a key
  // that Ann's edit keeps alive. `aligned` corrects the original for that (`alignment.ts`).
  const original = aligned(store, withOneList(mergeStores([noOriginal, ...originals])), originals)
  const annotated = withOriginal(store, original)
  return hasOutdatedUpgrade(annotated) ? annotated : withOneUpgrade(annotated, original)
}

/**
 * Merges these stores. If the winning upgrade is outdated, `upgrade` makes it again from the merged
 * original. Its argument `rival` is the store whose upgrades the new one must win over.
 *
 * That is safe only if `upgrade` is deterministic. If it makes random ids, a second run would
 * change ids that people have relied on since, or add the same element again under a new id. So the
 * function is tested on an original whose result is known: that of a store whose upgrade is up to
 * date, or else the one that it has just upgraded. If the test gives another result, the stored
 * upgrade stays, and the original is dropped. If no upgrade is stored yet, the new one is used in
 * any case.
 */
export function mergeUpgraded(
  stores: readonly DotStore[],
  version: number,
  upgrade: (original: DotStore, rival?: DotStore) => DotStore
): DotStore {
  const store = mergeWithOriginals(stores)
  const [original] =
    store.version === version && hasOutdatedUpgrade(store) ? originalsIn(store) : []
  if (original === undefined) return store
  try {
    const redone = upgrade(original, store)
    const known =
      stores.find(each => each.version === version && hasUpToDateUpgrade(each)) ?? redone
    const isDeterministic = originalsIn(known).every(
      each => resultOfWinner(upgrade(each)) === resultOfWinner(known)
    )
    return isDeterministic || winnerOf(store) === undefined
      ? mergeWithOriginals([...stores, redone])
      : withOriginal(store)
  } catch {
    // A late edit that the function cannot take must not make the entry unreadable. The stored
    // upgrade counts.
    return store
  }
}

/**
 * Returns the store with `original` as its annotation, or with no annotation if `original` is
 * missing or too large. The annotation reuses the tuple of a value (actor, counter, time, JSON) for
 * a hash of the original, the store's version, the original's version, and the original itself.
 */
export function withOriginal(store: DotStore, original?: DotStore): DotStore {
  const text =
    original &&
    textOfStore({
      ...original,
      root: withChildren(original.root, [
        [ORIGINAL_NODE, emptyNode],
        [FINGERPRINTS_NODE, emptyNode]
      ])
    })
  const annotation =
    text === undefined || text.length > originalLengthMax
      ? emptyNode
      : leafOf([`^${hashOf(text).slice(0, 8)}`, store.version, original?.version ?? 0, text])
  return { ...store, root: withChildren(store.root, [[ORIGINAL_NODE, annotation]]) }
}

/**
 * Returns the originals of a store. It has one as a rule. But a value that release 0.1.0 has merged
 * has several annotations, and one that it has upgraded has an annotation of an earlier version.
 */
export function originalsIn({ root, version }: DotStore): readonly DotStore[] {
  return childOf(root, ORIGINAL_NODE).values.flatMap(([, storeVersion, , text]) =>
    storeVersion === version ? storeOf(text) : []
  )
}
