/**
 * Keeps a watched list up to date from the change feed of one of its owners. `list-watch.ts` has
 * one `ListFollower` for each list, which has nothing to do with a follower tab. `#run` opens a
 * feed, `#applyPage` applies each of its pages, and `#fillAll` reads the ranges that live queries
 * still lack.
 *
 * - A *window* is the result of one live query (`range-window.ts`).
 * - A *span* is an interval of keys. It is *complete* if the device has read all its items, perhaps
 *   long ago. It is *followed* if the present feed also brings their changes.
 * - A *name* is a key as a string.
 * - A *reset* is a full listing: the feed sends the whole list again, in key order.
 * - A page is *unproven* if it is from this browser's own replica, which may have missed writes.
 *
 * Of a page's fields, `check` is the owner's checksum of the list, and `isCurrent` says that the
 * feed has caught up. `watched` holds the list's items in memory, and `peer.view.cache` holds them
 * on the disk. A *mismatch* is an item for which this device knows something other than what the
 * feed has sent (`mismatches.ts`).
 *
 * The {@link Scope} says how much of the list is followed. A *session* is one feed from its start
 * to its end, and goes through each {@link FeedState}:
 *
 * ```text
 * no session --> opening --> behind <--> live
 *      ^____________|__________|__________|    #endSession(), after which #run() opens the next
 * ```
 *
 * Invariants:
 *
 * 1. An item is current only while the feed is `live` and the item lies in a followed span. The end
 *    of a session ends all followed spans.
 * 2. The stored cursor is never ahead of the stored items. So no cursor is stored once an item has
 *    been evicted or damaged, because a feed from that cursor would never bring the item again.
 * 3. An item that a listing lacks counts as deleted only if the listing is proven.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { rangeRowsMax } from '../../../dynamo/core/limits.ts'
import { itemKey, listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import { emptyRecord } from '../../../dynamo/core/versions/record.ts'
import { decodePosition } from '../../../dynamo/protocol/feed/cursor.ts'
import { hasAll } from '../../../dynamo/protocol/requests/quorum-read.ts'
import type { FeedPage, ListFeed } from '../feed/feed-page.ts'
import { followList } from '../feed/list-feed.ts'
import { boundsOf } from '../local/span-sets.ts'
import { isCovered, isIn, pageSpan, spanOf, type Span } from '../local/spans.ts'
import { hasValue } from '../local/stored-view.ts'
import { inSlices } from '../../engine/runtime/in-slices.ts'
import { pause } from '../../support/pause.ts'
import type { Mismatches } from './mismatches.ts'
import type { WatchedList, MissingSpan } from './watched-list.ts'
import { ChangeFlag } from './change-flag.ts'
import { ChecksumCheck } from './checksum-check.ts'
import type { ListSource, SourceDependencies } from './list-source.ts'
import { OutboxReport } from './outbox-report.ts'
import { including, WatchReads } from './watch-reads.ts'
import { isCutOff } from './watched-peer.ts'

/**
 * A list with up to so many items stays in memory whole once all of it has been read, even if only
 * windows of it are watched.
 */
export const smallListMax = 1024
/** A page with more items is applied in a task of its own. */
const smallPageMax = 64
/**
 * The pause before a failed read is made again, and between two looks at a peer that is cut off.
 */
const retryMs = 1000

export interface FollowerDependencies extends SourceDependencies {
  readonly mismatches: Mismatches
  readonly wantsAll: () => boolean
}

/**
 * - `whole list`: for a list that is wanted whole, or is small. Its items and the cursor are stored
 *   with each page, so a download goes on where it stopped, and after a reload only the changes
 *   travel. The owner's checksum shows whether the copy here is right.
 * - `windows`: only the windows are in memory. The feed begins now, ranges are read to fill the
 *   windows, and changes of other items are passed over. No checksum covers a part of a list, so
 *   the windows are read again whenever the feed has lost its owner.
 */
type Scope = 'whole list' | 'windows'

/**
 * - `opening`: no owner has answered. No window is filled yet, because a change between that read
 *   and the start of the feed would be missed.
 * - `behind`: an owner has answered, but the copy here is not known to be current.
 * - `live`: the feed has caught up.
 */
