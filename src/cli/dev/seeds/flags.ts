/**
 * The flags of every command that runs simulations. A *seed* is the number from which one simulated
 * run draws all its randomness. `plan.ts` reads the flags.
 */
import { faultKinds, placementKinds } from '../../../simulation/faults/fault-kinds.ts'
import type { Flags } from '../../shell/invocation/command.ts'
import { commonFlags } from '../../shell/invocation/shared-flags.ts'
import { operationsDefault, seedsDefault } from './plan.ts'

export const seedFlags: Flags = {
  seed: { kind: 'integer', value: 'SEED', min: 0, help: 'Run this one.' },
  seeds: {
    kind: 'text',
    value: 'A..B',
    help: `Run all from A to B, on all cores. Default: ${seedsDefault.first}..${seedsDefault.last}.`
  },
  hours: {
    kind: 'text',
    value: 'HOURS',
    help: 'Run seed after seed for this time, like 1 or 0.25; from the A of --seeds on.'
  },
  peers: {
    kind: 'integer',
    value: 'COUNT',
    min: 1,
    max: 50,
    help: 'Peers at the start. Default: drawn from the seed, 1 to 7.'
  },
  ops: {
    kind: 'integer',
    value: 'COUNT',
    min: 0,
    help: `Calls of clients in each run. Default: ${operationsDefault}.`
  },
  faults: {
    kind: 'text',
    value: 'KINDS',
    help: `Kinds of faults, with commas, or none. Default: drawn from the seed, of: ${[...faultKinds, ...placementKinds].join(', ')}.`
  },
  only: {
    kind: 'text',
    value: 'LIST',
    help: 'Of the faults drawn, let only these happen: numbers of the schedule, and lost, repeated, late for messages.'
  },
  trace: { kind: 'switch', help: 'Print what happens, line by line. With --seed.' },
  'no-shrink': { kind: 'switch', help: 'Do not shrink failing runs.' },
  workers: {
    kind: 'integer',
    value: 'COUNT',
    min: 1,
    max: 256,
    help: 'Threads. Default: one for each core.'
  },
  ...commonFlags
}
