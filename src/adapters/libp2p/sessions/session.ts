/**
 * One libp2p connection between two peers: the mutual hello, then its *lanes*, which are one stream
 * for requests and one for bulk transfers. `../network.ts` makes a session for each connection that
 * opens.
 *
 * The dialler opens all streams, so the two ends can never both open one. The dialler says hello
 * first; the other end checks it, and only then says hello itself: an unauthenticated peer learns
 * nothing from it. Each end answers the other's hello with *admit* or *refuse*. A session is open
 * when this end has admitted and was admitted. Nothing but the hello exchange is accepted until
 * then.
 *
 * The states are `greeting`, `open` and `closed`. Three timers watch an open session: the heartbeat
 * ends it when the other end stays silent, the stall watch notices an overdue answer much sooner,
 * and the transfer watch reports that a slow transfer still makes progress.
 *
 * Only a connection that is not relayed may have a stall watch, and is then called *watched*. If
 * both ends offer it during the hello exchange, the lanes are *paced*: they get a congestion window
 * that suits slow links (`paced-window.ts`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import {
  bulkCreditBytes,
  frameBytesMax,
  helloBytesMax,
  requestCreditBytes
} from '../../../dynamo/core/limits.ts'
import { Reader, type Writer } from '../../../dynamo/core/bytes/codec.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type {
  Admission,
  ConnectionInfo,
  Lane as LaneName,
  Refusal
} from '../../../dynamo/ports/network.ts'
import { FrameKind, laneProtocols } from '../frame.ts'
import { Heartbeat } from '../../net/heartbeat.ts'
import {
  readHello,
  readRefusal,
  writeHello,
  writeRefusal,
  type Hello,
  type Reason
} from './hello.ts'
import { Lane, type LaneOptions, type LaneStream } from './lane.ts'
import type { PacedWindowFactory } from './paced-window.ts'
import { packetBytes } from './send-window.ts'
import type { StallWatch } from './stall-watch.ts'
import { TransferWatch } from './transfer-watch.ts'

/** Longest time from the connection to the end of the hello exchange. */
const helloTimeoutMs = 10_000
/** How long a refused peer may take to read why. */
const refusalTimeoutMs = 1_000
const goodbyeTimeoutMs = 1_000
/**
 * The longest pause in a transfer that still counts as progress. It is long for WebRTC, which backs
 * off for long after a lost packet. It is short for a socket, which may lead to a server, whose
 * failure must be noticed soon.
 */
const transferPauseMsMax = { webRtc: 15_000, socket: 4000 } as const
/** An unauthenticated peer may send this much in one frame: a hello and its fields. */
const greetingFrameBytesMax = helloBytesMax + 64

/** What a session needs of a libp2p connection. */
export interface SessionConnection {
  readonly direction: 'inbound' | 'outbound'
  /**
   * Limits set by a third-party relay. Bulk transfer would soon exhaust them and end the
   * connection.
   */
  readonly limits?: unknown
  newStream(
    protocol: string,
    options: { readonly signal: AbortSignal; readonly runOnLimitedConnection: boolean }
  ): Promise<LaneStream>
  abort(error: Error): void
}

/** The calls from a session to the network that has made it. */
export interface SessionEvents {
  /**
   * Returns this end's hello. `admitted` is the other peer if this end has already accepted its
   * hello, and `undefined` if this end speaks first.
   */
  hello(admitted: PeerId | undefined): Hello
  /** Validates the other end's hello; called once. */
  validateHello(session: Session, hello: Hello): Admission
  opened(session: Session): void
  frame(session: Session, lane: LaneName, frame: Uint8Array): void
  /**
   * A slow transfer to or from the other end has made progress. Requests that wait behind it should
   * not time out.
   */
  partMoved(session: Session): void
  /** One end refused the other. Called at most once, before `closed`. */
  refused(session: Session, refusal: Refusal): void
  /** The other end broke the rules of the wire. Called before `closed`. */
  faulty(session: Session, error: StoreError): void
  /** Called once. */
  closed(session: Session): void
}

