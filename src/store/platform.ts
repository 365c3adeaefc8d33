/** What a peer needs of the place it runs in. The entry points put one together from the adapters, the simulator and tests put together their own. */
import type { StoreError } from '../core/errors.ts'
import type { RequestId } from '../core/identifiers.ts'
import type { Clock } from '../ports/clock.ts'
import type { Identity, Verifier } from '../ports/identity.ts'
import type { Logger } from '../ports/logger.ts'
import type { Metrics } from '../ports/metrics.ts'
import type { Network } from '../ports/network.ts'
import type { Random } from '../ports/random.ts'
import type { Storage } from '../ports/storage.ts'
import type { Effect } from '../protocol/machine/effect.ts'
import type { RingPeerOptions } from '../protocol/ring-peer-options.ts'
import type { RingPeer } from '../protocol/ring-peer.ts'
import type { Message } from '../protocol/wire/messages.ts'

/** A network that can be given further addresses to join by. */
export interface JoiningNetwork extends Network {
  join(addresses: readonly string[]): void
}

export interface NetworkSettings {
  /** 32 secret bytes of this peer's key. */
  readonly seed: Uint8Array
  readonly cluster: string
  /** The cluster must not reach beyond this machine. */
  readonly isLocalOnly: boolean
  readonly listen: readonly string[]
  /** Where the last run on this storage was reached. */
  readonly earlier: readonly string[]
  readonly announce: readonly string[]
  readonly relay: boolean
  readonly join: readonly string[]
  readonly logger: Logger
  readonly metrics: Metrics
}

/** Defaults that differ between a server and a browser tab. */
export interface PlatformDefaults {
  readonly weight: number
  readonly durable: boolean
  readonly relay: boolean
  readonly listen: readonly string[]
  /** Where a cluster without a secret listens. */
  readonly listenLocally: readonly string[]
  readonly storageBytesMax: number | undefined
  /** Members that a connection is kept to. @default all */
  readonly neighboursMax?: number
  /** Bytes of values in one part of a record. @default `partBytesMaxDefault`; the simulator's are smaller, so that large records cost it nothing */
  readonly partBytesMax?: number
}

/**
 * Looks into the peers of a simulation: it watches what they do, ends them between any two effects, and lets them share the work that a thousand peers
 * in one process would each do for themselves.
 */
export interface Inspection extends Pick<RingPeerOptions, 'ringOf' | 'recordOf'> {
  readMessage(frame: Uint8Array): Message
  /** A peer is about to start. */
  starts(ringPeer: RingPeer): void
  /** Called before an effect is performed; `false` and it never happens. */
  performs(effect: Effect): boolean
  /** True for a write that its peer is not to show from memory: reads then tell what the replicas hold. */
  hides(request: RequestId): boolean
  /** Something inside the peer failed. */
  broke(error: StoreError): void
}

export interface Platform {
  readonly defaults: PlatformDefaults
  readonly clock: Clock
  readonly random: Random
  readonly verifier: Verifier
  identity(seed: Uint8Array): Identity
  storage(name: string, bytesMax: number | undefined): Storage
  network(settings: NetworkSettings): JoiningNetwork
  /** The key that follows from a cluster's secret. */
  clusterKey(secret: string, cluster: string): Promise<Identity>
  /** True for an address that leads to this machine and nowhere else, or to relays that are reached by one. */
  isLocal(address: string): boolean
  /** Why an address cannot be used, or `undefined` when it can. */
  checkAddress(address: string): string | undefined
  /** Calls `goodbye` when the platform is about to take the process away without asking; returns how to stop that. */
  onGoodbye(goodbye: () => void): () => void
  /** @default nobody looks */
  readonly inspection?: Inspection
}
