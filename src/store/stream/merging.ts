/**
 * Merges small objects into larger ones: 60 pieces into one, 60 of those into one, and so on. The
 * pieces stay as they are, so each of their moments can still be restored. They come from memory.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { streamObjectBytes } from '../../core/limits.ts'
import type { Bucket } from '../../support/bucket.ts'
import { names, type Span } from './format.ts'

interface Held extends Span {
  readonly level: number
  readonly bytes: Uint8Array
}

const objectsPerMerge = 60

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
    if (level === 0 && !isFull) return undefined
    const parts = held.splice(isFull ? 0 : start)
    if (parts.length === 1) return undefined
    const bytes = concatBytes(...parts.map(part => part.bytes))
    const merged = { first: (parts[0] as Held).first, last: number, level, bytes }
    if (!isFull) held.push(merged)
    return this.#replace(parts, merged)
  }

  /** An object with pieces from before a base would keep them beyond their retention. */
  startAnew(): void {
    this.#held = []
    this.objects = 0
  }

  async #replace(parts: readonly Span[], merged: Held): Promise<void> {
    await this.#bucket.replace(names.pieces(this.#stream, merged), merged.bytes)
    this.objects -= parts.length - 1
    await this.#bucket.delete(parts.map(part => names.pieces(this.#stream, part)))
  }
}