export interface SessionOptions {
  readonly clock: Clock
  /** Runs a function after the events of this turn of the event loop. */
  readonly afterTurn: LaneOptions['afterTurn']
  readonly events: SessionEvents
  /**
   * True if the other end is a client. This peer never waits for a client's answer, so silence
   * after a send to a client is no reason to ping it.
   * @default false
   */
  readonly isClient?: () => boolean
  /**
   * Makes the watch that notices a stalled connection. It is called when a session opens that is
   * not relayed.
   * @default the connection is not watched
   */
  readonly watch?: (ping: () => void) => StallWatch | undefined
  /** Makes the window of a lane, if the other end offers pacing too. @default no pacing */
  readonly pacedWindow?: PacedWindowFactory | undefined
}

interface Settle {
  readonly resolve: () => void
  readonly reject: (error: StoreError) => void
}

type State = 'greeting' | 'open' | 'closed'

export class Session {
  readonly peer: PeerId
  readonly info: ConnectionInfo
  /** Local sequence number of the connection. */
  readonly order: number
  /** True when this end dialled. */
  readonly isOpener: boolean
  /** Settles when the session opened; rejects with why it did not. */
  readonly ready: Promise<void>
  /** When a slow transfer last made progress. */
  movedMs: number = Number.NEGATIVE_INFINITY
  readonly #connection: SessionConnection
  readonly #options: SessionOptions
  #cancelTimeout: () => void
  readonly #lanes: Partial<Record<LaneName, Lane>> = {}
  /**
   * A bulk stream that has arrived before the other end's admit. It is used once the session opens.
   */
  #earlyBulk: LaneStream | undefined
  readonly #settle: Settle
  #state: State = 'greeting'
  #remote: Hello | undefined
  /** True once the other end has admitted this one. */
  #isAdmitted = false
  #saidHello = false
  /** True if the other end has offered to pace the lanes. */
  #isPacingOffered = false
  /** Runs while the session is open. */
  #heartbeat: Heartbeat | undefined
  #stallWatch: StallWatch | undefined
  #transferWatch: TransferWatch | undefined
  #refusal: Refusal | undefined
  /** Set once this end has refused the other's hello. */
  #ownRefusal: StoreError | undefined

  constructor(
    peer: PeerId,
    info: ConnectionInfo,
    order: number,
    connection: SessionConnection,
    options: SessionOptions
  ) {
    this.peer = peer
    this.info = info
    this.order = order
    this.isOpener = connection.direction === 'outbound'
    this.#connection = connection
    this.#options = options
    let settle: Settle | undefined
    this.ready = new Promise((resolve, reject) => (settle = { resolve, reject }))
    this.ready.catch(() => {})
    this.#settle = settle as unknown as Settle
    this.#cancelTimeout = options.clock.schedule(helloTimeoutMs, () => this.#timedOut())
    if (this.isOpener) void this.#openRequestLane()
  }

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  /** True while a ping is overdue. The connection may still recover. */
  get isStalled(): boolean {
    return this.#stallWatch?.isStalled === true
  }

  /** True for a watched connection on which nothing has arrived since `sinceMs`. */
  isSilentSince(sinceMs: number): boolean {
    return this.#stallWatch !== undefined && this.#stallWatch.heardMs < sinceMs
  }

  /**
   * True while a ping on a watched connection is unanswered. Unlike `isStalled`, it is true before
   * the ping is overdue. Despite its name, it is true for any such ping, and not only for one that
   * `doubt` has sent.
   */
  get isDoubted(): boolean {
    return this.#stallWatch?.isPinged === true
  }

  /** How many lanes have a packet or more to deliver. */
  get busyLanes(): number {
    return Object.values(this.#lanes).filter(lane => lane.undeliveredBytes >= packetBytes).length
  }

  /**
   * False only if a third-party relay limits the connection. Any other relayed connection gets a
   * bulk lane, because its peers need to exchange hints and repairs too.
   */
  get #allowsBulk(): boolean {
    return this.#connection.limits === undefined
  }

