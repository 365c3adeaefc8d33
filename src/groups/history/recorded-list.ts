/**
 * One list of a collection that keeps a history, as the rest of this folder sees it.
 *
 * A history needs more than a collection's public calls give. It must read the events of its writes,
 * read and write an entry's raw CRDT state (a `DotStore`), and encrypt its *records* of changes
 * with the collection's keys. This class is the only one here that reaches into the store for that.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { DataTypeCollection, DataTypeCollectionOptions } from '../../store/api/collections.ts'
import type { DataType } from '../../store/api/data-types.ts'
import type { Peer } from '../../store/api/peer.ts'
import type {
  GetResult,
  PutResult,
  RangeOptions,
  RangeResult,
  SiblingInfo,
  UpdateOptions
} from '../../store/api/requests.ts'
import type { Writer } from '../../store/crdt/actors.ts'
import { encodeStore, type DotStore } from '../../store/crdt/dot-store.ts'
import type { BatchDependencies } from '../../store/peer/collections/batch.ts'
import { entryKey } from '../../store/peer/collections/collection-reads.ts'
import type { EntryWriting, ListHistory } from '../../store/peer/collections/collection.ts'
import {
  codecFormat,
  dataTypeFormat,
  plain,
  type Format,
  type Formats
} from '../../store/peer/collections/formats.ts'
import { PublicPeer } from '../../store/peer/peer.ts'
import type { EventPage, NewItem } from '../../store/peer/service/settle-events.ts'
import { TimeSlice } from '../../store/engine/runtime/time-slice.ts'
import { utf8 } from '../../store/support/text.ts'

/** Stores bytes as they are. Wrapped in a collection's encryption, it encrypts a record. */
const bytesFormat = codecFormat<Uint8Array>({
  codec: { encode: bytes => bytes, decode: bytes => bytes },
  merge: 'last-write-wins'
})

/** A read of a list that the device has may queue behind an erasure's own writes. */
const busyDiskMs = 60_000

/** What a reader needs of a list, to fetch and decrypt its records. */
export type RecordSource = Pick<
  RecordedList,
  | 'peer'
  | 'name'
  | 'keepMs'
  | 'nowMs'
  | 'openRecord'
  | 'get'
  | 'range'
  | 'sourceOf'
  | 'newTimeSlice'
>

export class RecordedList {
  readonly peer: Peer
  /** The collection as the app has opened it. Its writes leave no record. */
  readonly plain: DataTypeCollection<unknown>
  readonly name: string
  /** How long a record is kept. */
  readonly keepMs: number
  readonly type: DataType<unknown>
  readonly options: DataTypeCollectionOptions<unknown>
  readonly #internals: BatchDependencies
  readonly #writing: EntryWriting
  /** These formats tell the tab nothing of what they read, since an event's values may be old. */
  readonly #formats: Formats<unknown>

  constructor(collection: DataTypeCollection<unknown>, keepMs: number) {
    const { peer } = Object(collection) as { peer?: unknown }
    const internals = peer instanceof PublicPeer ? PublicPeer.internalsOf(peer) : undefined
    const writing = internals?.collections.writingOf(collection)
    if (internals === undefined || writing === undefined || !('of' in writing.options))
      throw new StoreError(
        'ERR_OPTIONS',
        'keep needs a collection with a data type, as peer.collection(name, { of }) returns it. ' +
          'For a value that is stored in one piece, use register().'
      )
    this.peer = peer as Peer
    this.plain = collection
    this.name = writing.list
    this.keepMs = keepMs
    this.options = writing.options as DataTypeCollectionOptions<unknown>
    this.type = plain(this.options.of)
    this.#internals = internals
    this.#writing = writing
    const format = dataTypeFormat(this.options)
    this.#formats = internals.collections.formats(this.name, { of: this.options.of }, () => format)
  }

  get version(): number {
    return this.options.version ?? 1
  }

