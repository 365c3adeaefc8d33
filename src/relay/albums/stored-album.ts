/**
 * Keeps one album's record in the bucket, within the quotas, and deletes the objects that the record
 * does not name. Its caller runs one change at a time.
 *
 * An *album* is the set of a group's encrypted files, and its *record* lists them (`record.ts`). A
 * *statement* is a member's list of the files that the group needs. An album's *payer* is the IP
 * address whose quota it counts for.
 *
 * A new relay process may take over the bucket while the old one still runs. The *fence* guards
 * against that. It issues *stamps*, which are unique, rising ids, and its `confirm` rejects in a
 * process that has been superseded.
 *
 * A commit has three steps:
 *
 * 1. If the album grows, the *ledger*, which keeps the quotas of all albums, reserves the bytes.
 * 2. The record is written as a new immutable object, the *head*, and the fence confirms it. The
 *    head with the highest stamp counts. A head holds only the changes since a snapshot, the
 *    *base* (`record-format.ts`).
 * 3. The objects that only the previous record named are deleted.
 *
 * A crash between the steps leaves garbage for `sweep`. Each file, upload, base and statement has a
 * stamp of its own in its objects' paths, so an object is garbage if the record lacks its stamp.
 */
import { Mutex } from '../../store/support/mutex.ts'
import type { AlbumHost } from './host.ts'
import { chunkPaths, dataPath, dataPrefix, headPath, partsPrefix, stampOfPath } from './objects.ts'
import type { Head } from './objects.ts'
import { storedBytesOf, type Growth, type Usage } from './quotas.ts'
import type { Loaded, RecordCache } from './record-cache.ts'
import { changesSince, decodeRecord, emptyBase, encodeBase, encodeHead } from './record-format.ts'
import { emptyRecord, filtered, type AlbumRecord } from './record.ts'
import { quotaRefusal } from './refusal.ts'

/** A head with more changes gets a new base. */
const changesMax = 128
const emptyAlbum: Loaded = { record: emptyRecord, base: emptyBase }

/**
 * Says who pays if a change makes the album grow, and whether the change may exceed the quotas by a
 * small *reserve*, as a statement may.
 */
export type Payment = Pick<Growth, 'writer' | 'usesReserve'>

export class StoredAlbum {
  readonly #id: string
  readonly #host: AlbumHost
  readonly #cache: RecordCache
  /**
   * This mutex keeps a load from overlapping the switch to a new head, which deletes the old head.
   */
  readonly #switching = new Mutex()
  #head: Head | undefined
  /**
   * The heads to delete: earlier heads, and heads whose write has failed but may yet take effect.
   */
  #staleHeads: readonly Head[]
  #needsSweep = false

  /** `heads` are the album's heads in the bucket, oldest first. */
  constructor(id: string, heads: readonly Head[], host: AlbumHost, cache: RecordCache) {
    this.#id = id
    this.#host = host
    this.#cache = cache
    this.#head = heads.at(-1)
    this.#staleHeads = heads.slice(0, -1)
  }

  /**
   * The head's stamp, which changes with each commit. It is `undefined` while nothing is stored.
   */
  get stamp(): string | undefined {
    return this.#head?.stamp
  }

  get isAbsent(): boolean {
    return this.#head === undefined && !this.#needsSweep
  }

