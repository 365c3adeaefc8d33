/**
 * One WebSocket from a member to a *mailbox*, the log of her group's data at a relay, whose files
 * are *segments*. This class matches answers to requests, and closes when the relay falls silent.
 * Closing a socket that was only slow costs little, because each request can be repeated by HTTP or
 * on the next socket.
 *
 * It also remembers the name of the mailbox's newest segment, the *head*. A *heartbeat* is a ping
 * and its pong. The relay promises to announce a new head before it answers a later ping. So if the
 * head is still the same when the pong arrives, nothing had changed, and the member need not ask
 * for the *listing* of all segments.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { MailboxSocket, RemoteMailbox } from '../../../dynamo/ports/mailbox.ts'
import {
  headIn,
  heartbeat,
  parseRelayFrame,
  type MemberFrame,
  type RelayFrame,
  type SocketAnswer,
  type SocketRequest
} from '../../../relay-formats/frames.ts'

/** The connect timeout. A socket that was opened during a change of network never connects. */
const connectMsMax = 5000
/** The silence before a ping: while a request waits, in a visible page, and in a hidden one. */
const pingAfterMs = { asking: 750, visible: 2000, hidden: 20_000 } as const
/**
 * A pong is overdue after `waitMs`, plus the time that the handshake took, plus the time that the
 * largest pending segment needs at 64 kbit/s.
 */
const pong = { waitMs: 1250, bytesPerMs: 8 } as const
/** The socket closes after this time if a relay answers pings, but not a request. */
const answerMsMax = 30_000
/**
 * Heartbeats replace listings for this long after the relay's last frame. Then a real request is
 * due, which does three things that a heartbeat does not: it brings the relay's date, lets the
 * relay check this member's access again (its option `admit`), and postpones the mailbox's expiry.
 */
const confirmingMsMaxDefault = 3_600_000

export interface SocketClientOptions {
  readonly clock: Clock
  readonly remote: Pick<RemoteMailbox, 'openSocket'>
  isHidden(): boolean
  received(frame: RelayFrame): void
  closed(wasOpen: boolean): void
}

interface PendingRequest {
  readonly bytes: number
  readonly settle: (answer: SocketAnswer | undefined) => void
}

export class SocketClient {
  readonly #options: SocketClientOptions
  readonly #socket: MailboxSocket
  readonly #requests = new Map<number, PendingRequest>()
  readonly #opened = Promise.withResolvers<void>()
  readonly #startMs: number
  /**
   * `'opening'` lasts until the relay's `hello`. `'pinged'` is open, with a timeout running for a
   * pong.
   */
  #state: 'opening' | 'open' | 'pinged' | 'closed' = 'opening'
  #handshakeMs = 0
  #lastId = 0
  #head: string | undefined
  #lastFrameMs = 0
  /** For each ping that has no pong yet, oldest first: the function that ends the wait for it. */
  readonly #pings: (() => void)[] = []
  /** Cancels the state's one timer: the connect timeout, the next ping, or the pong's timeout. */
  #cancelTimer: () => void

  constructor(options: SocketClientOptions) {
    this.#options = options
    this.#startMs = options.clock.monotonicMs()
    this.#cancelTimer = options.clock.schedule(connectMsMax, () => this.close())
    this.#socket = options.remote.openSocket({
      received: text => this.#receive(text),
      closed: () => this.close()
    })
  }

  /** Resolves when the socket has opened, or has failed to. */
  get dialled(): Promise<void> {
    return this.#opened.promise
  }

  get isOpen(): boolean {
    return this.#state === 'open' || this.#state === 'pinged'
  }

  /** The head that the relay has told last. Each of its pongs confirms that head. */
  get head(): string | undefined {
    return this.isOpen ? this.#head : undefined
  }

  /**
   * Resolves to true if a heartbeat proves that the mailbox has had this head at some moment since the
   * call. The pong of an earlier ping proves nothing, as it may have waited while the device slept.
   */
  async confirms(head: string, confirmingMsMax: number = confirmingMsMaxDefault): Promise<boolean> {
    const { clock } = this.#options
    if (this.head !== head || clock.monotonicMs() - this.#lastFrameMs > confirmingMsMax)
      return false
    const cancel = clock.schedule(answerMsMax, () => this.close())
    await new Promise<void>(answered => this.#ping(answered))
    cancel()
    return this.head === head
  }

  /**
   * Sends a request. Resolves to the answer, or to `undefined` if the socket closes first. `bytes`
   * is the size of the segment that travels.
   */
  async ask(request: SocketRequest, bytes: number): Promise<SocketAnswer | undefined> {
    if (this.#state === 'opening') await this.#opened.promise
    if (!this.isOpen) return undefined
    const id = ++this.#lastId
    const { promise, resolve } = Promise.withResolvers<SocketAnswer | undefined>()
    this.#requests.set(id, { bytes, settle: resolve })
    this.send({ ...request, id })
    if (this.#state === 'open' && this.#requests.size === 1) this.#schedulePing()
    const cancelTimeout = this.#options.clock.schedule(answerMsMax, () => this.close())
    return promise.finally(cancelTimeout)
  }

  send(frame: MemberFrame): void {
    if (this.isOpen) this.#socket.send(JSON.stringify(frame))
  }

  close(): void {
    if (this.#state === 'closed') return
    const wasOpen = this.isOpen
    this.#state = 'closed'
    this.#cancelTimer()
    this.#socket.close()
    this.#opened.resolve()
    for (const { settle } of this.#requests.values()) settle(undefined)
    for (const answered of this.#pings.splice(0)) answered()
    this.#options.closed(wasOpen)
  }

  #receive(text: string): void {
    if (this.#state === 'closed') return
    if (text === heartbeat.pong && this.isOpen) {
      this.#pings.shift()?.()
      return this.#schedulePing()
    }
    const frame = parseRelayFrame(text)
    if (frame === undefined) return this.close()
    // The first frame must be `hello`, and no later frame may be.
    const isExpected = this.isOpen ? frame.type !== 'hello' : frame.type === 'hello'
    if (!isExpected) return this.close()
    this.#head = headIn(frame) ?? this.#head
    this.#lastFrameMs = this.#options.clock.monotonicMs()
    if (frame.type === 'hello') {
      this.#handshakeMs = this.#options.clock.monotonicMs() - this.#startMs
      this.#opened.resolve()
    } else if (frame.type === 'answer') {
      this.#requests.get(frame.id)?.settle(frame)
      this.#requests.delete(frame.id)
    }
    this.#schedulePing()
    this.#options.received(frame)
  }

  #schedulePing(): void {
    const idleMs = this.#options.isHidden() ? pingAfterMs.hidden : pingAfterMs.visible
    const delayMs = this.#requests.size > 0 ? pingAfterMs.asking : idleMs
    this.#state = 'open'
    this.#cancelTimer()
    this.#cancelTimer = this.#options.clock.schedule(delayMs, () => this.#ping())
  }

  #ping(answered = (): void => undefined): void {
    const aheadBytes = Math.max(0, ...Array.from(this.#requests.values(), ({ bytes }) => bytes))
    const timeoutMs = pong.waitMs + this.#handshakeMs + aheadBytes / pong.bytesPerMs
    // A second ping must not postpone the timeout of the first.
    if (this.#state === 'open') {
      this.#cancelTimer()
      this.#cancelTimer = this.#options.clock.schedule(timeoutMs, () => this.close())
    }
    this.#state = 'pinged'
    this.#pings.push(answered)
    this.#socket.send(heartbeat.ping)
  }
}
