/**
 * `simulate` and `shrink` under Node.js. They return promises, but were synchronous in an earlier
 * release. For its callers, each promise also has the fields of its result: reading one blocks this
 * thread until the run is over.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import {
  shrink as shrinkAwaited,
  shrinking,
  type ShrinkOptions,
  type ShrunkRun
} from '../../../simulation/shrink.ts'
import { simulate as simulateAwaited } from '../../../simulation/simulate.ts'
import type { SimulationOptions, SimulationResult } from '../../../simulation/run/simulation-api.ts'
import { openChannel } from './open-channel.ts'
import { RemoteObjects } from './remote-objects.ts'

type Fields<Result> = Readonly<Record<keyof Result, true>>

const resultFields: Fields<SimulationResult> = {
  ok: true,
  problems: true,
  peers: true,
  operations: true,
  schedule: true,
  selection: true,
  trace: true,
  fingerprint: true,
  statistics: true,
  replay: true
}

/**
 * Runs one simulation. Failures are listed in the result. Await it: reading a field of the promise
 * blocks, and is deprecated.
 */
export function simulate(given: SimulationOptions): Promise<SimulationResult> & SimulationResult {
  const options = { ...given }
  return awaitedOrBlocking(
    resultFields,
    () => simulateAwaited(options),
    () => simulateBlocking(options)
  )
}

/**
 * Reduces the failing run of `options`, which failed with `result`. Await it: reading a field of
 * the promise blocks, and is deprecated.
 */
export function shrink(
  options: SimulationOptions,
  result: SimulationResult,
  how: ShrinkOptions = {}
): Promise<ShrunkRun> & ShrunkRun {
  return awaitedOrBlocking<ShrunkRun>(
    { options: true, result: true, runs: true },
    () => shrinkAwaited(options, result, how),
    () => shrinkBlocking(options, result, how)
  )
}

function simulateBlocking(options: SimulationOptions): SimulationResult {
  const objects = new RemoteObjects(openChannel())
  try {
    objects.ask('create', 0, 'simulator')
    return objects.ask('call', 0, 'simulate', options) as SimulationResult
  } finally {
    objects.close()
  }
}

function shrinkBlocking(
  options: SimulationOptions,
  failed: SimulationResult,
  how: ShrinkOptions
): ShrunkRun {
  const runs = shrinking(options, failed, how)
  for (let next = runs.next(); ;) {
    if (next.done === true) return next.value
    const result = how.run?.(next.value) ?? simulateBlocking(next.value)
    if (!('ok' in result))
      throw new StoreError(
        'ERR_USAGE',
        'The function `run` answers a promise, so await the result of shrink.'
      )
    next = runs.next(result)
  }
}

/**
 * The awaited run begins in the next microtask, and only if no field was read by then. So a caller
 * of either kind causes one run.
 */
function awaitedOrBlocking<Result extends object>(
  fields: Fields<Result>,
  awaited: () => Promise<Result>,
  blocking: () => Result
): Promise<Result> & Result {
  let known: Result | undefined
  const promise = Promise.resolve().then(async () => (known ??= await awaited()))
  const read = (): Result => {
    // A caller who reads fields gets a failure thrown, and does not look at the promise.
    promise.catch(() => undefined)
    return (known ??= blocking())
  }
  const getters = Object.keys(fields).map(
    name => [name, { enumerable: true, get: (): unknown => Reflect.get(read(), name) }] as const
  )
  return Object.defineProperties(promise, Object.fromEntries(getters)) as Promise<Result> & Result
}
