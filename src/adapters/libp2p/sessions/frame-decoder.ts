/**
 * Cuts the chunks of a stream back into frames, however the bytes were chunked on the way.
 *
 * A frame that lies whole within a chunk is handed on as a view of it. Only a frame that spans
 * chunks is collected, in a buffer that grows with what *arrived*: the length that a frame claims
 * never decides how much memory is taken.
 *
 * A frame is a length of four bytes, big-endian, then one byte for its kind, and then its body.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { frameBytesMax } from '../../../dynamo/core/limits.ts'

const lengthBytes = 4
const smallestBufferBytes = 4 * 1024
/** A buffer up to this size is used again for the next frame. A larger one is let go. */
const keptBufferBytes = 64 * 1024
/**
 * A decoder begins without a buffer. Most streams never have a frame that spans chunks, and a
 * server has two streams for each tab.
 */
const noBuffer = new Uint8Array(0)

/**
 * Gets each frame without its length: kind and body, as a view that is valid during the call only.
 * The view is a plain `Uint8Array`, so its `slice` makes a copy. The `slice` of a Node.js `Buffer`
 * would not, and would keep the whole chunk alive.
 */
export type FrameSink = (frame: Uint8Array) => void

/**
 * One direction of one stream. A fault throws a `StoreError` with an `ERR_WIRE_*` code; the stream
 * cannot be used after that.
 */
export class FrameDecoder {
  /** Longest body of a frame; a longer one is a fault. */
  bodyBytesMax: number = frameBytesMax
  readonly #sink: FrameSink
  /** Start of a frame whose rest has not arrived. */
  #pending: Uint8Array = noBuffer
  #pendingLength = 0

  constructor(sink: FrameSink) {
    this.#sink = sink
  }

  /** Bytes held of a frame that is not complete. */
  get pendingBytes(): number {
    return this.#pendingLength
  }

  /** Takes the next chunk of the stream. */
  push(chunk: Uint8Array): void {
    let offset = this.#pendingLength === 0 ? 0 : this.#continuePending(chunk)
    while (chunk.length - offset >= lengthBytes) {
      const end = offset + lengthBytes + this.#checkedLength(chunk, offset)
      if (end > chunk.length) break
      const start = offset + lengthBytes
      this.#sink(new Uint8Array(chunk.buffer, chunk.byteOffset + start, end - start))
      offset = end
    }
    if (offset < chunk.length) this.#appendPending(chunk, offset, chunk.length)
  }

  /**
   * Appends from `chunk` to the pending frame, and delivers it once complete. Returns the bytes
   * consumed.
   */
  #continuePending(chunk: Uint8Array): number {
    const prefix = Math.min(chunk.length, Math.max(0, lengthBytes - this.#pendingLength))
    this.#appendPending(chunk, 0, prefix)
    if (this.#pendingLength < lengthBytes) return prefix
    const end = lengthBytes + this.#checkedLength(this.#pending, 0)
    const taken = Math.min(chunk.length, prefix + end - this.#pendingLength)
    this.#appendPending(chunk, prefix, taken)
    if (this.#pendingLength === end) this.#deliver(end)
    return taken
  }

  #deliver(end: number): void {
    const frame = this.#pending.subarray(lengthBytes, end)
    this.#pendingLength = 0
    if (this.#pending.length > keptBufferBytes) this.#pending = noBuffer
    this.#sink(frame)
  }

  #appendPending(chunk: Uint8Array, start: number, end: number): void {
    const needed = this.#pendingLength + end - start
    if (needed > this.#pending.length) {
      const grown = new Uint8Array(Math.max(needed, this.#pending.length * 2, smallestBufferBytes))
      grown.set(this.#pending.subarray(0, this.#pendingLength))
      this.#pending = grown
    }
    this.#pending.set(chunk.subarray(start, end), this.#pendingLength)
    this.#pendingLength = needed
    if (this.#pendingLength >= lengthBytes) this.#checkedLength(this.#pending, 0)
  }

  /** The checked length of the frame that starts at `offset`. */
  #checkedLength(bytes: Uint8Array, offset: number): number {
    const low =
      ((bytes[offset + 1] as number) << 16) |
      ((bytes[offset + 2] as number) << 8) |
      (bytes[offset + 3] as number)
    const length = (bytes[offset] as number) * 0x1_00_00_00 + low
    // The length includes one byte for the frame's kind.
    if (length > this.bodyBytesMax + 1) {
      throw new StoreError(
        'ERR_WIRE_FRAME_TOO_LARGE',
        `A frame claims ${length} bytes; the most is ${this.bodyBytesMax + 1}.`
      )
    }
    if (length === 0) throw new StoreError('ERR_WIRE_MALFORMED', 'A frame is empty.')
    return length
  }
}
