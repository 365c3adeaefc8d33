/**
 * The CRDT join, which merges the stores of concurrent writes. It is commutative, associative and
 * idempotent: neither their order nor their grouping matters, and neither does merging a store
 * twice.
 *
 * - An element of a set, or an edit of a map's entry, stays unless one of the stores has removed
 *   it.
 * - An entry of a map is the merge of the *snapshots* of its remaining edits. An edit's snapshot is
 *   the entry as the writer of that edit left it (`snapshots.ts`). So an edit that wins over a
 *   removal keeps the value that its writer saw.
 * - Counts and the values of registers are never removed, only replaced by later ones. A register
 *   keeps each value that no other has replaced (`stamps.ts`).
 * - A counter counts a request once, however many of its attempts it has (`attempts.ts`).
 *
 * A *store* is the state of one value (`dot-store.ts`), and `seen` is its version vector. An
 * *actor* is the name under which edits are made, and a *count* is one actor's share of a counter.
 *
 * Schema upgrades write under actors of their own, the `upgraders` (`upgrades.ts`). If Ada and Ben
 * both upgrade an entry offline, it must still be converted only once. So the merge first collects
 * what both upgrades wrote. Then `withOneUpgrade` ranks them: one *wins*, and the values of the
 * other are dropped.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { hasSeen, isRetired } from './actors.ts'
import { withRepeatsUndone } from './attempts.ts'
import {
  ACTOR,
  actorsIn,
  byTime,
  childOf,
  COUNTER,
  COUNTER_NODE,
  emptyNode,
  hasDot,
  isEntry,
  isRemovable,
  JSON_TEXT,
  REGISTER_NODE,
  TIME,
  UPGRADES_NODE,
  withChildren,
  withEachChild,
  type DotStore
} from './dot-store.ts'
import { hasAllRemovalAnnotations, removedAtVersion, removedInside } from './removals.ts'
import { withoutSummed } from './retirement.ts'
import { plus, snapshotsOf, withSnapshots } from './snapshots.ts'
import { isStamped, unreplaced } from './stamps.ts'
import { upgradersOf, withOneUpgrade, withUpgradesRecognised } from './upgrades.ts'

/** One of the stores that are merged, at the node that is being merged. */
interface Side {
  readonly node: DotNode
  readonly seen: ReadonlyMap<string, number>
  /**
   * A version vector. If it covers the dot of an element or an entry, and this side lacks that dot,
   * then this side has removed it.
   *
   * Outside maps it equals `seen`. Inside a map's entry, `seen` cannot tell a dot that was removed
   * by itself from one that went with the whole entry. So there it is the entry's own record of
   * what was removed inside it (`removals.ts`), if all its writers have kept that record.
   */
  readonly removed: ReadonlyMap<string, number>
}

/** The version from which each upgrade began, by its actors. */
type Upgraders = ReadonlyMap<string, number>

const nothing: ReadonlyMap<string, number> = new Map()

/**
 * Merges the stores. Even a single store may need a merge, because release 0.1.0 may have stored
 * it. That release's merge did not handle upgrades, retired actors, or requests that were counted
 * twice.
 */
export function mergeStores(inputs: readonly DotStore[]): DotStore {
  const mayConflict =
    inputs.length > 1 || inputs.some(({ root }) => root.children.has(UPGRADES_NODE))
  const stores = mayConflict ? inputs.map(withUpgradesRecognised) : inputs
  const [first] = stores
  if (stores.length === 1 && first !== undefined && needsNoCleanup(first))
    return withRepeatsUndone(first)
  const seen = new Map<string, number>()
  for (const store of stores)
    for (const [actor, counter] of store.seen)
      seen.set(actor, Math.max(counter, seen.get(actor) ?? 0))
  const sides = stores.map(store => ({ node: store.root, seen: store.seen, removed: store.seen }))
  const root = mergedChildren(sides, upgradersOf(...stores))
  return withRepeatsUndone(
    withOneUpgrade({ version: Math.max(...stores.map(({ version }) => version)), seen, root })
  )
}

