/**
 * The part of a watched list that is in memory: its items in order, and which spans of it are
 * loaded, complete and followed.
 *
 * A *span* is an interval of keys (`../local/spans.ts`). A *window* is the result of one live query
 * on the list (`range-window.ts`). A *name* is a key as a string. An item *shows a value* if the
 * app sees one for it, which is not so for a deleted item.
 *
 * Say that Ada opens a chat while she is offline. Three things can be true of a span of it:
 * - It is *loaded* once this device's copies of its messages have been read from the disk into
 *   memory. The owners may have further messages.
 * - It is *complete* if the device had all of its messages at some moment, such as yesterday. Only
 *   then can a window there say that it shows a whole state of the list.
 * - It is *followed* once Ada is online again, the owners have sent all its messages, and the feed
 *   brings their changes. A followed span is also loaded and complete.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { listIn } from '../../../dynamo/core/document-manifest.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { boundsOf, endedBefore, intersection, withComplete, withSpan } from '../local/span-sets.ts'
import { isIn, type Span } from '../local/spans.ts'
import { hasValue } from '../local/stored-view.ts'
import { WatchedItems, type WatchedItemsDependencies } from './watched-items.ts'
import { forwards, SortedRows } from '../../engine/runtime/sorted-rows.ts'
import type { WatchedPeer } from './watched-peer.ts'

/** A span that a window lacks, and how many items it wants of it. */
export interface MissingSpan {
  readonly span: Span
  readonly count: number
  readonly reverse: boolean
}

export class WatchedList {
  readonly list: Uint8Array
  readonly items: WatchedItems
  /** The names of the items that are Yjs documents, whose text is in a list of its own. */
  readonly documents: Set<string> = new Set()

  /** The spans whose items need no further read from this device's disk. */
  loaded: readonly Span[] = []
  /** The spans that had all their items at some moment, which may differ from span to span. */
  complete: readonly Span[] = []
  /** The spans that the feed keeps up to date. */
  followed: readonly Span[] = []
  /** True once the disk has given an item that shows a value. */
  hasStoredItems = false
  readonly #peer: WatchedPeer
  /** The items that show a value, in order, so that a window finds its edge without a scan. */
  readonly #visible = new SortedRows<true>(forwards)
  /**
   * Spans that the disk has failed to give. They count as loaded, so that the windows do not wait
   * for the disk, and the owners can fill them.
   */
  #failedSpans: readonly Span[] = []

  constructor(
    list: Uint8Array,
    { peer, changed, mismatchChanged }: Omit<WatchedItemsDependencies, 'dropsAbsentKeys'>
  ) {
    this.list = list
    this.#peer = peer
    this.items = new WatchedItems({
      peer,
      dropsAbsentKeys: true,
      mismatchChanged,
      changed: (name, shown) => {
        this.#visible.set(name, hasValue(shown) || undefined)
        if (shown.siblings.some(({ value }) => value && listIn(value))) this.documents.add(name)
        else this.documents.delete(name)
        changed(name, shown)
      }
    })
  }

  get hasFailedToLoad(): boolean {
    return this.#failedSpans.length > 0
  }

  /** How many items show a value. */
  get visibleCount(): number {
    return this.#visible.names.length
  }

