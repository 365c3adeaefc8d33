/**
 * The kinds of steps in a run, and how each counts.
 *
 * A tool (compiler, linter, ...) is one check: it passes or fails. Test files count their tests one
 * by one, as Vitest's own report gives them; a file that cannot be loaded and an error outside of
 * any test count as one failure each. The simulator counts its own checks: groups of seeds, seeds
 * that once failed, faults that must have happened.
 */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { constants, setPriority, tmpdir } from 'node:os'
import { join } from 'node:path'
import { projectFolder } from '../project.ts'
import type { Queue } from './queue.ts'
import {
  commandTally,
  failuresOf,
  type Report,
  type Tally,
  toolTally,
  vitestTally
} from './tally.ts'

export interface StepOptions {
  /** Takes only the CPU time that others leave, so nothing in the step may have a timeout. */
  readonly isLowPriority?: boolean
  /** Gets a command's output, which is then printed only if the command fails. */
  readonly logFile?: string | undefined
}

export interface Outcome extends Tally {
  /** One line for each failed test. */
  readonly failures?: readonly string[]
}

export interface Step {
  readonly name: string
  readonly run: (options: StepOptions) => Promise<Outcome>
}

/** A command that passes or fails as a whole. */
export function tool(name: string, ...words: readonly string[]): Step {
  return { name, run: async options => toolTally(await exitCodeOf(words, options)) }
}

/** A command that counts its checks, and writes their tally to the file named by `--report`. */
export function counted(name: string, ...words: readonly string[]): Step {
  return {
    name,
    run: async options => {
      const reportFile = newJsonFile()
      const exitCode = await exitCodeOf([...words, '--report', reportFile], options)
      return commandTally(exitCode, readReport(reportFile) as Tally | undefined)
    }
  }
}

/** Test files. A failure is printed as soon as its file ends. */
export function tests(name: string, queue: Queue): Step {
  return {
    name,
    run: async () => {
      const queueFile = newJsonFile()
      const reportFile = newJsonFile()
      writeFileSync(queueFile, JSON.stringify(queue))
      const exitCode = await exitCodeOf([
        'node',
        'test/setup/runner/queue.ts',
        queueFile,
        reportFile
      ])
      const report = readReport(reportFile) as Report | undefined
      return { ...vitestTally(exitCode, report), failures: failuresOf(report) }
    }
  }
}

async function exitCodeOf(
  [command = '', ...args]: readonly string[],
  { isLowPriority = false, logFile }: StepOptions = {}
): Promise<number> {
  const output = logFile === undefined ? 'inherit' : openSync(logFile, 'w')
  const child = spawn(command, args, {
    cwd: projectFolder,
    stdio: ['inherit', output, output],
    shell: process.platform === 'win32'
  })
  if (output !== 'inherit') closeSync(output)
  if (isLowPriority && child.pid !== undefined)
    setPriority(child.pid, constants.priority.PRIORITY_LOW)
  const [code] = (await once(child, 'exit')) as [number | null]
  if (code !== 0 && logFile !== undefined) process.stdout.write(readFileSync(logFile))
  return code ?? 1
}

function newJsonFile(): string {
  return join(tmpdir(), `${randomUUID()}.json`)
}

function readReport(file: string): unknown {
  try {
    return JSON.parse(readFileSync(file, 'utf8'))
  } catch {
    return undefined
  }
}
