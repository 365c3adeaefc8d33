/**
 * Derives the live values of `peer.sync()`, such as `'saving'` or `'on the server'`, from the
 * outbox and the calls in flight. They only observe: a write is sent the same way whether or not
 * anybody subscribes.
 *
 * Each state belongs to a *scope*, which here is not a collection's scope, but whatever the caller
 * asks about: one key, one list, or the whole peer (`sync-scopes.ts`). `#reasons` lists what keeps
 * a scope from being on the server, and the first reason is its state. There are three kinds of
 * readers:
 *
 * - *Subscribers*, in this tab, each follow the state of one scope.
 * - *Followers* are the other tabs. They get the states of all scopes, which takes a *walk* through
 *   the whole outbox.
 * - *Listeners* only hear that the outbox has changed.
 *
 * The states come from three sources:
 *
 * - The calls in flight. The code that executes them reports them with `began` and `ended`. A
 *   *clear*, which deletes all items of some lists, is reported with `clearing`.
 * - The calls that have `failed`. Such a call leaves a *mark* on its scopes, which keeps them at
 *   `'refused'` for a while.
 * - The *outbox*, the device's queue of its own writes. An entry there is `waiting` until a peer
 *   acknowledges it, `held` while only other devices have it, or `refused`.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { documentNamed, documentOf } from '../../../dynamo/core/document-log.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { InFlightMap } from '../../../dynamo/core/containers/in-flight-map.ts'
import { failedKeysMax } from '../../../dynamo/core/limits.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import type { SyncState } from '../../api/sync.ts'
import type { Run } from '../../engine/driver/run.ts'
import { hasServers, reachableServers } from '../../engine/driver/servers.ts'
import type { CheckedScope } from '../../engine/input/call-input.ts'
import { pause } from '../../support/pause.ts'
import { holdersOf, whereCopiesAre } from '../local/unsent.ts'
import { live, type Live } from '../../support/live.ts'
import { untilAborted } from '../../support/wait.ts'
import type { OutboxEntry } from './entry.ts'
import type { StoredStage } from './entry-state.ts'
import type { Outbox } from './outbox.ts'
import { scopesOf, scopesOfClear, scopesOfKeys, wholePeer, type SyncUpdate } from './sync-scopes.ts'

/**
 * How often the subscribed states are computed while anything happens in the peer. They are polled,
 * because too many kinds of events can change them to follow each one. An idle peer computes
 * nothing.
 */
const checkEveryMs = 250
/**
 * With more refused writes than this, listeners are told only every `checkEveryMs`. The listener
 * behind `refused()` compares all refused writes with those that it last reported, which takes
 * long.
 */
const promptRefusalsMax = 2000
/**
 * Finding the states of all scopes takes a walk through the outbox, which is slow if the outbox is
 * large. So the pause between two walks grows by this much for each scope that the last walk has
 * found.
 */
const pauseMsPerScope = 0.1

/**
 * How long a rejected call keeps its scopes at `'refused'`. That is long enough for a user to
 * notice. The mark then expires, because the caller has had the error, and may now be waiting for
 * the state `'on the server'` for its other writes.
 */
const rejectedMs = 5000

/**
 * One key, or all keys that begin with a prefix. `name` is that key or prefix as a string, by
 * `toMapKey`. The whole peer has the empty prefix.
 */
interface Scope {
  readonly name: string
  readonly isKey: boolean
  /** The scope's unique id (`sync-scopes.ts`). The arrays called `scopes` hold such ids. */
  readonly id: string
}

/** Why the scopes of a key, or the scopes with these ids, are not `'on the server'`. */
type Reason =
  | { readonly state: SyncState; readonly key: Uint8Array }
  | { readonly state: SyncState; readonly scopes: readonly string[] }

/** The key of a call that is under way. `name` is the same key as a string. */
interface SavingWrite {
  readonly key: Uint8Array
  readonly name: string
}

/**
 * The peer whose states these are. Its run and its outbox are replaced when its storage is lost.
 */
