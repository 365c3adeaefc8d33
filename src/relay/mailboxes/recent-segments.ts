/**
 * A relay's *mailbox* is a group's encrypted log, and each append adds one *segment* to it. An
 * append may also replace earlier segments. This short-lived cache keeps a segment readable after
 * it has been replaced.
 *
 * Ada changes a score three times a second, and each append replaces her last. Ben lists the
 * segments, and then asks for the newest, which takes him half a second. Without this cache it
 * would be gone each time, and he would never see a score.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { SegmentHeader } from '../../relay-formats/envelope.ts'
import { listingDigest } from '../../relay-formats/listing.ts'

const retentionMs = 30_000
const cacheLimits = { segments: 4096, bytes: 8 * 2 ** 20, segmentBytes: 2 ** 20 } as const

export class RecentSegments {
  readonly #clock: Pick<Clock, 'wallMs'>
  /**
   * The cached segments, oldest first. A key is the mailbox's id followed by the segment's name.
   */
  readonly #cached = new Map<string, { readonly segment: Uint8Array; readonly atMs: number }>()
  #bytes = 0

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.#clock = clock
  }

  get(id: string, name: string): Uint8Array | undefined {
    this.evict()
    return this.#cached.get(id + name)?.segment
  }

  add(id: string, name: string, header: SegmentHeader, segment: Uint8Array): void {
    // After a member has erased a mailbox, none of its earlier segments may be read, not even from
    // this cache. An erase is an append that replaces all segments (`keptDigest` is that of an
    // empty list), and may exceed the quota (`usesReserve`). The header does not say more, so every
    // append of that form is treated as an erase.
    const mayBeErase = header.usesReserve && header.keptDigest === listingDigest([])
    if (mayBeErase) for (const key of this.#cached.keys()) if (key.startsWith(id)) this.#delete(key)
    if (segment.length > cacheLimits.segmentBytes || this.#cached.has(id + name)) return
    // The bytes are copied, because a view would keep its whole buffer alive.
    this.#cached.set(id + name, { segment: new Uint8Array(segment), atMs: this.#clock.wallMs() })
    this.#bytes += segment.length
    this.evict()
  }

  /** Drops the oldest segments while they have expired, or the cache is too large. */
  evict(): void {
    for (const [key, { atMs }] of this.#cached) {
      const fits = this.#bytes <= cacheLimits.bytes && this.#cached.size <= cacheLimits.segments
      // `Math.abs` lets a segment expire also if the clock has been set far back.
      if (fits && Math.abs(this.#clock.wallMs() - atMs) < retentionMs) return
      this.#delete(key)
    }
  }

  #delete(key: string): void {
    this.#bytes -= this.#cached.get(key)?.segment.length ?? 0
    this.#cached.delete(key)
  }
}
