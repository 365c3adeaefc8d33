/**
 * `npm test`: the checks of every commit, and one line at the end that adds up what the runners
 * reported.
 *
 *   npm test                          every step, with the tests of the first tier
 *   npm run test:rest                 the second tier, and a tenth of the planted bugs
 *   npm test -- lint unit             only these steps
 *   npm test -- FILE [-t TITLE]       these files or folders, with their long tests
 *   npm test -- --long                both tiers, the long tests, and the whole of each sample
 *
 * A tool (compiler, linter, ...) is one check: it passes or fails. A test project counts its tests
 * one by one, as Vitest's own report gives them; a file that cannot be loaded and an error outside
 * of any test count as one failure each. The simulator counts its own checks: groups of seeds,
 * seeds that once failed, faults that must have happened.
 */
import { spawn } from 'node:child_process'
import { existsSync, globSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { constants, setPriority, tmpdir } from 'node:os'
import { join, relative, resolve, sep } from 'node:path'
import { parseArgs } from 'node:util'
import {
  addTallies,
  commandTally,
  failuresOf,
  type Report,
  type Tally,
  toolTally,
  vitestTally
} from './setup/tally.ts'
import { ensureBrowser } from './setup/browser.ts'
import { projectFolder } from './setup/project.ts'
import { sample, withoutLongTests } from './setup/sample.ts'
import { secondTier } from './setup/second-tier.ts'

/**
 * A `spare` step takes only the processor time that others leave, so nothing in it may have a
 * timeout.
 */
type Pace = 'normal' | 'spare'

interface Step {
  readonly name: string
  readonly run: (pace: Pace) => Promise<Tally>
}

/** What failed, told again at the end. */
const failures: string[] = []
const { isLong, isRest, title, wanted } = readArguments()

/**
 * The compiler and the linter are Go programs. With one thread and fewer collections they do a
 * third less work.
 */
const thriftyGo = { GOMAXPROCS: '1', GOGC: '300', GOMEMLIMIT: '2GiB' }
/** The tests start hundreds of processes, each of which would compile the same modules. */
const compileCache = {
  NODE_COMPILE_CACHE: join(projectFolder, 'node_modules', '.cache', 'compiled')
}
const env: NodeJS.ProcessEnv = {
  ...thriftyGo,
  ...compileCache,
  ...process.env,
  DYNAMESH_TEST_LONG: `${isLong}`
}

/** Runs a command with its output shown, and answers its exit code. */
function run(command: string, args: readonly string[], pace: Pace = 'normal'): Promise<number> {
  return new Promise((done, reject) => {
    const shell = process.platform === 'win32'
    const child = spawn(command, args, { cwd: projectFolder, stdio: 'inherit', shell, env })
    if (pace === 'spare' && child.pid !== undefined)
      setPriority(child.pid, constants.priority.PRIORITY_LOW)
    child.once('error', reject)
    child.once('exit', (code, signal) => done(code ?? (signal === null ? 1 : 128)))
  })
}

/** A tool that passes or fails as a whole. */
const tool = (name: string, command: string, ...args: string[]): Step => ({
  name,
  run: async pace => toolTally(await run(command, args, pace))
})

/** Projects of `vite.config.ts`, in one run of Vitest. */
const projects = (...names: string[]): Step => ({
  name: names.join(', '),
  run: () =>
    runVitest([
      ...names.flatMap(name => ['--project', name]),
      ...(isLong ? [] : [withoutLongTests]),
      ...(isLong || wanted.length > 0 ? [] : names.flatMap(filesOfTier))
    ])
})

function filesOfTier(project: string): readonly string[] {
  return globSync(`test/${project}/**/*.test.ts`, { cwd: projectFolder })
    .map(path => path.split(sep).join('/'))
    .filter(path => secondTier.includes(path) === isRest)
}

function runVitest(selection: readonly string[]): Promise<Tally> {
  return withReport(async reportFile => {
    const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${reportFile}`]
    const exitCode = await run('vitest', [
      'run',
      ...selection,
      ...(title === undefined ? [] : ['-t', title]),
      ...reporters
    ])
    const report = (await readReport(reportFile)) as Report | undefined
    failures.push(...failuresOf(report))
    return vitestTally(exitCode, report)
  })
}

/**
 * A command of our own that counts its checks and writes their tally to the file named by
 * `--report`.
 */
const counted = (name: string, script: string): Step => ({
  name,
  run: pace =>
    withReport(async reportFile => {
      const exitCode = await run('node', [script, '--report', reportFile], pace)
      return commandTally(exitCode, (await readReport(reportFile)) as Tally | undefined)
    })
})

async function withReport(use: (reportFile: string) => Promise<Tally>): Promise<Tally> {
  const folder = await mkdtemp(join(tmpdir(), 'dynamesh-report-'))
  try {
    return await use(join(folder, 'report.json'))
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

async function readReport(file: string): Promise<unknown> {
  try {
    return JSON.parse(await readFile(file, 'utf8'))
  } catch {
    return undefined
  }
}

const build: Step = {
  name: 'build',
  run: async () => {
    env['DYNAMESH_TEST_BUILT'] = 'true'
    return toolTally(
      Math.max(
        ...(await Promise.all([
          run('npm', ['run', '--silent', 'build']),
          run('node', ['test/setup/program-bundle.ts'])
        ]))
      )
    )
  }
}

const chromium: Step = {
  name: 'chromium',
  run: () => {
    console.log(`Chromium: ${ensureBrowser()}`)
    return Promise.resolve({ passed: 0, failed: 0, skipped: 0 })
  }
}

const format = tool('format', 'oxfmt', '--check')
const lint = tool('lint', 'npm', 'run', '--silent', 'lint')
const typecheck = tool('typecheck', 'npm', 'run', '--silent', 'typecheck', '--', '--checkers', '1')
const unused = tool('unused', 'knip')
const fuzz = tool('fuzz', 'node', 'test/long/fuzz/run.ts', '--mutants', `${sample(20_000, isLong)}`)
const simulation = counted('simulation', 'test/simulated/simulation/run.ts')
const plantedTenth = (by: 'seed' | 'test'): Step =>
  tool(
    `planted bugs, by ${by}`,
    'node',
    'test/simulated/planted-bugs/run.ts',
    '--tenth',
    '--by',
    by
  )
const tools = [format, lint, typecheck, unused]

/**
 * The folders of `test/` that are Vitest projects, and the steps that must run before their tests.
 */
const needs: Readonly<Record<string, readonly Step[]>> = {
  unit: [],
  simulated: [],
  nodejs: [],
  browser: [chromium],
  e2e: [build, chromium],
  package: [build, chromium]
}

/** The steps that can be asked for by name. */
const steps: readonly Step[] = [
  ...tools,
  build,
  chromium,
  fuzz,
  simulation,
  ...Object.keys(needs).map(name => projects(name))
]

async function runStep(step: Step, pace: Pace): Promise<Tally> {
  const startedAt = performance.now()
  console.log(`\n=== ${step.name}`)
  const tally = await step.run(pace).catch((error: unknown) => {
    console.error(error instanceof Error ? error.message : error)
    return toolTally(1)
  })
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  console.log(
    `=== ${step.name}: ${tally.passed} passed, ${tally.failed} failed${tally.skipped > 0 ? `, ${tally.skipped} skipped` : ''} (${seconds} s)`
  )
  return tally
}

type Take = (steps: readonly Step[], pace?: Pace) => Promise<void>

/**
 * Tests with real processes wait for much of their time, but time out beside too many others. So
 * few of them run at once, and the simulation fills the gaps. They have room for no more: what is
 * left at the end would run on one core.
 */
async function takeAll(take: Take): Promise<void> {
  const spare = take([simulation], 'spare')
  await take([build, chromium, projects('e2e')])
  await Promise.all([
    take([projects('nodejs', 'simulated', 'unit')]),
    take([...tools, projects('package'), projects('browser'), fuzz]),
    spare
  ])
}

async function takeRest(take: Take): Promise<void> {
  await take([build, chromium])
  const spare = take([plantedTenth('seed')], 'spare')
  await Promise.all([take([projects('package')]), take([projects('e2e'), projects('nodejs')])])
  await Promise.all([take([plantedTenth('test')]), spare])
}

/**
 * The steps that these names of steps, files and folders ask for, after the steps that they need.
 */
function stepsFor(names: readonly string[]): readonly Step[] {
  const named = steps.filter(step => names.includes(step.name))
  const paths = names.filter(name => named.every(step => step.name !== name)).map(testPath)
  const folders = [...named.map(step => step.name), ...paths.map(path => path.split('/')[1] ?? '')]
  const files: Step = { name: paths.join(', '), run: () => runVitest(paths) }
  return [
    ...new Set([
      ...folders.flatMap(folder => needs[folder] ?? []),
      ...named,
      ...(paths.length > 0 ? [files] : [])
    ])
  ]
}

/**
 * The path from the project's folder. npm starts scripts there, and says in `INIT_CWD` where the
 * command was typed.
 */
function testPath(name: string): string {
  const found = [process.env['INIT_CWD'] ?? '.', projectFolder]
    .map(folder => resolve(folder, name))
    .find(path => existsSync(path))
  if (found === undefined)
    refuse(
      `${name} is neither a file nor a step. The steps are: ${steps.map(step => step.name).join(', ')}.`
    )
  const path = relative(projectFolder, found).split(sep).join('/')
  const [top, folder = ''] = path.split('/')
  if (top === 'test' && folder in needs) return path
  return refuse(
    `${path} is in none of the folders of tests: ${Object.keys(needs)
      .map(each => `test/${each}`)
      .join(', ')}.`
  )
}

function readArguments(): {
  readonly isLong: boolean
  readonly isRest: boolean
  readonly title: string | undefined
  readonly wanted: readonly string[]
} {
  try {
    const options = {
      long: { type: 'boolean', default: false },
      rest: { type: 'boolean', default: false },
      title: { type: 'string', short: 't' }
    } as const
    const { values, positionals } = parseArgs({ options, allowPositionals: true })
    return { isLong: values.long, isRest: values.rest, title: values.title, wanted: positionals }
  } catch {
    return refuse('Usage: npm test -- [--long] [-t TITLE] [STEP | FILE | FOLDER ...]')
  }
}

function refuse(reason: string): never {
  console.error(reason)
  process.exit(2)
}

async function runAll(chosen: readonly Step[]): Promise<void> {
  let total: Tally = { passed: 0, failed: 0, skipped: 0 }
  const failedSteps: string[] = []
  const take: Take = async (some, pace = 'normal') => {
    for (const step of some) {
      const tally = await runStep(step, pace)
      total = addTallies(total, tally)
      if (tally.failed > 0) failedSteps.push(step.name)
    }
  }
  if (chosen.length > 0) await take(chosen)
  else await (isRest ? takeRest(take) : takeAll(take))
  const failed = [
    ...(failedSteps.length > 0 ? [`\nFailed: ${failedSteps.join(', ')}`] : []),
    ...failures.map(failure => `  ${failure.replace(`${projectFolder}/`, '')}`)
  ]
    .map(line => `${line}\n`)
    .join('')
  process.stdout.write(failed)
  const advice = isLong || title !== undefined ? '' : '. `npm test -- --long` runs the long ones.'
  if (total.skipped > 0) console.log(`\nSkipped tests: ${total.skipped}${advice}`)
  const summary = `${total.passed} passed, ${total.failed} failed`
  await mkdir(join(projectFolder, 'test-results'), { recursive: true })
  await writeFile(join(projectFolder, 'test-results', 'summary.txt'), `${summary}\n`)
  await writeFile(join(projectFolder, 'test-results', 'failed.txt'), failed)
  process.exitCode = total.failed > 0 ? 1 : 0
  console.log(`\n${summary}`)
}

const chosen = stepsFor(wanted)
// Whatever tests and their processes leave behind goes with it. The name is short, because it is
// part of the paths of sockets.
const scratch = await mkdtemp(join(tmpdir(), 'mesh-'))
env['TMPDIR'] = scratch
try {
  await runAll(chosen)
} finally {
  await rm(scratch, { recursive: true, force: true, maxRetries: 3 })
}
