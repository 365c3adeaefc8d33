/**
 * Injects the faults of a schedule (`fault-schedule.ts`) into a simulated cluster, one after the
 * other. Every fault ends by itself, and all of them at {@link Faults.stop}, after which the
 * cluster must converge. Where that needs a human, this file also plays the operator.
 *
 * All faults that destroy data hit one peer of a run, its *victim*. A peer's `ringPeer` is its
 * protocol state.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { isGone } from '../../dynamo/core/members/member-status.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import type { Cluster } from '../cluster/cluster.ts'
import {
  bitFlip,
  burst,
  diskErrorLasting,
  diskErrorOnce,
  diskGone,
  diskFull,
  diskLoss,
  diskRollback,
  healDisk,
  slowDisk,
  tornWrite
} from './disk-faults.ts'
import { startAgain, type FaultAction, type FaultKind, type FaultProfile } from './fault-kinds.ts'
import type { FaultSchedule, FiredFault, ScheduledFault } from './fault-schedule.ts'
import {
  absence,
  crashAtJoin,
  join,
  leave,
  leaveDeserted,
  longAbsence,
  mixedConfiguration,
  newWeight,
  newZone,
  vanish
} from './member-faults.ts'
import {
  clog,
  flapping,
  oneWay,
  partitionBridge,
  partitionHalves,
  partitionOne,
  reset,
  slowLine
} from './network-faults.ts'
import {
  clockDrift,
  clockJump,
  crash,
  crashLoop,
  crashMidStep,
  lateTimers,
  healPeer,
  pause,
  throttledTimers
} from './peer-faults.ts'
import type { SimulatedPeer } from '../cluster/simulated-peer.ts'

const actions: Readonly<Record<FaultKind, FaultAction>> = {
  'partition-halves': partitionHalves,
  'partition-one': partitionOne,
  'partition-bridge': partitionBridge,
  'one-way': oneWay,
  flapping,
  reset,
  clog,
  'slow-line': slowLine,
  crash,
  'crash-mid-step': crashMidStep,
  'crash-loop': crashLoop,
  pause,
  'slow-disk': slowDisk,
  burst,
  'disk-error-once': diskErrorOnce,
  'disk-error-lasting': diskErrorLasting,
  'disk-full': diskFull,
  'disk-loss': diskLoss,
  'disk-gone': diskGone,
  'disk-rollback': diskRollback,
  'torn-write': tornWrite,
  'bit-flip': bitFlip,
  'clock-jump': clockJump,
  'clock-drift': clockDrift,
  'late-timers': lateTimers,
  'throttled-timers': throttledTimers,
  join,
  'crash-at-join': crashAtJoin,
  leave,
  'leave-deserted': leaveDeserted,
  absence,
  'long-absence': longAbsence,
  vanish,
  'mixed-configuration': mixedConfiguration,
  'new-weight': newWeight,
  'new-zone': newZone
}

/** Time after which the operator evicts a peer whose departure went unnoticed. */
const unheardMs = 60_000

export class Faults<Kind extends string = FaultKind> {
  readonly #cluster: Cluster
  readonly #schedule: FaultSchedule<Kind>
  readonly #profile: FaultProfile
  readonly #actions: Readonly<Record<string, FaultAction>>
  readonly #counts: Record<string, number> = {}
  readonly #events: FiredFault<Kind>[] = []
  #victim: SimulatedPeer | undefined
  #isOver = false

  constructor(cluster: Cluster, schedule: FaultSchedule<Kind>, profile: FaultProfile) {
    this.#cluster = cluster
    this.#schedule = schedule
    this.#profile = profile
    this.#actions = { ...actions, ...profile.furtherActions }
  }

  start(): void {
    this.#scheduleFault(1)
  }

  /** How often each kind happened. */
  get counts(): Readonly<Record<string, number>> {
    return this.#counts
  }

  /** The peer whose disk took damage. */
  get victim(): PeerId | undefined {
    return this.#victim?.peer
  }

  /** What happened, in order. */
  get events(): readonly FiredFault<Kind>[] {
    return this.#events
  }

