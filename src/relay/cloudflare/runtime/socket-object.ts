/**
 * The base class of the relay's Durable Objects that serve WebSockets (`../topic-object.ts` and
 * `../mailboxes/mailbox-object.ts`).
 *
 * Cloudflare bills an object while it is awake, so an idle one *hibernates*: its sockets stay open,
 * but it loses its memory. Each socket has a *handler*, the object that gets its messages. So that
 * handlers survive, each socket carries a snapshot of its handler, and the first event after a wake
 * restores them all.
 */
import { chunkBytesMax, headerBytes } from '../../../relay-formats/rendezvous.ts'
import { socketSilenceMsMax } from '../../routes/mailboxes/sockets.ts'
import type { HostSocket, SocketHandler } from '../../transport/socket.ts'
import { requestCost, type RelayContext } from './context.ts'
import { upgrade } from './http.ts'
import type { ObjectState, WorkerSocket } from './types.ts'

declare const WebSocketRequestResponsePair: new (request: string, response: string) => unknown

/**
 * A handler whose state can be saved. The snapshot is saved only when the socket receives or sends.
 * So the handler must not change its state at any other time, or a hibernation would lose that
 * change.
 */
export type Restorable<Snapshot> = SocketHandler & { snapshot(): Snapshot }

/** What the runtime keeps with a socket during hibernation. */
interface Attachment<Snapshot> {
  readonly address: string
  readonly heardWallMs: number
  readonly snapshot: Snapshot
}

interface Entry<Snapshot> {
  readonly address: string
  heardWallMs: number
  readonly handler: Restorable<Snapshot>
}

const frameBytesMax = headerBytes + chunkBytesMax
const normalClosure = 1000
const encoder = new TextEncoder()

export abstract class SocketObject<Snapshot> {
  protected readonly context: RelayContext
  readonly #state: ObjectState
  readonly #entries = new Map<WorkerSocket, Entry<Snapshot>>()
  readonly #unsaved = new Set<WorkerSocket>()
  readonly #ended = new WeakSet<WorkerSocket>()
  readonly #autoResponse: unknown
  /** How many calls of `answerPingsDuring` are under way. */
  #autoResponseHolds = 0
  #isAwake = false

