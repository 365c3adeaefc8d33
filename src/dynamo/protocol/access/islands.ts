/**
 * Keeps a server useful to its clients while it is cut off from most other servers, such as a
 * branch office's server when the internet is down. Such a server is an *island*, and serves its
 * clients from its own replica. Default quorums then count only that server, for its own calls and
 * for those of its clients. `store/peer/operations/island-mode.ts` decides when a server is an
 * island.
 *
 * A *ticket* is a client's access token, and its *grants* are permissions on key prefixes. An
 * island issues tickets from data that may be stale: Ada may have lost her access on the other
 * servers meanwhile. So such a ticket must count on this island alone. Each period of island mode
 * has a random id, which the ticket carries as a special grant. Other servers refuse the ticket,
 * and so does the issuing server once that period has ended. This needs no clock and no list of
 * devices.
 *
 * A server's state is `connected`, an `island`, or `expired`: still cut off, with a replica too old
 * to decide on access. Both sides run this class. On a server, `enter` sets the state, and sends
 * the clients a *notice* with the island's id, or without an id when the island mode has ended. On
 * a client, `receive` takes those notices.
 */
import { equalBytes } from '../../core/bytes/bytes.ts'
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { cutoffGraceMs } from '../../core/limits.ts'
import { termsOf, type TicketTerms } from '../../core/members/ticket.ts'
import { islandGrantPrefix, type IslandMode } from '../../core/members/island.ts'
import { Machine, Timer } from '../machine/io.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { WireVersions } from '../wire/versions.ts'
import type { Gate, GateDependencies } from './gate.ts'

const islandGrantStart = encodeUtf8(islandGrantPrefix(''))
/**
 * An island repeats its notice to the clients, because one can be lost. A notice also expires,
 * because the notice of the island's end can be lost too.
 */
const noticeMs = { repeat: 5000, expire: 16_000 } as const

interface IslandsDependencies extends GateDependencies {
  readonly gate: Gate
  readonly wireVersions: WireVersions
  /** This peer's readers of list feeds. `review` lets each reconsider which owner it reads from. */
  readonly followers: { review(): void }
}

export class Islands extends Machine<IslandsDependencies> {
  #mode: IslandMode = { state: 'connected' }
  /** This peer if it is an island, or else the islands that this client is connected to. */
  readonly servers: Set<PeerId> = new Set()
  readonly #repeat = new Timer(this.io, () => this.#notifyAll())
  readonly #expiry = new Timer(this.io, () => {
    for (const server of this.servers) this.#setIsland(server, undefined)
  })

  get mode(): IslandMode {
    return this.#mode
  }

  /** True for a client's ticket that does not count at this peer now. */
  refuses(terms: TicketTerms): boolean {
    return this.#mode.state === 'expired' || isOfOtherIsland(terms, this.#mode.id)
  }

  enter(mode: IslandMode): void {
    const { gate, self } = this.dependencies
    this.#mode = mode
    this.#setIsland(self, mode.id)
    this.#notifyAll()
    // A client whose ticket no longer counts has a grace period to present a new ticket. An expired
    // server disconnects its clients at once.
    this.io.at(this.nowMs + (mode.state === 'expired' ? 0 : cutoffGraceMs), () => {
      for (const [client, { terms }] of gate.clients)
        if (this.refuses(terms)) gate.disconnect(client)
    })
  }

  connected(peer: PeerId): void {
    if (this.#mode.state === 'island' && this.dependencies.gate.clients.has(peer))
      this.#notify(peer)
  }

  disconnected(peer: PeerId): void {
    this.servers.delete(peer)
  }

  /** Takes a server's notice about its island mode. `from` must be a member. */
  receive(from: PeerId, { island }: MessageOf<'island'>): void {
    const terms = termsOf(this.dependencies.membership.record?.ticket)
    if (terms?.role !== 'client') return
    this.#setIsland(from, island)
    if (island !== undefined) this.#expiry.after(noticeMs.expire)
    // Another island, or an earlier period of this one, has issued the client's ticket, so this
    // server will not accept it. The event `cut-off` says that the ticket has ended, and that the
    // client needs a new one. It is not about a lost connection.
    if (isOfOtherIsland(terms, island)) this.io.report({ type: 'cut-off', atMs: terms.issuedMs })
  }

  #setIsland(server: PeerId, id: string | undefined): void {
    if (id !== undefined && this.servers.has(server)) return
    if (id === undefined) this.servers.delete(server)
    else this.servers.add(server)
    this.dependencies.followers.review()
  }

  #notifyAll(): void {
    for (const client of this.dependencies.gate.clients.keys()) this.#notify(client)
    if (this.#mode.state === 'island') this.#repeat.after(noticeMs.repeat)
  }

  #notify(client: PeerId): void {
    // Only a connected peer has a negotiated wire version.
    if (this.dependencies.wireVersions.has(client))
      this.io.send(client, { type: 'island', island: this.#mode.id })
  }
}

/** True if an island has issued the ticket, and it is not the island with this id. */
function isOfOtherIsland({ grants }: TicketTerms, id: string | undefined): boolean {
  const named = grants.find(({ prefix }) =>
    islandGrantStart.every((byte, at) => prefix[at] === byte)
  )
  if (named === undefined) return false
  return id === undefined || !equalBytes(named.prefix, encodeUtf8(islandGrantPrefix(id)))
}
