/** The live values of `peer.sync()`: `saving` while a write is under way, and otherwise what `unsent.ts` says. */
import { toMapKey } from '../../core/bytes.ts'
import { Counts } from '../../core/counts.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import type { SyncState } from '../api/sync.ts'
import { presencePrefix } from '../input/key-input.ts'
import { live, type Live } from '../runtime/live.ts'
import type { Run } from '../engine/run.ts'
import { takeOnHandoff, whereWritesAre } from './unsent.ts'
import { listPrefix } from '../../core/ring/two-part-key.ts'
import type { CheckedScope } from '../input/call-input.ts'

/** How often subscribed states are computed. Too many events bear on them to follow each. */
const checkEveryMs = 250

/** Selects keys, given by {@link toMapKey}. */
type Scope = (name: string) => boolean

export class SyncStates {
  /** False until the application uses a collection or a sync state. Other peers do not pay for the tracking. */
  #isOn = false
  readonly #run: () => Run
  readonly #saving = new Counts<string>()
  readonly #checks = new Set<() => void>()
  #cancel: (() => void) | undefined
  #isStopped = false

  constructor(run: () => Run) {
    this.#run = run
  }

  live({ key, list }: CheckedScope): Live<SyncState> {
    this.#isOn = true
    const [only, prefix] = [key && toMapKey(key), list === undefined ? '' : toMapKey(listPrefix(list))]
    const scope: Scope = name => name === (only ?? name) && name.startsWith(prefix) && !name.startsWith(presencePrefix)
    const snapshot = (): SyncState => this.#state(scope)
    const { subscribe } = live<SyncState>('saving', (set, signal) => {
      const check = (): void => set(snapshot())
      this.#checks.add(check)
      signal.addEventListener('abort', () => this.#checks.delete(check))
      check()
      this.#schedule()
    })
    return { subscribe, snapshot }
  }

  /** Counts a write as under way until it settles. */
  during<Result>(key: Uint8Array, write: Promise<Result>): Promise<Result> {
    if (!this.#isOn) return write
    const name = toMapKey(key)
    const isFirst = !this.#saving.has(name) && !name.startsWith(presencePrefix)
    this.#saving.add(name, 1)
    if (isFirst) for (const check of this.#checks) check()
    return write.finally(() => this.#saving.add(name, -1))
  }

  /**
   * Takes on the handoff of a write that no durable peer has acknowledged. Another tab may hold the hint, but it may close, and this
   * device would not learn of the delivery.
   */
  owe(key: Uint8Array, written: StoredRecord): Promise<void> | undefined {
    if (!this.#isOn || toMapKey(key).startsWith(presencePrefix)) return undefined
    return takeOnHandoff(this.#run(), key, written)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  #schedule(): void {
    if (this.#isStopped || this.#checks.size === 0) return
    this.#cancel ??= this.#run().clock.schedule(checkEveryMs, () => {
      this.#cancel = undefined
      this.#schedule()
      for (const check of this.#checks) check()
    })
  }

  #state(scope: Scope): SyncState {
    for (const name of this.#saving.keys()) if (scope(name)) return 'saving'
    return whereWritesAre(this.#run(), scope)
  }
}
