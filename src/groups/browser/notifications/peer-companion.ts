/**
 * Does a group's push work in the background, for as long as the group's peer runs in this tab. It
 * has two tasks, and retries each with backoff:
 * - It *sends* the waiting *notice*, which is a push message to the other members.
 * - It *renews* this device's push subscription, which means that it sends it to the relays again.
 *
 * Both wait until a *mailbox*, the group's log of edits at a relay, has all edits of this device. A
 * notice must wait so that Ben does not tap it before Ada's edit can be fetched. A subscription
 * must wait because a relay keeps it only beside a mailbox that exists.
 */
import type { GroupState } from '../../../store/api/group.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { isForgotten } from '../../../store/engine/runtime/stop-reason.ts'
import type { Entries } from './entries.ts'
import { behindEditsProblem, type NoticeOutbox } from './notice-outbox.ts'
import { RepeatedTask } from './repeated-task.ts'
import type { Subscriptions } from './subscriptions.ts'

export interface CompanionDependencies {
  /**
   * For each group, its *entry*: a stored row with the waiting notice, and whether the user wants
   * notices.
   */
  readonly entries: Entries
  /** Stores and sends each group's waiting notice. It is not the peer's outbox of writes. */
  readonly outbox: NoticeOutbox
  readonly subscriptions: Subscriptions
  readonly warn: (error: unknown) => void
}

/** The key of the placeholder that `#makeMailbox` writes. */
const firstEntryKey = ['dynamesh.notifications', 'mailbox'] as const
const noticeBackoff = { firstMs: 50, longestMs: 30_000 }
const renewalBackoff = { firstMs: 1000, longestMs: 300_000 }

export class PeerCompanion {
  readonly group: string
  readonly #peer: Peer
  readonly #dependencies: CompanionDependencies
  readonly #stopped = new AbortController()
  readonly #sending: RepeatedTask
  readonly #renewing: RepeatedTask
  /**
   * The relays whose mailboxes work, which are the only ones that get a notice. In a group whose
   * owner can remove people (the option `people`), a mailbox counts as working only after the peer
   * has checked that the group has no newer link. So once Ada has removed Ben, no notice is sent
   * under the old link, where he could read it.
   */
  #relays: readonly string[] = []
  /** The value of `#relays` at the last renewal, sorted and joined into one text. */
  #renewedRelays = ''
  /** True while a mailbox is synced and has all edits of this device. */
  #isReady = false
  /** True while the user wants this group's notices. */
  #isWanted = false
  #hasMadeMailbox = false
  #problem: string | undefined

