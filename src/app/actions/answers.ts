/**
 * Watches the *answers* to a device's actions, in one tab. An answer is the result that a back end
 * stores: a refusal, or the entries that the action has changed.
 *
 * An answer and the entries that its action has changed arrive by different watches, in either
 * order. Say that Ada's page shows her approval of an expense while that action waits. If the page
 * dropped that optimistic approval as soon as the answer came, it could show the old, unapproved
 * expense for a moment. So the tab first reads those entries, which brings the page's live queries
 * of them up to date, and only then shows the answer.
 *
 * An answer thus goes through three states: *wanted* (`follow`), *arrived* (`#onEntries`), and
 * *visible* once its changed entries are read (`#readChanges`). A restore of the servers can take
 * an answer back, and it is then wanted again (`#forgetOutdated`).
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Codec, CodecCollection, LiveEntries } from '../../store/api/collections.ts'
import { pause } from '../../store/support/pause.ts'
import { actionsName, answersScope } from '../keys/action-keys.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import { anyJson, type StoredAction, type StoredAnswer } from './stored.ts'
import type { ActionAnswer } from './types.ts'

/**
 * How long a follower tab waits between reading the changed entries and showing their answer. In
 * such a tab, a read may resolve before the live queries have the value that it has read.
 */
const followerLagMs = 50
const readsAtOnce = 16
const backoff = { firstMs: 200, longestMs: 5000 }

export class Answers {
  /** Why the answers cannot be watched. */
  error: StoreError | undefined
  readonly #dependencies: ProposerDependencies
  readonly #entries: CodecCollection<StoredAnswer>
  readonly #onChange: () => void
  /**
   * The answers that have arrived, by the id of their action. Only those in `#wantedIds` are kept.
   */
  readonly #arrived = new Map<string, StoredAnswer>()
  /** The ids of the answers whose changed entries have been read, so that the page may see them. */
  readonly #visibleIds = new Set<string>()
  /** The ids of the answers whose changed entries have yet to be read. */
  readonly #idsWithUnreadChanges: string[] = []
  readonly #waiters = new Set<{ readonly id: string; settle(answer: ActionAnswer): void }>()
  /**
   * The entries that the watch has last shown. Beside the answers they include the *status
   * markers*, by which a back end says that an action is stuck, or that it does not know the
   * action's name.
   */
  #watchedEntries: LiveEntries<StoredAnswer>['entries'] = []
  /** The ids of the actions that are in the inbox, or for whose answers a caller waits. */
  #wantedIds: ReadonlySet<string> = new Set()
  /** The live query of the answers, which starts at `from`, the lowest id that is still missing. */
  #watch: { readonly from: string; stop(): void } | undefined
  /** How often answers were forgotten. What an earlier watch still delivers is ignored. */
  #restores = 0
  /** The `putBackMs` of each action, as `follow` has last seen it. */
  #putBackMs: ReadonlyMap<string, number | undefined> = new Map()
  #isReading = false

  constructor(dependencies: ProposerDependencies, sender: string, onChange: () => void) {
    // `sender` names this device, as `user:peerId`.
    const [user = '', peerId = ''] = sender.split(':')
    // Two back ends may both write an answer. Both write the same, because it follows from the
    // agreed decision, so either may win.
    const codec = anyJson as Codec<StoredAnswer>
    this.#entries = dependencies.peer
      .collection(actionsName, { codec, merge: 'last-write-wins' })
      .in(answersScope)
      .in(user)
      .in(peerId)
    this.#dependencies = dependencies
    this.#onChange = onChange
  }

  /**
   * Returns an action's answer, but only once this tab has read the entries that it has changed.
   */
  shown(id: string): StoredAnswer | undefined {
    return this.#visibleIds.has(id) ? this.#arrived.get(id) : undefined
  }

  /** True if the action has no answer, and a back end has written this status marker for it. */
  hasMarker(id: string, markerIdOf: (id: string) => string): boolean {
    const markerId = markerIdOf(id)
    return !this.#arrived.has(id) && this.#watchedEntries.some(entry => entry.id === markerId)
  }

