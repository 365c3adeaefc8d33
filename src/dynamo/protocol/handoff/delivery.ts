/**
 * Sends another peer, the *target*, the copies that a Merkle exchange has found missing there.
 * `sender.ts` makes one `Delivery` for each target, and feeds it the keys. The copies are read
 * straight from their storage rows. A *slice* is the batch of one message, and a sliding window
 * limits the slices in flight.
 *
 * A copy that the target stores at once needs no hint, so this peer writes nothing for it. Every
 * other copy gets a hint, and `hinted-handoff.ts` delivers it: one that is large or unreadable, one
 * of which the target has another version, and one that it did not take.
 */
import { isStoreError } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import {
  foregroundTargetMs,
  handoffBytesMax,
  hintBatchMax,
  transferPageRows,
  transferSlicesMax
} from '../../core/limits.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import { valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import { workOf } from '../machine/admission-control.ts'
import { Machine, storageRetryMs } from '../machine/io.ts'
import { decodeRow, rowKey } from '../machine/storage-layout.ts'
import { all, spawn, wait, type Task } from '../machine/task.ts'
import type { KeyCopy } from '../wire/messages.ts'
import type { HintedHandoff, HintedHandoffDependencies } from './hinted-handoff.ts'
import type { MoveTally } from './move-tally.ts'

/** The number of rows in the first read, before anything tells how large they are. */
const firstRows = 16
/**
 * The window shrinks if a slice takes too much longer than a usual reply. This is the extra time
 * allowed for a joining peer, and other targets get only `foregroundTargetMs`. A joining peer gets
 * more because it is not in the serving ring yet, so few requests wait behind its slices.
 */
const joiningTargetMs = 250

export interface DeliveryDependencies extends HintedHandoffDependencies {
  readonly hints: HintedHandoff
  readonly moves: MoveTally
}

/** A key whose copy the target lacks, or holds in another version. */
export interface Missing {
  readonly key: Uint8Array
  /** True if the target holds another version, and false if it lacks the key. */
  readonly isVersion: boolean
}

/** The copies of one message, and those that get hints instead. */
interface Slice {
  readonly entries: KeyCopy[]
  readonly hinted: Missing[]
  bytes: number
}

export class Delivery extends Machine<DeliveryDependencies> {
  /**
   * True while the target takes copies. It turns false when the target stores nothing of a slice,
   * and then every copy gets a hint.
   */
  isTaking = true
  /** When the target last stored a copy. */
  storedAtMs: number = Number.NEGATIVE_INFINITY
  readonly #target: PeerId
  readonly #isStopped: () => boolean
  /** How many rows are expected to fill a message, judging by the sizes of the rows last read. */
  #rowsMax = firstRows
  /**
   * `#inFlight` counts the slices under way, and `#window` is how many the target has shown that it
   * keeps up with.
   */
  #inFlight = 0
  #window = 1
  #inFlightBytes = 0
  #sliceEnded: (() => void) | undefined

  constructor(dependencies: DeliveryDependencies, target: PeerId, isStopped: () => boolean) {
    super(dependencies)
    this.#target = target
    this.#isStopped = isStopped
  }

