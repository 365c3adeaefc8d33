/**
 * Messages between peers. The port promises less than any real network: a message may be lost,
 * duplicated or reordered, never altered. So the same protocol code handles real and simulated
 * faults.
 *
 * A restarted peer has forgotten which messages it has seen, so it cannot detect duplicates. The
 * port therefore guarantees that a message sent to one run of a peer never reaches the next run.
 * That holds because messages travel on connections, and a connection ends when the process at
 * either end does.
 *
 * A *hello* is the first message on a connection, by which each end decides whether to *admit* the
 * other. A *wanted* peer is kept connected, and a *distant* peer is dialled only on demand.
 */
import type { Writer } from '../core/bytes/codec.ts'
import type { PeerId } from '../core/identifiers.ts'
import type { Identity } from './identity.ts'

/** Classes of traffic, each on a stream of its own: bulk transfer never delays requests. */
export type Lane = 'request' | 'bulk'

/** How a peer is connected at the moment. */
export interface ConnectionInfo {
  readonly peer: PeerId
  readonly transport: 'tcp' | 'websocket' | 'webrtc' | 'webrtc-direct' | 'memory' | 'other'
  /** True while the connection goes through a relay. */
  readonly relayed: boolean
  /** Address of the other end in text form. */
  readonly address: string
}

/**
 * A STUN or TURN server, as `RTCPeerConnection` takes it. TURN needs `username` and `credential`.
 */
export interface IceServer {
  /** For example `stun:edge.example` or `turn:edge.example:3478?transport=tcp`. */
  readonly urls: string | readonly string[]
  readonly username?: string
  readonly credential?: string
}

/**
 * Why a peer is not reached, or not directly. `docs/reference/errors.md` explains each reason.
 */
export interface Obstacle {
  readonly reason:
    | 'offline'
    | 'refused'
    | 'no-answer'
    | 'no-upgrade'
    | 'wrong-path'
    | 'bad-certificate'
    | 'no-relay'
    | 'not-https'
    | 'not-dialable'
    | 'no-webrtc'
    | 'no-stun'
    | 'udp-blocked'
    | 'no-path'
    | 'turn-failed'
    | 'turn'
  /** The same in plain sentences. */
  readonly message: string
}

/**
 * What tells the peers of one cluster from all others on a LAN. They announce themselves by mDNS
 * under names that are derived from these fields.
 */
export interface LanCluster {
  readonly cluster: string
  /**
   * One key pair for each of the cluster's secrets, derived from that secret. A secret is the
   * password that the members share, and there are several while one replaces another.
   */
  readonly clusterKeys: readonly Identity[]
  /** The ids of the keys that may sign the cluster's tickets. */
  readonly authorities: readonly PeerId[]
}

/** The connection to one relay of the option `relays`. */
export interface RelayStatus {
  readonly url: string
  /** True while other peers can find this peer there. */
  readonly connected: boolean
  /** Why it is not connected. It is `undefined` until the first attempt has failed. */
  readonly obstacle: Obstacle | undefined
}

/** Answer to another peer's hello: admitted, or refused with a reason. */
export type Admission =
  | { readonly admit: true }
  | { readonly admit: false; readonly code: string; readonly message: string }

/** Why a handshake was refused. */
export interface Refusal {
  readonly code: string
  readonly message: string
  /** Who refused. */
  readonly by: 'self' | 'other'
  /** True for an inbound connection, false for an outbound one. */
  readonly isGuest: boolean
}

