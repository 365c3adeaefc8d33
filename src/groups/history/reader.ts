/**
 * Reads the *records* of a list's history, each of which is the signed account of one change
 * (`record.ts`).
 *
 * The records lie in ordinary lists of the group, so any member can write anything there. A reader
 * therefore verifies each item, and skips *junk*: an item that is malformed, forged, or copied from
 * another list or entry.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { RangeEntry, RangeResult } from '../../store/api/requests.ts'
import type { GroupSigning } from '../people/cards/signing.ts'
import { recordListOf, type RecordOrder } from '../../store/support/history-lists.ts'
import {
  fitsId,
  prefixOf,
  recordBytesMax,
  timePrefixOf,
  verifyRecord,
  type RecordBody
} from './record.ts'
import type { RecordedList } from './recorded-list.ts'

const pageItemsMax = 100
const pageBytesMax = 500_000
/**
 * A read ends after this many items of junk, so that a member cannot keep the others' pages busy.
 */
const junkItemsMax = 2000
const verdictsMax = 20_000

export interface Verified {
  readonly id: string
  readonly body: RecordBody
}

/** Which records are read: all of a list (`'time'`), its deletes (`'bin'`), or one entry's. */
export interface RecordRange {
  readonly order: RecordOrder
  readonly entry?: string | undefined
}

/** Which items a read has covered, so that a live query of the history can watch those items. */
export interface Scan {
  /** The list that holds the records, and the prefix of their keys in it. */
  readonly recordList: string
  readonly prefix: string
  /** How many items have been read, junk included. `Reader.records` counts it up. */
  items: number
}

export function scanOf(list: RecordedList, { order, entry = '' }: RecordRange): Scan {
  return { recordList: recordListOf(list.name, order), prefix: prefixOf(order, entry), items: 0 }
}

/** Ids are hexadecimal, so this bound comes after all that begin with the prefix. */
export const endOf = (prefix: string): string => `${prefix}g`

export class Reader {
  readonly #signing: GroupSigning
  /**
   * A cache of signature checks. A record's id has the hash of its bytes, so no result gets stale.
   */
  readonly #verdicts = new RecentMap<string, Promise<boolean>>(verdictsMax)

  constructor(signing: GroupSigning) {
    this.#signing = signing
  }

  /** Yields the verified records, newest first. `expected` sizes the first page of the read. */
  async *records(
    list: RecordedList,
    range: RecordRange,
    scan: Scan,
    expected: number
  ): AsyncGenerator<Verified> {
    const { recordList, prefix } = scan
    // Records older than `keepMs` have expired. Ben could keep a copy of an expired record of
    // Ada's, and store it again. Her signature would still be valid, so the read leaves such old
    // records out by the time in their ids.
    const from = prefix + timePrefixOf(list.nowMs - list.keepMs)
    let to: string | Uint8Array | undefined = endOf(prefix)
    let limit = Math.min(expected, pageItemsMax)
    let junk = 0
    while (to !== undefined && junk < junkItemsMax) {
      const options = { from, to, limit, reverse: true, bytesMax: pageBytesMax, r: 1 }
      const page: RangeResult = await list.peer.range(recordList, options)
      const verified = await Promise.all(page.entries.map(item => this.#verified(list, scan, item)))
      for (const record of verified) {
        scan.items++
        if (record !== undefined && belongsIn(range, record.body)) yield record
        else junk++
      }
      to = page.next
      limit = pageItemsMax
    }
  }

  /** Reads one record of an entry. */
  async record(
    list: RecordedList,
    { id, entry }: { readonly id: string; readonly entry: string }
  ): Promise<Verified | undefined> {
    const scan = scanOf(list, { order: 'entry', entry })
    const itemText = scan.prefix + id
    const { values } = await list.peer.get([scan.recordList, itemText], { r: 1 })
    const record = await this.#verified(list, scan, { itemText, values })
    return record?.body.entry === entry ? record : undefined
  }

  /** An item may have several siblings. At most one of them fits the item's id. */
  async #verified(
    list: RecordedList,
    { recordList, prefix }: Scan,
    { itemText = '', values }: Pick<RangeEntry, 'itemText' | 'values'>
  ): Promise<Verified | undefined> {
    const id = itemText.slice(prefix.length)
    for (const stored of values) {
      // Encryption adds less than a kilobyte.
      if (stored.length > recordBytesMax + 1024) continue
      const bytes = list.openRecord(recordList, itemText, stored)
      if (bytes === undefined || !fitsId({ id, bytes })) continue
      const place = { origin: this.#signing.origin, list: list.name }
      const body = await verifyRecord({ id, bytes }, place, (...signed) => {
        const name = id + list.name
        const verdict = this.#verdicts.get(name) ?? this.#signing.verify(...signed)
        this.#verdicts.set(name, verdict)
        return verdict
      })
      return body && { id, body }
    }
    return undefined
  }
}

function belongsIn({ order, entry }: RecordRange, body: RecordBody): boolean {
  return order === 'bin' ? body.type === 'deleted' : order === 'time' || body.entry === entry
}
