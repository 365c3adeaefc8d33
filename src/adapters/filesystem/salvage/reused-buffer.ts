/**
 * Reads one file after the other into the same memory. With a buffer for each table, the check at a
 * start would pile up 60 MB and more before the garbage collector frees any.
 */
import { open } from 'node:fs/promises'

export class ReusedBuffer {
  #buffer = Buffer.alloc(0)

  /** The result is valid until the next call. */
  async readFile(path: string): Promise<Buffer> {
    const file = await open(path)
    try {
      const { size } = await file.stat()
      if (size > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(2 * size)
      let length = 0
      while (length < size) {
        const { bytesRead } = await file.read(this.#buffer, length, size - length, length)
        if (bytesRead === 0) break
        length += bytesRead
      }
      return this.#buffer.subarray(0, length)
    } finally {
      await file.close()
    }
  }
}
