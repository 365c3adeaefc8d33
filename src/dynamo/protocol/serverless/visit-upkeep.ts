/**
 * Schedules the garbage collection of a full replica. A server reaps tombstones and evicts members
 * every ten minutes. A page that is open for twenty seconds closes before such a timer fires. So a
 * full replica also does both soon after its start, and after it has caught up with another member.
 */
import { Machine, Timer } from '../machine/io.ts'
import { spawn, type Task } from '../machine/task.ts'
import { isFullReplica, type Routing } from '../partition/routing.ts'
import type { CatchUp } from './catch-up.ts'
import { evictIdleMembers, type IdleMembersDependencies } from './idle-members.ts'
import { countTimeSinceLastVisit } from './time-between-visits.ts'

/**
 * The wait before the upkeep, so that it does not compete with drawing the user's first screen, or
 * with sending the other member what that member still lacks.
 */
const delayMs = 2000

export interface VisitUpkeepDependencies extends IdleMembersDependencies {
  readonly routing: Routing
  readonly reaper: { sweep(): Task }
  readonly catchUp: Pick<CatchUp, 'isUnderWay'>
}

export class VisitUpkeep extends Machine<VisitUpkeepDependencies> {
  readonly #timer = new Timer(this.io, () => this.#begin())
  #isRunning = false

  schedule(): void {
    if (isFullReplica(this.dependencies.routing)) this.#timer.after(delayMs)
  }

  #begin(): void {
    if (this.#isRunning || this.dependencies.catchUp.isUnderWay) return this.schedule()
    this.#isRunning = true
    spawn(this.#run(), () => (this.#isRunning = false))
  }

  *#run(): Task {
    const { io, time, reaper, routing, detector } = this.dependencies
    // Tombstones age in cluster time, which stands still while the page is closed. So the time
    // since the last visit is added to it first.
    yield* countTimeSinceLastVisit(io, time)
    // Reaping comes before evicting. An eviction changes the ring, and nothing can be reaped then
    // until the members agree on the new ring.
    yield* reaper.sweep()
    // Only a peer that is connected to a member evicts. One that is alone may itself be the one
    // that is cut off, so it cannot tell who has been away.
    if (routing.ring().members.some(({ peerId }) => detector.isConnected(peerId)))
      yield* evictIdleMembers(this.dependencies)
  }
}
