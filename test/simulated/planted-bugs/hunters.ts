/** Searches for one planted bug in a child process, with a timeout for each seed. */
import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { withoutLongTests } from '../../setup/sample.ts'
import type { HuntMessage } from './hunt.ts'
import type { Planting } from './planting.ts'

const script = fileURLToPath(new URL('hunt.ts', import.meta.url))
/** Longest time that one seed may take; a healthy one takes a tenth of a second. */
const seedTimeoutMs = 60_000
const heapMebibytesMax = 1024

export interface Catch {
  /** Seed that failed; `undefined` when all passed. */
  readonly seed: number | undefined
  readonly problems: readonly string[]
  readonly ms: number
}

/** True when a test of `npm test` fails with the sources of `planting`. */
export function isFoundBy({ folder }: Planting, test: string): Promise<boolean> {
  const vitest = join(folder, 'node_modules', 'vitest', 'vitest.mjs')
  // A file that is not there must not look like a test that failed.
  const flags = ['--bail', '1', '--passWithNoTests', withoutLongTests]
  const child = spawn(process.execPath, [vitest, 'run', ...flags, join('test', test)], {
    cwd: folder,
    stdio: 'ignore'
  })
  return once(child, 'exit').then(([code]) => code === 1)
}

/**
 * Runs `seeds` with the sources of `planting`, until one fails. With `devices` these are runs with
 * users' devices.
 */
export function hunt(
  { folder }: Planting,
  seeds: readonly number[],
  devices = false
): Promise<Catch> {
  const startedAt = performance.now()
  return new Promise(resolve => {
    const child = fork(script, [folder, seeds.join(), devices ? 'devices' : 'keys'], {
      execArgv: [`--max-old-space-size=${heapMebibytesMax}`],
      silent: true
    })
    let done = 0
    let problems: readonly string[] = []
    let isTooSlow = false
    const watchdog = setTimeout(() => {
      isTooSlow = true
      child.kill('SIGKILL')
    }, seedTimeoutMs)
    child.on('message', (message: HuntMessage) => {
      ;({ problems } = message)
      if (problems.length === 0) done += 1
      watchdog.refresh()
    })
    // The child's last message may arrive after its exit, but always before the channel closes.
    void Promise.all([once(child, 'exit'), once(child, 'disconnect')]).then(([[code]]) => {
      clearTimeout(watchdog)
      const ms = performance.now() - startedAt
      const seed = seeds[done]
      if (problems.length > 0) resolve({ seed, problems, ms })
      else if (isTooSlow)
        resolve({ seed, problems: [`the run did not end within ${seedTimeoutMs / 1000} s`], ms })
      else if (code !== 0)
        resolve({ seed, problems: [`the run's process ended with ${code ?? 'a signal'}`], ms })
      else resolve({ seed: undefined, problems: [], ms })
    })
  })
}
