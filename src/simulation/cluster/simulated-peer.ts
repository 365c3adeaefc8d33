/**
 * One peer of a simulated cluster, as a machine that outlasts its process. It owns a disk and a
 * clock, and starts one *run* of the store's peer after the other (`peer-run.ts`).
 *
 * It plays two roles. For the faults, it can crash, pause, and fire its timers late. A crash can
 * come before any *effect*, which is one action of the protocol, such as sending a message or
 * writing to the disk. For the simulated network it is the `Endpoint`: the methods from `hello` to
 * `unreachable` pass the network's calls on to the present run, which gets them late if it is
 * paused.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import { numberedRequest } from '../../dynamo/core/request-names.ts'
import type { PutOutcome } from '../../dynamo/protocol/machine/effect.ts'
import type { RingPeer } from '../../dynamo/protocol/ring-peer.ts'
import type { Peer } from '../../store/api/peer.ts'
import { PeerClock, throttled } from './peer-clock.ts'
import { PeerRun, type RunHost } from './peer-run.ts'
import type { SimulatedPeerDependencies } from './peer-dependencies.ts'
import type { SimulatedStorage, Unsynced } from './simulated-storage.ts'

/** Delay before restarting a peer that failed to start, for example on a disk error. */
const startAgainMs = 1000

/** A timer that has not fired yet. */
interface Timer {
  /** When it is to fire, by the peer's clock. */
  readonly dueMs: number
  readonly fire: () => void
}

export class SimulatedPeer implements RunHost {
  readonly peer: PeerId
  readonly storage: SimulatedStorage
  readonly parts: SimulatedPeerDependencies
  readonly clock: PeerClock
  readonly entrances: () => readonly PeerId[]
  readonly #timers = new Set<Timer>()
  #run: PeerRun | undefined
  #runs = 0
  #startsAfterStop = false
  #isStopping = false
  #effectsUntilCrash = Number.POSITIVE_INFINITY
  #crashedMidStep: () => void = () => undefined
  #pausedUntilMs = 0
  /** Maximum delay of a timer. */
  timerLatenessMs = 0
  /** Timers fire only at multiples of this time, as in a hidden tab. 0 turns that off. */
  timerGrainMs = 0
  /** Called when a run has begun, and when it has ended. */
  onStart: () => void = () => undefined
  onEnd: () => void = () => undefined

