/**
 * The types and helpers that the parts of forwarding share. A *client* is connected to one server,
 * its *gateway*, which forwards the client's messages to any other member. Each such message is
 * wrapped in an *envelope*.
 *
 * A peer has one of two *roles*. A client sends through its gateway. A member is the gateway of its
 * own clients, and also serves the clients of other gateways. `forwarding-network.ts` has the
 * overview, and passes sends and envelopes to the role.
 */
import type { Writer } from '../../../../dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../dynamo/core/identifiers.ts'
import { borrowWriter, finishBorrowed } from '../../../../dynamo/core/bytes/scratch.ts'
import type { Clock } from '../../../../dynamo/ports/clock.ts'
import type {
  Admission,
  Lane,
  NetworkHandlers,
  WantedPeer
} from '../../../../dynamo/ports/network.ts'
import type { Random } from '../../../../dynamo/ports/random.ts'
import type { RingPeer } from '../../../../dynamo/protocol/ring-peer.ts'
import { writeEnvelope, type Envelope } from '../../../../dynamo/protocol/wire/envelope.ts'
import type { JoiningNetwork } from '../../runtime/platform.ts'

export interface PeerHandlers extends NetworkHandlers {
  /** Like `admit`, for a *hello* (a peer's first message) that a gateway has forwarded. */
  admitForwarded(peer: PeerId, hello: Uint8Array): Admission
  /** Returns this peer's own hello, which answers the forwarded hello of `client`. */
  helloForwarded(client: PeerId): Uint8Array
  /** Reports a sign of life from this member, for traffic that never reaches the protocol. */
  heard(peer: PeerId): void
  /**
   * Runs `step` as a step of the protocol. Forwarding changes the protocol's state only inside such
   * a step, as when it reports a missed reply, or the gateways that are reachable.
   */
  step(step: () => void): void
}

export interface ForwardingDependencies {
  /** The real network. */
  readonly network: JoiningNetwork
  /** The peers to which this peer has a connection on the real network. */
  readonly direct: ReadonlySet<PeerId>
  readonly handlers: PeerHandlers
  readonly ringPeer: RingPeer
  readonly clock: Clock
  readonly random: Random
}

/**
 * The calls and events of the network that a role handles itself, so that they also work for peers
 * without a direct connection.
 */
export interface ForwardingRole {
  readonly handlers: Pick<
    NetworkHandlers,
    'connected' | 'disconnected' | 'partMoved' | 'unreachable'
  >
  received(from: PeerId, lane: Lane, envelope: Envelope): void
  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean
  disconnect(peer: PeerId): void
  want?(peers: readonly WantedPeer[]): void
  reachabilityChanged?(peer: PeerId, isReachable: boolean): void
  /**
   * Helps to report why the server `target` is unreachable. A client dials only a few servers at a
   * time, so `target` may have no dial error of its own. This then returns the server that was
   * dialled last, whose error is reported instead.
   */
  standIn?(target: string): string
  stop?(): void
}

export const noBytes: Uint8Array = new Uint8Array(0)

/** Sends only on an open connection: an envelope is never worth a dial. */
export function post(
  { network, direct }: ForwardingDependencies,
  to: PeerId,
  lane: Lane,
  envelope: Envelope
): boolean {
  return direct.has(to) && network.send(to, lane, out => writeEnvelope(out, envelope))
}

export function encoded(encode: (out: Writer) => void): Uint8Array {
  const out = borrowWriter()
  encode(out)
  return finishBorrowed(out)
}
