/** How a tab reaches the peer: calls by name, which may call back. The leader's link is direct; a follower's is a channel. */
import type { RingMember, RingOptions } from '../../core/ring/ring.ts'
import type { PeerStatus } from '../api/status.ts'
import type { SyncState } from '../api/sync.ts'
import type { MemberInfo } from '../api/members.ts'

/** The calling tab, as a call sees it. */
export interface Caller<Question = unknown, Answer = unknown> {
  readonly signal: AbortSignal | undefined
  /** Runs the caller's function in the caller's tab. */
  readonly back: (question: Question) => Promise<Answer>
}

/** What the synchronous calls of a peer answer from. */
export interface Mirror {
  readonly peerId: string
  readonly replicaId: string
  readonly status: PeerStatus
  readonly members: readonly MemberInfo[]
  readonly metrics: Readonly<Record<string, number>>
  readonly sync: SyncState
  /** The inputs of the ring function, which are far smaller than its result. */
  readonly rings: { readonly options: RingOptions; readonly next: readonly RingMember[]; readonly serving: readonly RingMember[] }
}

export interface Link {
  readonly mirror: Mirror
  /** May never settle if the leader goes away. */
  call(name: string, input: readonly unknown[], caller: Caller): Promise<unknown>
}

/** Silence is counted in ticks, not in time: when the whole browser sleeps, nobody is suspected. */
export const tickMs = 1000