  /** How many items of a span show a value. */
  countIn({ from, before }: Span): number {
    return Math.max(this.#visible.countBefore(before) - this.#visible.countBefore(from), 0)
  }

  /** The names of the items of a span that show a value. */
  namesIn({ from, before }: Span, reverse: boolean): readonly string[] {
    const visible = this.#visible
    const names = visible.names.slice(visible.countBefore(from), visible.countBefore(before))
    return reverse ? names.reverse() : names
  }

  /** Cuts a span down to its first `count` items that show a value, or in reverse to its last. */
  shortened(span: Span, count: number, reverse: boolean): Span {
    if (this.countIn(span) <= count) return span
    const visible = this.#visible
    if (reverse)
      return { ...span, from: visible.names[visible.countBefore(span.before) - count] as string }
    const last = visible.names[visible.countBefore(span.from) + count - 1] as string
    return { ...span, before: forwards.after(last) }
  }

  /**
   * Reads a span from the disk, until `count` items show a value. Only the part that was read
   * counts as loaded.
   */
  async load({ span, count, reverse }: MissingSpan, signal: AbortSignal): Promise<void> {
    const { view } = this.#peer
    let read = span
    try {
      await view.cache.load()
      let left = count
      await view.stored.walk({ ...boundsOf(this.list, span), reverse }, item => {
        if (signal.aborted) return false
        const { name, shown } = this.items.load(item)
        if (!hasValue(shown)) return true
        this.hasStoredItems = true
        if (--left > 0) return true
        read = reverse ? { ...span, from: name } : { ...span, before: forwards.after(name) }
        return false
      })
      if (signal.aborted) return
      // The disk remembers which spans are complete. Their loaded parts are complete here too.
      for (const marked of eachWithin(view.cache.spans(this.list), withSpan(this.loaded, read)))
        this.complete = withComplete(this.complete, marked)
    } catch (error) {
      if (!isStoreError(error)) throw error
      this.#failedSpans = withSpan(this.#failedSpans, span)
      // The owners will fill the span, but they lack this device's unsent writes. So those are
      // added here, from the overlay, which has the device's own writes.
      for (const key of view.overlay.keys(this.list))
        if (isIn(span, toMapKey(key))) this.items.refresh(key)
    }
    this.loaded = withSpan(this.loaded, read)
  }

  /** Tries again what the disk has failed to give. */
  async loadAgain(signal: AbortSignal): Promise<void> {
    const unread = this.#failedSpans
    this.#failedSpans = []
    for (const span of unread) await this.load({ span, count: Infinity, reverse: false }, signal)
  }

  /** Call when the owners have sent all items of this span, and the feed brings their changes. */
  follow(span: Span): void {
    this.loaded = withSpan(this.loaded, span)
    this.followed = withSpan(this.followed, span)
    this.complete = this.followed.reduce(withComplete, this.complete)
    if (this.hasFailedToLoad)
      this.#failedSpans = this.#failedSpans.filter(
        ({ from, before }) => from < span.from || before > span.before
      )
  }

  /**
   * Call when somebody else has written this item. Say that the device has all messages of a chat
   * up to 99, and now reads number 199 alone. It may have missed those in between. So if the item
   * is new to this device, the complete span that contains it is made to end before the item. The
   * `current` spans are exempt: a live feed follows them right now, so no item there can have been
   * missed.
   */
  recordArrival(name: string, current: readonly Span[]): void {
    const record = this.items.all.get(name)?.record
    if (record === undefined || !hasValue(record))
      this.complete = endedBefore(this.complete, name, current)
  }

  /** Removes all items outside these spans from memory. */
  dropOutside(spans: readonly Span[]): void {
    const stays = (name: string): boolean => spans.some(span => isIn(span, name))
    for (const name of this.items.all.keys()) if (!stays(name)) this.items.drop(name)
    this.#visible.removeAll((_, name) => !stays(name))
    for (const name of this.documents) if (!stays(name)) this.documents.delete(name)
    this.loaded = intersection(this.loaded, spans)
    this.complete = eachWithin(this.complete, spans)
    this.followed = intersection(this.followed, spans)
    this.#failedSpans = intersection(this.#failedSpans, spans)
  }
}

/**
 * The parts of complete spans that lie within `bounds`. Parts of two spans are not joined, because
 * each span was complete at a different moment. Say that a device read A to M on Monday, and N to Z
 * on Friday. On Wednesday Ada added B, and on Thursday she added P. The device has P and lacks B,
 * but the list never had P without B. A joined span would claim that this is a whole state of the
 * list.
 */
function eachWithin(complete: readonly Span[], bounds: readonly Span[]): readonly Span[] {
  return complete.flatMap(span => intersection([span], bounds))
}
