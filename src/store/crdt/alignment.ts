/**
 * Keeps the schema upgrade of a counter correct when the counter lies in a map. An upgraded entry
 * keeps its pre-upgrade state, the *original*, so that the upgrade can be repeated when a late edit
 * of an old app arrives (`originals.ts`).
 *
 * An upgrade converts a counter by adding to its old counts: it turns 3 kg into 3,000 g by adding
 * 2,997 under an actor of its own, an *upgrader*. That is right only if the original has exactly
 * the old counts that the current value has.
 *
 * In a map, the merge of the originals may have other counts, because it knows nothing of edits
 * after the upgrade. Such an edit can save a key that the old app has removed, and a removal can
 * take away one of two concurrent edits. So in maps the original is aligned with the current value.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { isRetired } from './actors.ts'
import {
  actorsIn,
  childOf,
  emptyNode,
  isEntry,
  leafOf,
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

  const alignCounter = (
    current: DotNode,
    original: DotNode,
    siblingNodes: readonly DotNode[]
  ): DotNode => {
    const asInValue = (count: Dotted): readonly Dotted[] => {
      const [actor, counter] = count
      if (upgraders.has(actor)) return original.values.includes(count) ? [count] : []
      // The sum of retired actors has the name of their device, with which their own names begin.
      const same = current.values.find(
        ([each]) => each === actor || (isRetired(actor, store.seen) && actor.startsWith(each))
      )
      return same === undefined ? [] : [same[1] < counter ? same : count]
    }
    return leafOf(
      ...lastCounts([...siblingNodes, original].flatMap(({ values }) => values)).flatMap(asInValue)
    )
  }

  const alignNode = (
    current: DotNode,
    node: DotNode,
    siblingNodes: readonly DotNode[],
    isAligned: boolean
  ): DotNode => {
    const alignChild = (name: string): DotNode => {
      const child = childOf(current, name)
      const original = childOf(node, name)
      const others = siblingNodes.map(side => childOf(side, name))
      if (isAligned && name === '#') return alignCounter(child, original, others)
      if (isAligned && name === '=')
        return leafOf(
          ...original.values.filter(value => child.values.some(each => each[2] >= value[2]))
        )
      if (!isEntry(name)) return alignNode(child, original, others, isAligned)
      if (child === emptyNode) return original
      // Any other key may be one that the upgrade has renamed, so that the value lacks what the
      // original must keep.
      const isUpgraded = [...actorsIn(child)].some(actor => upgraders.has(actor))
      const entry =
        original === emptyNode && isUpgraded
          ? (others.find(side => side.values.some(([actor]) => !upgraders.has(actor))) ?? original)
          : original
      return alignNode(
        child,
        entry,
        others,
        isAligned || isUpgraded || removedAtVersion(current, name) === store.version
      )
    }
    return withChildren(
      node,
      [...new Set([...current.children.keys(), ...node.children.keys()])].map(name => [
        name,
        alignChild(name)
      ])
    )
  }

  const roots = originals.map(({ root }) => root)
  return { ...merged, root: alignNode(store.root, merged.root, roots, false) }
}
