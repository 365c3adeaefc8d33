/**
 * Authorisation of the peers that `gate.ts` has authenticated. Another member may do everything. A
 * client may send only the messages that `wire/messages.ts` opens to `anyone`, and only for the
 * keys that its ticket grants.
 *
 * A *ticket* is a client's signed access token. Its *terms* have its expiry, its limits, and its
 * *grants*, which are permissions on key prefixes.
 */
import type { PeerId } from '../../core/identifiers.ts'
import {
  grantsKey,
  grantsList,
  hasLabels,
  itemsMaxOf,
  type Grant,
  type Right
} from '../../core/members/grants.ts'
import { grantsRoom } from '../../core/members/room-grants.ts'
import { hasExpired, limitsOf, type TicketTerms } from '../../core/members/ticket.ts'
import type { WriteCheck } from '../../core/write-check.ts'
import { Machine, type Io } from '../machine/io.ts'
import type { Membership } from '../membership/membership.ts'
import {
  isForAnyone,
  type ClientMessage,
  type KeyCopy,
  type Message,
  type MessageOf
} from '../wire/messages.ts'
import { refusalOf } from '../wire/refusals.ts'
import { isGranted, isOwnWrite, type ClientRequest } from './client-requests.ts'
import type { Gate } from './gate.ts'
import type { Quotas } from './quotas.ts'
import { toHex } from '../../core/bytes/bytes.ts'
import { branchDigestBytes } from '../../core/members/view-branches.ts'
import { answerSummary, summaryOf, viewDigest } from '../membership/view-exchange.ts'

interface RightsDependencies {
  readonly io: Io
  readonly gate: Gate
  readonly quotas: Quotas
  readonly membership: Membership
  readonly writeCheck: WriteCheck
  readonly backupFlushes: { answer(from: PeerId, question: MessageOf<'flush-backup'>): void }
  readonly recognition: { answer(from: PeerId, question: MessageOf<'recognise'>): void }
  readonly clocks: { tell(peer: PeerId, askedMs: number): void }
  readonly absence: { pinged(from: PeerId, ping: MessageOf<'ping'>): void }
}

