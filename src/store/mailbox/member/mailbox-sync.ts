/**
 * Schedules a member's sync with one *mailbox*, the encrypted log of her group's data at a relay,
 * and keeps the state of that sync. The files of the log are *segments*, and hold *entries*, one
 * for each key. A *round* (`rounds.ts`) merges what the mailbox has, and then uploads what it
 * lacks.
 *
 * An append that the relay announces (*news*) starts a round that only merges. Members who are
 * online also get each other's edits directly, often before the mailbox has them. If news started
 * an upload too, all of them would upload those same edits at each append.
 *
 * A failed round is retried after a backoff. The backoff ends early if this device makes an edit,
 * if the network returns, or if the page is being hidden or closed with edits still to upload.
 *
 * An append is a compare-and-swap on the *listing*, the names of the mailbox's segments. A member
 * who loses that race has a *conflict*, and then queues at the relay for a *turn* to append.
 *
 * | state | means |
 * | --- | --- |
 * | `checking` | The mailbox must be listed, because appends may have been missed. |
 * | `syncing` | The replica or the mailbox has entries that the other lacks. |
 * | `synced` | The last round has left nothing to merge or to upload. |
 * | `full` | The relay has refused an upload for lack of space. |
 * | `erased` | A member has erased the mailbox, and nothing is uploaded. |
 * | `away` | The last round has failed, or the sync is suspended. |
 *
 * An app is shown `checking` only at the start, because it may draw "Loading…" in place of its form
 * then. A later check, as when Ada returns from another tab, is shown as `syncing`.
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { MailboxState, MailboxStatus } from '../../api/mailbox.ts'
import { Mutex } from '../../support/mutex.ts'
import { isConflict, type Exchange } from './exchange.ts'
import { storedBytesOf } from './known-mailbox.ts'
import type { EntryRef } from './local-entries.ts'
import type { ClientEvent } from './mailbox-client.ts'
import { Rounds } from './rounds.ts'
import { canMarkWhole } from './wholeness.ts'

const syncMs = {
  /** An own edit leaves almost at once, because its page may be closed. */
  ownEdit: 20,
  /** Edits that follow each other quickly share a segment. */
  betweenRounds: 300,
  /** An edit that came from another member is most likely uploaded by that member. */
  foreignEdit: 3000,
  /** How often the listing is checked. On a socket, a heartbeat can do that without a request. */
  poll: 30_000,
  /** A viewer whose long poll has failed lists the mailbox after this time. */
  failedLongPoll: 3000,
  /** A relay that keeps no mailboxes is asked again after this time. */
  notKept: 60_000
} as const
const retryBackoff = {
  /**
   * An unreachable relay is retried often. No event tells that the signal is back, as after a
   * tunnel, and a request that does not arrive costs a relay nothing.
   */
  unreachable: { firstMs: 100, longestMs: 2000 },
  other: { firstMs: 100, longestMs: 15_000 }
} as const
/** More conflicts in a row are a fault of the relay, and no race between members. */
const conflictsMax = 6

const erasedProblem =
  'A member has erased it, as when the link of the group is replaced. No edit reaches this device through it, and whoever has this link can still read this copy. Ask a member for the new link.'

type RoundKind = 'merge' | 'merge and upload'

export interface SyncListener {
  /** The state has changed. */
  changed(): void
  /**
   * The mailbox may lack entries that it had. The listener then stops counting this device's own
   * writes as uploaded, unless another mailbox is synced.
   */
  lostEntries(): void
}

