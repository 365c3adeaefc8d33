/**
 * Serves `dynamesh top`, `dynamesh repair` and `dynamesh browse`. Only peers under Node.js have it.
 *
 * Each request is a bounded amount of background work and leaves no state here. So the work ends
 * when the operator stops asking.
 *
 * A request's `task` is `hot` (the busiest keys and clients), `scan` (the largest and most
 * conflicting keys of one page of rows), `names` (the stored keys and lists), or `repair`. Each
 * first waits for `admission`, the rate limiter of background work, and then charges its cost to
 * it.
 */
import { compareBytes } from '../../core/bytes/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { inspectionsMax, topKeysMax } from '../../core/limits.ts'
import { isDeleted, maximalSiblings, valueBytes } from '../../core/versions/record.ts'
import type { Quotas } from '../access/quotas.ts'
import type { Sender, SenderDependencies } from '../handoff/sender.ts'
import { workOf } from '../machine/admission-control.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { decodeRow, keyOfRow, prefixes, rowKey } from '../machine/storage-layout.ts'
import type { Task } from '../machine/task.ts'
import type { KeyStats, Message, MessageOf } from '../wire/messages.ts'
import { nothingInspected } from '../wire/refusals.ts'
import { heaviest } from './client-stats.ts'
import { HotKeys } from './hot-keys.ts'
import { leaders } from './key-stats.ts'
import { endOfName } from './names.ts'

const pageLimits = { limit: 1024, bytesMax: 1024 * 1024 } as const
/**
 * A search for names scans in short steps, because it skips the rest of each list that it finds.
 */
const skipScanLimits = { limit: 16, bytesMax: 64 * 1024 } as const
/**
 * How long a repair waits for its copies to be stored before it replies, and how often it polls.
 */
const deliveryMs = { most: 2000, every: 20 } as const

type Findings = Partial<Omit<MessageOf<'inspected'>, 'type' | 'id'>>

export interface Traffic {
  received(message: Message): void
  sent(message: Message): void
}

export class Inspector extends Machine<
  SenderDependencies & { readonly sender: Sender; readonly quotas: Quotas }