function needsNoCleanup({ root, seen }: DotStore): boolean {
  return (
    childOf(root, UPGRADES_NODE).values.length < 2 &&
    ![...seen.keys()].some(actor => isRetired(actor, seen))
  )
}

/**
 * Merges the children of one node, name by name. A *removable* child is an element of a set or an
 * entry of a map, and its values are the dots of the edits that keep it alive.
 */
function mergedChildren(sides: readonly Side[], upgraders: Upgraders): DotNode {
  if (sides.every(({ node }) => node.children.size === 0)) return emptyNode
  const names = new Set(sides.flatMap(({ node }) => [...node.children.keys()]))
  const merged = (name: string): DotNode => {
    const below = sides.map(side => ({ ...side, node: childOf(side.node, name) }))
    if (!isRemovable(name))
      return { ...mergedChildren(below, upgraders), values: mergedValues(name, below, upgraders) }
    const removedAt = Math.max(...sides.map(({ node }) => removedAtVersion(node, name)))
    // True for the actor of an upgrade whose result a user has removed at a later schema version.
    const isUndone = (actor: string): boolean => (upgraders.get(actor) ?? Infinity) < removedAt
    const values = survivors(below, (side, value) => hasSeen(side.removed, value)).filter(
      ([actor]) => !isUndone(actor)
    )
    if (values.length === 0 || !isEntry(name)) return { ...emptyNode, values }
    return mergedEntry(below, values, upgraders, isUndone)
  }
  return withChildren(
    emptyNode,
    [...names].map(name => [name, merged(name)])
  )
}

/**
 * Merges an entry of a map, in which these `edits` remain. An *editor* is a side that has one of
 * them. The entry is the merge of the editors' snapshots and of what upgrades wrote at the other
 * sides. If several edits remain, each keeps its own snapshot, since a later removal may see only
 * some of them.
 */
function mergedEntry(
  sides: readonly Side[],
  edits: readonly Dotted[],
  upgraders: Upgraders,
  isUndone: (actor: string) => boolean
): DotNode {
  const isEditor = ({ node }: Side): boolean => edits.some(edit => hasDot(node, edit))
  const editors = sides.filter(isEditor)
  const upgrades = upgradesOfOthers(sides, editors, upgraders, isUndone)
  // If all editors have exactly these edits, they also have the same snapshots. The annotation that
  // holds those snapshots then stays as it is.
  const haveSameEdits = editors.every(
    ({ node }) => node.values.length === edits.length && edits.every(edit => hasDot(node, edit))
  )
  const snapshots = editors
    .flatMap(({ node: entry, seen }) =>
      (haveSameEdits ? [entry] : snapshotsOf(entry)).map(node => ({
        node,
        seen,
        removed: removedInside(node, upgraders) ?? seen
      }))
    )
    .filter(isEditor)
  const merged = { ...mergedChildren([...snapshots, ...upgrades], upgraders), values: edits }
  if (haveSameEdits || edits.length < 2 || !hasAllRemovalAnnotations(merged, upgraders))
    return merged
  // The upgrades' values are added to every snapshot. A writer may have had an upgrade that loses,
  // and the values of the winning upgrade must then take its place in that writer's snapshot.
  const upgraded = { ...onlyBy(actor => upgraders.has(actor), merged), values: [] }
  const snapshotOf = (edit: Dotted): DotNode => {
    const own = snapshots.filter(({ node }) => hasDot(node, edit))
    return plus({ ...mergedChildren(own, upgraders), values: [edit] }, upgraded)
  }
  return withSnapshots(merged, edits.map(snapshotOf))
}

/**
 * Returns what upgrades wrote into an entry at the sides that are not its `editors`. An upgrade is
 * no edit, so it keeps no entry alive, but an entry that was upgraded needs the values of the upgrade
 * that wins. If a user has removed the key and added it again, though, the new entry must not get
 * the old one's upgraded values.
 */
