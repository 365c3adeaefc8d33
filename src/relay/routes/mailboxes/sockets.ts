/**
 * Accepts the WebSockets of *mailboxes*, which are the groups' encrypted logs at a relay, and
 * applies the limits of traffic and memory to them. Each socket gets a `SocketSession`, which
 * speaks the protocol (`relay/mailboxes/socket-session.ts`).
 *
 * The `gate` checks a page's origin, and charges traffic to its IP address. Past a limit it throws
 * a *refusal*, which ends the socket.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Gate } from '../../admission/gate.ts'
import type { MailboxServer } from '../../mailboxes/mailbox-server.ts'
import { SocketSession, type SocketHost } from '../../mailboxes/socket-session.ts'
import { WriterQueues } from '../../mailboxes/writer-queues.ts'
import { httpRefusal } from '../../transport/answers.ts'
import type { HostSocket, SocketHandler } from '../../transport/socket.ts'
import type { Caller } from '../../transport/transfer.ts'
import type { MailboxRoutes } from './routes.ts'
import type { Route } from './url.ts'

/**
 * A socket that is silent for this long is closed. An idle member sends pings, but the timers of a
 * hidden tab may fire only once a minute.
 */
export const socketSilenceMsMax = 150_000
/** The limits of the bytes that wait to be sent: on one socket, and on all sockets together. */
const queuedBytesMax = { socket: 256 * 1024, all: 32 * 2 ** 20 } as const
/** Opening a socket and handling a frame take CPU time, which is charged as extra traffic. */
const costBytes = { socket: 4096, frame: 128 } as const

const decoder = new TextDecoder()

/**
 * A socket with `?wait` stands in for a long poll. A member opens such a socket to watch her
 * group's *roster*, the mailbox in which the owner announces a new link.
 */
export type SocketRoute = Pick<Route, 'id' | 'isLongPoll'>

export interface SocketDependencies extends Pick<SocketHost, 'whileTelling'> {
  readonly store: MailboxServer
  readonly routes: MailboxRoutes
  readonly gate: Gate
  readonly clock: Clock
}

export class MailboxSockets {
  readonly #dependencies: SocketDependencies
  readonly #queues: WriterQueues
  readonly #open = new Set<HostSocket>()
  #queuedBytes = 0

  constructor(dependencies: SocketDependencies) {
    this.#dependencies = dependencies
    this.#queues = new WriterQueues(dependencies.clock)
  }

  /** Returns the handler for a new socket, or `undefined` if the socket is refused. */
  accept(route: SocketRoute, socket: HostSocket, caller: Caller): SocketHandler | undefined {
    const { gate } = this.#dependencies
    return this.#orRefuse(socket, () => {
      gate.checkOrigin(caller.headers.origin)
      gate.charge(caller.address, costBytes.socket)
      return this.#serve(route, socket, caller, 'new')
    })
  }

  /**
   * Takes over a socket that is open already. On Cloudflare, an idle Durable Object drops its
   * memory and keeps its sockets, and this runs when it wakes. The relay has sent its first frame,
   * `hello`, on this socket before, and does not repeat it.
   */
  restore(route: SocketRoute, socket: HostSocket, caller: Caller): SocketHandler | undefined {
    return this.#orRefuse(socket, () => this.#serve(route, socket, caller, 'greeted'))
  }

  stop(): void {
    for (const socket of this.#open) socket.terminate()
  }

  #serve(
    { id, isLongPoll }: SocketRoute,
    socket: HostSocket,
    { address, headers }: Caller,
    state: 'new' | 'greeted'
  ): SocketHandler {
    const { store, routes, gate, clock, whileTelling } = this.#dependencies
    // Sockets and long polls have separate limits. A socket that watches a roster counts as a long
    // poll, so that it leaves the limit of sockets to the pages, which need them for their edits.
    const removeListener = routes.addListener(isLongPoll ? 'long poll' : 'socket', address)
    // A refusal aborts the calls under way, but an ordinary close does not. A page may send its
    // last edit and close at once, and that edit must still be stored.
    const refused = new AbortController()
    const refuse = (error: unknown): void => {
      refused.abort(error)
      this.#refuse(socket, error)
    }
    const caller = { address, headers, signal: refused.signal, abort: refuse }
    const host: SocketHost = {
      store,
      clock,
      queues: this.#queues,
      refuse,
      whileTelling,
      guard: (call, work) => routes.guard(caller, id, call, work),
      send: text => {
        routes.meter.countTraffic(caller, 'sent', text.length)
        this.#send(socket, text)
      }
    }
    const session = new SocketSession(host, id, address)
    const charge = (bytes: number): boolean =>
      this.#orRefuse(socket, () => {
        gate.charge(address, costBytes.frame)
        routes.meter.countTraffic(caller, 'received', bytes)
        return true
      }) ?? false
    this.#open.add(socket)
    if (state === 'new') session.greet()
    return {
      received: data => {
        if (charge(data.length)) session.receive(decoder.decode(data))
      },
      receivedControl: charge,
      closed: () => {
        removeListener()
        this.#open.delete(socket)
        session.closed()
      }
    }
  }

  #send(socket: HostSocket, text: string): void {
    // Once all sockets together are over their limit, any socket with unsent bytes is refused.
    const allowedBytes = this.#queuedBytes > queuedBytesMax.all ? 0 : queuedBytesMax.socket
    if (socket.bufferedBytes > allowedBytes)
      throw httpRefusal('slow', 'This member reads too slowly what the relay sends.')
    this.#queuedBytes += text.length
    socket.send(text, () => (this.#queuedBytes -= text.length))
  }

  #orRefuse<Result>(socket: HostSocket, work: () => Result): Result | undefined {
    try {
      return work()
    } catch (error) {
      this.#refuse(socket, error)
      return undefined
    }
  }

  #refuse(socket: HostSocket, error: unknown): void {
    if (socket.isOpen) this.#dependencies.routes.refuse(error)
    socket.terminate()
  }
}
