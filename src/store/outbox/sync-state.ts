/**
 * The live values of `peer.sync()`. They only look: a write travels the same way whether or not
 * anybody asks.
 */
import { toMapKey } from '../../core/bytes.ts'
import { documentNamed, documentOf } from '../../core/document-log.ts'
import { isStoreError } from '../../core/errors.ts'
import { InFlightMap } from '../../core/in-flight-map.ts'
import { failedKeysMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/recent-map.ts'
import { listPrefix } from '../../core/ring/two-part-key.ts'
import { isRoomKey } from '../../core/room-key.ts'
import { presencePrefix } from '../../core/room-prefix.ts'
import type { SyncState } from '../api/sync.ts'
import type { Run } from '../engine/run.ts'
import { hasServers, reachableServers } from '../engine/servers.ts'
import type { CheckedScope } from '../input/call-input.ts'
import { hintedCopies, whereCopiesAre } from '../local/unsent.ts'
import { live, type Live } from '../runtime/live.ts'
import { pause, untilAborted } from '../runtime/wait.ts'
import type { Entry, Stage } from './entry.ts'
import type { Outbox } from './outbox.ts'
import { scopesOf, scopesOfClear, type SyncNews } from './sync-scopes.ts'

/** How often subscribed states are computed. Too many events bear on them to follow each. */
const checkEveryMs = 250
/** A longer list of refused writes is compared only that often too. */
const promptRefusalsMax = 2000
/**
 * Finding the states of all scopes takes a walk through the outbox. So the next walk waits this
 * long for each scope that it has found.
 */
const pauseMsPerScope = 0.1

/**
 * How long a rejected call keeps its scopes at `'refused'`. That is enough for a user to notice.
 * Its caller has had the error, and may go on to wait until the other writes are on the server.
 */
const rejectedMs = 5000

/** One key, or all keys that begin with a prefix. Both are given by {@link toMapKey}. */
interface Scope {
  readonly name: string
  readonly isKey: boolean
  /** Its name among all scopes (`sync-scopes.ts`). */
  readonly id: string
}

/** A peer outlives the loss of its storage, and with it its outbox. */
interface SyncedPeer {
  readonly run: Run
  readonly outbox: Outbox
}

export class SyncStates {
  readonly #peer: SyncedPeer
  /** The keys of the calls under way. */
  readonly #saving = new InFlightMap<number, Uint8Array>()
  /**
   * For each clear under way, what the keys of its lists begin with, and the scopes that are
   * saving.
   */
  readonly #clears = new Map<readonly string[], readonly string[]>()
  /**
   * The scopes in which a write has failed and none has begun since, and until when they say so.
   */
  readonly #failed = new RecentMap<string, number>(failedKeysMax)
  readonly #states = new Map<(state: SyncState) => void, Scope>()
  readonly #listeners = new Set<() => void>()
  /** The following tabs, and the states that they know. */
  readonly #followers = new Set<(news: SyncNews) => void>()
  #told: { readonly rest: SyncState; readonly states: Map<string, SyncState> } = {
    rest: 'saving',
    states: new Map()
  }
  #nextWalkMs = 0
  /**
   * The Yjs documents whose edits may be in this outbox. Only for their keys must all entries be
   * looked through.
   */
  readonly #documents = new WeakMap<Outbox, Set<string>>()
  #calls = 0
  #cancel: (() => void) | undefined
  #hasNews = false
  #isStopped = false

  constructor(peer: SyncedPeer) {
    this.#peer = peer
  }

  live(asked: CheckedScope): Live<SyncState> {
    const { key, list } = asked
    const name = toMapKey(key ?? (list === undefined ? new Uint8Array(0) : listPrefix(list)))
    const scope = { name, isKey: key !== undefined, id: scopesOf(asked)[0] }
    const { subscribe } = live<SyncState>('saving', (set, signal) => {
      this.#states.set(set, scope)
      signal.addEventListener('abort', () => this.#states.delete(set))
      set(this.#state(scope))
      this.#schedule()
    })
    return { subscribe, snapshot: () => this.#state(scope) }
  }

  /**
   * Tells a following tab the states of all scopes, and then each change. Returns a function that
   * unsubscribes.
   */
  follow(tell: (news: SyncNews) => void): () => void {
    this.#tellChanges()
    this.#followers.add(tell)
    tell({ rest: this.#told.rest, states: [...this.#told.states] })
    this.#schedule()
    return () => void this.#followers.delete(tell)
  }

  /**
   * Calls `listener` now, and whenever the outbox has news. Returns a function that unsubscribes.
   */
  onNews(listener: () => void): () => void {
    this.#listeners.add(listener)
    listener()
    return () => void this.#listeners.delete(listener)
  }

  /** Resolves when other peers have all writes, or when one of the signals aborts. */
  async sent(signals: readonly (AbortSignal | undefined)[]): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const unsubscribe = this.onNews(() =>
      this.#peer.outbox.entries.at.waiting.size === 0 ? resolve() : undefined
    )
    await untilAborted(signals, () => promise)
    unsubscribe()
  }

  /** All news of one step are told together. */
  readonly news = (): void => {
    if (this.#hasNews || this.#states.size + this.#listeners.size + this.#followers.size === 0)
      return
    this.#hasNews = true
    const { run, outbox } = this.#peer
    const isLong = outbox.entries.at.refused.size > promptRefusalsMax && !this.#isStopped
    void (isLong ? pause(run.clock, checkEveryMs) : Promise.resolve()).then(() => {
      this.#hasNews = false
      for (const listener of this.#listeners) listener()
      if (this.#saving.size === 0) this.#check()
    })
  }

  /** A call that writes begins. Returns its number for {@link ended}. */
  began(key: Uint8Array): number {
    if (isRoomKey(key)) return 0
    this.#saving.set(++this.#calls, key)
    if (this.#failed.size > 0) for (const scope of scopesOf({ key })) this.#failed.take(scope)
    if (this.#followers.size > 0) this.#tellAtOnce(scopesOf({ key }), 'saving')
    const document = this.#peer.run.options.durable ? undefined : documentOf(key)
    if (document !== undefined) this.#documentsInOutbox().add(toMapKey(document))
    if (this.#states.size === 0) return this.#calls
    const name = toMapKey(key)
    for (const [set, scope] of [...this.#states]) if (isIn(scope, name)) set('saving')
    return this.#calls
  }

  /**
   * A clear of these lists begins, and their writes wait for it. Returns the function that says
   * when it has ended.
   */
  clearing(lists: readonly Uint8Array[]): () => void {
    const prefixes = lists.map(list => toMapKey(listPrefix(list)))
    const scopes = scopesOfClear(lists)
    this.#clears.set(prefixes, scopes)
    for (const scope of scopes) this.#failed.take(scope)
    this.#tellAtOnce(scopes, 'saving')
    this.#check()
    return () => void this.#clears.delete(prefixes)
  }

  ended(call: number): void {
    this.#saving.delete(call)
  }

  /**
   * A call that writes has failed. An error that the application's own function has thrown is its
   * own affair.
   */
  failed(scope: CheckedScope, error: unknown): void {
    const { key } = scope
    if (!isStoreError(error) || (key !== undefined && isRoomKey(key))) return
    // A write that its caller has called off has not failed, and neither has one that goes on from
    // the outbox.
    if (error.code === 'ERR_ABORTED' && error.outcome === 'none') return
    const entries = key === undefined ? [] : this.#peer.outbox.entries.ofKey(key)
    if (error.outcome !== 'none' && entries.some(({ stage }) => stage === 'waiting')) return
    this.rejected(scope)
  }

  /**
   * A call was rejected. The edits of a Yjs document are no calls of the application, which has had
   * no error for them.
   */
  rejected(scope: CheckedScope): void {
    if (scope.key !== undefined && documentOf(scope.key) !== undefined) this.lost(scope)
    else this.#noteFailure(scope, this.#peer.run.clock.monotonicMs() + rejectedMs)
  }

  /** A write has failed, and no caller was told. */
  lost(scope: CheckedScope): void {
    this.#noteFailure(scope, Number.POSITIVE_INFINITY)
  }

  /**
   * The Yjs documents with edits that are only in a `Doc`: a write to the log has failed and none
   * has begun since, or one is under way.
   */
  unsavedDocuments(): ReadonlySet<string> {
    // The scope of a list is `*` and the list's prefix. With any item, that prefix is a key.
    const failed = [...this.#failed.entries()]
      .filter(([scope, untilMs]) => scope.startsWith('*') && untilMs === Number.POSITIVE_INFINITY)
      .map(([scope]) => `${scope.slice(1)}item`)
    return new Set([...failed, ...this.#savingNames()].flatMap(name => documentNamed(name) ?? []))
  }

  #hasFailed(scope: string): boolean {
    const untilMs = this.#failed.get(scope)
    return untilMs !== undefined && untilMs > this.#peer.run.clock.monotonicMs()
  }

  #noteFailure(scope: CheckedScope, untilMs: number): void {
    const scopes = scopesOf(scope)
    for (const each of scopes)
      this.#failed.set(each, Math.max(untilMs, this.#failed.get(each) ?? 0))
    this.#tellAtOnce(scopes, 'refused')
    this.news()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  #schedule(): void {
    if (this.#isStopped || this.#states.size + this.#followers.size === 0) return
    this.#cancel ??= this.#peer.run.clock.schedule(checkEveryMs, () => {
      this.#cancel = undefined
      this.#schedule()
      this.#check()
    })
  }

  #check(): void {
    const saving = this.#savingNames()
    for (const [set, scope] of [...this.#states]) set(this.#state(scope, saving))
    if (this.#followers.size > 0 && this.#peer.run.clock.monotonicMs() >= this.#nextWalkMs)
      this.#tellChanges()
  }

  /**
   * A state that takes back `'on the server'` must reach a tab before the answer to its call does.
   * The next walk corrects the rest.
   */
  #tellAtOnce(scopes: readonly string[], state: SyncState): void {
    if (this.#followers.size === 0) return
    const { rest, states } = this.#told
    const changed = scopes.filter(
      name => states.get(name) !== state && states.get(name) !== 'saving'
    )
    for (const name of changed) states.set(name, state)
    if (changed.length > 0)
      for (const tell of this.#followers) tell({ rest, states: changed.map(name => [name, state]) })
  }

  #tellChanges(): void {
    const { run } = this.#peer
    const before = this.#told
    const rest = whereCopiesAre(run, () => false)
    const states = new Map<string, SyncState>()
    for (const [scopes, state] of this.#reasons(rest))
      for (const name of scopes) if (!states.has(name)) states.set(name, state)
    this.#told = { rest, states }
    this.#nextWalkMs = run.clock.monotonicMs() + states.size * pauseMsPerScope
    const changed = [...new Set([...before.states.keys(), ...states.keys()])].filter(
      name => states.get(name) !== before.states.get(name)
    )
    if (changed.length === 0 && rest === before.rest) return
    for (const tell of this.#followers)
      tell({ rest, states: changed.map(name => [name, states.get(name)]) })
  }

  /**
   * All that gives scopes another state than `rest`, in the order in which `#state` looks at it.
   */
  *#reasons(rest: SyncState): Generator<readonly [scopes: readonly string[], state: SyncState]> {
    const { run, outbox } = this.#peer
    const { refused, waiting, held } = outbox.entries.at
    for (const key of this.#saving.values()) yield [scopesOf({ key }), 'saving']
    for (const scopes of this.#clears.values()) yield [scopes, 'saving']
    for (const [scope] of this.#failed.entries())
      if (this.#hasFailed(scope)) yield [[scope], 'refused']
    for (const entry of refused.entries.values()) yield [scopesOf(entry), 'refused']
    for (const { entries } of [waiting, held])
      for (const entry of entries.values()) yield [scopesOf(entry), this.#stateOfUnsent(entry)]
    if (rest !== 'on the server') return
    for (const [key, state] of hintedCopies(run, name => !name.startsWith(presencePrefix)))
      yield [scopesOf({ key }), state]
  }

  #savingNames(): readonly string[] {
    return [...this.#saving.values()].map(key => toMapKey(key))
  }

  #state(scope: Scope, saving = this.#savingNames()): SyncState {
    const { run } = this.#peer
    const isCleared = (prefix: string): boolean =>
      isIn(scope, prefix) || scope.name.startsWith(prefix)
    if (saving.some(name => isIn(scope, name)) || [...this.#clears.keys()].flat().some(isCleared))
      return 'saving'
    if (this.#hasFailed(scope.id) || this.#first(scope, 'refused') !== undefined) return 'refused'
    const unsent = this.#first(scope, 'waiting') ?? this.#first(scope, 'held')
    if (unsent === undefined)
      return whereCopiesAre(run, name => isIn(scope, name) && !name.startsWith(presencePrefix))
    return this.#stateOfUnsent(unsent)
  }

  #stateOfUnsent({ key }: Entry): SyncState {
    const { run } = this.#peer
    const isOnItsWay =
      run.connectivity.isReaching && (!hasServers(run) || reachableServers(run, key).length > 0)
    return isOnItsWay ? 'saved here' : 'waiting for the network'
  }

  #first(scope: Scope, stage: Stage): Entry | undefined {
    const { entries } = this.#peer.outbox
    const isOneKey = scope.isKey && !this.#documentsInOutbox().has(scope.name)
    for (const entry of isOneKey ? entries.of(scope.name) : entries.at[stage].entries.values())
      if (entry.stage === stage && isIn(scope, entry.name)) return entry
    return undefined
  }

  #documentsInOutbox(): Set<string> {
    const { outbox } = this.#peer
    const documents =
      this.#documents.get(outbox) ??
      new Set(outbox.entries.undelivered().flatMap(({ name }) => documentNamed(name) ?? []))
    this.#documents.set(outbox, documents)
    return documents
  }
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
