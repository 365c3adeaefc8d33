/**
 * Parses the flags of `dynamesh simulate` into a plan: which seeds to run, with which options, and
 * for how long. A *seed* determines one simulated run.
 */
import { messageFaults } from '../../../simulation/faults/fault-kinds.ts'
import type { FaultSelection } from '../../../simulation/run/run-profile.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Invocation } from '../../shell/invocation/command.ts'
import { suggestion } from '../../../dynamo/core/text/did-you-mean.ts'
import type { SeedRange } from './seed-range.ts'
import type { RunOptions, Simulator } from './simulator.ts'

export interface Plan {
  readonly range: SeedRange
  /** The options that the runs of all seeds share. */
  readonly common: Omit<RunOptions, 'seed'>
  /** The time limit of `--hours`, or `Infinity`. */
  readonly forMs: number
}

export const seedsDefault: SeedRange = { first: 1, last: 100 }
export const operationsDefault = 300
const MS_PER_HOUR = 3_600_000

/** What the flags ask for. */
export function planOf(invocation: Invocation, simulator: Simulator): Plan {
  const seed = invocation.number('seed')
  const seeds = invocation.text('seeds')
  const hours = invocation.text('hours')
  if (seed !== undefined && (seeds !== undefined || hours !== undefined))
    throw usageError('--seed runs one seed: leave --seeds and --hours out.')
  if (invocation.switch('trace') && seed === undefined)
    throw usageError('--trace shows one run: name it with --seed.')
  const defaultRange =
    hours === undefined ? seedsDefault : { ...seedsDefault, last: Number.POSITIVE_INFINITY }
  const range = seeds === undefined ? defaultRange : parseRange(seeds)
  if (range.last === Number.POSITIVE_INFINITY && hours === undefined)
    throw usageError('--seeds without an end needs --hours.')
  return {
    range: seed === undefined ? range : { first: seed, last: seed },
    common: commonOf(invocation, simulator),
    forMs: hours === undefined ? Number.POSITIVE_INFINITY : parseHours(hours) * MS_PER_HOUR
  }
}

function commonOf(invocation: Invocation, simulator: Simulator): Omit<RunOptions, 'seed'> {
  const peers = invocation.number('peers')
  const faults = invocation.text('faults')
  const only = invocation.text('only')
  const switches = simulator.switches.filter(name => invocation.switch(name))
  return {
    operations: invocation.number('ops') ?? operationsDefault,
    ...Object.fromEntries(switches.map(name => [name, true])),
    ...(peers === undefined ? {} : { peers }),
    ...(faults === undefined ? {} : { faults: parseFaults(faults, simulator) }),
    ...(only === undefined ? {} : { only: parseOnly(only) }),
    ...(invocation.switch('trace') ? { trace: true } : {})
  }
}

function parseRange(text: string): SeedRange {
  const [, first, last] = /^(\d{1,15})\.\.(\d{0,15})$/.exec(text) ?? []
  const range = {
    first: Number(first),
    last: last === '' ? Number.POSITIVE_INFINITY : Number(last)
  }
  if (range.last >= range.first) return range
  throw usageError(`--seeds takes a range like 1..3000, and '${text}' is not one.`)
}

function parseHours(text: string): number {
  const hours = /^\d{1,5}(?:\.\d{1,6})?$/.test(text) ? Number(text) : Number.NaN
  if (hours > 0) return hours
  throw usageError(`--hours takes a number above 0, like 1 or 0.25, and '${text}' is not one.`)
}

function parseFaults(text: string, { faultKinds: kinds, faultSets }: Simulator): readonly string[] {
  return items(text).flatMap(name => {
    if (kinds.includes(name)) return name
    const set = faultSets.get(name)
    if (set !== undefined) return set
    throw usageError(
      `--faults: there is no kind of fault '${name}'.${suggestion(name, kinds, '') || ` There are: ${kinds.join(', ')}.`}`
    )
  })
}

/**
 * Parses `--only`, which replays a run with just some of its faults. A number names an entry of the
 * run's schedule of faults, and a word names what may happen to messages: `lost`, `repeated` or
 * `late`.
 */
function parseOnly(text: string): FaultSelection {
  return items(text).map(item => {
    const fault = messageFaults.find(known => known === item)
    if (fault !== undefined) return fault
    if (/^\d{1,9}$/.test(item)) return Number(item)
    throw usageError(
      `--only takes numbers and ${messageFaults.join(', ')}, with commas, or none; '${item}' is neither.`
    )
  })
}

function items(text: string): readonly string[] {
  return text === 'none' ? [] : text.split(',')
}
