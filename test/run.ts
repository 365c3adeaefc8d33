/**
 * `npm test`: the checks of every commit. The output ends with the failures and the count.
 *
 *   npm test                        the formatter, the compiler, and the essential and quick files
 *   npm run test:rest               all other checks, with this commit's turn of the slowest files,
 *                                   the middle releases, the long tests and the planted bugs
 *   npm run test:all                both, with every slow file and every release
 *   npm test -- lint unit           only these steps
 *   npm test -- FILE [-t TITLE]     these files or folders, with their long tests
 *   npm test -- --share N           the files in share N of the long tests
 *   npm test -- --long              all files with their long tests, and the whole of each sample
 */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, resolve, sep } from 'node:path'
import { parseArgs } from 'node:util'
import { ensureBrowser } from './setup/browser.ts'
import { isBuilt } from './setup/built.ts'
import { commitCount } from './setup/commit-count.ts'
import { garbageFlags, goSettings } from './setup/cpu-settings.ts'
import { projectFolder } from './setup/project.ts'
import { hasHistory, missingHistory } from './setup/release-sources.ts'
import fileSeconds from './setup/runner/file-seconds.json' with { type: 'json' }
import {
  longestFirst,
  longShare,
  longShares,
  needsHistory,
  projectOf,
  projects,
  testFiles,
  tiersOf
} from './setup/runner/plan.ts'
import {
  counted,
  tests,
  tool,
  type Outcome,
  type Step,
  type StepOptions
} from './setup/runner/steps.ts'
import { addTallies, toolTally, type Tally } from './setup/runner/tally.ts'
import { filesOutOfTurn } from './setup/runner/turns.ts'
import { sample } from './setup/sample.ts'

const { isLong, isRest, isAll, title, shares, names } = readArguments()
const isWholeRun = names.length === 0 && shares.length === 0
const results = join(projectFolder, 'test-results')
const allFiles = longestFirst(testFiles(), fileSeconds)
const nothing: Tally = { passed: 0, failed: 0, skipped: 0 }
const outcomes: (Outcome & { readonly name: string })[] = []

const build = tool('build', 'npm', 'run', '--silent', 'build')
const bundle = tool('bundle', 'node', 'test/setup/program-bundle.ts')
const chromium: Step = {
  name: 'chromium',
  run: () => {
    ensureBrowser()
    return Promise.resolve(nothing)
  }
}
const quickTools = [
  tool('format', 'oxfmt', '--check'),
  tool('compile', 'tsc', '--checkers', '1', '-p', 'src', '--noEmit')
]
const slowTools = [
  tool('typecheck', 'npm', 'run', '--silent', 'typecheck'),
  tool('lint', 'npm', 'run', '--silent', 'lint'),
  tool('unused', 'knip')
]
const tools = [...quickTools, ...slowTools]
const fuzz = tool('fuzz', 'node', 'test/long/fuzz/run.ts', '--mutants', `${sample(20_000, isLong)}`)
const simulation = counted(
  'simulation',
  'node',
  ...garbageFlags,
  'test/simulated/simulation/run.ts'
)
const plantedShare = (by: 'seed' | 'test'): Step =>
  tool(`planted-by-${by}`, 'node', 'test/simulated/planted-bugs/run.ts', '--share', '--by', by)
/** The steps that can be asked for by name, beside the projects. */
const namedSteps = [...tools, build, chromium, fuzz, simulation]

function queue(name: string, files: readonly string[], withLongTests: readonly string[]): Step {
  const isTimed = isWholeRun && title === undefined && !isLong
  return tests(name, {
    files,
    withLongTests,
    title,
    isVerbose: !isWholeRun,
    ...(isTimed && { secondsFile: join(results, `${name}.seconds.json`) })
  })
}

/** Runs steps one after the other, also after one has failed. */
async function run(steps: readonly Step[], options: StepOptions = {}): Promise<void> {
  for (const { name, run: runStep } of steps) {
    const startedAt = performance.now()
    const logFile = isWholeRun ? join(results, `${name}.log`) : undefined
    let outcome: Outcome = toolTally(1)
    try {
      outcome = await runStep({ ...options, logFile })
    } catch (error) {
      console.error(error instanceof Error ? error.message : error)
    }
    outcomes.push({ ...outcome, name })
    const seconds = Math.round((performance.now() - startedAt) / 1000)
    console.log(`=== ${name}: ${outcome.passed} passed, ${outcome.failed} failed (${seconds} s)`)
  }
}

/** Builds, and finds a browser, if these files need it. */
async function prepare(files: readonly string[]): Promise<void> {
  const needed = new Set(files.map(projectOf))
  if (needed.has('e2e') || needed.has('package')) {
    await Promise.all([run(isBuilt ? [] : [build]), run([bundle]), run([chromium])])
    process.env['DYNAMESH_TEST_BUILT'] = 'true'
  } else if (needed.has('browser')) await run([chromium])
}

/** Without the history, one failure stands for all files that need it. Returns the others. */
function runnable(files: readonly string[]): readonly string[] {
  if (hasHistory()) return files
  console.error(missingHistory)
  const failures = [missingHistory, ...files.filter(needsHistory).map(file => `Not run: ${file}`)]
  outcomes.push({ ...toolTally(1), name: 'history', failures })
  return files.filter(file => !needsHistory(file))
}

async function runFirstTier(): Promise<void> {
  // This tier must pass in a ZIP. With the repository hidden, a test that reaches the history in
  // some other way fails for its author too.
  process.env['GIT_DIR'] = join(scratch, 'hidden-by-npm-test')
  const files = longestFirst(tiersOf(allFiles, fileSeconds).first, fileSeconds)
  await Promise.all([run(quickTools), run([queue('tests', files, [])])])
  delete process.env['GIT_DIR']
}

