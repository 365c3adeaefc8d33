/**
 * The uploads to one album, from the first part to the commit of the file. The caller holds the
 * album's mutex. `upload-parts.ts` stores the bytes.
 *
 * The album's *record* has an entry for each file and each unfinished upload (`record.ts`). A
 * *marked* file is one that no member needs any more, and that waits for its deletion. A *listed*
 * file is one that members can download, marked or not. A file's name has its hash and size. A
 * *stamp* is the unique id under which an upload's bytes are stored.
 *
 * The *ledger* keeps the quotas of the whole relay and of each IP address, and `writer` stands for
 * the uploader's address. The ledger has a small reserve beyond the quotas, which uploads may not
 * use (`usesReserve`).
 */
import { bytesOfName, type UploadState } from '../../relay-formats/album.ts'
import type { AlbumHost } from './host.ts'
import { dayMs } from './limits.ts'
import { albumShortage, storedBytesOf } from './quotas.ts'
import { filtered, isListed, isUnmarked, revived } from './record.ts'
import type { AlbumRecord, UploadEntry } from './record.ts'
import { albumRefusal, quotaRefusal } from './refusal.ts'
import type { StoredAlbum } from './stored-album.ts'
import { Upload } from './upload-parts.ts'

/** An album keeps this many unfinished uploads. A further upload drops the longest idle upload. */
const uploadsMax = 256
/** An idle upload is kept for a week, and one more day because `touchedMs` may be a day old. */
const idleMsMax = 8 * dayMs

const notBegun: UploadState = { isStored: false, offset: 0 }
const storedState = (name: string): UploadState => ({ isStored: true, offset: bytesOfName(name) })

export function withoutIdleUploads(record: AlbumRecord, wallMs: number): AlbumRecord {
  const uploads = filtered(record.uploads, ({ touchedMs }) => wallMs - touchedMs < idleMsMax)
  return { ...record, uploads }
}

export class Uploads {
  readonly #id: string
  readonly #host: AlbumHost
  readonly #stored: StoredAlbum
  /** The uploads in memory, by their stamps. Any other upload is recovered from the bucket. */
  readonly #open = new Map<string, Upload>()

  constructor(id: string, host: AlbumHost, stored: StoredAlbum) {
    this.#id = id
    this.#host = host
    this.#stored = stored
  }

  /**
   * Says where an upload should go on, or rejects if a quota would refuse the file.
   *
   * A marked file may be deleted at any moment. This request is not signed, so it must not unmark
   * the file. The answer therefore asks for a first part, which is signed and unmarks the file.
   */
  async stateOf(name: string, writer: string): Promise<UploadState> {
    const record = await this.#record()
    const file = record.files.get(name)
    const entry = record.uploads.get(name)
    if (isListed(file)) return isUnmarked(file) ? storedState(name) : notBegun
    if (entry !== undefined) {
      const upload = await this.#uploadOf(name, entry)
      return upload.isComplete ? this.#finish(name, entry, upload) : progressOf(upload)
    }
    // This is a dry run. A placeholder entry gives the size that the album would have with the
    // upload, and nothing is stored.
    const bytes = storedBytesOf(this.#withUpload(record, name, { stamp: '', touchedMs: 0 }))
    const offer = await this.#host.ledger.offer({ id: this.#id, bytes, writer, usesReserve: false })
    if ('reason' in offer) throw quotaRefusal(offer)
    return notBegun
  }

  async add(name: string, offset: number, bytes: Uint8Array, writer: string): Promise<UploadState> {
    await this.#stored.sweepAfterFailure()
    const record = await this.#record()
    const file = record.files.get(name)
    // The album has the bytes already, so the upload only clears the file's mark, or lists it
    // again. A deleted file keeps its entry and its bytes while another album may still read them.
    if (file !== undefined) {
      if (!isListed(file)) this.#checkQuota(record, name)
      if (!isUnmarked(file))
        await this.#stored.commit({
          ...record,
          files: new Map(record.files).set(name, revived(file))
        })
      return storedState(name)
    }
    const begun = record.uploads.get(name)
    if (begun === undefined && offset > 0) return notBegun
    const entry = await (begun ? this.#touch(record, name, begun) : this.#begin(name, writer))
    const upload = await this.#uploadOf(name, entry)
    if (offset === upload.offset && !upload.isComplete) await upload.append(bytes)
    return upload.isComplete ? this.#finish(name, entry, upload) : progressOf(upload)
  }

