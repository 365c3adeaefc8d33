/**
 * Rebases a device's own change (`own-change.ts`) onto another value of the entry. The outbox does
 * that when the server rejects a write. A write carries the whole value, with the edits of others.
 * If the server has lost Ada's price in a restore, Ben's write brings it along, and is rejected
 * because he may not set prices. The rebase applies only Ben's own edits to the server's value.
 *
 * It is the usual merge, restricted to the leaves that the device has changed. `written` is the
 * value of the rejected write, and `onto` or `theirs` is the server's.
 *
 * The edits keep their dots. Suppose that Ben's count arrives by his rebased write, and again
 * inside Ada's value. Both have it under one dot, so the merge counts it once. And the result
 * claims to have seen no further edit of others, so those edits still count when their own devices
 * bring them.
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes. A *leaf* is a register, a counter, a set's element or a map's key. An *upgrade*
 * converts an entry to a later version of the app's schema, and keeps the earlier state as the
 * entry's *original*.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { hasSeen, originOf } from './actors.ts'
import { actorOfAttempt } from './attempts.ts'
import {
  ACTOR,
  actorsIn,
  ATTEMPTS_NODE,
  byTime,
  childOf,
  COUNTER_NODE,
  emptyNode,
  hasDot,
  leafOf,
  ORIGINAL_NODE,
  REGISTER_NODE,
  sumOf,
  UPGRADES_NODE,
  withChildren,
  WRITERS_NODE,
  type DotStore
} from './dot-store.ts'
import { lastCounts, mergeStores } from './merge.ts'
import { mergeWithOriginals, noOriginal, originalsIn, withOriginal } from './originals.ts'
import {
  isActorOf,
  isField,
  isLeaf,
  isPathOfRemovable,
  pathTo,
  type OwnChange
} from './own-change.ts'
import { unreplaced } from './stamps.ts'
import { upgradersOf } from './upgrades.ts'

export interface Rebase {
  /** How the names of the device's actors begin. */
  readonly device: string
  readonly written: DotStore
  readonly change: OwnChange
  /**
   * A `put` *restates* the elements and keys that it leaves as they were: it replaces their dots
   * with new ones. If this is true, the rebased value takes those new dots too. It must if another
   * device may have received the write before it was rebased. That device has dropped an element's
   * old dot, and a rebased value that lacked the new dot would count as having removed it. Their
   * merge would lose the element.
   */
  readonly keepsRestated: boolean
}

/**
 * Returns `onto` with the change applied. Returns `undefined` if the change makes sense only with
 * counts of others that `onto` lacks (`isOverdrawn`), or if applying it would take the app's
 * `upgrade` function, which is not available here. It also does so if data would be converted twice
 * (`hasUnknownUpgrade`).
 */
export function rebasedStore(rebase: Rebase, onto: DotStore | undefined): DotStore | undefined {
  const { written } = rebase
  const { version } = written
  if (onto === undefined) {
    const empty = { version, seen: new Map<string, number>(), root: emptyNode }
    return withChange(
      rebase,
      written.root.children.has(ORIGINAL_NODE) ? withOriginal(empty, noOriginal) : empty
    )
  }
  const newer = onto.version > version ? onto : written
  const wasUpgraded =
    newer.root.children.has(UPGRADES_NODE) || newer.root.children.has(ORIGINAL_NODE)
  if (onto.version === version || !wasUpgraded)
    return withChange(rebase, { ...onto, version: newer.version })
  // The versions differ, and the newer value was upgraded. The change is applied at the write's own
  // version. If the write is newer, `onto` gets the write's version number, with its unconverted
  // state as its original. If `onto` is newer, the change is applied to its original of the write's
  // version. Nothing is converted here: readers upgrade an entry again when its original has
  // changed (`originals.ts`).
  if (newer === written) {
    const raised = withOriginal({ ...onto, version }, onto)
    const isUpgradable =
      raised.root.children.has(ORIGINAL_NODE) && !onto.root.children.has(UPGRADES_NODE)
    return isUpgradable ? withChange(rebase, raised) : undefined
  }
  const original = originalsIn(onto).find(each => each.version === version)
  return original && withChange(rebase, original)
}

/**
 * Merges the whole write into `onto`, and then takes from that merge only the leaves that the
 * device has changed. All other leaves stay as `onto` has them.
 */
