/**
 * Decides when a write call resolves or fails, while its write is in the *outbox*, the device's
 * queue of unsent writes. A write there is an *entry*, and its *row* is its form on the disk.
 *
 * Online, Ada's put resolves with the acknowledgement of the key's owners. In a tunnel none comes,
 * and her app must not hang. So once the row is on the disk, the call also resolves, as "stored on
 * this device", at the first of these moments:
 *
 * - at once, if the device knows that it is offline, or the call has `until: 'saved here'`;
 * - when an attempt to send the write fails;
 * - after a second, if no peer is reached;
 * - when half of the call's timeout is over.
 *
 * The outbox (`outbox.ts`) adds each call with `wait`, and reports what the disk and the owners
 * have answered. `#answerIfDue` applies the rules above, after each such report and on a timer.
 *
 * A later write of the same key may replace an entry. If Ada types "m" and then "mi", both calls
 * may end up waiting for the entry of "mi" (`transfer`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { InFlightMap } from '../../../dynamo/core/containers/in-flight-map.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { waits } from '../../../dynamo/protocol/partition/routing.ts'
import { aborted } from '../../engine/driver/calls.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'
import { writesPerStep } from '../../engine/runtime/batch-steps.ts'
import type { OutboxEntry } from './entry.ts'
import type { Invariants } from './invariants.ts'
import { provisionalDot } from './provisional.ts'

/** How often the waiting calls are checked. One timer for all costs less than one for each. */
const checkEveryMs = 50

/** One call that waits for its write. */
export class Caller {
  /** The entry that carries this call's write: the original one, or a later one in its place. */
  entry: OutboxEntry
  readonly request: RequestId
  readonly options: CheckedRequestOptions
  /** True if the write was computed from a fresh read of the key, as that of an update is. */
  readonly isEdit: boolean
  readonly sinceMs: number
  /** How long the call waits for a connection, if the device has none, before it resolves. */
  connectionWaitMs = 0
  /** Whether its write is on the disk. An error says why the disk has not taken it. */
  row: 'pending' | 'stored' | StoreError = 'pending'
  /** True once an attempt to send its key has failed. */
  hasAttemptFailed = false
  isAnswered = false
  resolve!: (outcome: PutOutcome) => void
  reject!: (error: StoreError) => void
  /** Removes the listener from the call's signal. */
  release: (() => void) | undefined

  constructor(
    entry: OutboxEntry,
    request: RequestId,
    options: CheckedRequestOptions,
    isEdit: boolean,
    sinceMs: number
  ) {
    this.entry = entry
    this.request = request
    this.options = options
    this.isEdit = isEdit
    this.sinceMs = sinceMs
  }
}

interface CallerHooks {
  /** Called when a caller waits no longer, and relies on the entry to be sent. */
  accepted(entry: OutboxEntry): void
  /** When the disk last made progress (`OutboxRows.progressMs`). */
  progressMs(): number
  /** The outcome of a write that only this device has. */
  storedHere(caller: Caller): PutOutcome
  /** Called when neither the disk nor the network has taken the entry. */
  failed(entry: OutboxEntry, failure: StoreError): void
}

const noCallers: readonly Caller[] = []

export class Callers {
  readonly #dependencies: Pick<Run, 'clock' | 'connectivity'>
  readonly #hooks: CallerHooks
  readonly #invariants: Invariants
  /**
   * The callers by the number of their entry. After `transfer`, a caller is listed under both the
   * earlier entry and its replacement, so that it still learns when the earlier row is written.
   * `Caller.entry` says which entry carries its write.
   */
  readonly #byEntry = new InFlightMap<number, readonly Caller[]>()
  #cancelCheck: (() => void) | undefined

  constructor(
    dependencies: Pick<Run, 'clock' | 'connectivity'>,
    hooks: CallerHooks,
    invariants: Invariants
  ) {
    this.#dependencies = dependencies
    this.#hooks = hooks
    this.#invariants = invariants
  }

  of({ number }: OutboxEntry): readonly Caller[] {
    return this.#byEntry.get(number)?.filter(({ isAnswered }) => !isAnswered) ?? noCallers
  }

  /** How many entries have callers. */
  get size(): number {
    return this.#byEntry.size
  }

