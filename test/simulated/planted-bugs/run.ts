/**
 * `npm run long -- planted-bugs`: plants each bug in a copy of the sources, and searches for a seed
 * that finds it.
 *
 *   --only NAME    one bug; may be given several times (default: all)
 *   --excuses      the bugs beside the cases that the checks excuse (`excuse-bugs.ts`)
 *   --seeds 500    the seeds 1 to 500 for each bug (default: 2,000)
 *   --at 26,28     these seeds
 *   --workers 1    processes at a time (default: one for each core)
 *   --devices      searches with the runs on devices, also for a bug that has a test
 *   --share        one of 30 shares of the bugs, with 200 seeds at most; each commit takes the next
 *   --by seed      only the bugs that a seed finds, or with `test` the others
 *   --keep         writes down which seed or test found which bug
 *
 * A bug that seeds rarely reach is found by a test file (`foundBy`). The seeds and the tests that
 * found bugs before (`finding-seeds.json`, `finding-tests.json`) are tried first. A test or a seed
 * finds a bug only if it passes without the bug. Exits with 1 when one of them does not, or when a
 * bug was not found.
 */
import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { commitCount } from '../../setup/commit-count.ts'
import { longShares } from '../../setup/runner/plan.ts'
import {
  firstSeedWithBox,
  firstSeedWithDerived,
  firstSeedWithHooks,
  firstSeedWithRules,
  firstSeedWithStream,
  firstSeedWithTeams
} from '../app/day/scene.ts'
import { checkersOf } from './checker-names.ts'
import findingSeeds from './finding-seeds.json' with { type: 'json' }
import findingTests from './finding-tests.json' with { type: 'json' }
import { Control, runKindOf, seedThatFinds, testThatFinds, type Catch } from './hunters.ts'
import type { PlantedBug } from './planted-bug.ts'
import { plantedBugs } from './planted-bugs.ts'
import { compilerErrors, plant, type Planting } from './planting.ts'

const { values } = parseArgs({
  options: {
    only: { type: 'string', multiple: true },
    seeds: { type: 'string', default: '2000' },
    by: { type: 'string' },
    at: { type: 'string' },
    devices: { type: 'boolean', default: false },
    excuses: { type: 'boolean', default: false },
    share: { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false },
    workers: { type: 'string', default: `${availableParallelism()}` }
  }
})
const seeds = Number(values.seeds)
const range =
  values.at?.split(',').map(Number) ??
  Array.from({ length: values.share ? 200 : seeds }, (_, index) => index + 1)
const workers = Number(values.workers)
const known: Record<string, number> = { ...findingSeeds }
const knownTitles: Record<string, string> = { ...findingTests }
const turn = values.share ? commitCount() % longShares : undefined
const named = plantedBugs.filter(
  ({ name, beside, foundBy }, index) =>
    (values.by === undefined || values.by === (foundBy === undefined ? 'seed' : 'test')) &&
    (values.only?.includes(name) ?? true) &&
    (!values.excuses || beside !== undefined) &&
    (turn === undefined || index % longShares === turn)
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
  const unplanted = plant(undefined)
  const control = new Control(unplanted)
  const found = await huntAll(control).finally(() => unplanted.remove())
  for (const failure of control.failures) console.log(`without any bug, ${failure} fails`)
  const seconds = (performance.now() - startedAt) / 1000
  console.log(`\n${found} of ${bugs.length} planted bugs were found, in ${seconds.toFixed(0)} s`)
  process.exitCode = control.failures.length === 0 && found === bugs.length ? 0 : 1
} else {
  console.error(
    'Usage: npm run long -- planted-bugs [--only NAME] [--seeds N] [--workers ' +
      `N]\n${plantedBugs.map(({ name }) => `  ${name}`).join('\n')}`
  )
  process.exitCode = 2
}

