/** The public types for members and membership changes. */
import type { RingChange } from '../../dynamo/core/ring/change-plan.ts'
import type { ConnectionInfo } from '../../dynamo/ports/network.ts'

export type MemberStatus = 'joining' | 'up' | 'leaving' | 'left' | 'evicted'

export interface MemberInfo {
  readonly peerId: string
  readonly self: boolean
  readonly status: MemberStatus
  /** This peer's current view of the member. */
  readonly reachability: 'self' | 'reachable' | 'suspect' | 'unknown'
  readonly weight: number
  readonly durable: boolean
  readonly zone: string | undefined
  /**
   * The id of its storage. The member takes a new one if it finds that the storage was emptied,
   * damaged or rolled back. A copy of the storage begins with the id of the original.
   */
  readonly replicaId: string
  /** A counter that rises when the member comes back, for example after an eviction. */
  readonly incarnation: number
  readonly addresses: readonly string[]
  readonly connection: ConnectionInfo | undefined
  /** Partitions it owns in the current ring. */
  readonly partitionsOwned: number
}

export interface EvictOptions {
  /** Evict the member even if it is reachable. A live member rejoins at once. @default false */
  readonly force?: boolean
  /** Ends the wait early. */
  readonly signal?: AbortSignal | undefined
}

export interface EvictResult {
  /** The member's full peer id. */
  readonly peerId: string
  /** False when it had left or was evicted before; then nothing was done. */
  readonly changed: boolean
}

/** A peer that does not exist yet. */
export interface NewMember {
  /**
   * Its peer id, if known. The id decides which partitions it gets, but hardly how many.
   * @default a made-up one
   */
  readonly peerId?: string
  /** @default 4 */
  readonly weight?: number
  /** @default true */
  readonly durable?: boolean
  readonly zone?: string
}

/** A member that restarts with another weight or zone. What is left out stays as it is. */
export interface MemberUpdate {
  readonly peer: string
  readonly weight?: number
  readonly zone?: string
}

/** Membership changes, applied together. Members are named as in {@link Peer.evict}. */
export interface MembershipChange {
  readonly join?: readonly NewMember[]
  readonly leave?: readonly string[]
  readonly evict?: readonly string[]
  readonly update?: readonly MemberUpdate[]
}

/** What would move, as far as this peer can tell. */
export interface MoveSize {
  readonly keys: number
  readonly bytes: number
  /**
   * True when this peer owns everything that moves, and has counted it. Otherwise the number is
   * extrapolated from its own partitions.
   */
  readonly keysAreExact: boolean
}

/** What a change of the members would do: see `peer.planChange`. */
export interface ChangePlan extends RingChange {
  /** Peer ids that would join, those that were made up included. */
  readonly joining: readonly string[]
  /** The full peer ids of the members that would leave. */
  readonly leaving: readonly string[]
  /** The full peer ids of the members that would be evicted. */
  readonly evicted: readonly string[]
  /** Members that would get another weight or zone, if the change names any. */
  readonly updated?: readonly string[]
  /**
   * Size of all copies that move. Bytes are estimated from this peer's mean size per key.
   * `undefined` on a peer that stores nothing.
   */
  readonly size: MoveSize | undefined
  /** Problems that the change would introduce, in plain sentences. */
  readonly warnings: readonly string[]
}