  /** The other end's hello, which identifies its run. It is `undefined` until it has arrived. */
  get remote(): Hello | undefined {
    return this.#remote
  }

  /** Takes a stream that the other end opened. */
  accept(lane: LaneName, stream: LaneStream): void {
    if (!this.#expectsStream(lane)) {
      stream.abort(new StoreError('ERR_WIRE_UNEXPECTED', 'This stream is not due.'))
    } else if (lane === 'request') {
      this.#startRequestLane(stream)
    } else if (this.#state === 'open') {
      this.#startLane('bulk', stream)
    } else {
      this.#earlyBulk = stream
    }
  }

  /** Only the dialler opens streams, and only one for each lane. */
  #expectsStream(lane: LaneName): boolean {
    if (this.isOpener || this.#state === 'closed') return false
    if (this.#lanes[lane] !== undefined || this.#earlyBulk !== undefined) return false
    return lane !== 'bulk' || this.#allowsBulk
  }

  hasLane(lane: LaneName): boolean {
    return this.#lanes[lane] !== undefined
  }

  send(lane: LaneName, encode: (out: Writer) => void): boolean {
    if (this.#state !== 'open') return false
    if (this.#options.isClient?.() !== true) {
      this.#heartbeat?.sending()
      this.#stallWatch?.sending()
    }
    const isQueued = this.#lanes[lane]?.send(encode) ?? false
    this.#transferWatch?.wake()
    return isQueued
  }

  /**
   * Call when a slow transfer has made progress. Replies and heartbeats may be queued behind that
   * transfer, so its progress counts as a sign of life.
   */
  moved(): void {
    this.movedMs = this.#options.clock.monotonicMs()
    this.#heartbeat?.heard()
    this.#options.events.partMoved(this)
  }

  /** Marks the connection as suspect: fast heartbeats then test whether it is alive. */
  doubt(): void {
    this.#heartbeat?.doubt()
    this.test()
  }

  /** Pings a watched connection once. */
  test(): void {
    this.#stallWatch?.test()
  }

  /** Says goodbye with what can be sent synchronously. */
  goodbye(): void {
    if (this.#state !== 'open') return this.abort(undefined)
    this.#lanes.request?.flushLast()
    this.#lanes.request?.control(FrameKind.goodbye)
  }

  /** Says goodbye, sends what waits, and closes. */
  async close(): Promise<void> {
    this.goodbye()
    if (this.#state === 'closed') return
    const signal = AbortSignal.timeout(goodbyeTimeoutMs)
    await Promise.all(Object.values(this.#lanes).map(lane => lane.close(signal)))
    this.abort(undefined)
  }

  /** Ends the connection now. */
  abort(error: StoreError | undefined): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#heartbeat?.stop()
    this.#stallWatch?.stop()
    this.#transferWatch?.stop()
    this.#cancelTimeout()
    const reason = error ?? new StoreError('ERR_CLOSED', 'The connection was closed.')
    // If this end has refused the other, `ready` rejects with that refusal, even if the other end
    // has closed the connection first. The dialler would otherwise take it for a lost connection,
    // and retry too soon.
    this.#settle.reject(this.#ownRefusal ?? reason)
    for (const lane of Object.values(this.#lanes)) lane.abort(undefined)
    this.#connection.abort(reason)
    this.#options.events.closed(this)
  }

  async #openRequestLane(): Promise<void> {
    try {
      const stream = await this.#newStream('request')
      // The hello leaves before the other end has agreed to the protocol
      // (`optimistic-negotiation.ts`). So an unsupported protocol may show only as the stream
      // closes.
      stream.addEventListener('close', event => {
        if ('error' in event && isUnsupported(event.error)) this.#unsupportedProtocol()
      })
      this.#startRequestLane(stream)
    } catch (error) {
      if (!isUnsupported(error))
        return this.abort(
          new StoreError('ERR_NETWORK', 'The request stream could not be opened.', { cause: error })
        )
      this.#unsupportedProtocol()
    }
  }

  #unsupportedProtocol(): void {
    this.#reportRefusal('self', unsupported)
    this.abort(new StoreError('ERR_WIRE_UNSUPPORTED', unsupported.message))
  }

  /** The bulk lane is optional: the session works without it. */
  async #openBulkLane(): Promise<void> {
    try {
      const stream = await this.#newStream('bulk')
      if (this.#state === 'open') this.#startLane('bulk', stream)
      else stream.abort(new StoreError('ERR_CLOSED', 'The connection was closed.'))
    } catch {
      // Only a limited connection, or one that is ending, has no bulk lane.
    }
  }

  #newStream(lane: LaneName): Promise<LaneStream> {
    const options = {
      signal: AbortSignal.timeout(helloTimeoutMs),
      runOnLimitedConnection: lane === 'request'
    }
    return this.#connection.newStream(laneProtocols[lane], options)
  }

  #startRequestLane(stream: LaneStream): void {
    if (this.#state === 'closed')
      return stream.abort(new StoreError('ERR_CLOSED', 'The connection was closed.'))
    this.#startLane('request', stream).limitFrames(greetingFrameBytesMax)
    if (this.isOpener) this.#sayHello()
  }

  #sayHello(): void {
    const hello = this.#options.events.hello(this.isOpener ? undefined : this.peer)
    this.#saidHello = true
    this.#lanes.request?.control(FrameKind.hello, out => writeHello(out, hello))
    // A pong during the hello exchange is the offer to pace the lanes (`paced-window.ts`).
    if (this.#options.pacedWindow !== undefined) this.#lanes.request?.control(FrameKind.pong)
  }

  #startLane(name: LaneName, stream: LaneStream): Lane {
    const lane = new Lane(stream, {
      creditBytes: name === 'request' ? requestCreditBytes : bulkCreditBytes,
      afterTurn: this.#options.afterTurn,
      nowMs: () => this.#options.clock.monotonicMs(),
      heard: () => {
        this.#heartbeat?.heard()
        this.#stallWatch?.heard()
      },
      read: () => this.#transferWatch?.wake(),
      ponged: () => {
        if (this.#state === 'greeting') this.#isPacingOffered = true
      },
      partMoved: () => (this.#state === 'open' ? this.moved() : undefined),
      frame: (kind, body) => this.#receive(name, kind, body),
      closed: error => this.#laneClosed(name, error)
    })
    this.#lanes[name] = lane
    this.#pace(name)
    return lane
  }

  #pace(name: LaneName): void {
    const { pacedWindow } = this.#options
    if (this.#isPacingOffered && pacedWindow !== undefined) this.#lanes[name]?.pace(pacedWindow)
  }

  #laneClosed(name: LaneName, error: StoreError | undefined): void {
    if (error !== undefined && this.#state !== 'closed') this.#options.events.faulty(this, error)
    if (name === 'request' || error !== undefined) this.abort(error)
  }

  #receive(lane: LaneName, kind: number, body: Uint8Array): void {
    if (this.#state === 'open' && kind === FrameKind.message)
      return this.#options.events.frame(this, lane, body)
    if (lane !== 'request') throw unexpected(kind)
    if (kind === FrameKind.goodbye) return this.#receiveGoodbye(body)
    // After a refusal the session only waits to be closed.
    if (this.#refusal !== undefined) return
    if (this.#state !== 'greeting') throw unexpected(kind)
    this.#receiveGreeting(kind, body)
  }

  /**
   * The other end sends one hello and then its admit. It may refuse once it has this end's hello.
   */
  #receiveGreeting(kind: number, body: Uint8Array): void {
    if (kind === FrameKind.hello && this.#remote === undefined) this.#validateHello(readHello(body))
    else if (kind === FrameKind.admit && this.#remote !== undefined) this.#receiveAdmit(body)
    else if (kind === FrameKind.refuse && this.#saidHello) this.#refusedBy(readRefusal(body))
    else throw unexpected(kind)
  }

  #validateHello(hello: Hello): void {
    this.#remote = hello
    const admission = this.#options.events.validateHello(this, hello)
    if (this.#state === 'closed') return
    if (!admission.admit) return this.#refuse(admission)
    if (!this.isOpener) this.#sayHello()
    this.#lanes.request?.control(FrameKind.admit)
  }

  /** Sends the refusal, and closes a little later, so that the other end can read why. */
  #refuse(reason: Reason): void {
    this.#lanes.request?.control(FrameKind.refuse, out => writeRefusal(out, reason))
    this.#reportRefusal('self', reason)
    this.#cancelTimeout()
    this.#ownRefusal = new StoreError('ERR_NOT_ADMITTED', reason.message)
    this.#cancelTimeout = this.#options.clock.schedule(refusalTimeoutMs, () =>
      this.abort(this.#ownRefusal)
    )
  }

  #receiveAdmit(body: Uint8Array): void {
    new Reader(body).finish()
    if (this.#isAdmitted) throw unexpected(FrameKind.admit)
    this.#isAdmitted = true
    this.#state = 'open'
    this.#lanes.request?.limitFrames(frameBytesMax)
    this.#pace('request')
    // Pacing sends a first ping, which may have found the stream closed and ended the session.
    if (!this.isOpen) return
    this.#cancelTimeout()
    this.#startWatches()
    this.#startBulkLane()
    this.#options.events.opened(this)
    this.#settle.resolve()
  }

  #startWatches(): void {
    const ping = (): void => this.#lanes.request?.ping()
    if (!this.info.relayed) this.#stallWatch = this.#options.watch?.(ping)
    if (this.#options.pacedWindow !== undefined) this.#transferWatch = this.#watchTransfers()
    this.#heartbeat = new Heartbeat({
      clock: this.#options.clock,
      isDialler: this.isOpener,
      afterTurn: this.#options.afterTurn,
      ping,
      silent: () => this.abort(new StoreError('ERR_WIRE_IDLE', 'The other end is silent.'))
    })
  }

  /** The dialler opens the bulk stream, which may have reached the other end before the admit. */
  #startBulkLane(): void {
    const early = this.#earlyBulk
    this.#earlyBulk = undefined
    if (early !== undefined) this.#startLane('bulk', early)
    if (this.isOpener && this.#allowsBulk) void this.#openBulkLane()
  }

  #watchTransfers(): TransferWatch {
    const lanes = (): readonly Lane[] => Object.values(this.#lanes)
    return new TransferWatch({
      clock: this.#options.clock,
      pauseMsMax: transferPauseMsMax[this.info.transport === 'webrtc' ? 'webRtc' : 'socket'],
      isTransferring: () => this.isOpen && lanes().some(lane => lane.isTransferring),
      progress: () => lanes().reduce((sum, lane) => sum + lane.progress, 0),
      moved: () => this.moved()
    })
  }

  #refusedBy(reason: Reason): void {
    this.#reportRefusal('other', reason)
    this.abort(new StoreError('ERR_NOT_ADMITTED', reason.message))
  }

  #reportRefusal(by: Refusal['by'], { code, message }: Reason): void {
    if (this.#refusal !== undefined) return
    this.#refusal = { code, message, by, isGuest: !this.isOpener }
    this.#options.events.refused(this, this.#refusal)
  }

  #receiveGoodbye(body: Uint8Array): void {
    new Reader(body).finish()
    this.abort(new StoreError('ERR_CLOSED', 'The other end said goodbye.'))
  }

  #timedOut(): void {
    const error = new StoreError(
      'ERR_WIRE_IDLE',
      `The other end did not say hello within ${helloTimeoutMs / 1000} s.`
    )
    this.#options.events.faulty(this, error)
    this.#reportRefusal('self', error)
    this.abort(error)
  }
}

const unsupported: Reason = {
  code: 'ERR_WIRE_UNSUPPORTED',
  message: `The other end does not speak ${laneProtocols.request}: it runs another major version, or is not a dynamesh peer.`
}

function isUnsupported(error: unknown): boolean {
  return error instanceof Error && error.name === 'UnsupportedProtocolError'
}

function unexpected(kind: number): StoreError {
  return new StoreError('ERR_WIRE_UNEXPECTED', `A frame of kind ${kind} is not due now.`)
}
