/**
 * Lets an open page check a group's *roster* (the owner's announcement of a new link), and wait for
 * its change, without an HTTP request. A page must check about twice a minute (`roster-gate.ts`),
 * and an idle page should not load the relay with that. There is one `RosterSocket` for each relay.
 *
 * The rosters lie in a mailbox, which is a log of *segments*. `list` gives the names of those
 * segments, and `wait` resolves when they change. This class keeps a WebSocket to that mailbox, on
 * which the relay announces the *head*, the name of the newest segment. The relay announces any new
 * head before it answers a ping. So `list` sends a ping, and if the head is unchanged when the pong
 * arrives, it returns the names from memory.
 *
 * Without such a socket, as at a relay of 0.9.0 or behind a proxy without WebSockets, `list` and
 * `wait` go by HTTP.
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { RemoteMailbox } from '../../../dynamo/ports/mailbox.ts'
import { headOf, listingDigest } from '../../../relay-formats/listing.ts'
import { longPollMs } from '../../../relay-formats/mailbox-http.ts'
import { SocketClient } from '../../../store/mailbox/member/socket-client.ts'
import { pause } from '../../../store/support/pause.ts'
import { atMost } from '../../../store/support/wait.ts'

/**
 * Heartbeats replace a listing of the roster only for this long. On Cloudflare, a Durable Object
 * holds the mailbox, and the platform answers heartbeats without waking it. So an object that was
 * replaced during a network partition may still seem to confirm an outdated head.
 */
const confirmingMsMax = 600_000

/** If a socket has not opened after this time, a long poll waits in its place. */
const dialWaitMsMax = 1000
/** The pause after a socket that has confirmed nothing. HTTP works meanwhile, so it may be long. */
const redialBackoff = { firstMs: 15_000, longestMs: 600_000 }

export class RosterSocket {
  readonly #clock: Clock
  readonly #mayDial: () => boolean
  #socket: SocketClient | undefined
  /** The relay's listing at the last check. */
  #names: readonly string[] | undefined
  /** Counts the dials since a socket last confirmed a head. It sets the backoff. */
  #uselessDials = 0
  #nextDialMs = -Infinity
  /** Tells the current wait that the socket has received a frame, or has closed. */
  #onEvent = (): void => undefined

  constructor(clock: Clock, mayDial: () => boolean) {
    this.#clock = clock
    this.#mayDial = mayDial
  }

  /** Returns `remote` with a `list` and a `wait` that use the socket where they can. */
  serving(remote: RemoteMailbox): RemoteMailbox {
    return {
      ...remote,
      list: async (knownDigest, signal) => {
        const names = await this.#list(remote, signal)
        return listingDigest(names) === knownDigest ? undefined : names
      },
      wait: (knownDigest, signal) => this.#wait(remote, knownDigest, signal)
    }
  }

  close(): void {
    this.#socket?.close()
  }

  async #list(remote: RemoteMailbox, signal: AbortSignal | undefined): Promise<readonly string[]> {
    const last = this.#names
    if (last !== undefined && (await this.#socket?.confirms(headOf(last), confirmingMsMax))) {
      this.#uselessDials = 0
      this.#nextDialMs = -Infinity
      return last
    }
    // The relay leaves the names out if they have the digest `known`. With the digest of an empty
    // listing, an answer without names means an empty mailbox.
    const known = listingDigest([])
    const socket = this.#socket?.isOpen === true ? this.#socket : undefined
    // The 0 is the size of the segment that travels, and a listing has none.
    const answer = await socket?.ask({ type: 'list', known }, 0)
    const names = (answer === undefined ? await remote.list(known, signal) : answer.names) ?? []
    this.#names = names
    // `wait` normally opens the socket. But the page of a removed person only repeats its checks,
    // and never waits. So each check after the first one dials too.
    if (last !== undefined) this.#dial(remote)
    return names
  }

  async #wait(remote: RemoteMailbox, knownDigest: string, signal: AbortSignal): Promise<void> {
    this.#dial(remote)
    const [socket, names] = [this.#socket, this.#names]
    if (socket !== undefined) await atMost(this.#clock, dialWaitMsMax, socket.dialled)
    if (signal.aborted) return
    if (socket?.head === undefined || names === undefined || listingDigest(names) !== knownDigest)
      return remote.wait(knownDigest, signal)
    const changed = new AbortController()
    this.#onEvent = () => {
      if (socket.head !== headOf(names)) changed.abort()
    }
    this.#onEvent()
    signal.addEventListener('abort', () => changed.abort())
    await pause(this.#clock, longPollMs, changed.signal)
  }

  #dial(remote: RemoteMailbox): void {
    const nowMs = this.#clock.monotonicMs()
    if (this.#socket !== undefined || nowMs < this.#nextDialMs) return
    if (!this.#mayDial()) return
    this.#nextDialMs = nowMs + backoffMs(++this.#uselessDials, redialBackoff)
    this.#socket = new SocketClient({
      clock: this.#clock,
      remote: { openSocket: listener => remote.openSocket(listener, 'waiting') },
      // A hidden page syncs too, so it must notice a dead link as quickly as a visible page.
      isHidden: () => false,
      received: () => this.#onEvent(),
      closed: () => {
        this.#socket = undefined
        this.#onEvent()
      }
    })
  }
}
