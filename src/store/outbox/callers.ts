/**
 * The calls that wait for entries of the outbox.
 *
 * A call resolves with the owners' acknowledgement. If that does not come, it resolves as stored on
 * this device: at once where the device knows that it is offline, and otherwise when half of its
 * time is over.
 */
import { StoreError } from '../../core/errors.ts'
import type { RequestId } from '../../core/identifiers.ts'
import { InFlightMap } from '../../core/in-flight-map.ts'
import type { PutOutcome } from '../../protocol/machine/effect.ts'
import { waits } from '../../protocol/partition/routing.ts'
import { aborted } from '../engine/calls.ts'
import type { Run } from '../engine/run.ts'
import type { CheckedRequestOptions } from '../input/options.ts'
import type { Entry } from './entry.ts'
import { provisionalDot } from './provisional.ts'

/** How often the waiting calls are looked at. One timer for all costs less than one for each. */
const lookEveryMs = 50

export class Caller {
  /** The entry that has its write: its own, or one that has replaced that. */
  entry: Entry
  readonly request: RequestId
  readonly options: CheckedRequestOptions
  /** True if its write was made to a fresh read, as an update's is. */
  readonly isEdit: boolean
  readonly sinceMs: number
  /** How long it waits for a connection. */
  patienceMs = 0
  /** Whether its write is on the disk, or why it is not. */
  stored: boolean | StoreError = false
  /** True once an attempt to send its key has failed. */
  isLetDown = false
  isAnswered = false
  resolve!: (outcome: PutOutcome) => void
  reject!: (error: StoreError) => void
  release: (() => void) | undefined