export class Rights extends Machine<RightsDependencies> {
  /** Takes a message of a peer that is no member. Returns it if it is a request to be served. */
  fromClient(from: PeerId, message: Message): ClientMessage | undefined {
    if (this.#termsOfClient(from) === undefined) this.dependencies.gate.disconnect(from)
    else if (isForAnyone(message)) return this.#authorise(from, message)
    this.io.count('refused.ERR_FORBIDDEN')
    return undefined
  }

  /**
   * Returns true if the peer may read the key. It is asked before each notification of a watcher,
   * because a watch's lease may outlive the ticket that it was taken under.
   */
  mayRead(peer: PeerId, key: Uint8Array): boolean {
    return this.dependencies.gate.isMember(peer) || grantsKey(this.#grantsOf(peer), 'read', key)
  }

  /** Like `mayRead`, for all items of a list. */
  mayList(peer: PeerId, prefix: Uint8Array): boolean {
    return this.dependencies.gate.isMember(peer) || grantsList(this.#grantsOf(peer), prefix)
  }

  /** In a presence channel, seeing the participants needs `read`, and being seen needs `write`. */
  mayVisit(peer: PeerId, right: Right, room: Uint8Array): boolean {
    return this.dependencies.gate.isMember(peer) || grantsRoom(this.#grantsOf(peer), right, room)
  }

  /**
   * Returns true if the peer may hand this copy off. A *handoff* merges a finished record, without
   * the checks of a put. A client could thus forge another user's write, or bypass the
   * application's validator. So it may hand off only its own writes, and none at all if there is a
   * validator. Devices send their writes as puts anyway.
   *
   * This server may lack the validator, although the application has one. The client's ticket then
   * shows it: its grants have *labels*, which give the user's name and roles to a validator.
   */
  mayHandOff(peer: PeerId, entry: KeyCopy): boolean {
    if (this.dependencies.gate.isMember(peer)) return true
    const grants = this.#grantsOf(peer)
    if (this.dependencies.writeCheck.validator !== undefined || hasLabels(grants)) return false
    return isOwnWrite(peer, grants, entry)
  }

  /** The item limit of the list in which this peer writes an item, if it has one. */
  itemsMax(peer: PeerId, key: Uint8Array): number | undefined {
    const grants = this.dependencies.gate.clients.get(peer)?.terms.grants
    return grants && itemsMaxOf(grants, key)
  }

  /**
   * How many leases on keys a peer may hold here, and how many on lists. A *lease* is the
   * subscription behind a watch, and may stay until it expires after that watch has ended. So a
   * client may have twice as many leases as its ticket allows watches.
   */
  leasesMax(peer: PeerId): number {
    const terms = this.dependencies.gate.clients.get(peer)?.terms
    return terms === undefined ? Number.POSITIVE_INFINITY : 2 * limitsOf(terms).watches
  }

  /**
   * Answers a client's control messages, and checks its requests against its quotas and grants. A
   * client may ask for the cluster time and the members, but its own claims about them are ignored.
   */
  #authorise(from: PeerId, message: ClientMessage): ClientMessage | undefined {
    const { gate, absence, recognition, backupFlushes, clocks } = this.dependencies
    switch (message.type) {
      case 'stray-put':
        // The client warns that a late duplicate of one of its puts may still arrive, so that this
        // peer remembers the request. The warning gets no reply, not even a refusal.
        return grantsKey(this.#grantsOf(from), 'write', message.key) ? message : undefined
      case 'tickets':
        gate.renewed(from, message.ticket)
        break
      case 'ping':
        // The ping is answered without the client's claims about the time and about absent members.
        absence.pinged(from, { ...message, timeMs: 0, missed: [] })
        break
      case 'view-summary':
      case 'view-records':
        this.#answerView(from, message)
        break
      case 'recognise':
        recognition.answer(from, message)
        break
      case 'flush-backup':
        backupFlushes.answer(from, message)
        break
      case 'clock':
        clocks.tell(from, message.askedMs)
        break
      default:
        return this.#authoriseRequest(from, message)
    }
    return undefined
  }

  /** Returns the request if it is within the client's quotas and grants, and otherwise refuses it. */
  #authoriseRequest(from: PeerId, request: ClientRequest): ClientRequest | undefined {
    if (!this.dependencies.quotas.takes(from, request, this.nowMs)) {
      this.io.count('refused.ERR_OVERLOADED')
      this.io.send(from, refusalOf(request, 'overloaded'))
      return undefined
    }
    if (isGranted(this.#grantsOf(from), request)) return request
    this.io.count('refused.ERR_FORBIDDEN')
    this.io.send(from, refusalOf(request, 'forbidden'))
    return undefined
  }

  /**
   * Sends a client the member records that its view of the cluster lacks. Unlike an exchange
   * between members, this takes nothing from the client into this peer's view.
   */
  #answerView(client: PeerId, message: MessageOf<'view-summary' | 'view-records'>): void {
    const { membership } = this.dependencies
    const view = membership.shared
    if (message.type === 'view-records')
      membership.sendRecords(client, [...new Set(message.wanted)])
    // A summary has one digest for each branch of the view. Several digests continue an exchange. A
    // single one, of the whole view, opens it (the last case). The reply to that is the same digest
    // if the views are equal, and otherwise a summary by branches.
    else if (message.branches.length !== branchDigestBytes)
      this.io.send(client, answerSummary(view, message))
    else
      this.io.send(
        client,
        toHex(message.branches) === view.digest ? viewDigest(view) : summaryOf(view)
      )
  }

  #grantsOf(client: PeerId): readonly Grant[] {
    return this.#termsOfClient(client)?.grants ?? []
  }

  #termsOfClient(peer: PeerId): TicketTerms | undefined {
    const terms = this.dependencies.gate.clients.get(peer)?.terms
    return terms === undefined || hasExpired(terms, this.io.now.wallMs) ? undefined : terms
  }
}
