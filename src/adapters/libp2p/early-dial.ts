/**
 * Preconnects, to shorten a page's start. Before a page can dial, it has to get its ticket, derive
 * its key and open its storage. The first network step of a dial needs none of these, so this class
 * takes that step meanwhile. For a server's address or a relay, it opens the WebSocket. For a URL,
 * it fetches the *list of peers*, which is the file `dynamesh.json` with the addresses to dial.
 *
 * The peer's first real dial takes over that socket or list. A failure of the early attempt is not
 * reported: the real dial then makes its own attempt, and reports the error of that one.
 */
import { multiaddrToUri } from '@multiformats/multiaddr-to-uri'
import type { Clock } from '../../dynamo/ports/clock.ts'
import { parseAddress, relayUrlOf } from './addresses.ts'
import { isUrl } from './join-url.ts'
import { fetchPeerList, type PeerList } from './peer-list.ts'

/**
 * A socket or list is dropped if no dial has taken it within this time. It is shorter than the 8
 * seconds after which a server closes a silent socket.
 */
const unusedTimeoutMs = 5000

export class EarlyDial {
  /** The message that the socket received before a dial took it, such as a relay's challenge. */
  firstMessage: unknown
  #socket: { readonly url: string; readonly socket: WebSocket } | undefined
  #list: { readonly url: string; readonly list: Promise<PeerList | undefined> } | undefined
  readonly #givenUp = new AbortController()

  /** `target` is an address or a URL to join by, or a relay. */
  constructor(target: string | { readonly relay: string }, clock: Clock) {
    if (typeof target !== 'string')
      this.#open(() => relayUrlOf(target.relay).replace(/^http/, 'ws'))
    else if (isUrl(target)) {
      const list = fetchPeerList(target, this.#givenUp.signal, clock).catch(() => undefined)
      this.#list = { url: target, list }
    } else this.#openAddress(target)
    clock.schedule(unusedTimeoutMs, () => this.#giveUp())
  }

  /** Hands over the early socket, if it leads to this URL and is open or opening. */
  takeSocket(url: string): WebSocket | undefined {
    if (this.#socket?.url !== url) return undefined
    const { socket } = this.#socket
    this.#socket = undefined
    return socket.readyState <= WebSocket.OPEN ? socket : undefined
  }

  async takeList(url: string): Promise<PeerList | undefined> {
    if (this.#list?.url !== url) return undefined
    const { list } = this.#list
    this.#list = undefined
    return list
  }

  #openAddress(target: string): void {
    const address = parseAddress(target)
    if (address?.transport === 'websocket' && !address.relayed)
      this.#open(() => multiaddrToUri(address.multiaddr))
  }

  #open(urlOf: () => string): void {
    try {
      const url = urlOf()
      const socket = new WebSocket(url)
      socket.addEventListener('message', ({ data }) => void (this.firstMessage = data), {
        once: true
      })
      this.#socket = { url, socket }
    } catch {
      // The constructor throws for a plain WebSocket from an https page, for example. The real dial
      // reports that.
    }
  }

  #giveUp(): void {
    this.#socket?.socket.close()
    if (this.#list !== undefined) this.#givenUp.abort()
    this.#socket = undefined
    this.#list = undefined
  }
}