  constructor(group: string, peer: Peer, dependencies: CompanionDependencies) {
    const { signal } = this.#stopped
    this.group = group
    this.#peer = peer
    this.#dependencies = dependencies
    this.#sending = new RepeatedTask(() => this.#send(), noticeBackoff, signal)
    this.#renewing = new RepeatedTask(() => this.#renew(), renewalBackoff, signal)
    const entryChanged = (): void => void this.#entryChanged().catch(dependencies.warn)
    dependencies.entries.onChange(group, entryChanged, signal)
    entryChanged()
    peer.group().subscribe(state => this.#onGroupState(state))
    peer.stopped().subscribe(reason => {
      if (reason !== undefined && !signal.aborted) void this.#end()
    })
  }

  /** The reason why the last attempt has not sent the notice. */
  get problem(): string | undefined {
    return this.#problem
  }

  async flush(): Promise<void> {
    this.#onGroupState(this.#peer.group().snapshot())
    await Promise.all([this.#sending.run(), this.#renewing.finish()])
  }

  /** The peer has followed its group to a new link, whose mailboxes have no subscription yet. */
  relinked(): void {
    this.#renewedRelays = ''
  }

  #onGroupState({ mailbox, isInMailbox }: GroupState): void {
    if (this.#peer.stopped().snapshot() !== undefined) return
    const wasReady = this.#isReady
    this.#isReady = mailbox === 'synced' && isInMailbox === true
    this.#relays = this.#workingRelays()
    if (this.#isReady && !wasReady) void this.#sending.run()
    // No relay works just now. One that comes back may have been restored from a backup without the
    // subscription, so the last renewal is forgotten, and the next sync renews again.
    if (this.#relays.length === 0) this.#renewedRelays = ''
    // The renewal waits for the sync, since a new mailbox exists only then.
    if (this.#isReady) this.#renewIfDue(wasReady)
  }

  /** Renews if the working relays have changed, and otherwise resumes an unfinished renewal. */
  #renewIfDue(wasReady: boolean): void {
    const relays = this.#relays.toSorted().join()
    if (this.#renewedRelays !== relays) void this.#renewing.run()
    else if (!wasReady) void this.#renewing.finish()
    this.#renewedRelays = relays
  }

  /** Returns the relays whose mailboxes work, beginning with those that are synced. */
  #workingRelays(): readonly string[] {
    const { mailboxes = [] } = this.#peer.status()
    const workingStates = ['synced', 'syncing']
    return workingStates
      .flatMap(wanted => mailboxes.filter(({ state }) => state === wanted))
      .map(({ url }) => url)
  }

  /** Tries to send the waiting notice. Resolves to true if the attempt should be repeated. */
  async #send(): Promise<boolean> {
    const { outbox, warn } = this.#dependencies
    const isStopped = this.#stopped.signal.aborted
    // In a tab that does not run the peer, `status()` can be a moment behind the group's state.
    if (!isStopped && this.#peer.stopped().snapshot() === undefined)
      this.#relays = this.#workingRelays()
    // A notice must not overtake its edits, so the outbox gets no relays until a mailbox has them.
    // After a stop, the last known relays get one more attempt (`#end`).
    const mayTry = this.#isReady || isStopped
    this.#problem = await outbox
      .send(this.group, this.#peer.cluster, mayTry ? this.#relays : [])
      .catch((error: unknown) => {
        warn(error)
        return behindEditsProblem
      })
    return mayTry && this.#problem !== undefined
  }

  /** Sends the subscription to all relays. Resolves to true if the attempt should be repeated. */
  async #renew(): Promise<boolean> {
    try {
      const isUnfinished = await this.#dependencies.subscriptions.renew(this.group, 'all')
      if (isUnfinished && this.#isWanted) await this.#makeMailbox()
      return isUnfinished
    } catch (error) {
      this.#dependencies.warn(error)
      return true
    }
  }

  /**
   * Is called when the group's entry has changed, and sends a notice that waits there. If the user
   * has just turned notices on, it also starts a renewal: the app's call of `subscribe` tries the
   * relays only once, and the renewal retries until the subscription succeeds.
   */
  async #entryChanged(): Promise<void> {
    const entry = await this.#dependencies.entries.read(this.group)
    const wasWanted = this.#isWanted
    this.#isWanted = entry?.isWanted === true
    if (this.#isWanted && !wasWanted && this.#isReady) void this.#renewing.run()
    if (entry?.notice !== undefined) void this.#sending.run()
  }

  /**
   * Creates the mailbox of a group that has no data yet, by writing a placeholder. A relay keeps
   * subscriptions only beside a mailbox. Ada creates an empty list and subscribes, and would
   * otherwise miss the notice of Ben's first item.
   */
  async #makeMailbox(): Promise<void> {
    const peer = this.#peer
    if (!this.#isReady || peer.stopped().snapshot() !== undefined) return
    const isFirstSyncComplete = peer.group().snapshot().firstSync === 'complete'
    if (!isFirstSyncComplete || this.#hasMadeMailbox) return
    const hasMailbox = peer.status().mailboxes?.some(({ bytes }) => bytes > 0)
    if (hasMailbox) return
    this.#hasMadeMailbox = true
    await peer.update(firstEntryKey, () => '1', { until: 'saved here' })
  }

  /**
   * Makes a last attempt after the peer has stopped. A peer sends its last edits while it stops,
   * and their notice must follow them.
   */
  async #end(): Promise<void> {
    await this.#peer.stop().catch(() => undefined)
    this.#stopped.abort()
    // A forgotten group sends no notice. Its database is deleted, so the outbox would find no
    // unsent edit there, and would send the notice of an edit that may have reached no mailbox.
    if (!isForgotten(this.#peer.stopped().snapshot())) await this.#sending.run()
  }
}
