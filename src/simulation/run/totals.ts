/**
 * Sums over many runs: what they did, which faults happened, how calls ended. Plain data, so that
 * workers can send it.
 */
import { consequences, faultKinds, messageFaults } from '../faults/fault-kinds.ts'
import type { SimulationResult } from './simulation-api.ts'

export interface SimulationTotals {
  readonly seeds: number
  readonly events: number
  readonly messages: number
  readonly virtualMs: number
  /**
   * How often a read showed an overwritten value beside its successor. That is allowed if the value
   * was written twice, by two coordinators that each got the same request.
   */
  readonly repeatedShown: number
  /** How often each kind of fault happened; kinds that never did are here with 0. */
  readonly faults: Readonly<Record<string, number>>
  /** How calls of clients ended, e.g. `put ok`. */
  readonly outcomes: Readonly<Record<string, number>>
}

/**
 * The prefix of the names in `outcomes` that count *excuses*. An excuse is a known anomaly that the
 * checks tolerate. Each occurs only when two injected faults coincide.
 */
export const excusedPrefix = 'excused: '

export const noTotals: SimulationTotals = {
  seeds: 0,
  events: 0,
  messages: 0,
  virtualMs: 0,
  repeatedShown: 0,
  faults: Object.fromEntries(
    [...faultKinds, ...messageFaults, ...consequences].map(kind => [kind, 0])
  ),
  outcomes: {}
}

/** The sums of one run. */
export function totalsOf({ statistics }: SimulationResult): SimulationTotals {
  return { ...statistics, seeds: 1 }
}

export function addTotals(a: SimulationTotals, b: SimulationTotals): SimulationTotals {
  return {
    seeds: a.seeds + b.seeds,
    events: a.events + b.events,
    messages: a.messages + b.messages,
    virtualMs: a.virtualMs + b.virtualMs,
    repeatedShown: a.repeatedShown + b.repeatedShown,
    faults: addCounts(a.faults, b.faults),
    outcomes: addCounts(a.outcomes, b.outcomes)
  }
}

function addCounts(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>
): Readonly<Record<string, number>> {
  const sums = { ...a }
  for (const [name, count] of Object.entries(b)) sums[name] = (sums[name] ?? 0) + count
  return sums
}
