/** The bytes of files in a bucket. Each file is written once, in parts, under a name that its row has. */
import { open } from 'node:fs/promises'
import { equalBytes, fromMapKey, toMapKey } from '../../../core/bytes/bytes.ts'
import { StoreError } from '../../../core/errors.ts'
import { fromJson, names, rowKinds, toJson } from '../../../store/stream/format.ts'
import type { Moment } from '../../../store/stream/moment.ts'
import type { SealedBucket } from '../../../store/stream/sealed-bucket.ts'
import { textOf, utf8 } from '../../../support/text.ts'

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

/** It is part of the format. */
const partBytes = 4 * 2 ** 20

export const keyOfFile = (name: string): string => rowKinds.file + toMapKey(utf8(name))

const partsOf = (stream: number, { id, bytes }: FileRow): readonly string[] =>
  Array.from(
    { length: Math.ceil(bytes / partBytes) },
    (_, at) => `${names.files(stream)}${id}-${at}`
  )

async function opened(sealed: SealedBucket, name: string): Promise<Uint8Array | undefined> {
  const bytes = await sealed.bucket.read(name)
  return bytes && sealed.cipher.open(name, bytes)
}

/** By their paths in the app's folder. The blocks of the moment must have been read. */
export function filesOf(sealed: SealedBucket, moment: Moment): ReadonlyMap<string, SavedFile> {
  const files = new Map<string, SavedFile>()
  for (const [key, { stream, value }] of moment.files) {
    const [name = '', row] = [textOf(fromMapKey(key.slice(1))), fromJson(value) as FileRow]
    async function* read(): AsyncGenerator<Uint8Array> {
      for (const part of partsOf(stream, row))
        yield (await opened(sealed, part)) ?? lost(sealed, name, part)
    }
    files.set(name, { ...row, read })
  }
  return files
}

function lost({ bucket }: SealedBucket, name: string, part: string): never {
  throw new StoreError(
    'ERR_BACKUP_CORRUPT',
    `The file ${name} (${part}) is damaged or missing in ${bucket.location}. If the server still ` +
      'has its folder, delete that object and restart the server, which sends it again. Otherwise ' +
      '"dynamesh restore --at now --skip-damaged" restores all else.'
  )
}

/** The writing side, for one stream. */
export class FileBytes {
  readonly #sealed: SealedBucket
  readonly #stream: number
  readonly #unusedName: string
  #stored = new Set<string>()
  /** Since when no file has needed each part. */
  #unused = new Map<string, number>()
  /** That map as the bucket has it. */
  #savedUnused: Uint8Array | undefined

  constructor(sealed: SealedBucket, stream: number) {
    this.#sealed = sealed
    this.#stream = stream
    this.#unusedName = `${names.files(stream)}unused`
  }

  /** Learns what the bucket has. */
  async list(): Promise<void> {
    const objects = await this.#sealed.bucket.list(names.files(this.#stream))
    this.#stored = new Set(objects.map(({ name }) => name))
    const bytes = this.#stored.delete(this.#unusedName)
      ? await opened(this.#sealed, this.#unusedName)
      : undefined
    if (this.#savedUnused === undefined)
      this.#unused = new Map(bytes && (fromJson(bytes) as [string, number][]))
    this.#savedUnused = bytes ?? toJson([])
  }

  has(row: FileRow): boolean {
    return partsOf(this.#stream, row).every(part => this.#stored.has(part))
  }

  async send(file: string, row: FileRow, signal: AbortSignal): Promise<void> {
    for (const [at, part] of partsOf(this.#stream, row).entries()) {
      this.#unused.delete(part)
      if (this.#stored.has(part)) continue
      signal.throwIfAborted()
      await using handle = await open(file)
      const bytes = Buffer.allocUnsafe(Math.min(partBytes, row.bytes - at * partBytes))
      const { bytesRead } = await handle.read(bytes, 0, bytes.length, at * partBytes)
      if (bytesRead < bytes.length) throw new StoreError('ERR_IO', `${file} has become shorter.`)
      await this.#put(part, bytes)
      this.#stored.add(part)
    }
  }

  /** The file has been deleted or replaced. */
  release(row: FileRow): void {
    for (const part of partsOf(this.#stream, row)) this.#unused.set(part, Date.now())
  }

  /** Deletes the parts that were unused already at the oldest moment that can be restored. */
  async prune(rows: Iterable<FileRow>, oldestMs: number): Promise<void> {
    const spare = new Set(this.#stored)
    for (const row of rows) for (const part of partsOf(this.#stream, row)) spare.delete(part)
    const unused = [...spare].map(part => [part, this.#unused.get(part) ?? Date.now()] as const)
    this.#unused = new Map(unused)
    const due = unused.filter(([, sinceMs]) => sinceMs < oldestMs).map(([part]) => part)
    await this.#sealed.bucket.delete(due)
    for (const part of due) for (const parts of [this.#unused, this.#stored]) parts.delete(part)
    const saved = toJson([...this.#unused])
    if (this.#savedUnused !== undefined && equalBytes(saved, this.#savedUnused)) return
    await this.#put(this.#unusedName, saved)
    this.#savedUnused = saved
  }

  async #put(name: string, bytes: Uint8Array): Promise<void> {
    await this.#sealed.bucket.replace(name, await this.#sealed.cipher.seal(name, bytes))
  }
}