type FeedState = 'opening' | 'behind' | 'live'

/** A range read that fills a window, while the feed goes on. */
interface Fill {
  readonly span: Span
  /** The items that the read has brought. */
  readonly fromRead: Set<string>
  /** The items that the feed has brought meanwhile. For these the feed counts, and not the read. */
  readonly fromFeed: Set<string>
}

/** One feed, from its start until it is ended. */
interface FeedSession {
  readonly ended: AbortController
  readonly feed: ListFeed
  state: FeedState
  /** The owner of the last page, if that page named one. Always `undefined` while `opening`. */
  owner: PeerId | undefined
  /**
   * The names of the items in memory that the running reset has not reached yet, in descending
   * order. It is `undefined` outside a reset.
   */
  awaitingReset: string[] | undefined
}

export class ListFollower implements ListSource {
  readonly watched: WatchedList
  /**
   * True if the feed's owner has never received the list from its earlier owners, and so may lack
   * any item (`#updateOrphaned`).
   */
  isOrphaned = false
  readonly #dependencies: FollowerDependencies
  readonly #wholeList: Span
  readonly #changeFlag = new ChangeFlag()
  readonly #checksums: ChecksumCheck
  readonly #outboxReport: OutboxReport
  #scope: Scope = 'windows'
  #session: FeedSession | undefined
  /** The position after the last page that was applied. It outlasts a session. */
  #cursor: Uint8Array | undefined
  /** True while no item of the list has been evicted or damaged. Only then is the cursor stored. */
  #isDiskIntact: () => boolean
  /** The read under way. It belongs to the present session, and is dropped with it. */
  #activeFill: Fill | undefined
  /** True while `#fillAll` runs, also between its reads, so that only one such loop runs. */
  #hasFillLoop = false
  /** True from the first page of a reset that has several, until the feed has caught up. */
  #isResetUnfinished = false
  /**
   * The spans that were followed when the feed was lost while a window was being filled. They are
   * followed again once the next feed has caught up from the cursor. Otherwise each lost feed would
   * begin the reads anew, and on a bad link a window that needs many reads would never become full.
   * Always empty in the scope `whole list`.
   */
  #interruptedSpans: readonly Span[] = []

