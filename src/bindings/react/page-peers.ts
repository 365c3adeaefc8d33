/**
 * The peers that the components of this page share, by cluster and storage.
 *
 * A `ticket` function usually goes by the login of the moment. So a peer may call one only while a component uses that peer: after an
 * account switch, the peer of the former user would get the ticket of the next.
 */
import { StoreError } from '../../core/errors.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'

export type NamedPeerOptions = PeerOptions & { readonly storage: string }
type TicketSource = Exclude<PeerOptions['ticket'], string | undefined>

/** An unused peer runs for at least this long, because the next route may need it. */
const lingerMs = 1000
/** After this time it stops although it has unsent writes. They are on its disk, and are sent when it runs again. */
const sendingMs = 10_000

const peers = new Map<string, PagePeer>()

export function pagePeer(name: string): PagePeer {
  const peer = peers.get(name) ?? new PagePeer()
  peers.set(name, peer)
  return peer
}

class PagePeer {
  /** The options of each mounted component. The one that rendered last is at the end. */
  readonly #components = new Map<symbol, NamedPeerOptions>()
  #starting: Promise<Peer> | undefined
  /** Counts the times that the last component has gone. */
  #releases = 0
  #cancelStop: () => void = () => undefined

  use(component: symbol, options: NamedPeerOptions): Promise<Peer> {
    this.#cancelStop()
    this.#components.set(component, options)
    this.#starting = this.#running(this.#starting, options)
    return this.#starting
  }

  rendered(component: symbol, options: NamedPeerOptions): void {
    if (this.#components.delete(component)) this.#components.set(component, options)
  }

  release(component: symbol): void {
    const options = this.#components.get(component)
    this.#components.delete(component)
    if (options === undefined || this.#components.size > 0) return
    this.#releases += 1
    const unused = new AbortController()
    this.#cancelStop = () => unused.abort()
    // A peer that did not start, or whose storage does not close, has nobody left to tell.
    this.#starting?.then(peer => stopWhenSent(peer, options, unused.signal)).catch(() => undefined)
  }

  async #running(earlier: Promise<Peer> | undefined, options: NamedPeerOptions): Promise<Peer> {
    const peer = await earlier?.catch(() => undefined)
    if (peer !== undefined && peer.status().state !== 'stopped') return peer
    await peer?.stop()
    // Imported here, so that the hooks load no network code on a server.
    const { createPeer } = await import('../../entry/browser-split.ts')
    return createPeer(typeof options.ticket === 'function' ? { ...options, ticket: request => this.#ticket(request) } : options)
  }

  async #ticket(request: Parameters<TicketSource>[0]): Promise<string> {
    const releases = this.#releases
    const source = [...this.#components.values()].map(({ ticket }) => ticket).findLast(ticket => typeof ticket === 'function')
    if (source === undefined) throw unusedError()
    const ticket = await source(request)
    // The login may also have changed while the request was under way.
    if (releases !== this.#releases) throw unusedError()
    return ticket
  }
}

function unusedError(): StoreError {
  return new StoreError('ERR_ABORTED', 'no component uses this peer any more')
}

/** A peer without a disk has the only copy of its unsent and refused writes, so it runs until they are sent or discarded. */
async function stopWhenSent(peer: Peer, { storage, join }: NamedPeerOptions, signal: AbortSignal): Promise<void> {
  const sync = peer.sync()
  for (let unusedMs = lingerMs; ; unusedMs += lingerMs) {
    await new Promise(resolve => setTimeout(resolve, lingerMs))
    if (signal.aborted || peer.status().state === 'stopped') return
    const isAlone = join === undefined && peer.members().length <= 1
    if (sync.snapshot() === 'on the server' || (storage !== 'memory' && (isAlone || unusedMs >= sendingMs))) return peer.stop()
  }
}
