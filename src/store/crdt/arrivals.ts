/**
 * Reads and writes what an entry of a data type remembers of its moves. That is a metadata node of
 * its CRDT state, the *store*. The node has up to two values, and a merge keeps the latest of each:
 *
 * - The *arrival* is the entry's last move. If the entry is in two places, it belongs in the one
 *   with the later arrival. A move is dated after the arrival that it has seen, so Ben's move comes
 *   after Ada's even if her clock was ahead.
 * - The *missed move* says that an edit has met the tombstone of a move. Ben's next edit supersedes
 *   that tombstone, and readers must still know that his entry may belong elsewhere.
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

/** The two values are told apart by these names, in the place of their actors. */
const arrivalActor = '>'
const missedActor = '<'
/**
 * The most left-out fields that an arrival lists. A move leaves a field out if the destination's
 * type lacks it. A field that is not listed counts as edited since the move, so a copy of the entry
 * that still has this field is not merged into the moved one.
 */
const leftOutMax = 32

export interface Arrival {
  readonly timeMs: number
  /** A hash of the key from which the entry has first moved. */
  readonly origin: string
  /** The key that it has come from, if its readers may know that. */
  readonly from: EntryPath | undefined
  /** The versions of the fields that its moves have left out (`left-out-fields.ts`). */
  readonly leftOut: readonly string[]
}

interface Move {
  readonly from: EntryPath
  readonly to: EntryPath
  /** Without it, the arrival has only hashes of the two keys. */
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

/** The store after a move. */
export function withArrival(store: DotStore, move: Move): DotStore {
  const { from, to, namesSource, wallMs } = move
  const last = arrivalOf(store)
  const origin = last?.origin ?? shortHashOf(from)
  const leftOut = [...new Set([...(move.leftOut ?? []), ...(last?.leftOut ?? [])])]
  const optional =
    namesSource || leftOut.length > 0
      ? [namesSource ? from : null, ...leftOut.slice(0, leftOutMax)]
      : []
  // The hash of the destination orders two moves of the same millisecond.
  const json = JSON.stringify([origin, shortHashOf(to), ...optional])
  const timeMs = timeAfter(valueOf(store, arrivalActor), Math.floor(wallMs))
  return withValues(store, [[arrivalActor, 0, timeMs, json]])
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