/** The callbacks by which the network calls its peer. Only `frame` may throw. */
export interface NetworkHandlers {
  /**
   * Returns this peer's hello, which is opaque to the network. The end that has dialled sends its
   * hello first, and calls this without an argument. The listening end replies once it has admitted
   * the dialler, whose id it passes as `admitted`.
   */
  hello(admitted?: PeerId): Uint8Array
  /**
   * Checks another peer's hello. No other message from that peer is delivered until it is admitted.
   */
  admit(peer: PeerId, hello: Uint8Array): Admission
  /**
   * A frame arrived. `frame` is a view that is valid during the call only. Throwing marks the frame
   * malformed and resets the stream.
   */
  frame(peer: PeerId, lane: Lane, frame: Uint8Array): void
  /**
   * Part of a large message was received from or delivered to a peer, so the connection is slow but
   * alive. Called at most a few times a second during the transfer.
   */
  partMoved(peer: PeerId): void
  /** A peer was admitted on both sides and can be sent to. */
  connected(peer: PeerId): void
  /** The last connection to an admitted peer ended. */
  disconnected(peer: PeerId): void
  /** This peer refused another or was refused by it. */
  refused(peer: PeerId | undefined, refusal: Refusal): void
  /** Another process has shown this peer's key while this one was running. */
  duplicated?(): void
  /** A gossip message arrived. The answer decides whether it is passed on. */
  gossip(peer: PeerId, bytes: Uint8Array): 'accept' | 'ignore' | 'reject'
  /**
   * Addresses of a peer that is dialled only when something is sent to it; `undefined` for all
   * others, wanted ones included.
   */
  distant(peer: PeerId): readonly string[] | undefined
  /**
   * The addresses of `peer` if it is another durable member, which is also called an *edge* server.
   * For anybody else the list is empty.
   * @default none
   */
  edgeAddresses?(peer: PeerId): readonly string[]
  /**
   * The admitted peers that are clients. Their connections do not count towards the network's
   * `connectionsMax`, because the protocol limits them by `clientsMax`. A member may relay
   * connections to peers that cannot be dialled directly, but it does not do so for a client.
   * @default none
   */
  readonly clients?: { has(peer: PeerId): boolean }
  /** True if this peer is a client itself. It then needs no gossip. @default false */
  readonly isClient?: boolean
  /**
   * True while this peer is a client with nothing to send. When many clients reconnect to a server
   * at once, such a client waits longer, so that those with unsent writes get in first.
   * @default false
   */
  canWait?(): boolean
  /** A distant peer could not be dialled. Messages queued for it are lost. */
  unreachable(peer: PeerId): void
  /** This peer's own addresses changed. */
  addresses(addresses: readonly string[]): void
}

/**
 * A peer to be connected to, with the addresses under which it was last known (multiaddr texts; may
 * lack the peer id part).
 */
export interface WantedPeer {
  readonly peer: PeerId
  readonly addresses: readonly string[]
}

export interface Network {
  readonly peerId: PeerId
  /**
   * Starts listening and dialling. An unreachable relay or `join` address does not fail the start:
   * the network starts degraded.
   */
  start(handlers: NetworkHandlers): Promise<void>
  /**
   * Tells the connected peers that this one is going, closes the connections and stops. Stopping
   * twice is fine.
   */
  stop(): Promise<void>
  /**
   * Queues one message; `encode` is called at once and writes it into the outgoing batch. A distant
   * peer without a connection is dialled for it. Returns false when the peer is not connected and
   * not distant, or its queue is full: the message is lost, as the port allows.
   */
  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean
  /** Spreads `bytes` to the cluster by gossip, best effort. They arrive at the handler `gossip`. */
  publish(bytes: Uint8Array): void
  /**
   * Replaces the set of peers to stay connected to; redials them for ever. Connections to distant
   * peers may end when they are idle, or at the connection limit.
   */
  want(peers: readonly WantedPeer[]): void
  /** Closes the connections to a peer. The next one needs a new hello. */
  disconnect(peer: PeerId): void
  /** Connections to admitted peers. */
  connections(): readonly ConnectionInfo[]
  /** Own addresses that others can dial, in text form with the peer id. */
  addresses(): readonly string[]
  /** Cuts (true) or restores (false) all traffic: what a demo page's "cut the network" does. */
  cut(isCut: boolean): void
  /**
   * Tells the connected peers that this one is going, as far as that can be sent synchronously. A
   * page calls it on `pagehide`.
   */
  goodbye(): void
}
