/**
 * Encodes changes as history *records*, signs their *manifest*, and stores both in the commit that
 * deletes the changes' events (`store/peer/service/settle-events.ts`).
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { NewItem } from '../../store/peer/service/settle-events.ts'
import type { TimeSlice } from '../../store/engine/runtime/time-slice.ts'
import type { Environment } from '../../store/support/environment.ts'
import { groupedBy } from '../../store/support/grouped-by.ts'
import { recordListOf, type RecordOrder } from '../../store/support/history-lists.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import type { GroupSigning, Signer } from '../people/cards/signing.ts'
import { unendedDeletes } from './bin.ts'
import type { Unrecorded } from './changes.ts'
import { endRecordsBy } from './erase.ts'
import { recordsPerManifestMax, signManifest } from './manifest.ts'
import type { Reader } from './reader.ts'
import { encodeBody, idOf, partsOf, timeOf, type Change } from './record.ts'
import type { RecordedList } from './recorded-list.ts'
import { Chains, longFieldsOf } from './splices.ts'

/** Reading the person's key costs as much as a write, so edits in quick succession share one read. */
const signerReuseMs = 1000
const saltBytes = 16
/** What an item costs the replica beside its value, as a time slice counts it. */
const itemBytes = 1024
/**
 * A chain of splices expires as one, and each link must last for `keepMs`. So its first record lasts
 * longer by this share of that time, during which further links can join it.
 */
const chainShare = 1 / 8

export interface WriterDependencies {
  readonly signing: GroupSigning
  readonly environment: Environment
  readonly warn: (message: string, error: unknown) => void
}

interface EncodedRecord {
  readonly entry: string
  readonly item: string
  readonly isDelete: boolean
  readonly body: Uint8Array
  readonly expiresAt: number
}

export class RecordWriter {
  readonly #reader: Reader
  readonly #dependencies: WriterDependencies
  #unusedSalts: Uint8Array = new Uint8Array(0)
  #lastSigner: { readonly reading: Promise<Signer | undefined>; readonly atMs: number } | undefined

  constructor(reader: Reader, dependencies: WriterDependencies) {
    this.#reader = reader
    this.#dependencies = dependencies
  }

