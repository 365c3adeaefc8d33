/**
 * The annotation on an entry's moves. It has up to two values, and a merge keeps the latest of each:
 *
 * - The *arrival* is the entry's last move. If the entry is in two places, it belongs in the one
 *   with the later arrival. A move is dated after the arrival that it has seen.
 * - The *missed move* says that an edit has met the tombstone of a move. Ben's next edit supersedes
 *   that tombstone, and readers must still know that his entry may belong elsewhere.
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 */
import type { Dotted } from '../api/data-types.ts'
import { isEntryPath, type EntryPath } from '../support/forwarding-address.ts'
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

const arrivalActor = '>'
const missedActor = '<'

export interface Arrival {
  readonly timeMs: number
  /** A hash of the key from which the entry has first moved. */
  readonly origin: string
  /** The key that it has come from, if its readers may know that. */
  readonly from: EntryPath | undefined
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
  const [origin, , from] = json as readonly unknown[]
  return { timeMs: value[TIME], origin: String(origin), from: isEntryPath(from) ? from : undefined }
}

/** The store after a move. Without `namesSource`, it has only hashes of the two keys. */
export function withArrival(
  store: DotStore,
  move: { from: EntryPath; to: EntryPath; namesSource: boolean; wallMs: number }
): DotStore {
  const { from, to, namesSource, wallMs } = move
  const origin = arrivalOf(store)?.origin ?? shortHashOf(from)
  // The hash of the destination orders two moves of the same millisecond.
  const json = JSON.stringify([origin, shortHashOf(to), ...(namesSource ? [from] : [])])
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

/** The store that has missed a move of this time, or none. */
export function withMissedMove(store: DotStore, timeMs: number | undefined): DotStore {
  if (missedMoveMsOf(store) === timeMs) return store
  const others = childOf(store.root, MOVES_NODE).values.filter(([actor]) => actor !== missedActor)
  return withValues(
    store,
    timeMs === undefined ? others : [...others, [missedActor, 0, timeMs, '0']]
  )
}