/**
 * Tests with real processes wait for much of their time, but time out beside too many others. So
 * few of them run at once, and simulations fill the gaps at a low priority.
 */
async function runRest(): Promise<void> {
  const turn = commitCount()
  const share = turn % longShares
  const waiting = isAll ? [] : filesOutOfTurn(turn)
  const withLongTests = longShare(testFiles(), share).filter(file => !waiting.includes(file))
  console.log(`Share ${share} of the long tests: ${withLongTests.join(', ')}`)
  if (!isAll) {
    process.env['DYNAMESH_TEST_TURN'] = `${turn}`
    console.log(`Left to other commits, and to npm run test:all: ${waiting.join(', ')}`)
  }
  const rest = tiersOf(allFiles, fileSeconds).rest.filter(file => !waiting.includes(file))
  // The table does not know how long those take, so they start first.
  const files = runnable([...new Set([...withLongTests, ...rest])])
  // Vitest has a separate pool for these, which would run on top of the queue's workers.
  const inBrowser = files.filter(file => projectOf(file) === 'browser')
  const inNodejs = files.filter(file => projectOf(file) !== 'browser')
  await prepare(files)
  const gaps = run([...slowTools, simulation, plantedShare('seed')], { isLowPriority: true })
  await run([queue('slow-tests', inNodejs, withLongTests)])
  await Promise.all([
    run([queue('browser', inBrowser, withLongTests), fuzz]),
    run([plantedShare('test')]),
    gaps
  ])
}

async function runLong(): Promise<void> {
  const files = runnable(allFiles)
  await prepare(files)
  await Promise.all([
    run([queue('tests', files, files), fuzz]),
    run([...tools, simulation], { isLowPriority: true })
  ])
}

async function runNamed(): Promise<void> {
  const steps = namedSteps.filter(step => names.includes(step.name))
  const paths = names.filter(
    name => !projects.includes(name) && steps.every(step => step.name !== name)
  )
  const chosen = [
    ...paths.flatMap(filesAt),
    ...shares.flatMap(share => longShare(testFiles(), share))
  ]
  const files = allFiles.filter(file => chosen.includes(file) || names.includes(projectOf(file)))
  await prepare(files)
  await run(steps)
  if (files.length > 0) await run([queue('tests', files, isLong ? files : chosen)])
}

/** npm starts scripts in the project's folder, and says in `INIT_CWD` where the command was typed. */
function filesAt(name: string): readonly string[] {
  const found = [process.env['INIT_CWD'] ?? '.', projectFolder]
    .map(folder => resolve(folder, name))
    .find(path => existsSync(path))
  if (found === undefined) {
    const steps = [...namedSteps.map(step => step.name), ...projects]
    refuse(`${name} is neither a file nor a step. The steps are: ${steps.join(', ')}.`)
  }
  const path = relative(projectFolder, found).split(sep).join('/')
  const files = allFiles.filter(file => `${file}/`.startsWith(`${path}/`))
  if (files.length === 0) refuse(`${path} has no tests. They are in test/{${projects.join()}}.`)
  return files
}

function readArguments() {
  const usage = 'Usage: npm test -- [--long] [--share N] [-t TITLE] [STEP | FILE | FOLDER ...]'
  try {
    const options = {
      long: { type: 'boolean', default: false },
      rest: { type: 'boolean', default: false },
      all: { type: 'boolean', default: false },
      share: { type: 'string', multiple: true },
      title: { type: 'string', short: 't' }
    } as const
    const { values, positionals } = parseArgs({ options, allowPositionals: true })
    const numbers = (values.share ?? []).map(text =>
      /^\d+$/.test(text) ? Number(text) : refuse(usage)
    )
    return {
      isLong: values.long,
      isRest: values.rest,
      isAll: values.all,
      title: values.title,
      shares: numbers,
      names: positionals
    }
  } catch {
    return refuse(usage)
  }
}

function refuse(reason: string): never {
  console.error(reason)
  process.exit(2)
}

/** `.ci/run` reads the two files. */
function summarize(): void {
  const total = outcomes.reduce(addTallies, nothing)
  const failed = outcomes
    .filter(outcome => outcome.failed > 0)
    .flatMap(({ name, failures = [] }) => [
      `\nFailed: ${name}`,
      ...failures.map(line => `  ${line}`)
    ])
    .map(line => `${line.replace(`${projectFolder}/`, '')}\n`)
    .join('')
  const summary = `${total.passed} passed, ${total.failed} failed\n`
  writeFileSync(join(results, 'summary.txt'), summary)
  writeFileSync(join(results, 'failed.txt'), failed)
  if (total.skipped > 0) console.log(`\nSkipped tests: ${total.skipped}`)
  process.stdout.write(`${failed}\n${summary}`)
  process.exitCode = total.failed > 0 ? 1 : 0
}

// Whatever tests and their processes leave behind goes with it. The name is short, because it is
// part of the paths of sockets.
const scratch = mkdtempSync(join(tmpdir(), 'mesh-'))
process.once('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 3 }))
Object.assign(process.env, {
  ...goSettings,
  // The tests start hundreds of processes, each of which would compile the same modules.
  NODE_COMPILE_CACHE: join(projectFolder, 'node_modules', '.cache', 'compiled'),
  ...process.env,
  DYNAMESH_TEST_LONG: `${isLong}`,
  TMPDIR: scratch
})
mkdirSync(results, { recursive: true })

if (!isWholeRun) await runNamed()
else if (isLong) await runLong()
else {
  if (!isRest) await runFirstTier()
  if (isRest || isAll) await runRest()
}
summarize()
