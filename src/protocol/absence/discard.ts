/**
 * Drops the copies of a peer that was away while tombstones were reaped: those from before its return, in partitions that another owner
 * vouches for. The other owners then refill it.
 *
 * Copies with a hint are kept. So are writes that were coordinated here just before the absence, and may have no hints yet; they get them
 * now. So no acknowledged write goes before its owners have it, though such a write may bring a deleted value back. So may
 * a put that a closed peer coordinates because no other can: a hint stands for the whole copy.
 *
 * The extent stays in storage until the peer is refilled, so a discard goes on after a crash.
 */
import { epochOf, type PeerId } from '../../core/identifiers.ts'
import type { Completion, CompletionParts } from '../handoff/completion.ts'
import { hintsStored } from '../handoff/hint-book.ts'
import type { BatchOperation, Effect, ScannedRow } from '../machine/effect.ts'
import { Machine, storageRetryMs } from '../machine/io.ts'
import { keyOfRow, metaKey, prefixes, type LocalRow } from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { ownersOf, partitionOfKey } from '../partition/routing.ts'
import type { RowChange } from '../replica/row-operation.ts'
import { updateAll } from '../replica/row-walk.ts'
import { partitionSet, rowCodec, uint } from '../wire/fields.ts'

/** Meta row of the extent: the copies in `partitions` whose epoch is below `keptFrom`. */
export const discardKey: Uint8Array = metaKey('discard')
export const noDiscard: BatchOperation = { type: 'delete', key: discardKey }
export const extentRow = rowCodec('the extent of a discard', { keptFrom: uint(1), partitions: partitionSet(2) })

interface Extent {
  readonly keptFrom: number
  readonly partitions: ReadonlySet<number>
}

export interface DiscardParts extends CompletionParts {
  readonly completion: Completion
  readonly time: ClusterTime
  readonly absence: { readonly confirmedMs: number }
}

export class Discard extends Machine<DiscardParts> {
  /** True until all old copies are gone. */
  isRunning: boolean
  #extent: Extent | undefined
  #giveUpAtMs = Number.POSITIVE_INFINITY

  /** `stored` is from {@link discardKey}. */
  constructor(parts: DiscardParts, stored: Uint8Array | undefined) {
    super(parts)
    this.#extent = extentRow.decode(stored)
    this.isRunning = this.#extent !== undefined
  }

  /** Names the discard after which this peer has to be refilled; 0 for none. */
  get refill(): number {
    return this.#extent?.keptFrom ?? 0
  }

  /** Without an extent, takes up the discard of the last run, if any. */
  begin(extent: Extent | undefined = this.#extent): void {
    if (extent === undefined) return
    const isStored = extent === this.#extent
    this.#extent = extent
    this.isRunning = true
    this.parts.transfer.hold()
    spawn(this.#run(extent, isStored), undefined, () => extent !== this.#extent)
  }

  /** True when another owner has given each discarded partition that has one. An owner that is away is awaited for one grace period. */
  isRefilled(hasGiven: (member: PeerId) => boolean): boolean {
    if (this.#extent === undefined || this.nowMs >= this.#giveUpAtMs) return true
    const { routing } = this.parts
    return [...this.#extent.partitions].every(partition => {
      const owners = routing.ring().owners(partition)
      if (!owners.includes(routing.self) || owners.length === 1) return true
      return owners.some(owner => hasGiven(owner) && routing.isReachable(owner) && !routing.isJoining(owner))
    })
  }

  refilled(): void {
    // If this write fails, the next start refills this peer again.
    if (this.#extent !== undefined) this.io.emit({ kind: 'write', batch: [noDiscard] })
    this.#extent = undefined
  }

  *#run(extent: Extent, isStored: boolean): Task {
    const row: BatchOperation = { type: 'put', key: discardKey, value: extentRow.encode(extent) }
    if (!isStored) while (!(yield* this.io.write([row]))) yield* this.io.sleep(storageRetryMs)
    const keysOf = (rows: readonly ScannedRow[]): readonly Uint8Array[] => rows.map(({ key }) => keyOfRow(key))
    yield* updateAll(this.parts, { prefix: prefixes.row }, keysOf, (key, found) => this.#discard(extent, key, found))
    this.isRunning = false
    this.#giveUpAtMs = this.nowMs + this.parts.time.graceMs
    this.parts.transfer.release()
    this.parts.completion.begin()
  }

  #discard({ keptFrom, partitions }: Extent, key: Uint8Array, row: LocalRow | undefined): RowChange {
    const { hints, routing, absence } = this.parts
    if (row === undefined || row.epoch >= keptFrom || hints.holds(key)) return { row }
    const { epoch, record } = row
    const kept: Effect = { kind: 'report', event: { type: 'key-kept', key } }
    if (!partitions.has(partitionOfKey(routing.ring(), key))) return { row, then: [kept] }
    const mayBeOnlyHere = record.siblings.some(({ dot, clusterMs }) => epochOf(dot.actor) === epoch && clusterMs >= absence.confirmedMs)
    if (!mayBeOnlyHere) return { row: undefined, then: [{ kind: 'report', event: { type: 'key-discarded', key, record } }] }
    const owners = ownersOf(routing, key).filter(owner => owner !== routing.self)
    return { row, operations: hints.store(owners, key, record), then: [kept, ...hintsStored(owners, key)] }
  }
}