  async record(): Promise<AlbumRecord> {
    return (await this.#loaded()).record
  }

  /**
   * Makes `record` durable, with `statement` as the body of its statement. With a `payment`, it
   * rejects with a refusal if the album would outgrow a quota.
   */
  async commit(record: AlbumRecord, payment?: Payment, statement?: Uint8Array): Promise<void> {
    const bytes = storedBytesOf(record)
    const { payer = '', bytes: heldBytes = 0 } = this.#head ?? {}
    const grows = payment !== undefined && bytes > heldBytes
    const usage = grows
      ? await this.#host.ledger.reserve({ id: this.#id, bytes, ...payment })
      : { payer, bytes }
    if ('reason' in usage) throw quotaRefusal(usage)
    await this.#sweepingOnFailure(async () => {
      const before = await this.#loaded()
      if (statement !== undefined && record.statement !== undefined) {
        // A sweep finds only the objects of an album that has a head. So an empty head is written
        // first, or a crash after the next write would leave an object that nothing ever deletes.
        if (this.#head === undefined) await this.#writeHead(emptyRecord, usage)
        const path = dataPath(this.#id, record.statement.stamp, 'statement')
        await this.#host.bucket.replace(path, statement)
      }
      await this.#deleteReplaced(before, await this.#writeHead(record, usage))
      if (!grows && bytes !== heldBytes) await this.#host.ledger.settle(this.#id, usage)
    })
  }

  /**
   * Deletes the garbage of a failed write. No quota counts garbage, so callers run this before they
   * let the album take more bytes.
   */
  async sweepAfterFailure(): Promise<void> {
    if (this.#needsSweep) await this.sweep()
  }

  /** Drops the files that lack a chunk, and deletes what crashes and failures have left behind. */
  async sweep(): Promise<void> {
    const { bucket, ledger, count } = this.#host
    const id = this.#id
    const data = (await bucket.list(dataPrefix(id))).map(({ name }) => name)
    const parts = (await bucket.list(partsPrefix(id))).map(({ name }) => name)
    const loaded = await this.#loaded()
    const found = new Set(data)
    // A file without a stamp is *borrowed*: another album stores its bytes, so it can lack no chunk
    // here.
    const files = filtered(
      loaded.record.files,
      ({ stamp }, name) =>
        stamp === undefined || chunkPaths(id, stamp, name).every(path => found.has(path))
    )
    const liveStamps = stampsOf({ ...loaded, record: { ...loaded.record, files } })
    const uploading = new Set([...loaded.record.uploads.values()].map(({ stamp }) => stamp))
    const garbage = [
      ...data.filter(path => !liveStamps.has(stampOfPath(path))),
      ...parts.filter(path => !uploading.has(stampOfPath(path)))
    ]
    const lostFiles = loaded.record.files.size - files.size
    const hasWork = garbage.length > 0 || lostFiles > 0 || this.#staleHeads.length > 0
    if (this.#head !== undefined && hasWork) {
      // What looks like garbage here may be named by a head that this process does not know. So the
      // record is committed again before anything is deleted. That covers two cases:
      //
      // A write of a head has failed here, but the bucket has stored it after all, so it would
      // count after a restart. The new head has a higher stamp, and overrules it.
      //
      // A newer relay process has taken over, and has stored files. The fence then makes the commit
      // reject, and those files are not deleted.
      await this.commit({ ...loaded.record, files })
      await bucket.delete(garbage)
      count('lost', lostFiles)
    }
    await ledger.settle(id, this.#head ?? { payer: '', bytes: 0 })
    this.#needsSweep = false
  }

  /** Deletes the head of an album whose record is empty. */
  async remove(): Promise<void> {
    await this.#host.fence.confirm()
    const heads = this.#allHeads()
    await this.#host.bucket.delete(heads.map(headPath))
    await this.#host.ledger.settle(this.#id, { payer: '', bytes: 0 })
    this.#head = undefined
    this.#staleHeads = []
    this.#cache.delete(this.#id)
  }

  #allHeads(): readonly Head[] {
    return this.#head === undefined ? this.#staleHeads : [...this.#staleHeads, this.#head]
  }

  /** Runs writes that leave garbage if they fail, and remembers to sweep after such a failure. */
  async #sweepingOnFailure(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      this.#needsSweep = true
      throw error
    }
  }

