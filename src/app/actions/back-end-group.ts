/**
 * Group membership and failure detection for back ends, built on a presence room. A *back end* is a
 * server process that runs the devices' actions. This file shares the devices among the back ends,
 * each of which gets a *shard* of them, and tells whether the back end that runs an action is still
 * alive. A wrong suspicion does no harm to an action's outcome. Two back ends may then work on the
 * same action, but Paxos gives both the same decision.
 *
 * A presence room lists the peers that are in it now (its *visitors*), each with a small state. It
 * lives in the memory of one peer, its *host*.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { md5 } from '../../dynamo/core/bytes/hash.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { visitorsMax } from '../../dynamo/core/limits.ts'
import type { Presence, Visitors } from '../../store/api/presence.ts'
import { actionsName } from '../keys/action-keys.ts'
import { utf8 } from '../../store/support/text.ts'
import type { ProposerDependencies } from '../agree/paxos.ts'

/** What a back end publishes. */
interface MemberState {
  readonly id: string
  readonly isStopping: boolean
}

/**
 * How long a back end must be absent to count as gone, since one that has just started needs a
 * moment to appear. `unheard` applies while this back end does not see itself in the room: it has
 * then not heard from the host, so another's absence proves little.
 */
const absenceMs = { heard: 1500, unheard: 8000 } as const
const name = 'back end'

/** `Extra` is what a back end publishes beside its id. */
export class BackEndGroup<Extra extends object = object> {
  /** The id of this back end, which is new at each start. */
  readonly id: string
  readonly #dependencies: ProposerDependencies
  readonly #own: Presence<MemberState>
  readonly #absentSinceMs = new RecentMap<string, number>(visitorsMax)
  #state: MemberState
  #visitors: Visitors<MemberState> = []
  #present: ReadonlySet<string> = new Set()
  /** Since when this back end has seen itself in the room, or `undefined` while it does not. */
  #heardSinceMs: number | undefined

  constructor(
    dependencies: ProposerDependencies,
    onChange: () => void,
    roomName: string = actionsName
  ) {
    const { peer, environment, signal } = dependencies
    this.#dependencies = dependencies
    this.id = toHex(environment.randomBytes(8))
    this.#own = peer.presence(roomName)
    this.#state = { id: this.id, isStopping: false }
    this.publish({})
    // A presence handle lists its own state at once, even if the host has never heard of it. So the
    // room is read through a second handle, which lists this back end only once the host has
    // confirmed it. That tells whether this back end is in contact with the host.
    const observer = peer.presence<MemberState>(roomName)
    const unsubscribes = [
      // A handle shows its state to the others only while it has a subscriber.
      this.#own.subscribe(() => undefined),
      observer.subscribe(visitors => {
        this.#onVisitors(visitors)
        onChange()
      })
    ]
    for (const unsubscribe of unsubscribes) signal.addEventListener('abort', unsubscribe)
  }

  /** The back ends as the room's host reports them, so this one may be missing. */
  get backEnds(): readonly (MemberState & Partial<Extra>)[] {
    return this.#visitors.flatMap(({ state }) => state ?? []) as (MemberState & Partial<Extra>)[]
  }

  publish(changed: Extra | Partial<MemberState>): void {
    this.#state = { ...this.#state, ...changed }
    this.#own.set({ name, state: this.#state })
  }

  /**
   * Tells the others to take over this back end's shard. They still wait for the actions that it
   * runs.
   */
  announceStop(): void {
    this.publish({ isStopping: true })
  }

  /**
   * True if the sending device is in this back end's shard. This is rendezvous hashing, so a back
   * end that comes or goes moves only its own shard.
   */
  isPrimaryFor(sender: string): boolean {
    const scoreOf = (peerId: string): string => toHex(md5(utf8(`${peerId} ${sender}`)))
    const own = scoreOf(this.#dependencies.peer.peerId)
    return this.#visitors.every(
      ({ peerId, state }) => state?.isStopping === true || scoreOf(peerId) <= own
    )
  }

  /** The time until a back end counts as gone, which is `Infinity` while it is in the room. */
  goneInMs(id: string): number {
    if (this.#present.has(id)) return Infinity
    const nowMs = this.#dependencies.environment.monotonicMs()
    const sinceMs = this.#absentSinceMs.get(id) ?? nowMs
    this.#absentSinceMs.set(id, sinceMs)
    const goneMs =
      this.#heardSinceMs === undefined
        ? sinceMs + absenceMs.unheard
        : Math.max(sinceMs, this.#heardSinceMs) + absenceMs.heard
    return Math.max(goneMs - nowMs, 0)
  }

  #onVisitors(visitors: Visitors<MemberState>): void {
    const nowMs = this.#dependencies.environment.monotonicMs()
    const present = new Set(visitors.flatMap(({ state }) => state?.id ?? []))
    for (const id of this.#present) if (!present.has(id)) this.#absentSinceMs.set(id, nowMs)
    this.#heardSinceMs = present.has(this.id) ? (this.#heardSinceMs ?? nowMs) : undefined
    this.#visitors = visitors
    this.#present = present
  }
}
