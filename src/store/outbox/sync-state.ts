/** The live values of `peer.sync()`. They only look: a write travels the same way whether or not anybody asks. */
import { toMapKey } from '../../core/bytes.ts'
import { documentNamed, documentOf } from '../../core/document-log.ts'
import { isStoreError } from '../../core/errors.ts'
import { InFlightMap } from '../../core/in-flight-map.ts'
import { failedKeysMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/recent-map.ts'
import { listPrefix, partsOf } from '../../core/ring/two-part-key.ts'
import { isRoomKey } from '../../core/room-key.ts'
import { presencePrefix } from '../../core/room-prefix.ts'
import type { SyncState } from '../api/sync.ts'
import type { Run } from '../engine/run.ts'
import { hasServers, reachableServers } from '../engine/servers.ts'
import type { CheckedScope } from '../input/call-input.ts'
import { whereCopiesAre } from '../local/unsent.ts'
import { live, type Live } from '../runtime/live.ts'
import { pause, untilAborted } from '../runtime/wait.ts'
import type { Entry, Stage } from './entry.ts'
import type { Outbox } from './outbox.ts'

/** How often subscribed states are computed. Too many events bear on them to follow each. */
const checkEveryMs = 250
/** A longer list of refused writes is compared only that often too. */
const promptRefusalsMax = 2000

/** One key, or all keys that begin with a prefix. Both are given by {@link toMapKey}. */
interface Scope {
  readonly name: string
  readonly isKey: boolean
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
  /** For each clear under way, what the keys of its lists begin with. */
  readonly #clears = new Set<readonly string[]>()
  /** The scopes in which a call has failed, and no write has begun since. */
  readonly #failed = new RecentMap<string, true>(failedKeysMax)
  readonly #states = new Map<(state: SyncState) => void, Scope>()
  readonly #listeners = new Set<() => void>()
  /** The Yjs documents whose edits may be in this outbox. Only for their keys must all entries be looked through. */
  readonly #documents = new WeakMap<Outbox, Set<string>>()
  #calls = 0
  #cancel: (() => void) | undefined
  #hasNews = false
  #isStopped = false

  constructor(peer: SyncedPeer) {
    this.#peer = peer
  }

  live({ key, list }: CheckedScope): Live<SyncState> {
    const scope = { name: toMapKey(key ?? (list === undefined ? new Uint8Array(0) : listPrefix(list))), isKey: key !== undefined }
    const { subscribe } = live<SyncState>('saving', (set, signal) => {
      this.#states.set(set, scope)
      signal.addEventListener('abort', () => this.#states.delete(set))
      set(this.#state(scope))
      this.#schedule()
    })
    return { subscribe, snapshot: () => this.#state(scope) }
  }

  /** Calls `listener` now, and whenever the outbox has news. Returns a function that unsubscribes. */
  onNews(listener: () => void): () => void {
    this.#listeners.add(listener)
    listener()
    return () => void this.#listeners.delete(listener)
  }

  /** Resolves when other peers have all writes, or when one of the signals aborts. */
  async sent(signals: readonly (AbortSignal | undefined)[]): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const unsubscribe = this.onNews(() => (this.#peer.outbox.entries.at.waiting.size === 0 ? resolve() : undefined))
    await untilAborted(signals, () => promise)
    unsubscribe()
  }

  /** All news of one step are told together. */
  readonly news = (): void => {
    if (this.#hasNews || this.#states.size + this.#listeners.size === 0) return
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
    if (this.#failed.size > 0) for (const scope of scopesOf(key)) this.#failed.take(scope)
    const document = this.#peer.run.options.durable ? undefined : documentOf(key)
    if (document !== undefined) this.#documentsInOutbox().add(toMapKey(document))
    if (this.#states.size === 0) return this.#calls
    const name = toMapKey(key)
    for (const [set, scope] of [...this.#states]) if (isIn(scope, name)) set('saving')
    return this.#calls
  }

  /** A clear of these lists begins, and their writes wait for it. Returns the function that says when it has ended. */
  clearing(lists: readonly Uint8Array[]): () => void {
    const prefixes = lists.map(list => toMapKey(listPrefix(list)))
    this.#clears.add(prefixes)
    for (const name of ['', ...prefixes]) this.#failed.take(nameOf({ name, isKey: false }))
    this.#check()
    return () => void this.#clears.delete(prefixes)
  }

  ended(call: number): void {
    this.#saving.delete(call)
  }

  /** A call that writes has failed. An error that the application's own function has thrown is its own affair. */
  failed(key: Uint8Array, error: unknown): void {
    if (!isStoreError(error) || isRoomKey(key)) return
    // A write that its caller has called off has not failed, and neither has one that goes on from the outbox.
    if (error.code === 'ERR_ABORTED' && error.outcome === 'none') return
    if (error.outcome !== 'none' && this.#peer.outbox.entries.ofKey(key).some(({ stage }) => stage === 'waiting')) return
    this.noteFailure(key)
  }

  noteFailure(key: Uint8Array): void {
    for (const scope of scopesOf(key)) this.#failed.set(scope, true)
    this.news()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  #schedule(): void {
    if (this.#isStopped || this.#states.size === 0) return
    this.#cancel ??= this.#peer.run.clock.schedule(checkEveryMs, () => {
      this.#cancel = undefined
      this.#schedule()
      this.#check()
    })
  }

  #check(): void {
    const saving = this.#savingNames()
    for (const [set, scope] of [...this.#states]) set(this.#state(scope, saving))
  }

  #savingNames(): readonly string[] {
    return [...this.#saving.values()].map(key => toMapKey(key))
  }

  #state(scope: Scope, saving = this.#savingNames()): SyncState {
    const { run } = this.#peer
    const isCleared = (prefix: string): boolean => isIn(scope, prefix) || scope.name.startsWith(prefix)
    if (saving.some(name => isIn(scope, name)) || [...this.#clears].flat().some(isCleared)) return 'saving'
    if (this.#failed.get(nameOf(scope)) === true || this.#first(scope, 'refused') !== undefined) return 'refused'
    const unsent = this.#first(scope, 'waiting') ?? this.#first(scope, 'held')
    if (unsent === undefined) return whereCopiesAre(run, name => isIn(scope, name) && !name.startsWith(presencePrefix))
    const isOnItsWay = run.connectivity.isReaching && (!hasServers(run) || reachableServers(run, unsent.key).length > 0)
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
    const documents = this.#documents.get(outbox) ?? new Set(outbox.entries.undelivered().flatMap(({ name }) => documentNamed(name) ?? []))
    this.#documents.set(outbox, documents)
    return documents
  }
}

/** An edit of a Yjs document is an item of its log, and also counts as a write of the document's key. */
function isIn({ name, isKey }: Scope, key: string): boolean {
  const matches = (each: string | undefined): boolean => (isKey ? each === name : each?.startsWith(name) === true)
  return matches(key) || matches(documentNamed(key))
}

function nameOf({ name, isKey }: Scope): string {
  return `${isKey ? '=' : '*'}${name}`
}

/** The names of all scopes that have this key. */
function scopesOf(key: Uint8Array): readonly string[] {
  const prefixes = ['', ...(partsOf(key)?.slice(0, 1) ?? []).map(list => toMapKey(listPrefix(list)))]
  const own = [nameOf({ name: toMapKey(key), isKey: true }), ...prefixes.map(name => nameOf({ name, isKey: false }))]
  const document = documentOf(key)
  return document === undefined ? own : [...own, ...scopesOf(document)]
}
