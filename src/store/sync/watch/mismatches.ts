/**
 * Repairs a watch that shows something other than what its source has sent. `key-watch.ts` and
 * `list-watch.ts` use it.
 *
 * A watch learns about a key in two ways. Its *source*, such as one owner's change feed, sends
 * records. And this device's own reads and acknowledged writes add to its *confirmed state*. A
 * *mismatch* is a key for which the two differ (`watched-items.ts`).
 *
 * Most mismatches end by themselves. Say that the owner A acknowledges Ada's write, while her watch
 * follows the owner B. B sends that write a moment later. If a mismatch lasts, this class reads the
 * key from the owners, with one of two results:
 *
 * - Ben has deleted the item, and the source did not mention it. A quorum shows his tombstone.
 * - Ada's write was lost, and must leave her screen. That is sure only if all owners answer without
 *   it.
 *
 * A *reset* is a feed's sending of the whole list again, page by page. A key's *name* is its bytes
 * as a string.
 */
import { emptyRecord } from '../../../dynamo/core/versions/record.ts'
import { compareRecords } from '../../../dynamo/core/versions/order.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import type { WatchedItems } from './watched-items.ts'
import { WatchReads } from './watch-reads.ts'
import type { WatchedPeer } from './watched-peer.ts'

/**
 * The wait before the owners are asked. It doubles while the mismatch lasts, as when an owner is
 * away. A write that is merely on its way arrives within the first wait.
 */
const waitMs = { first: 5000, longest: 60_000 } as const
const concurrentReadsMax = 32

export interface MismatchesDependencies {
  readonly peer: WatchedPeer
  readonly items: () => WatchedItems
  /** False while the source has not caught up, so that its next page may still end the mismatch. */
  readonly isCurrent: (name: string) => boolean
  readonly failed: (error: unknown) => void
  /** Ends all waits and reads. */
  readonly signal: AbortSignal
}

export class Mismatches {
  readonly #dependencies: MismatchesDependencies
  readonly #reads: WatchReads
  readonly #mismatches = new Map<string, { readonly sinceMs: number; readAtMs: number }>()
  /** Is set from when a round is scheduled until it has ended. */
  #cancelRound: (() => void) | undefined

  constructor(dependencies: MismatchesDependencies) {
    this.#dependencies = dependencies
    this.#reads = new WatchReads(dependencies.peer, dependencies.signal)
    dependencies.signal.addEventListener('abort', () => this.#cancelRound?.())
  }

  /** Notes whether a key is mismatched now. For a new mismatch, the wait for a read begins. */
  readonly track = (name: string, isMismatched: boolean): void => {
    if (!isMismatched) return void this.#mismatches.delete(name)
    if (this.#mismatches.has(name)) return
    const sinceMs = this.#dependencies.peer.run.clock.monotonicMs()
    this.#mismatches.set(name, { sinceMs, readAtMs: sinceMs + waitMs.first })
    this.#schedule()
  }

  /**
   * Is called during a reset, whose pages have come as far as the key `lastName`. It reads the
   * mismatched keys up to there from a quorum. A reset lists no deleted items, so this is how a
   * watch gets the tombstones of items that were deleted meanwhile.
   *
   * Later keys are not read yet, because a later page may still end their mismatch. Reading them
   * could also be costly: the replica of a new member may have thousands of items that the feed has
   * not sent to the watch yet.
   */
  readFromQuorum(lastName: string): Promise<void> {
    const passed = [...this.#mismatches.keys()].filter(name => name <= lastName)
    // `needsAllOwners` is false, because a quorum is enough to show a tombstone.
    return this.#readAll(passed, false)
  }

  #schedule(): void {
    const { peer, signal, failed } = this.#dependencies
    if (this.#mismatches.size === 0 || signal.aborted) return
    this.#cancelRound ??= peer.run.clock.schedule(
      waitMs.first,
      () => void this.#round().catch(failed)
    )
  }

  async #round(): Promise<void> {
    const nowMs = this.#dependencies.peer.run.clock.monotonicMs()
    const due = [...this.#mismatches].filter(
      ([name, { readAtMs }]) => readAtMs <= nowMs && this.#dependencies.isCurrent(name)
    )
    for (const [, mismatch] of due)
      mismatch.readAtMs = nowMs + Math.min(nowMs - mismatch.sinceMs, waitMs.longest)
    // These mismatches have lasted, so a write may be lost. Only all owners together can prove
    // that, so `needsAllOwners` is true.
    await this.#readAll(
      due.map(([name]) => name),
      true
    )
    this.#cancelRound = undefined
    this.#schedule()
  }

  async #readAll(names: readonly string[], needsAllOwners: boolean): Promise<void> {
    const { peer, signal } = this.#dependencies
    // A read of this peer's own replica may be answered from memory, without yielding to the event
    // loop. So the loop pauses by itself whenever its time slice is over.
    const slice = new TimeSlice(peer.run.clock)
    for (let start = 0; start < names.length && !signal.aborted; start += concurrentReadsMax) {
      const paused = slice.pauseIfOver()
      if (paused !== undefined) await paused
      await Promise.all(
        names.slice(start, start + concurrentReadsMax).map(name => this.#read(name, needsAllOwners))
      )
    }
  }

  /**
   * Reads one mismatched key. The answer can reach the watch in two ways.
   *
   * Like the answer to any read, it is merged into the local view. That delivers Ben's tombstone,
   * but a merge cannot remove a recent write that the answer merely lacks, such as Ada's lost one.
   *
   * So with `needsAllOwners`, the answer also replaces the item, provided that all owners have
   * replied. An owner that is away may be the only one that has Ada's write, so the write then
   * stays on her screen. A full replica shows what it stores, so its own answer is enough.
   */
  async #read(name: string, needsAllOwners: boolean): Promise<void> {
    const { peer, items } = this.#dependencies
    const item = items().all.get(name)
    if (item === undefined || !this.#mismatches.has(name)) return
    const { key, record, sourceRecord, learnedMs } = item
    const areAllOwners = (replied: readonly string[]): boolean =>
      peer.run.protocol.isFullReplica ||
      peer.run.protocol.owners(key).every(owner => replied.includes(owner))
    // The values in `record` need not be transferred again. The last argument says when the replies
    // are enough. Until they are, the read is repeated with a larger quorum.
    const found = await this.#reads.key(
      key,
      () => record,
      replied => !needsAllOwners || !this.#mismatches.has(name) || areAllOwners(replied)
    )
    // The answer may replace the item only if nothing new has reached the item during the read,
    // because a page of the feed may be newer than the answer. The source's records are compared by
    // content, and not by identity. In the watch of a single key, every answer of the owners is
    // stored as the source's record, so this very read may have put an equal object there.
    const isSourceUnchanged =
      compareRecords(item.sourceRecord ?? emptyRecord, sourceRecord ?? emptyRecord) === 'equal'
    const isUnchanged =
      items().all.get(name) === item && item.learnedMs === learnedMs && isSourceUnchanged
    if (!needsAllOwners || found?.from !== 'owners' || !areAllOwners(found.replied)) return
    if (!isUnchanged || !this.#mismatches.has(name)) return
    // The answer replaces the cached copy too. `isInReplica` is false, because this peer's replica
    // may not have the answer, and so cannot stand in for the cached copy.
    peer.view.keep(key, found.confirmed, false)
    items().replace(key, found.confirmed)
  }
}
