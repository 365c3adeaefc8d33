/**
 * The RPC interface by which a tab calls the peer. Of the tabs that share a database, one is the
 * *leader* and runs the peer, and the others are *followers*.
 *
 * A *route* is a tab's connection to one leader, so a tab gets a new route whenever the leader
 * changes. A follower's route goes over a BroadcastChannel. A call names its procedure by a string,
 * and the leader may call back while the call is open, for example with the items of a watch.
 */
import type { RingMember, RingOptions } from '../../../dynamo/core/ring/ring.ts'
import type { PeerStatus } from '../../api/status.ts'
import type { SyncState } from '../../api/sync.ts'
import type { MemberInfo } from '../../api/members.ts'
import type { CallName } from '../service/call-table.ts'
import type { AskedCaller } from '../service/service.ts'

/** A copy of the state of the running peer, from which a tab answers synchronous calls. */
export interface PeerStateCopy {
  readonly peerId: string
  /** The peer ids that this storage had before its present one (`engine/disk/former-ids.ts`). */
  readonly formerIds: readonly string[]
  readonly replicaId: string
  readonly status: PeerStatus
  readonly members: readonly MemberInfo[]
  readonly metrics: Readonly<Record<string, number>>
  /**
   * The `sync()` state of the whole peer. Until a leader has sent the states of single keys and
   * lists, a tab answers with this state for them too (`followed-sync.ts`).
   */
  readonly sync: SyncState
  /** True while the outbox has a write that the owners have refused. */
  readonly hasRefused: boolean
  /** How far this peer's wall clock is ahead of the servers' clocks. */
  readonly clockLeadMs: number
  /** What a tab needs to compute the rings itself. That is far smaller than the rings. */
  readonly rings: {
    readonly options: RingOptions
    readonly next: readonly RingMember[]
    readonly serving: readonly RingMember[]
  }
}

export interface Route {
  readonly stateCopy: PeerStateCopy
  /**
   * Calls a procedure at the leader. One that streams, such as a watch, passes each item to
   * `caller.back`. The promise may never settle if the leader goes away.
   */
  call(name: CallName, input: readonly unknown[], caller: AskedCaller): Promise<unknown>
}

/**
 * The interval of a tab's timer. Tabs measure each other's silence by counting these ticks, and not
 * by the clock. So when a laptop sleeps for an hour, no tab takes another for hung afterwards.
 */
export const tickMs = 1000
