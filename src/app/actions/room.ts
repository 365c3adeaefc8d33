/**
 * The room in which the back ends meet. It shares out the devices, and tells whether the back end
 * that runs an action is still there. Safety does not depend on it: two back ends that each take the
 * other for gone still carry out one agreed decision.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { md5 } from '../../dynamo/core/bytes/hash.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { visitorsMax } from '../../dynamo/core/limits.ts'
import type { Presence, Visitors } from '../../store/api/presence.ts'
import { actionsName } from '../keys/action-keys.ts'
import { utf8 } from '../../store/support/text.ts'
import type { ProposerDeps } from '../agree/paxos.ts'

/** A back end of 0.3.0 shows no state. */
interface Shown {
  readonly id: string
  readonly isStopping: boolean
}

/**
 * How long a back end must be absent to count as gone. One that has just started needs a moment to
 * appear. And a back end that does not see itself has not heard from the room's host, and knows little.
 */
const absenceMs = { heard: 1500, unheard: 8000 } as const
const name = 'back end'
const ofOldRelease = ''

/** `More` is what a back end shows to the others beside its id. */
export class Room<More extends object = object> {
  /** New at each start. */
  readonly id: string
  readonly #deps: ProposerDeps
  readonly #own: Presence<Shown>
  readonly #absentSinceMs = new RecentMap<string, number>(visitorsMax)
  #shown: Shown
  #visitors: Visitors<Shown> = []
  #present: ReadonlySet<string> = new Set()
  #heardSinceMs: number | undefined

  constructor(deps: ProposerDeps, onChange: () => void, room: string = actionsName) {
    const { peer, surroundings, signal } = deps
    this.#deps = deps
    this.id = toHex(surroundings.randomBytes(8))
    this.#own = peer.presence(room)
    this.#shown = { id: this.id, isStopping: false }
    this.show({})
    // A stay shows its own visitor at once. A second one shows only what the host has told.
    const look = peer.presence<Shown>(room)
    const ends = [
      this.#own.subscribe(() => undefined),
      look.subscribe(visitors => {
        this.#take(visitors)
        onChange()
      })
    ]
    for (const end of ends) signal.addEventListener('abort', end)
  }

  /** As the room's host has told, so it may lack this back end. */
  get backEnds(): readonly (Shown & Partial<More>)[] {
    return this.#visitors.flatMap(({ state }) => state ?? []) as (Shown & Partial<More>)[]
  }

  show(changed: More | Partial<Shown>): void {
    this.#own.set({ name, state: (this.#shown = { ...this.#shown, ...changed }) })
  }

  /** The others take this back end's share, and still wait for what it runs. */
  announceStop(): void {
    this.show({ isStopping: true })
  }

  /** Rendezvous hashing, so a back end that comes or goes moves only its own share. */
  isFirstFor(sender: string): boolean {
    const scoreOf = (peerId: string): string => toHex(md5(utf8(`${peerId} ${sender}`)))
    const own = scoreOf(this.#deps.peer.peerId)
    return this.#visitors.every(
      ({ peerId, state }) => state?.isStopping === true || scoreOf(peerId) <= own
    )
  }

  /**
   * The time until a back end counts as gone, which is `Infinity` while it is here. Without an id,
   * the question is about all back ends of 0.3.0.
   */
  goneInMs(id = ofOldRelease): number {
    if (this.#present.has(id)) return Infinity
    const nowMs = this.#deps.surroundings.monotonicMs()
    const sinceMs = this.#absentSinceMs.get(id) ?? nowMs
    this.#absentSinceMs.set(id, sinceMs)
    const goneMs =
      this.#heardSinceMs === undefined
        ? sinceMs + absenceMs.unheard
        : Math.max(sinceMs, this.#heardSinceMs) + absenceMs.heard
    return Math.max(goneMs - nowMs, 0)
  }

  #take(visitors: Visitors<Shown>): void {
    const nowMs = this.#deps.surroundings.monotonicMs()
    const present = new Set(visitors.map(({ state }) => state?.id ?? ofOldRelease))
    for (const id of this.#present) if (!present.has(id)) this.#absentSinceMs.set(id, nowMs)
    this.#heardSinceMs = present.has(this.id) ? (this.#heardSinceMs ?? nowMs) : undefined
    this.#visitors = visitors
    this.#present = present
  }
}