  constructor(dependencies: FollowerDependencies) {
    this.#dependencies = dependencies
    this.watched = dependencies.watched
    this.#wholeList = spanOf({ list: dependencies.watched.list })
    this.#isDiskIntact = this.#newDiskCheck()
    this.#checksums = new ChecksumCheck({
      peer: dependencies.peer,
      localChecksum: () => (this.followsWholeList ? this.watched.items.checksum : undefined),
      reset: () => this.#session?.feed.reset()
    })
    this.#outboxReport = new OutboxReport(dependencies, this)
    this.watched.items.keepChecksum()
    dependencies.signal.addEventListener('abort', () => this.#endSession())
    this.#run().catch(dependencies.failed)
  }

  get followsWholeList(): boolean {
    return this.#scope === 'whole list'
  }

  get isLive(): boolean {
    return this.#session?.state === 'live'
  }

  get isFilling(): boolean {
    return this.#activeFill !== undefined
  }

  get isDownloading(): boolean {
    return this.isFilling || this.#session?.awaitingReset !== undefined
  }

  /**
   * The spans that an unfinished download has brought so far. It is empty if no download is
   * unfinished.
   */
  get downloaded(): readonly Span[] {
    if (this.followsWholeList) return this.#isResetUnfinished ? [this.#wholeList] : []
    if (this.#interruptedSpans.length > 0) return this.#interruptedSpans
    return this.#dependencies.missingSpan() === undefined ? [] : this.watched.followed
  }

  get hasLostCopies(): boolean {
    return this.followsWholeList && !this.#isDiskIntact()
  }

  isCurrent(name: string): boolean {
    return this.isLive && this.#isFollowed(name)
  }

  /**
   * Notes that a read has brought this item. Returns true if the read's record is to count as if
   * the feed had brought it, so that it is no mismatch. That is so if the item lies in the span
   * that is being filled, unless the feed itself has brought the item since that read began.
   */
  isFilledBy(name: string): boolean {
    this.#activeFill?.fromRead.add(name)
    return (
      this.#activeFill !== undefined &&
      isIn(this.#activeFill.span, name) &&
      !this.#activeFill.fromFeed.has(name)
    )
  }

  fillWindows(): void {
    if (this.followsWholeList || this.#session === undefined) return
    if (this.#dependencies.wantsAll()) this.#endSession()
    else if (!this.#hasFillLoop) this.#fillAll().catch(this.#dependencies.failed)
  }

  trimmed(): void {
    const wasWhole = this.followsWholeList
    this.#scope = 'windows'
    this.#interruptedSpans = []
    this.#checksums.clear()
    if (wasWhole && !this.isLive) this.#endSession()
    this.#dependencies.changed()
  }

  connectionChanged(): void {
    if (this.#isCutOff()) this.#endSession()
    else if (this.#session === undefined) this.#changeFlag.set()
  }

  beginAgain(): void {
    this.#cursor = undefined
    this.#endSession()
    this.#isDiskIntact = this.#newDiskCheck()
  }

  /** Opens one feed after another until the watch ends, and waits while this peer is cut off. */
  async #run(): Promise<void> {
    const { peer, watched, signal, loaded, wantsAll } = this.#dependencies
    await peer.view.cache.load()
    // A small list that an earlier run has downloaded to its end is followed whole from the start.
    const cursor = peer.view.cache.cursor(watched.list)
    const wasDownloaded = cursor !== undefined && this.#resetPositionOf(cursor) === undefined
    if (wasDownloaded && peer.view.cache.items(watched.list).size <= smallListMax)
      await this.#loadWholeList()
    while (!signal.aborted) {
      this.#changeFlag.clear()
      await loaded()
      if (this.#scope === 'windows' && wantsAll()) await this.#loadWholeList()
      if (!this.#isCutOff()) await this.#runSession()
      else {
        await this.#changeFlag.waitAtMost(peer.run.clock, retryMs)
        if (watched.hasFailedToLoad)
          await watched.loadAgain(signal).then(this.#dependencies.changed)
      }
    }
  }

  async #loadWholeList(): Promise<void> {
    const { peer, watched, signal, loaded, changed } = this.#dependencies
    this.#isDiskIntact = this.#newDiskCheck()
    await loaded()
    if (!isCovered(watched.loaded, this.#wholeList))
      await watched.load({ span: this.#wholeList, count: Infinity, reverse: false }, signal)
    // Loading a damaged row deletes the stored cursor, so the cursor is read after the items.
    this.#cursor = watched.hasFailedToLoad ? undefined : peer.view.cache.cursor(watched.list)
    this.#scope = 'whole list'
    this.#interruptedSpans = []
    changed()
  }

  /** Runs one session: it opens a feed, and applies its pages until the session ends. */
  async #runSession(): Promise<void> {
    const { peer, watched, signal } = this.#dependencies
    if (signal.aborted) return
    const ended = new AbortController()
    const isFromNow = this.#scope === 'windows' && this.#interruptedSpans.length === 0
    const feed = followList(peer, watched.list, {
      cursor: isFromNow ? 'now' : this.#cursor,
      signal: ended.signal
    })
    // A cursor that names a last item lies inside a reset, which this session continues.
    const last = this.followsWholeList ? this.#resetPositionOf(this.#cursor) : undefined
    const awaitingReset = last && this.#namesAfter(this.#nameOf(last))
    const session: FeedSession = { ended, feed, state: 'opening', owner: undefined, awaitingReset }
    if (isFromNow) this.#isDiskIntact = this.#newDiskCheck()
    this.#session = session
    for await (const page of feed) {
      const hasLostOwner =
        session.state !== 'opening' && (page.owner !== session.owner || !isFromOwner(page))
      // If only windows are followed, the session ends at a reset, which would send the whole list.
      // It also ends when the feed loses its owner, because no checksum could show whether the
      // windows have missed a change. The next session reads the windows again.
      if (this.#scope === 'windows' && page.reset) this.#cursor = undefined
      if (this.#scope === 'windows' && (page.reset || hasLostOwner)) break
      // An unproven page may lack any item. So its items are added, but it removes none.
      const isUnproven = this.#isUnproven(page.owner)
      await this.#applyPage(
        session,
        isUnproven ? { ...page, reset: false, check: undefined } : page
      )
    }
    if (!ended.signal.aborted) this.#endSession()
  }

  /** Ends the present feed. The next one begins by itself. */
  #endSession(): void {
    this.#session?.ended.abort()
    const wasLive = this.isLive
    this.#session = undefined
    this.#activeFill = undefined
    // Without a cursor the next feed cannot catch up, so no span can be followed again.
    const hasCursor = this.#cursor !== undefined && this.#cursor.length > 0
    this.#interruptedSpans = !this.followsWholeList && hasCursor ? this.downloaded : []
    this.watched.followed = []
    this.#checksums.clear()
    if (wasLive) this.#livenessChanged()
    this.#changeFlag.set()
  }

  /** Applies one page of the feed: first its items, and then what it says of the feed's state. */
  async #applyPage(session: FeedSession, page: FeedPage): Promise<void> {
    const { peer, mismatches } = this.#dependencies
    if (page.reset) {
      session.awaitingReset = this.#namesAfter('')
      this.#isDiskIntact = this.#newDiskCheck()
    }
    const isInReset = session.awaitingReset !== undefined && this.#provesAbsence(page)
    // A page names its `last` item only if the reset has more pages.
    const endsReset = isInReset && page.last === undefined
    const isFromOwnReplica = page.owner === peer.run.protocol.peerId
    // A page from this peer's own replica was read and encoded in this same task of the event loop.
    // A large one is applied in the next task, so that the two together do not block the thread.
    if (isFromOwnReplica && page.items.length > smallPageMax) await pause(peer.run.clock, 0)
    const areInReplica = isFromOwnReplica
      ? page.items.map(() => true)
      : await peer.view.areInReplica(page.items)
    await inSlices(
      peer.run.clock,
      this.#applyItems(session, page, areInReplica, endsReset),
      session.ended.signal
    )
    // A reset lists no deleted items. So an item that is still a mismatch when the reset has got
    // past its key may have been deleted. Those items are read from a quorum, which brings their
    // tombstones.
    if (isInReset && session === this.#session)
      await mismatches.readFromQuorum(this.#lastNameOf(page))
    // The cache stores a cursor only when it has written all buffered items. If pages kept arriving
    // faster than the disk takes them, the cursor would never be stored.
    if (page.last !== undefined) await peer.view.cache.written()
    if (session === this.#session) this.#updateStateAfter(session, page, isInReset, endsReset)
  }

  /** Works out which spans are followed after a page, and whether the feed is live. */
  #updateStateAfter(
    session: FeedSession,
    page: FeedPage,
    isInReset: boolean,
    endsReset: boolean
  ): void {
    const isWhole = this.#bringsWholeList(page, endsReset)
    this.#followSpans(page, isWhole)
    if (isInReset || isWhole) this.#isResetUnfinished = !isWhole
    // A feed that has caught up becomes live only with proof that the copy here is right: the
    // checksums agree, or a reset has just listed everything.
    const agrees = this.#checksums.compare()
    const isCopyRight = this.isLive || agrees || endsReset
    this.#setLive(session, page.isCurrent && isCopyRight && !this.#isCutOff())
    if (isInReset || (isWhole && !this.isLive)) this.#dependencies.changed()
    this.#updateOrphaned(page)
    this.fillWindows()
  }

  /**
   * Tracks whether the list is orphaned, which means that its owner has never received it. Once the
   * owner has the list, its items may still take several pages to get here. So the flag stays set
   * until the feed has caught up.
   */
  #updateOrphaned(page: FeedPage): void {
    const isOrphaned = page.isOrphaned === true || (this.isOrphaned && !page.isCurrent)
    if (isOrphaned === this.isOrphaned) return
    this.isOrphaned = isOrphaned
    this.#dependencies.changed()
  }

  /** Updates the followed spans after a page. `isWhole` says that the whole list is here now. */
  #followSpans(page: FeedPage, isWhole: boolean): void {
    if (isWhole) this.watched.follow(this.#wholeList)
    // The feed has just caught up. While it was behind, a read of a new item may have cut a
    // complete span short (see `#spansKeptComplete`). No item of a followed span is missing now,
    // and following it again marks it as complete again.
    else if (page.isCurrent && !this.isLive)
      for (const span of this.watched.followed) this.watched.follow(span)
    this.#followInterrupted(page)
  }

  #followInterrupted({ isCurrent, check }: FeedPage): void {
    const hasCaughtUp = isCurrent || check !== undefined
    if (this.#interruptedSpans.length === 0 || !hasCaughtUp) return
    for (const span of this.#interruptedSpans) this.watched.follow(span)
    this.#interruptedSpans = []
    this.#markComplete(this.watched.followed)
  }

  /**
   * True if, once this page is applied, the device has the whole list as it was at one moment. The
   * end of a reset does not prove that by itself. A reset may be resumed days later, and its first
   * pages then lack what was added since. So the page must also be current, or have a checksum.
   */
  #bringsWholeList({ isCurrent, check }: FeedPage, endsReset: boolean): boolean {
    return (
      this.followsWholeList &&
      (isCurrent || check !== undefined) &&
      (this.isLive || endsReset || this.#checksums.agree())
    )
  }

  /**
   * Applies a page's items. The items and the page's cursor are usually stored in one task, and so
   * in one commit. A large page is spread over several tasks, and its cursor is then stored in the
   * last one.
   */
  *#applyItems(
    session: FeedSession,
    page: FeedPage,
    areInReplica: readonly boolean[],
    endsReset: boolean
  ): Generator<undefined> {
    const { peer, watched, belongsInMemory } = this.#dependencies
    const { view } = peer
    const spans = this.#spansKeptComplete(session, page, endsReset)
    const isUnproven = this.#isUnproven(page.owner)
    const stillComplete = isUnproven ? [] : spans
    for (const [index, { key, record }] of page.items.entries()) {
      if (index > 0) yield
      const name = toMapKey(key)
      const isNeeded = this.followsWholeList || belongsInMemory(name) || view.overlay.has(key)
      if (!isNeeded) continue
      const isInReplica = areInReplica[index] === true
      this.#activeFill?.fromFeed.add(name)
      view.recordArrival(key, record, isInReplica, stillComplete)
      // `true` says that the record is from the feed, and not from a read beside it.
      const confirmed = watched.items.applyAnswer(key, record, true)
      if (confirmed.siblings.length > 0 || view.cache.has(key))
        view.keep(key, confirmed, isInReplica && hasAll(record, confirmed))
      this.#dependencies.itemReceived(key, record, isUnproven)
      if (page.isCurrent) view.overlay.confirmed(key, record)
    }
    if (session.awaitingReset !== undefined && isFromOwner(page)) {
      yield* this.#removeMissingFromReset(page, session.awaitingReset)
      if (page.last === undefined) session.awaitingReset = undefined
    }
    if (isFromOwner(page)) recordAnswer(session, page.owner)
    this.#storeProgress(page, endsReset)
  }

  /**
   * Returns the spans that stay complete although this page, if it is proven, brings new items.
   *
   * Say that Ada's device has all messages of a chat up to 99, and then gets number 199 alone. It
   * may have missed those in between, so the cache normally cuts a complete span short before a new
   * item. That is not needed where the feed brings every change in order, because it would have
   * brought messages 100 to 198 first.
   */
  #spansKeptComplete(session: FeedSession, page: FeedPage, endsReset: boolean): readonly Span[] {
    if (!this.followsWholeList) return this.watched.followed
    // A reset goes by key, so a page may bring a new item while older changes are still to come in
    // later pages. The list stays complete only outside a reset, or if one page is the whole reset.
    const isInOrderOfAge = session.awaitingReset === undefined || (page.reset && endsReset)
    return isInOrderOfAge ? [this.#wholeList] : []
  }

  /** Stores how far a page has brought the list. */
  #storeProgress(page: FeedPage, endsReset: boolean): void {
    this.#cursor = page.cursor
    this.#checksums.ownersChecksum = page.check
    if (this.#bringsWholeList(page, endsReset)) this.#markComplete([this.#wholeList])
    if (this.followsWholeList) this.#storeCursor()
    else if (page.items.length > 0 && !this.#isUnproven(page.owner))
      this.#markComplete(this.watched.followed)
  }

  /**
   * Takes the names that a page of a reset has got past out of `awaitingReset`, and removes those
   * items that the page lacks. An unproven page removes no item. Its names are taken out all the
   * same, because the next owner continues the reset after that page.
   */
  #removeMissingFromReset(page: FeedPage, awaitingReset: string[]): Generator<undefined> {
    const { items, owner } = page
    const end = this.#lastNameOf(page)
    const listed = new Set(items.map(({ key }) => toMapKey(key)))
    // The names are in descending order, so those up to `end` are the tail.
    const passed = awaitingReset.splice(awaitingReset.findLastIndex(name => name > end) + 1)
    return this.#removeUnlisted(this.#isUnproven(owner) ? [] : passed, name => listed.has(name))
  }

  /**
   * Removes the items that the owners did not list, although they listed the span. Those were
   * deleted.
   */
  *#removeUnlisted(
    names: readonly string[],
    isListed: (name: string) => boolean
  ): Generator<undefined> {
    const { peer, watched } = this.#dependencies
    for (const name of names) {
      const item = watched.items.all.get(name)
      if (item?.sourceRecord === undefined || isListed(name) || !hasValue(item.sourceRecord))
        continue
      // The item gets an empty record. `true` says that this counts as the feed's answer, and
      // `false` that this peer's replica does not have that record.
      peer.view.keep(item.key, watched.items.applyAnswer(item.key, emptyRecord, true), false)
      yield
    }
  }

  /** Records in the cache that it has every item of these spans. */
  #markComplete(spans: readonly Span[]): void {
    if (this.#dependencies.peer.run.protocol.isOrphaned(this.watched.list)) return
    for (const span of spans)
      if (this.#isDiskIntact())
        this.#dependencies.peer.view.cache.markComplete(this.watched.list, span)
  }

  #storeCursor(): void {
    const cursor = this.#isDiskIntact() && this.#cursor?.length !== 0 ? this.#cursor : undefined
    this.#dependencies.peer.view.cache.keepCursor(this.watched.list, cursor)
  }

  #setLive(session: FeedSession, isLive: boolean): void {
    if (isLive === this.isLive) return
    session.state = isLive ? 'live' : 'behind'
    this.#livenessChanged()
  }

  #livenessChanged(): void {
    this.#dependencies.changed()
    this.#outboxReport.restart()
  }

  /** Reads the spans that the windows lack, one after another, for as long as a feed is open. */
  async #fillAll(): Promise<void> {
    const { peer, signal } = this.#dependencies
    const reads = new WatchReads(peer, signal)
    const watchEnded = new ChangeFlag()
    this.#hasFillLoop = true
    signal.addEventListener('abort', watchEnded.set)
    while (this.#session !== undefined && this.#session.state !== 'opening') {
      if (this.followsWholeList || this.#interruptedSpans.length > 0) break
      const next = this.#dependencies.missingSpan()
      if (next === undefined) break
      const outcome = await this.#fillOnce(this.#session, reads, next)
      this.#dependencies.changed()
      if (outcome === 'unanswered') await watchEnded.waitAtMost(peer.run.clock, retryMs)
    }
    signal.removeEventListener('abort', watchEnded.set)
    this.#hasFillLoop = false
  }

  /**
   * Reads one missing span, and follows it from then on. The feed's owner must be among those who
   * reply. Say that Ben's write has reached only that owner, and its feed has brought the write
   * while the span was not followed, so it was passed over. A read of the other owners would lack
   * the write, and the feed would not bring it again.
   */
  async #fillOnce(
    session: FeedSession,
    reads: WatchReads,
    { span, count, reverse }: MissingSpan
  ): Promise<'read' | 'unanswered' | 'session ended'> {
    const { peer, watched } = this.#dependencies
    const range = {
      ...boundsOf(watched.list, span),
      limit: Math.min(count, rangeRowsMax - 1),
      reverse
    }
    const fill: Fill = { span, fromRead: new Set(), fromFeed: new Set() }
    this.#activeFill = fill
    const isEnough = including(session.owner)
    // If the feed is not live, its owner may be cut off from the others. That owner's reply alone
    // is then enough, or the user would see nothing.
    const needsQuorum = this.isLive || this.#isUnproven(session.owner)
    const found = await reads.range(range, needsQuorum ? peer.run.options.r : 1, isEnough)
    const isRead = found?.from === 'owners' && isEnough(found.replied)
    const readSpan = pageSpan(range, found?.next)
    const isListed = (name: string): boolean => fill.fromRead.has(name) || fill.fromFeed.has(name)
    const names = [...watched.items.all.keys()].filter(name => isIn(readSpan, name))
    if (isRead)
      await inSlices(peer.run.clock, this.#removeUnlisted(names, isListed), session.ended.signal)
    if (fill !== this.#activeFill) return 'session ended'
    this.#activeFill = undefined
    if (!isRead) return 'unanswered'
    watched.follow(readSpan)
    this.#markComplete(watched.followed)
    // The windows have come to cover the whole list, so it can have a stored cursor and a checksum.
    if (session.owner !== undefined && isCovered(watched.followed, this.#wholeList)) {
      this.#scope = 'whole list'
      this.#storeCursor()
      this.#checksums.compare()
    }
    return 'read'
  }

  /** The names of the items in memory that follow a name, last first. */
  #namesAfter(after: string): string[] {
    return [...this.watched.items.all.keys()]
      .filter(name => name > after)
      .sort()
      .reverse()
  }

  /** The last name that a page of a reset covers. */
  #lastNameOf({ last }: FeedPage): string {
    return last === undefined ? this.#wholeList.before : this.#nameOf(last)
  }

  #nameOf(item: Uint8Array): string {
    return toMapKey(itemKey(this.watched.list, item))
  }

  /** The last item that an unfinished reset has listed, if the cursor lies inside a reset. */
  #resetPositionOf(cursor: Uint8Array | undefined): Uint8Array | undefined {
    return cursor && decodePosition(listPrefix(this.watched.list), cursor).last
  }

  /**
   * Returns a check that the cache has lost no item of the list since this call, and that the
   * storage has not been replaced.
   */
  #newDiskCheck(): () => boolean {
    const { view } = this.#dependencies.peer
    const isIntact = view.cache.guard(this.watched.list)
    return () => view === this.#dependencies.peer.view && isIntact()
  }

  #isFollowed(name: string): boolean {
    return this.watched.followed.some(span => isIn(span, name))
  }

  #isUnproven(owner: PeerId | undefined): boolean {
    return (
      owner !== undefined &&
      this.#dependencies.peer.run.protocol.isUnproven(this.#anyItem(), [owner])
    )
  }

  /** True if an item that a reset passes without listing it was deleted. */
  #provesAbsence(page: FeedPage): boolean {
    return isFromOwner(page) && !this.#isUnproven(page.owner)
  }

  #isCutOff(): boolean {
    return isCutOff(this.#dependencies.peer, this.#anyItem())
  }

  /** A made-up key in the list, for questions whose answer is the same for all its items. */
  #anyItem(): Uint8Array {
    return itemKey(this.watched.list, Uint8Array.of(0))
  }
}

function recordAnswer(session: FeedSession, owner: PeerId | undefined): void {
  session.owner = owner
  if (session.state === 'opening') session.state = 'behind'
}

/** False for a page that only says that no owner answers. */
function isFromOwner({ owner, isCurrent, items, reset }: FeedPage): boolean {
  return owner !== undefined || isCurrent || reset || items.length > 0
}
