/**
 * Runs the simulations that a command line asks for, and prints the report. A *seed* determines one
 * run. A run that fails is *shrunk* to fewer calls, peers and faults, with which it still fails.
 */
import { availableParallelism } from 'node:os'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { printableJson } from '../../../store/support/escape.ts'
import type { Invocation } from '../../shell/invocation/command.ts'
import { exitCode, interruptedCode } from '../../shell/outcome/exit-code.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import type { ReportedRun } from './jobs.ts'
import { planOf, type Plan } from './plan.ts'
import { progressText, reportJson, reportText } from './report.ts'
import { runSeeds, type SeedRangeResult } from './seed-range.ts'
import type { Simulator } from './simulator.ts'
import { WorkerPool } from './worker-pool.ts'

/** Failures after which a seed range stops: more would add little. */
const failuresMax = 5
const shrinkRunsMax = 800
const progressEveryMs = 2000

/**
 * Returns the exit code. `invocation` is the parsed command line. It has the flags of `flags.ts`,
 * which all simulators share, and this simulator's own `switches`, such as `--devices`.
 */
export async function runSimulator(
  simulator: Simulator,
  invocation: Invocation,
  terminal: Terminal
): Promise<number> {
  const plan = planOf(invocation, simulator)
  if (terminal.interrupted.aborted) throw interruptedEarly()
  const pool = new WorkerPool(
    simulator.workerFile,
    invocation.number('workers') ??
      Math.min(availableParallelism(), Math.max(1, plan.range.last - plan.range.first + 1))
  )
  const interrupt = (): void => void pool.close()
  terminal.interrupted.addEventListener('abort', interrupt, { once: true })
  try {
    return await runPlan(plan, pool, invocation, terminal, simulator.command)
  } finally {
    terminal.interrupted.removeEventListener('abort', interrupt)
    await pool.close()
  }
}

function interruptedEarly(): StoreError {
  return new StoreError('ERR_ABORTED', 'Interrupted before the first seeds had ended.')
}

async function runPlan(
  plan: Plan,
  pool: WorkerPool,
  invocation: Invocation,
  terminal: Terminal,
  command: string
): Promise<number> {
  const startedAtMs = performance.now()
  const elapsedMs = (): number => performance.now() - startedAtMs
  const isJson = invocation.switch('json')
  let reportedAtMs = 0
  let soFar: SeedRangeResult | undefined
  const ran = runSeeds({
    ...plan,
    pool,
    untilMs: startedAtMs + plan.forMs,
    failuresMax,
    signal: terminal.interrupted,
    progress: result => {
      soFar = result
      if (isJson || elapsedMs() - reportedAtMs < progressEveryMs) return
      reportedAtMs = elapsedMs()
      terminal.note(progressText(result.totals, result.failures, reportedAtMs))
    }
  })
  const { totals, failures, traced } = await ran.catch((error: unknown) => {
    if (!terminal.interrupted.aborted) throw error
    if (soFar === undefined) throw interruptedEarly()
    return soFar
  })
  const runMs = elapsedMs()
  const shown = await shownFailures(failures, pool, invocation, terminal)
  if (isJson) await terminal.print(printableJson(reportJson(totals, shown, traced, runMs, command)))
  else await terminal.print(reportText(totals, shown, traced, runMs, command))
  if (failures.length > 0) return exitCode.internal
  return terminal.interrupted.aborted ? interruptedCode(terminal.interrupted) : exitCode.ok
}

/** The failures to show, shrunk unless that is turned off. */
async function shownFailures(
  failures: readonly ReportedRun[],
  pool: WorkerPool,
  invocation: Invocation,
  terminal: Terminal
): Promise<readonly ReportedRun[]> {
  if (
    failures.length === 0 ||
    invocation.switch('trace') ||
    invocation.switch('no-shrink') ||
    terminal.interrupted.aborted
  )
    return failures
  terminal.note(`making ${failures.length} failing runs small…`)
  const small = failures.map(async failure => {
    const shrunk = pool.run({ type: 'shrink', options: failure.options, runsMax: shrinkRunsMax })
    // If the user interrupts shrinking, show the original failure.
    const { reported } = await shrunk.catch((error: unknown) => {
      if (terminal.interrupted.aborted) return { reported: [failure] }
      throw error
    })
    return reported
  })
  return (await Promise.all(small)).flat()
}
