/**
 * Consumes the change feed of one list, at least once: the cursor moves after a page is handled.
 * The code that maintains a derived list (a materialized view) has one of these for each list that
 * it reads or writes.
 *
 * A page is *current* if no further change is known. A page with `reset` says that the cursor was
 * of no use, and begins to send the whole list again. That can take long, and new changes would
 * wait behind it. So a consumer can choose to *skip* instead: the feed is opened at the present,
 * and the consumer scans the list itself (`Consumer.skipped`). `#mustSkipToNow` is set while such a
 * skip is under way, until the first current page.
 *
 * `#follow` opens the feed again and again: at once after `refresh`, and after a pause if the feed
 * has failed or ended. `lifetime` runs that background task, and `lifetime.notify` wakes whoever
 * waits for this feed's fields to change.
 */
import type { CollectionChanges } from '../../store/api/changes.ts'
import type { Collection } from '../../store/api/collections.ts'
import { pause } from '../../store/support/pause.ts'
import { hasCode, type Lifetime } from './lifetime.ts'

export interface Consumer<Value> {
  handle(page: CollectionChanges<Value>): Promise<void> | void
  /**
   * A consumer that has this method chooses to skip. It is called once the feed is at the present,
   * and the consumer must then scan the list. `reason` is `'new'` if the feed had no cursor.
   */
  skipped?(reason: 'new' | 'reset'): void
}

const reopenMs = 5000

export class ChangeFeed<Value> {
  /** The position in the feed. Every change after it will be handled. */
  cursor: string | undefined
  /** True if all that this peer has heard of is handled. */
  isCurrent = false
  /** The wall time of the last page that was current. */
  currentAtMs: number | undefined
  /** Why the feed could not be read, until it has been read again. */
  failure: { readonly error: unknown } | undefined
  readonly #lifetime: Lifetime
  readonly #list: Pick<Collection<Value>, 'changes'>
  readonly #consumer: Consumer<Value>
  /** Aborting it ends the present read or pause, so that the loop opens the feed again. */
  #reading = new AbortController()
  #mustSkipToNow: boolean
  #isClosed = false

  constructor(
    lifetime: Lifetime,
    list: Pick<Collection<Value>, 'changes'>,
    cursor: string | undefined,
    consumer: Consumer<Value>
  ) {
    this.#lifetime = lifetime
    this.#list = list
    this.#consumer = consumer
    this.cursor = cursor
    this.#mustSkipToNow = cursor === undefined && consumer.skipped !== undefined
    lifetime.spawn(() => this.#follow())
  }

  /**
   * Opens the feed again, so that an owner of the list is asked for its latest changes. When the
   * feed is next current, it has handled all earlier writes.
   */
  refresh(): void {
    if (this.#isClosed) return
    this.isCurrent = false
    this.#reading.abort()
  }

  /** Ends the feed. It counts as current from then on, so that nobody waits for it to catch up. */
  close(): void {
    this.#isClosed = true
    this.#reading.abort()
    this.failure = undefined
    this.isCurrent = true
    this.#lifetime.notify()
  }

  /** Resolves when the feed has a cursor, so that no later write of the list can go unnoticed. */
  async opened(): Promise<void> {
    await this.#lifetime.until(
      () => this.cursor !== undefined || this.#isClosed || this.failure !== undefined
    )
    if (this.cursor === undefined && this.failure !== undefined) throw this.failure.error
  }

  async #follow(): Promise<void> {
    const lifetime = this.#lifetime
    while (!this.#isClosed && !lifetime.signal.aborted) {
      const { signal } = (this.#reading = new AbortController())
      try {
        await this.#read(signal)
      } catch (error) {
        if (signal.aborted) continue
        lifetime.report(error)
        // The list's name is invalid, so the list can never have an entry.
        if (hasCode(error, /^ERR_KEY_/)) return this.close()
        this.failure = { error }
      }
      if (signal.aborted) continue
      this.isCurrent = false
      lifetime.notify()
      await pause(lifetime.environment, reopenMs, signal)
    }
  }

  async #read(signal: AbortSignal): Promise<void> {
    const isInterrupted = (): boolean => signal.aborted
    const cursor = this.#mustSkipToNow ? 'now' : this.cursor
    for await (const page of this.#list.changes({ cursor, signal })) {
      if (isInterrupted()) return
      const mayStartSkip = !this.#mustSkipToNow && this.#consumer.skipped !== undefined
      // The feed would begin the whole list again, which this consumer would rather scan itself.
      if (page.reset && mayStartSkip) {
        this.#mustSkipToNow = true
        return this.refresh()
      }
      this.failure = undefined
      this.isCurrent = false
      await this.#consumer.handle(page)
      if (this.#isClosed) return
      this.#advance(page)
      // A `refresh` during `handle` asks for newer writes than this page can know of.
      this.isCurrent = page.isCurrent && !isInterrupted()
      this.#lifetime.notify()
    }
  }

  /**
   * Moves the cursor. A skip is reported in the same step, so that the view's stored checkpoint
   * gets the new cursor together with the scan that makes up for the skip. With the cursor alone, a
   * restart would never see the skipped changes.
   */
  #advance({ cursor, isCurrent }: CollectionChanges<Value>): void {
    // During a skip, the old cursor stays until the first current page.
    if (this.#mustSkipToNow && !isCurrent) return
    const reason = this.cursor === undefined ? 'new' : 'reset'
    this.cursor = cursor
    if (this.#mustSkipToNow) this.#consumer.skipped?.(reason)
    this.#mustSkipToNow = false
    if (isCurrent) this.currentAtMs = Math.floor(this.#lifetime.environment.wallMs())
  }
}
