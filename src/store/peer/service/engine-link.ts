/**
 * An `EngineLink` is the channel from the public `Peer` (`../peer.ts`) to the running peer, its
 * *engine*. That is a direct call (`direct-link.ts`), or a call of whichever tab leads
 * (`../tabs/tab-link.ts`). It has nothing to do with a group's invite link.
 */
import type { Ring } from '../../../dynamo/core/ring/ring.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { MemberInfo } from '../../api/members.ts'
import type { PeerOptions } from '../../api/options.ts'
import type { Peer } from '../../api/peer.ts'
import type { PeerStatus } from '../../api/status.ts'
import type { RefusedWrite, SyncState } from '../../api/sync.ts'
import type { PlanDependencies } from '../../engine/cluster/change-plan.ts'
import type { PeerEventEmitter } from '../../engine/driver/peer-events.ts'
import type { CheckedScope } from '../../engine/input/call-input.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import type { Live } from '../../support/live.ts'
import type { Stopped } from '../../engine/runtime/stop-reason.ts'
import type { AnswerOf, CallerOf, CallName, InputOf } from './call-table.ts'
import type { LastDelivery } from './last-delivery.ts'
import type { GroupState } from '../../api/group.ts'

/**
 * Moves a peer that tabs share to its group's new *invite* link. The leader tab stops the engine of
 * the old invite, and starts another for the new one.
 */
export interface Relinking {
  /**
   * Keeps this tab's `Peer` running, with the options of the new invite. Its unanswered calls are
   * sent again to the new engine.
   */
  follow(options: PeerOptions): void
  /**
   * The alternative to `follow`, for a tab that is about to stop its `Peer` because of the new
   * invite. The calls that are still open are answered under the new invite. Unlike `follow`, this
   * leaves the `EngineLink`'s `options` as the app has seen them, and calls no listeners.
   */
  finishUnder(options: PeerOptions): void
  /** `follow` calls each of these listeners before it returns. */
  readonly listeners: Set<() => void>
}

export interface EngineLink {
  readonly options: CheckedPeerOptions
  readonly clock: Clock
  readonly random: Random
  /** The application's listeners. */
  readonly events: PeerEventEmitter
  readonly stopped: Stopped

  /** Makes `peer` the target of the events. */
  attach(peer: Peer): void
  /** Throws if the engine takes no calls. */
  mustRun(): void
  call<Name extends CallName>(
    name: Name,
    caller: CallerOf<Name>,
    ...input: InputOf<Name>
  ): AnswerOf<Name>
  /** Makes sure that the events of this name reach `events`. */
  listen(name: string): void
  sync(scope: CheckedScope): Live<SyncState>
  refused(): Live<readonly RefusedWrite[]>
  /**
   * The state for `peer.group()`. A follower tab gets `undefined`, and must use `call('group')`.
   */
  group(): GroupState | undefined
  stop(): Promise<void>
  /** Only a script, or a peer in memory, must deliver its writes before it stops. */
  readonly lastDelivery?: LastDelivery | undefined
  /** Only a peer that tabs share can go on under its group's new invite link. */
  readonly relinking?: Relinking

  // The properties and methods below are synchronous. In a follower tab their answers may be a
  // second old.
  readonly peerId: string
  readonly replicaId: string
  /** True while `refused()` lists a write. */
  readonly hasRefused: boolean
  /** How far the wall clock is known to be ahead of those of the servers. */
  readonly clockLeadMs: number
  status(): PeerStatus
  members(): readonly MemberInfo[]
  metrics(): Readonly<Record<string, number>>
  ring(): Ring
  planner(): PlanDependencies
}
