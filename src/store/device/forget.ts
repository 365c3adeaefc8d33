/**
 * Deletes a device's data, but no write that is only there.
 *
 * A connected peer first leaves, which hands everything over. That may not finish in time, and a device may be offline. So what decides is
 * the count of unsent keys, taken when the run has ended and no write can follow.
 */
import { StoreError } from '../../core/errors.ts'
import { scanPageRows } from '../../core/limits.ts'
import type { Storage, StorageOperation } from '../../ports/storage.ts'
import { prefixes, spareKey } from '../../protocol/machine/storage-layout.ts'
import { intactRows } from '../disk/intact-rows.ts'
import type { ForgetResult } from '../api/device.ts'
import type { Run } from '../engine/run.ts'
import { pause } from '../runtime/wait.ts'
import { unsentKeys } from '../local/unsent.ts'
import type { CheckedForgetting } from '../input/call-input.ts'

const lookEveryMs = 50

export interface Forgetting {
  /** Throws once the run is over. */
  mustRun(): void
  /** Resolves when the peer has left. */
  leave(): Promise<void>
  /** Ends the run, and calls `decide` while the storage is still open. Then the peer stops, or runs again if `decide` threw. */
  end(decide: () => Promise<void>): Promise<void>
}

export async function forgetDevice(run: Run, peer: Forgetting, checked: CheckedForgetting): Promise<ForgetResult> {
  const { storage } = run
  const { timeoutMs = run.options.timeoutMs, isForced } = checked
  let givenUp = 0
  const check = (): void => {
    givenUp = unsentKeys(run)
    if (givenUp === 0 || isForced) return
    const message = `Nothing was deleted: this device may have the only copy of some keys (${givenUp}). Try again when it is online, save them with export(), or give them up with force: true.`
    throw new StoreError('ERR_UNSENT_WRITES', message, { details: { keys: givenUp } })
  }
  // A peer that has not begun to leave can go on without a restart.
  if (!(await handOver(run, peer, timeoutMs))) check()
  peer.mustRun()
  await peer.end(async () => {
    check()
    await (storage.erase?.() ?? deleteRows(storage))
  })
  return { givenUp }
}

/** True if the peer began to leave. */
async function handOver(run: Run, peer: Forgetting, timeoutMs: number): Promise<boolean> {
  const { protocol, clock, connectivity } = run
  const untilMs = clock.monotonicMs() + timeoutMs
  const until = async (isSo: () => boolean): Promise<void> => {
    for (peer.mustRun(); !isSo() && clock.monotonicMs() < untilMs; peer.mustRun()) await pause(clock, lookEveryMs)
  }
  const isOnline = (): boolean => connectivity.isOnline && protocol.knowsMembers
  await until(() => isOnline() || (connectivity.isOnItsOwn && unsentKeys(run) === 0))
  if (!isOnline()) return false
  let isOver = false
  const over = (): boolean => (isOver = true)
  void peer.leave().then(over, over)
  await until(() => isOver)
  return true
}

/** The identity goes first: after a crash the remaining rows must not pass for the whole replica. */
async function deleteRows(storage: Storage): Promise<void> {
  // Empties LevelDB's log. A value that reached a table together with its delete would stay in that file.
  await storage.reclaim?.(undefined, 1)
  const batch: StorageOperation[] = []
  const remove = (key: Uint8Array): number => batch.push({ type: 'delete', key })
  for (const prefix of [prefixes.meta, spareKey(''), new Uint8Array(0)])
    for await (const { key } of intactRows(storage, { prefix }, remove))
      if (remove(key) >= scanPageRows) await storage.write(batch.splice(0))
  await storage.write(batch)
  await storage.reclaim?.(undefined, scanPageRows)
}