  get nowMs(): number {
    return Math.floor(this.#internals.editor.nowMs)
  }

  /**
   * An app gets a collection with a history from `keep`, as a wrapper around its plain collection.
   * This lets `peer.batch` and `moveEntry` accept that wrapper. They recognise a collection by its
   * `update` function, so the wrapper's `update` is registered here. A batch then tags its writes
   * to the wrapper.
   */
  admitToBatches(update: object, history: ListHistory): void {
    this.#internals.collections.writings.set(update, { ...this.#writing, history })
  }

  /** Another list, such as one that an entry has come from. Its records are opened by these keys. */
  readonly sourceOf = (name: string): RecordSource => {
    const { peer, keepMs, nowMs, openRecord, get, range, sourceOf, newTimeSlice } = this
    return { peer, name, keepMs, nowMs, openRecord, get, range, sourceOf, newTimeSlice }
  }

  /** Resolves to `undefined` if no key can have this name, or a newcomer does not know it yet. */
  readonly get = (list: string, item: string): Promise<GetResult | undefined> =>
    this.#get(list, item, /^ERR_(KEY_|NOT_KNOWN_YET)/)

  readonly range = (recordList: string, options: RangeOptions): Promise<RangeResult> =>
    this.peer.range(recordList, { ...options, r: 1 })

  /**
   * This list for one call that reads the records of many entries. Most histories have no parts and
   * no records of format 1. One read shows that, and saves a read for each entry.
   */
  skippingEmptyLists(): RecordSource {
    const firstPages = new Map<string, Promise<RangeResult>>()
    const range: RecordSource['range'] = async (recordList, options) => {
      const reading = firstPages.get(recordList) ?? this.range(recordList, { limit: 1 })
      firstPages.set(recordList, reading)
      const first = await reading
      if (!first.isWhole) return this.range(recordList, options)
      if (first.entries.length === 0 && first.next === undefined) return first
      return this.range(recordList, { ...options, timeoutMs: busyDiskMs })
    }
    return { ...this.sourceOf(this.name), range }
  }

  /** An erasure must not pass over what it could not read, so here such a read rejects. */
  forErasure(): RecordSource {
    const get: RecordSource['get'] = (list, item) => this.#get(list, item, /^ERR_KEY_/, busyDiskMs)
    const { range } = this.skippingEmptyLists()
    const sourceOf = (name: string): RecordSource => ({
      ...this.sourceOf(name),
      get,
      range,
      sourceOf
    })
    return sourceOf(this.name)
  }

  readonly newTimeSlice = (): TimeSlice => new TimeSlice(this.#internals.engineLink.clock)

  async readEvents(after: string | undefined): Promise<EventPage> {
    const page = await this.#internals.engineLink.call('readEvents', {}, utf8(this.name), after)
    return page ?? { events: [], bytes: 0, hasMore: false }
  }

  /** Resolves to false if another tab has settled one of the events first. */
  async settleEvents(ids: readonly string[], items: readonly NewItem[]): Promise<boolean> {
    const { engineLink } = this.#internals
    return (await engineLink.call('settleEvents', {}, utf8(this.name), ids, items)) === true
  }

  decode(id: string, siblings: readonly SiblingInfo[]): ReturnType<Format<unknown>['read']> {
    return this.#formats(id).read(siblings)
  }

  /** The merged CRDT state of an entry's siblings. Throws if one cannot be read. */
  storeOf(id: string, siblings: readonly SiblingInfo[]): DotStore | undefined {
    return this.#formats(id).store?.(siblings)
  }

  /** The value of a CRDT state, after `upgrade` and the schema, or `undefined` if it has none. */
  valueOfState(state: Uint8Array): unknown {
    return dataTypeFormat(this.options).read([this.siblingOf(state)]).value
  }

  /**
   * Writes the CRDT state that `next` makes of the present one. `next` may throw to end the write.
   * Without `expiresAt`, the entry keeps its expiry.
   */
  async writeStore(
    id: string,
    next: (store: DotStore | undefined, writer: Writer) => DotStore,
    options: UpdateOptions
  ): Promise<PutResult> {
    const { collections, editor } = this.#internals
    const inner = dataTypeFormat(this.options)
    const write: Format<unknown>['write'] = (siblings, _value, writer) =>
      encodeStore(next(inner.store?.(siblings), writer))
    const formats = collections.formats<unknown>(this.name, this.options, () => ({
      ...inner,
      write
    }))
    const change = { isPut: false, valueAfter: () => undefined }
    return editor.write(entryKey(this.name, id), formats(id, options.expiresAt), change, options)
  }

  /**
   * Encrypts a record with the collection's keys. If the collection is not `encrypted`, it returns
   * the bytes as they are.
   */
  sealRecord(recordList: string, item: string, bytes: Uint8Array): Uint8Array {
    return this.#recordFormat(recordList, item).sealed?.(bytes) ?? bytes
  }

  /** Reverses `sealRecord`. Returns `undefined` if the record cannot be decrypted. */
  readonly openRecord = (
    recordList: string,
    item: string,
    stored: Uint8Array
  ): Uint8Array | undefined =>
    this.plain.isEncrypted === true
      ? this.#recordFormat(recordList, item).read([this.siblingOf(stored)]).value
      : stored

  /** Wraps bytes as a sibling, which is the form that a collection decodes. */
  siblingOf(value: Uint8Array): SiblingInfo {
    return this.#internals.editor.sibling(value, [])
  }

  async #get(
    list: string,
    item: string,
    codesOfAbsence: RegExp,
    timeoutMs?: number
  ): Promise<GetResult | undefined> {
    try {
      return await this.peer.get(entryKey(list, item), { r: 1, timeoutMs })
    } catch (error) {
      if (isStoreError(error) && codesOfAbsence.test(error.code)) return undefined
      throw error
    }
  }

  #recordFormat(recordList: string, item: string): Format<Uint8Array> {
    const { of } = this.options
    return this.#internals.collections.formats(recordList, { of }, () => bytesFormat)(item)
  }
}
