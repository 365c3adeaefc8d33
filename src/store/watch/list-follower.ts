/**
 * Keeps a watched list up to date with its feed, in one of two ways.
 *
 * A list that is wanted whole, or is small, is followed from its cursor. Its pages and the cursor
 * are kept, so after a reload only the changes travel. The owner's check shows whether the copy
 * here is right.
 *
 * Of any other list only the windows are held. The feed then begins now, ranges are read to fill
 * the windows, and changes of other items are passed over. Nothing proves such a part right, so it
 * is read again whenever the feed has lost its owner.
 */
import { toMapKey } from '../../core/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { rangeRowsMax } from '../../core/limits.ts'
import { itemKey } from '../../core/ring/two-part-key.ts'
import { emptyRecord, type WholeRecord } from '../../core/versions/record.ts'
import { hasAll } from '../../protocol/requests/quorum-read.ts'
import type { FeedPage, ListFeed } from '../feed/feed-page.ts'
import { followList } from '../feed/list-feed.ts'
import {
  boundsOf,
  clipped,
  isCovered,
  isIn,
  pageSpan,
  spanOf,
  splitAtHole,
  withSpan,
  type Span
} from '../local/spans.ts'
import { hasValue } from '../local/stored-view.ts'
import { inSlices } from '../runtime/time-slice.ts'
import type { Doubts } from './doubts.ts'
import type { HeldList, Lack } from './held-list.ts'
import { News } from './news.ts'
import type { Source } from './range-window.ts'
import { including, WatchReads } from './watch-reads.ts'
import { isCutOff, type WatchedPeer } from './watched-peer.ts'

/**
 * A list with up to so many items is held whole once it is known whole, even if only windows of it
 * are watched.
 */
export const smallListMax = 1024
/**
 * How long the checks may differ before the list is read again. It doubles for as long as that does
 * not help.
 */
const checkMs = { first: 3000, longest: 600_000 } as const
/**
 * The pause before a failed read is made again, and between two looks at a peer that is cut off.
 */
const retryMs = 1000
/**
 * How often the outbox hears what a current list has of its keys. It waits for some of them to be
 * safe.
 */
const remindEveryMs = 60_000

export interface FollowerParts {
  readonly peer: WatchedPeer
  readonly held: HeldList
  readonly doubts: Doubts
  readonly signal: AbortSignal
  readonly failed: (error: unknown) => void
  /** Resolves when the windows have all that the disk can give them. */
  readonly loaded: () => Promise<void>
  readonly wantsAll: () => boolean
  /** What some window lacks beyond the followed stretches. */
  readonly lack: () => Lack | undefined
  readonly isHeld: (name: string) => boolean
  /** A page has brought this record. */
  readonly paged: (key: Uint8Array, record: WholeRecord) => void
  /** What is current has changed. */
  readonly changed: () => void
}

/** One feed, from its start until it is given up. */
interface Attempt {
  readonly ended: AbortController
  readonly feed: ListFeed
  /** The owner of the last page; `undefined` until one has answered. */
  source: { readonly owner: PeerId | undefined } | undefined
  /** The items that the reset under way has named. */
  named: Set<string> | undefined
}

export class ListFollower implements Source {
  readonly held: HeldList
  isLive = false
  isWhole = false
  readonly #parts: FollowerParts
  readonly #all: Span
  readonly #news = new News()
  #attempt: Attempt | undefined
  #cursor: Uint8Array | undefined
  /** True while the disk has every item that was kept, so that it may get the cursor too. */
  #isKept: () => boolean
  /**
   * During a read that fills a window: the items that it has named, and those that pages have named
   * meanwhile.
   */
  #fill:
    | { readonly span: Span; readonly read: Set<string>; readonly paged: Set<string> }
    | undefined
  #isFilling = false
  /**
   * Followed stretches that must be read again, because owners without a feed have said that
   * something has changed.
   */
  #outdated: readonly Span[] = []
  #ownersCheck: number | undefined
  #checkMs: number = checkMs.first
  #cancelReset: (() => void) | undefined
  #cancelReminder: (() => void) | undefined

