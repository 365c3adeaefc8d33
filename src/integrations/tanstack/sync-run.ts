/**
 * Syncs live lists into a TanStack DB collection, from its start to its clean-up. A *scope* is one
 * list of a dynamesh collection, such as a team's. Each followed scope has a `FollowedList`, which
 * turns that list's states into row changes. This class takes those changes, and commits them to
 * TanStack DB through its `sink`. It does so in time-sliced batches, so that a large list does not
 * freeze the page.
 */
import type { SyncConfig } from '@tanstack/db'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { CollectionReads, LiveEntries } from '../../store/api/collections.ts'
import { errorsOf, FollowedList, type RowChange } from './followed-list.ts'
import type { AnyRow, RowShape } from './rows.ts'
import type { RowsState } from './types.ts'

export type Sink = Parameters<SyncConfig<AnyRow, string>['sync']>[0]
/** `undefined` stands for the collection's own list. */
export type Scope = string | undefined
export type Scopes = readonly Scope[] | Pick<CollectionReads<unknown>, 'live'>

interface RunDependencies {
  readonly shape: RowShape
  listOf(scope: Scope): Pick<CollectionReads<unknown>, 'live'>
  onState(state: RowsState): void
}

/**
 * Commits are kept small, because TanStack DB runs its queries within a commit. From 512 changes in
 * one commit on, it also sorts all its keys again.
 */
const commitChangesMax = 250
/** Time slicing: after this time the run yields, so that the page can render and take input. */
const sliceMs = 10

export class SyncRun {
  readonly #sink: Sink
  readonly #dependencies: RunDependencies
  readonly #lists = new Map<Scope, FollowedList>()
  /** The lists that may have changes to hand over. */
  readonly #dirtyLists = new Map<Scope, FollowedList>()
  readonly #catchUpWaiters: (() => void)[] = []
  /** The latest entries of the collection whose ids are the scopes, if `follow` was given one. */
  #scopeIndex: LiveEntries<unknown> | undefined
  #unsubscribeIndex: (() => void) | undefined
  #nextSlice: ReturnType<typeof setTimeout> | undefined
  /**
   * True while `#flush` must not be entered. It is set during a flush, because a commit calls the
   * app's listeners, which may write, and so cause another flush. It is also set while
   * `#followOnly` changes the set of lists.
   */
  #isFlushBlocked = false
  /** True until the microtask after the constructor. The collection's status is not set before. */
  #isStarting = true
  #isStopped = false

  constructor(sink: Sink, dependencies: RunDependencies) {
    this.#sink = sink
    this.#dependencies = dependencies
    // A query that was rendered lazily starts its collection first, and listens to its status
    // afterwards. If the status were set right now, the query would miss that, and stay "not ready"
    // for ever.
    queueMicrotask(() => {
      this.#isStarting = false
      this.#flush()
    })
  }