  constructor(
    entry: Entry,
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

interface Answers {
  /** A caller waits no longer, and relies on the entry to be sent. */
  accepted(entry: Entry): void
  /** The outcome of a write that only this device has. */
  storedHere(caller: Caller): PutOutcome
  /** Neither the disk nor the network has taken the entry. */
  failed(entry: Entry, failure: StoreError): void
}

const nobody: readonly Caller[] = []

export class Callers {
  readonly #parts: Pick<Run, 'clock' | 'connectivity'>
  readonly #answers: Answers
  /**
   * By the number of their entry. An entry that was replaced keeps its callers until its row is
   * written.
   */
  readonly #byEntry = new InFlightMap<number, readonly Caller[]>()
  #cancel: (() => void) | undefined

  constructor(parts: Pick<Run, 'clock' | 'connectivity'>, answers: Answers) {
    this.#parts = parts
    this.#answers = answers
  }

  of({ number }: Entry): readonly Caller[] {
    return this.#byEntry.get(number)?.filter(({ isAnswered }) => !isAnswered) ?? nobody
  }

  /** `request` is that of the entry, or of a write that it has replaced. */
  wait(
    entry: Entry,
    request: RequestId,
    options: CheckedRequestOptions,
    isEdit: boolean
  ): Promise<PutOutcome> {
    const { clock, connectivity } = this.#parts
    const { signal } = options
    const caller = new Caller(entry, request, options, isEdit, clock.monotonicMs())
    caller.patienceMs = connectivity.isOnItsOwn ? 0 : waits.replyMs
    this.#byEntry.set(entry.number, [...this.of(entry), caller])
    this.#lookLater()
    if (signal !== undefined) {
      const onAbort = (): void => this.#leave(caller, aborted(request, signal))
      signal.addEventListener('abort', onAbort)
      caller.release = () => signal.removeEventListener('abort', onAbort)
    }
    return new Promise((resolve, reject) => {
      caller.resolve = resolve
      caller.reject = reject
    })
  }

  /** The callers of `earlier` now wait for `later`. */
  pass(earlier: Entry, later: Entry): void {
    const callers = this.of(earlier)
    for (const caller of callers) {
      caller.entry = later
      caller.stored = caller.stored === true
    }
    if (callers.length > 0) this.#byEntry.set(later.number, [...callers, ...this.of(later)])
  }

  /** The entry's row was written, or with `failure` was not. */
  stored(entry: Entry, failure: StoreError | undefined): void {
    const callers = this.of(entry)
    for (const caller of callers)
      if (caller.stored !== true && (failure === undefined || caller.entry === entry))
        caller.stored = failure ?? true
    for (const caller of callers) this.#look(caller)
  }

  /** The entry will not be acknowledged soon. */
  letDown(entry: Entry): void {
    const callers = this.of(entry)
    for (const caller of callers) caller.isLetDown = true
    for (const caller of callers) this.#look(caller)
  }

  /** Takes the entry's callers out, to be answered by whoever takes them. */
  take(entry: Entry): readonly Caller[] {
    const callers = this.of(entry)
    this.#byEntry.delete(entry.number)
    for (const caller of callers) this.#close(caller)
    return callers
  }

  /** Tells the entry's callers what the owners have answered. */
  acknowledged(entry: Entry, outcome: PutOutcome): void {
    for (const { request, resolve } of this.take(entry))
      resolve(
        request === outcome.request
          ? outcome
          : { ...outcome, request, dot: provisionalDot(request), siblings: 1 }
      )
  }

  lookAtAll(): void {
    for (const [number, callers] of [...this.#byEntry]) {
      const own = callers.filter(({ entry, isAnswered }) => entry.number === number && !isAnswered)
      for (const caller of own) this.#look(caller)
      if (callers.every(({ isAnswered }) => isAnswered)) this.#byEntry.delete(number)
    }
  }

  /** The run ends. Writes that are on the disk count as accepted. */
  stop({ code, message }: StoreError): void {
    this.#cancel?.()
    for (const caller of [...this.#byEntry.values()].flat()) {
      if (caller.stored === true) this.#accept(caller)
      else this.#leave(caller, inDoubt(code, message, caller))
    }
  }

  #lookLater(): void {
    this.#cancel ??= this.#parts.clock.schedule(lookEveryMs, () => {
      this.#cancel = undefined
      this.lookAtAll()
      if (this.#byEntry.size > 0) this.#lookLater()
    })
  }

  #look(caller: Caller): void {
    if (caller.isAnswered) return
    const { clock, connectivity } = this.#parts
    const { stored, options, patienceMs } = caller
    const waitedMs = clock.monotonicMs() - caller.sinceMs
    if (stored === false)
      return waitedMs < options.timeoutMs
        ? undefined
        : this.#leave(caller, inDoubt('ERR_IO', diskHangs, caller))
    // Without the disk, the network is the only hope, and gets all of the time.
    const isLate = waitedMs >= (stored === true ? options.timeoutMs / 2 : options.timeoutMs)
    const isCutOff = !connectivity.isReaching && (waitedMs >= patienceMs || connectivity.isOffline)
    if (!caller.isLetDown && !isLate && !isCutOff) return
    if (stored === true) this.#accept(caller)
    else this.#answers.failed(caller.entry, stored)
  }

  #accept(caller: Caller): void {
    if (caller.isAnswered) return
    this.#close(caller)
    this.#answers.accepted(caller.entry)
    caller.resolve(this.#answers.storedHere(caller))
  }

  /** The caller stops waiting, and its write goes on. */
  #leave(caller: Caller, error: StoreError): void {
    if (caller.isAnswered) return
    this.#close(caller)
    this.#answers.accepted(caller.entry)
    caller.reject(error)
  }

  #close(caller: Caller): void {
    caller.isAnswered = true
    caller.release?.()
  }
}

const diskHangs = 'The storage of this device did not answer in time, and no other peer did.'

function inDoubt(code: StoreError['code'], message: string, { request }: Caller): StoreError {
  const more =
    'The write was not acknowledged; it may still become visible. A retry with details.requestId cannot count twice.'
  return new StoreError(code, `${message} ${more}`, {
    outcome: 'indeterminate',
    details: { requestId: request }
  })
}
