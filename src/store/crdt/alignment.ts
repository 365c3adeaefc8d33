/**
 * Keeps the schema upgrade of a counter correct when the counter lies in a map. An upgraded entry
 * keeps its pre-upgrade state, the *original*, so that the upgrade can be repeated when a late edit
 * of an old app arrives (`originals.ts`).
 *
 * An upgrade converts a counter by adding to its old counts: it turns 3 kg into 3,000 g by adding
 * 2,997 under an actor of its own, an *upgrader*. That amount is computed from the original, but it
 * is added to the old counts of the *current value*, which is the upgraded entry. So both must have
 * the same old counts. If the original had 0 kg where the current value has 3, the upgrade would
 * add nothing, and the user would see 3 g.
 *
 * Each sibling has an original, and a merge combines them. In a map, that merged original may have
 * other counts than the current value, because it knows nothing of edits after the upgrade. Say
 * that Ben's old app removes the key "flour", while Ada edits it in the upgraded entry. Her edit
 * wins, so the current value still has the 3 kg, but the merged original has lost them. The reverse
 * happens too: a removal after the upgrade can take away one of two concurrent edits. So in maps
 * the original is *aligned*: it is given the old counts that the current value has.
 *
 * A counter has one *count* for each *actor*, which is a writer's id. `isEntry` tells a map's key.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { isRetired } from './actors.ts'
import {
  actorsIn,
  childOf,
  COUNTER,
  COUNTER_NODE,
  emptyNode,
  isEntry,
  leafOf,
  REGISTER_NODE,
  TIME,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { lastCounts } from './merge.ts'
import { removedAtVersion } from './removals.ts'
import { upgradersOf } from './upgrades.ts'

/**
 * The `merged` originals, changed so that the entries of their maps have the old counts that
 * `store` has.
 */
export function aligned(
  store: DotStore,
  merged: DotStore,
  originals: readonly DotStore[]
): DotStore {
  const upgraders = upgradersOf(store)

  // Each function below walks the same node in three places: `current` is in the upgraded value,
  // `original` in the merge of the originals, and `siblingNodes` in each sibling's own original.
  const alignCounter = (
    current: DotNode,
    original: DotNode,
    siblingNodes: readonly DotNode[]
  ): DotNode => {
    // Decides what becomes of one count of the originals. If the current value has no count of the
    // same actor, the count is dropped. Otherwise the older of the two counts is used. An
    // upgrader's count is not compared, and stays only if the merged original has it.
    const alignCount = (count: Dotted): readonly Dotted[] => {
      const [actor, counter] = count
      if (upgraders.has(actor)) return original.values.includes(count) ? [count] : []
      // A device's *retired* actors are folded into one count. That count has the device's name,
      // which is a prefix of their names.
      const same = current.values.find(
        ([each]) => each === actor || (isRetired(actor, store.seen) && actor.startsWith(each))
      )
      return same === undefined ? [] : [same[COUNTER] < counter ? same : count]
    }
    return leafOf(
      ...lastCounts([...siblingNodes, original].flatMap(({ values }) => values)).flatMap(alignCount)
    )
  }

  const alignNode = (
    current: DotNode,
    original: DotNode,
    siblingNodes: readonly DotNode[],
    mustAlign: boolean
  ): DotNode => {
    const alignChild = (name: string): DotNode => {
      const child = childOf(current, name)
      const originalChild = childOf(original, name)
      const siblingChildren = siblingNodes.map(side => childOf(side, name))
      if (mustAlign && name === COUNTER_NODE)
        return alignCounter(child, originalChild, siblingChildren)
      if (mustAlign && name === REGISTER_NODE) return alignRegister(child, originalChild)
      if (!isEntry(name)) return alignNode(child, originalChild, siblingChildren, mustAlign)
      if (child === emptyNode) return originalChild
      // A key is aligned only if an upgrade has written in it, if it was removed in the current
      // version, or if it lies inside such a key. Any other key is left as the original has it. The
      // upgrade may have renamed that key, and then the current value lacks its counts, although
      // the original still needs them.
      const isUpgraded = [...actorsIn(child)].some(actor => upgraders.has(actor))
      const isEditedByUser = ({ values }: DotNode): boolean =>
        values.some(([actor]) => !upgraders.has(actor))
      // If the merged original has lost a key in which an upgrade has written, the key is taken
      // from a sibling's original in which a user has edited it.
      const entry =
        originalChild === emptyNode && isUpgraded
          ? (siblingChildren.find(isEditedByUser) ?? originalChild)
          : originalChild
      const mustAlignEntry =
        mustAlign || isUpgraded || removedAtVersion(current, name) === store.version
      return alignNode(child, entry, siblingChildren, mustAlignEntry)
    }
    const names = [...new Set([...current.children.keys(), ...original.children.keys()])]
    return withChildren(
      original,
      names.map(name => [name, alignChild(name)])
    )
  }

  const roots = originals.map(({ root }) => root)
  // `mustAlign` begins as false, because nothing outside a map's key is aligned.
  return { ...merged, root: alignNode(store.root, merged.root, roots, false) }
}

/**
 * Aligns a register. The original keeps only the values that the current register may have kept or
 * replaced. A replacement is never dated before the value that it replaces. So a value that is
 * later than all current values is dropped.
 */
function alignRegister(current: DotNode, original: DotNode): DotNode {
  const isNotLater = (value: Dotted): boolean =>
    current.values.some(other => other[TIME] >= value[TIME])
  return leafOf(...original.values.filter(isNotLater))
}
