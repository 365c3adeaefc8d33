/**
 * Keeps a reader up to date with one list, by consuming the list's change feed from one of its
 * owners, and switching to another when that one fails. It runs on the reader's peer. (This
 * *follower* has nothing to do with the leader and followers among a site's tabs.) `#run` repeats
 * three steps:
 *
 * 1. `#askOwners` asks the list's owners for a *page* of changed items, and chooses one owner.
 * 2. `#applyAnswer` hands that page to the *reader*, which is the store's code that watches the
 * list. The follower goes on only when the reader has dealt with the page.
 * 3. Once the reader has caught up, `#listen` hands out the *live pages* that the owner pushes. It
 * returns when the owner fails, a page was missed, or the subscription (the *lease*) is due for
 * renewal.
 *
 * The *cursor* names states that the reader's copy of the list has been in, newest first, by their
 * hashes (the field `sum`, see `cursor.ts`). It is not tied to one owner: an owner that finds one
 * of those hashes in its own history *resumes* from that state, and sends what has changed since.
 * If no owner can resume, the reader gets the whole list again, which is a *reset*.
 *
 * An owner numbers its changes of the list by `version`. Each live page says which version it
 * follows, and so the follower notices a page that was lost.
 *
 * A reader is *current* while it has all changes and gets the new ones. An owner *may lag* if it
 * may have missed writes. An owner is *unproven* if it is this browser's own replica, which may be
 * stale without knowing.
 */
