/**
 * A tab's copy of the states that `peer.sync()` reports, such as `'saving'`. `tab.ts` uses it while
 * the tab is a *follower*, which means that another tab, the *leader*, runs the peer.
 *
 * `snapshot()` is synchronous, and cannot ask the leader. So the leader pushes the state of every
 * *scope*, which is a key, a list or the whole peer (`sync/outbox/sync-scopes.ts`).
 *
 * That leaves a gap. Ada writes in a follower, and her app calls `snapshot()` on the next line,
 * before the leader has heard of the write. The answer must not be `'on the server'`. So the
 * follower itself counts a write as `'saving'` until its call is answered. The leader reports the
 * write before it sends that answer.
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import type { SyncState } from '../../api/sync.ts'
import { clearOf, type SyncUpdate } from '../../sync/outbox/sync-scopes.ts'
import type { OpenCalls } from './open-calls.ts'

export class FollowedSync {
  /** Each is called when a state may have changed. */
  readonly listeners = new Set<() => void>()
  /**
   * The states that this tab reports by itself. `saving` counts its unanswered writes in each
   * scope. `refused` counts its failed writes, each until the leader has recorded that failure.
   */
  readonly #own = { saving: new Counts<string>(), refused: new Counts<string>() }
  /**
   * One function for each open write that this tab has begun as the leader. Calling it makes that
   * write count as `'saving'`.
   */
  readonly #begunAsLeader = new Set<() => void>()
  /** The leader's last report. `rest` is the state of every scope that is not in `states`. */
  #fromLeader:
    | { readonly rest: SyncState; readonly states: ReadonlyMap<string, SyncState> }
    | undefined

  /**
   * Follows one leader, until the signal aborts. That leader's last report stays in use until the
   * next leader sends one.
   */
  follow(calls: OpenCalls, signal: AbortSignal): Promise<void> {
    for (const count of this.#begunAsLeader) count()
    const states = new Map<string, SyncState>()
    const onUpdate = async (update: SyncUpdate): Promise<void> => {
      for (const [name, state] of update.states) {
        if (state === undefined) states.delete(name)
        else states.set(name, state)
      }
      this.#fromLeader = { rest: update.rest, states }
      this.#changed()
    }
    return calls.run('syncNews', [], { signal, attempt: () => onUpdate })
  }

  /** Drops the last leader's states. Call it when this tab has become the leader itself. */
  forget(): void {
    this.#fromLeader = undefined
  }

  /** Gives the scopes this state, until the returned function is called. */
  hold(state: 'saving' | 'refused', scopes: readonly string[]): () => void {
    const count = (change: number): void => {
      for (const name of scopes) this.#own[state].add(name, change)
      this.#changed()
    }
    count(1)
    return () => count(-1)
  }

  /**
   * For a write that this tab begins as the leader. Its scopes count as `'saving'` only if the tab
   * becomes a follower meanwhile, and has to send the write to the new leader. That happens if the
   * browser freezes this tab, and another tab takes the lead.
   */
  holdOnceFollowing(scopes: () => readonly string[]): () => void {
    let release: (() => void) | undefined
    const count = (): void => void (release ??= this.hold('saving', scopes()))
    this.#begunAsLeader.add(count)
    return () => {
      this.#begunAsLeader.delete(count)
      release?.()
    }
  }

  /**
   * Returns the state of `scopes[0]`. The other names are the scopes that enclose it, as `scopesOf`
   * gives them. Returns `undefined` if this tab has no write there, and no leader has reported yet.
   */
  state(scopes: readonly [string, ...string[]]): SyncState | undefined {
    const [name] = scopes
    const { saving, refused } = this.#own
    const fromLeader = this.#fromLeader
    const isSaving = (scope: string): boolean =>
      saving.has(scope) || fromLeader?.states.get(scope) === 'saving'
    // A `clear` of a list that encloses this scope counts as a write of this scope too. `clearOf`
    // gives the name under which such a clear is counted.
    if ([name, ...scopes.map(clearOf)].some(isSaving)) return 'saving'
    return refused.has(name) ? 'refused' : (fromLeader?.states.get(name) ?? fromLeader?.rest)
  }

  #changed(): void {
    for (const listener of [...this.listeners]) listener()
  }
}
