/**
 * One WebSocket to a `dynamesh relay`, from its registration to its end. `relay-client.ts` opens
 * it, and opens the next when it has ended. The peer registers under *topics*, which derive from
 * the cluster's secret, and the relay announces the other peers of those topics. The socket carries
 * a *circuit*, which is a byte stream, to each of them. Text messages are for control, and binary
 * ones are *chunks* of circuits. A `FairQueue` shares the socket among the circuits.
 *
 * It is `opening` until the relay sends its challenge, `registering` until the relay accepts the
 * signed answer, and then `registered` until it is `closed`.
 *
 * A phone that leaves its Wi-Fi gets no event for its dead socket, so two timers watch for silence.
 * The `Heartbeat` closes the socket after many seconds. The `StallWatch` notices an overdue pong
 * within a second or two, and then opens a *spare* socket. If the spare reaches the relay while
 * this socket stays silent, this one closes, and the spare is its `successor`.
 */
import type { AbstractMultiaddrConnectionInit } from '@libp2p/utils'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { membersMax, relayCircuitsMax } from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Obstacle } from '../../../dynamo/ports/network.ts'
import { longDialTimeoutMs } from '../dialling/dial-plan.ts'
import { refusal } from '../dialling/obstacles.ts'
import { Heartbeat } from '../../net/heartbeat.ts'
import { StallWatch } from '../sessions/stall-watch.ts'
import { Circuit, type CircuitOptions } from './circuit.ts'
import type { Credentials } from './credentials.ts'
import { FairQueue } from '../../net/fair-queue.ts'
import { SpareSocket, type OpenedSocket } from './spare-socket.ts'
import {
  headerBytes,
  isCut,
  parseMessage,
  relayVersion,
  replacedMessage,
  type Arrival,
  type Challenge,
  type RelayMessage
} from '../../../relay-formats/rendezvous.ts'

export interface RelaySocketOptions {
  readonly clock: Clock
  readonly credentials: Credentials
  readonly offersWebRtc: boolean
  /** A socket that was opened in advance, which is used if it has the right URL. */
  readonly early?: OpenedSocket | undefined
  /**
   * Some relays want a separate socket for each topic, and say so by a refusal (`needsTopic`). This
   * is then the one topic of this socket, which goes into its URL.
   */
  readonly topic?: PeerId | undefined
  describeCircuit(peer: PeerId): Pick<AbstractMultiaddrConnectionInit, 'remoteAddr' | 'log'>
  /**
   * Called when a peer has come or gone, which `peers` tells apart. `isNewcomer` is true only for a
   * peer that has arrived after this one had registered.
   */
  changed(peer: PeerId, isNewcomer: boolean): void
  accepted(circuit: Circuit, peer: PeerId): void
  /** A slow transfer on a circuit to that peer has made progress. */
  moved(peer: PeerId): void
  /** Called when another process has registered with this peer's identity. */
  duplicated(): void
  /** False while probing a silent socket is not worth the battery, as in a hidden page. */
  needsProbes(): boolean
  /** Called when the socket does not answer, and a spare has been opened. */
  pathStalled(): void
}

const connectionLost: Obstacle = {
  reason: 'no-answer',
  message: 'The connection to the relay was lost.'
}
const notARelay: Obstacle = {
  reason: 'wrong-path',
  message: 'What answers there is no dynamesh relay of a version that this peer knows.'
}

/**
 * A pong is overdue after `waitMs`, plus two round trips, plus the time that the bytes ahead of it
 * take at `bytesPerMs`, which is 64 kbit/s.
 */
const pongTimeout = { waitMs: 1000, bytesPerMs: 8 } as const
/**
 * A member that sends nothing waits for no answer, so it cannot tell a quiet group from a dead
 * socket. So it pings after this much silence. Another member's edit should arrive within five
 * seconds, which leaves three seconds to replace the socket and to fetch the edit.
 */
const probeAfterMs = 2000
/**
 * A socket that was opened while the phone was changing networks never connects. So a silent spare
 * is replaced by another after `waitMs`, plus the round trips of TCP, TLS and the WebSocket
 * upgrade.
 */
const spareTimeout = { waitMs: 3000, roundTrips: 4 } as const

export class RelaySocket {
  /**
   * The spare socket that has replaced this one, by reaching the relay while this one was silent.
   */
  successor: SpareSocket | undefined
  /** True if the relay has refused this socket because its URL names no topic. */
  needsTopic = false
  /** The other peers of this peer's topics that are at the relay now. */
  readonly peers: Map<PeerId, Arrival> = new Map()
  readonly #url: string
  readonly #options: RelaySocketOptions
  readonly #socket: WebSocket
  readonly #circuits = new Map<number, Circuit>()
  readonly #queue: FairQueue
  readonly #end = Promise.withResolvers<Obstacle | undefined>()
  readonly #cancelTimeout: () => void
  #state: 'opening' | 'registering' | 'registered' | 'closed' = 'opening'
  #heartbeat: Heartbeat | undefined
  #stallWatch: StallWatch | undefined
  #spare: SpareSocket | undefined
  #cancelSpareTimeout: (() => void) | undefined
  #cancelProbe: (() => void) | undefined
  /**
   * The size of the last chunk that has arrived, if the sender has cut it from more bytes, and
   * otherwise 0. Another chunk of about that size is then on its way, and a pong has to wait behind
   * it.
   */
  #nextChunkBytes = 0
  /** The circuits that this end opens are numbered 1, 3, 5 and so on. */
  #lastCircuit = -1

