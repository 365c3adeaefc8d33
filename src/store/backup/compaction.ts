/**
 * Tiered compaction of the continuous backup's *segments*, which are its uploaded batches of
 * commits. 30 segments become one object in the bucket, 30 of those become one, and so on. Segments
 * are only concatenated, so no restore point is lost. The server keeps its recent segments in
 * memory for this, so nothing is downloaded.
 *
 * An object's `level` counts its merges: a single segment has level 0, and 30 of them make an
 * object of level 1. A *stream* is this server's log in the bucket.
 */
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { streamObjectBytes } from '../../dynamo/core/limits.ts'
import type { Bucket } from '../support/bucket.ts'
import { names, type Span } from './format.ts'

interface BufferedObject extends Span {
  readonly level: number
  readonly bytes: Uint8Array
}

const objectsPerMerge = 30

export class Compactor {
  /**
   * The number of objects with segments that the bucket has got since the last snapshot, after
   * merges.
   */
  objects = 0
  readonly #bucket: Bucket
  readonly #stream: number
  #buffered: BufferedObject[] = []

  constructor(bucket: Bucket, stream: number) {
    this.#bucket = bucket
    this.#stream = stream
  }

  /** Call for each segment that was sent. Returns the merge that this has begun, if any. */
  add(number: number, segment: Uint8Array): Promise<void> | undefined {
    this.objects++
    const buffered = this.#buffered
    buffered.push({ first: number, last: number, level: 0, bytes: segment })
    const isFull = buffered.reduce((sum, { bytes }) => sum + bytes.length, 0) >= streamObjectBytes
    if (isFull) return this.#merge(0)
    // Like a carry in an addition: a full level becomes one object, which may fill the next level.
    let start = buffered.length - 1
    let level = 0
    while (buffered[start - objectsPerMerge + 1]?.level === level) {
      start -= objectsPerMerge - 1
      level++
    }
    return level > 0 ? this.#merge(start, level) : undefined
  }

  /**
   * Call when a snapshot begins. It merges what is buffered, so that no object has segments from
   * both before and after the snapshot. Objects are pruned whole, so such an object would keep its
   * earlier segments past their retention.
   */
  startAnew(): Promise<void> {
    const merging = this.#merge(0)
    this.objects = 0
    return merging
  }

  /**
   * Merges the buffered objects from `start` on. Without a level, the merged object is final, and
   * is dropped from memory.
   */
  async #merge(start: number, level?: number): Promise<void> {
    const parts = this.#buffered.splice(start)
    if (parts.length < 2) return
    const span = {
      first: (parts[0] as BufferedObject).first,
      last: (parts.at(-1) as BufferedObject).last
    }
    const bytes = concatBytes(...parts.map(part => part.bytes))
    if (level !== undefined) this.#buffered.push({ ...span, level, bytes })
    this.objects -= parts.length - 1
    await this.#bucket.replace(names.segments(this.#stream, span), bytes)
    await this.#bucket.delete(parts.map(part => names.segments(this.#stream, part)))
  }
}
