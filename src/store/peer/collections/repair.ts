/**
 * Ada moves an entry while Ben edits it offline, and his edit revives it at the old key. A *repair*
 * is a background write that *forwards* such an edit to the entry's new key, or deletes the
 * leftover copy (`README.md`).
 *
 * This file has what the repairs of data types and of codecs share: the keys that were read, and
 * the write that is planned. `repair-rights.ts` says which repairs a device may make.
 */
import type { EntryPath } from '../../../dynamo/core/move-traces.ts'
import {
  afterCuts,
  cutTag,
  markerIds,
  originOf
} from '../../../dynamo/core/versions/expiry-origins.ts'
import { formatDot } from '../../../dynamo/core/versions/dot.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { Sibling } from '../../../dynamo/core/versions/record.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { MovedWrite } from '../../sync/outbox/moved-writes.ts'
import type { Format } from './formats.ts'

/** A key at which the entry may be, as its owners have it. */
export interface Site<Options> {
  readonly path: EntryPath
  readonly list: string
  /** The options with which this tab has opened the list. */
  readonly options: Options
  readonly siblings: readonly SiblingInfo[]
  /** The same siblings as the owners store them, each with the writes that it has superseded. */
  readonly stored: readonly Sibling[]
  /** The dots of those siblings that this device knows to be its own. */
  readonly ownDots: readonly string[]
  /** This device's writes of the key that a server has refused, because the entry has moved. */
  readonly moved: readonly MovedWrite[]
  /** Only with a codec: the paths, as JSON, to which this device has moved the entry from here. */
  readonly ownRoute?: readonly string[]
  /** The list's format, with its encryption and its check. */
  readonly format: Format<unknown>
  readonly mayWrite: boolean
}

/** A planned write. It is made only while its key still has all the siblings that it `replaces`. */
export interface RepairWrite {
  readonly site: Site<object>
  readonly replaces: readonly SiblingInfo[]
  /** `undefined` deletes. */
  readonly value?: Uint8Array
  /** Only for the put of a move, in place of `value`: gets the request id of the delete before it. */
  readonly valueAfterMove?: (moveId: string) => Uint8Array | undefined
  readonly expiresAtMs?: number
  /** True if the write passes on a naming of its expiry ({@link bringsNaming}). */
  readonly namesExpiry?: boolean
  /** Only for a delete: where the entry is now. The delete leaves the traces of a move. */
  readonly movesTo?: EntryPath
  /** With a codec: the request id of a value of this entry at `movesTo`. */
  readonly joins?: string
  /**
   * True if the write must not supersede a move's tombstone at this key. The entry here may itself
   * have missed a move, and readers find that out by the tombstone.
   */
  readonly keepsMoveTombstone?: boolean
}

/** The writes of one batch. If one of them is out of date, none after it is made. */
export type Repair = readonly RepairWrite[]

/** An entry that cannot be read, or that a rule does not let this user change, stays as it is. */
export function unlessRefused<Result>(plan: () => Result): Result | undefined {
  try {
    return plan()
  } catch {
    return undefined
  }
}

/** A sibling of this site, or a refused write of it, with the writes that it has superseded. */
export function storedAs(
  { stored, moved }: Site<object>,
  { dot, requestId }: SiblingInfo
): Sibling | undefined {
  return [...stored, ...moved.map(each => each.stored)].find(
    each => each.request === requestId && formatDot(each.dot) === dot
  )
}

/**
 * The expiry of a write that joins these siblings of several `sites`, or 0 for never. It is the one
 * that they would have at one key. So the expiry that Ada has named in her move stands beside Ben's
 * edit, unless he has named a later one.
 */
export function joinedExpiryMs(
  sites: readonly Site<object>[],
  siblings: readonly SiblingInfo[]
): number {
  const stored = siblings.map(each => sites.map(site => storedAs(site, each)).find(Boolean))
  const known = stored.filter(each => each !== undefined)
  return keptExpiryMs(
    siblings.map(({ value, expiresAt }, at) => ({
      value,
      expiresAt: stored[at] ? afterCuts(stored[at], known).expiresAtMs : expiresAt
    }))
  )
}

/**
 * True if a writer of `brought` has named an expiry in place of the one that the values at `home`
 * still have. That counts even if the time is the same. Ben confirms a booking by naming `Infinity`
 * beside Ada's move, and the expiry that Cleo names offline at the new key must not delete it.
 */
export function bringsNaming(
  sites: readonly Site<object>[],
  brought: readonly SiblingInfo[],
  home: readonly SiblingInfo[]
): boolean {
  const storedOf = (siblings: readonly SiblingInfo[]): readonly Sibling[] =>
    siblings.flatMap(each => sites.flatMap(site => (each.value && storedAs(site, each)) ?? []))
  const markers = storedOf(brought).flatMap(({ superseded }) => superseded)
  const isCut = (value: Sibling): boolean => markerIds(markers, cutTag + originOf(value)).length > 0
  const values = storedOf(home)
  return values.length > 0 && values.every(isCut)
}
