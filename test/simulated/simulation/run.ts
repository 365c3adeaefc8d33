/**
 * The long run of the simulator, on all cores: the seeds that once failed, those that find the
 * planted bugs, and a range of others.
 *
 *   node test/simulated/simulation/run.ts                        10 seeds with 300 calls each
 *   node test/simulated/simulation/run.ts --seeds 5000..9000     others
 *   node test/simulated/simulation/run.ts --report FILE          also writes the counts as JSON
 *
 * Each of these counts as one check: a seed that once failed; the seeds that find planted bugs; the
 * seeds with tabs; those with visits; a group of 100 seeds; a kind of fault, which must have
 * happened; a way in which a call can end, which must have been seen. A seed that fails is shrunk,
 * and its story is printed.
 */
import { writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { failureStory, progressText, totalsText } from '../../../src/cli/dev/seeds/report.ts'
import { runSeeds, type SeedRange } from '../../../src/cli/dev/seeds/seed-range.ts'
import type { ReportedRun } from '../../../src/cli/dev/seeds/jobs.ts'
import { WorkerPool } from '../../../src/cli/dev/seeds/worker-pool.ts'
import { addTotals, noTotals, type SimulationTotals } from '../../../src/simulation/run/totals.ts'
import findingSeeds from '../planted-bugs/finding-seeds.json' with { type: 'json' }
import { plantedBugs } from '../planted-bugs/planted-bugs.ts'
import { isLong, sample } from '../../setup/sample.ts'
import { storySimulator } from '../../stories/command.ts'
import { failedSeeds } from './failed-seeds.ts'

const operations = 300
const seedsPerCheck = 100
const seedsWithTabs = sample(24)
const seedsWithVisits = sample(16)
const latestFailedSeeds = 6
/** The run stops after this many failures. */
const failuresMax = 5
const shrinkRunsMax = 800
const progressEveryMs = 10_000
const outcomesExpected = [
  'put ok',
  'get ok',
  'put quorum',
  'put crashed',
  'put full',
  'put failed',
  'put overloaded',
  'update ok',
  'get quorum',
  'get crashed',
  'range ok',
  'range quorum'
]
/**
 * Few seeds cut a reader off from the owners of a list. These do it several times, so a change of
 * timing hardly hides it.
 */
const rareOutcomeSeeds = [40, 45]
/** The share of calls that must succeed despite the faults. */
const okShareMin = 0.7

const { seeds, report } = parseArgs({
  options: { seeds: { type: 'string', default: `1..${sample(40)}` }, report: { type: 'string' } }
}).values
const failedChecks: string[] = []
let passed = 0

function check(name: string, isGood: boolean): void {
  if (isGood) passed += 1
  else failedChecks.push(name)
}

async function runFailedSeeds(
  pool: WorkerPool
): Promise<{ totals: SimulationTotals; failures: readonly ReportedRun[] }> {
  const finding = Object.entries(findingSeeds).flatMap(([name, seed]) => {
    const {
      devices = false,
      tabs = false,
      visits = false,
      mailboxes = false,
      links = false,
      roles,
      day
    } = plantedBugs.find(bug => bug.name === name) ?? {}
    if (day === true || roles === true) return []
    return {
      seed,
      operations,
      ...(devices && { devices }),
      ...(tabs && { tabs }),
      ...(visits && { visits }),
      ...(mailboxes && { mailboxes }),
      ...(links && { links })
    }
  })
  const withTabs = Array.from({ length: seedsWithTabs }, (_, index) => ({
    seed: index + 1,
    operations,
    tabs: true
  }))
  const withVisits = Array.from({ length: seedsWithVisits }, (_, index) => ({
    seed: index + 1,
    operations,
    visits: true,
    ...(index % 2 === 1 && { mailboxes: true })
  }))
  // CI takes the latest: a seed repeats its fault only until the protocol's timing changes.
  const kept = report === undefined || isLong ? failedSeeds : failedSeeds.slice(-latestFailedSeeds)
  const all = [
    ...kept.map(({ found: _found, ...options }) => options),
    ...finding,
    ...withTabs,
    ...withVisits,
    ...rareOutcomeSeeds.map(seed => ({ seed, operations }))
  ]
  const runs = [...new Map(all.map(options => [JSON.stringify(options), options])).values()]
  // One job for each, so that all cores have work.
  const results = await Promise.all(runs.map(run => pool.run({ type: 'run', runs: [run] })))
  const reported = results.flatMap(result => result.reported)
  for (const { found, ...options } of kept)
    check(
      `seed ${options.seed}: ${found}`,
      reported.every(run => JSON.stringify(run.options) !== JSON.stringify(options))
    )
  check(
    'the seeds with rare outcomes',
    !reported.some(({ options }) => rareOutcomeSeeds.includes(Number(options.seed)))
  )
  check('the seeds with tabs', !reported.some(({ options }) => 'tabs' in options))
  check('the seeds with visits', !reported.some(({ options }) => 'visits' in options))
  const isFinding = ({ options }: ReportedRun): boolean =>
    finding.some(run => JSON.stringify(run) === JSON.stringify(options))
  check('the seeds that find planted bugs', !reported.some(isFinding))
  return { totals: results.map(result => result.totals).reduce(addTotals), failures: reported }
}

async function runRange(
  pool: WorkerPool,
  range: SeedRange
): Promise<{ totals: SimulationTotals; failures: readonly ReportedRun[] }> {
  const startedAtMs = performance.now()
  let totals = noTotals
  let toldAtMs = 0
  const failures: ReportedRun[] = []
  for (let first = range.first; first <= range.last; first += seedsPerCheck) {
    const last = Math.min(first + seedsPerCheck - 1, range.last)
    const part = await runSeeds({
      pool,
      range: { first, last },
      common: { operations },
      untilMs: Number.POSITIVE_INFINITY,
      failuresMax: Number.POSITIVE_INFINITY,
      signal: new AbortController().signal,
      progress: () => {}
    })
    totals = addTotals(totals, part.totals)
    failures.push(...part.failures)
    check(`seeds ${first}..${last}`, part.failures.length === 0)
    const elapsedMs = performance.now() - startedAtMs
    if (elapsedMs - toldAtMs > progressEveryMs) {
      console.log(progressText(totals, failures, elapsedMs))
      toldAtMs = elapsedMs
    }
    if (failures.length >= failuresMax) break
  }
  console.log(`\n${totalsText(totals, failures.length, performance.now() - startedAtMs)}\n`)
  return { totals, failures }
}

function checkCoverage(
  { faults, outcomes: all }: SimulationTotals,
  { outcomes }: SimulationTotals
): void {
  // Seeds keep graves, and so they hardly ever discard a copy. The scenarios and the stories do.
  for (const [kind, times] of Object.entries(faults).filter(([each]) => each !== 'discarded'))
    check(`the fault ${kind} happened`, times > 0)
  for (const outcome of outcomesExpected)
    check(`a call ended with: ${outcome}`, (all[outcome] ?? 0) > 0)
  // The pages of a feed are no calls.
  const calls = Object.entries(outcomes).reduce(
    (sum, [outcome, times]) => (outcome.startsWith('feed ') ? sum : sum + times),
    0
  )
  const ok = (outcomes['put ok'] ?? 0) + (outcomes['get ok'] ?? 0)
  check(`${Math.round(okShareMin * 100)} % of all calls succeeded`, ok > calls * okShareMin)
}

async function tellFailures(pool: WorkerPool, failures: readonly ReportedRun[]): Promise<void> {
  for (const { options } of failures.slice(0, failuresMax)) {
    console.log(`${JSON.stringify(options)} fails; it is being made small`)
    const { reported } = await pool.run({ type: 'shrink', options, runsMax: shrinkRunsMax })
    for (const run of reported) console.log(`${failureStory(run, storySimulator.command)}\n`)
  }
}

const [first = 1, last = first] = seeds.split('..').map(Number)
// Beside other tests it takes half of the cores: each thread compiles the store again.
const pool = new WorkerPool(
  storySimulator.workerFile,
  report === undefined ? availableParallelism() : Math.ceil(availableParallelism() / 2)
)
const once = await runFailedSeeds(pool)
const { totals, failures } = await runRange(pool, { first, last })
// Kept seeds have the rare faults, and more refused calls than is usual.
checkCoverage(addTotals(totals, once.totals), totals)
await tellFailures(pool, [...once.failures, ...failures])
await pool.close()
for (const name of failedChecks) console.log(`failed: ${name}`)
console.log(`${passed} passed, ${failedChecks.length} failed`)
if (report !== undefined)
  await writeFile(report, JSON.stringify({ passed, failed: failedChecks.length, skipped: 0 }))
process.exitCode = failedChecks.length === 0 ? 0 : 1
