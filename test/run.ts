/**
 * `npm test`: the checks of every commit, and one line at the end that adds up what the runners reported.
 *
 *   npm test                    every step
 *   npm test -- lint nodejs     only these steps
 *   npm run test:long           with the long tests, and the whole of each sample
 *
 * A tool (compiler, linter, ...) is one check: it passes or fails. A test project counts its tests one by one, as Vitest's
 * own report gives them; a file that cannot be loaded and an error outside of any test count as one failure each. The simulator counts its own
 * checks: groups of seeds, seeds that once failed, faults that must have happened.
 */
import { spawn } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { constants, setPriority, tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { addTallies, commandTally, failuresOf, type Report, type Tally, toolTally, vitestTally } from './setup/tally.ts'
import { ensureBrowser } from './setup/browser.ts'
import { isLong, sample, withoutLongTests } from './setup/sample.ts'

/** A `spare` step takes only the processor time that others leave, so nothing in it may have a timeout. */
type Pace = 'normal' | 'spare'

interface Step {
  readonly name: string
  readonly run: (pace: Pace) => Promise<Tally>
}

/** What failed, told again at the end. */
const failures: string[] = []
const projectFolder = fileURLToPath(new URL('..', import.meta.url))

/** The compiler and the linter are Go programs. With one thread and fewer collections they do a third less work. */
const thriftyGo = { GOMAXPROCS: '1', GOGC: '300', GOMEMLIMIT: '2GiB' }
/** The tests start hundreds of processes, each of which would compile the same modules. */
const compileCache = { NODE_COMPILE_CACHE: join(projectFolder, 'node_modules', '.cache', 'compiled') }
const env: NodeJS.ProcessEnv = { ...thriftyGo, ...compileCache, ...process.env }

/** Runs a command with its output shown, and answers its exit code. */
function run(command: string, args: readonly string[], pace: Pace = 'normal'): Promise<number> {
  return new Promise((resolve, reject) => {
    const shell = process.platform === 'win32'
    const child = spawn(command, args, { cwd: projectFolder, stdio: 'inherit', shell, env })
    if (pace === 'spare' && child.pid !== undefined) setPriority(child.pid, constants.priority.PRIORITY_LOW)
    child.once('error', reject)
    child.once('exit', (code, signal) => resolve(code ?? (signal === null ? 1 : 128)))
  })
}

/** A tool that passes or fails as a whole. */
const tool = (name: string, command: string, ...args: string[]): Step => ({
  name,
  run: async pace => toolTally(await run(command, args, pace))
})

/** A project of `vite.config.ts`. */
const project = (name: string): Step => ({ name, run: () => runProject(name) })

function runProject(name: string): Promise<Tally> {
  return withReport(async reportFile => {
    const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${reportFile}`]
    const exitCode = await run('vitest', ['run', '--project', name, ...(isLong ? [] : [withoutLongTests]), ...reporters])
    const report = (await readReport(reportFile)) as Report | undefined
    failures.push(...failuresOf(report))
    return vitestTally(exitCode, report)
  })
}

/** A command of our own that counts its checks and writes their tally to the file named by `--report`. */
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
      Math.max(...(await Promise.all([run('npm', ['run', '--silent', 'build']), run('node', ['test/setup/program-bundle.ts'])])))
    )
  }
}

const browser: Step = {
  name: 'browser',
  run: () => {
    console.log(`Chromium: ${ensureBrowser()}`)
    return Promise.resolve({ passed: 0, failed: 0, skipped: 0 })
  }
}

const steps: readonly Step[] = [
  tool('format', 'oxfmt', '--check'),
  tool('lint', 'npm', 'run', '--silent', 'lint'),
  tool('typecheck', 'npm', 'run', '--silent', 'typecheck', '--', '--checkers', '1'),
  tool('unused', 'knip'),
  build,
  browser,
  tool('fuzz', 'node', 'test/long/fuzz/run.ts', '--mutants', `${sample(20_000)}`),
  counted('simulation', 'test/simulated/simulation/run.ts'),
  project('package'),
  project('chromium'),
  project('nodejs'),
  project('e2e')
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

type Take = (names: readonly string[], pace?: Pace) => Promise<void>

/**
 * Tests with real processes wait for much of their time, but time out beside too many others. So few of them run at once, and the
 * simulation fills the gaps. They have room for no more: what is left at the end would run on one core.
 */
async function takeAll(take: Take): Promise<void> {
  const spare = take(['simulation'], 'spare')
  await take(['build', 'browser', 'e2e'])
  await Promise.all([take(['nodejs']), take(['format', 'lint', 'typecheck', 'unused', 'package', 'chromium', 'fuzz']), spare])
}

async function runAll(names: readonly string[]): Promise<void> {
  let total: Tally = { passed: 0, failed: 0, skipped: 0 }
  const failedSteps: string[] = []
  const left = new Set(steps)
  const take: Take = async (some, pace = 'normal') => {
    for (const step of some.flatMap(name => steps.filter(each => each.name === name))) {
      left.delete(step)
      const tally = await runStep(step, pace)
      total = addTallies(total, tally)
      if (tally.failed > 0) failedSteps.push(step.name)
    }
  }
  if (names.length === 0) await takeAll(take)
  // Also a step that `takeAll` does not know.
  await take([...left].map(({ name }) => name).filter(name => names.length === 0 || names.includes(name)))
  if (failedSteps.length > 0) console.log(`\nFailed: ${failedSteps.join(', ')}`)
  for (const failure of failures) console.log(`  ${failure.replace(projectFolder, '')}`)
  if (total.skipped > 0) console.log(`\nSkipped tests: ${total.skipped}${isLong ? '' : '. `npm run test:long` runs the long ones.'}`)
  const summary = `${total.passed} passed, ${total.failed} failed`
  await mkdir(join(projectFolder, 'test-results'), { recursive: true })
  await writeFile(join(projectFolder, 'test-results', 'summary.txt'), `${summary}\n`)
  process.exitCode = total.failed > 0 ? 1 : 0
  console.log(`\n${summary}`)
}

const wanted = process.argv.slice(2)
const unknown = wanted.filter(name => steps.every(step => step.name !== name))
if (unknown.length === 0) {
  // Whatever tests and their processes leave behind goes with it. The name is short, because it is part of the paths of sockets.
  const scratch = await mkdtemp(join(tmpdir(), 'mesh-'))
  env['TMPDIR'] = scratch
  try {
    await runAll(wanted)
  } finally {
    await rm(scratch, { recursive: true, force: true, maxRetries: 3 })
  }
} else {
  console.error(`No such step: ${unknown.join(', ')}. There are: ${steps.map(step => step.name).join(', ')}.`)
  process.exitCode = 2
}