interface SyncedPeer {
  readonly run: Pick<Run, 'clock' | 'connectivity' | 'options' | 'ringPeer'>
  readonly outbox: Pick<Outbox, 'dependents' | 'entries' | 'takesBatch'>
}

export class SyncStates {
  /** Are called after each periodic computation, for as long as a state has a subscriber. */
  readonly onChecked: Set<() => void> = new Set()
  readonly #peer: SyncedPeer
  /** The keys of each call under way. */
  readonly #saving = new InFlightMap<number, readonly Uint8Array[]>()
  /**
   * The clears under way. Each maps the key prefixes of its lists to the ids of the scopes that are
   * `'saving'` because of it.
   */
  readonly #clears = new Map<readonly string[], readonly string[]>()
  /**
   * The scopes in which a write has failed and none has begun since, each with the time until which
   * its state is `'refused'`.
   */
  readonly #failedScopes = new RecentMap<string, number>(failedKeysMax)
  readonly #subscribers = new Map<(state: SyncState) => void, Scope>()
  readonly #listeners = new Set<() => void>()
  /** The tabs that follow this peer, which runs in the leader's tab. */
  readonly #followers = new Set<(update: SyncUpdate) => void>()
  /**
   * What the following tabs have been told. `rest` is the state of every scope that is not in
   * `states`.
   */
  #sentToFollowers: { readonly rest: SyncState; readonly states: Map<string, SyncState> } = {
    rest: 'saving',
    states: new Map()
  }
  /** The earliest time for the next walk through the outbox. See `pauseMsPerScope`. */
  #nextWalkMs = 0
  /** When the `'refused'` mark of the latest rejected call expires. */
  #rejectedUntilMs = 0
  /** The number of the latest write call. */
  #lastCall = 0
  #cancelCheck: (() => void) | undefined
  #isNotifyScheduled = false
  #isStopped = false

  constructor(peer: SyncedPeer) {
    this.#peer = peer
  }

  live(asked: CheckedScope): Live<SyncState> {
    const { key, list } = asked
    const name = toMapKey(key ?? (list === undefined ? new Uint8Array(0) : listPrefix(list)))
    const scope = { name, isKey: key !== undefined, id: scopesOf(asked)[0] }
    const read = (): SyncState => this.#state(scope)
    const follow = (set: (state: SyncState) => void, signal: AbortSignal): void => {
      this.#subscribers.set(set, scope)
      signal.addEventListener('abort', () => this.#subscribers.delete(set))
      set(read())
      this.checkSoon()
    }
    return live('saving', follow, read)
  }

  /**
   * Tells a following tab the states of all scopes, and then each change. Returns a function that
   * unsubscribes.
   */
  follow(send: (update: SyncUpdate) => void): () => void {
    this.#sendChanges()
    this.#followers.add(send)
    send({ rest: this.#sentToFollowers.rest, states: [...this.#sentToFollowers.states] })
    this.checkSoon()
    return () => void this.#followers.delete(send)
  }

  /**
   * Calls `listener` now, and whenever the outbox has changed. Returns a function that
   * unsubscribes.
   */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    listener()
    return () => void this.#listeners.delete(listener)
  }

  /** The names of the keys and lists that calls under way are writing or clearing. */
  underWay(): readonly string[] {
    return [...this.#savingWrites().map(({ name }) => name), ...[...this.#clears.keys()].flat()]
  }

  /** The length of {@link underWay}, which costs nothing for each key of a batch. */
  get countUnderWay(): number {
    const calls = [...this.#saving.values(), ...this.#clears.keys()]
    return calls.reduce((count, { length }) => count + length, 0)
  }

  /** Returns a function that is true until all calls that are under way now have ended. */
  stillUnderWay(): () => boolean {
    const last = this.#lastCall
    const clears = [...this.#clears.keys()]
    return () =>
      [...this.#saving].some(([call]) => call <= last) ||
      clears.some(clear => this.#clears.has(clear))
  }

  /** Resolves when owners have taken all writes, or when one of the signals aborts. */
  async sent(signals: readonly (AbortSignal | undefined)[]): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const unsubscribe = this.onChange(() =>
      this.#peer.outbox.entries.at.waiting.size === 0 ? resolve() : undefined
    )
    await untilAborted(signals, () => promise)
    unsubscribe()
  }

  /** Call when the outbox has changed. Listeners hear once of all the changes of one step. */
  readonly notify = (): void => {
    this.checkSoon()
    const readers = this.#subscribers.size + this.#listeners.size + this.#followers.size
    if (this.#isNotifyScheduled || readers === 0) return
    this.#isNotifyScheduled = true
    const { run, outbox } = this.#peer
    const hasManyRefusals = outbox.entries.at.refused.size > promptRefusalsMax && !this.#isStopped
    void (hasManyRefusals ? pause(run.clock, checkEveryMs) : Promise.resolve()).then(() => {
      this.#isNotifyScheduled = false
      for (const listener of this.#listeners) listener()
      if (this.#saving.size === 0) this.#refresh()
    })
  }

  /**
   * Call when a call that writes these keys begins. Returns its number for {@link ended}. A
   * following tab gets one message.
   */
  began(keys: readonly Uint8Array[]): number {
    // A subscriber may begin another write, which takes the next number.
    const call = ++this.#lastCall
    this.#saving.set(call, keys)
    this.checkSoon()
    if (this.#failedScopes.size + this.#followers.size > 0) {
      const scopes = scopesOfKeys(keys)
      for (const scope of scopes) this.#failedScopes.take(scope)
      this.#sendAtOnce(scopes, 'saving')
    }
    if (this.#subscribers.size === 0) return call
    // The first of a batch's thousands of keys usually decides.
    const names: string[] = []
    for (const [set, scope] of [...this.#subscribers])
      if (keys.some((key, at) => isIn(scope, (names[at] ??= toMapKey(key))))) set('saving')
    return call
  }

  /** Like {@link failed}, for a batch. A batch that the outbox goes on sending has not failed. */
  failedAll(keys: readonly Uint8Array[], error: unknown): void {
    if (!isStoreError(error) || error.code === 'ERR_ABORTED') return
    const { outbox, run } = this.#peer
    if (error.outcome !== 'none' && outbox.takesBatch) return
    // `#failedScopes` is bounded and evicts its oldest marks. `scopesOfKeys` gives the wider scopes
    // last, so the many keys of a large batch do not evict them.
    this.#recordFailure(scopesOfKeys(keys), run.clock.monotonicMs() + rejectedMs)
  }

  /**
   * Call when a clear of these lists begins. Writes to the lists wait for the clear. Returns the
   * function to call when the clear has ended.
   */
  clearing(lists: readonly Uint8Array[]): () => void {
    const prefixes = lists.map(list => toMapKey(listPrefix(list)))
    const scopes = scopesOfClear(lists)
    this.#clears.set(prefixes, scopes)
    this.checkSoon()
    for (const scope of scopes) this.#failedScopes.take(scope)
    this.#sendAtOnce(scopes, 'saving')
    this.#refresh()
    return () => void this.#clears.delete(prefixes)
  }

  ended(call: number): void {
    this.#saving.delete(call)
  }

  /**
   * Call when a write call has failed. An error that the application's own function has thrown does
   * not count.
   */
  failed(scope: CheckedScope, error: unknown): void {
    const { key } = scope
    if (!isStoreError(error)) return
    // A write that its caller has called off has not failed, and neither has one that goes on from
    // the outbox.
    if (error.code === 'ERR_ABORTED' && error.outcome === 'none') return
    const entries = key === undefined ? [] : this.#peer.outbox.entries.ofKey(key)
    if (error.outcome !== 'none' && entries.some(({ stage }) => stage === 'waiting')) return
    this.rejected(scope)
  }

  /**
   * Marks the scope as `'refused'` for a few seconds. For a Yjs document the mark stays until the
   * next write. The application makes no call for such an edit, so it gets no error, and this state
   * is all that tells of the failure.
   */
  rejected(scope: CheckedScope): void {
    if (scope.key !== undefined && documentOf(scope.key) !== undefined) this.lost(scope)
    else this.#recordFailure(scopesOf(scope), this.#peer.run.clock.monotonicMs() + rejectedMs)
  }

  /**
   * Marks the scope as `'refused'` until its next write. Use it where no caller gets an error, as
   * when unsent writes are lost with the device's storage.
   */
  lost(scope: CheckedScope): void {
    this.#recordFailure(scopesOf(scope), Number.POSITIVE_INFINITY)
  }

  #hasFailed(scope: string): boolean {
    const untilMs = this.#failedScopes.get(scope)
    return untilMs !== undefined && untilMs > this.#peer.run.clock.monotonicMs()
  }

  #recordFailure(scopes: readonly string[], untilMs: number): void {
    for (const each of scopes)
      this.#failedScopes.set(each, Math.max(untilMs, this.#failedScopes.get(each) ?? 0))
    if (Number.isFinite(untilMs)) this.#rejectedUntilMs = untilMs
    this.#sendAtOnce(scopes, 'refused')
    this.notify()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelCheck?.()
  }

  /** Call when something has happened that may change a state. */
  readonly checkSoon = (): void => {
    if (this.#isStopped || this.#subscribers.size + this.#followers.size === 0) return
    this.#cancelCheck ??= this.#peer.run.clock.schedule(checkEveryMs, () => {
      this.#cancelCheck = undefined
      if (this.#mayChangeWithoutEvent()) this.checkSoon()
      this.#refresh()
      for (const checked of this.onChecked) checked()
    })
  }

  /** True while a call is under way, a mark is about to expire, or a walk is being put off. */
  #mayChangeWithoutEvent(): boolean {
    const untilMs = Math.max(this.#rejectedUntilMs, this.#nextWalkMs)
    return this.#saving.size + this.#clears.size > 0 || this.#peer.run.clock.monotonicMs() < untilMs
  }

  #refresh(): void {
    const saving = this.#savingWrites()
    for (const [set, scope] of [...this.#subscribers]) set(this.#state(scope, saving))
    if (this.#followers.size > 0 && this.#peer.run.clock.monotonicMs() >= this.#nextWalkMs)
      this.#sendChanges()
  }

  /**
   * Sends a state without waiting for the next walk. Say that Ada edits in a follower tab that
   * shows `'on the server'`. The new state must reach her tab before her call resolves, or she
   * would see an unsent edit marked as safe.
   */
  #sendAtOnce(scopes: readonly string[], state: SyncState): void {
    if (this.#followers.size === 0) return
    const { rest, states } = this.#sentToFollowers
    // `'saving'` outranks every other state (`#reasons`), and another call of the scope may still
    // be under way. So only a walk takes a scope out of `'saving'`.
    const changed = scopes.filter(
      name => states.get(name) !== state && states.get(name) !== 'saving'
    )
    for (const name of changed) states.set(name, state)
    if (changed.length > 0)
      for (const send of this.#followers) send({ rest, states: changed.map(name => [name, state]) })
  }

  /**
   * Walks through the outbox to find the states of all scopes, and sends the following tabs those
   * that have changed.
   */
  #sendChanges(): void {
    const { run } = this.#peer
    const before = this.#sentToFollowers
    // The filter matches no key, which gives the state of a scope that has no copies to deliver.
    const rest = whereCopiesAre(run, () => false)
    const states = this.#statesOfAllScopes(rest)
    this.#sentToFollowers = { rest, states }
    this.#nextWalkMs = run.clock.monotonicMs() + states.size * pauseMsPerScope
    const changed = [...new Set([...before.states.keys(), ...states.keys()])].filter(
      name => states.get(name) !== before.states.get(name)
    )
    if (changed.length === 0 && rest === before.rest) return
    for (const send of this.#followers)
      send({ rest, states: changed.map(name => [name, states.get(name)]) })
  }

  /** The states of the scopes that have a reason. Every other scope has the state `rest`. */
  #statesOfAllScopes(rest: SyncState): Map<string, SyncState> {
    const states = new Map<string, SyncState>()
    const addReason = (reason: Reason): void => {
      for (const name of 'key' in reason ? scopesOf(reason) : reason.scopes)
        if (!states.has(name)) states.set(name, reason.state)
    }
    for (const reason of this.#reasons(undefined, this.#savingWrites())) addReason(reason)
    if (rest !== 'on the server') return states
    // The replica here may still have copies that their other holders lack.
    const lagging = holdersOf(this.#peer.run).laggingKeys(() => true)
    for (const [key, state] of lagging) addReason({ state, key })
    return states
  }

  /**
   * The state of one scope is that of its first reason. Without a reason, the outbox is done with
   * the scope. This peer's replica may still have copies that no server has, which `whereCopiesAre`
   * checks.
   */
  #state(scope: Scope, saving = this.#savingWrites()): SyncState {
    const [first] = this.#reasons(scope, saving)
    return first?.state ?? whereCopiesAre(this.#peer.run, name => isIn(scope, name))
  }

  /**
   * The calls and entries that keep `scope` from being on the server, or without a scope those of
   * all scopes. Of the reasons that concern a scope, the first gives it its state.
   */
  *#reasons(scope: Scope | undefined, saving: readonly SavingWrite[]): Generator<Reason> {
    for (const { key, name } of saving)
      if (scope === undefined || isIn(scope, name)) yield { state: 'saving', key }
    for (const [prefixes, scopes] of this.#clears)
      if (scope === undefined || prefixes.some(prefix => overlapsList(scope, prefix)))
        yield { state: 'saving', scopes }
    const failed =
      scope === undefined ? [...this.#failedScopes.entries()].map(([id]) => id) : [scope.id]
    for (const id of failed) if (this.#hasFailed(id)) yield { state: 'refused', scopes: [id] }
    for (const stage of ['refused', 'waiting', 'held', 'redirected'] as const)
      for (const { key } of this.#entriesAt(stage, scope))
        yield { state: stage === 'refused' ? 'refused' : this.#stateOfUnsent(key), key }
    // A *dependent* write is sent only after the writes before it (`dependent-writes.ts`). Say that
    // Ada saves a report and presses "submit". Until "submit" is sent, it also counts in the
    // report's scopes. Otherwise she would see `'on the server'` there, and might close the page
    // too early.
    for (const [{ key }, { names }] of this.#peer.outbox.dependents.earlierScopes)
      if (scope === undefined || names.has(scope.id))
        yield { state: this.#stateOfUnsent(key), scopes: scope ? [scope.id] : [...names] }
  }

  /** For a key or a list, one entry is enough. It is found without a walk through the outbox. */
  #entriesAt(
    stage: Exclude<StoredStage, 'delivered'> | 'redirected',
    scope: Scope | undefined
  ): Iterable<OutboxEntry> {
    const { entries } = this.#peer.outbox
    if (scope === undefined || scope.id === wholePeer) return entries.at[stage].entries.values()
    const isAtStage = (each: OutboxEntry): boolean =>
      entries.at[stage].entries.get(each.number) === each
    const own = scope.isKey ? entries.of(scope.name).find(isAtStage) : undefined
    const entry = own ?? entries.at[stage].oldestIn(scope.id)
    return entry === undefined ? [] : [entry]
  }

  #savingWrites(): readonly SavingWrite[] {
    return [...this.#saving.values()].flat().map(key => ({ key, name: toMapKey(key) }))
  }

  #stateOfUnsent(key: Uint8Array): SyncState {
    const { run } = this.#peer
    const isOnItsWay =
      run.connectivity.isReaching && (!hasServers(run) || reachableServers(run, key).length > 0)
    return isOnItsWay ? 'saved here' : 'waiting for the network'
  }
}

/** True if the scope contains the list whose keys begin with `prefix`, or lies within that list. */
function overlapsList(scope: Scope, prefix: string): boolean {
  return isIn(scope, prefix) || scope.name.startsWith(prefix)
}

/**
 * An edit of a Yjs document is an item of its log, and also counts as a write of the document's
 * key.
 */
function isIn({ name, isKey }: Scope, key: string): boolean {
  const matches = (each: string | undefined): boolean =>
    isKey ? each === name : each?.startsWith(name) === true
  return matches(key) || matches(documentNamed(key))
}