  /** Watches for the answers to these actions and to the awaited ones, and forgets all others. */
  follow(actions: readonly StoredAction[]): void {
    this.#forgetOutdated(actions)
    const ids = actions.map(({ id }) => id)
    this.#wantedIds = new Set([...ids, ...Array.from(this.#waiters, ({ id }) => id)])
    for (const id of this.#arrived.keys()) if (!this.#wantedIds.has(id)) this.#arrived.delete(id)
    for (const id of this.#visibleIds) if (!this.#wantedIds.has(id)) this.#visibleIds.delete(id)
    // Ids sort by time. So a watch that starts at the lowest missing id does not load the many
    // answers to this device's older actions.
    const [from] = this.#missingIds(actions).toSorted()
    const oldWatch = this.#watch
    if (from === oldWatch?.from || this.#dependencies.signal.aborted) return
    this.#watch = undefined
    if (from === undefined) this.error = undefined
    else {
      // `subscribe` calls the listener at once, while `follow` has not set `#watch` yet. So the
      // listener defers its work.
      const restores = this.#restores
      const listener = (state: LiveEntries<StoredAnswer>): void =>
        queueMicrotask(() => restores === this.#restores && this.#onEntries(state))
      this.#watch = { from, stop: this.#entries.live({ from }).subscribe(listener) }
    }
    oldWatch?.stop()
  }

  /**
   * Forgets the answers of the actions that the device has put back after a restore, and ends the
   * watch, which may still show them. Say that Ada's tab has seen her booking accepted, and the
   * restored servers refuse it. By the old answer, the tab would remove it from the inbox unseen.
   */
  #forgetOutdated(actions: readonly StoredAction[]): void {
    const outdated = actions.filter(({ id, putBackMs }) => putBackMs !== this.#putBackMs.get(id))
    this.#putBackMs = new Map(actions.map(({ id, putBackMs }) => [id, putBackMs]))
    if (outdated.length === 0) return
    for (const { id } of outdated) {
      this.#arrived.delete(id)
      this.#visibleIds.delete(id)
    }
    this.#restores++
    this.#watch?.stop()
    this.#watch = undefined
  }

  /** The ids of the wanted answers that have not arrived, or that must be watched again. */
  #missingIds(actions: readonly StoredAction[]): string[] {
    const missing = [...this.#wantedIds].filter(id => !this.#arrived.has(id))
    // Once an action is answered, a back end may take its input out of the device's queue, which
    // leaves a `stub` there (`inbox-value.ts`). If the action was refused, the back end adds the
    // input to the answer, as `moved`. So a stub's refusal that has arrived without `moved` is
    // outdated, and must be watched again.
    for (const { id, stub } of actions) {
      const answer = stub && this.#arrived.get(id)
      if (answer?.refusal !== undefined && answer.moved === undefined) missing.push(id)
    }
    return missing
  }

  async waitFor(id: string, signal: AbortSignal | undefined): Promise<ActionAnswer> {
    const { peer } = this.#dependencies
    const known = this.shown(id)
    if (known !== undefined) return { refusal: known.refusal }
    const { promise, resolve, reject } = Promise.withResolvers<ActionAnswer>()
    const waiter = { id, settle: resolve }
    const abort = (): void =>
      reject(new StoreError('ERR_ABORTED', 'The signal has ended the wait. The action goes on.'))
    const unsubscribe = peer.stopped().subscribe(reason => reason && reject(reason))
    signal?.addEventListener('abort', abort)
    if (signal?.aborted === true) abort()
    this.#waiters.add(waiter)
    // The page reacts by calling `follow`, which then watches this id too.
    if (!this.#wantedIds.has(id)) this.#onChange()
    return promise.finally(() => {
      this.#waiters.delete(waiter)
      signal?.removeEventListener('abort', abort)
      unsubscribe()
    })
  }

  #onEntries(state: LiveEntries<StoredAnswer>): void {
    this.error = state.error
    this.#watchedEntries = state.entries
    for (const { id, value } of state.entries) {
      if (!this.#wantedIds.has(id)) continue
      const isNew = !this.#arrived.has(id)
      if (isNew || value.moved !== undefined) this.#arrived.set(id, value)
      if (!isNew) continue
      if (value.changed.length === 0) this.#show(id)
      else this.#idsWithUnreadChanges.push(id)
    }
    this.#onChange()
    if (!this.#isReading) void this.#readChanges()
  }

  #show(id: string): void {
    const answer = this.#arrived.get(id)
    if (answer === undefined) return
    this.#visibleIds.add(id)
    for (const waiter of this.#waiters)
      if (waiter.id === id) waiter.settle({ refusal: answer.refusal })
  }

  /** Reads the entries that the new answers name as changed, and then shows those answers. */
  async #readChanges(): Promise<void> {
    const { peer, environment, signal } = this.#dependencies
    this.#isReading = true
    while (this.#idsWithUnreadChanges.length > 0 && !signal.aborted) {
      const ids = this.#idsWithUnreadChanges.splice(0)
      const changed = ids.flatMap(id => this.#arrived.get(id)?.changed ?? [])
      // The concurrent calls of `read` share one iterator, so each key is read once.
      const keys = new Map(changed.map(key => [JSON.stringify(key), key])).values()
      const read = async (): Promise<void> => {
        for (const key of keys) await this.#read(key)
      }
      await Promise.all(Array.from({ length: readsAtOnce }, read))
      if (this.#dependencies.signal.aborted) break
      await pause(environment, peer.status().tab === 'follower' ? followerLagMs : 0, signal)
      for (const id of ids) this.#show(id)
      this.#onChange()
    }
    this.#isReading = false
  }

  /**
   * Reads an entry, with retries. It gives up on a permanent error, because an entry that this
   * device may not read is on none of its screens.
   */
  async #read(key: readonly [string, string]): Promise<void> {
    const { peer, environment, signal } = this.#dependencies
    for (let failures = 1; !signal.aborted; failures++) {
      try {
        return void (await peer.get(key, majorityOf(peer).read))
      } catch (error) {
        if (!isStoreError(error) || !error.retryable) return
        await pause(environment, jitteredBackoffMs(environment, failures, backoff), signal)
      }
    }
  }
}
