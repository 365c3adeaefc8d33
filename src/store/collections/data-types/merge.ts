/**
 * Merges the stores of concurrent writes. The order does not matter, and neither does merging a store twice.
 *
 * - An element of a set, or an edit of a map's entry, stays unless a side has removed it.
 * - Inside an entry, only those sides count whose edit of it has stayed, and they count with all that they hold. So an edit that wins over
 *   a removal keeps the value that its writer saw.
 * - Counts and the values of registers are never removed, only replaced by later ones.
 *
 * Grouping matters in one case. A change that the removal of a key had seen is kept if it was merged with the winning edit first.
 */
import type { DotNode, Dotted } from '../../api/data-types.ts'
import { hasSeen, isRetired } from './actors.ts'
import { actorsIn, byTime, childOf, emptyNode, holds, isEntry, isMember, withChildren, withEachChild, type DotStore } from './dot-store.ts'
import { removedAtVersion, removedInside } from './removals.ts'
import { withoutSummed } from './retirement.ts'
import { upgradersOf, withOneUpgrade, withUpgradesRecognised } from './upgrades.ts'

/** One store at one node. */
interface Side {
  readonly node: DotNode
  readonly seen: ReadonlyMap<string, number>
  /** An element or entry that this covers, and that the side lacks, was removed by the side. */
  readonly removed: ReadonlyMap<string, number>
}

/** The version from which each upgrade began, by its actors. */
type Upgraders = ReadonlyMap<string, number>

const nothing: ReadonlyMap<string, number> = new Map()

/** Also one store may need this, because a page of commit 817c4ac merges without regard to upgrades and retired actors. */
export function mergeStores(given: readonly DotStore[]): DotStore {
  const mayConflict = given.length > 1 || given.some(({ root }) => root.children.has('^'))
  const stores = mayConflict ? given.map(withUpgradesRecognised) : given
  const [first] = stores
  if (stores.length === 1 && first !== undefined && isSettled(first)) return first
  const seen = new Map<string, number>()
  for (const store of stores) for (const [actor, counter] of store.seen) seen.set(actor, Math.max(counter, seen.get(actor) ?? 0))
  const sides = stores.map(store => ({ node: store.root, seen: store.seen, removed: store.seen }))
  const root = mergedChildren(sides, upgradersOf(...stores))
  return withOneUpgrade({ version: Math.max(...stores.map(({ version }) => version)), seen, root })
}

function isSettled({ root, seen }: DotStore): boolean {
  return childOf(root, '^').values.length < 2 && ![...seen.keys()].some(actor => isRetired(actor, seen))
}

function mergedChildren(sides: readonly Side[], upgraders: Upgraders): DotNode {
  if (sides.every(({ node }) => node.children.size === 0)) return emptyNode
  const names = new Set(sides.flatMap(({ node }) => [...node.children.keys()]))
  const merged = (name: string): DotNode => {
    const below = sides.map(side => ({ ...side, node: childOf(side.node, name) }))
    if (!isMember(name)) return { ...mergedChildren(below, upgraders), values: mergedValues(name, below, upgraders) }
    const removedAt = Math.max(...sides.map(({ node }) => removedAtVersion(node, name)))
    const isUndone = (actor: string): boolean => (upgraders.get(actor) ?? Infinity) < removedAt
    const values = staying(below, (side, value) => hasSeen(side.removed, value)).filter(([actor]) => !isUndone(actor))
    if (values.length === 0 || !isEntry(name)) return { ...emptyNode, values }
    return { ...mergedChildren(sidesInside(below, values, upgraders, isUndone), upgraders), values }
  }
  return withChildren(
    emptyNode,
    [...names].map(name => [name, merged(name)])
  )
}

/** The sides that count inside an entry with these `edits`. An upgrade is no edit, so of the other sides only their upgrades count. */
function sidesInside(sides: readonly Side[], edits: readonly Dotted[], upgraders: Upgraders, isUndone: (actor: string) => boolean): Side[] {
  const editors = sides.filter(({ node }) => edits.some(edit => holds(node, edit)))
  const isNewUpgrade = (actor: string): boolean => upgraders.has(actor) && !isUndone(actor) && !editors.some(({ seen }) => seen.has(actor))
  const upgrades = (node: DotNode): DotNode => ({
    ...withEachChild(node, upgrades),
    values: node.values.filter(([actor]) => isNewUpgrade(actor))
  })
  const others = sides.filter(side => upgraders.size > 0 && !editors.includes(side) && [...actorsIn(side.node)].some(isNewUpgrade))
  return [
    ...editors.map(side => ({ ...side, removed: removedInside(side.node, upgraders) ?? side.seen })),
    ...others.map(({ node }) => ({ node: upgrades(node), seen: nothing, removed: nothing }))
  ]
}

function mergedValues(name: string, sides: readonly Side[], upgraders: Upgraders): readonly Dotted[] {
  if (name === '#') return lastCounts(sides.flatMap(({ node }) => node.values))
  // What an upgrade has replaced stays, since that upgrade may yet lose to another.
  const hasReplaced = ({ node, seen }: Side, value: Dotted): boolean =>
    name === '=' && value[0] !== '' && hasSeen(seen, value) && node.values.some(own => own[2] >= value[2] && !upgraders.has(own[0]))
  return staying(sides, hasReplaced)
}

/** The latest value of each actor, of those that no side has dropped. */
function staying(sides: readonly Side[], drops: (side: Side, value: Dotted) => boolean): readonly Dotted[] {
  const all = sides.flatMap(({ node }) => node.values)
  const kept = all.filter(value => !sides.some(side => !holds(side.node, value) && drops(side, value)))
  return [...new Map(kept.sort(byTime).map(value => [value[0], value])).values()]
}

/** The last state of each count, less those that are in a sum of retired actors. */
function lastCounts(all: readonly Dotted[]): readonly Dotted[] {
  const inOrder = all.toSorted((a, b) => a[1] - b[1] || byTime(a, b))
  return withoutSummed([...new Map(inOrder.map(value => [`${value[0]} ${value[2]}`, value])).values()])
}
