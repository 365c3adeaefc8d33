/**
 * Reads and writes what an entry of a data type remembers of its moves. That is a metadata node of
 * its CRDT state, the *store*. The node has three kinds of values, and a merge keeps the latest of each name:
 *
 * - The *arrival* is the entry's last move. If the entry is in two places, it belongs in the one
 *   with the later arrival. A move is dated after the arrival that it has seen, so Ben's move comes
 *   after Ada's even if her clock was ahead.
 * - The *lineage* names the entry's last moves, and the writes that they have taken along. Each move
 *   has a value of its own, so two copies that are merged keep the moves of both (`lineage.ts`).
 * - The *missed move* is the time of a move that has left this copy behind. Ada moves an entry,
 *   while Ben edits it offline. The old key then has two siblings: his value, and her tombstone,
 *   which is marked as that of a move. That mark tells readers that his entry may belong elsewhere.
 *   Ben's next edit supersedes the tombstone, so it notes the move in the value instead.
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 */
import { isEntryPath, type EntryPath } from '../../dynamo/core/move-traces.ts'
import type { Dotted } from '../api/data-types.ts'
import {
  childOf,
  JSON_TEXT,
  leafOf,
  MOVES_NODE,
  parsed,
  TIME,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { hashOf } from './upgrades.ts'

/** The values have these names in the place of their actors. */
export const arrivalActor = '>'
const missedActor = '<'

export interface Arrival {
  readonly timeMs: number
  /** A hash of the key from which the entry has first moved. */
  readonly origin: string
  /**
   * The key that the entry has come from. It is left out if readers of the destination must not
   * learn that key, as when they are of another team.
   */
  readonly from: EntryPath | undefined
  /**
   * A hash for each field that the entry's moves have left out, because the destination's type
   * lacks it (`left-out-fields.ts`). Any edit of the field changes its hash. Ada archives an
   * expense without its amount, while Ben edits the expense. His copy may be merged into the
   * archived one only if the hash of his amount is listed here, which shows that he has not edited
   * the amount.
   */
  readonly leftOut: readonly string[]
}

export const valueOf = ({ root }: DotStore, actor: string): Dotted | undefined =>
  childOf(root, MOVES_NODE).values.find(([each]) => each === actor)
export const withValues = (store: DotStore, values: readonly Dotted[]): DotStore => ({
  ...store,
  root: withChildren(store.root, [[MOVES_NODE, leafOf(...values)]])
})
export const shortHashOf = (path: EntryPath): string => hashOf(JSON.stringify(path)).slice(0, 8)

export function arrivalOf(store: DotStore): Arrival | undefined {
  const value = valueOf(store, arrivalActor)
  const json = value && parsed(value[JSON_TEXT])
  if (value === undefined || !Array.isArray(json)) return undefined
  const [origin, , from, ...leftOut] = json as readonly unknown[]
  return {
    timeMs: value[TIME],
    origin: String(origin),
    from: isEntryPath(from) ? from : undefined,
    leftOut: leftOut.map(String)
  }
}

/** A hash of the key at which the entry that is now at `path` was before its first move. */
export const originOf = (store: DotStore, path: EntryPath): string =>
  arrivalOf(store)?.origin ?? shortHashOf(path)

export const missedMoveMsOf = (store: DotStore): number | undefined =>
  valueOf(store, missedActor)?.[TIME]

/** Notes that the store has missed the move of this time. `undefined` removes that note. */
export function withMissedMove(store: DotStore, timeMs: number | undefined): DotStore {
  if (missedMoveMsOf(store) === timeMs) return store
  const others = childOf(store.root, MOVES_NODE).values.filter(([actor]) => actor !== missedActor)
  return withValues(
    store,
    timeMs === undefined ? others : [...others, [missedActor, 0, timeMs, '0']]
  )
}