> {
  /**
   * Counts the messages that this peer sends and receives. It is set only while metrics are served.
   */
  traffic: Traffic | undefined
  readonly #hot = new HotKeys()
  #openRequests = 0

  received(message: Message): void {
    this.traffic?.received(message)
    // A `fetch` with `waitMs` only renews a watch, and one with `from` asks for further siblings of
    // a read that was counted already. Neither is a new read.
    if (message.type === 'fetch' && message.waitMs === 0 && message.from === undefined)
      this.#hot.count(this.nowMs, message.key, 'reads')
    else if (message.type === 'fetch-range') this.#hot.count(this.nowMs, message.list, 'reads')
  }

  /** Counts a write that this peer coordinates, and that leaves this many siblings. */
  wrote(key: Uint8Array, siblings: number): void {
    this.#hot.count(this.nowMs, key, 'writes', siblings > 1)
  }

  *answer(from: PeerId, request: MessageOf<'inspect'>): Task {
    this.#openRequests += 1
    try {
      const findings = yield* this.#inspect(request)
      this.io.send(
        from,
        { type: 'inspected', id: request.id, status: 'ok', ...nothingInspected, ...findings },
        'bulk'
      )
    } finally {
      this.#openRequests -= 1
    }
  }

  *#inspect({ task, after, owners: [owner], partitions }: MessageOf<'inspect'>): Task<Findings> {
    if (this.#openRequests > inspectionsMax) return { status: 'overloaded' }
    yield* this.dependencies.admission.acquire()
    if (task === 'scan') return yield* this.#scan(after)
    if (task === 'names') return yield* this.#names(after)
    if (task === 'repair')
      return owner === undefined ? { status: 'failed' } : yield* this.#repair(owner, partitions)
    return this.#hottest()
  }

  #hottest(): Findings {
    const rates = this.#hot.rates(this.nowMs)
    this.dependencies.admission.spend(rates.length)
    return {
      keys: leaders(rates),
      clients: heaviest(this.dependencies.quotas.rates(this.nowMs), topKeysMax)
    }
  }

  *#scan(after: Uint8Array): Task<Findings> {
    const rows = yield* this.io.scan({
      prefix: prefixes.row,
      after: after.length === 0 ? undefined : rowKey(after),
      ...pageLimits
    })
    if (rows === undefined) return { status: 'failed' }
    const last = rows.at(-1)
    const bytes = rows.reduce((sum, { value }) => sum + value.length, 0)
    this.dependencies.admission.spend(workOf(rows.length, bytes))
    return last === undefined
      ? {}
      : {
          keys: leaders(rows.flatMap(row => statsOf(row, 'all'))),
          copies: rows.length,
          last: keyOfRow(last.key)
        }
  }

  /**
   * Lists the next keys that have a value, for browsing. Of each list it gives only the first item.
   * The reply's `last` is where the next request goes on, and is empty at the end. Its `copies` is
   * the number of rows that were read.
   */
  *#names(after: Uint8Array): Task<Findings> {
    const keys: KeyStats[] = []
    let last = after
    let copies = 0
    let bytes = 0
    while (keys.length < topKeysMax && copies < pageLimits.limit && bytes < pageLimits.bytesMax) {
      const rows = yield* this.io.scan({
        prefix: prefixes.row,
        after: last.length === 0 ? undefined : rowKey(last),
        ...skipScanLimits
      })
      if (rows === undefined) return { status: 'failed' }
      if (rows.length === 0) return { keys, copies }
      const read = rows.reduce((sum, { value }) => sum + value.length, 0)
      this.dependencies.admission.spend(workOf(rows.length, read))
      copies += rows.length
      bytes += read
      for (const row of rows) {
        if (compareBytes(keyOfRow(row.key), last) <= 0) continue
        // After one item of a list, `endOfName` moves the scan behind that whole list.
        const [stats] = statsOf(row, 'with a value')
        last = stats === undefined ? keyOfRow(row.key) : endOfName(stats.key)
        if (stats !== undefined) keys.push(stats)
      }
    }
    return { keys, copies, last }
  }

  /**
   * Compares these partitions with another owner, and sends it what it lacks. The reply's `copies`
   * counts the copies that the owner lacked. Its `later` has the partitions that were not fully
   * compared or delivered, and that the operator must ask for again.
   */
  *#repair(owner: PeerId, partitions: readonly number[]): Task<Findings> {
    const { routing, comparisons, index, sender, hints, admission } = this.dependencies
    const { ringChanges } = comparisons
    const ring = routing.ring()
    const isShared = (partition: number): boolean =>
      partition < ring.partitions &&
      ring.isOwner(routing.self, partition) &&
      ring.isOwner(owner, partition)
    const isCurrent = (): boolean => ringChanges === comparisons.ringChanges && !routing.isClosed()
    const askAgain = (copies: number): Findings => ({
      copies,
      later: partitions,
      hints: hints.count(owner)
    })
    if (owner === routing.self || !partitions.every(isShared)) return { status: 'not-owner' }
    // Copies that are on their way would be found and counted again.
    const isDelivered = yield* this.#awaitDelivery(owner)
    // A copy that the owner refuses always gets a hint on this peer. So a delivery that is stuck
    // without any hint is not the owner's fault. Perhaps this peer's storage cannot write the
    // hints. Asking again would not help, so the repair fails.
    if (!isDelivered && hints.count(owner) === 0) return { status: 'failed' }
    if (!isDelivered || !index.isComplete || !isCurrent()) return askAgain(0)
    admission.spend(partitions.length)
    // The comparison takes and returns subtrees of the Merkle trie. A subtree has the keys whose
    // positions begin with the `depth` bits of `prefix`, so a partition is one too.
    const asked = partitions.map(prefix => ({ depth: index.trie.partitionBits, prefix }))
    const { status, lacking, later } = yield* comparisons.compare(owner, asked)
    if (status !== 'ok' || !isCurrent()) return askAgain(0)
    for (const { depth, prefix, sum } of lacking) {
      const partition = Math.floor(prefix / 2 ** (depth - index.trie.partitionBits))
      this.io.report({ type: 'difference-found', peer: owner, partition, copies: sum.count })
    }
    if (lacking.length > 0) sender.give(owner, lacking)
    const copies = lacking.reduce((count, { sum }) => count + sum.count, 0)
    const isRepaired = (yield* this.#awaitDelivery(owner)) && isCurrent()
    if (!isRepaired) return askAgain(copies)
    return { copies, later: partitions.filter(each => later.has(each)) }
  }

  /** Waits until the owner has stored all that this peer has to send it. False after a timeout. */
  *#awaitDelivery(owner: PeerId): Task<boolean> {
    const { sender, hints } = this.dependencies
    const untilMs = this.nowMs + deliveryMs.most
    while (sender.isSendingTo(owner) || hints.count(owner) > 0) {
      if (this.nowMs >= untilMs) return false
      yield* this.io.sleep(deliveryMs.every)
    }
    return true
  }
}

function statsOf({ key, value }: ScannedRow, wanted: 'all' | 'with a value'): readonly KeyStats[] {
  try {
    const { record } = decodeRow(value)
    if (wanted === 'with a value' && isDeleted(record)) return []
    return [
      {
        key: keyOfRow(key),
        reads: 0,
        writes: 0,
        conflicts: 0,
        bytes: valueBytes(record),
        siblings: maximalSiblings(record).length
      }
    ]
  } catch (error) {
    if (!isStoreError(error)) throw error
    return []
  }
}
