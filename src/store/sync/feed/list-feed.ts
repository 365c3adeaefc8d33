/**
 * A list's change feed as an async iterator of pages, for readers inside the running peer. The
 * pages come from a *follower*, the protocol's state machine that fetches them from an owner of the
 * list (`dynamo/protocol/feed/follower.ts`). It has nothing to do with a tab that follows a leader.
 *
 * A page is *current* if the reader has caught up with the owner. A *position* is where a reader
 * resumes: a cursor and, during a reset, the last item that it has got. A *reset* is a full listing
 * of the list. A feed begins with one if it has no usable cursor.
 *
 * This file adds two things to the follower:
 *
 * - It leaves out pages that tell the reader nothing new.
 * - It survives the loss of the peer's storage. The peer then opens the storage again and restarts
 *   its engine, which the code calls a new *run*. The reader gets an empty page that is not
 *   current, and the feed goes on from the same position with a follower of the new run.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import { isDeleted } from '../../../dynamo/core/versions/record.ts'
import {
  decodePosition,
  encodePosition,
  type Position
} from '../../../dynamo/protocol/feed/cursor.ts'
import type { FollowedPage, Follower } from '../../../dynamo/protocol/feed/follower.ts'
import type { Watchers } from '../../engine/driver/reporter.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { FeedOptions, FeedPage, ListFeed } from './feed-page.ts'

/** A feed outlives the loss of a storage, so it asks for the current `run` each time. */
export interface FollowingPeer {
  readonly run: Run
  readonly watchers: Watchers
  readonly isStopped: boolean
}

const notCurrent = {
  items: [],
  reset: false,
  isCurrent: false,
  check: undefined,
  owner: undefined
} as const
/** The position of a reader that has nothing yet, so that its next page begins a reset. */
const beforeReset: Position = { cursor: [], last: undefined }
/** Counts the feeds of this process, so that each has its own name in the map of watchers. */
let feeds = 0

/** Opens the feed of a list. `list` is the bytes of its name, and not the prefix of its keys. */
export function followList(
  peer: FollowingPeer,
  list: Uint8Array,
  options: FeedOptions = {}
): ListFeed {
  return new Feed(peer, listPrefix(list), options)
}

class Feed implements ListFeed {
  readonly #peer: FollowingPeer
  readonly #prefix: Uint8Array
  readonly #signal: AbortSignal | undefined
  readonly #name = `f${++feeds}`
  readonly #cleanups: (() => void)[] = []
  readonly #pages = this.#follow()
  #position: Position | 'now'
  /** The latest page, without its items. The next page is compared with this page. */
  #lastPage: FeedPage
  #mustReset = false
  #hasReturned = false
  #isNotified = false
  #wake: () => void = () => undefined
  /** The last run whose storage was lost. */
  #lostRun: Run | undefined

  constructor(
    peer: FollowingPeer,
    prefix: Uint8Array,
    { cursor = new Uint8Array(0), signal }: FeedOptions
  ) {
    this.#peer = peer
    this.#prefix = prefix
    this.#signal = signal
    this.#position = cursor === 'now' ? cursor : decodePosition(prefix, cursor)
    const first = this.#stalledPage()
    this.#lastPage = { ...first, items: [], cursor: encodePosition(prefix, first) }
  }

  next(): Promise<IteratorResult<FeedPage, undefined>> {
    return this.#pages.next()
  }

  return(): Promise<IteratorResult<FeedPage, undefined>> {
    this.#hasReturned = true
    this.#notify()
    return this.#pages.return(undefined)
  }

  reset(): void {
    this.#mustReset = true
    this.#notify()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  get #hasEnded(): boolean {
    return this.#hasReturned || this.#signal?.aborted === true || this.#peer.isStopped
  }

  /**
   * Wakes the feed. A reader that has aborted may never ask again, so a feed that has ended
   * releases everything at once.
   */
  readonly #notify = (): void => {
    this.#isNotified = true
    if (this.#hasEnded) this.#release()
    this.#wake()
  }

  /** Follows the list in one run after the other. A requested reset also begins a new follower. */
  async *#follow(): AsyncGenerator<FeedPage, undefined, undefined> {
    while (!this.#hasEnded) {
      const { run } = this.#peer
      if (this.#mustReset) this.#position = beforeReset
      this.#mustReset = false
      this.#listen(run)
      try {
        yield* this.#read(run)
      } finally {
        this.#release()
      }
    }
    return undefined
  }

