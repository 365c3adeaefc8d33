/**
 * The `EngineLink` (`../service/engine-link.ts`) by which a tab's `Peer` reaches the running peer,
 * whether or not that tab runs it. The tab that runs it is the *leader*, and the others are
 * *followers*. `Tab` (`tab.ts`) knows which one this tab is at the moment.
 *
 * Calls go to whichever tab leads (`carrier.ts`). Synchronous questions, such as `status()`, cannot
 * wait for another tab, and are answered from this tab's copy of the peer's state (`stateCopy`).
 * `tab.direct` is the direct channel to the peer, and is set only in the leader.
 */
import { createRing, type Ring } from '../../../dynamo/core/ring/ring.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { PeerEvents } from '../../api/events.ts'
import type { MemberInfo } from '../../api/members.ts'
import type { Peer } from '../../api/peer.ts'
import type { PeerStatus } from '../../api/status.ts'
import type { RefusedWrite, SyncState } from '../../api/sync.ts'
import type { PlanDependencies } from '../../engine/cluster/change-plan.ts'
import type { PeerEventEmitter } from '../../engine/driver/peer-events.ts'
import type { CheckedScope } from '../../engine/input/call-input.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import { scopesOf } from '../../sync/outbox/sync-scopes.ts'
import { live, type Live } from '../../support/live.ts'
import type { Stopped } from '../../engine/runtime/stop-reason.ts'
import type { AnswerOf, CallerOf, CallName, InputOf } from '../service/call-table.ts'
import type { EngineLink, Relinking } from '../service/engine-link.ts'
import { carrier } from './carrier.ts'
import type { Tab } from './tab.ts'
import type { GroupState } from '../../api/group.ts'

/** How often the leader tab polls a sync state that its peer has not reported (see `sync`). */
const recheckMs = 250

export class TabLink implements EngineLink {
  readonly relinking: Relinking
  readonly clock: Clock
  readonly random: Random
  readonly events: PeerEventEmitter
  readonly stopped: Stopped
  readonly call: <Name extends CallName>(
    name: Name,
    caller: CallerOf<Name>,
    ...input: InputOf<Name>
  ) => AnswerOf<Name>
  readonly #tab: Tab
  /** The names of the events that this tab has asked the leader to send. */
  readonly #listening = new Set<string>()
  #ring: Ring | undefined

  constructor(tab: Tab) {
    this.relinking = tab
    this.clock = tab.clock
    this.random = tab.platform.random
    this.events = tab.events
    this.stopped = tab.stopped
    this.call = carrier(tab)
    this.#tab = tab
  }

  get options(): CheckedPeerOptions {
    return this.#tab.options
  }

  get peerId(): string {
    return this.#tab.stateCopy.peerId
  }

  get clockLeadMs(): number {
    return this.#tab.stateCopy.clockLeadMs
  }

  get hasRefused(): boolean {
    return this.#tab.stateCopy.hasRefused
  }

  get replicaId(): string {
    return this.#tab.stateCopy.replicaId
  }

  attach(peer: Peer): void {
    this.events.target = peer
  }

  mustRun(): void {
    this.#tab.calls.mustBeOpen()
  }

  /**
   * Asks the leader to send this tab the events of this name. The subscription ends lazily: when
   * such an event arrives and this tab has no listener for it any more.
   */
  listen(name: string): void {
    // `storage:forgotten` must also reach tabs that have no leader any more, so each tab emits that
    // event itself.
    if (this.#listening.has(name) || name === 'storage:forgotten') return
    this.#listening.add(name)
    const unheard = new AbortController()
    const tell = async (detail: unknown): Promise<void> => {
      this.events.dispatch(new CustomEvent(name, { detail }))
      if (this.events.hears(name as keyof PeerEvents)) return
      this.#listening.delete(name)
      unheard.abort()
    }
    // The call lasts until its signal aborts. `attempt` returns the callback through which the
    // leader reaches this tab.
    this.#tab.unawaited(
      this.#tab.calls.run('listen', [name], { signal: unheard.signal, attempt: () => tell })
    )
  }

