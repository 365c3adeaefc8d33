/**
 * Serves a list's change feed at one of its owners: one *page* of items for each `follow-list`
 * request of a reader (`follower.ts`). The request's `task` is one of:
 *
 * - `resume`: send the items that have changed since the reader's *cursor*.
 * - `read`: send the next part of the whole list. That is a *reset*, for a reader that cannot
 * resume.
 * - `compare`: tell another owner whether this one is ahead of it, without items.
 * - `end`: end the reader's *lease*, which subscribes it to pushed pages (`live-pages.ts`).
 *
 * A list's hash, the field `sum`, is the sum of its items' hashes (`list-sums.ts`). A cursor has a
 * few states that the reader's list has been in, each as such a hash and a time (`atMs`). The owner
 * keeps a change log, whose rows say what each change has added to the hash.
 *
 * To resume a reader, the owner walks that log backwards and subtracts each change from its present
 * hash, until it meets a state of the cursor. Both the hash and the time must match (`#findStart`).
 * The reader then lacks only the changes that the walk has passed, so the owner sends the present
 * records of those items. A cursor has no position in a particular log, so any owner can resume it.
 *
 * A *hole* is a change of the list that the log lacks. For example, the owner does not log that it
 * has dropped a damaged copy, because readers would take that for a delete. The walk cannot
 * subtract such a change, so a reader from before the hole finds no match, and gets a reset.
 */
import { concatBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import {
  feedItemsMax,
  feedPageBytes,
  feedPlacesMax,
  feedRequestsMax,
  feedResetPagesMax,
  rangeScansMax,
  scanPageBytes
} from '../../core/limits.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import { emptyRecord, isDeleted, valueBytes } from '../../core/versions/record.ts'
import type { Gate } from '../access/gate.ts'
import type { Rights } from '../access/rights.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { rowKey } from '../machine/storage-layout.ts'
import { all, Semaphore, spawn, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { partitionOfList } from '../partition/routing.ts'
import type { Replica } from '../replica/replica.ts'
import type { KeyCopy, ListState, MessageOf, ReplicaStatus } from '../wire/messages.ts'
import { noListPage } from '../wire/refusals.ts'
import type { Cursor } from './cursor.ts'
import { FeedOwners, type FeedOwnersDependencies } from './feed-owners.ts'
import type { ListLog, ListLogs } from './list-logs.ts'
import { subtractHash, addHash } from './list-sums.ts'
import { copiesIn, isLastPage, type ListTally } from './list-tally.ts'
import type { LivePages } from './live-pages.ts'
import { changeKey, changeOf, changesPrefix } from './log-rows.ts'
import { bytesOfItem } from './page-items.ts'
import { noItems, packItems, packItemsAt, pagesStayHere } from './page-packer.ts'
import { mayLag, servesFeed, type ReadinessDependencies } from './readiness.ts'
import type { Lineage } from '../serverless/lineage.ts'

/** Larger replies take the *bulk lane*, which is the send queue for background traffic. */
const requestLaneBytesMax = 64 * 1024
/**
 * Most readers are only a few changes behind. So the first scan of the log reads only this many
 * rows, and only this many items are loaded at a time.
 */
const smallBatchRows = 32
/**
 * Each record lists the writes that it has superseded. Most pages leave that list out, but a
 * `resume` page keeps this many of them, because its reader skips the records in between. Say that
 * Ada's write was stored but never acknowledged to her, and Ben has replaced it since. Ada can tell
 * that her write has arrived only if his record names it.
 */
const skippedWritesMax = 8
/** For so long after a restart, an owner may still lack writes that others keep for it. */
const freshStartMs = 30_000

/** A state of the list, and the number of the last change in it. */
interface LogPosition extends ListState {
  readonly number: number
}

type Request = MessageOf<'follow-list'>
type Answer = Partial<Omit<MessageOf<'list-page'>, 'type' | 'id'>>

/**
 * The items of a page, and how far they bring a reader: to `position` in the log. If a reset has
 * more pages to come, `last` is the item after which the next page begins.
 */
interface PageContent {
  /** The items, compressed (`page-packer.ts`). */
  readonly items: Uint8Array
  readonly position: LogPosition
  readonly last?: Uint8Array | undefined
}

type ResetPage = Omit<PageContent, 'position'>

/**
 * A page of a reset, and how far its list had got when the page was begun. The list's *tally* has
 * its running hashes, and counts its `changes`.
 */
interface CachedPage {
  readonly page: ResetPage
  readonly tally: ListTally | undefined
  readonly changes: number | undefined
}

export interface FeedServerDependencies
  extends ReadinessDependencies, Omit<FeedOwnersDependencies, 'gate'> {
  readonly lineage: Lineage
  readonly logs: ListLogs
  readonly livePages: LivePages
  readonly replica: Replica
  readonly time: ClusterTime
  readonly gate: Gate
  readonly rights: Rights
}

export class FeedServer extends Machine<FeedServerDependencies> {
  /** The open requests, counted by the peer that sent them. */
  readonly #requestsByPeer = new FairShare<PeerId>()
  /**
   * Limits how many pages are read at once. Each page is held in memory while it is made, and many
   * readers must not starve the peer's other requests.
   */
  readonly #reads = new Semaphore(rangeScansMax)
  /**
   * Where recent pages ended, by list and hash. Without this, each page of a long catch-up would
   * walk back through the log again.
   */
  readonly #pageEnds = new RecentMap<string, LogPosition>(feedPlacesMax)
  /**
   * Caches the pages of resets, which send a whole list, by the list and the item that they begin
   * after.
   */
  readonly #resetPages = new RecentMap<string, CachedPage>(feedResetPagesMax)

  /** The lists for which `#compareOnce` has asked another owner since this peer's restart. */
  readonly #compared = new WeakSet<ListLog>()
  #startedMs = Number.NEGATIVE_INFINITY

  /**
   * Notes the time of a restart, for `#compareOnce`. `hasRunBefore` is false for a new peer. It
   * needs no such comparison, because it serves no feed until it has been given its copies.
   */
  start(hasRunBefore: boolean): void {
    if (hasRunBefore) this.#startedMs = this.nowMs
  }

  follow(from: PeerId, request: Request): void {
    if (request.task === 'end') return this.dependencies.livePages.release(request.list, from)
    const { routing, lineage } = this.dependencies
    // A partition is *orphaned* if its earlier owners vanished before they handed it over, so the
    // list here may be incomplete. That is checked before and after the read: the missing data may
    // arrive while the page is read, and the page would still lack it.
    const partition = partitionOfList(routing.ring(), request.list)
    const wasOrphaned = lineage.isOrphaned(partition)
    const reply = (answer: Answer): void => {
      const page = {
        type: 'list-page',
        id: request.id,
        status: 'ok',
        ...noListPage,
        ...answer,
        isOrphaned: wasOrphaned || lineage.isOrphaned(partition)
      } as const
      this.io.send(from, page, page.items.length > requestLaneBytesMax ? 'bulk' : 'request')
    }
    if (!this.#requestsByPeer.hasCapacity(from, feedRequestsMax))
      return reply({ status: 'overloaded' })
    this.#requestsByPeer.take(from, 1)
    spawn(this.#answer(from, request), answer => {
      this.#requestsByPeer.giveBack(from, 1)
      reply(typeof answer === 'string' ? { status: answer } : answer)
    })
  }

  /**
   * Makes one page: it fixes the list's `present` position, finds the reader's `start` in the log,
   * and reads the items between the two.
   */
  *#answer(from: PeerId, request: Request): Task<Answer | ReplicaStatus> {
    const { routing, logs, livePages, time, rights } = this.dependencies
    const partition = partitionOfList(routing.ring(), request.list)
    if (!servesFeed(this.dependencies, partition)) return 'not-owner'
    const log = yield* logs.open(request.list)
    const tally = log?.tally
    if (log === undefined || tally === undefined) return 'failed'
    yield* this.#compareOnce(log, tally.sum, request)
    // The position, the checksum and the lease are taken in one step. So the page ends at the last
    // durable change, and live pages go on from exactly there.
    const present: LogPosition = {
      sum: tally.sum,
      atMs: time.at(this.io.now),
      number: logs.durable
    }
    // `check` is a checksum of the list's visible values, by which the reader verifies its result.
    const { check } = tally
    // The version 0 tells the reader that it has no lease, and so gets no live pages.
    const version = request.task === 'compare' ? 0 : livePages.lease(log, from)
    // `start` is `'unknown'` if this owner has had none of the cursor's states.
    const start =
      request.cursor.length === 0 ? present : yield* this.#findStart(log, present, request.cursor)
    const content =
      typeof start === 'string' ? start : yield* this.#readPage(log, request, start, present)
    // The ring and the reader's rights may have changed while the page was read.
    if (!servesFeed(this.dependencies, partition)) return 'not-owner'
    if (!rights.mayList(from, log.prefix)) return 'forbidden'
    // The list's running hashes (its *tally*) are dropped when a row turns out to be damaged. If
    // that happened during the read, the hash above includes an item that the page lacks.
    if (content === 'failed' || log.tally !== tally) return 'failed'
    const lagStatus = { mayLag: mayLag(this.dependencies, log) }
    // An answer without a `state` tells the reader that it cannot resume, and needs a reset.
    if (typeof start === 'string' || content === 'unknown') return lagStatus
    const { position, items, last } = content
    const reachesPresent = last === undefined && position.number === present.number
    // `position.sum` is the hash at `start` plus the logged changes since. If the page reaches the
    // end of the log, and that hash still differs from the list's, the page has passed a hole. The
    // reader is then not told that it has caught up.
    const isEnd = reachesPresent && position.sum === present.sum
    // `#pageEnds` lets a reader's next request skip the walk through the log. But only that walk
    // checks that no hole lies between the reader's state and the present. So after the last page,
    // the position at which the page began is forgotten. If the reader asks from there again, the
    // walk runs, and a hole leads to a reset.
    if (reachesPresent) this.#pageEnds.take(pageEndKey(log, start.sum))
    else this.#pageEnds.set(pageEndKey(log, position.sum), position)
    const state = { sum: position.sum, atMs: isEnd ? present.atMs : position.atMs }
    return {
      ...lagStatus,
      from: start.sum,
      state,
      items,
      last,
      ...(isEnd && { isEnd, version, check })
    }
  }

  /**
   * After a restart, asks another owner whether this owner lags behind it, once for each list. The
   * writes that this owner missed while it was down may still be on their way here. A reader must
   * not be told that it has caught up before they have arrived.
   */
  *#compareOnce(log: ListLog, sum: number, { task }: Request): Task {
    const hasJustRestarted = this.nowMs < this.#startedMs + freshStartMs
    if (task === 'compare' || !hasJustRestarted || this.#compared.has(log)) return
    const { routing, time } = this.dependencies
    const owners = new FeedOwners(this.dependencies, log.prefix)
    const other = owners.inOrder().find(peer => peer !== routing.self)
    if (other === undefined) return
    this.#compared.add(log)
    const answer = yield* owners.ask(other, {
      task: 'compare',
      cursor: [{ sum, atMs: time.at(this.io.now) }],
      after: undefined
    })
    // The other owner is ahead if it has had this owner's state, and more changes since.
    if (answer?.state !== undefined && !answer.isEnd)
      log.lag = { sum, behind: other, untilMs: this.nowMs + freshStartMs }
  }

  /**
   * Reads a page's items. A page of a reset lists present items, and leaves the reader's position
   * at `start`. A `resume` page has the changes since `start`, and moves that position on.
   */
  *#readPage(
    log: ListLog,
    { task, after }: Request,
    start: LogPosition,
    present: LogPosition
  ): Task<PageContent | 'failed'> {
    if (task === 'read') return yield* this.#reads.run(this.#resetPage(log, after, start))
    if (task === 'compare' || start.number === present.number)
      return { items: noItems, position: start }
    return yield* this.#reads.run(this.#changesAfter(log, start, present))
  }

  /** The latest log position at which this owner had a state of the cursor. */
  *#findStart(
    log: ListLog,
    present: LogPosition,
    cursor: Cursor
  ): Task<LogPosition | 'unknown' | 'failed'> {
    const { logs, time } = this.dependencies
    // Equal hashes are not enough, because a list can return to an earlier hash. Say that Ada's
    // cursor has the hash H. An item is created, and she gets it, but crashes before she saves the
    // new cursor. The item is deleted, and its tombstone is reaped, so the list's hash is H again.
    // Were that a match, she would keep the item for ever. The times tell the two states apart: a
    // tombstone is kept for a whole grace period, so the second H is at least that much later than
    // the first. Therefore a state of this owner matches only if its time is at most half a grace
    // period after the time in the cursor.
    const isMatch = ({ sum, atMs }: ListState): boolean =>
      cursor.some(state => state.sum === sum && atMs <= state.atMs + time.graceMs / 2)
    if (isMatch(present)) return present
    const pageEnd = this.#pageEnds.get(pageEndKey(log, cursor[0]?.sum))
    const canResumeAtPageEnd =
      pageEnd !== undefined &&
      isMatch(pageEnd) &&
      pageEnd.atMs >= logs.sinceMs(log) &&
      pageEnd.number < present.number
    if (canResumeAtPageEnd) return pageEnd
    return yield* this.#walkBack(log, present, isMatch)
  }

  /** Undoes the log's changes on the present hash, newest first, until a state matches. */
  *#walkBack(
    log: ListLog,
    present: LogPosition,
    isMatch: (state: ListState) => boolean
  ): Task<LogPosition | 'unknown' | 'failed'> {
    const { logs } = this.dependencies
    let { sum, number } = present
    for (let limit = smallBatchRows; ; limit = feedItemsMax) {
      const page = {
        prefix: changesPrefix(log.prefix),
        before: changeKey(log.prefix, number + 1),
        isBackwards: true,
        limit
      }
      const rows: readonly ScannedRow[] | undefined = yield* this.#reads.run(this.io.scan(page))
      if (rows === undefined) return 'failed'
      const sinceMs = logs.sinceMs(log)
      for (const change of rows.map(changeOf)) {
        const position = { sum, number, atMs: Math.max(change.atMs, sinceMs) }
        if (isMatch(position)) return position
        sum = subtractHash(sum, change.added)
        number = change.number - 1
      }
      // At the start of the log, the last candidate is the state before its oldest change.
      if (rows.length < limit)
        return isMatch({ sum, atMs: sinceMs }) ? { sum, number, atMs: sinceMs } : 'unknown'
    }
  }

  /**
   * The present records of the items that the log names after `start`. Their changes are added to
   * the hash of `start`. If the log lacks a change, the result differs from the list's present
   * hash, and `#answer` notices that.
   */
  *#changesAfter(
    { prefix }: ListLog,
    start: LogPosition,
    present: LogPosition
  ): Task<PageContent | 'failed'> {
    const bounds = {
      after: changeKey(prefix, start.number),
      before: changeKey(prefix, present.number + 1)
    }
    const rows = yield* this.io.scan({
      prefix: changesPrefix(prefix),
      ...bounds,
      limit: feedItemsMax
    })
    if (rows === undefined) return 'failed'
    const changes = rows.map(changeOf)
    const loaded = new Map<string, KeyCopy>()
    // A change without an item is a reaped tombstone, which only changes the hash.
    const needsLoad = (item: Uint8Array): boolean => item.length > 0 && !loaded.has(toMapKey(item))
    const items = new Set<KeyCopy>()
    let position = start
    let bytes = 0
    for (const [index, { item, number, atMs, added }] of changes.entries()) {
      if (bytes >= feedPageBytes)
        return { items: packItems(prefix, [...items], skippedWritesMax), position }
      if (needsLoad(item)) {
        const batch = changes
          .slice(index, index + smallBatchRows)
          .filter(change => needsLoad(change.item))
        const areLoaded = yield* all(batch, change => this.#load(prefix, change.item, loaded))
        if (areLoaded.includes(false)) return 'failed'
      }
      const copy = loaded.get(toMapKey(item))
      if (copy !== undefined && !items.has(copy)) {
        bytes += bytesOfItem(copy, skippedWritesMax)
        items.add(copy)
      }
      position = {
        sum: addHash(position.sum, added),
        number,
        // The position's time never runs backwards, and a change is dated no later than `present`.
        atMs: Math.max(Math.min(atMs, present.atMs), position.atMs)
      }
    }
    return {
      items: packItems(prefix, [...items], skippedWritesMax),
      position: rows.length < feedItemsMax ? { ...position, number: present.number } : position
    }
  }

  *#load(prefix: Uint8Array, item: Uint8Array, loaded: Map<string, KeyCopy>): Task<boolean> {
    const key = concatBytes(prefix, item)
    const row = yield* this.dependencies.replica.load(key)
    if (row !== 'failed')
      loaded.set(toMapKey(item), withoutLargeValues({ key, record: row?.record ?? emptyRecord }))
    return row !== 'failed'
  }

  /**
   * Returns a page of the whole list. Readers that come together get the same cached bytes, for as
   * long as the list stays as it is.
   */
  *#resetPage(
    log: ListLog,
    after: Uint8Array | undefined,
    position: LogPosition
  ): Task<PageContent | 'failed'> {
    const { tally } = log
    const name = `${log.name}/${after === undefined ? '' : toMapKey(after)}`
    const changes = tally?.changes
    const known = this.#resetPages.get(name)
    if (known !== undefined && known.tally === tally && known.changes === changes)
      return { ...known.page, position }
    const page = yield* this.#itemsAfter(log, after)
    if (page === 'failed') return page
    this.#resetPages.set(name, { page, tally, changes })
    return { ...page, position }
  }

  /**
   * A page of a reset. It has no tombstones: a list that is used as a log has far more of those
   * than items.
   */
  *#itemsAfter({ prefix }: ListLog, item: Uint8Array | undefined): Task<ResetPage | 'failed'> {
    const after = rowKey(item === undefined ? prefix : concatBytes(prefix, item))
    // A tab that follows its own replica gets pages of half the size. It reads, packs and unpacks
    // each in one task, which should be short, and a further page costs it no round trip.
    const limit = pagesStayHere(this.dependencies.routing) ? feedItemsMax / 2 : feedItemsMax
    const rows = yield* this.io.scan({
      prefix: rowKey(prefix),
      after,
      limit,
      bytesMax: scanPageBytes
    })
    if (rows === undefined) return 'failed'
    const items: KeyCopy[] = []
    const packed = (): Uint8Array => packItemsAt(this.dependencies.routing, prefix, items)
    let bytes = 0
    for (const row of rows) {
      for (const copy of copiesIn([row]).filter(({ record }) => !isDeleted(record))) {
        items.push(withoutLargeValues(copy))
        bytes += bytesOfItem(copy)
      }
      // The page stops here if it is full, or if the scan has ended before the list.
      const isLastRow = row === rows.at(-1)
      const stopsEarly = isLastRow
        ? !isLastPage(rows, limit, scanPageBytes)
        : bytes >= feedPageBytes
      if (stopsEarly) return { items: packed(), last: row.key.slice(1 + prefix.length) }
    }
    return { items: packed() }
  }
}

function pageEndKey(log: ListLog, sum: number | undefined): string {
  return `${log.name}/${sum}`
}

/**
 * An item that is larger than a page is sent without its values. The reader fetches those values in
 * a separate request.
 */
function withoutLargeValues(copy: KeyCopy): KeyCopy {
  return valueBytes(copy.record) > feedPageBytes
    ? { key: copy.key, record: sizesOnly(copy.record) }
    : copy
}