  constructor(url: string, options: RelaySocketOptions) {
    this.#url = url
    this.#options = options
    this.#queue = new FairQueue({
      clock: options.clock,
      send: message => this.#send(message),
      dequeued: circuit => this.#circuits.get(circuit)?.queueAdvanced()
    })
    const query = options.topic === undefined ? '' : `?topic=${options.topic}`
    const socketUrl = url.replace(/^http/, 'ws') + query
    const early = options.early?.takeSocket(socketUrl)
    this.#socket = early ?? new WebSocket(socketUrl)
    this.#socket.binaryType = 'arraybuffer'
    this.#socket.addEventListener('message', ({ data }) => this.#read(data as string | ArrayBuffer))
    for (const event of ['close', 'error']) this.#socket.addEventListener(event, () => this.close())
    this.#cancelTimeout = options.clock.schedule(longDialTimeoutMs, () => this.close())
    const challenge = early && options.early?.firstMessage
    if (typeof challenge === 'string') this.#read(challenge)
  }

  get isRegistered(): boolean {
    return this.#state === 'registered'
  }

  /** Resolves with why the socket has ended, or with `undefined` if the relay has never spoken. */
  get ended(): Promise<Obstacle | undefined> {
    return this.#end.promise
  }

  /** The circuit takes bytes at once. If the peer has just gone, the relay closes the circuit. */
  open(peer: PeerId): Circuit {
    this.#lastCircuit += 2
    this.#send({ type: 'open', circuit: this.#lastCircuit, peer })
    return this.#addCircuit(this.#lastCircuit, peer, 'outbound')
  }

  /**
   * Call when the socket may have died unnoticed. The heartbeat then pings fast until the relay
   * answers, and `testPath` replaces the socket if a new one does better.
   */
  doubt(): void {
    this.#heartbeat?.doubt()
    this.testPath()
  }

  /** Replaces the socket if it does not answer while a new one does. */
  testPath(): void {
    this.#stallWatch?.test()
  }

  close(obstacle?: Obstacle): void {
    if (this.#state === 'closed') return
    this.#end.resolve(obstacle ?? (this.#state === 'opening' ? undefined : connectionLost))
    this.#state = 'closed'
    this.#cancelTimeout()
    this.#heartbeat?.stop()
    this.#stallWatch?.stop()
    this.#cancelProbe?.()
    this.#closeSpare()
    // The goodbyes of a peer that stops may still be queued.
    this.#queue.flush()
    this.#socket.close()
    for (const peer of this.peers.keys()) this.#left(peer)
    for (const circuit of this.#circuits.values()) circuit.onTransportClosed()
  }

  #send(message: RelayMessage | Uint8Array<ArrayBuffer>): void {
    this.#stallWatch?.sending()
    if (this.#socket.readyState === WebSocket.OPEN)
      this.#socket.send(message instanceof Uint8Array ? message : JSON.stringify(message))
  }

  #read(data: string | ArrayBuffer): void {
    if (this.#state === 'closed') return
    this.#heartbeat?.heard()
    this.#stallWatch?.heard()
    this.#closeSpare()
    if (typeof data === 'string') this.#handle(parseMessage(data))
    else this.#readChunk(data)
    // The queue's congestion window is waiting for a pong, and may send nothing until that comes.
    // Usually a send starts the stall watch. Without a send, a lost pong would go unnoticed, so the
    // watch is started here.
    if (!this.#queue.window.isIdle) this.#stallWatch?.expectAnswer()
  }

  #readChunk(data: ArrayBuffer): void {
    if (data.byteLength < headerBytes) return this.close(notARelay)
    const chunk = new Uint8Array(data, headerBytes)
    this.#nextChunkBytes = isCut(chunk) ? chunk.length : 0
    this.#circuits.get(new DataView(data).getUint32(0))?.received(chunk)
  }

  #handle(message: RelayMessage | undefined): void {
    if (message === undefined) return this.close(notARelay)
    switch (message.type) {
      case 'challenge':
        return this.#register(message)
      case 'registered':
        return this.#registered()
      case 'refused':
        this.needsTopic = message.needsTopic === true && this.#options.topic === undefined
        // Another socket has registered with this identity. After a reload or a reconnect nobody
        // reads the old socket any more, so if this message is read at all, a second process runs
        // with the same key.
        if (message.message === replacedMessage) this.#options.duplicated()
        // The relay's message may be printed in a terminal, so control characters are replaced.
        return this.close(refusal(message.message.replace(/[^ -~]/g, '?')))
      case 'arrived':
        return this.#arrived(message)
      case 'left':
        return this.#left(message.peer)
      case 'open':
        return this.#accept(message.circuit, message.peer)
      case 'credit':
        return this.#circuits.get(message.circuit)?.credited(message.bytes)
      case 'close':
        this.#circuits.get(message.circuit)?.onTransportClosed()
        return this.#queue.drop(message.circuit)
      case 'ping':
        return this.#send({ type: 'pong' })
      case 'pong':
        return this.#ponged()
      case 'register':
        return this.close(notARelay)
    }
  }

  #ponged(): void {
    this.#queue.ponged()
    for (const circuit of this.#circuits.values()) circuit.queueAdvanced()
  }

  #register({ version, nonce }: Challenge): void {
    if (this.#state !== 'opening' || version !== relayVersion) return this.close(notARelay)
    this.#state = 'registering'
    const { credentials, offersWebRtc, topic } = this.#options
    this.#send(credentials.registration(nonce, this.#url, offersWebRtc, topic))
  }

  #registered(): void {
    if (this.#state !== 'registering') return this.close(notARelay)
    this.#state = 'registered'
    this.#cancelTimeout()
    this.#heartbeat = new Heartbeat({
      clock: this.#options.clock,
      isDialler: true,
      afterTurn: run => run(),
      ping: () => this.#queue.ping(),
      silent: () => this.close()
    })
    this.#stallWatch = new StallWatch({
      clock: this.#options.clock,
      ping: () => this.#queue.ping(),
      answerTimeoutMs: () => this.#pongTimeoutMs,
      stalled: () => this.#openSpare()
    })
    this.#stallWatch.heard()
    this.#probe(this.#stallWatch)
    for (const peer of this.peers.keys()) this.#options.changed(peer, false)
  }

  /** Pings the relay whenever it has been silent for `probeAfterMs`. */
  #probe(watch: StallWatch): void {
    const { clock } = this.#options
    const restMs = watch.heardMs + probeAfterMs - clock.monotonicMs()
    // A member that is alone at the relay has nobody to listen to.
    if (restMs <= 0 && this.peers.size > 0 && this.#options.needsProbes()) watch.test()
    this.#cancelProbe = clock.schedule(restMs > 0 ? restMs : probeAfterMs, () => this.#probe(watch))
  }

  get #pongTimeoutMs(): number {
    const { roundTripMs, awaitedBytes } = this.#queue.window
    const aheadBytes = awaitedBytes + this.#nextChunkBytes
    return pongTimeout.waitMs + 2 * roundTripMs + aheadBytes / pongTimeout.bytesPerMs
  }

  #openSpare(): void {
    if (this.#spare?.hasEnded === false) return
    this.#closeSpare()
    this.#spare = new SpareSocket(this.#socket.url, this.#options.clock, () => {
      this.successor = this.#spare
      this.#spare = undefined
      this.close()
    })
    const timeoutMs = spareTimeout.waitMs + spareTimeout.roundTrips * this.#queue.window.roundTripMs
    this.#cancelSpareTimeout = this.#options.clock.schedule(timeoutMs, () => {
      if (this.#spare?.firstMessage !== undefined) return
      this.#closeSpare()
      this.#openSpare()
    })
    this.#options.pathStalled()
  }

  #closeSpare(): void {
    this.#cancelSpareTimeout?.()
    this.#cancelSpareTimeout = undefined
    this.#spare?.close()
    this.#spare = undefined
  }

  #arrived(arrival: Arrival): void {
    if (this.peers.size >= membersMax || !this.#options.credentials.isGenuine(arrival)) return
    this.peers.set(arrival.peer, arrival)
    if (this.isRegistered) this.#options.changed(arrival.peer, true)
  }

  #left(peer: PeerId): void {
    if (this.peers.delete(peer)) this.#options.changed(peer, false)
  }

  #accept(circuit: number, peer: PeerId): void {
    // The circuits that this end opens have odd numbers, and those from the relay even ones.
    if (circuit % 2 !== 0 || this.#circuits.has(circuit)) return this.close(notARelay)
    if (!this.peers.has(peer) || this.#circuits.size >= relayCircuitsMax)
      return this.#send({ type: 'close', circuit })
    this.#options.accepted(this.#addCircuit(circuit, peer, 'inbound'), peer)
  }

  #addCircuit(number: number, peer: PeerId, direction: Circuit['direction']): Circuit {
    const init = { ...this.#options.describeCircuit(peer), direction }
    const options: CircuitOptions = {
      clock: this.#options.clock,
      queue: this.#queue,
      send: message => this.#send(message),
      moved: () => this.#options.moved(peer)
    }
    const circuit = new Circuit(number, options, init)
    circuit.addEventListener('close', () => this.#circuits.delete(number))
    this.#circuits.set(number, circuit)
    return circuit
  }
}