import { backoffMs } from '../../core/backoff.ts'
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { feedItemsMax, feedLeaseBytes, watchMsMax } from '../../core/limits.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import type { WholeRecord } from '../../core/versions/record.ts'
import { Machine, Timer } from '../machine/io.ts'
import { spawn, wait, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import type { KeyCopy, ListState, MessageOf } from '../wire/messages.ts'
import { advanced, type Cursor, type Position } from './cursor.ts'
import { FeedOwners, type FeedOwnersDependencies, type OwnersPage } from './feed-owners.ts'
import { bytesOfItem } from './page-items.ts'
import type { Orphans } from '../serverless/orphans.ts'

/** The `version` of an answer that comes without a lease. The reader then has to poll. */
const noLease = 0

const followMs = {
  /** Time until the lease is renewed. */
  renew: watchMsMax / 3,
  /**
   * How long an owner that is dialled on demand (a *distant* one) is given to connect, before the
   * next one is dialled.
   */
  dial: 2000,
  /**
   * How long a reader counts as current while it asks the owners again. It gets no live pages
   * meanwhile.
   */
  asking: 2000,
  /** Time until a reader without a lease asks again. */
  poll: 1000
} as const
/** The pauses after no owner has answered. */
const retryBackoff = { firstMs: 50, longestMs: 5000 } as const

/**
 * One page for the reader. `reset` marks the first page of the whole list. `check` is the owner's
 * checksum of the list's values, by which the reader can verify its copy. `isOrphaned` says that
 * the owners may never have received all of the list. `store/sync/feed/feed-page.ts` has more.
 */
export interface FollowedPage extends Position {
  readonly items: readonly { readonly key: Uint8Array; readonly record: WholeRecord }[]
  readonly reset: boolean
  readonly isCurrent: boolean
  readonly check: number | undefined
  readonly owner: PeerId | undefined
  readonly isOrphaned?: boolean
}

export interface Following {
  readonly prefix: Uint8Array
  readonly start: Position | 'now'
  /**
   * The name in the events `watched-changed`, which tell the reader to look at
   * {@link Follower.page}.
   */
  readonly name: string
  /** True when a read of the list needs no second owner. */
  isOneOwnerEnough(): boolean
}

/**
 * The live pages that the reader has not had yet, merged into one. Without a state, it only says
 * that the reader must ask again.
 */
export interface LivePage extends Pick<MessageOf<'list-changed'>, 'version' | 'state' | 'check'> {
  /** It has the changes after this version. */
  readonly after: number
  readonly items: readonly KeyCopy[]
}

export interface FollowerDependencies extends FeedOwnersDependencies {
  readonly time: ClusterTime
  readonly orphans: Orphans
}

export class Follower extends Machine<FollowerDependencies> {
  readonly following: Following
  /** The page that waits for the reader, until {@link proceed}. */
  page: FollowedPage | undefined
  /** The owner that is asked, or listened to. */
  owner: PeerId | undefined
  readonly #owners: FeedOwners
  readonly #timer = new Timer(this.io, () => this.#resumeAt('notification'))
  /** Tells the reader that it is no longer current, if asking the owners takes too long. */
  readonly #staleTimer = new Timer(this.io, () => this.#reportNotCurrent())
  /** The owner that sent the last page, if that page told the reader that it is current. */
  #currentOwner: PeerId | undefined
  #cursor: Cursor
  /** True until the first page of a reader that wants only later changes, and not the list. */
  #isFromNow: boolean
  /** During a reset, the last item that the reader has got. The next page begins after it. */
  #lastResetItem: Uint8Array | undefined
  /** The owner to ask first. */
  #preferred: PeerId | undefined
  #pendingLivePage: LivePage | undefined
  /**
   * True once the connection to the followed owner has ended, so that the owners are asked again.
   */
  #mustAsk = false
  /** Remembers a call of `wake` that came while the task was not waiting for one. */
  #isNotified = false
  #hasEnded = false
  /**
   * How to continue the waiting task, and whether it waits for a notification or for the reader.
   */
  #resume: { readonly at: 'notification' | 'page'; readonly run: () => void } | undefined

  constructor(dependencies: FollowerDependencies, following: Following) {
    super(dependencies)
    this.following = following
    this.#owners = new FeedOwners(dependencies, following.prefix)
    const { start } = following
    this.#isFromNow = start === 'now'
    this.#cursor = start === 'now' ? [] : start.cursor
    this.#lastResetItem = start === 'now' ? undefined : start.last
  }

  start(): void {
    spawn(this.#run(), undefined, () => this.#hasEnded)
  }

  end(): void {
    this.#hasEnded = true
    this.#timer.stop()
    this.#staleTimer.stop()
  }

  /** The reader has dealt with the page. */
  proceed(): void {
    this.page = undefined
    this.#resumeAt('page')
  }

  /** Something has happened that may change which owner to follow. */
  wake(): void {
    this.#isNotified = true
    this.#resumeAt('notification')
  }

  /** Call when a connection ends. If it led to the followed owner, the lease has ended with it. */
  disconnected(peer: PeerId): void {
    if (peer !== this.owner) return
    this.#mustAsk = true
    this.wake()
  }

  /** Takes a live page of the followed owner. */
  pushed(page: LivePage): void {
    const earlier = this.#pendingLivePage
    if (earlier !== undefined && page.version <= earlier.version) return
    const followsEarlier =
      earlier?.state !== undefined && page.state !== undefined && page.after === earlier.version
    this.#pendingLivePage = followsEarlier ? mergeLivePages(earlier, page) : page
    this.#resumeAt('notification')
  }

  *#run(): Task {
    for (let failures = 0; ;) {
      this.#mustAsk = false
      if (this.#currentOwner !== undefined) this.#staleTimer.after(followMs.asking)
      let answer = yield* this.#askOwners()
      this.#staleTimer.stop()
      if (answer === undefined) {
        // No owner has given a usable answer. The empty page tells the reader that it is not
        // current, and the owners are asked again after a pause.
        this.owner = undefined
        yield* this.#deliver({})
        const retryAtMs = this.nowMs + backoffMs(++failures, retryBackoff)
        const wasNotified = yield* this.#untilNotified(retryAtMs)
        if (wasNotified) failures = 0
        continue
      }
      failures = 0
      this.dependencies.orphans.record(this.#owners.partition, answer.isOrphaned)
      // A browser, or an owner that may lag, is followed only until a better owner answers.
      const isReliable = !answer.mayLag && this.dependencies.routing.isDurable(answer.owner)
      this.#preferred = isReliable ? answer.owner : undefined
      const isCurrent = answer.isEnd && this.#isTrusted(answer)
      yield* this.#applyAnswer(answer, isCurrent)
      // The items are dropped before listening. A list may be quiet for long, and a server may have
      // 1,000 readers that would each keep a page in memory.
      answer = { ...answer, items: [] }
      if (answer.isEnd) yield* this.#listen(answer, isCurrent)
      else this.#preferred = answer.owner
    }
  }

  /**
   * Asks one owner after the other. The first owner that does not lag, and resumes from the
   * cursor's newest state, is followed. If there is none, the best of the other answers is taken.
   */
  *#askOwners(): Task<OwnersPage | undefined> {
    const imperfect: OwnersPage[] = []
    const newest = this.#cursor[0]?.sum
    const asked = new Set<PeerId>()
    const dialled = new Set<PeerId>()
    for (
      let owner = yield* this.#nextOwner(asked, dialled);
      owner !== undefined;
      owner = yield* this.#nextOwner(asked, dialled)
    ) {
      asked.add(owner)
      const answer = yield* this.#ask(owner, this.#cursor)
      if (this.#hasServerAppeared(owner, asked)) asked.delete(owner)
      else if (answer !== undefined) {
        if (resumesFrom(newest, answer) && !answer.mayLag) return answer
        imperfect.push(answer)
      }
    }
    return yield* this.#chooseAmong(imperfect, newest)
  }

  /**
   * True if `owner` is a browser, and a server that comes before it has connected while it was
   * being asked. Just after a start, a tab reaches no owner but its own stale replica, and asks
   * that. If a server connects meanwhile, `#askOwners` discards the replica's answer, and asks the
   * server first.
   */
  #hasServerAppeared(owner: PeerId, asked: ReadonlySet<PeerId>): boolean {
    const { routing } = this.dependencies
    const first = this.#owners
      .inOrder(this.#preferred)
      .find(peer => peer === owner || !asked.has(peer))
    return first !== undefined && routing.isDurable(first) && !routing.isDurable(owner)
  }

  /**
   * Chooses among owners that may lag, or lack the cursor's `newest` state. A reset is the last
   * resort, and is asked for with an empty cursor.
   */
  *#chooseAmong(
    answers: readonly OwnersPage[],
    newest: number | undefined
  ): Task<OwnersPage | undefined> {
    const hasNewest = (answer: OwnersPage): boolean => resumesFrom(newest, answer)
    // If all owners have answered and none knows the newest state, a disk was replaced or restored.
    // The reader may then show writes that the owners have lost. No log has a change that would
    // remove those, so it needs a reset.
    const isNewestStateLost =
      newest !== undefined &&
      this.#owners.areAll(answers.map(({ owner }) => owner)) &&
      !answers.some(hasNewest)
    // An owner that may have missed writes must not roll the reader back.
    const usable = answers.filter(answer => this.#isTrusted(answer) || hasNewest(answer))
    // An owner that does not lag is best. Among equals, one that can resume the cursor is better.
    const rank = ({ mayLag, state }: OwnersPage): number =>
      2 * Number(mayLag) + Number(state === undefined)
    const [best] = usable.sort((a, b) => rank(a) - rank(b))
    if (best === undefined) return undefined
    if (best.state === undefined || isNewestStateLost) return yield* this.#ask(best.owner, [])
    // The best answer can be used as it is only if its owner was the last one asked (`this.owner`).
    // The live pages of an earlier owner were ignored while the others were asked, so that owner is
    // asked again. If it now resumes from another state, the choice no longer holds, and `#run`
    // starts over.
    if (best.owner === this.owner) return best
    const again = yield* this.#ask(best.owner, this.#cursor)
    return again?.from === best.from || newest === undefined ? again : undefined
  }

  /**
   * Returns the next owner to ask. Distant owners are dialled only when no connected one is left.
   */
  *#nextOwner(asked: ReadonlySet<PeerId>, dialled: Set<PeerId>): Task<PeerId | undefined> {
    const connected = (): PeerId | undefined =>
      this.#owners.inOrder(this.#preferred).find(peer => !asked.has(peer))
    while (connected() === undefined) {
      const distant = this.#owners.dial(dialled)
      if (distant === undefined) return undefined
      dialled.add(distant)
      const untilMs = this.nowMs + followMs.dial
      // While the dial lasts, the reader is told that it is not current, and follows no owner.
      yield* this.#deliver({ owner: undefined })
      while (
        this.nowMs < untilMs &&
        this.#owners.isUnconnected(distant) &&
        connected() === undefined
      )
        yield* this.#untilNotified(untilMs)
    }
    return connected()
  }

  *#ask(owner: PeerId, cursor: Cursor): Task<OwnersPage | undefined> {
    this.owner = owner
    this.#pendingLivePage = undefined
    const after = cursor.length === 0 ? undefined : this.#lastResetItem
    const isReset = after !== undefined || (cursor.length === 0 && !this.#isFromNow)
    const answer = yield* this.#owners.ask(owner, {
      task: isReset ? 'read' : 'resume',
      cursor,
      after
    })
    if (answer === undefined || (cursor.length === 0 && answer.state === undefined))
      return undefined
    // An unproven owner's lease is ignored, so that the reader soon asks the other owners again.
    return this.#owners.isUnproven(owner) ? { ...answer, mayLag: true, version: noLease } : answer
  }

  /**
   * True if the owner has missed no write, or if the reader is content with any one proven owner.
   */
  #isTrusted({ mayLag, owner }: OwnersPage): boolean {
    return !mayLag || (this.following.isOneOwnerEnough() && !this.#owners.isUnproven(owner))
  }

  *#applyAnswer(
    { from, state, items, last, isReset, isEnd, check }: OwnersPage,
    isCurrent: boolean
  ): Task {
    if (state === undefined) return
    // The cursor is newest first, so an index above 0 means that the owner resumes from an older state.
    const resumedIndex = this.#cursor.findIndex(({ sum }) => sum === from)
    if (isReset) this.#cursor = []
    else if (resumedIndex > 0) {
      // This owner may send older versions of items than the reader has. So the reader first gets a
      // cursor without the newer states. If it resumed from one of those after a crash, no owner
      // would send those items again, and the older versions would stay.
      this.#cursor = this.#cursor.slice(resumedIndex)
      yield* this.#deliver({})
    }
    this.#isFromNow = false
    this.#lastResetItem = last
    this.#advanceCursor(state)
    yield* this.#deliver({ items, reset: isReset, isCurrent, check: isEnd ? check : undefined })
  }

  /**
   * Adds a state to the cursor. Each state has a date. If the list has not changed, that date is
   * renewed only after an eighth of the tombstones' grace period. Otherwise each renewal of the
   * lease would give the reader of a quiet list a new cursor to save.
   */
  #advanceCursor(state: ListState): void {
    const [newest] = this.#cursor
    if (newest?.sum !== state.sum || state.atMs - newest.atMs > this.dependencies.time.graceMs / 8)
      this.#cursor = advanced(this.#cursor, state)
  }

  /** Hands out the owner's live pages. It returns when the owners must be asked again. */
  *#listen(answer: OwnersPage, isCurrent: boolean): Task {
    const { owner, mayLag } = answer
    let { version } = answer
    const renewAtMs = this.nowMs + (version === noLease ? followMs.poll : followMs.renew)
    const owners = this.#owners.inOrder().join()
    const servers = this.#owners.connectedServers
    const shouldChooseAgain = (): boolean => {
      // This owner may lag, and was only the best that could be had. So the choice is made again
      // when the set of reachable owners changes, or when `#isTrusted` changes its verdict on the
      // owner.
      if (mayLag && this.#owners.inOrder().join() !== owners) return true
      if (mayLag && this.#isTrusted(answer) !== isCurrent) return true
      // A reader that follows a browser's replica chooses again when a server is back. The server
      // may have writes that the browser lacks, and hands them over in any order. Through the
      // browser, the reader could see a later write before an earlier one. So it asks the server
      // directly.
      return !this.dependencies.routing.isDurable(owner) && this.#owners.connectedServers > servers
    }
    while (!this.#mustAsk && this.nowMs < renewAtMs && this.#owners.has(owner)) {
      if (shouldChooseAgain()) return
      const live = this.#pendingLivePage
      this.#pendingLivePage = undefined
      if (live === undefined || live.version <= version) {
        yield* this.#untilNotified(renewAtMs)
        continue
      }
      // A live page may leave out values. The owners are then asked again, as after a lost page.
      const items = live.items.flatMap(({ key, record }) =>
        isWhole(record) ? [{ key, record }] : []
      )
      const lacksValues = items.length < live.items.length
      // If this page begins after `version`, the page before it was lost, perhaps long ago. So the
      // reader is told that it is not current, until it has caught up. Say that the lost page had
      // Ada's edit of x, and the reader gets her later edit of y by a `get` of its own. It must not
      // take its old x for as fresh as that y.
      if (live.state !== undefined && live.after > version && isCurrent) yield* this.#deliver({})
      if (live.state === undefined || live.after > version || lacksValues) return
      version = live.version
      this.#advanceCursor(live.state)
      yield* this.#deliver({ items, isCurrent, check: live.check })
    }
  }

  /**
   * Hands a page to the reader, and waits until it proceeds. An empty `page` only says that the
   * reader is not current.
   */
  *#deliver(page: Partial<FollowedPage>): Task {
    if (this.page !== undefined) yield* wait(run => (this.#resume = { at: 'page', run }))
    this.#offer(page)
    yield* wait(run => (this.#resume = { at: 'page', run }))
  }

  /**
   * Tells the reader that it is not current, while the asking goes on. The page names the last
   * owner, because the reader has not lost that one yet.
   */
  #reportNotCurrent(): void {
    if (this.#currentOwner !== undefined) this.#offer({ owner: this.#currentOwner })
  }

  #offer(page: Partial<FollowedPage>): void {
    this.page = {
      items: [],
      cursor: this.#cursor,
      last: this.#lastResetItem,
      reset: false,
      isCurrent: false,
      check: undefined,
      owner: this.owner,
      isOrphaned: this.dependencies.orphans.has(this.#owners.partition),
      ...page
    }
    this.#currentOwner = this.page.isCurrent ? this.page.owner : undefined
    this.io.report({ type: 'watched-changed', name: this.following.name })
  }

  /** False if the time has come without a notification. */
  *#untilNotified(untilMs: number): Task<boolean> {
    if (!this.#isNotified) {
      this.#timer.at(untilMs)
      yield* wait(run => (this.#resume = { at: 'notification', run }))
      this.#timer.stop()
    }
    const wasNotified = this.#isNotified
    this.#isNotified = false
    return wasNotified
  }

  #resumeAt(at: 'notification' | 'page'): void {
    const resume = this.#resume
    if (resume?.at !== at) return
    this.#resume = undefined
    resume.run()
  }
}

/**
 * True if the owner resumes from the state with this hash, or if there is no state to resume from.
 * An answer's `from` is the cursor's state at which its page begins, and `state` is the state after
 * the page. An owner that knows none of the cursor's states sends no `state`.
 */
function resumesFrom(hash: number | undefined, { state, from }: OwnersPage): boolean {
  return state !== undefined && (hash === undefined || from === hash)
}

/**
 * Merges two live pages. If the result would be too large, it has neither items nor a state.
 * `#listen` then returns, and the follower asks an owner for the changes.
 */
function mergeLivePages(earlier: LivePage, later: LivePage): LivePage {
  const items = [
    ...new Map([...earlier.items, ...later.items].map(item => [toMapKey(item.key), item])).values()
  ]
  const isTooLarge =
    items.length > feedItemsMax ||
    items.reduce((bytes, item) => bytes + bytesOfItem(item), 0) > feedLeaseBytes
  return isTooLarge
    ? { ...later, state: undefined, items: [] }
    : { ...later, after: earlier.after, items }
}
