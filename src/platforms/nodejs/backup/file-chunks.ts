/**
 * The chunk store for the contents of backed-up files. Each file is written to the bucket once, in
 * immutable chunks of 4 MiB, under the id in its *row*, which is the file's entry in the backup's
 * log.
 *
 * When a file is deleted, older restore points still need its chunks. So the time since which each
 * chunk is unused is stored in the bucket, and `prune` deletes the chunk only once all restore
 * points are later than that.
 */
import { open } from 'node:fs/promises'
import { equalBytes, fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { fromJson, names, rowKinds, toJson } from '../../../store/backup/format.ts'
import type { RestorePoint } from '../../../store/backup/restore-point.ts'
import { fixCauseFirst } from '../../../store/backup/replay.ts'
import type { SealedBucket } from '../../../store/backup/sealed-bucket.ts'
import { textOf, utf8 } from '../../../store/support/text.ts'

/** The value of a file's row. */
export interface FileRow {
  /** Begins with `u` for an upload, and with `o` for one of the app's own files. */
  readonly id: string
  readonly bytes: number
  readonly changedAtMs: number
}

export interface SavedFile extends FileRow {
  /** Throws `ERR_BACKUP_CORRUPT`. */
  readonly read: () => AsyncIterable<Uint8Array>
}

/** The size of a chunk. It is part of the stored format, so it cannot change. */
const chunkBytes = 4 * 2 ** 20

export const keyOfFile = (name: string): string => rowKinds.file + toMapKey(utf8(name))

const chunksOf = (stream: number, { id, bytes }: FileRow): readonly string[] =>
  Array.from(
    { length: Math.ceil(bytes / chunkBytes) },
    (_, at) => `${names.files(stream)}${id}-${at}`
  )

async function readDecrypted(sealed: SealedBucket, name: string): Promise<Uint8Array | undefined> {
  const bytes = await sealed.bucket.read(name)
  return bytes && sealed.cipher.open(name, bytes)
}

/**
 * Returns the files of a restore point, by their paths in the app's folder. The caller must have
 * read all of the restore point's data first, because `restorePoint.files` is filled during that
 * read.
 */
export function filesOf(
  sealed: SealedBucket,
  restorePoint: RestorePoint
): ReadonlyMap<string, SavedFile> {
  const files = new Map<string, SavedFile>()
  for (const [key, { stream, value }] of restorePoint.files) {
    const name = textOf(fromMapKey(key.slice(1))) ?? ''
    const row = fromJson(value) as FileRow
    async function* read(): AsyncGenerator<Uint8Array> {
      for (const chunk of chunksOf(stream, row))
        yield (await readDecrypted(sealed, chunk)) ?? throwDamaged(sealed, name, chunk)
    }
    files.set(name, { ...row, read })
  }
  return files
}

function throwDamaged({ bucket }: SealedBucket, name: string, chunk: string): never {
  throw new StoreError(
    'ERR_BACKUP_CORRUPT',
    `The file ${name} (${chunk}) is damaged or missing in ${bucket.location}. ${fixCauseFirst} If the server still ` +
      'has its folder, "dynamesh restore --check" beside it makes it send the file again. Otherwise ' +
      '"dynamesh restore --at now --skip-damaged" restores all else.',
    { details: { object: chunk } }
  )
}

/** Writes and prunes the chunks of one *stream*, which is one server's log in the backup. */
export class FileChunks {
  readonly #sealed: SealedBucket
  readonly #stream: number
  readonly #unusedName: string
  readonly #stored = new Set<string>()
  /** Stored chunks that a restore could not read. They are sent again, or pruned. */
  readonly #unreadable = new Set<string>()
  #bucketNowMs = 0
  /** Since when no file has needed each chunk. */
  #unusedSinceMs = new Map<string, number>()
  /** The encoding of `#unusedSinceMs` as it was last stored in the bucket. */
  #savedUnused: Uint8Array | undefined

  constructor(sealed: SealedBucket, stream: number) {
    this.#sealed = sealed
    this.#stream = stream
    this.#unusedName = `${names.files(stream)}unused`
  }

  get objects(): number {
    return this.#stored.size
  }

  /**
   * Learns which chunks the bucket has. A chunk that was known before the listing began, and is not
   * listed, counts as gone. A chunk that is sent during the listing may be missing from it too, but
   * stays known.
   */
  async list(): Promise<void> {
    const gone = new Set(this.#stored)
    const objects = await this.#sealed.bucket.list(names.files(this.#stream))
    for (const { name, isUnreadable } of objects) {
      gone.delete(name)
      this.#stored.add(name)
      if (isUnreadable === true) this.#unreadable.add(name)
    }
    for (const name of gone) this.#stored.delete(name)
    // The object that stores `#unusedSinceMs` is listed too, and is no chunk.
    const isListed = this.#stored.delete(this.#unusedName)
    const isReadable = isListed && !this.#unreadable.delete(this.#unusedName)
    const bytes = isReadable ? await readDecrypted(this.#sealed, this.#unusedName) : undefined
    // Only the first listing takes the stored times. Later, those in memory are newer.
    if (this.#savedUnused === undefined)
      this.#unusedSinceMs = new Map(bytes && (fromJson(bytes) as [string, number][]))
    this.#savedUnused = bytes ?? toJson([])
  }

  has(row: FileRow): boolean {
    return chunksOf(this.#stream, row).every(chunk => this.#hasChunk(chunk))
  }

  noticeDamage(chunk: string): void {
    if (this.#stored.has(chunk)) this.#unreadable.add(chunk)
  }

  #hasChunk(chunk: string): boolean {
    return this.#stored.has(chunk) && !this.#unreadable.has(chunk)
  }

  /**
   * The later of this machine's time and the bucket's last known time. A local clock that is behind
   * must not make a chunk look as if it had been unused for long.
   */
  get #nowMs(): number {
    return Math.max(Date.now(), this.#bucketNowMs)
  }

  async send(file: string, row: FileRow, signal: AbortSignal): Promise<void> {
    for (const [at, chunk] of chunksOf(this.#stream, row).entries()) {
      this.#unusedSinceMs.delete(chunk)
      if (this.#hasChunk(chunk)) continue
      signal.throwIfAborted()
      await using handle = await open(file)
      const bytes = Buffer.allocUnsafe(Math.min(chunkBytes, row.bytes - at * chunkBytes))
      const { bytesRead } = await handle.read(bytes, 0, bytes.length, at * chunkBytes)
      if (bytesRead < bytes.length) throw new StoreError('ERR_IO', `${file} has become shorter.`)
      await this.#put(chunk, bytes)
      this.#stored.add(chunk)
      this.#unreadable.delete(chunk)
    }
  }

  /** Marks the chunks of a deleted or replaced file as unused. */
  release(row: FileRow): void {
    for (const chunk of chunksOf(this.#stream, row)) this.#unusedSinceMs.set(chunk, this.#nowMs)
  }

  /**
   * Deletes the chunks that were unused already at the oldest restore point, whose time is
   * `oldestMs`. `rows` are the present files, whose chunks are in use.
   */
  async prune(rows: Iterable<FileRow>, oldestMs: number, bucketNowMs: number): Promise<void> {
    this.#bucketNowMs = bucketNowMs
    const unreferenced = new Set(this.#stored)
    for (const row of rows)
      for (const chunk of chunksOf(this.#stream, row)) unreferenced.delete(chunk)
    const unused = [...unreferenced].map(
      chunk => [chunk, this.#unusedSinceMs.get(chunk) ?? this.#nowMs] as const
    )
    this.#unusedSinceMs = new Map(unused)
    const due = unused.filter(([, sinceMs]) => sinceMs < oldestMs).map(([chunk]) => chunk)
    await this.#sealed.bucket.delete(due)
    for (const chunk of due)
      for (const chunks of [this.#unusedSinceMs, this.#stored, this.#unreadable])
        chunks.delete(chunk)
    const saved = toJson([...this.#unusedSinceMs])
    if (this.#savedUnused !== undefined && equalBytes(saved, this.#savedUnused)) return
    await this.#put(this.#unusedName, saved)
    this.#savedUnused = saved
  }

  async #put(name: string, bytes: Uint8Array): Promise<void> {
    await this.#sealed.bucket.replace(name, await this.#sealed.cipher.seal(name, bytes))
  }
}