  /** Frees the memory of the uploads that `record` no longer has. */
  forgetDropped({ uploads }: AlbumRecord): void {
    const stamps = new Set([...uploads.values()].map(({ stamp }) => stamp))
    for (const stamp of this.#open.keys()) if (!stamps.has(stamp)) this.#open.delete(stamp)
  }

  async #record(): Promise<AlbumRecord> {
    const record = withoutIdleUploads(await this.#stored.record(), this.#host.clock.wallMs())
    this.forgetDropped(record)
    return record
  }

  /**
   * Begins an upload. The record is committed before any bytes are stored, so that the quotas and
   * the garbage collection know of each byte in the bucket.
   */
  async #begin(name: string, writer: string): Promise<UploadEntry> {
    const { hasMailbox, fence, clock } = this.#host
    if (!(await hasMailbox(this.#id))) throw albumRefusal('no-mailbox')
    const entry = { stamp: fence.nextStamp(), touchedMs: clock.wallMs() }
    const record = this.#withUpload(await this.#record(), name, entry)
    // `orphanedMs` says since when the album's mailbox has been missing. The mailbox has just been
    // found, so that time is cleared.
    await this.#stored.commit({ ...record, orphanedMs: undefined }, { writer, usesReserve: false })
    this.#open.set(entry.stamp, new Upload(this.#id, name, entry.stamp, this.#host))
    return entry
  }

  /** Postpones the upload's expiry. To save writes, that happens at most once a day. */
  async #touch(record: AlbumRecord, name: string, entry: UploadEntry): Promise<UploadEntry> {
    const touchedMs = this.#host.clock.wallMs()
    if (touchedMs - entry.touchedMs < dayMs) return entry
    const uploads = filtered(record.uploads, (_, each) => each !== name)
    await this.#stored.commit({ ...record, uploads: uploads.set(name, { ...entry, touchedMs }) })
    return entry
  }

  /**
   * Lists the complete file if its bytes match its name. Otherwise it drops the upload, and
   * rejects.
   */
  async #finish(name: string, { stamp }: UploadEntry, upload: Upload): Promise<UploadState> {
    const record = await this.#record()
    const { isIntact } = upload
    const uploads = filtered(record.uploads, (_, each) => each !== name)
    const files = isIntact ? new Map(record.files).set(name, { stamp }) : record.files
    await this.#stored.commit({ ...record, uploads, files })
    this.#open.delete(stamp)
    if (!isIntact) throw albumRefusal('hash')
    this.#host.count('stored', 1)
    return storedState(name)
  }

  /** Returns the record with one more upload. Throws a refusal if the album's quota is used up. */
  #withUpload(record: AlbumRecord, name: string, entry: UploadEntry): AlbumRecord {
    // The uploads are ordered by their last use. The newest `uploadsMax - 1` stay.
    const uploads = new Map([...record.uploads].slice(1 - uploadsMax))
    this.#checkQuota({ ...record, uploads }, name)
    return { ...record, uploads: uploads.set(name, entry) }
  }

  #checkQuota(record: AlbumRecord, name: string): void {
    const shortage = albumShortage(this.#host.limits, record, name)
    if (shortage !== undefined) throw quotaRefusal(shortage)
  }

  async #uploadOf(name: string, { stamp }: UploadEntry): Promise<Upload> {
    const open = this.#open.get(stamp)
    if (open !== undefined) return open
    const upload = new Upload(this.#id, name, stamp, this.#host)
    await upload.recover()
    this.#open.set(stamp, upload)
    return upload
  }
}

const progressOf = ({ offset }: Upload): UploadState => ({ isStored: false, offset })
