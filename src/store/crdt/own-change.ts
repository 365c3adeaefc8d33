/**
 * Finds the delta that a device has made itself to a CRDT value. A write carries the whole value,
 * with the edits of all others. If the server rejects the write because of those, the outbox
 * rebases only the device's *own change* onto the server's value (`store-rebase.ts`). The own
 * change names the leaves of the value's tree that this device has changed. Neither finding it nor
 * rebasing it needs the app's types.
 *
 * What a schema upgrade has written, under the actors called `upgraders`, is no edit of a user
 * (`upgrades.ts`).
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { hasSeen } from './actors.ts'
import {
  ACTOR,
  childOf,
  COUNTER_NODE,
  emptyNode,
  hasDot,
  isRemovable,
  JSON_TEXT,
  latest,
  REGISTER_NODE,
  sumOf,
  TIME,
  type DotStore
} from './dot-store.ts'
import { isStamped, liveValues, unreplaced } from './stamps.ts'
import { upgradersOf } from './upgrades.ts'

export interface OwnChange {
  /** The schema version of the value. */
  readonly version: number
  /** True if the device has added the entry. */
  readonly isCreation: boolean
  /** True if the device has given the entry another expiry. */
  readonly setsExpiry: boolean
  /**
   * The changed leaves by their paths, the oldest change first. What is listed for a leaf depends
   * on its kind:
   *
   * - For a register, the value that the device wrote.
   * - For an element or a key, the dots of other devices that went when this device removed it. The
   *   list is empty if the device added or edited it.
   * - For a counter, the counts of other devices that this device carried into it, as in a move or
   *   an undo (`carried-counts.ts`).
   */
  readonly leaves: ReadonlyMap<string, readonly Dotted[]>
}

export const isField = (name: string): boolean => name.startsWith('.')
/**
 * A leaf is a register, a counter, an element of a set or a key of a map. A key is one leaf with all
 * that is below it, because its dot stands for its whole value (`snapshots.ts`).
 */
export const isLeaf = (name: string): boolean =>
  name === REGISTER_NODE || name === COUNTER_NODE || isRemovable(name)
/** A path is the names from the root down to a node, each as a line of JSON. */
export const pathTo = (parent: string, name: string): string => `${parent}\n${JSON.stringify(name)}`
/** True for the path of an element or a key. */
export const isPathOfRemovable = (path: string): boolean =>
  // The 2 skips the line break and the opening quote of the last name.
  isRemovable(path.slice(path.lastIndexOf('\n') + 2))
export const isActorOf = (device: string, actor: string): boolean =>
  actor === device || actor.startsWith(`${device}.`)

/**
 * The leaves whose content this device has changed from `base` to `written`. A `put` states every
 * leaf anew, and one that it leaves as it was is no change. `base` may also have concurrent edits.
 */
export function changedLeaves(
  device: string,
  base: DotStore | undefined,
  written: DotStore
): OwnChange['leaves'] {
  const leaves = new Map<string, readonly Dotted[]>()
  const upgraders = upgradersOf(written)
  const isOwn = ([actor]: Dotted): boolean => isActorOf(device, actor)
  const isOfOthers = (value: Dotted): boolean => !isOwn(value) && !upgraders.has(value[ACTOR])
  // The result is the leaf's entry in `OwnChange.leaves`, or `undefined` if it is unchanged.
  const changeOf = (
    name: string,
    before: DotNode,
    after: DotNode
  ): readonly Dotted[] | undefined => {
    if (name === REGISTER_NODE) return changedRegister(before, after)
    const added = after.values.filter(value => !hasDot(before, value))
    if (name === COUNTER_NODE) return added.length > 0 ? added.filter(isOfOthers) : undefined
    // The leaf is an element or a key. It is there while it has a dot.
    if (after.values.length > 0) {
      const isEdited = added.some(isOwn) && contentOf(name, before) !== contentOf(name, after)
      return isEdited ? [] : undefined
    }
    const removed = before.values.filter(value => hasSeen(written.seen, value))
    return removed.length > 0 ? removed.filter(isOfOthers) : undefined
  }
  const visit = (baseNode: DotNode, writtenNode: DotNode, path: string): void => {
    for (const name of new Set([...baseNode.children.keys(), ...writtenNode.children.keys()])) {
      const before = childOf(baseNode, name)
      const after = childOf(writtenNode, name)
      if (isField(name)) visit(before, after, pathTo(path, name))
      const change = isLeaf(name) ? changeOf(name, before, after) : undefined
      if (change !== undefined) leaves.set(pathTo(path, name), change)
    }
  }
  visit(base?.root ?? emptyNode, written.root, '')
  return leaves
}

