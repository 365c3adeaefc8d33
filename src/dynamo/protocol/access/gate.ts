/**
 * Authentication: decides who is let in, and holds the *ticket* of each connection, which is a
 * signed statement of a peer's role, grants and expiry. A peer without a valid ticket is
 * disconnected. What a client may then ask of a member is in `rights.ts`.
 *
 * A *revocation* shuts a peer out for good. A *cutoff* only ends a client's present ticket, so that
 * it must fetch a new one.
 *
 * Clients are in no membership view, and unknown to the failure detector. So they are never owners
 * or fallbacks, and their word about whether another peer is alive does not count. Being connected
 * to one does not advance the cluster time. Gossip does not spread a client's ticket either, so
 * only the peers that the client connects to know that ticket.
 *
 * A ticket's role is `replica` or `operator`, which are both members, or `client`. An *open*
 * cluster has no keys and no tickets, and lets everybody in. A *gateway* is a server that forwards
 * a client's messages to the other servers.
 */
import { equalBytes } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { clientsMax, forwardedClientsMax } from '../../core/limits.ts'
import type { MemberRecord, MemberVerifier } from '../../core/members/member-record.ts'
import { isGone } from '../../core/members/member-status.ts'
import {
  checkTicket,
  hasExpired,
  termsOf,
  type Admittance,
  type TicketTerms
} from '../../core/members/ticket.ts'
import type { UserLimit } from '../../core/members/user-limit.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { Greeting, Refusal } from '../membership/hello.ts'
import type { Membership } from '../membership/membership.ts'
import { ticketsOf } from '../wire/messages.ts'

/**
 * - `clockCheck`: the longest time between two checks for expired tickets. A timer until the expiry
 *   would not do, because the wall clock can jump.
 * - `renewal`: a peer's new ticket is ignored if its last one was checked less than this long ago.
 * - `repeats`: the delays after which this peer sends its own new ticket again.
 */
const gateMs = { clockCheck: 5000, renewal: 100, repeats: [500, 3000, 10_000] } as const

/**
 * On the wire, these refusals all have the code `ERR_NOT_ADMITTED`. The refused peer tells them apart
 * by their message texts, so a text cannot change without a new wire version.
 */
export const refusalMessages = {
  revoked: 'Not admitted: the peer was revoked.',
  cutOff: 'Not admitted: an operator has ended the ticket of the peer, which needs a new one.'
} as const

const notAdmitted = (message: string): Refusal => ({ code: 'ERR_NOT_ADMITTED', message })

interface Credentials {
  terms: TicketTerms
  ticket: Uint8Array
  checkedAtMs: number
}

export interface GateOptions {
  readonly configuration: Admittance
  readonly verifier: MemberVerifier
  /** True if this peer runs in the role `client`. @default false */
  readonly isClient?: boolean
  readonly userLimit?: UserLimit
}

export interface GateDependencies {
  readonly io: Io
  readonly self: PeerId
  readonly membership: Membership
  readonly revocations: { has(peer: PeerId): boolean }
  readonly cutoffs: { ends(peer: PeerId, terms: TicketTerms): boolean }
}

