/**
 * Runs a {@link RingPeer}: feeds it messages, time and storage results, and performs the effects
 * that it emits.
 *
 * A *step* is one synchronous call into the peer, and an *effect* is I/O that the peer asks for.
 * Each step runs to completion. Messages to the peer itself and re-entrant calls (from a listener)
 * are queued and run next, in order. An effect that writes to the storage can carry further
 * effects, such as an acknowledgement. Those wait until the storage says that the write is durable.
 *
 * A step that throws is a bug. It is reported, the effects it had already produced are performed,
 * and the peer continues: one failing key must not affect the others.
 *
 * A broken invariant is different, because the peer's state cannot be trusted any more. The effects
 * of that step are dropped, and no further step is taken. So nothing more is stored, and a write
 * that was already on its way to the disk is not acknowledged.
 */
import { pooledCopy } from '../../../dynamo/core/bytes/pooled-bytes.ts'
import { isBrokenInvariant, isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { none } from '../../../dynamo/core/containers/short-list.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Metrics } from '../../../dynamo/ports/metrics.ts'
import type {
  ScanRange,
  Storage,
  StorageRow,
  StorageOperation
} from '../../../dynamo/ports/storage.ts'
import type {
  CallOutcome,
  Drop,
  Effect,
  ProtocolEvent,
  StorageFailure,
  Then
} from '../../../dynamo/protocol/machine/effect.ts'
import type { Instant } from '../../../dynamo/protocol/machine/io.ts'
import { readMessage, writeMessage } from '../../../dynamo/protocol/wire/messages.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import { intactRows, valuesAfter } from '../disk/intact-rows.ts'
import type { Inspection, JoiningNetwork } from '../runtime/platform.ts'
import { reasonOf } from '../../support/text.ts'

export interface DriverDependencies {
  readonly peer: RingPeer
  readonly storage: Storage
  readonly network: JoiningNetwork
  readonly clock: Clock
  readonly metrics: Metrics
  /** Answers a caller. */
  settle(call: number, outcome: CallOutcome): void
  report(event: ProtocolEvent): void
  /**
   * A full storage keeps some space in reserve, so that deletes still succeed. Every batch of rows
   * passes through this function, which marks how much of that reserve the batch may use.
   */
  readonly withReserve: (batch: readonly StorageOperation[]) => readonly StorageOperation[]
  /**
   * The replica is about to drop a copy. This gives the device's cache the chance to keep it, and
   * resolves when the replica may go on.
   */
  keep(drop: Drop): Promise<void>
  /** Reports an internal error. Must not throw. */
  threw(error: StoreError): void
  /** An invariant is broken, and the driver has stopped for good. Must not throw. */
  broke(error: StoreError): void
  /** The storage is unusable until it is reopened. Must not throw. */
  storageGone(error: StoreError): void
  readonly inspection: Inspection | undefined
}

/**
 * Error codes of a lost storage: deleted, unmounted, closed by the browser, or taken over by
 * another opener.
 */
const goneCodes: ReadonlySet<string> = new Set([
  'ERR_STORE_EVICTED',
  'ERR_STORE_LOCKED',
  'ERR_IDB_CONNECTION_LOST'
])

/** Something for the peer to do. */
export type Step<Answer> = () => Answer

export class Driver {
  /** Counts of storage writes, by which a monitor finds a disk that hangs. */
  readonly writes = { begun: 0, ended: 0 }
  /**
   * These listeners are called after each burst of steps, when anything in the peer may have
   * changed.
   */
  readonly onStepped: Set<() => void> = new Set()
  readonly #dependencies: DriverDependencies
  /** Steps that follow from the last one, in order. */
  #queued: Step<unknown>[] = []
  /** The calls of `stop` that wait for the pending storage calls. */
  readonly #stopWaiters: (() => void)[] = []
  #storageCalls = 0
  #stepping = false
  #isAfterStepsPending = false
  /**
   * True if a write to the storage has ended since `#afterSteps` last ran. `#afterSteps` then runs
   * the work that is due at once, without a timer.
   */
  #hasWritten = false
  #stopped = false
  #isBroken = false
  /** The deadline for which the timer is set, or `Infinity` if none is set. */
  #wakeAtMs = Number.POSITIVE_INFINITY
  #cancelWake: () => void = () => undefined

  constructor(dependencies: DriverDependencies) {
    this.#dependencies = dependencies
  }

  /** True once an invariant was found broken. */
  get isBroken(): boolean {
    return this.#isBroken
  }

  /**
   * Runs one step and performs its effects. Never throws; returns `undefined` if the step failed or
   * was queued behind another.
   */
  step<Answer>(step: Step<Answer>): Answer | undefined {
    if (this.#stopped) return undefined
    if (this.#stepping) {
      this.#queued.push(step)
      return undefined
    }
    this.#stepping = true
    const answer = this.#runStep(step)
    while (this.#queued.length > 0) {
      const following = this.#queued
      this.#queued = []
      for (const next of following) this.#runStep(next)
    }
    this.#stepping = false
    if (!this.#isAfterStepsPending) void this.#afterSteps()
    return answer
  }

  /** A step on behalf of a caller, who is told when it fails. */
  begin(step: Step<void>, failed: (error: StoreError) => void): void {
    this.step(() => {
      try {
        step()
      } catch (error) {
        failed(internalError(error))
        throw error
      }
    })
  }

  /**
   * Handles a frame from another peer, and throws if it is malformed. The bytes are valid only
   * during this call, and decoded records keep views of them, so they are copied first.
   */
  frame(from: PeerId, frame: Uint8Array): void {
    const read = this.#dependencies.inspection?.readMessage ?? readMessage
    const message = read(pooledCopy(frame))
    this.step(() => this.#dependencies.peer.receive(from, message))
  }

  /** Takes the error of any storage call, also of one that was made outside the protocol. */
  checkGone(error: unknown): void {
    if (!this.#stopped && isStoreError(error) && goneCodes.has(error.code))
      this.#dependencies.storageGone(error)
  }

  /**
   * An invariant is broken. Takes no further step, performs no further effect, and stops the peer.
   */
  halt(error: StoreError): void {
    if (this.#isBroken) return
    this.#isBroken = true
    void this.stop()
    this.#dependencies.broke(error)
    this.#report(error)
  }

  /** Stops stepping; resolves when pending storage operations have finished. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#cancelWake()
    if (this.#storageCalls > 0) await new Promise<void>(resolve => this.#stopWaiters.push(resolve))
  }

  #now(): Instant {
    return { ms: this.#dependencies.clock.monotonicMs(), wallMs: this.#dependencies.clock.wallMs() }
  }

  /** Runs a single step, and then performs the effects that it has emitted. */
  #runStep<Answer>(step: Step<Answer>): Answer | undefined {
    if (this.#isBroken) return undefined
    // `begin` sets the peer's time, and returns the array into which the step emits its effects.
    const effects = this.#dependencies.peer.io.begin(this.#now())
    let answer: Answer | undefined
    try {
      answer = step()
    } catch (error) {
      this.#threw(error)
    }
    for (const effect of effects) this.#perform(effect)
    return answer
  }

  #perform(effect: Effect): void {
    if (this.#isBroken) return
    try {
      this.#performOrThrow(effect)
    } catch (error) {
      this.#threw(error)
    }
  }

  #performOrThrow(effect: Effect): void {
    if (this.#dependencies.inspection?.performs(effect) === false) return
    switch (effect.kind) {
      case 'send':
        return this.#send(effect)
      case 'broadcast':
        return this.#dependencies.network.publish(effect.bytes)
      case 'read':
        return this.#read(effect)
      case 'scan':
        return void this.#scan(effect)
      case 'write':
        return this.#write(effect)
      case 'keep':
        return this.#keep(effect)
      case 'settle':
        return this.#dependencies.settle(effect.call, effect.outcome)
      case 'disconnect':
        return this.#dependencies.network.disconnect(effect.peer)
      case 'want':
        return this.#dependencies.network.want(effect.peers)
      case 'report':
        return this.#dependencies.report(effect.event)
    }
  }

  #send({ to, lane, message }: Extract<Effect, { kind: 'send' }>): void {
    const { peer, network, metrics } = this.#dependencies
    peer.member?.inspector?.traffic?.sent(message)
    if (to === peer.self) {
      this.#queued.push(() => peer.receive(to, message))
      return
    }
    let sent = false
    try {
      sent = network.send(to, lane, out => writeMessage(out, message, peer.wireVersions.with(to)))
    } catch (error) {
      this.#threw(error)
    }
    if (sent) return
    metrics.count('network.unsent')
    this.#queued.push(() => peer.rpc.unsent(to, message))
  }

  #read(read: Extract<Effect, { kind: 'read' }>): void {
    this.#callStorage(
      storage => storage.read(read.keys),
      values => this.#storageAnswered(none, () => read.done(values)),
      error => void this.#readFailed(read, error)
    )
  }

  /**
   * If a read has failed because of damaged rows, this answers it without those rows. Any other
   * failure goes to the peer.
   */
  async #readFailed(
    { keys, done, fail }: Extract<Effect, { kind: 'read' }>,
    failure: unknown
  ): Promise<void> {
    const damaged: Uint8Array[] = []
    try {
      const values = await valuesAfter(
        failure,
        this.#dependencies.storage,
        keys,
        key => void damaged.push(key)
      )
      this.#storageAnswered(damaged, () => done(values))
    } catch (error) {
      this.#storageAnswered(damaged, this.#storageFailureStep(error, fail))
    }
  }

  async #scan(scan: Extract<Effect, { kind: 'scan' }>): Promise<void> {
    const {
      prefix,
      from,
      after,
      before,
      isBackwards,
      bytesMax = Number.POSITIVE_INFINITY,
      limit,
      done,
      fail
    } = scan
    const damaged: Uint8Array[] = []
    this.#storageCalls += 1
    try {
      const found: StorageRow[] = []
      const bounds = { ...(from && { from }), ...(after && { after }), ...(before && { before }) }
      const range: ScanRange = {
        prefix,
        limit,
        ...bounds,
        ...(isBackwards === true && { isBackwards })
      }
      let bytes = 0
      for await (const row of intactRows(
        this.#dependencies.storage,
        range,
        key => void damaged.push(key)
      )) {
        found.push(row)
        bytes += row.value.length
        if (bytes >= bytesMax) break
      }
      this.#storageAnswered(damaged, () => done(found))
    } catch (error) {
      this.#storageAnswered(damaged, this.#storageFailureStep(error, fail))
    }
  }

  #write({ batch, then = none, done, fail }: Extract<Effect, { kind: 'write' }>): void {
    const written = (): void => {
      for (const effect of then) this.#dependencies.peer.io.emit(effect)
      done?.()
      this.#dependencies.peer.member?.written()
    }
    this.writes.begun += 1
    this.#callStorage(
      storage => storage.write(this.#dependencies.withReserve(batch)),
      () => this.#writeEnded(written),
      error => this.#writeEnded(this.#storageFailureStep(error, fail))
    )
  }

  #keep(drop: Extract<Effect, { kind: 'keep' }>): void {
    const kept = (): void => this.#storageAnswered(none, drop.done)
    this.#callStorage(
      () => this.#dependencies.keep(drop),
      kept,
      error => {
        this.#threw(error)
        kept()
      }
    )
  }

  #writeEnded(step: Step<void>): void {
    this.writes.ended += 1
    this.#hasWritten = true
    this.#storageAnswered(none, step)
  }

  /**
   * Calls the storage, and counts the call as pending. It is not async, because that would allocate
   * further promises for each row.
   */
  #callStorage<Result>(
    call: (storage: Storage) => Promise<Result>,
    succeed: (result: Result) => void,
    fail: (error: unknown) => void
  ): void {
    this.#storageCalls += 1
    try {
      call(this.#dependencies.storage).then(succeed, fail)
    } catch (error) {
      fail(error)
    }
  }

  /** Handles a storage result. Damaged rows are reported to the peer first. Never throws. */
  #storageAnswered(damaged: readonly Uint8Array[], step: Step<void>): void {
    this.#storageCalls -= 1
    if (this.#storageCalls === 0 && this.#stopped)
      for (const resolve of this.#stopWaiters.splice(0)) resolve()
    if (damaged.length === 0) return this.step(step)
    this.step(() => {
      this.#dependencies.peer.damaged.found(damaged)
      step()
    })
  }

  /** Records an error of the storage, and returns the step that tells the peer. */
  #storageFailureStep(error: unknown, fail: Then<StorageFailure> | undefined): Step<void> {
    const code = isStoreError(error) ? error.code : 'ERR_IO'
    this.#dependencies.metrics.count(`storage.failed.${code}`)
    this.checkGone(error)
    return () => {
      this.#dependencies.peer.io.report({
        type: 'storage-failed',
        code: code === 'ERR_QUOTA' ? code : 'ERR_IO'
      })
      fail?.(code === 'ERR_QUOTA' ? 'full' : 'failed')
    }
  }

  /**
   * Runs once after a burst of steps, in a microtask: it calls the `onStepped` listeners, and keeps
   * one timer for the protocol's earliest deadline.
   *
   * Work that a commit has made due runs at once, without that timer. An example is the page of a
   * change feed that tells of the committed write. A timer would take a millisecond, so that page
   * could no longer go in one network packet with the write's acknowledgement.
   */
  async #afterSteps(): Promise<void> {
    this.#isAfterStepsPending = true
    await Promise.resolve()
    const { peer, clock } = this.#dependencies
    if (this.#hasWritten && peer.io.deadline() <= peer.io.now.ms) this.step(() => peer.wake())
    this.#hasWritten = false
    this.#isAfterStepsPending = false
    for (const stepped of this.onStepped) stepped()
    const deadlineMs = peer.io.deadline()
    // The timer is only ever moved to an earlier time. One that fires too early is set again here.
    if (deadlineMs >= this.#wakeAtMs || this.#stopped) return
    this.#cancelWake()
    this.#wakeAtMs = deadlineMs
    this.#cancelWake = clock.schedule(Math.max(deadlineMs - clock.monotonicMs(), 0), () => {
      this.#wakeAtMs = Number.POSITIVE_INFINITY
      this.step(() => peer.wake())
    })
  }

  #threw(error: unknown): void {
    if (isBrokenInvariant(error)) this.halt(error)
    else this.#report(error)
  }

  #report(error: unknown): void {
    this.#dependencies.metrics.count('internal.errors')
    this.#dependencies.threw(internalError(error))
  }
}

/** Wraps an unexpected error for callers and listeners. */
function internalError(error: unknown): StoreError {
  if (isStoreError(error)) return error
  return new StoreError(
    'ERR_INTERNAL',
    `Something inside dynamesh failed: ${reasonOf(error)}. Please report this.`,
    {
      outcome: 'indeterminate',
      cause: error
    }
  )
}
