/**
 * Records a move in an entry's store, and reads the *lineage* of its moves (`arrivals.ts`). A page
 * loads this file only for a move, or for its repair.
 */
import type { EntryPath } from '../../dynamo/core/move-traces.ts'
import type { Dotted } from '../api/data-types.ts'
import { arrivalActor, arrivalOf, originOf, shortHashOf, valueOf, withValues } from './arrivals.ts'
import {
  byTime,
  childOf,
  JSON_TEXT,
  MOVES_NODE,
  parsed,
  timeAfter,
  type DotStore
} from './dot-store.ts'
import { editorsOf, registersOf, type Pair } from './common-history.ts'
import { runsOf } from './stamps.ts'

/** A value of the lineage has this in the place of its actor, followed by its move's id. */
const lineageActor = '='
/**
 * The limit on `Arrival.leftOut`. A field beyond it has no hash there, so it is taken for edited
 * since the move. That errs on the safe side: a copy that has this field is not merged into the
 * moved entry, where the field would be lost.
 */
const leftOutMax = 32
/** The moves of its lineage that an entry keeps when it moves. */
const lineageMax = 8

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

/**
 * True if the store may have lost the name of a write that it shares with a replica. A stamp is
 * bounded, and may keep as few as three runs besides its own. So this holds if the store has no
 * editors, and one of its registers names more than three runs.
 */
export function mayHaveForgotten(store: DotStore): boolean {
  const isLong = ([values]: Pair): boolean => runsOf(values).length > 3
  return editorsOf(store).length === 0 && registersOf(store.root, store.root).some(isLong)
}