export class MailboxSync {
  readonly #url: string
  /**
   * What all steps of a round share. Its `client` makes the requests to the relay, `known` is what
   * this device has merged of the mailbox, and `local` reads this device's replica. Its `signal`
   * aborts when the peer stops, or its network is cut.
   */
  readonly #exchange: Exchange
  readonly #listener: SyncListener
  readonly #rounds: Rounds
  readonly #mutex = new Mutex()
  /** The rounds that wait for the mutex. */
  readonly #queued = new Set<RoundKind>()
  #state: MailboxState = 'checking'
  /** True until the state first leaves `checking`. */
  #isStarting = true
  #hasDownloaded = false
  #isKept = true
  #problem: string | undefined
  #failures = 0
  /** True if the last upload has met a conflict, so that the next one waits for its turn. */
  #hasLostRace = false
  /**
   * When the mailbox was last listed. It is `undefined` while that listing is in doubt, so that the
   * next round lists again.
   */
  #listedWallMs: number | undefined
  #uploadEndedMs = -Infinity
  #isInRound = false
  /** True if the replica has changed during the latest round, other than by its download. */
  #wasEditedInRound = false
  #longPoll: AbortController | undefined
  #timer: { readonly dueMs: number; readonly cancel: () => void } | undefined

  constructor(url: string, exchange: Exchange, listener: SyncListener) {
    this.#url = url
    this.#exchange = exchange
    this.#listener = listener
    this.#rounds = new Rounds(exchange, {
      downloading: () =>
        this.#state === 'synced' ? this.#setState('syncing') : listener.changed(),
      lostEntries: () => listener.lostEntries()
    })
    exchange.client.onEvent = event => this.#onClientEvent(event)
  }

  get state(): MailboxState {
    return this.#state
  }

  /** True during any check but that of the start. */
  get isRechecking(): boolean {
    return this.#state === 'checking' && !this.#isStarting
  }

  /** The state as an app sees it. */
  get shownState(): MailboxState {
    return this.isRechecking ? 'syncing' : this.#state
  }

  /** True once this run has merged all that the mailbox had, even if that was nothing. */
  get hasDownloaded(): boolean {
    return this.#hasDownloaded
  }

  /** False if the relay's last answer was that it keeps no mailboxes. */
  get isKept(): boolean {
    return this.#isKept
  }

  /**
   * True if the relay keeps no mailboxes, and nobody relies on one: the app has not asked for it,
   * and this device has never seen data in it. That is no problem, and is not reported.
   */
  get isUnused(): boolean {
    const { run, known } = this.#exchange
    return !this.#isKept && run.options.isMailboxOptional && known.checkpoint.names.length === 0
  }

  get status(): MailboxStatus {
    const bytes = storedBytesOf(this.#exchange.known.checkpoint.names)
    return { url: this.#url, state: this.shownState, bytes, problem: this.#problem }
  }

  get isDownloading(): boolean {
    return this.#rounds.isDownloading
  }

  resume(): void {
    this.#failures = 0
    this.#setState('checking')
    this.#relist()
  }

  /** Stops the sync until `resume`. The caller has aborted the exchange's signal. */
  suspend(problem: string): void {
    this.#cancelTimer()
    this.#longPoll?.abort()
    this.#exchange.client.close()
    this.#setState('away', problem)
  }

  /** Lists the mailbox again, because the network has changed or the page has slept. */
  recheck(): void {
    this.#exchange.client.resetBackoff()
    this.#invalidateListing()
  }

  /** Uploads own edits at once, because the page may be about to end. */
  flush(): void {
    if (!this.#hasOwnEdits || this.isUnused || this.#exchange.signal().aborted) return
    if (this.#state === 'away') this.#setState('checking')
    this.#start('merge and upload')
  }

  replicaChanged(ref: EntryRef): void {
    if (this.#state === 'erased' && !this.#isInRound) return
    this.#rounds.differences.replicaChanged(ref)
    if (this.#state === 'synced') this.#setState('syncing')
    // A change during a download is taken to be that download's own merge.
    if (this.#isInRound) this.#wasEditedInRound ||= !this.isDownloading
    else if (this.#failures === 0 || this.#hasOwnEdits) this.#scheduleUpload()
  }

  /**
   * Lists the mailbox again if the last listing is old. It goes by the wall clock, since the timers
   * of a phone stand still while it sleeps.
   */
  pollIfDue(): void {
    if (this.#listedWallMs === undefined || this.#isInRound) return
    // A mailbox is marked as *whole* once it is known to have all of the group's data. This replica
    // may learn that it has all that data without any entry changing, as after an import or a sync
    // with a member who is online. No change starts an upload then, so one is started here, to set
    // the mark.
    if (this.#state === 'synced' && canMarkWhole(this.#exchange)) this.#scheduleUpload()
    const ageMs = Math.abs(this.#exchange.run.clock.wallMs() - this.#listedWallMs)
    const hasMissedPoll = ageMs >= 2 * syncMs.poll
    if (hasMissedPoll) this.#invalidateListing()
    else if (ageMs >= syncMs.poll) this.#relist()
  }

  /**
   * Erases the mailbox, or with `false` opens an erased mailbox again. Resolves when the relay has
   * stored that durably.
   */
  setErased(isErased: boolean): Promise<void> {
    return this.#mutex.run(async () => {
      try {
        for (let conflicts = 0; ; conflicts++) {
          try {
            return await this.#replaceAll(isErased)
          } catch (error) {
            if (!isConflict(error) || conflicts === conflictsMax) throw error
            await this.#exchange.client.turn(await this.#rounds.appender.proof())
          }
        }
      } finally {
        this.#relist()
      }
    })
  }

  async #replaceAll(isErased: boolean): Promise<void> {
    const names = await this.#rounds.listingToReplace(isErased)
    if (names === undefined) return
    this.#rounds.differences.reset()
    this.#setState('syncing')
    this.#listener.lostEntries()
    await this.#rounds.appender.replaceAll(names, isErased)
    await this.#exchange.known.save()
    if (isErased) this.#setState('erased')
  }

  /** True while this device has writes of its own that no mailbox has yet. */
  get #hasOwnEdits(): boolean {
    return !this.#exchange.run.ringPeer.unshared.areAllInMailbox
  }

  #onClientEvent(event: ClientEvent): void {
    switch (event) {
      case 'news':
        this.#start('merge')
        break
      case 'unopened':
        // A socket has failed to open, so the mailbox is listed without it. If the last round has
        // failed, its retry will do that anyway.
        if (this.#failures === 0) this.#relist()
        break
      case 'lost':
        // An open socket has closed. The relay may have been restarted with a higher quota.
        this.#rounds.appender.forgetCapacities()
        this.#invalidateListing()
    }
  }

  /** Appends may have been missed, so `'synced'` is no longer known. */
  #invalidateListing(): void {
    this.#relist()
    if (this.#state === 'synced') this.#setState('checking')
  }

  /** Starts a round at once that lists the mailbox anew. */
  #relist(): void {
    this.#listedWallMs = undefined
    this.#schedule(0)
  }

  #scheduleUpload(): void {
    if (this.isUnused) return
    const { clock, protocol } = this.#exchange.run
    const cooldownMs = this.#uploadEndedMs + syncMs.betweenRounds - clock.monotonicMs()
    if (this.#hasOwnEdits) return this.#schedule(Math.max(cooldownMs, syncMs.ownEdit))
    if (this.#timer !== undefined) return
    const isAlone = protocol.onlineMembers.length === 0
    this.#schedule(isAlone ? syncMs.betweenRounds : this.#jittered(syncMs.foreignEdit))
  }

  /** Returns between once and twice `ms`, so that members do not all append at the same moment. */
  #jittered(ms: number): number {
    return ms + Math.floor((ms * (this.#exchange.run.random.bytes(1)[0] ?? 0)) / 256)
  }

  /** Schedules a round that merges and uploads, unless one is already due earlier. */
  #schedule(delayMs: number): void {
    const { run, signal } = this.#exchange
    const dueMs = run.clock.monotonicMs() + delayMs
    if (signal().aborted || (this.#timer?.dueMs ?? Infinity) <= dueMs) return
    this.#cancelTimer()
    this.#timer = {
      dueMs,
      cancel: run.clock.schedule(delayMs, () => this.#start('merge and upload'))
    }
  }

  #cancelTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #start(kind: RoundKind): void {
    if (this.#queued.has(kind)) return
    this.#queued.add(kind)
    void this.#mutex.run(() => this.#tryRound(kind))
  }

  /** Runs a queued round, handles its failure, and schedules the next round. It never rejects. */
  async #tryRound(kind: RoundKind): Promise<void> {
    const { run, known, client } = this.#exchange
    const signal = this.#exchange.signal()
    this.#queued.delete(kind)
    if (kind !== 'merge') this.#cancelTimer()
    if (signal.aborted || run.protocol.isLeaving) return
    // A round that was ahead in the queue may have merged the news already.
    if (kind === 'merge' && !client.hasNews) return
    this.#isInRound = true
    this.#wasEditedInRound = false
    const { appends } = this.#rounds.appender
    const hasMore = await this.#round(kind).catch((error: unknown) => {
      // A round that has appended something before its conflict has made progress, so the count of
      // failures begins again.
      if (this.#rounds.appender.appends > appends && isConflict(error)) this.#failures = 0
      if (!signal.aborted) this.#failed(error)
      return false
    })
    if (!signal.aborted) await known.save()
    this.#isInRound = false
    if (kind !== 'merge') this.#uploadEndedMs = run.clock.monotonicMs()
    if (!signal.aborted) this.#scheduleNext(hasMore)
  }

  #scheduleNext(hasMore: boolean): void {
    if (this.#failures > 0) {
      // `#failed` has scheduled the retry. Only an own edit cuts that backoff short.
      if (this.#wasEditedInRound && this.#hasOwnEdits) this.#scheduleUpload()
      return
    }
    if (this.#exchange.run.options.isReadOnly) void this.#longPollUnlessPushed()
    if (this.#state !== 'erased' && (hasMore || this.#rounds.differences.hasDirty))
      this.#scheduleUpload()
  }

  /**
   * A viewer (a read-only member) hears from no other member. So without a socket, she learns of
   * appends by a long poll.
   */
  async #longPollUnlessPushed(): Promise<void> {
    const { known, client, run } = this.#exchange
    this.#longPoll?.abort()
    if (client.hasSocket) return
    this.#longPoll = new AbortController()
    const { signal } = this.#longPoll
    const delayMs = await client.longPoll(known.checkpoint.names, signal).then(
      () => Math.max(this.#uploadEndedMs + syncMs.betweenRounds - run.clock.monotonicMs(), 0),
      () => this.#jittered(syncMs.failedLongPoll)
    )
    if (!signal.aborted) this.#schedule(delayMs)
  }

  /** Runs one round. Resolves to true if a further round has more to upload. */
  async #round(kind: RoundKind): Promise<boolean> {
    const { known, run } = this.#exchange
    const { differences } = this.#rounds
    // A group whose invite link can be replaced has a *gate*, which keeps the peer offline until it
    // knows that its link is still the newest. The round waits for that too.
    if (run.options.gate !== undefined) await run.options.gate.pass()
    const wasEmpty = known.checkpoint.names.length === 0
    if (this.#needsListing) {
      // This is set before the download, so that a `#relist` during the download is not
      // overwritten.
      this.#listedWallMs = run.clock.wallMs()
      await this.#rounds.download()
      this.#hasDownloaded = this.#isKept = true
    }
    if (known.checkpoint.summary?.isErased === true) {
      this.#foundErased()
      return false
    }
    await differences.refresh()
    const { isReadOnly } = run.options
    if (isReadOnly || differences.pendingCount === 0) {
      // No entry is to be uploaded, but a writer may still have to compact the mailbox, or to mark
      // it as *whole*, which says that it has all of the group's data.
      if (kind !== 'merge' && !isReadOnly) return this.#upload()
      this.#caughtUp()
      return canMarkWhole(this.#exchange)
    }
    if (this.#state !== 'full' && this.#failures === 0) this.#setState('syncing')
    // The peer stores one flag which says that all its own writes are in a mailbox, but not in
    // which. Say that Ada's writes were uploaded, and the app then changes its relay or secret. Her
    // device knows no segment of the new mailbox, which lacks her writes, yet the flag is still
    // set. `lostEntries` clears it.
    if (wasEmpty) this.#listener.lostEntries()
    // A round that only merges leaves the upload to the next round.
    return kind === 'merge' || this.#upload()
  }

  get #needsListing(): boolean {
    if (this.#listedWallMs === undefined) return true
    const { client } = this.#exchange
    // A socket announces each append. Without a socket, each round lists the mailbox, unless it has
    // an own edit. That edit is appended optimistically, and only a conflict then causes a listing.
    return client.hasSocket ? client.hasNews : !this.#hasOwnEdits
  }

  #foundErased(): void {
    const { logger } = this.#exchange.run.options
    this.#rounds.differences.reset()
    if (this.#state !== 'erased')
      logger.warn('a mailbox is erased', { relay: this.#url, problem: erasedProblem })
    this.#succeeded('erased')
    this.#listener.lostEntries()
  }

  async #upload(): Promise<boolean> {
    const { client } = this.#exchange
    const { upload, appender, differences } = this.#rounds
    const needsTurn = this.#hasLostRace && differences.pendingCount > 0
    if (needsTurn && client.hasSocket && !client.hasTurn) {
      // The turn is not awaited, so that this member merges news while it waits, and needs only a
      // short turn.
      void client
        .turn(await appender.proof())
        .then(() => client.hasTurn && this.#start('merge and upload'))
      return false
    }
    const refusal = await upload.sendPending()
    if (refusal === undefined) this.#caughtUp()
    else this.#succeeded('full', refusal.message)
    return upload.compact()
  }

  /** Ends a successful round, and sets the state by what is left to do. */
  #caughtUp(): void {
    const { known, local, run } = this.#exchange
    const { hasDirty, pendingCount } = this.#rounds.differences
    const isEqual = !hasDirty && pendingCount === 0
    if (isEqual) known.markEqual(local.digest)
    if (!isEqual && !run.options.isReadOnly) this.#succeeded('syncing')
    else this.#succeeded(this.#listedWallMs === undefined ? 'checking' : 'synced')
  }

  #succeeded(state: MailboxState, problem?: string): void {
    this.#failures = 0
    this.#hasLostRace = false
    this.#exchange.client.leaveQueue()
    this.#setState(state, problem)
  }

  #failed(error: unknown): void {
    const { client } = this.#exchange
    this.#failures += 1
    this.#listedWallMs = undefined
    this.#isKept = !hasDetail(error, 'keepsNoMailboxes')
    if (this.isUnused) {
      this.#schedule(syncMs.notKept)
      return this.#setState('away')
    }
    this.#hasLostRace = isConflict(error)
    const isRace = this.#hasLostRace && this.#failures <= conflictsMax
    const backoff = retryBackoff[hasDetail(error, 'isUnreachable') ? 'unreachable' : 'other']
    // The writers' queue orders those who have a socket, so they need no backoff.
    this.#schedule(
      isRace && client.hasSocket ? 0 : this.#jittered(backoffMs(this.#failures, backoff))
    )
    if (isRace) return
    client.leaveQueue()
    this.#setState('away', error instanceof Error ? error.message : String(error))
  }

  #setState(state: MailboxState, problem?: string): void {
    const { run, signal } = this.#exchange
    // A round may still end after the network was cut.
    if (signal().aborted && state !== 'away') return
    if (problem !== undefined && problem !== this.#problem && !signal().aborted)
      run.options.logger.warn(`a mailbox is ${state}`, { relay: this.#url, problem })
    this.#isStarting &&= state === 'checking'
    this.#state = state
    this.#problem = problem
    this.#listener.changed()
  }
}

function hasDetail(error: unknown, name: 'isUnreachable' | 'keepsNoMailboxes'): boolean {
  return error instanceof StoreError && error.details[name] === true
}
