/**
 * Tombstones inside a CRDT value. The value's state, its *store*, is a tree of nodes
 * (`dot-store.ts`), whose values are tuples of actor, counter, time and JSON. An *actor* is a
 * writer, and a *dot* is its name and the counter of one of its edits. An *entry* is the node under
 * one key of a map, and an *annotation* is a metadata node.
 *
 * Most removals need no annotation: if a store's version vector covers a dot that the store does
 * not have, a merge takes that dot for removed. This file has the annotations for the two cases in
 * which that rule is not enough.
 *
 * - Ann removes a key of a map and adds it again, while Bob adds a tag to the set under that key.
 *   Bob's edit wins over her removal, so the set must keep all the tags that he saw. But Ann's
 *   store has seen those tags and lacks them, just as if she had removed each tag by itself. To
 *   tell the two apart, each entry has a version vector of its own: for each actor, the last edit
 *   that was removed *inside* the entry. Within an entry, the merge applies the rule above with
 *   that vector, which does not cover the tags that went with the whole key. The vector is the
 *   entry's child `-`, with one value `-ACTOR` for each actor.
 * - Ann's and Bob's apps both upgrade a value to a new schema version, and both upgrades add the
 *   same tag, each under its own dot. When Ann removes the tag, Bob's dot would bring it back. So
 *   that removal is recorded by the tag's name, in a node `!NAME` beside the removed node `NAME`.
 */
import type { DotNode, Dotted, Edit } from '../api/data-types.ts'
import { originOf } from './actors.ts'
import {
  actorsIn,
  childOf,
  COUNTER,
  hasDot,
  isEntry,
  isRemovable,
  leafOf,
  REGISTER_NODE,
  REMOVALS_NODE,
  TIME,
  withChildren,
  type DotStore
} from './dot-store.ts'

/** The actors under which schema upgrades have written, each with the version it began from. */
type Upgraders = Edit['upgraders']

/**
 * The dot with which an edit keeps a map's entry alive. Its time field serves as a flag: it is 1 if
 * release 0.1.0, which recorded no removals, has ever edited the entry, and otherwise 0.
 */
export function editOfEntry(entry: DotNode, { actor, counter, upgraders }: Edit): Dotted {
  return [actor, counter, hasAllRemovalAnnotations(entry, upgraders) ? 0 : 1, '0']
}

/**
 * True if all who have edited the entry record their removals, which release 0.1.0 did not. An edit
 * of that release is known by its actor, which names no device (`originOf`) and is no upgrade's.
 * Once a later edit has replaced its dot, the flag of `editOfEntry` tells of it.
 */
export function hasAllRemovalAnnotations({ values }: DotNode, upgraders: Upgraders): boolean {
  return values.every(
    ([actor, , time]) => time === 0 && (originOf(actor) !== undefined || upgraders.has(actor))
  )
}

/**
 * For each actor, its last edit that was removed inside the entry. `undefined` if not every writer
 * has recorded that.
 */
export function removedInside(
  entry: DotNode,
  upgraders: Upgraders
): ReadonlyMap<string, number> | undefined {
  return hasAllRemovalAnnotations(entry, upgraders)
    ? removalsOf(childOf(entry, REMOVALS_NODE))
    : undefined
}

/** The inverse of {@link annotationOfRemovals}. */
export function removalsOf({ values }: DotNode): Map<string, number> {
  return new Map(values.map(([actor, , counter]) => [actor.slice(1), counter]))
}

/**
 * The counter is stored in the place of the time, because every merge keeps the value with the
 * highest time for each actor.
 */
export function annotationOfRemovals(removals: ReadonlyMap<string, number>): DotNode {
  return leafOf(...[...removals].map(([actor, counter]): Dotted => [`-${actor}`, 1, counter, '0']))
}

/**
 * Returns an actor's *trace*, a number by which the actor notices that a map's key with its work
 * has been removed. It must make no more edits then (`actors.ts`). A concurrent edit may bring the
 * key back with the actor's old count, and a later count of the same actor would replace that one
 * instead of adding to it.
 *
 * Each entry in these trees adds the counter of the actor's last edit in that entry to the trace.
 * An edit that was removed inside the entry still counts, because the entry's annotation has its
 * counter. So only the removal of a key makes the trace smaller.
 */
export function traceOf(actor: string, ...roots: readonly DotNode[]): number {
  const lastEdits = new Map<string, number>()
  // `path` identifies `node`, and `entry` is the path of the nearest entry around it, or empty.
  const visit = (node: DotNode, path: string, entry: string): void => {
    for (const [name, child] of node.children) {
      if (entry !== '' && name !== REGISTER_NODE) {
        const counter =
          name === REMOVALS_NODE
            ? removalsOf(child).get(actor)
            : child.values.find(([each]) => each === actor)?.[COUNTER]
        if (counter !== undefined)
          lastEdits.set(entry, Math.max(counter, lastEdits.get(entry) ?? 0))
      }
      if (child.children.size === 0) continue
      const below = `${path}${name.length} ${name}`
      visit(child, below, isEntry(name) ? below : entry)
    }
  }
  for (const root of roots) visit(root, '', '')
  return [...lastEdits.values()].reduce((sum, counter) => sum + counter, 0)
}

/**
 * The schema version that the whole value had when a user removed an upgrade's work from the child
 * `name` of `node`. It is 0 if there was no such removal.
 */
export function removedAtVersion(node: DotNode, name: string): number {
  return childOf(node, `!${name}`).values[0]?.[TIME] ?? 0
}

/** The root that a write has made of `stored`, with the annotations on what it removed. */
export function withRemovalsRecorded(
  stored: DotStore,
  root: DotNode,
  upgraders: Upgraders
): DotNode {
  // `removals` collects what was removed inside the nearest enclosing entry of a map.
  const annotate = (before: DotNode, after: DotNode, removals: Map<string, number>): DotNode => {
    const changed: [string, DotNode][] = []
    for (const [name, old] of before.children) {
      const next = childOf(after, name)
      if (next === old) continue
      if (!isRemovable(name)) {
        changed.push([name, annotate(old, next, removals)])
        continue
      }
      // The child is an element of a set or an entry of a map. First case: note its removed dots.
      const gone = old.values.filter(value => !hasDot(next, value))
      for (const [actor, counter] of gone)
        if (!upgraders.has(actor)) removals.set(actor, Math.max(counter, removals.get(actor) ?? 0))
      // Second case: if an upgrade's work was removed, record that by name.
      const authors = next.values.length === 0 ? [...actorsIn(old)] : gone.map(([actor]) => actor)
      if (authors.some(actor => upgraders.has(actor)))
        changed.push([`!${name}`, leafOf(['', 0, stored.version, '0'])])
      // An entry that stays collects the removals inside it in its own annotation.
      if (!isEntry(name) || old.values.length === 0 || next.values.length === 0) continue
      const inside = removalsOf(childOf(next, REMOVALS_NODE))
      const entry = annotate(old, next, inside)
      changed.push([name, withChildren(entry, [[REMOVALS_NODE, annotationOfRemovals(inside)]])])
    }
    return changed.length === 0 ? after : withChildren(after, changed)
  }
  return annotate(stored.root, root, new Map())
}
