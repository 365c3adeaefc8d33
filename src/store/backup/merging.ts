/**
 * Merges small objects into larger ones: 30 pieces into one, 30 of those into one, and so on. The
 * pieces stay as they are, so each of their moments can still be restored. They come from memory.
 */
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { streamObjectBytes } from '../../dynamo/core/limits.ts'
import type { Bucket } from '../support/bucket.ts'
import { names, type Span } from './format.ts'

interface Held extends Span {
  readonly level: number
  readonly bytes: Uint8Array
}

const objectsPerMerge = 30

export class Merger {
  /** The objects of pieces that were written, less those that merges have replaced. */
  objects = 0
  readonly #bucket: Bucket
  readonly #stream: number
  #held: Held[] = []

  constructor(bucket: Bucket, stream: number) {
    this.#bucket = bucket
    this.#stream = stream
  }

  /** Takes each piece that was sent. Returns the merge that it has begun, if any. */
  add(number: number, piece: Uint8Array): Promise<void> | undefined {
    this.objects++
    const held = this.#held
    held.push({ first: number, last: number, level: 0, bytes: piece })
    const isFull = held.reduce((sum, { bytes }) => sum + bytes.length, 0) >= streamObjectBytes
    let [start, level] = [held.length - 1, 0]
    while (held[start - objectsPerMerge + 1]?.level === level)
      [start, level] = [start - objectsPerMerge + 1, level + 1]
    return isFull ? this.#merge(0) : level > 0 ? this.#merge(start, level) : undefined
  }

  /** An object with pieces from before and after a base would outlast the retention of the first. */
  startAnew(): Promise<void> {
    const merging = this.#merge(0)
    this.objects = 0
    return merging
  }

  /** Without a level, the merged object is final, and leaves the memory. */
  async #merge(start: number, level?: number): Promise<void> {
    const parts = this.#held.splice(start)
    if (parts.length < 2) return
    const span = { first: (parts[0] as Held).first, last: (parts.at(-1) as Held).last }
    const bytes = concatBytes(...parts.map(part => part.bytes))
    if (level !== undefined) this.#held.push({ ...span, level, bytes })
    this.objects -= parts.length - 1
    await this.#bucket.replace(names.pieces(this.#stream, span), bytes)
    await this.#bucket.delete(parts.map(part => names.pieces(this.#stream, part)))
  }
}
