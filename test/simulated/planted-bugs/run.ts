/**
 * `npm run long -- planted-bugs`: plants each bug in a copy of the sources, and searches for a seed
 * that finds it.
 *
 *   npm run long -- planted-bugs                        all bugs, on both cores
 *   npm run long -- planted-bugs --only NAME         one bug; may be given several times
 *   npm run long -- planted-bugs --seeds 500         the seeds 1 to 500 for each bug (default 2,000)
 *   npm run long -- planted-bugs --at 26,28          these seeds
 *   npm run long -- planted-bugs --workers 1         processes at a time (default: one for each core)
 *   npm run long -- planted-bugs --devices --only NAME   searches with the runs on devices, also for a bug that has a test
 *   npm run long -- planted-bugs --keep              writes down which seed found which bug
 *
 * A bug that seeds rarely reach is found by a test (`foundBy`). Seeds that found bugs before
 * (`finding-seeds.json`) are tried first; `npm test` runs them all. The unchanged sources must pass
 * those seeds, or their failure proves nothing. Exits with 1 when one of them fails, or when a bug
 * was not found.
 */
import { writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { checkersOf } from './checker-names.ts'
import findingSeeds from './finding-seeds.json' with { type: 'json' }
import { hunt, isFoundBy, type Catch } from './hunters.ts'
import { plantedBugs, type PlantedBug } from './planted-bugs.ts'
import { compilerErrors, plant } from './planting.ts'

const { values } = parseArgs({
  options: {
    only: { type: 'string', multiple: true },
    seeds: { type: 'string', default: '2000' },
    at: { type: 'string' },
    devices: { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false },
    workers: { type: 'string', default: `${availableParallelism()}` }
  }
})
const seeds = Number(values.seeds)
const range =
  values.at?.split(',').map(Number) ?? Array.from({ length: seeds }, (_, index) => index + 1)
const workers = Number(values.workers)
const known: Record<string, number> = { ...findingSeeds }
const named = plantedBugs.filter(
  ({ name }) => values.only === undefined || values.only.includes(name)
)
const bugs = values.devices
  ? named.map(({ foundBy: _test, ...bug }): PlantedBug => ({ ...bug, devices: true }))
  : named
const isUsable =
  Number.isInteger(seeds) &&
  seeds > 0 &&
  Number.isInteger(workers) &&
  workers > 0 &&
  bugs.length > 0

if (isUsable) {
  const startedAt = performance.now()
  const found = await huntAll()
  const clean = await control(false)
  const cleanWithDevices = await control(true)
  const seconds = (performance.now() - startedAt) / 1000
  console.log(
    `\n${found} of ${bugs.length} planted bugs were found within ${range.length} seeds, in ${seconds.toFixed(0)} s`
  )
  if (values.keep && !values.devices)
    await writeFile(
      new URL('finding-seeds.json', import.meta.url),
      `${JSON.stringify(sorted(known), undefined, 2)}\n`
    )
  process.exitCode = clean && cleanWithDevices && found === bugs.length ? 0 : 1
} else {
  console.error(
    `Usage: npm run long -- planted-bugs [--only NAME] [--seeds N] [--workers N]\n${plantedBugs.map(({ name }) => `  ${name}`).join('\n')}`
  )
  process.exitCode = 2
}

/** Sorts by name, and drops the seeds of bugs that are no longer listed. */
function sorted(seedsByBug: Readonly<Record<string, number>>): Readonly<Record<string, number>> {
  const names = new Set(plantedBugs.map(({ name }) => name))
  return Object.fromEntries(
    Object.entries(seedsByBug)
      .filter(([name]) => names.has(name))
      .sort()
  )
}

/** The seeds that found these bugs, in runs with devices or in runs without. */
function seedsOf(some: readonly PlantedBug[], withDevices: boolean): readonly number[] {
  return some.flatMap(({ name, devices = false }) =>
    devices === withDevices ? (known[name] ?? []) : []
  )
}

/** True when the unchanged sources pass the seeds that found bugs. */
async function control(devices: boolean): Promise<boolean> {
  const caughtBy = new Set(seedsOf(bugs, devices))
  if (caughtBy.size === 0) return true
  const planting = plant(undefined)
  try {
    const waiting = [...caughtBy].sort((a, b) => a - b)
    let clean = true
    const work = async (): Promise<void> => {
      for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
        const { seed, problems } = await hunt(planting, [next], devices)
        if (seed !== undefined)
          console.log(`without any bug seed ${seed} fails: ${problems[0] ?? ''}`)
        clean &&= seed === undefined
      }
    }
    await Promise.all(Array.from({ length: workers }, work))
    if (clean)
      console.log(
        `\ncontrol: the sources as they are pass the ${caughtBy.size} seeds that found bugs`
      )
    return clean
  } finally {
    planting.remove()
  }
}

/** How many bugs were found. */
async function huntAll(): Promise<number> {
  console.log(line('bug', 'seed', 'seconds', 'found by'))
  const waiting = [...bugs]
  let found = 0
  const work = async (): Promise<void> => {
    for (let bug = waiting.shift(); bug !== undefined; bug = waiting.shift()) {
      if (await huntOne(bug)) found += 1
    }
  }
  await Promise.all(Array.from({ length: workers }, work))
  return found
}

async function huntOne(bug: PlantedBug): Promise<boolean> {
  const planting = plant(bug)
  try {
    const errors = compilerErrors(planting)
    if (errors !== '') {
      console.log(line(bug.name, '-', '-', `does not compile: ${errors}`))
      return false
    }
    if (bug.foundBy !== undefined) {
      delete known[bug.name]
      const isFound = await isFoundBy(planting, bug.foundBy)
      console.log(
        line(
          bug.name,
          'test',
          '-',
          isFound ? bug.foundBy : `NOT FOUND by ${bug.foundBy}: ${bug.breaks}`
        )
      )
      return isFound
    }
    const { devices = false } = bug
    const caught = await hunt(
      planting,
      [...new Set([...seedsOf([bug, ...plantedBugs], devices), ...range])],
      devices
    )
    if (caught.seed === undefined) delete known[bug.name]
    else known[bug.name] = caught.seed
    tell(bug, caught)
    return caught.seed !== undefined
  } finally {
    planting.remove()
  }
}

function tell({ name, breaks }: PlantedBug, { seed, problems, ms }: Catch): void {
  const seconds = (ms / 1000).toFixed(1)
  if (seed === undefined) console.log(line(name, 'none', seconds, `NOT FOUND: ${breaks}`))
  else console.log(line(name, `${seed}`, seconds, checkersOf(problems).join(', ')))
}

function line(name: string, seed: string, seconds: string, foundBy: string): string {
  return `${name.padEnd(34)} ${seed.padStart(5)} ${seconds.padStart(8)}  ${foundBy}`
}
