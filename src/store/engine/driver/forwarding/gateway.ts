/**
 * A *gateway* is the one server that a client is connected to (`forwarding-network.ts`). It passes
 * *envelopes*, which are wrapped messages, between its own clients and other members, and tells
 * each side when the other has gone.
 *
 * A *session* is a client's virtual connection to one member. An envelope of the kind `hello` opens
 * it, `frame` carries a message, and `closed` ends it. The session's number tells it from an
 * earlier one. An envelope's `peer` names the receiver on the way to the gateway, and the gateway
 * replaces it by the sender.
 */
import { isStoreError } from '../../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../../dynamo/core/identifiers.ts'
import type { Lane } from '../../../../dynamo/ports/network.ts'
import {
  isClientRequest,
  type ClientRequest
} from '../../../../dynamo/protocol/access/client-requests.ts'
import type { Envelope } from '../../../../dynamo/protocol/wire/envelope.ts'
import { readMessage, writeMessage } from '../../../../dynamo/protocol/wire/messages.ts'
import { refusalOf } from '../../../../dynamo/protocol/wire/refusals.ts'
import { encoded, noBytes, post, type ForwardingDependencies } from './role.ts'

export class Gateway {
  readonly #dependencies: ForwardingDependencies
  /** For each client, its session with each member. */
  readonly #sessions = new Map<PeerId, Map<PeerId, number>>()

  constructor(dependencies: ForwardingDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Passes a client's envelope on. The gateway does not check the client's grants. The receiving
   * member checks the ticket and the grants, as it does for a client that is connected to it
   * directly.
   */
  fromClient(client: PeerId, envelope: Envelope): void {
    const { ringPeer, direct } = this.#dependencies
    const { peer: member, kind, session } = envelope
    const sessions = this.#sessions.get(client) ?? new Map<PeerId, number>()
    const isConnectedMember = direct.has(member) && ringPeer.gate.members.has(member)
    if (!isConnectedMember) {
      // In a large cluster a server keeps no connection to *distant* members, and dials them on
      // demand. A ping starts that dial, so that the client's next attempt can succeed.
      if (ringPeer.neighbourhood.isDistant(member) && kind === 'hello')
        this.#dependencies.handlers.step(() => ringPeer.detector.ping(member))
      return kind === 'closed' ? undefined : this.#tellClientClosed(client, member, session)
    }
    if (!this.#isWithinQuota(client, envelope)) return
    if (kind === 'hello') this.#sessions.set(client, sessions.set(member, session))
    else if (kind === 'closed' && sessions.get(member) === session) sessions.delete(member)
    post(this.#dependencies, member, 'request', { ...envelope, peer: client, isForClient: false })
  }

  fromMember(member: PeerId, lane: Lane, envelope: Envelope): void {
    const { peer: client, kind, session } = envelope
    const sessions = this.#sessions.get(client)
    // The envelope is not of the client's current session with this member. A `closed` is still
    // passed on to the client. For anything else, the member is told that this session is over.
    if (sessions?.get(member) !== session) {
      if (kind === 'closed') this.#tellClientClosed(client, member, session)
      else this.#tellMemberClosed(member, client, session)
      return
    }
    if (kind === 'closed') sessions.delete(member)
    post(this.#dependencies, client, lane, { ...envelope, peer: member })
  }

  disconnected(peer: PeerId, wasClient: boolean): void {
    for (const [member, session] of this.#sessions.get(peer) ?? [])
      this.#tellMemberClosed(member, peer, session)
    this.#sessions.delete(peer)
    if (wasClient) return
    for (const [client, sessions] of this.#sessions) {
      const session = sessions.get(peer)
      if (session !== undefined) this.#tellClientClosed(client, peer, session)
      sessions.delete(peer)
    }
  }

  /**
   * False if the envelope exceeds the client's rate limits. Such a request is refused here, so that
   * it takes no bandwidth on the links between servers. Any other frame beyond the limits is
   * dropped.
   */
  #isWithinQuota(client: PeerId, envelope: Envelope): boolean {
    const { member } = this.#dependencies.ringPeer
    if (member === undefined) return false
    const { quotas, wireVersions } = member
    const request = requestIn(envelope)
    const nowMs = this.#dependencies.clock.monotonicMs()
    if (request === undefined) return quotas.takesControlFrame(client, nowMs, envelope.bytes.length)
    if (quotas.takes(client, request, nowMs, envelope.bytes.length)) return true
    const bytes = encoded(out =>
      writeMessage(out, refusalOf(request, 'overloaded'), wireVersions.with(client))
    )
    post(this.#dependencies, client, 'request', { ...envelope, isForClient: true, bytes })
    return false
  }

  #tellClientClosed(client: PeerId, member: PeerId, session: number): void {
    if (this.#dependencies.ringPeer.gate.clients.has(client))
      this.#postClosed(client, { peer: member, session, isForClient: true })
  }

  #tellMemberClosed(member: PeerId, client: PeerId, session: number): void {
    if (!this.#dependencies.ringPeer.gate.clients.has(member))
      this.#postClosed(member, { peer: client, session, isForClient: false })
  }

  #postClosed(to: PeerId, ended: Pick<Envelope, 'peer' | 'session' | 'isForClient'>): void {
    post(this.#dependencies, to, 'request', { kind: 'closed', ...ended, bytes: noBytes })
  }
}

/**
 * Returns the client's request in an envelope, if it has one. A frame that cannot be decoded here
 * is no error, because the member that gets it may run a later release and understand it.
 */
function requestIn({ kind, bytes }: Envelope): ClientRequest | undefined {
  try {
    const message = kind === 'frame' ? readMessage(bytes) : undefined
    return message !== undefined && isClientRequest(message) ? message : undefined
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}