  /**
   * At each notification, yields the page that the follower offers, and lets the follower proceed.
   */
  async *#read(run: Run): AsyncGenerator<FeedPage, void, undefined> {
    const follower = this.#followerOf(run, this.#position)
    for (; this.#shouldContinue(run); await this.#untilNotified()) {
      if (this.#lostRun === run) yield* this.#yieldIfNew(this.#stalledPage())
      else if (follower.page !== undefined) {
        yield* this.#yieldIfNew(follower.page)
        run.protocol.proceed(follower)
      }
    }
  }

  /** Notes the page's position, and yields the page unless it tells the reader nothing new. */
  *#yieldIfNew(followed: FollowedPage): Generator<FeedPage> {
    const { items, cursor, last, reset, isCurrent } = followed
    // Before a reset, the reader gets a page with an empty cursor to save. Say that Ada's job
    // crashes half-way through the reset. With its old cursor it might go on as if its half-filled
    // copy were whole. With the empty one it begins the reset again.
    if (reset && this.#lastPage.cursor.length > 0)
      yield* this.#yieldIfNew({ ...notCurrent, ...beforeReset })
    const previous = this.#lastPage
    const page: FeedPage = {
      ...followed,
      items: items.map(({ key, record }) => ({
        key,
        record,
        isDeleted: record.siblings.length === 0 || isDeleted(record)
      })),
      cursor: encodePosition(this.#prefix, followed)
    }
    // A feed from `'now'` keeps that position until an owner has given it a real one.
    if (this.#position !== 'now' || cursor.length > 0 || isCurrent)
      this.#position = { cursor, last }
    this.#lastPage = { ...page, items: [] }
    // A page without items is still news if it begins a reset, moves the cursor, or changes
    // `isCurrent`. A current page is also news if it comes from another owner, or if `isOrphaned`
    // has changed, which says that the owner has never received the list and may lack items.
    const isSame = isCurrent === previous.isCurrent && equalBytes(page.cursor, previous.cursor)
    const isOtherSource = page.owner !== previous.owner || page.isOrphaned !== previous.isOrphaned
    const isNew = items.length > 0 || reset || !isSame || (isCurrent && isOtherSource)
    if (!this.#hasEnded && isNew) yield page
  }

  /** An empty page at the present position, which says that the feed is not current. */
  #stalledPage(): FollowedPage {
    return {
      ...notCurrent,
      ...(this.#position === 'now' ? beforeReset : this.#position)
    }
  }

  /**
   * False once the present follower must end: the feed has ended, a reset was requested, or the
   * peer has a new run. It also consumes the pending notification.
   *
   * @throws `ERR_FORBIDDEN` if the peer's ticket no longer grants the list
   */
  #shouldContinue(run: Run): boolean {
    this.#isNotified = false
    if (this.#hasEnded || this.#mustReset || run !== this.#peer.run) return false
    run.tickets?.mustGrant('list', this.#prefix)
    return true
  }

  async #untilNotified(): Promise<void> {
    if (!this.#isNotified) await new Promise<void>(resolve => (this.#wake = resolve))
  }

  #followerOf({ protocol, tickets }: Run, start: Position | 'now'): Follower {
    tickets?.mustGrant('list', this.#prefix)
    const follower = protocol.followList(this.#prefix, start, this.#name, this.#peer.run.options.r)
    this.#cleanups.push(() => protocol.unfollowList(follower))
    return follower
  }

  #listen(run: Run): void {
    const { watchers } = this.#peer
    const lost = (): void => {
      this.#lostRun = run
      this.#notify()
    }
    watchers.set(this.#name, new Set([this.#notify]))
    run.events.add('storage:lost', lost, undefined)
    run.events.add('storage:reopened', this.#notify, undefined)
    this.#signal?.addEventListener('abort', this.#notify)
    this.#cleanups.push(() => {
      watchers.delete(this.#name)
      run.events.removeEventListener('storage:lost', lost)
      run.events.removeEventListener('storage:reopened', this.#notify)
      this.#signal?.removeEventListener('abort', this.#notify)
    })
  }

  #release(): void {
    for (const release of this.#cleanups.splice(0)) release()
  }
}