function upgradesOfOthers(
  sides: readonly Side[],
  editors: readonly Side[],
  upgraders: Upgraders,
  isUndone: (actor: string) => boolean
): readonly Side[] {
  if (upgraders.size === 0) return []
  const isUpgraded = editors.some(({ node }) =>
    [...actorsIn(node)].some(actor => upgraders.has(actor))
  )
  // If an editor's entry has values of any upgrade, the values of all upgrades are taken. Otherwise
  // an upgrade's values are taken only if no user has removed its result, and no editor has seen
  // it.
  const isNewUpgrade = (actor: string): boolean =>
    upgraders.has(actor) &&
    (isUpgraded || (!isUndone(actor) && !editors.some(({ seen }) => seen.has(actor))))
  return sides
    .filter(side => !editors.includes(side) && [...actorsIn(side.node)].some(isNewUpgrade))
    .map(({ node }) => ({ node: onlyBy(isNewUpgrade, node), seen: nothing, removed: nothing }))
}

/** A copy of the tree with only the values of these actors. */
function onlyBy(isAuthor: (actor: string) => boolean, node: DotNode): DotNode {
  return {
    ...withEachChild(node, child => onlyBy(isAuthor, child)),
    values: node.values.filter(([actor]) => isAuthor(actor))
  }
}

function mergedValues(
  name: string,
  sides: readonly Side[],
  upgraders: Upgraders
): readonly Dotted[] {
  if (name === COUNTER_NODE) return lastCounts(sides.flatMap(({ node }) => node.values))
  if (name !== REGISTER_NODE) return survivors(sides, () => false)
  // Most values of a register have a *stamp*, which lists the values that they have replaced, and
  // `unreplaced` goes by that. A value without a stamp has a dot instead, if it is inside a map. A
  // side has replaced such a value if its `removed` covers the dot, and it has a value that is at
  // least as late. An upgrade's value does not count as that later value: the upgrade may yet lose
  // to another, and then the old value is needed.
  const hasReplaced = ({ node, removed }: Side, value: Dotted): boolean =>
    value[ACTOR] !== '' &&
    hasSeen(removed, value) &&
    node.values.some(own => own[TIME] >= value[TIME] && !upgraders.has(own[ACTOR]))
  return unreplaced(survivors(sides, hasReplaced), ([actor]) => upgraders.has(actor))
}

/**
 * Leaves out the values that a side has dropped, and returns the latest remaining value of each
 * actor. A stamped value has its stamp in place of an actor. Stamps are short, so Ada and Ben may
 * get the same stamp if they create one entry at once. So stamped values are also told apart by
 * their JSON, and both stay if they differ.
 */
function survivors(
  sides: readonly Side[],
  drops: (side: Side, value: Dotted) => boolean
): readonly Dotted[] {
  const all = new Set(sides.flatMap(({ node }) => node.values))
  // `drops` is tested first, because `hasDot` is a linear search, and an annotation can have
  // thousands of values.
  const remaining = [...all].filter(
    value => !sides.some(side => drops(side, value) && !hasDot(side.node, value))
  )
  const nameOf = (value: Dotted): string =>
    isStamped(value) ? value[ACTOR] + value[JSON_TEXT] : value[ACTOR]
  return [...new Map(remaining.sort(byTime).map(value => [nameOf(value), value])).values()]
}

/**
 * Keeps the latest state of each count, which its actor and time identify. It leaves out the counts
 * of retired actors that were folded into one sum (`retirement.ts`).
 */
export function lastCounts(all: readonly Dotted[]): readonly Dotted[] {
  const inOrder = all.toSorted((a, b) => a[COUNTER] - b[COUNTER] || byTime(a, b))
  return withoutSummed([
    ...new Map(inOrder.map(value => [`${value[ACTOR]} ${value[TIME]}`, value])).values()
  ])
}
