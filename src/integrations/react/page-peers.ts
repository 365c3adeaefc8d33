/**
 * Reference-counted peers that the components of this page share, by cluster and storage.
 *
 * The option `ticket` can be a function that fetches an access token for whoever is logged in now.
 * A peer may call that function only while a component uses that peer. Otherwise, if Ada logs out
 * and Ben logs in, her unused peer would get his ticket.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { pause } from '../../store/support/pause.ts'
import { realEnvironment } from '../../store/support/environment.ts'

export type NamedPeerOptions = PeerOptions & { readonly storage: string }
export type CreatePeer = (options: PeerOptions) => Promise<Peer>
type TicketSource = Exclude<PeerOptions['ticket'], string | undefined>

/** An unused peer runs for at least this long, because the next route may need it. */
const lingerMs = 1000
/**
 * After this time an unused peer stops, although it has unsent writes. They are on its disk, and
 * are sent when it runs again.
 */
const sendingMsMax = 10_000

/**
 * A key that nobody writes, so no call for it has ever failed. `hasSentAll` says why it needs one.
 */
const unwrittenKey = Uint8Array.of(0xff, 0xff, 0xff)

const peers = new Map<string, PagePeer>()

export function pagePeer(name: string, createPeer: CreatePeer): PagePeer {
  const peer = peers.get(name) ?? new PagePeer(createPeer)
  peers.set(name, peer)
  return peer
}

class PagePeer {
  readonly #createPeer: CreatePeer
  /** The options of each mounted component. The one that rendered last is at the end. */
  readonly #components = new Map<symbol, NamedPeerOptions>()
  #starting: Promise<Peer> | undefined
  /** Counts the times that the last component has gone, so that `#ticket` can notice it. */
  #releases = 0
  #cancelStop: () => void = () => undefined

  constructor(createPeer: CreatePeer) {
    this.#createPeer = createPeer
  }

  use(component: symbol, options: NamedPeerOptions): Promise<Peer> {
    this.#cancelStop()
    const isInUse = this.#components.size > 0
    this.#components.set(component, options)
    this.#starting = this.#reuseOrStart(this.#starting, options, isInUse)
    return this.#starting
  }

  /** Takes a component's latest options, and moves it to the end of the map. */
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

  async #reuseOrStart(
    earlier: Promise<Peer> | undefined,
    options: NamedPeerOptions,
    isInUse: boolean
  ): Promise<Peer> {
    const peer = await earlier?.catch(() => undefined)
    const stopReason = peer?.stopped().snapshot()
    // A stopped peer is usually replaced by a new one. That is not so after a sign-out, while
    // components still use the peer. A dialog that opens then would otherwise start a new peer, and
    // fetch the user's data again.
    const isSignedOutInUse = isInUse && stopReason?.details['isForgotten'] === true
    if (peer !== undefined && (stopReason === undefined || isSignedOutInUse)) return peer
    // That peer has ended already, and this only waits until its storage is closed.
    await peer?.stop({ discard: true })
    const ticket: PeerOptions['ticket'] = request => this.#ticket(request)
    return this.#createPeer(typeof options.ticket === 'function' ? { ...options, ticket } : options)
  }

  /** Fetches a ticket with the `ticket` function of the component that has rendered last. */
  async #ticket(request: Parameters<TicketSource>[0]): Promise<string> {
    const releases = this.#releases
    const source = [...this.#components.values()]
      .map(({ ticket }) => ticket)
      .findLast(ticket => typeof ticket === 'function')
    if (source === undefined || request.signal.aborted)
      throw new StoreError('ERR_ABORTED', 'no component uses this peer any more')
    const ticket = await source(request)
    // If all components went away during the request, the login may have changed, so the ticket is
    // fetched again.
    return releases === this.#releases ? ticket : this.#ticket(request)
  }
}

/**
 * Stops an unused peer once its writes are sent. A peer without a disk has the only copy of its
 * unsent and refused writes, so it runs until they are sent or discarded.
 */
async function stopWhenSent(
  peer: Peer,
  { storage, join }: NamedPeerOptions,
  signal: AbortSignal
): Promise<void> {
  for (let unusedMs = lingerMs; ; unusedMs += lingerMs) {
    await pause(realEnvironment, lingerMs)
    if (signal.aborted || peer.status().state === 'stopped') return
    // An edit that is `'saving'` is on no disk yet, as while the engine is still being downloaded.
    if (peer.sync().snapshot() === 'saving') continue
    const isAlone = join === undefined && peer.members().length <= 1
    // Writes that are on a disk can be sent by the next run. They are left to that run if there is
    // no other peer to send them to, or if `sendingMsMax` is over.
    const maySendLater = storage !== 'memory' && (isAlone || unusedMs >= sendingMsMax)
    const mayStop = maySendLater || (await hasSentAll(peer).catch(() => false))
    if (mayStop && !signal.aborted) return peer.stop()
  }
}

/**
 * True if no write is unsent. An unsent write is either in the outbox, or in the peer's own
 * replica, from which it has yet to reach a server.
 */
async function hasSentAll(peer: Peer): Promise<boolean> {
  const unsent = await peer.outbox()
  const state = peer.sync().snapshot()
  if (state === 'saving' || unsent.length > 0) return false
  const { keys, hints } = peer.status()
  // The outbox is empty, so only the replica is left to check. `keys` is the number of its keys.
  if (state === 'on the server' || keys === 0) return true
  // Any failed call turns the sync state of the whole peer to `'refused'`, even if all its data is
  // on a server. The state of one key reflects only the failed calls for that key, so that of
  // `unwrittenKey` tells about the replica alone. A hint would be a copy that is still to be
  // delivered.
  return hints.length === 0 && peer.sync({ key: unwrittenKey }).snapshot() === 'on the server'
}