export class Gate extends Machine<GateDependencies> {
  readonly isClient: boolean
  /** An open cluster has no tickets. */
  readonly isOpen: boolean
  /** Connected replicas and operators. */
  readonly members: Map<PeerId, Credentials> = new Map()
  readonly clients: Map<PeerId, Credentials> = new Map()
  /** Those of the clients that come through a gateway. */
  readonly forwarded: Set<PeerId> = new Set()
  readonly #options: GateOptions
  readonly #expiry = new Timer(this.io, () => {
    for (const [peer, { terms }] of [...this.members, ...this.clients])
      this.#watchExpiry(peer, terms)
  })

  constructor(dependencies: GateDependencies, options: GateOptions) {
    super(dependencies)
    this.#options = options
    this.isClient = options.isClient ?? false
    this.isOpen = (options.configuration.keys ?? []).length === 0
  }

  /** Returns why a peer with a valid hello is not let in, or `undefined` if it is. */
  refusal(
    peer: PeerId,
    { member: { ticket } }: Greeting,
    wallMs: number,
    isForwarded = false
  ): Refusal | undefined {
    if (isForwarded && (this.isOpen || termsOf(ticket)?.role !== 'client'))
      return notAdmitted('Not admitted: only clients come through a gateway.')
    if (this.isOpen) return undefined
    if (this.dependencies.revocations.has(peer)) return notAdmitted(refusalMessages.revoked)
    const terms = termsOf(ticket)
    if (terms === undefined || hasExpired(terms, wallMs))
      return notAdmitted('Not admitted: the ticket of the peer has expired.')
    return terms.role === 'client' ? this.#refusalOfClient(peer, terms, isForwarded) : undefined
  }

  /** Makes the checks that only a client must pass: its cutoff, and the limits on connections. */
  #refusalOfClient(peer: PeerId, terms: TicketTerms, isForwarded: boolean): Refusal | undefined {
    if (this.dependencies.cutoffs.ends(peer, terms))
      return { code: 'ERR_NOT_ADMITTED', message: refusalMessages.cutOff, reason: 'cut off' }
    if (this.isClient) return notAdmitted('Not admitted: clients do not connect to each other.')
    if (this.#exceedsUserLimit(peer, terms))
      return {
        code: 'ERR_OVERLOADED',
        message:
          "Too many devices of this user are connected; close one, or raise the session's devicesMax."
      }
    const served = isForwarded ? this.forwarded.size : this.clients.size - this.forwarded.size
    const most = isForwarded ? forwardedClientsMax : clientsMax
    if (served < most || this.clients.has(peer)) return undefined
    return {
      code: 'ERR_OVERLOADED',
      message: `The peer serves ${most} clients already; try again later.`
    }
  }

  /** Registers a new connection by the ticket in its hello. Returns true if it is to a member. */
  connected(peer: PeerId, greeting: Greeting | undefined): boolean {
    if (this.isOpen) return true
    this.disconnected(peer)
    const ticket = greeting?.member.ticket
    const terms = termsOf(ticket)
    const { revocations, cutoffs } = this.dependencies
    if (
      ticket === undefined ||
      terms === undefined ||
      revocations.has(peer) ||
      cutoffs.ends(peer, terms) ||
      // Concurrent handshakes of one user may all have passed `refusal`, so this is checked again.
      this.#exceedsUserLimit(peer, terms)
    )
      this.disconnect(peer)
    else {
      const byPeer = terms.role === 'client' ? this.clients : this.members
      byPeer.set(peer, { terms, ticket, checkedAtMs: Number.NEGATIVE_INFINITY })
      this.#watchExpiry(peer, terms)
    }
    return this.members.has(peer)
  }

  disconnected(peer: PeerId): void {
    this.members.delete(peer)
    this.clients.delete(peer)
  }

  disconnect(peer: PeerId): void {
    this.disconnected(peer)
    this.io.emit({ kind: 'disconnect', peer })
  }

  /**
   * True for a replica or operator with a valid ticket, and for this peer. Any other gets no more
   * trust than a client.
   */
  isMember(peer: PeerId): boolean {
    if (this.isOpen || peer === this.dependencies.self) return true
    const credentials = this.members.get(peer)
    return credentials !== undefined && !hasExpired(credentials.terms, this.io.now.wallMs)
  }

  /**
   * Returns true if the ticket is an operator's. A cluster has an *authority* if only an operator
   * holds the keys that sign tickets. Without an authority, every member counts as an operator.
   */
  isOperator(ticket: Uint8Array | undefined): boolean {
    return this.#options.configuration.hasAuthority !== true || termsOf(ticket)?.role === 'operator'
  }

  /**
   * Decides whether a member record, whose signature has been checked, may enter the view. A
   * revoked peer can only be recorded as gone. Only an operator may evict a durable member.
   *
   * A member accepts any record about itself, even one that says it is evicted, so that it can
   * refute that record with a newer one. A client is in no view, and accepts none about itself.
   */
  accepts(record: MemberRecord): boolean {
    const { self, revocations, membership } = this.dependencies
    if (record.peerId === self) return !this.isClient
    if (revocations.has(record.peerId)) return isGone(record.status)
    if (record.status !== 'evicted' || this.isOperator(record.ticket)) return true
    // Any member may evict a peer that is not durable. An evictor could falsely call a server not
    // durable, so the peer's record in the view here must not say otherwise.
    return !record.durable && membership.view.get(record.peerId)?.durable !== true
  }

  /** Shows this peer's new ticket on its open connections. */
  present(ticket: Uint8Array): void {
    this.dependencies.membership.setTicket(ticket)
    const show = (): void => {
      // A repeat is skipped if a still newer ticket has replaced this one.
      if (this.dependencies.membership.record?.ticket !== ticket) return
      for (const peer of [...this.members.keys(), ...this.clients.keys()])
        this.io.send(peer, ticketsOf({ ticket }))
    }
    show()
    for (const ms of gateMs.repeats) this.io.at(this.nowMs + ms, show)
  }

  /** Takes another peer's new ticket. Throws if it is not valid. */
  renewed(peer: PeerId, ticket: Uint8Array): void {
    const credentials = this.members.get(peer) ?? this.clients.get(peer)
    if (credentials === undefined || ticket.length === 0 || equalBytes(ticket, credentials.ticket))
      return
    if (this.nowMs - credentials.checkedAtMs < gateMs.renewal) return
    credentials.checkedAtMs = this.nowMs
    const { configuration, verifier } = this.#options
    // `checkTicket` skips the check of the ticket's dates if it gets the time 0. A client passes 0,
    // so that this check does not depend on the clock of a user's device.
    const terms = checkTicket(
      ticket,
      peer,
      configuration,
      verifier,
      this.isClient ? 0 : this.io.now.wallMs
    )
    // A client cannot become a member on an open connection, nor a member a client.
    if ((terms.role === 'client') !== this.clients.has(peer)) return this.disconnect(peer)
    // A ticket that a cutoff has ended is ignored, and the connection keeps its present one.
    if (this.dependencies.cutoffs.ends(peer, terms)) return
    // The new ticket may be that of another user.
    if (this.#exceedsUserLimit(peer, terms)) return this.disconnect(peer)
    credentials.terms = terms
    credentials.ticket = ticket.slice()
    this.#watchExpiry(peer, terms)
  }

  #exceedsUserLimit(peer: PeerId, terms: TicketTerms): boolean {
    const { userOf, connectionsMax = Infinity } = this.#options.userLimit ?? {}
    const user = userOf?.(terms)
    if (user === undefined) return false
    let others = 0
    for (const [client, credentials] of this.clients)
      if (client !== peer && userOf?.(credentials.terms) === user) others += 1
    return others >= connectionsMax
  }

  /** Disconnects a peer whose ticket has expired, or else schedules the next check. */
  #watchExpiry(peer: PeerId, terms: TicketTerms): void {
    const { wallMs } = this.io.now
    if (hasExpired(terms, wallMs)) this.disconnect(peer)
    else if (terms.expiresMs > 0)
      this.#expiry.by(this.nowMs + Math.min(terms.expiresMs + 1 - wallMs, gateMs.clockCheck))
  }
}