  /** Writes the record as a new head, after a new base if one is due, and switches to that head. */
  async #writeHead(record: AlbumRecord, { payer, bytes }: Usage): Promise<Loaded> {
    const { bucket, fence } = this.#host
    let { base } = await this.#loaded()
    if (changesSince(base, record).length > changesMax) {
      const stamp = fence.nextStamp()
      base = { stamp, files: record.files }
      await bucket.replace(dataPath(this.#id, stamp, 'base'), encodeBase(base))
    }
    const head = { id: this.#id, stamp: fence.nextStamp(), payer, bytes }
    const earlier = this.#allHeads()
    // The new head counts as stale until it is confirmed, so that it is deleted if the write fails.
    // `changesMax` only serves as a bound here, so that repeated failures do not grow the list for
    // ever.
    this.#staleHeads = [...this.#staleHeads, head].slice(-changesMax)
    await bucket.replace(headPath(head), encodeHead(record, base))
    await fence.confirm()
    await this.#switching.run(async () => {
      this.#head = head
      this.#staleHeads = earlier
      this.#cache.set(this.#id, { record, base })
    })
    return { record, base }
  }

  /** Deletes the objects that the previous record named, and that the new record does not name. */
  async #deleteReplaced(before: Loaded, after: Loaded): Promise<void> {
    const { bucket } = this.#host
    const id = this.#id
    const { record: old, base: oldBase } = before
    const goneFiles = old.files === after.record.files ? [] : goneFrom(old.files, after.record)
    const goneUploads = goneFrom(old.uploads, after.record)
    const pathIfReplaced = (
      kind: 'base' | 'statement',
      stamp: string | undefined,
      next: string | undefined
    ): string[] => (stamp === undefined || stamp === next ? [] : [dataPath(id, stamp, kind)])
    const parts = goneUploads.length > 0 ? await bucket.list(partsPrefix(id)) : []
    const liveStamps = parts.length > 0 ? stampsOf(after) : undefined
    await bucket.delete([
      ...this.#staleHeads.map(headPath),
      ...pathIfReplaced('base', oldBase.stamp, after.base.stamp),
      ...pathIfReplaced('statement', old.statement?.stamp, after.record.statement?.stamp),
      ...[...goneFiles, ...goneUploads].flatMap(({ name, stamp }) => chunkPaths(id, stamp, name)),
      ...parts.map(({ name }) => name).filter(path => !liveStamps?.has(stampOfPath(path)))
    ])
    this.#staleHeads = []
  }

  async #loaded(): Promise<Loaded> {
    return this.#cache.get(this.#id) ?? this.#switching.run(() => this.#load())
  }

  /**
   * Reads the record. A damaged record counts as an empty album, which its members refill. That is
   * costly, so the record is read a second time to be sure.
   */
  async #load(): Promise<Loaded> {
    const { bucket, fence } = this.#host
    const head = this.#head
    if (head === undefined) return emptyAlbum
    const read = async (): Promise<Loaded | undefined> =>
      decodeRecord(await bucket.read(headPath(head)), stamp =>
        bucket.read(dataPath(this.#id, stamp, 'base'))
      )
    const loaded = this.#cache.get(this.#id) ?? (await read()) ?? (await read())
    // A newer relay process may have committed, and deleted this head. That is no damage, and
    // `confirm` then rejects.
    if (loaded === undefined) await fence.confirm()
    this.#cache.set(this.#id, loaded ?? emptyAlbum)
    return loaded ?? emptyAlbum
  }
}

function stampsOf({ record, base }: Loaded): ReadonlySet<string | undefined> {
  const entries = [base, record.statement, ...record.files.values(), ...record.uploads.values()]
  return new Set(entries.map(entry => entry?.stamp))
}

/**
 * Returns the entries whose bytes `record` no longer names. A finished upload is not among them:
 * its file has the same name and the same stamp, and so keeps the upload's chunks.
 */
function goneFrom(
  entries: ReadonlyMap<string, { readonly stamp?: string }>,
  { files, uploads }: AlbumRecord
): { readonly name: string; readonly stamp: string }[] {
  const gone = []
  for (const [name, { stamp }] of entries) {
    const isStillNamed = stamp === files.get(name)?.stamp || stamp === uploads.get(name)?.stamp
    if (stamp !== undefined && !isStillNamed) gone.push({ name, stamp })
  }
  return gone
}
