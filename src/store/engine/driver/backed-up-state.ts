/**
 * Restores two things that a backup has beside its records: the graves, and the *revocations*,
 * which are signed statements that shut a peer out of the cluster for good. The protocol then
 * replicates both to the other members.
 *
 * A *grave* is the small row that remains when a tombstone is garbage-collected. A write that it
 * covers is *buried*: it is dropped wherever it turns up, so that a deleted value is not
 * resurrected.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { all, spawn, type Task } from '../../../dynamo/protocol/machine/task.ts'
import { otherMembers } from '../../../dynamo/protocol/partition/routing.ts'
import { withBuriedAsNewWrites } from '../../../dynamo/protocol/replica/buried-writes.ts'
import type { Grave, KeyCopy, Revocation } from '../../../dynamo/protocol/wire/messages.ts'
import { pause } from '../../support/pause.ts'
import type { MemberRun } from './run.ts'

const pollEveryMs = 20

export async function restoreRevocations(
  run: MemberRun,
  revocations: readonly Revocation[],
  signal: AbortSignal | undefined
): Promise<void> {
  if (revocations.length === 0) return
  const refused = await runTask(run, run.ringPeer.operator.restoreRevocations(revocations), signal)
  const message =
    'The backup has revocations that were signed under another key or secret. ' +
    'They are left out: repeat those that still matter.'
  if (refused > 0) run.options.logger.warn(message, { revocations: refused })
}

export async function restoreGraves(
  run: MemberRun,
  graves: readonly Grave[],
  signal: AbortSignal | undefined
): Promise<void> {
  if (graves.length > 0 && !(await runTask(run, run.ringPeer.graveExchange.take(graves), signal)))
    throw new StoreError('ERR_IO', 'The storage failed or is full. Check the disk, and try again.')
}

/**
 * Waits until the reachable owners have confirmed the graves that this peer has restored, for
 * `timeoutMs` at most. They get the rest in the background.
 */
export async function gravesDelivered(
  { ringPeer, driver, clock, options }: MemberRun,
  signal: AbortSignal | undefined
): Promise<void> {
  const isUnconfirmed = (): boolean =>
    otherMembers(ringPeer).some(member => ringPeer.graveExchange.offerTo(member) === 'pending')
  for (let waitedMs = 0; waitedMs < options.timeoutMs; waitedMs += pollEveryMs) {
    if (signal?.aborted === true || driver.step(isUnconfirmed) !== true) return
    await pause(clock, pollEveryMs)
  }
}

/**
 * Turns each value that the owners' graves cover into a new write, so that an import can bring
 * deleted values back on purpose. What the app has erased stays buried.
 */
export async function unburied(
  run: MemberRun,
  copies: readonly KeyCopy[],
  signal: AbortSignal | undefined
): Promise<readonly KeyCopy[]> {
  const asked = all(copies, ({ key }) => run.ringPeer.graveExchange.ofOwners(key))
  const graves = await runTask(run, asked, signal)
  return copies.flatMap(({ key, record }, index) => {
    if (run.options.hooks.locks?.wasErased(key) === true) return { key, record }
    return withBuriedAsNewWrites(record, graves[index] ?? []).map(part => ({ key, record: part }))
  })
}

/**
 * Runs a task of the protocol, and resolves to its result. The task runs as one of the peer's
 * pending calls, so that the promise is rejected if the peer stops meanwhile.
 */
export async function runTask<Result>(
  { calls, driver, ringPeer }: MemberRun,
  task: Task<Result>,
  signal: AbortSignal | undefined
): Promise<Result> {
  const results: Result[] = []
  await calls.run(
    { kind: 'other', signal, bytes: 0, timeoutMs: Number.POSITIVE_INFINITY },
    (call, failed) => {
      const done = (result: Result): void => {
        results.push(result)
        // This effect ends the pending call. Its outcome is only a placeholder, since the task's
        // result is passed in `results`.
        ringPeer.io.emit({ kind: 'settle', call, outcome: { kind: 'import' } })
      }
      driver.begin(() => spawn(task, done), failed)
    }
  )
  return results[0] as Result
}
