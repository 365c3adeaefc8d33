/**
 * Spools the writes that the check of an import has prepared to a temporary file. Making them again
 * would take a fifth of the import's time. They only save time, so a full disk is no error.
 */
import { open, type FileHandle } from 'node:fs/promises'
import { deserialize, serialize } from 'node:v8'
import type { KeyWrite } from '../../platforms/nodejs/control/many-keys.ts'
import { withTemporaryFile } from './temporary-file.ts'

const bytesMax = 256 * 1024 * 1024

export class CheckedWrites {
  /** False once the writes are given up. */
  isWhole = true
  readonly #file: FileHandle
  readonly #steps: { readonly position: number; readonly length: number }[] = []
  #bytes = 0

  private constructor(file: FileHandle) {
    this.#file = file
  }

  /** The file loses its name at once, so a command that is killed leaves no data behind. */
  static open(): Promise<CheckedWrites | undefined> {
    return withTemporaryFile(path => open(path, 'w+')).then(
      file => new CheckedWrites(file),
      () => undefined
    )
  }

  async add(writes: readonly KeyWrite[]): Promise<void> {
    if (!this.isWhole || writes.length === 0) return
    const bytes = serialize(writes)
    const step = { position: this.#bytes, length: bytes.length }
    this.#steps.push(step)
    this.#bytes += bytes.length
    const written = await this.#file.write(bytes, step).catch(() => undefined)
    if (written?.bytesWritten !== bytes.length || this.#bytes > bytesMax) await this.giveUp()
  }

  async giveUp(): Promise<void> {
    if (!this.isWhole) return
    this.isWhole = false
    // The store may need this space.
    await this.#file.truncate().catch(() => undefined)
  }

  async *steps(): AsyncIterable<readonly KeyWrite[]> {
    for (const step of this.#steps) {
      const { buffer } = await this.#file.read(Buffer.alloc(step.length), step)
      yield deserialize(buffer) as readonly KeyWrite[]
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#file.close()
  }
}