  /** True while a call waits for the disk. */
  get awaitsRows(): boolean {
    for (const callers of this.#byEntry.values())
      if (callers.some(({ row, isAnswered }) => row === 'pending' && !isAnswered)) return true
    return false
  }

  /**
   * Adds a caller that waits for the entry. `request` is that of the entry, or of a write that it
   * has replaced.
   */
  wait(
    entry: OutboxEntry,
    request: RequestId,
    options: CheckedRequestOptions,
    isEdit: boolean
  ): Promise<PutOutcome> {
    const { clock, connectivity } = this.#dependencies
    const { signal } = options
    const caller = new Caller(entry, request, options, isEdit, clock.monotonicMs())
    caller.connectionWaitMs = connectivity.isDisconnected ? 0 : waits.replyMs
    this.#byEntry.set(entry.number, [...this.of(entry), caller])
    this.#checkLater()
    if (signal !== undefined) {
      const onAbort = (): void => this.#rejectAndKeepWrite(caller, aborted(request, signal))
      signal.addEventListener('abort', onAbort)
      caller.release = () => signal.removeEventListener('abort', onAbort)
    }
    return new Promise((resolve, reject) => {
      caller.resolve = resolve
      caller.reject = reject
    })
  }

  /** The callers of `earlier` now wait for `later`. */
  transfer(earlier: OutboxEntry, later: OutboxEntry): void {
    const callers = this.of(earlier)
    for (const caller of callers) {
      caller.entry = later
      // A failure to store the earlier row says nothing about the later one.
      if (caller.row !== 'stored') caller.row = 'pending'
    }
    if (callers.length > 0) this.#byEntry.set(later.number, [...callers, ...this.of(later)])
  }

  /** Call when the entry's row was written, or with `failure` was not. */
  rowWritten(entry: OutboxEntry, failure: StoreError | undefined): void {
    const callers = this.of(entry)
    for (const caller of callers)
      // A failure does not count for a caller that has moved on to the entry's replacement.
      if (caller.row !== 'stored' && (failure === undefined || caller.entry === entry))
        caller.row = failure ?? 'stored'
    for (const caller of callers) this.#answerIfDue(caller)
  }

  /**
   * Call when the entry will not be acknowledged soon. Its callers wait only for the disk from now
   * on.
   */
  attemptFailed(entry: OutboxEntry): void {
    const callers = this.of(entry)
    for (const caller of callers) caller.hasAttemptFailed = true
    for (const caller of callers) this.#answerIfDue(caller)
  }

  /**
   * Removes the entry's callers and returns them. Whoever calls this must resolve or reject each.
   */
  take(entry: OutboxEntry): readonly Caller[] {
    const callers = this.of(entry)
    this.#byEntry.delete(entry.number)
    for (const caller of callers) this.#markAnswered(caller)
    return callers
  }

  /** Tells the entry's callers what the owners have answered. */
  acknowledged(entry: OutboxEntry, outcome: PutOutcome): void {
    // A caller whose write was replaced gets the outcome under its own request id. That write never
    // got a dot from the owners, so it has a provisional one.
    for (const { request, resolve } of this.take(entry))
      resolve(
        request === outcome.request
          ? outcome
          : { ...outcome, request, dot: provisionalDot(request), siblings: 1 }
      )
  }

  /**
   * Answers the callers that are due. A batch may have thousands, so one step answers only some,
   * and the next check the rest.
   */
  answerAllDue(): void {
    let answered = 0
    // The clock is read once for all callers, because that costs more than the rest of a check.
    const nowMs = this.#dependencies.clock.monotonicMs()
    for (const [number, callers] of [...this.#byEntry]) {
      if (answered === 2 * writesPerStep) return
      // A caller that has moved on to a replacement is checked under that entry, and not here.
      const pending = callers.filter(
        ({ entry, isAnswered }) => entry.number === number && !isAnswered
      )
      try {
        for (const caller of pending) this.#answerIfDue(caller, nowMs)
      } catch (error) {
        return this.#invariants.rethrowUnlessBroken(error)
      }
      if (pending.some(({ isAnswered }) => isAnswered)) answered++
      if (callers.every(({ isAnswered }) => isAnswered)) this.#byEntry.delete(number)
    }
  }

  /**
   * Call when the run ends. A call whose write is on the disk resolves, because the next run sends
   * it. After a broken invariant that is not certain, and every call is rejected.
   */
  stop({ code, message }: StoreError): void {
    this.#cancelCheck?.()
    for (const caller of [...this.#byEntry.values()].flat()) {
      if (caller.row === 'stored' && this.#invariants.broken === undefined)
        this.#resolveAsStoredHere(caller)
      else this.#rejectAndKeepWrite(caller, indeterminateError(code, message, caller))
    }
  }

  #checkLater(): void {
    this.#cancelCheck ??= this.#dependencies.clock.schedule(checkEveryMs, () => {
      this.#cancelCheck = undefined
      this.answerAllDue()
      if (this.#byEntry.size > 0) this.#checkLater()
    })
  }

  /**
   * Answers a caller that should wait no longer for the owners. If its row is stored, the call
   * resolves. If the disk has refused the row or does not answer, the call fails.
   */
  #answerIfDue(caller: Caller, nowMs = this.#dependencies.clock.monotonicMs()): void {
    if (caller.isAnswered) return
    const { row } = caller
    if (row === 'pending') {
      if (this.#hasDiskTimedOut(caller, nowMs))
        this.#rejectAndKeepWrite(caller, indeterminateError('ERR_IO', diskTimeoutMessage, caller))
      return
    }
    if (this.#waitsForOwners(caller, nowMs)) return
    if (row === 'stored') this.#resolveAsStoredHere(caller)
    else this.#hooks.failed(caller.entry, row)
  }

  #hasDiskTimedOut({ options, sinceMs }: Caller, nowMs: number): boolean {
    // An explicit timeout is a deadline for the whole call, which the disk's progress cannot move.
    const progressMs = options.named.includes('timeoutMs') ? -Infinity : this.#hooks.progressMs()
    const stalledMs = Math.min(nowMs - sinceMs, nowMs - progressMs)
    return stalledMs >= options.timeoutMs
  }

  /** True while a caller that has the disk's answer can still hope for the owners' answer. */
  #waitsForOwners(caller: Caller, nowMs: number): boolean {
    const { connectivity } = this.#dependencies
    const { row, options, connectionWaitMs } = caller
    const waitedMs = nowMs - caller.sinceMs
    // A stored write waits for the owners for half of its timeout. If the disk has refused the row,
    // only the owners can take the write, so it waits for all of the timeout.
    const storedWaitMs = options.until === 'saved here' ? 0 : options.timeoutMs / 2
    const isLate = waitedMs >= (row === 'stored' ? storedWaitMs : options.timeoutMs)
    const isDisconnected =
      !connectivity.isReaching && (waitedMs >= connectionWaitMs || connectivity.isOffline)
    return !caller.hasAttemptFailed && !isLate && !isDisconnected
  }

  #resolveAsStoredHere(caller: Caller): void {
    if (caller.isAnswered) return
    this.#invariants.assert(
      caller.entry.stage === 'waiting',
      'a call that resolves without an acknowledgement leaves a write that will be sent'
    )
    this.#markAnswered(caller)
    this.#hooks.accepted(caller.entry)
    caller.resolve(this.#hooks.storedHere(caller))
  }

  /**
   * Rejects a call that was aborted or has timed out. The write is not withdrawn, because it may be
   * stored already.
   */
  #rejectAndKeepWrite(caller: Caller, error: StoreError): void {
    if (caller.isAnswered) return
    this.#markAnswered(caller)
    if (this.#invariants.broken === undefined) this.#hooks.accepted(caller.entry)
    caller.reject(error)
  }

  #markAnswered(caller: Caller): void {
    caller.isAnswered = true
    caller.release?.()
  }
}

const diskTimeoutMessage =
  'The storage of this device did not answer in time, and no other peer did.'

function indeterminateError(
  code: StoreError['code'],
  message: string,
  { request }: Caller
): StoreError {
  const more =
    'The write was not acknowledged; it may still become visible. ' +
    'A retry with details.requestId cannot count twice.'
  return new StoreError(code, `${message} ${more}`, {
    outcome: 'indeterminate',
    details: { requestId: request }
  })
}
