/**
 * The stored format of a *manifest*, which is the table of contents of one segment. A *mailbox* is
 * the encrypted log of a group's data at a relay. Its files are *segments*, and each holds
 * *entries*. An entry is the data of one key.
 *
 * For each entry, a manifest has its *place* (the key's ring position), its hash and its size, but
 * not its value. A member stores the manifests, and so knows what a mailbox holds without
 * downloading it again.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { positionBytes } from '../../../dynamo/core/ring/position.ts'
import { isHistoryKey } from '../../support/history-lists.ts'
import type { Entry } from '../format/entry.ts'

export interface ListedEntry {
  readonly place: string
  readonly hash: string
  /** Before compression. */
  readonly bytes: number
  /** The name of its segment. */
  readonly segment: string
}

export interface Manifest {
  readonly entries: readonly ListedEntry[]
  /**
   * True while the replica has merged the segment's values, and not yet its deletes. A download
   * merges deletes last (`download.ts`). If Ada has moved an item by a put and a delete, and Ben's
   * download is cut short, he then has the item twice instead of not at all.
   */
  readonly hasUnmergedDeletes: boolean
  /** True for a history segment (`../format/history-segments.ts`). */
  readonly isHistory: boolean
}

const flags = { hasUnmergedDeletes: 1, isHistory: 2 } as const
const sizeOffset = positionBytes + 8
const entryBytes = sizeOffset + 4

export function listedEntries(segment: string, entries: readonly Entry[]): readonly ListedEntry[] {
  return entries.map(({ place, hash, encoded }) => ({
    place,
    hash,
    bytes: encoded.length,
    segment
  }))
}

export function areAllHistory(entries: readonly Entry[]): boolean {
  return entries.length > 0 && entries.every(({ key }) => isHistoryKey(key))
}

/** One byte for the flags, and then `place (16) | hash (8) | size (4)` for each entry. */
export function encodeManifest({ entries, hasUnmergedDeletes, isHistory }: Manifest): Uint8Array {
  const row = new Uint8Array(1 + entries.length * entryBytes)
  const view = new DataView(row.buffer)
  row[0] = (hasUnmergedDeletes ? flags.hasUnmergedDeletes : 0) | (isHistory ? flags.isHistory : 0)
  for (const [index, { place, hash, bytes }] of entries.entries()) {
    const start = 1 + index * entryBytes
    row.set(fromMapKey(place + hash), start)
    view.setUint32(start + sizeOffset, bytes)
  }
  return row
}

/** `undefined` for a malformed row. */
export function decodeManifest(segment: string, row: Uint8Array): Manifest | undefined {
  if (row.length % entryBytes !== 1) return undefined
  const view = new DataView(row.buffer, row.byteOffset)
  const entries: ListedEntry[] = []
  for (let start = 1; start < row.length; start += entryBytes)
    entries.push({
      place: toMapKey(row.subarray(start, start + positionBytes)),
      hash: toMapKey(row.subarray(start + positionBytes, start + sizeOffset)),
      bytes: view.getUint32(start + sizeOffset),
      segment
    })
  const has = (flag: number): boolean => ((row[0] ?? 0) & flag) !== 0
  return {
    entries,
    hasUnmergedDeletes: has(flags.hasUnmergedDeletes),
    isHistory: has(flags.isHistory)
  }
}