/** Sorts by name, and drops the bugs that are no longer listed. */
function save(file: string, byBug: Readonly<Record<string, number | string>>): void {
  const names = new Set(plantedBugs.map(({ name }) => name))
  const entries = Object.entries(byBug).filter(([name]) => names.has(name))
  const text = JSON.stringify(Object.fromEntries(entries.sort()), undefined, 2)
  writeFileSync(new URL(file, import.meta.url), `${text}\n`)
}

/** The seeds that found bugs in the same kind of run as this bug has, its own seed first. */
function seedsFor(bug: PlantedBug): readonly number[] {
  return [bug, ...plantedBugs].flatMap(other =>
    runKindOf(other) === runKindOf(bug) && other.teams === bug.teams && other.model === bug.model
      ? (known[other.name] ?? [])
      : []
  )
}

/** How many bugs were found. */
async function huntAll(control: Control): Promise<number> {
  console.log(line('bug', 'seed', 'seconds', 'found by'))
  const waiting = [...bugs]
  let found = 0
  const work = async (): Promise<void> => {
    const planting = plant(undefined)
    try {
      for (let bug = waiting.shift(); bug !== undefined; bug = waiting.shift()) {
        if (await huntOne(planting, bug, control)) found += 1
        if (!values.keep || values.devices) continue
        // After each bug, so that an interrupted run keeps what it has found.
        save('finding-seeds.json', known)
        save('finding-tests.json', knownTitles)
      }
    } finally {
      planting.remove()
    }
  }
  await Promise.all(Array.from({ length: workers }, work))
  return found
}

async function huntOne(planting: Planting, bug: PlantedBug, control: Control): Promise<boolean> {
  planting.replant(bug)
  const errors = compilerErrors(planting, bug)
  if (errors !== '') {
    console.log(line(bug.name, '-', '-', `does not compile: ${errors}`))
    return false
  }
  if (bug.foundBy !== undefined) return huntByTest(planting, bug, bug.foundBy, control)
  const days = [
    [bug.box, firstSeedWithBox],
    [bug.derived, firstSeedWithDerived],
    [bug.hooks, firstSeedWithHooks],
    [bug.stream, firstSeedWithStream],
    [bug.model, firstSeedWithRules],
    [bug.teams, firstSeedWithTeams]
  ] as const
  const first = days.find(([isNeeded]) => isNeeded)?.[1] ?? 1
  const skipped = values.at === undefined ? first - 1 : 0
  const tried = [...new Set([...seedsFor(bug), ...range.map(seed => seed + skipped)])]
  const caught = await seedThatFinds(planting, bug, tried, control)
  if (caught.seed === undefined) delete known[bug.name]
  else known[bug.name] = caught.seed
  tell(bug, caught)
  return caught.seed !== undefined
}

async function huntByTest(
  planting: Planting,
  { name, breaks }: PlantedBug,
  file: string,
  control: Control
): Promise<boolean> {
  const startedAt = performance.now()
  const { isFound, title } = await testThatFinds(planting, file, control, knownTitles[name])
  delete known[name]
  if (isFound && title !== undefined) knownTitles[name] = title
  else delete knownTitles[name]
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  console.log(line(name, 'test', seconds, isFound ? file : `NOT FOUND by ${file}: ${breaks}`))
  return isFound
}

function tell({ name, breaks, beside }: PlantedBug, { seed, problems, ms }: Catch): void {
  const seconds = (ms / 1000).toFixed(1)
  if (seed === undefined) console.log(line(name, 'none', seconds, `NOT FOUND: ${breaks}`))
  else console.log(line(name, `${seed}`, seconds, checkersOf(problems).join(', ')))
  if (beside !== undefined) console.log(`  beside the excuse: ${beside}`)
}

function line(name: string, seed: string, seconds: string, foundBy: string): string {
  return `${name.padEnd(34)} ${seed.padStart(5)} ${seconds.padStart(8)}  ${foundBy}`
}
