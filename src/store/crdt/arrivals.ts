/**
 * Reads and writes what an entry of a data type remembers of its moves. That is a metadata node of
 * its CRDT state, the *store*. The node has three kinds of values, and a merge keeps the latest of each name:
 *
 * - The *arrival* is the entry's last move. If the entry is in two places, it belongs in the one
 *   with the later arrival. A move is dated after the arrival that it has seen, so Ben's move comes
 *   after Ada's even if her clock was ahead.
 * - The *lineage* names the entry's last moves, and the writes that they have taken along. Each move
 *   has a value of its own, so two copies that are merged keep the moves of both.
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
  byTime,
  childOf,
  JSON_TEXT,
  leafOf,
  MOVES_NODE,
  parsed,
  TIME,
  timeAfter,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { hashOf } from './upgrades.ts'

/** The values have these names in the place of their actors. A move's id follows `lineageActor`. */
const arrivalActor = '>'
const lineageActor = '='
const missedActor = '<'
/**
 * The limit on `Arrival.leftOut`. A field beyond it has no hash there, so it is taken for edited
 * since the move. That errs on the safe side: a copy that has this field is not merged into the
 * moved entry, where the field would be lost.
 */
const leftOutMax = 32
/** The moves of its lineage that an entry keeps when it moves. */
const lineageMax = 8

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

/** What tells a moved entry's own past from that of other entries. Each list has the latest first. */
export interface Lineage {
  /**
   * The ids of the moves that an edit may follow. Each begins with the replica id of its mover, and
   * is normally the request id of the move's tombstone.
   */
  readonly moves: readonly string[]
  /**
   * Ids of some writes that the entry's registers had at those moves, called *runs* (`stamps.ts`).
   * A leftover copy is recognised by a run that it shares with the moved entry. The registers
   * forget old runs as they are edited, so the lineage keeps these.
   */
  readonly runs: readonly string[]
  /**
   * True if a move to another collection has changed a field. Ada may clear a note as she publishes
   * an entry, so her device must not bring Ben's concurrent edit of that note along.
   */
  readonly mayHaveRedacted: boolean
}

interface Move {
  /** What this move adds to the lineage. */
  readonly id: string
  readonly runs?: readonly string[]
  readonly mayHaveRedacted?: boolean
  /**
   * True to drop the earlier moves from the lineage, so that an edit which has missed one of them
   * is not forwarded to this move's destination.
   */
  readonly isBarrier?: boolean
  readonly from: EntryPath
  readonly to: EntryPath
  /** True if the arrival may name the key `from`. Otherwise it has only hashes of keys. */
  readonly namesSource: boolean
  readonly wallMs: number
  readonly leftOut?: readonly string[]
}

const valueOf = ({ root }: DotStore, actor: string): Dotted | undefined =>
  childOf(root, MOVES_NODE).values.find(([each]) => each === actor)
const withValues = (store: DotStore, values: readonly Dotted[]): DotStore => ({
  ...store,
  root: withChildren(store.root, [[MOVES_NODE, leafOf(...values)]])
})
const shortHashOf = (path: EntryPath): string => hashOf(JSON.stringify(path)).slice(0, 8)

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

const isOfLineage = ([actor]: Dotted): boolean => actor.startsWith(lineageActor)

/** The latest comes first. */
const lineageValuesOf = ({ root }: DotStore): readonly Dotted[] =>
  childOf(root, MOVES_NODE)
    .values.filter(isOfLineage)
    .toSorted((a, b) => byTime(b, a))

export function lineageOf(store: DotStore): Lineage {
  const values = lineageValuesOf(store)
  // Each list is the move's `mayHaveRedacted`, followed by its runs.
  const lists = values.map(value => [parsed(value[JSON_TEXT])].flat())
  return {
    moves: values.map(([actor]) => actor.slice(lineageActor.length)),
    runs: lists.flatMap(list => list.slice(1).map(String)),
    mayHaveRedacted: lists.some(([flag]) => flag === 1)
  }
}

/** The store after a move. */
export function withArrival(store: DotStore, move: Move): DotStore {
  const { from, to, namesSource, wallMs } = move
  const last = arrivalOf(store)
  const origin = originOf(store, from)
  const leftOut = [...new Set([...(move.leftOut ?? []), ...(last?.leftOut ?? [])])]
  const optional =
    namesSource || leftOut.length > 0
      ? [namesSource ? from : null, ...leftOut.slice(0, leftOutMax)]
      : []
  // The hash of the destination orders two moves of the same millisecond.
  const json = JSON.stringify([origin, shortHashOf(to), ...optional])
  const timeMs = timeAfter(valueOf(store, arrivalActor), Math.floor(wallMs))
  const earlier = lineageOf(store)
  const kept = move.isBarrier ? [] : lineageValuesOf(store).slice(0, lineageMax - 1)
  // The flag must outlast the move that has set it, and so must the runs of the moves behind a barrier.
  const flag = move.mayHaveRedacted === true || earlier.mayHaveRedacted ? 1 : 0
  const runs = new Set([...(move.runs ?? []), ...(move.isBarrier ? earlier.runs : [])])
  const lineage = JSON.stringify([flag, ...[...runs].slice(0, lineageMax)])
  const values: readonly Dotted[] = [
    ...kept,
    [lineageActor + move.id, 0, timeMs, lineage],
    [arrivalActor, 0, timeMs, json]
  ]
  return withValues(store, values)
}

/** Orders by the last move. An entry that has never moved comes first. */
export function byArrival(one: DotStore, other: DotStore): number {
  const never: Dotted = [arrivalActor, 0, 0, '0']
  return byTime(valueOf(one, arrivalActor) ?? never, valueOf(other, arrivalActor) ?? never)
}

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