  /**
   * Follows a fixed array of scopes, or else a collection whose ids name the scopes, such as the
   * user's teams. That collection is the *scope index*, and the scopes change with it.
   */
  follow(scopes: Scopes): void {
    if (!('live' in scopes)) return this.#followOnly(scopes)
    this.#unsubscribeIndex = scopes.live().subscribe(names => {
      this.#scopeIndex = names
      this.#followOnly(names.entries.map(({ id }) => id))
    })
  }

  /** Resolves when TanStack DB has been given all that the lists show. */
  async caughtUp(): Promise<void> {
    if (this.#dirtyLists.size > 0)
      await new Promise<void>(resolve => this.#catchUpWaiters.push(resolve))
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#nextSlice)
    this.#unsubscribeIndex?.()
    for (const list of this.#lists.values()) list.unfollow()
    this.#lists.clear()
    this.#dirtyLists.clear()
    for (const resolve of this.#catchUpWaiters.splice(0)) resolve()
  }

  /**
   * Follows these scopes, and stops following all others. A list that is no longer followed goes
   * into `#dirtyLists`, so that the next flushes delete its rows from TanStack DB.
   */
  #followOnly(scopes: readonly Scope[]): void {
    const wanted = new Set(scopes)
    const wasBlocked = this.#isFlushBlocked
    // Subscribing to a list reports its first state at once, which calls `#flush`. That flush could
    // mark the collection as ready before the other lists have been added, so it is blocked.
    this.#isFlushBlocked = true
    for (const [scope, list] of this.#lists) {
      if (wanted.has(scope)) continue
      list.unfollow()
      this.#dirtyLists.set(scope, list)
    }
    for (const scope of wanted) {
      const list = this.#lists.get(scope) ?? new FollowedList(scope, this.#dependencies.shape)
      this.#lists.set(scope, list)
      if (list.isFollowed) continue
      list.follow(this.#dependencies.listOf(scope).live(), () => {
        this.#dirtyLists.set(scope, list)
        this.#flush()
      })
    }
    this.#isFlushBlocked = wasBlocked
    this.#flush()
  }

  /**
   * Commits the lists' changes for one time slice, and schedules another slice if some are left.
   */
  #flush(): void {
    if (this.#isFlushBlocked || this.#isStopped || this.#nextSlice !== undefined) return
    this.#isFlushBlocked = true
    const startMs = performance.now()
    do this.#commit(this.#nextChanges())
    while (this.#dirtyLists.size > 0 && performance.now() - startMs < sliceMs)
    this.#isFlushBlocked = false
    if (this.#dirtyLists.size === 0) return this.#report()
    this.#nextSlice = setTimeout(() => {
      this.#nextSlice = undefined
      this.#flush()
    })
  }

  #nextChanges(): readonly RowChange[] {
    const changes: RowChange[] = []
    for (const [scope, list] of this.#dirtyLists) {
      for (let change = list.nextChange(); change !== undefined; change = list.nextChange()) {
        changes.push(change)
        if (changes.length === commitChangesMax) return changes
      }
      this.#dirtyLists.delete(scope)
      if (!list.isFollowed) this.#lists.delete(scope)
    }
    return changes
  }

  #commit(changes: readonly RowChange[]): void {
    if (changes.length === 0) return
    this.#sink.begin()
    for (const change of changes) this.#sink.write(change)
    despiteListeners(() => this.#sink.commit())
  }

  /**
   * Called when all changes are committed. Publishes the state, and marks the collection as ready
   * or as failed.
   */
  #report(): void {
    if (this.#isStopped) return
    for (const resolve of this.#catchUpWaiters.splice(0)) resolve()
    const lists = [...this.#lists.values()]
    const index = this.#scopeIndex
    const states = [...(index ? [index] : []), ...lists.map(({ delivered }) => delivered)]
    this.#dependencies.onState({
      from: states.every(({ from }) => from === 'owners') ? 'owners' : 'kept',
      isWhole: states.every(({ isWhole }) => isWhole),
      errors: [
        ...(index ? errorsOf(undefined, index) : []),
        ...lists.flatMap(({ errors }) => errors)
      ]
    })
    if (this.#isStarting) return
    // If one team's list cannot be read, the rows of the other teams must still be shown. So only a
    // list that all rows depend on can fail the collection: the scope index, or without one the
    // collection's own list.
    const failure = failureOf(index ?? this.#lists.get(undefined)?.delivered)
    const { status } = this.#sink.collection
    if (failure !== undefined && status !== 'error')
      despiteListeners(() => this.#sink.markError(failure))
    const isAnswered = states.every(({ isKnown, error }) => isKnown || error !== undefined)
    if (failure === undefined && isAnswered && status !== 'ready')
      despiteListeners(() => this.#sink.markReady())
  }
}

/**
 * The errors that do not put the collection into TanStack DB's error state. In that state it takes
 * no write, and `useLiveSuspenseQuery` throws the error into a render. That would be too harsh if a
 * list is unknown only because the device is offline (`ERR_NOT_KNOWN_YET`), or because the peer has
 * stopped. It may have been stopped by a call (`ERR_CLOSED`), or have made way for a tab with a
 * newer version (`ERR_STORE_VERSION`) or with other options (`ERR_STORE_CLUSTER`).
 */
const noFailures: readonly StoreError['code'][] = [
  'ERR_NOT_KNOWN_YET',
  'ERR_CLOSED',
  'ERR_STORE_VERSION',
  'ERR_STORE_CLUSTER'
]

function failureOf(shown: LiveEntries<unknown> | undefined): StoreError | undefined {
  if (shown?.error === undefined || shown.isKnown) return undefined
  return noFailures.includes(shown.error.code) ? undefined : shown.error
}

/**
 * Runs a call of TanStack DB, which finishes its work and then throws what a listener of the app
 * has thrown. That error becomes an unhandled rejection, which the platform reports, and the sync
 * goes on.
 */
function despiteListeners(step: () => unknown): void {
  void (async () => void step())()
}
