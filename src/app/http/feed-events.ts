/**
 * Turns the pages of a list's change feed into server-sent events. A page becomes one event, or
 * several if it is large. The next page is read only when the client asks for more.
 *
 * A stream declares the memory that it uses with `call.hold`. It is *small* while that is at most
 * `smallBytesMax`, and *large* above. A stream may become large only while its user and the server
 * are below their memory limits (`request-limiter.ts`). Once it is large, it may grow.
 *
 * Backpressure: a large page that exceeds the memory limit is dropped. The stream then waits with
 * nothing but its cursor, and follows the list anew from there, as a client would that had lost its
 * connection.
 */
import type { ListChanges } from '../../store/api/changes.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { pause } from '../../store/support/pause.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { smallBytesMax } from './request-limiter.ts'
import type { Call } from './call.ts'
import { bytesIn, jsonObject } from './json-bytes.ts'
import { Rows, type Listing } from './rows.ts'

/**
 * The estimated overhead of an item or a sibling beside its value. Their objects fill the heap,
 * which is scarcer than the memory for bytes.
 */
const objectBytes = 2048
/** The memory that a stream reserves for a page that has not come yet. */
const reservedBytes = 4 * 1024 * 1024
/** How often a stream checks whether memory is free again. */
const capacityPollMs = 100

interface Page extends Omit<ListChanges, 'changes'> {
  /** The changes that are in no event yet. */
  readonly remaining: RangeEntry[]
  readonly bytes: number
}

/** An event, or `undefined` at the end of the feed, or `'over limit'` if its page was dropped. */
type Outcome = Uint8Array | undefined | 'over limit'

export class FeedEvents {
  readonly #call: Call
  readonly #listing: Listing
  readonly #ended: AbortSignal
  #pages: AsyncIterator<ListChanges>
  /** Where the feed resumes: after the last page whose events have all been made. */
  #cursor: string
  /** True once the client has caught up, so that the next read waits for a new change. */
  #isCurrent = false
  /**
   * True if the stream must reserve `reservedBytes` before it reads the next page. That begins when
   * a page is dropped, or when a stream that is behind meets a large page. It ends when the stream
   * has caught up.
   */
  #reservesMemory = false
  /** A page that needs a further event. */
  #unfinishedPage: Page | undefined

  constructor(call: Call, listing: Listing, cursor: string | undefined, ended: AbortSignal) {
    this.#call = call
    this.#listing = listing
    this.#ended = ended
    // The client's cursor may be sent back as an event's id, so it must not hold a line break. A
    // malformed one is replaced by the empty cursor, for which the feed sends the whole list again.
    this.#cursor = cursor !== undefined && /^[\w.-]{1,4096}$/.test(cursor) ? cursor : ''
    this.#pages = this.#follow()
  }

  /** True if the last event has told the client that it has caught up. */
  get isCurrent(): boolean {
    return this.#isCurrent
  }

  /** Returns the next event, or `undefined` at the end of the feed. */
  async next(): Promise<Uint8Array | undefined> {
    for (;;) {
      const outcome =
        this.#unfinishedPage === undefined
          ? await this.#firstEvent()
          : this.#eventOf(this.#unfinishedPage)
      if (outcome !== 'over limit') return outcome
      await this.#pages.return?.()
      this.#pages = this.#follow()
      this.#isCurrent = false
      this.#reservesMemory = true
    }
  }

  #follow(): AsyncIterator<ListChanges> {
    const options = { cursor: this.#cursor || undefined, signal: this.#ended }
    return this.#call.peer.changes(this.#listing.list, options)[Symbol.asyncIterator]()
  }

  /**
   * Reads the next page, and makes its first event. A stream that is behind gets its page at once,
   * so it reads under a *read permit*, which limits concurrent reads. A stream that has caught up
   * may wait for long, so it reads without one, and takes a permit only to encode a large page.
   */
  async #firstEvent(): Promise<Outcome> {
    const call = this.#call
    const heldLargePage = !call.isSmall()
    if (this.#isCurrent) this.#reservesMemory = false
    else if (heldLargePage) this.#reservesMemory = true
    // The client has taken the last event, so its memory is free.
    call.hold(0)
    while (this.#reservesMemory && !this.#tryHold(reservedBytes) && !this.#ended.aborted)
      await pause(realEnvironment, capacityPollMs)
    if (!this.#isCurrent) return call.withReadPermit(async () => this.#eventOf(await this.#read()))
    const page = await this.#read()
    if (page === undefined || page.bytes <= smallBytesMax) return this.#eventOf(page)
    // One write wakes all streams of its list at once, so a large page waits for a permit.
    return this.#tryHold(page.bytes)
      ? call.withReadPermit(async () => this.#eventOf(page))
      : 'over limit'
  }

  async #read(): Promise<Page | undefined> {
    const next = await this.#pages.next()
    if (next.done === true) return undefined
    const { changes, ...rest } = next.value
    // The values count twice, because the peer keeps them too until the next page is asked for.
    const bytes = changes.reduce(
      (sum, { values, siblings }) =>
        sum + 2 * bytesIn(values) + objectBytes * (1 + siblings.length),
      0
    )
    return { ...rest, remaining: [...changes], bytes }
  }

  /**
   * Makes an event of as many of the page's changes as fit. The rest stays in `#unfinishedPage`.
   */
  #eventOf(page: Page | undefined): Outcome {
    this.#unfinishedPage = undefined
    if (page === undefined || this.#ended.aborted) return undefined
    if (page.bytes > smallBytesMax && !this.#tryHold(page.bytes)) return 'over limit'
    const rows = new Rows()
    const firstUnfit = page.remaining.findIndex(item => !rows.add(this.#listing.rowOf(item)))
    const isLast = firstUnfit < 0
    page.remaining.splice(0, isLast ? Infinity : firstUnfit)
    // Until the page's last event, the stream holds an extra `smallBytesMax`. That keeps it large,
    // so the limit cannot drop the page halfway.
    if (!this.#tryHold(page.bytes + rows.bytes + (isLast ? 0 : smallBytesMax))) return 'over limit'
    if (isLast) this.#cursor = page.cursor
    else {
      // The cursor stays before the page, so a client that resumes gets the whole page again. A
      // page with `reset` begins the list anew, so the place before it is the empty cursor.
      if (page.reset) this.#cursor = ''
      this.#unfinishedPage = { ...page, reset: false }
    }
    this.#isCurrent = isLast && page.isCurrent
    return this.#encode(rows, page.reset)
  }

  #encode(rows: Rows, reset: boolean): Uint8Array {
    const cursor = this.#cursor
    const isCurrent = this.#isCurrent
    const data = {
      changes: rows.shown,
      unreadable: rows.unreadable(this.#listing),
      cursor,
      reset,
      isCurrent
    }
    // JSON has no line break in it, so no stored text can begin a field or an event.
    return jsonObject(data, `id: ${cursor}\ndata: `, '\n\n')
  }

  /** Reserves the bytes, unless that would exceed the memory limit. */
  #tryHold(bytes: number): boolean {
    // The limit is checked only when a stream turns from small to large.
    const becomesLarge = bytes > smallBytesMax && this.#call.isSmall()
    if (becomesLarge && !this.#call.hasCapacity()) return false
    this.#call.hold(bytes)
    return true
  }
}
