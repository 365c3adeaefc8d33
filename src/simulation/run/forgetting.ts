/**
 * Decides whether a simulated run garbage-collects (*reaps*) tombstones, and adapts its faults and
 * its clients to that. `run-profile.ts` calls it.
 *
 * A tombstone is kept for a *grace period*, so that a peer that was away still learns of the
 * delete. The default of a day outlasts any run. So a run has one of three modes, its `Forgetting`:
 * - `never`: it has the default grace period, and reaps nothing.
 * - `reaping`: the grace period is 90 seconds, and all faults are much shorter. So no deleted value
 *   may reappear.
 * - `outliving`: the grace period is a minute or two, and peers are away for longer. They return
 *   with values that were deleted and reaped meanwhile.
 */
import { tombstoneGraceMsDefault } from '../../dynamo/core/limits.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import { linkFaultKinds, damagingKinds, type FaultKind } from '../faults/fault-kinds.ts'
import type { WorkloadProfile } from './workload.ts'

export type Forgetting = 'never' | 'reaping' | 'outliving'

/**
 * Grace period of `reaping` runs, and the longest client pause, chosen so that a run outlasts the
 * grace period.
 */
const reapingGraceMs = 90_000
const reapingThinkMs = 4000
/**
 * In `outliving` runs the calls of clients are spread over this many grace periods: time to be
 * away, to come back and to be away again.
 */
const outlivedGraces = 4
const outlivingDeletesPerCent = 30

/**
 * The faults of a `reaping` run: those much shorter than the grace period, and clock jumps. Only
 * under these does the run require that no deleted value reappears.
 */
const shorterThanGrace: ReadonlySet<FaultKind> = new Set<FaultKind>([
  ...linkFaultKinds,
  'crash',
  'crash-mid-step',
  'crash-loop',
  'slow-disk',
  'disk-error-once',
  'clock-jump',
  'join',
  'leave',
  'mixed-configuration'
])

/** Draws the mode for a run with all repair mechanisms on. Other runs reap nothing. */
export function drawForgetting(random: Prng): Forgetting {
  if (random.fork('reaping').below(6) === 0) return 'reaping'
  return random.fork('outlives').below(8) === 0 ? 'outliving' : 'never'
}

/**
 * To reap a tombstone, one owner sends the others a message with that order. This draws how many in
 * a thousand of those messages are lost. At a high rate, one owner reaps long before the next.
 */
export function drawOrderLoss(random: Prng, forgetting: Forgetting): number {
  return forgetting === 'never' || random.below(2) === 0 ? 0 : random.below(700)
}

/** Draws the tombstone grace period. */
export function drawGrace(random: Prng, forgetting: Forgetting): number {
  if (forgetting === 'never') return tombstoneGraceMsDefault
  return forgetting === 'reaping' ? reapingGraceMs : 60_000 + random.below(40_000)
}

/**
 * True for a fault that this mode allows. An `outliving` run leaves out two groups of faults. A
 * peer must measure how long it was away, so its monotonic clock must not drift and its timers must
 * be punctual, although its wall clock may be wrong. And no disk takes damage, because a returning
 * peer may discard its copies. If the other copy of a key were damaged meanwhile, none would be
 * left.
 */
export function isAllowedFault(forgetting: Forgetting, kind: FaultKind): boolean {
  if (forgetting === 'reaping') return shorterThanGrace.has(kind)
  if (forgetting === 'never') return kind !== 'long-absence'
  return !damagingKinds.includes(kind) && kind !== 'clock-drift' && kind !== 'throttled-timers'
}

/**
 * Adapts the clients to the mode. They pause longer between calls (`thinkMs`), so that the run
 * outlasts the grace period, and in an `outliving` run they also delete more.
 */
export function forgettingWorkload(
  workload: WorkloadProfile,
  forgetting: Forgetting,
  graceMs: number
): WorkloadProfile {
  if (forgetting === 'never') return workload
  if (forgetting === 'reaping') return { ...workload, thinkMs: reapingThinkMs }
  const { clients, keys, operations } = workload
  // `thinkMs` is the longest pause, and the average is half of it, hence the factor 2.
  const thinkMs = Math.ceil((2 * outlivedGraces * graceMs * clients) / Math.max(operations, 1))
  return { ...workload, keys: keys * 3, deletesPerCent: outlivingDeletesPerCent, thinkMs }
}

/**
 * Returns the mean pause between two faults, which is usually `drawnMs`. An `outliving` run pauses
 * longer, so that each of its `kinds` of faults, and so a long absence too, comes at most about
 * once in a grace period.
 */
export function faultPause(
  drawnMs: number,
  forgetting: Forgetting,
  graceMs: number,
  kinds: readonly FaultKind[]
): number {
  return forgetting === 'outliving'
    ? Math.max(drawnMs * 6, Math.ceil(graceMs / Math.max(kinds.length, 1)))
    : drawnMs
}
