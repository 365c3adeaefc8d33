/**
 * Backpressure for `worker.ts`: limits the change events that a back end keeps in memory for its
 * *hooks*, the app's functions that run after a write.
 *
 * Say that Ada imports a million entries. That makes events much faster than the hooks process
 * them. The events that do not fit into memory stay in the stored queue, and a scan loads them page
 * by page as capacity becomes free. The scan leaves a tenth of the limit unused, so that the event
 * of Ben's edit need not wait for the whole import.
 *
 * An `item` is the key of an event in the stored queue, and a `group` has the events of one
 * collection. A *strand* is a set of items in memory that run one after the other
 * (`runtime/strands.ts`). The events are sharded among the back ends (`shards.ts`), and `isMine`
 * tells which are this one's.
 */
import type { KeyPart } from '../../store/api/keys.ts'
import type { RangeOptions, RangeResult } from '../../store/api/requests.ts'
import type { Strand, Strands, StrandsDependencies } from '../runtime/strands.ts'
import { groupOf, isChange, queueOf } from './stored.ts'

interface OverflowDependencies {
  /** The most change events of one collection that are kept in memory. */
  readonly changesMax: number
  /** How many change events of the collection are in memory now. */
  changesIn(group: string): number
  isMine(item: string): boolean
  add(item: string): void
  /** The strands in this back end's memory that belong to the shards of other back ends. */
  strandsOfOthers(): readonly Strand[]
  /** Takes a strand out of memory. Returns false, and keeps it, if the strand is running. */
  release(strand: Strand): boolean
  range(list: string, options: RangeOptions): Promise<RangeResult>
  strands(run: StrandsDependencies['run']): Strands
}

const pollMs = 250
const pageItemsMax = 256

/**
 * Names the scan that would find an item. The stored queue is spread over several lists, and a scan
 * reads the changes of one collection in one of them.
 */
const scanOf = (item: string): string => `${groupOf(item)}:${queueOf(item)}`

export class Overflow {
  readonly #dependencies: OverflowDependencies
  /** The unfinished scans. Each is a strand, which calls `#readPage` until it is removed. */
  readonly #scans: Strands
  readonly #cursors = new Map<string, KeyPart>()
  /** The scans that must begin again, because a change was left out of memory since they began. */
  readonly #scansToRepeat = new Set<string>()
  /**
   * The scans for changes that were left out because they are another back end's. They are started
   * when the shards change, since this back end may have taken those changes over.
   */
  readonly #scansOfOthers = new Set<string>()
  #mayHaveLostShards = false

  constructor(dependencies: OverflowDependencies) {
    this.#dependencies = dependencies
    this.#scans = dependencies.strands(strand => this.#readPage(strand))
  }

  /**
   * Takes a change into memory, or notes the scan that will find it later. Another back end's
   * change is not run here, unless this back end takes its shard over. So it is taken only while
   * less than half of the limit is in use, so that the rest stays free for this back end's own
   * changes.
   */
  offer(item: string): void {
    const count = this.#dependencies.changesIn(groupOf(item))
    const { changesMax } = this.#dependencies
    if (count < changesMax / 2) this.#dependencies.add(item)
    else if (!this.#dependencies.isMine(item)) this.#scansOfOthers.add(scanOf(item))
    else if (count < changesMax) this.#dependencies.add(item)
    else this.#scheduleScan(scanOf(item))
  }

  /**
   * True if an earlier change of the same entry may be only in the stored queue, and not in memory.
   * That is so while the scan that would find it is unfinished.
   */
  mayPrecede(item: string): boolean {
    return this.#scans.all.has(scanOf(item))
  }

  shardsChanged(): void {
    this.#mayHaveLostShards = true
    for (const scan of this.#scansOfOthers) this.#scheduleScan(scan)
    this.#scansOfOthers.clear()
  }

  /**
   * Drops from memory the changes of shards that another back end has taken over. This prevents a
   * deadlock.
   *
   * A back end also holds changes that it does not run itself. They count against its limit until
   * their own back end has run them. Say that back ends A and B are both at the limit when the
   * shards are divided anew, and that A is left with only B's changes, and B with only A's. Neither
   * may run what it holds, and neither has room to load what it should run. Both would wait for
   * ever.
   */
  #releaseLostStrands(): void {
    this.#mayHaveLostShards = false
    for (const strand of this.#dependencies.strandsOfOthers()) {
      if (!isChange(strand.name)) continue
      if (this.#dependencies.release(strand)) this.#scansOfOthers.add(scanOf(strand.name))
      else this.#mayHaveLostShards = true
    }
  }

  #scheduleScan(scan: string): void {
    this.#scansToRepeat.add(scan)
    this.#scans.add(scan, scan)
  }

  /**
   * Loads the next page of a scan, as far as there is capacity. A number as the result is the delay
   * before the next call.
   */
  async #readPage({ name: scan }: Strand): Promise<number | void> {
    const group = groupOf(scan)
    const list = scan.slice(group.length + 1)
    // The last tenth is left to users' edits, so that they need not wait for the whole import.
    const capacity =
      Math.ceil(0.9 * this.#dependencies.changesMax) - this.#dependencies.changesIn(group)
    if (capacity <= 0 && this.#mayHaveLostShards) this.#releaseLostStrands()
    if (capacity <= 0) return pollMs
    // A scan without a cursor is at its beginning, and so will find all that was left out so far.
    if (!this.#cursors.has(scan)) this.#scansToRepeat.delete(scan)
    const { entries, next } = await this.#dependencies.range(list, {
      from: this.#cursors.get(scan) ?? `${group}:`,
      // `;` is the character after the colon.
      to: `${group};`,
      limit: Math.min(capacity, pageItemsMax)
    })
    for (const { itemText: item = '' } of entries)
      if (this.#dependencies.isMine(item)) this.#dependencies.add(item)
      else this.#scansOfOthers.add(scan)
    if (next !== undefined) return void this.#cursors.set(scan, next)
    this.#cursors.delete(scan)
    return this.#scansToRepeat.has(scan) ? pollMs : this.#scans.remove(scan, scan)
  }
}
