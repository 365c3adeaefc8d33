/**
 * Tiered compaction for a server's continuous backup. That backup is a log in a bucket, the
 * server's *stream*. It has *snapshots* of all rows, and between them *segments*, which are batches
 * of commits. Each segment is first uploaded as an object of its own.
 *
 * To keep the number of objects small, 30 segments are merged into one object, 30 of those into
 * one, and so on. An object's `level` counts its merges: an object with a single segment has level
 * 0, and 30 objects of one level make one of the next. A merge only concatenates segments, so the
 * backup can still be restored up to any one of them. The server keeps its recent objects in
 * memory, so a merge downloads nothing.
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
   * How many objects in the bucket hold the segments since the last snapshot. When there are too
   * many, `maintenance.ts` sends a new snapshot.
   */
  objects = 0
  readonly #bucket: Bucket
  readonly #stream: number
  #buffered: BufferedObject[] = []

  constructor(bucket: Bucket, stream: number) {
    this.#bucket = bucket
    this.#stream = stream
  }

  /**
   * Call for each segment that was sent. If the segment starts a merge, this returns the promise of
   * that merge.
   */
  add(number: number, segment: Uint8Array): Promise<void> | undefined {
    this.objects++
    const buffered = this.#buffered
    buffered.push({ first: number, last: number, level: 0, bytes: segment })
    const isFull = buffered.reduce((sum, { bytes }) => sum + bytes.length, 0) >= streamObjectBytes
    // The buffer has reached the size limit of an object. All of it, from index 0 on, becomes one
    // object that is never merged again.
    if (isFull) return this.#merge(0)
    // This works like a carry in an addition. If the last 30 objects have level 0, they make one of
    // level 1. If the 29 before that one have level 1 too, all make one of level 2, and so on.
    // `start` ends as the index of the first object to merge.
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
