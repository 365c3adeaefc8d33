/**
 * Preserves the program order of awaited writes. An app adds 300 lines to an invoice, awaits each,
 * and then marks the invoice as complete. Offline those calls resolve long before their writes are
 * sent, and that last write must still not arrive first.
 *
 * So every entry has a *rank*, which is a sequence number that several entries may share. Entries
 * of one rank are sent concurrently, and only after all entries of lower ranks. A write gets a new
 * rank if the latest rank has a write to another list whose call has resolved, because the app may
 * have awaited that call. So the invoice's lines share a rank, and the write that completes it has
 * the next.
 *
 * An *entry* is a write in the *outbox*, the device's queue of unsent writes. The sender
 * (`sender.ts`) asks this class which ranks are due. To save round trips, it may also send a higher
 * rank early, through the *pipeline*, where a server keeps the order (`pipeline.ts`).
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import { DeadlineQueue } from '../../../dynamo/core/containers/deadline-queue.ts'
import { listNameOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { OutboxEntry } from './entry.ts'

/** How long the writes of a list may go on failing before higher ranks stop waiting for them. */
const failingMsMax = 5000

/**
 * The list of an entry, by `toMapKey`. All plain keys, which are in no list, count as one list.
 */
export function listOf({ name }: Pick<OutboxEntry, 'name'>): string {
  return listNameOf(name) ?? ''
}

/** `someKeys` returns keys of at most this many lists. A coordinator is chosen by those keys. */
const sampledListsMax = 8

/** A multiset of ranks, which knows its lowest. */
class Ranks {
  readonly #counts = new Counts<number>()
  /** Deletion is lazy: behind the first rank, there may be some that have no entry any more. */
  readonly #queue = new DeadlineQueue<number>()

  get first(): number {
    return this.#queue.next()
  }

  get size(): number {
    return this.#counts.size
  }

  add({ rank }: OutboxEntry): void {
    if (!this.#counts.has(rank)) this.#queue.add(rank, rank)
    this.#counts.add(rank, 1)
  }

  delete({ rank }: OutboxEntry): void {
    const queue = this.#queue
    this.#counts.add(rank, -1)
    while (queue.first !== undefined && !this.#counts.has(queue.first)) queue.takeDue(Infinity)
  }
}

export class SendOrder {
  #lastRank = 1
  /**
   * The lists that have a write of the last rank whose call has resolved without an
   * acknowledgement. A new write gets a new rank if one of these lists is not its own. With two
   * lists here, that is true of every write, so no more than two are kept.
   */
  #resolvedLists: readonly string[] = []
  /** The waiting entries that block higher ranks, by their list. */
  readonly #blocking = new Map<string, Set<OutboxEntry>>()
  readonly #ranks = new Ranks()
  /** The blocking entries that are in the pipeline, and the ranks of the others. */
  readonly #sent = new Set<OutboxEntry>()
  readonly #unsentRanks = new Ranks()
  /** Since when the writes of a list have failed, without a success in between. */
  readonly #failingSinceMs = new Map<string, number>()

  /** The entries up to this rank may be sent. */
  get firstRank(): number {
    return this.#ranks.first
  }

  /** All entries below this rank are in the pipeline (`pipeline.ts`). */
  get firstUnsentRank(): number {
    return this.#unsentRanks.first
  }

  get hasSeveralRanks(): boolean {
    return this.#ranks.size > 1
  }

  /** A key of each of the first few lists that have waiting entries. */
  someKeys(): readonly Uint8Array[] {
    const keys: Uint8Array[] = []
    for (const [entry] of this.#blocking.values()) {
      if (entry !== undefined) keys.push(entry.key)
      if (keys.length === sampledListsMax) break
    }
    return keys
  }

  /** The rank for these entries, which are made now. */
  rankFor(entries: readonly Pick<OutboxEntry, 'name'>[]): number {
    const mustWait = this.#resolvedLists.some(list => entries.some(each => listOf(each) !== list))
    return mustWait ? this.newRank() : this.#lastRank
  }

  newRank(): number {
    this.#resolvedLists = []
    return ++this.#lastRank
  }

  /**
   * Call for each entry of an earlier run. Its call may have resolved, so this run's writes come
   * after it.
   *
   * A batch of puts and deletes gives its deletes a later rank than its puts, and `batch` has that
   * later rank. This run's ranks must be above it too.
   */
  loaded({ rank, batch }: OutboxEntry): void {
    this.#lastRank = Math.max(this.#lastRank, rank + 1, batch + 1)
  }

  /** Call when the call of an entry has ended before the owners acknowledged its write. */
  resolved(entry: OutboxEntry): void {
    if (entry.rank < this.#lastRank || this.#resolvedLists.length > 1) return
    const list = listOf(entry)
    if (!this.#resolvedLists.includes(list)) this.#resolvedLists = [...this.#resolvedLists, list]
  }

  /**
   * Adds a waiting entry. A *dependent* write waits for other work, such as the upload of a video.
   * That may take long, so it holds no other write back.
   */
  add(entry: OutboxEntry): void {
    if (entry.isDependent) return
    const list = listOf(entry)
    if (this.#blocking.get(list)?.add(entry) === undefined)
      this.#blocking.set(list, new Set([entry]))
    this.#ranks.add(entry)
    this.#unsentRanks.add(entry)
  }

  /** Call when the entry has gone into the pipeline. */
  sent(entry: OutboxEntry): void {
    if (this.#blocking.get(listOf(entry))?.has(entry) !== true) return
    this.#sent.add(entry)
    this.#unsentRanks.delete(entry)
  }

  /** Call when the entry has come out of the pipeline without an acknowledgement. */
  unsent(entry: OutboxEntry): void {
    if (this.#sent.delete(entry)) this.#unsentRanks.add(entry)
  }

  /** Stops the entry from blocking others. If it still waits, it keeps its own rank. */
  delete(entry: OutboxEntry): void {
    const list = listOf(entry)
    const blocking = this.#blocking.get(list)
    if (blocking?.delete(entry) !== true) return
    this.#ranks.delete(entry)
    if (!this.#sent.delete(entry)) this.#unsentRanks.delete(entry)
    if (blocking.size === 0) this.#blocking.delete(list)
  }

  /**
   * Call when an attempt has failed while the device reached a peer. Owners with a full disk may
   * fail for days, and must not stop the writes of other lists. So once a list has failed for
   * `failingMsMax`, its entries no longer block higher ranks.
   */
  failed(failing: OutboxEntry, nowMs: number): void {
    const list = listOf(failing)
    const sinceMs = this.#failingSinceMs.get(list) ?? nowMs
    this.#failingSinceMs.set(list, sinceMs)
    if (nowMs - sinceMs < failingMsMax) return
    for (const entry of this.#blocking.get(list) ?? []) this.delete(entry)
  }

  /** Call when the owners have given their final answer to an entry. */
  answered(entry: OutboxEntry): void {
    if (this.#failingSinceMs.size > 0) this.#failingSinceMs.delete(listOf(entry))
  }

  /** Call when the device reaches nobody. The failures so far were probably those of its link. */
  disconnected(): void {
    this.#failingSinceMs.clear()
  }
}