  /** Ends all faults: the network is whole, disks work, every peer that has not left runs. */
  stop(): void {
    this.#isOver = true
    const cluster = this.#cluster
    cluster.network.quality = {
      ...cluster.network.quality,
      lossPerMille: 0,
      duplicatePerMille: 0,
      tailPerMille: 0
    }
    cluster.heal()
    for (const stranger of cluster.strangers) void stranger.stop()
    for (const name of cluster.peers) {
      const peer = cluster.peer(name)
      healPeer(peer)
      healDisk(peer)
      startAgain(cluster, name)
    }
    cluster.time.after(unheardMs, () => evictDeparted(cluster, this.#peerWithLostRecord()))
    // A peer that is alone evicts nobody, because it cannot tell whether it is cut off itself. A
    // member that has vanished would then stay in its view for ever, so a second peer is added.
    if (cluster.vanished.size > 0 && cluster.running().length === 1) cluster.add()
  }

  /**
   * Returns the victim, if a fault has wiped or rolled back its disk. It has then forgotten the
   * latest version of its own member record.
   */
  #peerWithLostRecord(): PeerId | undefined {
    return (['disk-loss', 'disk-gone', 'disk-rollback'] as const).some(
      kind => this.#counts[kind] !== undefined
    )
      ? this.victim
      : undefined
  }

  #scheduleFault(number: number): void {
    const fault = this.#schedule.entry(number)
    if (fault === undefined) return
    this.#cluster.time.after(fault.afterMs, () => {
      if (this.#isOver) return
      if (this.#schedule.happens(number) && this.#profile.isSuspended?.() !== true)
        this.#fire(fault)
      this.#scheduleFault(number + 1)
    })
  }

  /**
   * Returns the victim, which is drawn at the first call. The fault `vanish`, in which the victim
   * goes for good, can only hit a *tab*, which here is any member that is not durable. So the draw
   * favours tabs.
   */
  #victimOf(random: Prng): SimulatedPeer | undefined {
    const stores = this.#cluster
      .running()
      .filter(
        ({ peer, ringPeer }) =>
          (ringPeer?.membership.record?.weight ?? 0) > 0 && this.#profile.isDevice?.(peer) !== true
      )
    const tabs = stores.filter(({ ringPeer }) => ringPeer?.membership.record?.durable === false)
    const likely = tabs.length > 0 && random.below(2) === 0 ? tabs : stores
    this.#victim ??= likely[random.below(Math.max(likely.length, 1))]
    return this.#victim
  }

  #fire({ number, kind, random }: ScheduledFault<Kind>): void {
    const cluster = this.#cluster
    const what = this.#actions[kind]?.({
      cluster,
      random,
      profile: this.#profile,
      victim: () => this.#victimOf(random),
      isOver: () => this.#isOver
    })
    if (what === undefined) return
    this.#counts[kind] = (this.#counts[kind] ?? 0) + 1
    this.#events.push({ number, kind, atMs: cluster.time.nowMs, what })
    cluster.trace.add(cluster.time.nowMs, '', `FAULT ${number} ${kind} ${what}`)
  }
}

/**
 * Evicts departed peers as an operator would, in the two cases that the cluster cannot resolve:
 * - No member has heard that the leaver is gone, so the others still list it as `leaving`. A
 *   joining or lone peer then waits for it for ever.
 * - The leaver had lost its disk or rolled it back, and so numbered its member records anew. A
 *   record from before the loss may then have a higher version than its `left` record, so the
 *   others take it for a member that is up, but unreachable.
 */
function evictDeparted(cluster: Cluster, withLostRecord: PeerId | undefined): void {
  for (const peer of cluster.running()) {
    const { ringPeer } = peer
    for (const gone of cluster.departed) {
      const seen = ringPeer?.view.get(gone)?.status
      // A lone peer evicts nobody by itself, because it may be the one that is cut off.
      const isStuck = ringPeer?.status === 'joining' || cluster.running().length === 1
      const isAwaited = cluster.unheard.has(gone) && isStuck && seen === 'leaving'
      if (isAwaited || (gone === withLostRecord && seen !== undefined && !isGone(seen)))
        peer.evict(gone)
    }
  }
}
