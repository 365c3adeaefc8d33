/**
 * Connects the `Peer` object that an app calls to the running peer, if that runs in this thread. It
 * is one of two kinds of `EngineLink`, the interface for that connection. The other kind sends the
 * calls to the tab that runs the peer (`../tabs/tab-link.ts`).
 *
 * The *service* (`service.ts`) has a function for each call, which does the work. Here that
 * function is called directly: no argument is cloned, no call is sent a second time, and calls are
 * queued only while the peer restarts.
 */
import { engineView } from '../../engine/cluster/engine-view.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Ring } from '../../../dynamo/core/ring/ring.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { MemberInfo } from '../../api/members.ts'
import type { Peer } from '../../api/peer.ts'
import type { PeerStatus } from '../../api/status.ts'
import type { RefusedWrite, SyncState } from '../../api/sync.ts'
import type { PlanDependencies } from '../../engine/cluster/change-plan.ts'
import { membersOf, metricsOf, plannerOf, ringOf } from '../../engine/cluster/status.ts'
import type { PeerEventEmitter } from '../../engine/driver/peer-events.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CheckedScope } from '../../engine/input/call-input.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import { refusedWrites } from '../../sync/outbox/refused-writes.ts'
import type { Live } from '../../support/live.ts'
import type { Stopped } from '../../engine/runtime/stop-reason.ts'
import {
  callTable,
  type AnswerOf,
  type CallerOf,
  type CallName,
  type InputOf
} from './call-table.ts'
import { LastDelivery } from './last-delivery.ts'
import type { Lifecycle } from './lifecycle.ts'
import type { EngineLink } from './engine-link.ts'
import { serviceOf, type Service } from './service.ts'
import type { GroupState } from '../../api/group.ts'
import { groupOf } from './group.ts'

const directLinks = new WeakMap<Peer, DirectLink>()

/** The current run of a peer of this thread, for operators' tools. */
export function runOf(peer: Peer): Run {
  const engineLink = directLinks.get(peer)
  if (engineLink === undefined)
    throw new StoreError(
      'ERR_USAGE',
      'This needs a peer that runs in this process, not one that tabs share.'
    )
  return engineLink.run
}

export class DirectLink implements EngineLink {
  readonly clock: Clock
  readonly random: Random
  readonly events: PeerEventEmitter
  readonly stopped: Stopped
  lastDelivery: LastDelivery | undefined
  readonly #peer: Lifecycle
  readonly #service: Service
  #refused: Live<readonly RefusedWrite[]> | undefined

  constructor(peer: Lifecycle) {
    this.clock = peer.run.clock
    this.random = peer.run.random
    this.events = peer.run.events
    this.stopped = peer.stopReason.live
    this.#peer = peer
    this.#service = serviceOf(peer)
  }

  get run(): Run {
    return this.#peer.run
  }

  get options(): CheckedPeerOptions {
    return this.run.options
  }

  get peerId(): string {
    return this.run.protocol.peerId
  }

  get formerIds(): readonly string[] {
    return this.#peer.formerIds
  }

  get clockLeadMs(): number {
    return this.run.protocol.clockLeadMs
  }

  get hasRefused(): boolean {
    return this.#peer.outbox.entries.at.refused.size > 0
  }

  get replicaId(): string {
    return this.run.protocol.replicaId
  }

  attach(peer: Peer): void {
    directLinks.set(peer, this)
    this.options.hooks.engine = engineView(() => this.run)
    this.events.target = peer
    // A peer with `durable: true` stands for a server, and its writes have waited for their quorum.
    const { storage, durable, isScript } = this.options
    if ((storage === 'memory' && !durable) || isScript)
      this.lastDelivery = new LastDelivery(this.#peer, () => peer.parts().snapshot())
  }

  mustRun(): void {
    this.#peer.mustRun()
  }

  call<Name extends CallName>(
    name: Name,
    caller: CallerOf<Name>,
    ...input: InputOf<Name>
  ): AnswerOf<Name> {
    const serve = this.#service[name] as (
      caller: CallerOf<Name>,
      ...input: readonly unknown[]
    ) => AnswerOf<Name>
    // A member may restart itself, for example to take a new identity. `restarting` is set
    // meanwhile, and `heldCall` holds each new call back until the peer runs again. A client never
    // restarts in this way, so that function is in `memberCode`, a script that only members load.
    const { restarting, memberCode } = this.#peer
    if (restarting === undefined || memberCode === undefined) return serve(caller, ...input)
    const call = (): unknown => serve(caller, ...input)
    const { answer } = callTable[name]
    return memberCode.heldCall(answer, restarting, call, this.options.logger) as AnswerOf<Name>
  }

  listen(): void {
    // Nothing has to be subscribed to: the running peer emits directly on this link's `events`.
  }

  sync(scope: CheckedScope): Live<SyncState> {
    return this.#peer.sync.live(scope)
  }

  refused(): Live<readonly RefusedWrite[]> {
    return (this.#refused ??= refusedWrites({
      follow: back => this.call('refused', { back }),
      decide: (id, decision) => this.call('decideRefused', {}, id, decision)
    }))
  }

  group(): GroupState {
    return groupOf(this.#peer)
  }

  stop(): Promise<void> {
    return this.#peer.stop()
  }

  /**
   * Cuts the network and stops the mailboxes at once. A normal stop first sends the last edits.
   * That must not happen once the group's invite link is replaced, because the edits would go to
   * those who have the old link.
   */
  stopSyncing(): void {
    this.run.network.cut(true)
    this.#peer.mailboxes?.stop()
  }

  status(): PeerStatus {
    return this.#peer.status()
  }

  members(): readonly MemberInfo[] {
    return membersOf(this.run)
  }

  metrics(): Readonly<Record<string, number>> {
    return metricsOf(this.run)
  }

  ring(): Ring {
    return ringOf(this.run)
  }

  planner(): PlanDependencies {
    return plannerOf(this.run)
  }
}
