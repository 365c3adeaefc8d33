/**
 * The CRDT state of an entry that `moveEntry` takes to another key. The state keeps its dots, so
 * the moved entry is one more replica of the same value. If two users make the same move, their
 * writes merge like any two replicas, and each count is there once (`README.md`, "Moves").
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 *
 * A *store* is that state. An *actor* is the name under which edits are made, and `seen` is the
 * store's version vector. A *route* is the pair of keys of a move. An *annotation* is a metadata
 * node, which callers never see.
 */
import type { DataType, DotNode } from '../api/data-types.ts'
import type { EditWriter } from './actors.ts'
import {
  ATTEMPTS_NODE,
  childOf,
  COUNTER,
  COUNTER_NODE,
  emptyNode,
  FINGERPRINTS_NODE,
  isSameJson,
  leafOf,
  ORIGINAL_NODE,
  plainOf,
  sumOf,
  UPGRADES_NODE,
  withChildren,
  withEachChild,
  type DotStore
} from './dot-store.ts'
import { edited } from './edit.ts'
import { isContent, withoutLeftOut } from './left-out-fields.ts'
import { isFieldOrKey } from './moves.ts'
import { withoutSnapshots } from './snapshots.ts'
import { shareHistory } from './common-history.ts'
import { hashOf, upgradersOf } from './upgrades.ts'

type Type = DataType<unknown>

/** The names of the two keys of a move. */
export interface Route {
  readonly from: string
  readonly to: string
}

/** The prefix of the actors that moves derive. No actor of a device or of an upgrade has it. */
const movePrefix = '>'

function actorFor(...parts: readonly unknown[]): string {
  return movePrefix + hashOf(JSON.stringify(parts)).slice(0, 12)
}

/**
 * Returns the store to write at the destination. A move may change the entry on its way, and
 * `value` is the entry's value after that *change*.
 *
 * The store records the key that it comes from, so that `areReplicas` can recognise it later. For
 * that, its version vector gets an actor that is derived from that key. The actor has the counter
 * 0, which covers no edit.
 */
export function movedStore(
  type: Type,
  store: DotStore,
  { value, route, writer }: { value: unknown; route: Route; writer: EditWriter }
): DotStore {
  const changed = isSameJson(type.read(store.root), value)
    ? store
    : edited(type, store, store.version, value, writer, after => ({
        ...after,
        root: countedByRoute(store.root, after.root, route)
      }))
  const seen = new Map([...changed.seen].filter(([actor]) => !actor.startsWith(movePrefix)))
  return { ...changed, seen: seen.set(actorFor(route.from), 0) }
}

/**
 * Counts what a move's change adds to counters under an actor that is derived from the route and
 * the amount. Say that Ada and Ben both close a job, and closing adds an hour. Under their own
 * actors, that would be two hours. The derived actor's counter says how often the entry has made
 * that move.
 */
function countedByRoute(before: DotNode, after: DotNode, route: Route): DotNode {
  return withEachChild(after, (child, name) => {
    const old = childOf(before, name)
    if (child === old) return child
    if (name !== COUNTER_NODE) return isFieldOrKey(name) ? countedByRoute(old, child, route) : child
    const difference = sumOf(child.values) - sumOf(old.values)
    const actor = actorFor(route.from, route.to, difference)
    const times = (old.values.find(([each]) => each === actor)?.[COUNTER] ?? 0) + 1
    const others = old.values.filter(([each]) => each !== actor)
    return leafOf(...others, [actor, times, 0, JSON.stringify(times * difference)])
  })
}

/**
 * True if the entry at the destination (`occupant`) is a replica of the entry that moves. Say that
 * Ada has moved a job, and Ben's concurrent edit has revived it at the source. Both keys then hold
 * the same job.
 *
 * One of the two must have come from the other's key. They must also share a write, because a key
 * can be used again for an unrelated entry, as "table 7" is for the next guest.
 */
export function areReplicas(source: DotStore, occupant: DotStore, { from, to }: Route): boolean {
  const hasMoved = occupant.seen.has(actorFor(from)) || source.seen.has(actorFor(to))
  return hasMoved && shareHistory(source, occupant)
}

/** True if the stores differ at most in their version vectors, and in annotations at their roots. */
export function haveSameContent(one: DotStore, other: DotStore): boolean {
  const contentOf = ({ root }: DotStore): unknown =>
    plainOf(
      withEachChild(root, (child, name) => (isContent(name) ? withoutSnapshots(child) : emptyNode))
    )
  return isSameJson(contentOf(one), contentOf(other))
}

/**
 * The store for another collection, which has the type `to` and this `version`. Fields that `to`
 * lacks are left out. So are the annotations that recognise retries, and the copy of the entry from
 * before its upgrade, because they can quote such a field.
 */
export function converted(store: DotStore, from: Type, to: Type, version: number): DotStore {
  const isRenumbered = version !== store.version
  const annotations = [
    ORIGINAL_NODE,
    ATTEMPTS_NODE,
    FINGERPRINTS_NODE,
    ...(isRenumbered ? [UPGRADES_NODE] : [])
  ]
  const root = withChildren(
    withoutLeftOut(store.root, from, to),
    annotations.map(name => [name, emptyNode])
  )
  const seen = new Map(store.seen)
  // Under other version numbers, past upgrades become plain edits. Their actors get the counter 2,
  // because with 1 they would be taken for upgrades that release 0.1.0 has stored
  // (`withUpgradesRecognised`).
  if (isRenumbered) for (const actor of upgradersOf(store).keys()) seen.set(actor, 2)
  return { version, seen, root }
}
