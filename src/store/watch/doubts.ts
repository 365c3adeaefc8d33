/**
 * Settles keys of which a watch holds another state than its source has said. Most doubts pass by
 * themselves, with the source's next word. For the others the owners are asked: a quorum shows a
 * delete that the source did not mention, and if all owners agree that they do not have a write, it
 * is gone.
 */
import { emptyRecord } from '../../core/versions/record.ts'
import { compareRecords } from '../../core/versions/order.ts'
import type { HeldItems } from './held-items.ts'
import { WatchReads } from './watch-reads.ts'
import type { WatchedPeer } from './watched-peer.ts'

/**
 * The wait before the owners are asked, which doubles while one of them is away. A write that is on
 * its way arrives within the first.
 */
const waitMs = { first: 5000, longest: 60_000 } as const
const readsAtOnce = 32

export interface DoubtsParts {
  readonly peer: WatchedPeer
  readonly items: () => HeldItems
  /** False while the source has not caught up, so that it may still settle the key. */
  readonly isCurrent: (name: string) => boolean
  readonly failed: (error: unknown) => void
  /** Ends all waits and reads. */
  readonly signal: AbortSignal
}

export class Doubts {
  readonly #parts: DoubtsParts
  readonly #reads: WatchReads
  readonly #doubts = new Map<string, { readonly sinceMs: number; askAtMs: number }>()
  /** Is set from when a round is scheduled until it has ended. */
  #cancel: (() => void) | undefined

  constructor(parts: DoubtsParts) {
    this.#parts = parts
    this.#reads = new WatchReads(parts.peer, parts.signal)
    parts.signal.addEventListener('abort', () => this.#cancel?.())
  }

  readonly note = (name: string, isInDoubt: boolean): void => {
    if (!isInDoubt) return void this.#doubts.delete(name)
    if (this.#doubts.has(name)) return
    const sinceMs = this.#parts.peer.run.clock.monotonicMs()
    this.#doubts.set(name, { sinceMs, askAtMs: sinceMs + waitMs.first })
    this.#schedule()
  }

  /**
   * Reads each key in doubt now. A reset names no deleted items, so this is how a watch learns of
   * their tombstones.
   */
  askQuorum(): Promise<void> {
    return this.#ask([...this.#doubts.keys()], false)
  }

  #schedule(): void {
    const { peer, signal, failed } = this.#parts
    if (this.#doubts.size === 0 || signal.aborted) return
    this.#cancel ??= peer.run.clock.schedule(waitMs.first, () => void this.#round().catch(failed))
  }

  async #round(): Promise<void> {
    const nowMs = this.#parts.peer.run.clock.monotonicMs()
    const due = [...this.#doubts].filter(
      ([name, { askAtMs }]) => askAtMs <= nowMs && this.#parts.isCurrent(name)
    )
    for (const [, doubt] of due)
      doubt.askAtMs = nowMs + Math.min(nowMs - doubt.sinceMs, waitMs.longest)
    await this.#ask(
      due.map(([name]) => name),
      true
    )
    this.#cancel = undefined
    this.#schedule()
  }

  async #ask(names: readonly string[], isOfAll: boolean): Promise<void> {
    for (let start = 0; start < names.length && !this.#parts.signal.aborted; start += readsAtOnce)
      await Promise.all(
        names.slice(start, start + readsAtOnce).map(name => this.#read(name, isOfAll))
      )
  }

  /**
   * The answer reaches the watch through the local view, as that of any read does. Only the word of
   * all owners is taken here.
   */
  async #read(name: string, isOfAll: boolean): Promise<void> {
    const { peer, items } = this.#parts
    const held = items().all.get(name)
    if (held === undefined || !this.#doubts.has(name)) return
    const { key, record, said, learnedMs } = held
    const areAll = (replied: readonly string[]): boolean =>
      peer.run.protocol.owners(key).every(owner => replied.includes(owner))
    const found = await this.#reads.key(
      key,
      () => record,
      replied => !isOfAll || !this.#doubts.has(name) || areAll(replied)
    )
    // What has come in during the read may be newer than the answer. For the watch of a key, the
    // answer itself comes in as said.
    const isSaidSame = compareRecords(held.said ?? emptyRecord, said ?? emptyRecord) === 'equal'
    const isUnchanged = items().all.get(name) === held && held.learnedMs === learnedMs && isSaidSame
    if (
      !isOfAll ||
      found?.from !== 'owners' ||
      !areAll(found.replied) ||
      !isUnchanged ||
      !this.#doubts.has(name)
    )
      return
    peer.view.keep(key, found.confirmed, false)
    items().replace(key, found.confirmed)
  }
}
