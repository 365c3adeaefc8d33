/**
 * An owner's side of a range read (`range-coordinator.ts`). It replies to `fetch-range` with one
 * page of a list: this peer's records in key order, up to the size of a message. Only a few pages
 * are read at a time, because each is held in memory and a crowd of readers must leave capacity for
 * other requests.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { Reader } from '../../core/bytes/codec.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { rangeBytesMax, rangesAskedMax, rangeScansMax } from '../../core/limits.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import { EncodedRecord } from '../../core/versions/record-writing.ts'
import { valueBytes } from '../../core/versions/record.ts'
import { bytesAtHand } from '../../core/versions/record-excerpts.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { decodeRow, keyOfRow, rowKey } from '../machine/storage-layout.ts'
import { Semaphore, spawn, type Task } from '../machine/task.ts'
import { partitionOfList } from '../partition/routing.ts'
import type { KeyCopy, MessageOf } from '../wire/messages.ts'
import { refusalOf } from '../wire/refusals.ts'
import { firstReplyBytesMax } from './get-coordinator.ts'
import type { ReplicaServerDependencies } from './replica-server.ts'

/** Larger replies take the *bulk lane*, the send queue that small requests may overtake. */
const requestBytesMax = 64 * 1024
/** Rows are read before their sizes are known, so this bounds the memory of a page. */
const itemsPerRead = 32

export class RangeServer extends Machine<
  Pick<ReplicaServerDependencies, 'routing' | 'gaps' | 'lineage' | 'replica'>
> {
  readonly #scans = new Semaphore(rangeScansMax)
  readonly #requestsByPeer = new FairShare<PeerId>()
  /**
   * Open requests, by sender and id. A reader that has waited for long sends its request again, and
   * that duplicate is ignored while the first is being served.
   */
  readonly #open = new Set<string>()

  fetch(from: PeerId, fetch: MessageOf<'fetch-range'>): void {
    if (this.#open.has(`${from}/${fetch.id}`)) return
    if (this.#requestsByPeer.hasCapacity(from, rangesAskedMax)) spawn(this.#serve(from, fetch))
    else this.io.send(from, refusalOf(fetch, 'overloaded'))
  }

  *#serve(to: PeerId, fetch: MessageOf<'fetch-range'>): Task {
    const { routing, gaps, lineage, replica } = this.dependencies
    const { id, list, limit, isBackwards } = fetch
    const partition = partitionOfList(routing.ring(), list)
    // The reader must learn if this peer may lack items. That is so if it is no owner, if it has
    // *gaps* (copies are still on their way), or if the partition is *orphaned* (its earlier owners
    // vanished without handing it over). Each of these is checked both before and after the scan,
    // because the ring may change meanwhile.
    const wasOwner = gaps.isOwner(partition)
    const hadGaps = gaps.isIn(partition)
    const wasOrphaned = lineage.isOrphaned(partition)
    const from = fetch.from && rowKey(fetch.from)
    const before = fetch.before && rowKey(fetch.before)
    const bytesMax = Math.min(replica.partBytesMax, rangeBytesMax)
    this.#requestsByPeer.take(to, 1)
    this.#open.add(`${to}/${id}`)
    const rows = yield* this.#scans.run(
      fetch.items.length > 0
        ? this.#rowsOfItems(fetch, bytesMax)
        : this.io.scan({ prefix: rowKey(list), from, before, isBackwards, limit, bytesMax })
    )
    this.#requestsByPeer.giveBack(to, 1)
    this.#open.delete(`${to}/${id}`)
    if (rows === undefined) return this.io.send(to, refusalOf(fetch, 'failed'))
    // The reply takes rows up to its size limit, and at least one. A request for a *digest* wants
    // mainly the versions, so it gets only very small values, up to the same limit as a get's
    // digest (`firstReplyBytesMax` with `isDigest` true).
    let bytes = 0
    const valueBytesMax = fetch.isDigest
      ? firstReplyBytesMax(replica.partBytesMax, true)
      : rangeBytesMax
    // Records stay encoded if the whole page fits, since only a decoded one tells its values' size.
    const pageBytes = rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
    const staysEncoded = to !== routing.self && pageBytes <= replica.partBytesMax
    const entries = rows
      .map(row => copyOf(row, valueBytesMax, staysEncoded))
      .filter(({ key, record }, index) => {
        bytes +=
          key.length + (record instanceof EncodedRecord ? record.bytes.length : bytesAtHand(record))
        return index === 0 || bytes <= replica.partBytesMax
      })
    const isTruncated =
      entries.length < rows.length ||
      rows.reduce((sum, { value }) => sum + value.length, 0) >= bytesMax
    const status = wasOwner && gaps.isOwner(partition) ? 'ok' : 'not-owner'
    const isEnd = rows.length < limit && !isTruncated
    const hasGaps = hadGaps || gaps.isIn(partition)
    const isOrphaned = wasOrphaned || lineage.isOrphaned(partition)
    this.io.send(
      to,
      { type: 'fetched-range', id, status, entries, isEnd, hasGaps, isOrphaned },
      bytes > requestBytesMax ? 'bulk' : 'request'
    )
  }

  /** Like a scan, but of the named items alone. */
  *#rowsOfItems(
    { list, items, limit }: MessageOf<'fetch-range'>,
    bytesMax: number
  ): Task<readonly ScannedRow[] | undefined> {
    const prefix = rowKey(list)
    const rows: ScannedRow[] = []
    let bytes = 0
    for (let from = 0; from < items.length; from += itemsPerRead) {
      const keys = items.slice(from, from + itemsPerRead).map(item => concatBytes(prefix, item))
      const values = yield* this.io.read(keys)
      if (values === undefined) return undefined
      for (const [index, value] of values.entries()) {
        if (value === undefined) continue
        rows.push({ key: keys[index] as Uint8Array, value })
        bytes += value.length
        if (bytes >= bytesMax || rows.length >= limit) return rows
      }
    }
    return rows
  }
}

/**
 * A row as an entry of a reply. A large item is sent without its values, which the reader then
 * fetches separately, from only one of the owners. Any other record can go to the wire as it is
 * stored: the storage has verified its checksum, and the reader decodes it strictly.
 */
function copyOf({ key, value }: ScannedRow, valueBytesMax: number, staysEncoded: boolean): KeyCopy {
  if (staysEncoded && value.length <= valueBytesMax)
    return { key: keyOfRow(key), record: recordInRow(value) }
  const { record } = decodeRow(value)
  return {
    key: keyOfRow(key),
    record: valueBytes(record) > valueBytesMax ? sizesOnly(record) : record
  }
}

/** The record is a row's third field, and follows up to two numbers (`decodeRow`). */
function recordInRow(row: Uint8Array): EncodedRecord {
  const reader = new Reader(row)
  while (reader.field() !== 3) reader.uint()
  return new EncodedRecord(reader.bytes(row.length))
}
