/**
 * Reads this device's replica as the entries of a *mailbox*, the encrypted log of a group's data at
 * a relay, and merges downloaded entries into the replica. An *entry* is all that a member knows of
 * one key (`../format/entry.ts`).
 *
 * The replica may keep one key in several rows, and an entry combines them:
 *
 * | row | holds |
 * | --- | --- |
 * | record | the key's siblings and their version vector |
 * | value | one value that is too large for the record's row |
 * | grave | the version of a delete whose tombstone was garbage-collected |
 * | index | the key and its record's hash: a leaf of the Merkle tree |
 *
 * A grave does not store its key. So an entry is identified by its *place*: the key's hash, which
 * is also its position on the ring.
 */
import { concatBytes, fromMapKey, toHex, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { lengthened } from '../../../dynamo/core/versions/context-capacity.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import { mergeRecords, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import type { StorageRow } from '../../../dynamo/ports/storage.ts'
import { decodeRow, prefixes, rowKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { all, wait, type Task } from '../../../dynamo/protocol/machine/task.ts'
import { indexedKeys, indexHeaderBytes } from '../../../dynamo/protocol/partition/index-rows.ts'
import { gravesIn, placeOf } from '../../../dynamo/protocol/replica/grave-rows.ts'
import { valueRowsOf, withStoredValues } from '../../../dynamo/protocol/replica/value-rows.ts'
import type { KeyCopy } from '../../../dynamo/protocol/wire/messages.ts'
import { intactPages, intactValues } from '../../engine/disk/intact-rows.ts'
import { restoreGraves, runTask } from '../../engine/driver/backed-up-state.ts'
import type { MemberRun } from '../../engine/driver/run.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { entryOf, type Entry } from '../format/entry.ts'

/** Identifies an entry. A known `key` saves a lookup, and a known `hash` may save the whole read. */
export interface EntryRef {
  readonly place: string
  readonly key?: Uint8Array | undefined
  readonly hash?: string | undefined
}

/** How many entries share one read of the storage, and one step of the protocol. */
const batchEntries = { read: 64, merge: 256 } as const
/** Finding an entry's key takes a scan, and a page begins all scans of a batch in one task. */
const keyScansAtOnceMax = 16

export class LocalEntries {
  readonly #run: MemberRun
  readonly #damaged = (row: Uint8Array): void => this.#run.protocol.damaged(row)

  constructor(run: MemberRun) {
    this.#run = run
  }

  /** False while a starting replica still builds its Merkle hashes, which {@link digest} needs. */
  get isReady(): boolean {
    const { index, graves } = this.#run.ringPeer
    return index.isComplete && graves.isCounted
  }

  /** A hash of the whole replica. It combines the partitions' Merkle hashes, and reads no row. */
  get digest(): string {
    const { index, graves } = this.#run.ringPeer
    const hashParts: number[] = []
    for (let partition = 0; partition < index.trie.partitions; partition++) {
      const { high, low, count } = index.merkleHashOf(partition)
      const graveHash = graves.hashes.get(partition) ?? 0
      if (count + graveHash > 0) hashParts.push(partition, high, low, graveHash)
    }
    return toHex(sha256(encodeUtf8(hashParts.join())))
  }

  /** Calls `changed` when a change of an entry is durable. */
  observe(changed: (ref: EntryRef) => void): void {
    const { index, graves } = this.#run.ringPeer
    index.onChanged = (place, key, hash) =>
      changed({
        place: toMapKey(place),
        key,
        // The index hashes only the record, and the entry's hash also covers the graves.
        hash: hash === undefined || graves.mayHave(place) ? undefined : toMapKey(hash)
      })
    graves.onAdded = place => changed({ place: toMapKey(place) })
  }

  /**
   * Lists all entries by place. It reads no records, only the Merkle tree's leaves (the index rows)
   * and the graves, which are small.
   */
  async scan(): Promise<ReadonlyMap<string, EntryRef>> {
    const refs = new Map<string, EntryRef>()
    await this.#walk(prefixes.index, ({ key, value }) => {
      const place = toMapKey(placeOf(key))
      refs.set(place, { place, key: key.slice(indexHeaderBytes), hash: toMapKey(value) })
    })
    await this.#walk(prefixes.grave, ({ key }) => {
      const place = toMapKey(placeOf(key))
      // If several rows make up the entry, its hash is known only after they are merged.
      const other = refs.get(place)
      const hash = other === undefined ? toMapKey(key.subarray(indexHeaderBytes)) : undefined
      refs.set(place, { place, key: other?.key, hash })
    })
    return refs
  }

  /** Gives `visit` each entry as it is now, or `undefined` if there is none. */
  async read(
    refs: readonly EntryRef[],
    visit: (entry: Entry | undefined, ref: EntryRef) => void
  ): Promise<void> {
    const { storage, clock } = this.#run
    // Both measure how long the thread has worked: `slice` for the pauses between rows, and
    // `wholeRead` for one pause at the end.
    const [slice, wholeRead] = [new TimeSlice(clock), new TimeSlice(clock)]
    for (let start = 0; start < refs.length; start += batchEntries.read) {
      const batch = refs.slice(start, start + batchEntries.read)
      const keys = await this.#keysOf(batch)
      const storageKeys = keys.flatMap(key => (key === undefined ? [] : [rowKey(key)]))
      const rows = (await intactValues(storage, storageKeys, this.#damaged)).values()
      for (const [index, ref] of batch.entries()) {
        const key = keys[index]
        // `rows` has an element only for the refs that have a key.
        const row = key && rows.next().value
        const copy = key && row && { key, record: await this.#withValues(key, row) }
        visit(await this.#withGraves(fromMapKey(ref.place), copy), ref)
        await slice.pauseAfterRow(row?.length)
      }
    }
    // The caller next compresses these entries synchronously, so let the page draw first.
    if (refs.length > batchEntries.read) await wholeRead.pauseIfOver()
  }

  /** Resolves when all entries are durable. They count as replicated, not as this device's writes. */
  async merge(entries: readonly Entry[]): Promise<void> {
    for (let start = 0; start < entries.length; start += batchEntries.merge) {
      const batch = entries.slice(start, start + batchEntries.merge)
      // An entry without a key is a grave. `dugMs` is the cluster time at which its tombstone was
      // reaped. The entry does not have that time, so the latest cluster time is used.
      const dugMs = this.#run.ringPeer.time.latestMs
      const graves = batch
        .filter(({ key }) => key === undefined)
        .map(({ place, record }) => ({ place: fromMapKey(place), dugMs, record }))
      await restoreGraves(this.#run, graves, undefined)
      const copies = batch.flatMap(({ key, record }) => (key ? [{ key, record }] : []))
      const merging = all(copies, copy => this.#mergeCopy(copy))
      if ((await runTask(this.#run, merging, undefined)).includes(false))
        throw new StoreError(
          'ERR_IO',
          'This device cannot store what the mailbox has. Free some of its storage, or raise keysMax.'
        )
    }
  }

  #mergeCopy({ key, record }: KeyCopy): Task<boolean> {
    const { operations, self, firstSync } = this.#run.ringPeer
    return wait<boolean>(done => {
      let isRefused = false
      operations.merge({ peer: self, as: 'relayed' }, key, record, {
        // The option `hints` adds rows to the commit of this copy. Here they are not hints of a
        // fallback, but the rows which say that the device's first download is unfinished. Sharing
        // the commit ensures that no crash leaves downloaded copies on the disk without those rows.
        hints: () => firstSync.unstoredRows,
        refused: () => (isRefused = true),
        settled: () => done(!isRefused),
        fail: () => done(false)
      })
    })
  }

  async #keysOf(refs: readonly EntryRef[]): Promise<readonly (Uint8Array | undefined)[]> {
    const keys = refs.map(({ key }) => key)
    const unknown = [...refs.entries()].filter(([, { key }]) => key === undefined)
    while (unknown.length > 0)
      await Promise.all(
        unknown.splice(0, keyScansAtOnceMax).map(async ([at, { place }]) => {
          keys[at] = await this.#keyAt(place)
        })
      )
    return keys
  }

  async #keyAt(place: string): Promise<Uint8Array | undefined> {
    return indexedKeys(await this.#rowsAt(prefixes.index, fromMapKey(place)))[0]
  }

  /** Decodes a record, and loads the large values that are stored in separate rows. */
  async #withValues(key: Uint8Array, row: Uint8Array): Promise<StoredRecord> {
    const { record } = decodeRow(row)
    if (isWhole(record)) return record
    const values = await intactValues(this.#run.storage, valueRowsOf(key, record), this.#damaged)
    if (values.includes(undefined))
      throw new StoreError('ERR_IO', 'A value was replaced or damaged while it was read.')
    return withStoredValues(record, values)
  }

  /**
   * Merges a key's graves into its record. Garbage collection writes the grave first, and deletes the
   * tombstone second. Reading in the opposite order finds at least one, so no delete is missed.
   */
  async #withGraves(place: Uint8Array, copy: KeyCopy | undefined): Promise<Entry | undefined> {
    let record = copy?.record
    // A context has room for a limited number of actors. `lengthened` raises that limit where the
    // merge would otherwise forget an actor.
    if (this.#run.ringPeer.graves.mayHave(place))
      for (const grave of gravesIn(await this.#rowsAt(prefixes.grave, place)))
        record = record
          ? mergeRecords(record, lengthened(grave.record, record.context))
          : grave.record
    if (record === undefined || record.siblings.length === 0 || !isWhole(record)) return undefined
    return entryOf(place, copy?.key, record)
  }

  async #rowsAt(kind: Uint8Array, place: Uint8Array): Promise<readonly StorageRow[]> {
    const rows: StorageRow[] = []
    await this.#walk(concatBytes(kind, place), row => void rows.push(row))
    return rows
  }

  async #walk(prefix: Uint8Array, visit: (row: StorageRow) => void): Promise<void> {
    const slice = new TimeSlice(this.#run.clock)
    for await (const page of intactPages(this.#run.storage, { prefix }, this.#damaged)) {
      for (const row of page) visit(row)
      await slice.pauseIfOver()
    }
  }
}