  /**
   * The live sync state of a *scope*, which here is one key, one list or the whole peer. A follower
   * reads its own copy (`tab.sync`). The leader reads its peer, and is also told of changes by the
   * call `sync`. It may also have to poll (`recheckLater`).
   */
  sync(scope: CheckedScope): Live<SyncState> {
    const tab = this.#tab
    const scopes = scopesOf(scope)
    // A tab that has just become the leader may have writes that the old leader never answered. Its
    // own peer does not know of them until the tab has sent them again, so the tab's `'saving'`
    // overrides the peer's state.
    const asLeader = (state: SyncState): SyncState =>
      tab.sync.state(scopes) === 'saving' ? 'saving' : state
    const read = (): SyncState =>
      tab.direct === undefined
        ? (tab.sync.state(scopes) ?? tab.stateCopy.sync)
        : asLeader(tab.direct.sync(scope).snapshot())
    let onSnapshot: ((state: SyncState) => void) | undefined
    const follow = (set: (state: SyncState) => void, signal: AbortSignal): void => {
      let reportedByPeer: SyncState | undefined
      let cancelRecheck: (() => void) | undefined
      const refresh = (): void => set(read())
      // A reader can learn a state from a snapshot, which the subscription never reports. React may
      // draw a snapshot that says 'saving', for example. If the write ends quickly, the peer
      // reports neither that state nor its end, and the screen would say 'saving' for good. So
      // after such a snapshot, this timer reads the state again.
      const recheckLater = (state: SyncState): void => {
        if (tab.direct === undefined || state === reportedByPeer || signal.aborted) return
        cancelRecheck ??= this.clock.schedule(recheckMs, () => {
          cancelRecheck = undefined
          refresh()
          recheckLater(read())
        })
      }
      onSnapshot = recheckLater
      refresh()
      tab.sync.listeners.add(refresh)
      signal.addEventListener('abort', () => {
        tab.sync.listeners.delete(refresh)
        cancelRecheck?.()
      })
      // Subscribe to the peer's own reports too. They count only while this tab leads, because a
      // follower is updated through `tab.sync.listeners` above.
      const tell = async (state: SyncState): Promise<void> => {
        if (tab.direct === undefined) return
        reportedByPeer = state
        set(asLeader(state))
      }
      tab.unawaited(tab.calls.run('sync', [scope], { signal, attempt: () => tell }))
    }
    return live<SyncState>('saving', follow, () => {
      const state = read()
      onSnapshot?.(state)
      return state
    })
  }

  refused(): Live<readonly RefusedWrite[]> {
    return this.#tab.refusedWrites()
  }

  group(): GroupState | undefined {
    return this.#tab.direct?.group()
  }

  stop(): Promise<void> {
    return this.#tab.stop()
  }

  status(): PeerStatus {
    const { stateCopy, isStopped, direct } = this.#tab
    return {
      ...stateCopy.status,
      // Until the next leader answers, the copy may be of the group's former invite link.
      cluster: this.options.cluster,
      tab: direct === undefined ? 'follower' : 'leader',
      ...(isStopped && { state: 'stopped' })
    }
  }

  members(): readonly MemberInfo[] {
    return this.#tab.stateCopy.members
  }

  metrics(): Readonly<Record<string, number>> {
    return this.#tab.stateCopy.metrics
  }

  ring(): Ring {
    const { direct, stateCopy } = this.#tab
    if (direct !== undefined) return direct.ring()
    if (this.#ring?.digest !== stateCopy.status.ringDigest)
      this.#ring = createRing(stateCopy.rings.next, stateCopy.rings.options)
    return this.#ring
  }

  /**
   * Returns what `planChange` needs of the peer. A follower builds that from its copy of the state.
   * It does not know the size of each partition, so it takes their mean.
   */
  planner(): PlanDependencies {
    const { direct, stateCopy } = this.#tab
    if (direct !== undefined) return direct.planner()
    const { members, rings, status } = stateCopy
    const ring = this.ring()
    const serving = createRing(rings.serving, rings.options)
    const self = this.peerId as PeerId
    const index = {
      keys: status.keys,
      isComplete: false,
      sizeOf: () => status.keys / ring.partitionsOf(self).length
    }
    const ringPeer = {
      self,
      member: { index },
      view: { all: () => members },
      ring: () => ring,
      rings: () => ({ serving })
    }
    return { ringPeer, cluster: this.options.cluster, bytes: status.storage.bytes }
  }
}
