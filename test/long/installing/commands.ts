/** Runs commands in a user's project: to their end, or in the background. */
import assert from 'node:assert/strict'
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { delimiter, dirname } from 'node:path'
import { createInterface } from 'node:readline'
import { cleanEnvironment } from '../../setup/installed.ts'
import { resultOf } from '../../setup/processes/program-process.ts'

/**
 * Enough for an install from git, which installs the tools and builds. A process that does not end
 * by itself fails after this.
 */
const timeoutMs = 600_000

/** The checkout's tools stay out of reach, so that an install cannot depend on them. */
const userPath = [
  dirname(process.execPath),
  ...(process.env['PATH'] ?? '').split(delimiter).filter(path => !path.endsWith('.bin'))
]

function start(
  folder: string,
  [command = '', ...words]: readonly string[],
  environment: object
): ChildProcessWithoutNullStreams {
  const env = {
    ...cleanEnvironment(),
    PATH: userPath.join(delimiter),
    DENO_NO_UPDATE_CHECK: '1',
    DO_NOT_TRACK: '1',
    ...environment
  }
  const child = spawn(command, words, {
    cwd: folder,
    env,
    timeout: timeoutMs,
    killSignal: 'SIGKILL'
  })
  const kill = (): void => void child.kill('SIGKILL')
  process.prependListener('exit', kill)
  return child.on('exit', () => process.off('exit', kill))
}

/** The standard output of a command that must end with 0. */
export async function succeed(
  folder: string,
  words: readonly string[],
  environment: object = {}
): Promise<string> {
  const { code, text, stderr } = await resultOf(start(folder, words, environment))
  assert.equal(code, 0, `${words.join(' ')} ended with ${code}\n${text}\n${stderr}`)
  return text
}

export interface Served extends Disposable {
  /** The line that `start --json` or `demo --json` prints when it is ready. */
  readonly ready: { readonly url?: string; readonly addresses?: readonly string[] }
  /** Sends SIGINT, and requires the process to end with 0. */
  stop(): Promise<void>
}

export async function serve(
  folder: string,
  words: readonly string[],
  environment: object = {}
): Promise<Served> {
  const child = start(folder, [...words, '--json'], environment)
  const ended = resultOf(child)
  const ready = await new Promise<string>((resolve, reject) => {
    createInterface({ input: child.stdout }).on(
      'line',
      line => line.includes('"ready"') && resolve(line)
    )
    ended.then(
      ({ stderr }) => reject(new Error(`${words.join(' ')} ended before it was ready\n${stderr}`)),
      reject
    )
  })
  return {
    ready: JSON.parse(ready) as Served['ready'],
    stop: async () => {
      child.kill('SIGINT')
      const { code, stderr } = await ended
      assert.equal(code, 0, `${words.join(' ')} ended with ${code}\n${stderr}`)
    },
    [Symbol.dispose]: () => void child.kill('SIGKILL')
  }
}
