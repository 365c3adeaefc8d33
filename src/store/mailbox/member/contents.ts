/**
 * An in-memory index of a *mailbox*, the encrypted log of a group's data at a relay. It says which
 * file of the log (*segment*) has the newest entry of each key, and how much of each segment is
 * garbage. It holds no values, and is built from the segments' tables of contents (`manifest.ts`).
 *
 * An entry is identified by its *place*, the ring position of its key. Say that Ada's segment 3 has
 * an entry for "milk", and Ben's segment 7 has another. Ben's entry is then *live*. It *shadows*
 * Ada's, which is garbage, and which a download skips. A segment without any live entry can be
 * deleted.
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import type { ListedEntry } from './manifest.ts'

/** The size of all entries of a segment, and of its live ones, before compression. */
export interface SegmentUsage {
  readonly name: string
  readonly bytes: number
  readonly liveBytes: number
}

export class Contents {
  readonly #live = new Map<string, ListedEntry>()
  readonly #bytes = new Counts<string>()
  readonly #liveBytes = new Counts<string>()

  /** The live entries, by place. */
  get live(): ReadonlyMap<string, ListedEntry> {
    return this.#live
  }

  usageOf(name: string): SegmentUsage {
    return { name, bytes: this.#bytes.get(name) ?? 0, liveBytes: this.#liveBytes.get(name) ?? 0 }
  }

  /**
   * Adds the entries of one segment. Segments may be added in any order, because a newer segment's
   * name sorts after an older one's, and that decides which entry is live.
   */
  add(entries: readonly ListedEntry[]): void {
    for (const entry of entries) {
      this.#bytes.add(entry.segment, entry.bytes)
      if (this.isShadowed(entry.place, entry.segment)) continue
      this.drop(entry.place)
      this.#live.set(entry.place, entry)
      this.#liveBytes.add(entry.segment, entry.bytes)
    }
  }

  /** True if a segment that is newer than `segment` has an entry at this place. */
  isShadowed(place: string, segment: string): boolean {
    return (this.#live.get(place)?.segment ?? '') > segment
  }

  /** Counts the live entry at this place as garbage, and leaves the place without a live entry. */
  drop(place: string): void {
    const entry = this.#live.get(place)
    if (entry !== undefined) this.#liveBytes.add(entry.segment, -entry.bytes)
    this.#live.delete(place)
  }

  /** Forgets a segment that the relay has deleted. It had no live entries. */
  deleted(segment: string): void {
    this.#bytes.delete(segment)
  }

  /** Returns the segments that will have no live entry once a new segment has these places. */
  deadAfter(segments: readonly string[], places: readonly string[]): readonly string[] {
    const shadowed = new Counts<string>()
    for (const { segment, bytes } of places.flatMap(place => this.#live.get(place) ?? []))
      shadowed.add(segment, bytes)
    return segments.filter(name => this.usageOf(name).liveBytes === (shadowed.get(name) ?? 0))
  }

  /** The places at which the other contents have another entry, or none. */
  *placesDifferingFrom(other: Contents): Generator<string> {
    for (const { place, hash } of this.#live.values())
      if (other.live.get(place)?.hash !== hash) yield place
    for (const place of other.live.keys()) if (!this.#live.has(place)) yield place
  }
}
