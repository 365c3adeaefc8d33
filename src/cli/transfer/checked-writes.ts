/**
 * An import has two passes. The first checks the input and prepares the writes, and the second
 * sends them. In between, this class spools the writes to a temporary file. Preparing them again
 * would take a fifth of the import's time. The file only saves time, so a full disk is no error.
 */
import { open, type FileHandle } from 'node:fs/promises'
import { deserialize, serialize } from 'node:v8'
import type { KeyWrite } from '../../platforms/nodejs/control/many-keys.ts'
import { withTemporaryFile } from './temporary-file.ts'

const bytesMax = 256 * 1024 * 1024

export class CheckedWrites {
  /** False once the writes are discarded. */
  isComplete = true
  readonly #file: FileHandle
  readonly #batches: { readonly position: number; readonly length: number }[] = []
  #bytes = 0

  private constructor(file: FileHandle) {
    this.#file = file
  }

  /**
   * Opens the spool, if it can. The file is unlinked at once, so a command that is killed leaves no
   * data behind.
   */
  static open(): Promise<CheckedWrites | undefined> {
    return withTemporaryFile(path => open(path, 'w+')).then(
      file => new CheckedWrites(file),
      () => undefined
    )
  }

  async add(writes: readonly KeyWrite[]): Promise<void> {
    if (!this.isComplete || writes.length === 0) return
    const bytes = serialize(writes)
    const batch = { position: this.#bytes, length: bytes.length }
    this.#batches.push(batch)
    this.#bytes += bytes.length
    const written = await this.#file.write(bytes, batch).catch(() => undefined)
    if (written?.bytesWritten !== bytes.length || this.#bytes > bytesMax) await this.discard()
  }

  async discard(): Promise<void> {
    if (!this.isComplete) return
    this.isComplete = false
    // The file is emptied at once, because the peer's storage may be on the same disk.
    await this.#file.truncate().catch(() => undefined)
  }

  async *batches(): AsyncIterable<readonly KeyWrite[]> {
    for (const batch of this.#batches) {
      const { buffer } = await this.#file.read(Buffer.alloc(batch.length), batch)
      yield deserialize(buffer) as readonly KeyWrite[]
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#file.close()
  }
}