  /** Resolves to false if another tab has recorded one of the events first. */
  async write(list: RecordedList, all: readonly Unrecorded[]): Promise<boolean> {
    const eventIds: string[] = []
    const records: EncodedRecord[] = []
    const slice = list.newTimeSlice()
    const commit = async (): Promise<boolean> => {
      if (eventIds.length === 0) return true
      const items = await this.#itemsOf(list, records.splice(0))
      // The replica takes all these items in one step, which should begin a task.
      await slice.pauseAfterRow(items.reduce((sum, { value }) => sum + value.length + itemBytes, 0))
      return list.settleEvents(eventIds.splice(0), items)
    }
    for (const each of inKeyOrder(all)) {
      await slice.pauseIfOver()
      const { entry, change, entryEndMs } = each
      const long = change === undefined ? [] : longFieldsOf(change)
      // The entry's earlier records are read from the store, so they must be there first.
      const readsPast = each.endsDeletes || each.shortensLife || long.length > 0
      const isDue =
        records.length === recordsPerManifestMax ||
        (readsPast && records.some(record => record.entry === entry))
      if (isDue && !(await commit())) return false
      if (each.shortensLife) await endRecordsBy(list, entry, entryEndMs)
      eventIds.push(...each.eventIds)
      const record = change && (await this.#encode(list, each, change, long, slice))
      if (record !== undefined && record.expiresAt > list.nowMs) records.push(record)
    }
    return commit()
  }

  async #encode(
    list: RecordedList,
    { entry, prefix, sequence, entryEndMs, endsDeletes }: Unrecorded,
    change: Change,
    long: readonly string[],
    slice: TimeSlice
  ): Promise<EncodedRecord> {
    const endAfter = (lifeMs: number): number => Math.min(change.at + lifeMs, entryEndMs)
    const leastMs = endAfter(list.keepMs)
    const mostMs = long.length > 0 ? endAfter(Math.ceil(list.keepMs * (1 + chainShare))) : leastMs
    const { body, expiresAt } =
      change.type === 'edited' && long.length > 0
        ? await new Chains(this.#reader, list).spliced(change, long, [leastMs, mostMs])
        : { body: change, expiresAt: mostMs }
    const ends = endsDeletes ? await unendedDeletes(this.#reader, list, entry) : []
    const salt = this.#newSalt()
    const encoded = encodeBody(ends.length === 0 ? body : { ...body, ends }, salt)
    // The hash of a large record fills a task by itself.
    await slice.pauseAfterRow(encoded.length)
    // A restore sorts after its delete, also if Ada's clock is behind that of Ben, who has deleted.
    const atMs = Math.max(change.at, ...ends.map(id => timeOf(id) + 1))
    const item = prefix + idOf(atMs, sequence, encoded)
    return { entry, item, isDelete: change.type === 'deleted', body: encoded, expiresAt }
  }

  async #itemsOf(list: RecordedList, records: readonly EncodedRecord[]): Promise<NewItem[]> {
    if (records.length === 0) return []
    const { signing, warn } = this.#dependencies
    const signer = await this.#signer()
    if (signer === undefined)
      throw new StoreError('ERR_READ_ONLY', 'A viewer has no key to sign a record with.')
    const [deletes, others] = [true, false].map(wanted =>
      records.flatMap(({ item, isDelete }) => (isDelete === wanted ? [item] : []))
    ) as [string[], string[]]
    const place = { origin: signing.origin, list: list.name }
    const manifest = await signManifest({ deletes, others }, place, signer)
    const itemOf = (
      order: RecordOrder,
      item: string,
      bytes: Uint8Array,
      endMs: number
    ): NewItem => {
      const recordList = recordListOf(list.name, order)
      const value = list.sealRecord(recordList, item, bytes)
      return { key: keyBytes([recordList, item]), value, expiresAtMs: endMs < Infinity ? endMs : 0 }
    }
    const lastMs = Math.max(...records.map(({ expiresAt }) => expiresAt))
    const orders = deletes.length > 0 ? (['time', 'bin'] as const) : (['time'] as const)
    try {
      return [
        ...orders.map(order => itemOf(order, manifest.id, manifest.bytes, lastMs)),
        ...records.flatMap(({ item, body, expiresAt }) =>
          partsOf(manifest.id, body).map((part, number) =>
            number === 0
              ? itemOf('entry', item, part, expiresAt)
              : itemOf('part', item + number.toString(16), part, expiresAt)
          )
        )
      ]
    } catch (error) {
      // The list's name leaves no space in a key for a record's id, so no later attempt would work.
      warn('a record of the history cannot be written', error)
      return []
    }
  }

  /** Asking the platform costs the same for the salts of a whole manifest as for one. */
  #newSalt(): Uint8Array {
    if (this.#unusedSalts.length === 0)
      this.#unusedSalts = this.#dependencies.environment.randomBytes(
        saltBytes * recordsPerManifestMax
      )
    const salt = this.#unusedSalts.subarray(0, saltBytes)
    this.#unusedSalts = this.#unusedSalts.subarray(saltBytes)
    return salt
  }

  #signer(): Promise<Signer | undefined> {
    const { signing, environment } = this.#dependencies
    const atMs = environment.monotonicMs()
    if (this.#lastSigner === undefined || atMs - this.#lastSigner.atMs > signerReuseMs)
      this.#lastSigner = { reading: signing.signer(), atMs }
    return this.#lastSigner.reading
  }
}

/**
 * Sorts the changes of a large batch as their records will lie on the disk. A record's key begins
 * with a hash, so in any other order each commit would rewrite pages all over the history. The
 * changes of one entry keep their order.
 */
function inKeyOrder(all: readonly Unrecorded[]): readonly Unrecorded[] {
  if (all.length <= recordsPerManifestMax) return all
  const byPrefix = groupedBy(all, ({ prefix }) => prefix)
  return [...byPrefix.keys()].sort().flatMap(prefix => byPrefix.get(prefix) ?? [])
}