  /** The runtime answers `heartbeat.ping` without waking the object. */
  constructor(
    state: ObjectState,
    context: RelayContext,
    heartbeat: { readonly ping: string; readonly pong: string }
  ) {
    this.#state = state
    this.context = context
    this.#autoResponse = new WebSocketRequestResponsePair(heartbeat.ping, heartbeat.pong)
    state.setWebSocketAutoResponse(this.#autoResponse)
  }

  webSocketMessage(socket: WorkerSocket, message: string | ArrayBuffer): void {
    this.wake(socket)
    const entry = this.#entries.get(socket)
    const isBinary = typeof message !== 'string'
    const data = isBinary ? new Uint8Array(message) : encoder.encode(message)
    const { requests, clock } = this.context
    if (entry === undefined || data.length > frameBytesMax) return this.#end(socket)
    const isWithinRateLimit = requests.tryTake(entry.address, requestCost.message)
    if (!isWithinRateLimit) return this.#end(socket)
    entry.heardWallMs = clock.wallMs()
    this.#saveSoon(socket)
    entry.handler.received(data, isBinary)
  }

  webSocketClose(socket: WorkerSocket): void {
    this.wake(socket)
    this.#end(socket)
  }

  webSocketError(socket: WorkerSocket): void {
    this.webSocketClose(socket)
  }

  /**
   * Rebuilds the handler of each socket from its snapshot, and returns the handlers in the order of
   * `sockets`. If the subclass refuses a socket, it closes that socket and returns `undefined` in
   * its place.
   */
  protected abstract restore(
    sockets: readonly (readonly [HostSocket, Snapshot])[]
  ): readonly (Restorable<Snapshot> | undefined)[]

  /**
   * Restores the handlers after hibernation. Every event must call this first. `source` is the
   * event's own socket, which the runtime no longer lists if it has closed.
   */
  protected wake(...source: readonly WorkerSocket[]): void {
    const sockets = new Set(this.#isAwake ? source : [...this.#state.getWebSockets(), ...source])
    this.#isAwake = true
    const asleep = [...sockets]
      .filter(socket => !this.#entries.has(socket) && !this.#ended.has(socket))
      .flatMap(socket => {
        const attachment = socket.deserializeAttachment() as Attachment<Snapshot> | null
        // A socket that was ended before the hibernation has no attachment (`#end`).
        return attachment === null ? [] : [{ socket, ...attachment }]
      })
    const handlers = this.restore(
      asleep.map(each => [this.#asHostSocket(each.socket), each.snapshot])
    )
    for (const [index, { socket, address, heardWallMs }] of asleep.entries()) {
      const handler = handlers[index]
      if (handler !== undefined) this.#entries.set(socket, { address, heardWallMs, handler })
    }
  }

  /**
   * Turns the runtime's automatic pongs off until `work` settles, so that the handlers answer the
   * pings themselves. A mailbox needs that during an append, because its members take a pong as
   * proof that they have missed nothing. Say that Ada appends while Ben pings. An automatic pong
   * could reach Ben before the news of her append, and he would take himself to be up to date.
   */
  protected answerPingsDuring<Result>(work: Promise<Result>): Promise<Result> {
    if (this.#autoResponseHolds++ === 0) this.#state.setWebSocketAutoResponse()
    const release = (): void => {
      if (--this.#autoResponseHolds === 0) this.#state.setWebSocketAutoResponse(this.#autoResponse)
    }
    work.then(release, release)
    return work
  }

  protected async accept(
    address: string,
    serve: (socket: HostSocket) => Restorable<Snapshot> | undefined
  ): Promise<Response> {
    this.#endSilentSockets()
    // `#end` tells a socket's handler of the close only in a microtask, and until then that socket
    // still counts towards the relay's limits. So the new socket waits for one microtask.
    await Promise.resolve()
    return upgrade(socket => {
      this.#state.acceptWebSocket(socket)
      const handler = serve(this.#asHostSocket(socket))
      if (handler === undefined) return
      this.#entries.set(socket, { address, heardWallMs: this.context.clock.wallMs(), handler })
      this.#saveSoon(socket)
    })
  }

  /** A timer would keep the object awake, so dead sockets are found when a new one arrives. */
  #endSilentSockets(): void {
    const earliestMs = this.context.clock.wallMs() - socketSilenceMsMax
    for (const [socket, { heardWallMs }] of this.#entries) {
      const pingedMs = this.#state.getWebSocketAutoResponseTimestamp(socket)?.getTime() ?? 0
      if (Math.max(heardWallMs, pingedMs) < earliestMs) this.#end(socket)
    }
  }

  /** Wraps a socket of the runtime in the interface that the handlers use on every host. */
  #asHostSocket(socket: WorkerSocket): HostSocket {
    const ended = this.#ended
    return {
      get isOpen() {
        return !ended.has(socket)
      },
      // This host cannot tell how many bytes wait for the network.
      bufferedBytes: 0,
      send: (data, sent) => {
        try {
          socket.send(data as string | Uint8Array<ArrayBuffer>)
          this.#saveSoon(socket)
        } catch {
          this.#end(socket)
        }
        sent()
      },
      close: status => this.#end(socket, status),
      terminate: () => this.#end(socket)
    }
  }

  /**
   * Stores the handler's snapshot with its socket, once for all changes before the next microtask.
   */
  #saveSoon(socket: WorkerSocket): void {
    if (this.#unsaved.has(socket)) return
    this.#unsaved.add(socket)
    queueMicrotask(() => {
      this.#unsaved.delete(socket)
      const entry = this.#entries.get(socket)
      if (entry === undefined || this.#ended.has(socket)) return
      const { handler, ...fields } = entry
      try {
        socket.serializeAttachment({
          ...fields,
          snapshot: handler.snapshot()
        } satisfies Attachment<Snapshot>)
      } catch (tooLarge) {
        this.context.report(tooLarge)
        this.#end(socket)
      }
    })
  }

  #end(socket: WorkerSocket, status = normalClosure): void {
    if (this.#ended.has(socket)) return
    this.#ended.add(socket)
    try {
      // The runtime lists a socket until the other end has answered the close. The attachment is
      // cleared so that `wake` does not restore the socket's handler meanwhile.
      socket.serializeAttachment(null)
      socket.close(status)
    } catch {
      // The socket is closed already.
    }
    queueMicrotask(() => {
      this.#entries.get(socket)?.handler.closed()
      this.#entries.delete(socket)
    })
  }
}
