/**
 * Runs an app's background work for `testApp`: its jobs, its *hooks* (the app's functions that are
 * called when an entry changes), and its derived lists. A test calls `settled` to wait until that
 * work is done. It calls `advanceClock` to move the jobs' clock forward. The clock pauses at each
 * job that falls due on the way, until that job has run.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { pause } from '../../store/support/pause.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { startBackground, type BackgroundDependencies } from './background.ts'
import type { Declared } from './declarations.ts'
import type { Jobs } from './types.ts'

interface TestBackground {
  readonly jobs: Jobs
  readonly settled: () => Promise<void>
  readonly advanceClock: (to: number | Date) => Promise<void>
}

const pollMs = 2

/** `sent` resolves when the test's devices have sent their writes. */
export function testBackground(
  dependencies: BackgroundDependencies,
  declared: Declared,
  sent: () => Promise<unknown>
): TestBackground {
  let aheadMs = 0
  const nowMs = (): number => realEnvironment.wallMs() + aheadMs
  // A hook may schedule a job relative to `at`, the time of the change, such as a reminder for a
  // day later. So `at` must be as far ahead as the jobs' clock is.
  const hooks = new Map(declared.hooks)
  for (const [name, hook] of declared.hooks)
    hooks.set(name, change => hook({ ...change, at: change.at + aheadMs }))
  const { jobs, worker, capture, derivations } = startBackground(
    { ...dependencies, nowMs },
    { ...declared, hooks }
  )
  const { signal } = abortOnStop(dependencies.peer)

  const rowsWritten = (): number =>
    derivations.reduce((sum, each) => sum + (each.metrics()['derive.writes'] ?? 0), 0)

  async function settled(): Promise<void> {
    await sent()
    await worker?.skipWaits()
    // A hook may change the source of a derived list, and that list may have a hook in turn. So
    // this repeats until a round has written no derived row.
    for (let before = -1; before !== rowsWritten();) {
      before = rowsWritten()
      while ((await worker?.isSettled()) === false) await pause(realEnvironment, pollMs, signal)
      for (const derivation of derivations) await derivation.caughtUp()
    }
    // After the history has recorded a change, it checks in the background whether the entry's team
    // or user was erased, and if so deletes that record. A test must see the result of those
    // checks.
    while ((capture?.recorder.pendingChecks ?? 0) > 0) await pause(realEnvironment, pollMs, signal)
  }

  async function advanceClock(to: number | Date): Promise<void> {
    const byMs = to instanceof Date ? to.getTime() - nowMs() : to
    if (!Number.isFinite(byMs) || byMs < 0)
      throw new StoreError(
        'ERR_OPTIONS',
        'advanceClock needs milliseconds from 0 up, or a later Date.'
      )
    const endMs = nowMs() + byMs
    await settled()
    while (nowMs() < endMs) {
      aheadMs += Math.max(Math.min(worker?.nextDueAt() ?? endMs, endMs) - nowMs(), 0)
      await settled()
    }
  }

  return { jobs, settled, advanceClock }
}