function withChange(rebase: Rebase, onto: DotStore): DotStore | undefined {
  const { device, written } = rebase
  const merged = mergeStores([onto, written])
  const visit = (theirs: DotNode, both: DotNode, parent: string): DotNode => {
    const names = [...new Set([...theirs.children.keys(), ...both.children.keys()])]
    const childAfter = (name: string): DotNode => {
      const theirChild = childOf(theirs, name)
      const mergedChild = childOf(both, name)
      const path = pathTo(parent, name)
      if (isField(name)) return visit(theirChild, mergedChild, path)
      if (isLeaf(name))
        return leafAfter(rebase, onto, { name, path, theirs: theirChild, merged: mergedChild })
      // A metadata node `!NAME` records that the element or key `NAME` was removed after an
      // upgrade. It is taken from the merge only if the device has changed `NAME`.
      if (name.startsWith('!'))
        return rebase.change.leaves.has(pathTo(parent, name.slice(1))) ? mergedChild : theirChild
      if (name === WRITERS_NODE) return mergedChild
      // Any other metadata stays as the server has it. The exception is the list of recent
      // *attempts*, by which a retried edit counts once (`attempts.ts`). It also gets the attempts
      // of this device.
      const isTheirsOrOwn = (annotation: Dotted): boolean =>
        hasDot(theirChild, annotation) || isActorOf(device, actorOfAttempt(annotation))
      return name === ATTEMPTS_NODE
        ? leafOf(...mergedChild.values.filter(isTheirsOrOwn))
        : theirChild
    }
    return withChildren(
      emptyNode,
      names.map(name => [name, childAfter(name)])
    )
  }
  const root = visit(onto.root, merged.root, '')
  if (isOverdrawn(root, onto.root, merged.root)) return undefined
  if (hasUnknownUpgrade(root, written, onto)) return undefined
  const own = [...merged.seen].filter(([actor]) => isActorOf(device, actor))
  return mergeWithOriginals([
    { version: onto.version, seen: new Map([...onto.seen, ...own]), root }
  ])
}

/**
 * True if a map's key from the write has brought the result of an upgrade that `onto` does not know
 * into the `rebased` tree. That data would be converted twice.
 */
function hasUnknownUpgrade(rebased: DotNode, written: DotStore, onto: DotStore): boolean {
  const known = upgradersOf(onto)
  const actors = actorsIn(rebased)
  return [...upgradersOf(written).keys()].some(actor => actors.has(actor) && !known.has(actor))
}

interface MergedLeaf {
  readonly name: string
  readonly path: string
  /** The leaf in the value that is rebased onto, and in its merge with the whole write. */
  readonly theirs: DotNode
  readonly merged: DotNode
}

/**
 * Returns one leaf of the result. A register gets the values that the device wrote, beside the
 * server's values that those have not replaced. Any other leaf stays as the server has it, unless
 * the device has changed it.
 */
function leafAfter(
  { device, change, keepsRestated }: Rebase,
  onto: DotStore,
  { name, path, theirs, merged }: MergedLeaf
): DotNode {
  const { seen } = onto
  const isUpgrade = ([actor]: Dotted): boolean => upgradersOf(onto).has(actor)
  const ownChange = change.leaves.get(path)
  if (name === REGISTER_NODE) {
    const inOrder = [...theirs.values, ...(ownChange ?? [])].sort(byTime)
    const byActor = [...new Map(inOrder.map(value => [value[ACTOR], value])).values()]
    return ownChange === undefined ? theirs : leafOf(...unreplaced(byActor, isUpgrade))
  }
  const own = merged.values.filter(([actor]) => isActorOf(device, actor))
  const isTaken = ownChange !== undefined || (keepsRestated && own.some(dot => !hasSeen(seen, dot)))
  if (!isTaken) return theirs
  return name === COUNTER_NODE
    ? leafOf(...lastCounts([...theirs.values, ...own, ...(ownChange ?? [])]))
    : merged
}

/**
 * Returns the removals in a change that cannot be rebased, because the server's value has never
 * seen the removed dots.
 *
 * Ben has removed a tag that Ada added in her third edit, and the server has lost her edits. A
 * value expresses a removal by lacking a dot that its version vector covers. But a vector that
 * covered Ada's third edit would also cover her first two, and so would remove what those have
 * added.
 */
export function unseenRemovals(
  { leaves }: OwnChange,
  { seen }: DotStore = noOriginal
): OwnChange['leaves'] {
  return new Map(
    [...leaves].filter(
      ([path, dots]) => isPathOfRemovable(path) && dots.some(dot => !hasSeen(seen, dot))
    )
  )
}

/**
 * Returns true if the rebase alone would make a counter negative. Say that Ben has corrected 8
 * hours to 6, and the 8 are lost. His change would then leave -2.
 */
function isOverdrawn(rebased: DotNode, theirs: DotNode, merged: DotNode): boolean {
  const countIn = (node: DotNode): number => sumOf(childOf(node, COUNTER_NODE).values)
  if (countIn(rebased) < 0 && countIn(theirs) >= 0 && countIn(merged) >= 0) return true
  return [...rebased.children].some(
    ([name, child]) =>
      isField(name) && isOverdrawn(child, childOf(theirs, name), childOf(merged, name))
  )
}

/**
 * Returns true if the entry was deleted between two values. A delete forgets an entry's edits, so
 * the values then have none in common.
 */
export function wasDeletedBetween(one: DotStore, other: DotStore): boolean {
  const editors = [...one.seen].filter(
    ([actor, counter]) => counter > 0 && originOf(actor) !== undefined
  )
  // `[actor, 1, 0, '']` stands for the actor's first edit.
  return editors.length > 0 && !editors.some(([actor]) => hasSeen(other.seen, [actor, 1, 0, '']))
}
