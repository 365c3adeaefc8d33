/**
 * Time to live: deletes values whose `expiresAt` has come. A timer starts a *sweep*, which scans an
 * index of the keys by their expiry. Of a key's owners, the first reachable server does the delete.
 *
 * One wrong clock must not delete data. Say that Ada stores a value until Friday, and on Monday
 * somebody sets one server's date a week ahead. That server must not delete the value. So it waits
 * for the *agreed* time: the time that has come for most servers. Among browsers alone, the time
 * must have come for most of the members that are online, and for two at least
 * (`dynamo/protocol/membership/server-clocks.ts`).
 *
 * The only server of a cluster has nobody to ask. Its own time counts as agreed once it has run for
 * `clockDistrustMs`, in which a wrong date can be corrected. Before that, it deletes a value only
 * if one of two things makes its clock plausible (`#isCertainlyDue`): the stored time of an earlier
 * start, or the time at which that value was written.
 *
 * An expiry is an ordinary delete, which is written once all siblings of the key are due. So all
 * peers agree on it whatever their clocks say, watchers are told, a clock that is set back revives
 * nothing, and the tombstone is garbage-collected like any other. Reads do not wait for that
 * delete: they hide an expired value by themselves (`dynamo/core/versions/overdue.ts`).
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { requestOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { expiryBatchMax } from '../../../dynamo/core/limits.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { seenOf, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import { recordExpiryMs } from '../../../dynamo/core/versions/record-expiry.ts'
import { withOrigins } from '../../../dynamo/core/versions/expiry-origins.ts'
import { withoutOrigins } from '../../../dynamo/core/versions/put-expiry.ts'
import { decodeRow, prefixes, rowKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { clockDistrustMs } from '../../../dynamo/protocol/membership/server-clocks.ts'
import { ownersOf } from '../../../dynamo/protocol/partition/routing.ts'
import { parseTombstoneKey } from '../../../dynamo/protocol/replica/tombstone-index.ts'
import { intactRows } from '../disk/intact-rows.ts'
import { confirmedInRun, plausibleStepMs } from './earlier-start.ts'
import type { Run } from './run.ts'

/**
 * `retry` is the pause before a due value is checked again. `sleepMin` and `sleepMax` bound the
 * timer. A wall clock that moves ahead by `jump` or more is distrusted for a while.
 */
const expiryMs = {
  retry: 2000,
  sleepMin: 50,
  sleepMax: 30_000,
  jump: 60_000
} as const

type ExpiryDependencies = Pick<
  Run,
  'ringPeer' | 'protocol' | 'driver' | 'calls' | 'clock' | 'storage' | 'options' | 'random'
>

export class Expiry {
  readonly #dependencies: ExpiryDependencies
  readonly #startedWallMs: number
  /** The trusted wall time minus the monotonic time. It changes when the wall clock is set. */
  #offsetMs: number
  /** The monotonic time at which a jump ahead was first seen, while that jump is distrusted. */
  #jumpedAtMs: number | undefined
  /**
   * A cluster's only server may delete what has expired up to this wall time, without waiting for
   * the agreed time. It comes from comparing this start with an earlier one (`earlier-start.ts`):
   * - If the earlier start was yesterday, the clock is plausible. This is the present start's time.
   * - If it seems a year ago, the clock may be wrong. This is the earlier start's time.
   * - If there was none, or it was only minutes ago, or the clock has gone back, this is 0.
   *
   * The first sweep that finds a row in the index sets it. It stays unset on a peer that has other
   * clocks to ask.
   */
  #confirmedMs: number | undefined
  /** The trusted wall time at which the next sweep is due. */
  #dueMs = Infinity
  #state: 'idle' | 'sweeping' | 'stopped' = 'idle'
  #cancelTimer: () => void = () => undefined

  constructor(dependencies: ExpiryDependencies) {
    this.#dependencies = dependencies
    this.#startedWallMs = dependencies.clock.wallMs()
    this.#offsetMs = dependencies.clock.wallMs() - dependencies.clock.monotonicMs()
  }