  constructor(parts: FollowerParts) {
    this.#parts = parts
    this.held = parts.held
    this.#all = spanOf({ list: parts.held.list })
    this.#isKept = this.#guard()
    parts.signal.addEventListener('abort', () => this.#giveUp())
    this.#run().catch(parts.failed)
  }

  get isFilling(): boolean {
    return this.#fill !== undefined
  }

  get isDownloading(): boolean {
    return this.isFilling || this.#attempt?.named !== undefined
  }

  isCurrent(name: string): boolean {
    return this.isLive && this.#isFollowed(name)
  }

  /** Notes the answer to a read. True if it fills a window, and so stands for the feed. */
  isFilledBy(name: string): boolean {
    this.#fill?.read.add(name)
    return this.#fill !== undefined && isIn(this.#fill.span, name) && !this.#fill.paged.has(name)
  }

  /** The windows or their items have changed. */
  supply(): void {
    if (this.isWhole || this.#attempt === undefined) return
    if (this.#parts.wantsAll()) this.#giveUp()
    else if (!this.#isFilling) this.#fillAll().catch(this.#parts.failed)
  }

  /** Items outside the windows were let go. */
  trimmed(): void {
    const wasWhole = this.isWhole
    this.isWhole = false
    this.#ownersCheck = undefined
    this.#judge()
    if (wasWhole && !this.isLive) this.#giveUp()
    this.#parts.changed()
  }

  connectionChanged(): void {
    if (this.#isCutOff()) this.#giveUp()
    else if (this.#attempt === undefined) this.#news.tell()
  }

  /** The disk may have lost what it had, so all is read again. What is shown stays meanwhile. */
  beginAgain(): void {
    this.#cursor = undefined
    this.#giveUp()
    this.#isKept = this.#guard()
  }

  async #run(): Promise<void> {
    const { peer, held, signal, loaded, wantsAll } = this.#parts
    await peer.view.kept.load()
    if (
      peer.view.kept.cursor(held.list) !== undefined &&
      peer.view.kept.items(held.list).size <= smallListMax
    )
      await this.#takeWhole()
    while (!signal.aborted) {
      this.#news.forget()
      await loaded()
      if (!this.isWhole && wantsAll()) await this.#takeWhole()
      if (!this.#isCutOff()) await this.#follow()
      else {
        await this.#news.within(peer.run.clock, retryMs)
        if (held.hasFailedToLoad) await held.loadAgain(signal).then(this.#parts.changed)
      }
    }
  }

  async #takeWhole(): Promise<void> {
    const { peer, held, signal, loaded, changed } = this.#parts
    this.#isKept = this.#guard()
    await loaded()
    if (!isCovered(held.loaded, this.#all))
      await held.load({ span: this.#all, count: Infinity, reverse: false }, signal)
    // A damaged row has taken the cursor with it by now.
    this.#cursor = held.hasFailedToLoad ? undefined : peer.view.kept.cursor(held.list)
    this.isWhole = true
    changed()
  }

  async #follow(): Promise<void> {
    const { peer, held, signal } = this.#parts
    if (signal.aborted) return
    const ended = new AbortController()
    const feed = followList(peer, held.list, {
      cursor: this.isWhole ? this.#cursor : 'now',
      readsRanges: !this.isWhole,
      signal: ended.signal
    })
    const attempt: Attempt = { ended, feed, source: undefined, named: undefined }
    this.#attempt = attempt
    for await (const page of feed) {
      const hasLostOwner =
        attempt.source !== undefined && (page.owner !== attempt.source.owner || !hasSource(page))
      // A list that has become whole since its feed began reads no ranges, so it needs a feed that
      // has the items.
      if (this.isWhole ? page.isNotice === true : page.reset || hasLostOwner) break
      await this.#apply(attempt, page)
    }
    if (!ended.signal.aborted) this.#giveUp()
  }

  /** Ends the present feed. The next one begins by itself. */
  #giveUp(): void {
    this.#attempt?.ended.abort()
    this.#attempt = undefined
    this.#fill = undefined
    this.#ownersCheck = undefined
    this.held.followed = []
    this.#outdated = []
    this.#judge()
    this.#setLive(false)
    this.#news.tell()
  }

  async #apply(attempt: Attempt, page: FeedPage): Promise<void> {
    const { peer, doubts, changed } = this.#parts
    if (page.reset) {
      attempt.named = new Set()
      this.#isKept = this.#guard()
    }
    const endsReset = attempt.named !== undefined && !page.isPartial && hasSource(page)
    const isOwn = page.owner === peer.run.protocol.peerId
    const areInReplica = isOwn
      ? page.items.map(() => true)
      : await peer.view.areInReplica(page.items)
    await inSlices(
      peer.run.clock,
      this.#take(attempt, page, areInReplica, endsReset),
      attempt.ended.signal
    )
    if (endsReset && attempt === this.#attempt) await doubts.askQuorum()
    if (attempt !== this.#attempt) return
    if (this.isWhole && (endsReset || page.isCurrent)) this.held.follow(this.#all)
    const agrees = this.#judge()
    this.#setLive(page.isCurrent && (this.isLive || agrees || endsReset) && !this.#isCutOff())
    if (endsReset) changed()
    this.supply()
  }

  /**
   * The items of a page and its cursor are kept in one go, and so in one commit. Only after a large
   * page does the cursor come later.
   */
  *#take(
    attempt: Attempt,
    page: FeedPage,
    areInReplica: readonly boolean[],
    endsReset: boolean
  ): Generator<undefined> {
    const { peer, held, isHeld } = this.#parts
    const { view } = peer
    const { named } = attempt
    for (const [index, { key, record }] of page.items.entries()) {
      if (index > 0) yield
      const name = toMapKey(key)
      if (!this.isWhole && !isHeld(name) && !view.overlay.has(key)) continue
      named?.add(name)
      this.#fill?.paged.add(name)
      const confirmed = held.items.told(key, record, true)
      if (confirmed.siblings.length > 0 || view.kept.has(key))
        view.keep(key, confirmed, areInReplica[index] === true && hasAll(record, confirmed))
      this.#parts.paged(key, record)
      if (page.isCurrent) view.overlay.confirmed(key, record)
    }
    if (endsReset) {
      yield* this.#sweep(this.#all, name => named?.has(name) === true)
      attempt.named = undefined
    }
    if (hasSource(page)) attempt.source = { owner: page.owner }
    this.#cursor = page.cursor
    this.#ownersCheck = page.check
    if (page.isNotice === true) this.#outdated = [this.#all]
    if (this.isWhole) this.#keepCursor(attempt)
  }

  /** The owners have listed a stretch. What they did not name there is absent. */
  *#sweep(span: Span, isNamed: (name: string) => boolean): Generator<undefined> {
    const { peer, held } = this.#parts
    for (const [name, { key, said }] of held.items.all) {
      if (said === undefined || isNamed(name) || !isIn(span, name) || !hasValue(said)) continue
      peer.view.keep(key, held.items.told(key, emptyRecord, true), false)
      yield
    }
  }

  #keepCursor({ named, source }: Attempt): void {
    const { kept } = this.#parts.peer.view
    const { list } = this.held
    const cursor = this.#isKept() && this.#cursor?.length !== 0 ? this.#cursor : undefined
    if (
      this.#isKept() &&
      named === undefined &&
      source !== undefined &&
      (cursor !== undefined || source.owner === undefined)
    )
      kept.mark(list, this.#all)
    kept.keepCursor(list, cursor)
  }

  /**
   * False while the owner's check differs from that of the copy here. If it keeps differing, the
   * list is read again.
   */
  #judge(): boolean {
    const agrees =
      !this.isWhole ||
      this.#ownersCheck === undefined ||
      this.#ownersCheck === this.held.items.check
    if (agrees) {
      this.#cancelReset?.()
      this.#cancelReset = undefined
      if (this.#ownersCheck !== undefined) this.#checkMs = checkMs.first
    } else
      this.#cancelReset ??= this.#parts.peer.run.clock.schedule(this.#checkMs, () => {
        this.#cancelReset = undefined
        this.#checkMs = Math.min(2 * this.#checkMs, checkMs.longest)
        this.#parts.peer.run.metrics.count('watch.check-failed')
        this.#attempt?.feed.reset()
      })
    return agrees
  }

  #setLive(isLive: boolean): void {
    if (isLive === this.isLive) return
    this.isLive = isLive
    this.#parts.changed()
    this.#remind()
  }

  /** Tells the outbox what the owners have of each of its keys, also if that is nothing. */
  #remind(): void {
    const { view, run } = this.#parts.peer
    this.#cancelReminder?.()
    if (!this.isLive) return
    this.#cancelReminder = run.clock.schedule(remindEveryMs, () => this.#remind())
    for (const key of [...view.overlay.keys(this.held.list)])
      if (this.#isFollowed(toMapKey(key)))
        view.overlay.confirmed(key, this.held.items.all.get(toMapKey(key))?.said ?? emptyRecord)
  }

  async #fillAll(): Promise<void> {
    const { peer, signal } = this.#parts
    const reads = new WatchReads(peer, signal)
    const ended = new News()
    this.#isFilling = true
    signal.addEventListener('abort', ended.tell)
    while (this.#attempt?.source !== undefined && !this.isWhole) {
      const [outdated, ...others] = clipped(this.#outdated, this.held.followed)
      const next =
        outdated === undefined
          ? this.#parts.lack()
          : { span: outdated, count: Infinity, reverse: false }
      this.#outdated = others
      if (next === undefined) break
      const rest = await this.#fillOnce(this.#attempt, reads, next)
      if (outdated !== undefined && rest !== undefined)
        this.#outdated = withSpan(this.#outdated, rest)
      this.#parts.changed()
      if (rest === next.span) await ended.within(peer.run.clock, retryMs)
    }
    signal.removeEventListener('abort', ended.tell)
    this.#isFilling = false
  }

  /**
   * Returns what is left of the stretch. That is the very same span if the owners have not
   * answered.
   */
  async #fillOnce(
    attempt: Attempt,
    reads: WatchReads,
    { span, count, reverse }: Lack
  ): Promise<Span | undefined> {
    const { peer, held } = this.#parts
    const range = {
      ...boundsOf(held.list, span),
      limit: Math.min(count, rangeRowsMax - 1),
      reverse
    }
    const fill = (this.#fill = { span, read: new Set<string>(), paged: new Set<string>() })
    const isEnough = including(attempt.source?.owner)
    // An owner that is cut off from the others still has something to show.
    const found = await reads.range(range, this.isLive ? peer.run.options.r : 1, isEnough)
    const isRead = found?.from === 'owners' && isEnough(found.replied)
    const read = pageSpan(range, found?.next)
    const isNamed = (name: string): boolean => fill.read.has(name) || fill.paged.has(name)
    if (isRead) await inSlices(peer.run.clock, this.#sweep(read, isNamed), attempt.ended.signal)
    if (fill !== this.#fill) return undefined
    this.#fill = undefined
    if (!isRead) return span
    held.follow(read)
    if (attempt.source?.owner !== undefined && isCovered(held.followed, this.#all)) {
      this.isWhole = true
      this.#keepCursor(attempt)
      this.#judge()
    }
    return splitAtHole([read], span, reverse).rest
  }

  #guard(): () => boolean {
    const { view } = this.#parts.peer
    const isIntact = view.kept.guard(this.held.list)
    return () => view === this.#parts.peer.view && isIntact()
  }

  #isFollowed(name: string): boolean {
    return this.held.followed.some(span => isIn(span, name))
  }

  #isCutOff(): boolean {
    return isCutOff(this.#parts.peer, this.#anyItem())
  }

  #anyItem(): Uint8Array {
    return itemKey(this.held.list, Uint8Array.of(0))
  }
}

/** False for a page that only says that no owner answers. */
function hasSource({ owner, isCurrent, items, reset }: FeedPage): boolean {
  return owner !== undefined || isCurrent || reset || items.length > 0
}