  /** Waits until another slice may begin. */
  *awaitCapacity(): Task {
    while (this.#inFlight >= this.#slicesMax) yield* wait(resume => (this.#sliceEnded = resume))
  }

  /** Waits until every copy that was begun is stored at the target, or has a durable hint. */
  *ended(): Task {
    while (this.#inFlight > 0) yield* wait(resume => (this.#sliceEnded = resume))
  }

  /** Takes a slice off the front of `missing`, and sends it on its way. */
  *begin(missing: Missing[]): Task {
    const slice = yield* this.#read(missing)
    const end = (): void => {
      const resume = this.#sliceEnded
      this.#sliceEnded = undefined
      this.#inFlight -= 1
      this.#inFlightBytes -= slice.bytes
      resume?.()
    }
    this.#inFlight += 1
    this.#inFlightBytes += slice.bytes
    spawn(this.#deliver(slice), end, this.#isStopped)
  }

  /**
   * The most slices in flight. At full speed (`#mayUseFullSpeed`) that is the sliding window.
   * Otherwise it is one, unless the target is a full replica.
   *
   * The user of a full replica is waiting for its copies, so small slices to it are pipelined. No
   * further slice begins once those in flight have half the bytes of a full slice. So a request
   * waits behind them not much longer than behind a single full slice.
   */
  get #slicesMax(): number {
    if (this.#mayUseFullSpeed) return this.#window
    const isPipelined =
      isFullyReplicated(this.dependencies.routing.ring()) &&
      this.#inFlightBytes < handoffBytesMax / 2
    return isPipelined ? transferSlicesMax : 1
  }

  /**
   * True between two servers while this one has few requests. Elsewhere, many large slices at once
   * would keep requests waiting, or hold the main thread of a page.
   */
  get #mayUseFullSpeed(): boolean {
    const { admission, routing } = this.dependencies
    return admission.isQuiet && routing.isDurable(routing.self) && routing.isDurable(this.#target)
  }

  /** Takes keys off the front of `missing` until a message is full, and reads their copies. */
  *#read(missing: Missing[]): Task<Slice> {
    const { routing, hints } = this.dependencies
    const slice: Slice = { entries: [], hinted: [], bytes: 0 }
    const isOffered = this.isTaking && routing.isReachable(this.#target)
    const toSend: Missing[] = []
    const isAtFullSpeed = isOffered && this.#window > 1 && this.#mayUseFullSpeed
    const batchRows = Math.min(this.#rowsMax, isAtFullSpeed ? transferPageRows : hintBatchMax)
    for (const candidate of missing.splice(0, batchRows)) {
      const isSentDirectly =
        isOffered && !candidate.isVersion && hints.find(this.#target, candidate.key) === undefined
      if (isSentDirectly) toSend.push(candidate)
      else slice.hinted.push(candidate)
    }
    const rows =
      toSend.length === 0 ? [] : ((yield* this.io.read(toSend.map(({ key }) => rowKey(key)))) ?? [])
    this.#adaptRowsMax(rows)
    for (const [index, candidate] of toSend.entries()) {
      const record = this.#smallRecord(rows[index])
      const bytes = record === undefined ? 0 : candidate.key.length + valueBytes(record)
      if (slice.entries.length > 0 && slice.bytes + bytes > handoffBytesMax) {
        missing.unshift(...toSend.slice(index))
        break
      }
      if (record === undefined) slice.hinted.push(candidate)
      else slice.entries.push({ key: candidate.key, record })
      slice.bytes += bytes
    }
    return slice
  }

  /** Sizes the next read so that rows like these fill one message. It grows fourfold at most. */
  #adaptRowsMax(rows: readonly (Uint8Array | undefined)[]): void {
    // The sum starts at 1, so that the mean is never 0.
    const bytes = rows.reduce((sum, row) => sum + (row?.length ?? 0), 1)
    const meanBytes = bytes / Math.max(rows.length, 1)
    const rowsPerMessage = Math.max(Math.floor(handoffBytesMax / meanBytes), 1)
    this.#rowsMax = Math.min(rowsPerMessage, this.#rowsMax * 4, transferPageRows)
  }

  /**
   * Decodes a row. Returns `undefined` if it is absent or malformed, or if the copy is too large
   * for a slice, or the row does not hold all its values. Such a copy gets a hint.
   */
  #smallRecord(row: Uint8Array | undefined): StoredRecord | undefined {
    try {
      const record = row && decodeRow(row).record
      return record !== undefined && isWhole(record) && this.dependencies.hints.isSmall(record)
        ? record
        : undefined
    } catch (error) {
      if (!isStoreError(error)) throw error
      return undefined
    }
  }

  /** Sends a slice, and stores a hint for each of its copies that the target has not stored. */
  *#deliver({ entries, hinted, bytes }: Slice): Task {
    const { hints, moves } = this.dependencies
    const stored = entries.length === 0 ? new Set() : yield* this.#offer(entries, bytes)
    const notStored = entries.flatMap(({ key }, index) =>
      stored.has(index) ? [] : [{ key, isVersion: false }]
    )
    const keep = ({ key, isVersion }: Missing): Task<boolean> =>
      hints.keep([this.#target], key, isVersion ? 'some-version' : undefined)
    while ((yield* all([...hinted, ...notStored], keep)).includes(false))
      yield* this.io.sleep(storageRetryMs)
    const hintedBytes = hinted.reduce((sum, { key }) => sum + hints.sizeOf(this.#target, key), 0)
    moves.moved('give', entries.length + hinted.length, bytes + hintedBytes)
  }

  /** The indexes of the entries that the target has stored. */
  *#offer(entries: readonly KeyCopy[], bytes: number): Task<ReadonlySet<number>> {
    const { admission, hints, detector, routing } = this.dependencies
    const sentAtMs = this.nowMs
    // At full speed, the window alone sets the pace, without admission control.
    if (!this.#mayUseFullSpeed) admission.spend(workOf(entries.length, bytes))
    // On a slow link, a pipelined slice must not time out while it waits behind the others.
    const slicesAhead = isFullyReplicated(routing.ring()) ? this.#inFlight - 1 : 0
    const reply = yield* hints.offer(this.#target, entries, slicesAhead)
    const stored = new Set(typeof reply === 'string' ? [] : reply.stored)
    if (stored.size === 0) this.isTaking = false
    else this.storedAtMs = this.nowMs
    // A user's request to this target would wait as long as this slice did, on the link and at the
    // target. So the window grows by one after a prompt reply, and shrinks by one otherwise.
    const targetMs = routing.isJoining(this.#target) ? joiningTargetMs : foregroundTargetMs
    const isPrompt = this.nowMs - sentAtMs <= detector.times.usualMs(this.#target) + targetMs
    const windowMax = this.#mayUseFullSpeed ? transferSlicesMax : 1
    this.#window = Math.min(Math.max(this.#window + (isPrompt ? 1 : -1), 1), windowMax)
    return stored
  }
}