  /**
   * Schedules the first sweep after a start, a little later if other members have yet to connect.
   */
  resume(): void {
    this.#wakeAt(
      this.#trustedNowMs() + (this.#dependencies.ringPeer.view.size > 1 ? expiryMs.retry : 0)
    )
  }

  /**
   * Call when the replica has stored a record. Moves the next sweep up if the record expires first.
   */
  stored(record: StoredRecord): void {
    const atMs = recordExpiryMs(record)
    if (atMs !== undefined && atMs < this.#dueMs) this.#wakeAt(atMs)
  }

  stop(): void {
    this.#state = 'stopped'
    this.#cancelTimer()
  }

  /**
   * The wall time, without a recent jump ahead. A delete cannot be undone, so a clock that jumps
   * gets some time to be corrected.
   */
  #trustedNowMs(): number {
    const { clock } = this.#dependencies
    const ms = clock.monotonicMs()
    const offsetMs = clock.wallMs() - ms
    const hasJumped = offsetMs - this.#offsetMs >= expiryMs.jump
    const jumpedAtMs = this.#jumpedAtMs ?? ms
    const isDistrusted = hasJumped && ms - jumpedAtMs < clockDistrustMs
    if (isDistrusted) this.#jumpedAtMs = jumpedAtMs
    else {
      this.#offsetMs = offsetMs
      this.#jumpedAtMs = undefined
    }
    return ms + this.#offsetMs
  }

  #wakeAt(atMs: number): void {
    this.#dueMs = Math.min(this.#dueMs, atMs)
    if (this.#state !== 'idle' || this.#dueMs === Infinity) return
    this.#cancelTimer()
    const delayMs = Math.min(
      Math.max(this.#dueMs - this.#trustedNowMs(), expiryMs.sleepMin),
      expiryMs.sleepMax
    )
    this.#cancelTimer = this.#dependencies.clock.schedule(delayMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    this.#state = 'sweeping'
    this.#dueMs = Infinity
    const nextMs = await this.#sweep().catch(() => this.#trustedNowMs() + expiryMs.retry)
    if (this.#state === 'sweeping') this.#state = 'idle'
    this.#wakeAt(nextMs)
  }

  /**
   * Scans the expiry index in the order of time, deletes what is due, and returns when to sweep
   * again. A due row stays in the index until this replica has stored the key's delete, so the next
   * sweep retries a delete that has failed.
   */
  async #sweep(): Promise<number> {
    const { storage, protocol, driver, ringPeer } = this.#dependencies
    const batch: Promise<void>[] = []
    let nextMs = Infinity
    for await (const row of intactRows(storage, { prefix: prefixes.expiry }, key =>
      protocol.damaged(key)
    )) {
      const indexRowKey = row.key.slice()
      // The keys of this index have the same layout as those of the tombstone index: a time and a
      // key.
      const due = parseTombstoneKey(indexRowKey)
      if (due === undefined) continue
      if (ringPeer.clocks.isAlone)
        this.#confirmedMs ??= await confirmedInRun(this.#dependencies, this.#startedWallMs)
      // A device with friends records its start too, for its backups (`expired-copies.ts`).
      else if (!this.#dependencies.options.durable)
        void confirmedInRun(this.#dependencies, this.#startedWallMs)
      if (due.atMs > this.#trustedNowMs() || this.#state === 'stopped') {
        nextMs = Math.min(nextMs, due.atMs)
        break
      }
      // The value is due by this peer's clock. `isAgreed` says that the other clocks confirm it.
      const isAgreed = due.atMs <= this.#agreedMs()
      // The only server of a cluster may have to run for `clockDistrustMs` before it can delete a
      // value that fell due before its start. Frequent sweeps would not help meanwhile, so the next
      // one comes later than usual.
      const awaitsClockCheck =
        !isAgreed && due.atMs < this.#startedWallMs && ringPeer.clocks.isAlone
      nextMs = this.#trustedNowMs() + (awaitsClockCheck ? expiryMs.sleepMax : expiryMs.retry)
      if (!this.#isResponsibleFor(due.key)) continue
      if (!isAgreed && !ringPeer.clocks.isAlone) {
        // The rows that follow are due later, so their times are not agreed either.
        driver.step(() => ringPeer.clocks.askAgain())
        break
      }
      batch.push(this.#expire(due.key, due.atMs, indexRowKey).catch(() => undefined))
      if (batch.length === expiryBatchMax) await Promise.all(batch.splice(0))
    }
    await Promise.all(batch)
    return nextMs
  }

  #agreedMs(): number {
    const { clock, ringPeer } = this.#dependencies
    return ringPeer.clocks.agreedMs({ ms: clock.monotonicMs(), wallMs: clock.wallMs() })
  }

  /**
   * True if this peer is the owner that expires the key. A tab is that owner only where no owner is
   * durable.
   */
  #isResponsibleFor(key: Uint8Array): boolean {
    const { ringPeer } = this.#dependencies
    const owners = ownersOf(ringPeer, key)
    const servers = owners.filter(owner => ringPeer.isDurable(owner))
    const first = (servers.length > 0 ? servers : owners).find(
      owner => ringPeer.isReachable(owner) && !ringPeer.isJoining(owner)
    )
    return first === ringPeer.self && !ringPeer.isClosed()
  }

  async #expire(key: Uint8Array, atMs: number, indexRowKey: Uint8Array): Promise<void> {
    const { storage, calls, protocol, random, options } = this.#dependencies
    const [row] = await storage.read([rowKey(key)])
    const record = row && decodeRow(row).record
    if (record === undefined || recordExpiryMs(record) !== atMs)
      return this.#dropIfStale(key, atMs, indexRowKey)
    if (!this.#isCertainlyDue(record, atMs)) return
    // The tombstone keeps the cuts, so that an edit which arrives late expires too.
    const seen = withoutOrigins(withOrigins(seenOf(record), record.siblings))
    const request = requestOf(toHex(random.bytes(16)) as RequestId, undefined)
    const put = {
      key,
      seen,
      value: undefined,
      request,
      w: 1,
      sloppy: true,
      isUpdate: false,
      madeAtMs: 0,
      series: [],
      expiresAtMs: atMs
    }
    await calls.run(
      { kind: 'write', signal: undefined, bytes: key.length, timeoutMs: options.timeoutMs },
      (call, failed, timeoutMs) => protocol.put(call, { ...put, timeoutMs }, failed)
    )
  }

  /**
   * True if the value may be deleted: its time is agreed, or is not after `#confirmedMs`.
   *
   * Just after its start, the only server of a cluster may have neither. No other peer gets here
   * without an agreed time, because `#sweep` stops before. The value's own age is then the
   * evidence. If the server's date were a year ahead, the value would seem to have been written a
   * year ago. So the clock is trusted if no sibling was written more than `plausibleStepMs` before
   * the start.
   */
  #isCertainlyDue({ siblings }: StoredRecord, atMs: number): boolean {
    const isRecent = siblings.every(
      ({ wallTime }) => wallTimeMs(wallTime) >= this.#startedWallMs - plausibleStepMs
    )
    return atMs <= Math.max(this.#agreedMs(), this.#confirmedMs ?? 0) || isRecent
  }

  /**
   * Deletes a row of the expiry index that no longer matches its record, for example because the
   * record was damaged.
   */
  #dropIfStale(key: Uint8Array, atMs: number, indexRowKey: Uint8Array): void {
    const { driver, ringPeer } = this.#dependencies
    driver.step(() =>
      ringPeer.member?.replica.change(key, {
        from: undefined,
        apply: row => ({
          row,
          operations:
            row !== undefined && recordExpiryMs(row.record) === atMs
              ? []
              : [{ type: 'delete', key: indexRowKey }]
        }),
        fail: () => undefined
      })
    )
  }
}
