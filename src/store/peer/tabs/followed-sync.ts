/**
 * The sync states in a tab that does not run the peer. A snapshot cannot wait for an answer, so the
 * leader tells the states of all scopes in advance. It says that a write has begun before it
 * answers the call, and until then the tab counts the write itself.
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import type { SyncState } from '../../api/sync.ts'
import { clearOf, type SyncUpdate } from '../../sync/outbox/sync-scopes.ts'
import type { OpenCalls } from './open-calls.ts'

export class FollowedSync {
  /** Each is called when a state may have changed. */
  readonly listeners = new Set<() => void>()
  /**
   * The scopes of this tab's open writes, and of its failures that the leader has not recorded yet.
   */
  readonly #own = { saving: new Counts<string>(), refused: new Counts<string>() }
  /** The open writes that this tab has begun as the leader. Each starts to count when it is called. */
  readonly #begunAsLeader = new Set<() => void>()
  #told: { readonly rest: SyncState; readonly states: ReadonlyMap<string, SyncState> } | undefined

  /**
   * Follows one leader, until the signal aborts. What it has told stays until the next one tells.
   */
  follow(calls: OpenCalls, signal: AbortSignal): Promise<void> {
    for (const count of this.#begunAsLeader) count()
    const states = new Map<string, SyncState>()
    const tell = async (update: SyncUpdate): Promise<void> => {
      for (const [name, state] of update.states) {
        if (state === undefined) states.delete(name)
        else states.set(name, state)
      }
      this.#told = { rest: update.rest, states }
      this.#changed()
    }
    return calls.run('syncNews', [], { signal, attempt: () => tell })
  }

  /** This tab runs the peer now, so what it was told becomes outdated. */
  forget(): void {
    this.#told = undefined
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

  /** A leader that is frozen in the middle of a write wakes up as a follower, and repeats it. */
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
   * `scopes` is what `scopesOf` gives. The state is `undefined` if neither this tab nor a leader
   * has said anything.
   */
  state(scopes: readonly [string, ...string[]]): SyncState | undefined {
    const [name] = scopes
    const { saving, refused } = this.#own
    const told = this.#told
    if (
      [name, ...scopes.map(clearOf)].some(
        each => saving.has(each) || told?.states.get(each) === 'saving'
      )
    )
      return 'saving'
    return refused.has(name) ? 'refused' : (told?.states.get(name) ?? told?.rest)
  }

  #changed(): void {
    for (const listener of [...this.listeners]) listener()
  }
}