  /** `entrances` returns the peers to join by. */
  constructor(parts: SimulatedPeerDependencies, entrances: () => readonly PeerId[]) {
    this.parts = parts
    this.peer = parts.peer
    this.storage = parts.storage
    this.clock = new PeerClock(parts.time, parts.profile.wallSkewMs ?? 0)
    this.entrances = entrances
    parts.storage.deliver = answer => (this.#run === undefined ? answer() : this.#run.input(answer))
  }

  get isRunning(): boolean {
    return this.#run !== undefined
  }

  /** The present *run*, which lasts from a start to the next stop or crash. */
  get run(): PeerRun | undefined {
    return this.#run
  }

  /** True until its users can call it. */
  get isStarting(): boolean {
    return this.#run?.isStarting === true
  }

  /** True if its storage may be restored from an older snapshot. */
  get mayRollBack(): boolean {
    return this.parts.profile.mayRollBack === true
  }

  /** Virtual time of its last start, while it runs. */
  get startedAtMs(): number | undefined {
    return this.#run?.startedAtMs
  }

  get isPaused(): boolean {
    return this.#pausedUntilMs > this.parts.time.nowMs
  }

  /** The protocol's state while the peer runs, from the moment at which it has read its storage. */
  get ringPeer(): RingPeer | undefined {
    return this.#run?.ringPeer
  }

  /** Starts a run on what the storage holds. A peer that is stopping starts once it has stopped. */
  start(): void {
    this.#startsAfterStop = this.#isStopping
    if (this.#run !== undefined) return
    this.#runs += 1
    this.parts.observer.noted(this.peer, `starts, run ${this.#runs}`)
    const run = new PeerRun(this, this.parts.random.fork(`${this.peer}/${this.#runs}`))
    this.#run = run
    run.created.catch((error: unknown) => this.#couldNotStart(run, error))
    this.onStart()
  }

  #couldNotStart(run: PeerRun, error: unknown): void {
    if (this.#run !== run) return
    // Invalid options would fail every restart.
    if (isStoreError(error) && error.name === 'InvalidArgumentError')
      return this.parts.observer.threw(this.peer, error)
    this.parts.observer.noted(
      this.peer,
      `cannot start: ${error instanceof Error ? error.message : 'unknown'}`
    )
    this.#end(false)
    // The disk is too damaged for a start. The error tells an operator to move the storage away,
    // and the simulation does the same by wiping it.
    if (isStoreError(error) && error.code === 'ERR_RECORD_CORRUPT') this.storage.wipe()
    this.parts.time.after(startAgainMs, () => this.start())
  }

  /** Ends at once, as if the power went. */
  crash(unsynced: Unsynced = 'some'): void {
    if (this.#run === undefined) return
    this.parts.observer.noted(this.peer, 'crashes')
    this.#end(false)
    this.storage.crash(unsynced)
  }

  /**
   * Stops gracefully as soon as possible: writes are kept and other peers are told. Resolves when
   * the peer has stopped or crashed.
   */
  async stop(): Promise<void> {
    const run = this.#run
    if (run === undefined || this.#isStopping) return
    this.parts.observer.noted(this.peer, 'stops')
    this.#isStopping = true
    await this.#ask(run, peer => peer.stop())
  }

  /**
   * Asks the peer to stop or to leave, and then ends its run. The peer may crash before it answers.
   * It may also refuse, which is only noted in the trace.
   */
  async #ask(run: PeerRun, ask: (peer: Peer) => Promise<unknown>): Promise<void> {
    try {
      await run.call(ask)
      this.#stopped(run)
    } catch (error) {
      this.parts.observer.noted(this.peer, error instanceof Error ? error.message : 'refuses')
    }
  }

  #stopped(run: PeerRun): void {
    // A crash may have come first.
    if (this.#run !== run) return
    this.#end(true)
    if (this.#startsAfterStop) this.start()
  }

  /**
   * Arranges a crash in the middle of a step. The peer performs `number` more effects, and crashes
   * before the next one. Then `crashed` is called.
   */
  crashBeforeEffect(number: number, crashed: () => void = () => undefined): void {
    this.#effectsUntilCrash = number
    this.#crashedMidStep = crashed
  }

  /**
   * Called before each effect. Returns false if the peer has crashed, as `crashBeforeEffect` asked.
   */
  survives(): boolean {
    this.#effectsUntilCrash -= 1
    if (this.#effectsUntilCrash >= 0) return true
    this.crash()
    this.#crashedMidStep()
    return false
  }

  /**
   * Pauses the peer, then delivers the inputs that arrived meanwhile. With `asleep`, its monotonic
   * clock stops too.
   */
  pause(forMs: number, how: 'stopped' | 'asleep' = 'stopped'): void {
    const { time, observer } = this.parts
    if (how === 'asleep') this.clock.sleep(forMs)
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, time.nowMs + forMs)
    observer.noted(this.peer, `pauses for ${forMs} ms, ${how}`)
    const run = this.#run
    time.after(forMs, () => (this.isPaused || run === undefined ? undefined : run.catchUp()))
  }

  /** Ends a pause before its time. */
  resume(): void {
    this.#pausedUntilMs = 0
    this.#run?.catchUp()
  }

  /** Timers are on time again, those that wait included. */
  mendTimers(): void {
    this.timerLatenessMs = 0
    this.timerGrainMs = 0
    for (const timer of this.#timers) this.#fireLater(timer)
  }

  startTimer(delayMs: number, act: () => void): () => void {
    const timer: Timer = {
      dueMs: this.clock.monotonicMs() + delayMs,
      fire: () => {
        if (this.#timers.delete(timer)) act()
      }
    }
    this.#timers.add(timer)
    this.#fireLater(timer)
    return () => void this.#timers.delete(timer)
  }

  #fireLater({ dueMs, fire }: Timer): void {
    const { time, random } = this.parts
    const lateMs = this.timerLatenessMs === 0 ? 0 : random.below(this.timerLatenessMs)
    time.after(
      throttled(time.nowMs, this.clock.trueMsUntil(dueMs) + lateMs, this.timerGrainMs),
      fire
    )
  }

  /**
   * Calls the peer as its users do, once it has started. Resolves to `undefined` if the peer is not
   * running, or if its run ends before the answer.
   */
  async call<Answer>(ask: (peer: Peer) => Promise<Answer>): Promise<Answer | undefined> {
    return this.#run?.call(ask)
  }

  /** Removes and returns the protocol's outcome of a write made through this peer. */
  outcomeOf(request: string): PutOutcome | undefined {
    return this.#run?.outcomeOf(request)
  }

  /**
   * The request id of this peer's write with this number. For a new write, call
   * `cluster.nextRequest`, which picks an unused number.
   */
  nextRequest(counter: number): RequestId {
    return numberedRequest(this.ringPeer?.membership.record?.replica ?? '0'.repeat(16), counter)
  }

  leave(): void {
    this.parts.observer.noted(this.peer, 'leaves')
    if (this.#run === undefined) return
    this.#run.isAskedToLeave = true
    void this.#ask(this.#run, peer => peer.leave())
  }

  evict(member: PeerId): void {
    this.parts.observer.noted(this.peer, `evicts ${member}`)
    // A member that this peer has not heard of yet cannot be evicted by it.
    this.#run?.call(peer => peer.evict(member, { force: true })).catch(() => undefined)
  }

  get isClient(): boolean {
    return this.#run?.handlers?.isClient === true
  }

  hello(admitted?: PeerId): Uint8Array {
    return this.#run?.handlers?.hello(admitted) ?? new Uint8Array(0)
  }

  admit(peer: PeerId, hello: Uint8Array): boolean {
    const admission = this.#run?.handlers?.admit(peer, hello)
    if (admission?.admit === false)
      this.parts.observer.noted(this.peer, `refuses ${peer}: ${admission.message}`)
    return admission?.admit === true
  }

  connected(peer: PeerId): void {
    this.#run?.input(() => this.#run?.handlers?.connected(peer))
  }

  disconnected(peer: PeerId): void {
    this.#run?.input(() => this.#run?.handlers?.disconnected(peer))
  }

  frame(from: PeerId, frame: Uint8Array): void {
    this.#run?.input(() => {
      try {
        this.#run?.handlers?.frame(from, 'request', frame)
      } catch (error) {
        // A simulated peer encoded the frame, so a decoding error is a codec bug.
        this.parts.observer.threw(this.peer, error)
      }
    })
  }

  // The network calls this when a part of a slow transfer to or from `peer` has got through, which
  // shows that `peer` is alive.
  partMoved(peer: PeerId): void {
    this.#run?.input(() => this.#run?.handlers?.partMoved(peer))
  }

  gossip(from: PeerId, bytes: Uint8Array, accepted: () => void): void {
    this.#run?.input(() => {
      if (this.#run?.handlers?.gossip(from, bytes) === 'accept') accepted()
    })
  }

  isDistant(peer: PeerId): boolean {
    return this.ringPeer?.neighbourhood.isDistant(peer) ?? false
  }

  unreachable(peer: PeerId): void {
    this.#run?.input(() => this.#run?.handlers?.unreachable(peer))
  }

  // Ends the run. `goodbye` is true after a graceful stop, and the other peers are then told at
  // once. It is false after a crash or a failed start, which they notice only later.
  #end(goodbye: boolean): void {
    const run = this.#run
    this.#run = undefined
    this.#isStopping = false
    this.#effectsUntilCrash = Number.POSITIVE_INFINITY
    this.#pausedUntilMs = 0
    this.#timers.clear()
    run?.end()
    this.parts.network.detach(this.peer, goodbye)
    this.onEnd()
  }
}
