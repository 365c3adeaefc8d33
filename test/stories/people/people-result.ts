/** The size and the result of a run with people (`people-run.ts`, `roles-run.ts`). */
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import { replayOf, type StoryOptions } from '../story-options.ts'
import type { PeopleWorld } from './people-world.ts'

type Size = Pick<SimulationResult, 'operations' | 'peers'>

/** `peers` is the number of people in the group, and `operations` scales the number of steps. */
export function sizeOf({ operations = 200, peers = 4 }: StoryOptions): Size {
  return { peers, operations }
}

/**
 * These runs draw their faults within their steps, so they have no `schedule` from which `--only`
 * could choose. Shrinking can only reduce their people and their steps.
 */
export function resultOf(
  { cluster: { trace, time, network } }: PeopleWorld,
  options: StoryOptions,
  problems: readonly string[],
  outcomes: Readonly<Record<string, number>>
): SimulationResult {
  return {
    ok: problems.length === 0,
    problems: [...new Set(problems)],
    ...sizeOf(options),
    schedule: [],
    selection: [],
    trace: trace.lines,
    fingerprint: trace.fingerprint,
    statistics: {
      faults: {},
      outcomes,
      events: time.happened,
      virtualMs: time.nowMs,
      messages: network.statistics.sent,
      repeatedShown: 0
    },
    replay: replayOf(options)
  }
}