/**
 * Returns the values that a user has written into the register, or `undefined` if it is unchanged.
 *
 * The actor field tells a user's value from an upgrade's. Outside maps, a user's value has either
 * an empty text there, or a *stamp*, which says what the value has replaced (`stamps.ts`). Only an
 * upgrade's value has an actor's name.
 *
 * The function compares all concurrent values, and not only the winner that readers see. So Ada has
 * changed the register also if her value loses to Ben's concurrent one in `base`, or if she has
 * kept the winner and only dismissed a losing value.
 */
function changedRegister(base: DotNode, written: DotNode): readonly Dotted[] | undefined {
  const after = latest(written.values)
  if (after === undefined || !(after[ACTOR] === '' || isStamped(after))) return undefined
  const old = liveValues(base.values)
  const merged = liveValues([...old, ...written.values])
  const textsOf = (values: readonly Dotted[]): string =>
    String([...new Set(values.map(value => value[JSON_TEXT]))])
  if (textsOf(old) === textsOf(merged)) return undefined
  const added = merged.filter(value => !old.some(each => String(each) === String(value)))
  return added.length > 0 ? added : undefined
}

/**
 * True if `theirs`, the owners' value, has the content that the device saw before it made `change`
 * and wrote `written`. The outbox asks this if somebody has deleted the entry meanwhile, and its id
 * has a value again. That may be the same entry, put back unchanged, or another entry, to which the
 * change must not be applied.
 *
 * The leaves that `change` names are skipped, because the device has overwritten what it saw there.
 * All others are compared by content. Comparing the times of registers would mislead, because when
 * release 0.7.0 undid a delete, it gave every register a later time.
 */
export function readsAsBaseOf(change: OwnChange, written: DotStore, theirs: DotStore): boolean {
  const isSame = (own: DotNode, other: DotNode, parent: string): boolean =>
    [...new Set([...own.children.keys(), ...other.children.keys()])].every(name => {
      const ownChild = childOf(own, name)
      const otherChild = childOf(other, name)
      const path = pathTo(parent, name)
      if (isField(name)) return isSame(ownChild, otherChild, path)
      if (!isLeaf(name) || contentOf(name, ownChild) === contentOf(name, otherChild)) return true
      if (name !== REGISTER_NODE) return change.leaves.has(path)
      const ownMs = latest(ownChild.values)?.[TIME]
      const otherMs = latest(otherChild.values)?.[TIME]
      // The times only tell whether each side has a value. A register that one side lacks is no
      // difference, because a page of another schema version has more fields, or fewer.
      if (ownMs === undefined || otherMs === undefined) return true
      return change.leaves.has(path)
    })
  return isSame(written.root, theirs.root, '')
}

/** What a reader sees of a node, without its dots, times and annotations. */
function contentOf(name: string, { values, children }: DotNode): string {
  if (name === REGISTER_NODE) return latest(values)?.[JSON_TEXT] ?? ''
  if (name === COUNTER_NODE) return String(sumOf(values))
  const below = [...children]
    .filter(([child]) => isField(child) || isLeaf(child))
    .map(([child, node]) => `${JSON.stringify(child)}:${contentOf(child, node)}`)
  return `${values.length > 0}{${below.join()}}`
}

/**
 * Combines two successive changes into one. To bound its size, it keeps only the last `earlierMax`
 * of the elements and keys that only `earlier` has changed.
 */
export function squashed(earlier: OwnChange, later: OwnChange, earlierMax: number): OwnChange {
  const untouched = [...earlier.leaves].filter(([path]) => !later.leaves.has(path))
  const leaves = new Map(untouched)
  for (const path of [...leaves.keys()].filter(isPathOfRemovable).slice(0, -earlierMax))
    leaves.delete(path)
  for (const [path, values] of later.leaves) {
    const isReplaced = ([actor]: Dotted): boolean => values.some(([other]) => other === actor)
    const all = [...(earlier.leaves.get(path) ?? []).filter(old => !isReplaced(old)), ...values]
    leaves.set(path, values.some(isStamped) ? unreplaced(all) : all)
  }
  return {
    version: later.version,
    isCreation: later.isCreation || earlier.isCreation,
    setsExpiry: earlier.setsExpiry || later.setsExpiry,
    leaves
  }
}
