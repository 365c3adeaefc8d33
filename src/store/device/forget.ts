/**
 * Deletes a device's data, but no write that is only there.
 *
 * A connected peer first leaves, which hands everything over. That may not finish in time, and a device may be offline. So what decides is
 * the count of unsent keys, taken when the run has ended and no write can follow.
 */
import { counted } from '../../core/counted.ts'
import { StoreError } from '../../core/errors.ts'
import { scanPageRows } from '../../core/limits.ts'
import type { Storage, StorageOperation } from '../../ports/storage.ts'
import { prefixes, spareKey } from '../../protocol/machine/storage-layout.ts'
import { intactRows } from '../disk/intact-rows.ts'
import type { ForgetResult } from '../api/device.ts'
import type { Run } from '../engine/run.ts'
import { pause } from '../runtime/wait.ts'
import { unsentKeys } from '../local/unsent.ts'
import type { Outbox } from '../outbox/outbox.ts'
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

export async function forgetDevice(run: Run, outbox: Outbox, peer: Forgetting, checked: CheckedForgetting): Promise<ForgetResult> {
  const { storage } = run
  const { timeoutMs = run.options.timeoutMs, isForced } = checked
  let givenUp = 0
  const check = (): void => {
    givenUp = keysAtRisk(run, outbox)
    if (givenUp > 0 && !isForced) throw unsentWrites(run, outbox, givenUp)
  }
  // A peer that has not begun to leave can go on without a restart.
  if (!(await handOver(run, outbox, peer, { timeoutMs, isForced }))) check()
  peer.mustRun()
  await peer.end(async () => {
    check()
    await (storage.erase?.() ?? deleteRows(storage))
  })
  return { givenUp }
}

function keysAtRisk(run: Run, outbox: Outbox): number {
  const names = new Set(outbox.entries.undelivered().map(({ name }) => name))
  return names.size + unsentKeys(run, names)
}

/** Names what is in the way, because each kind needs another remedy. */
function unsentWrites({ connectivity }: Run, outbox: Outbox, keys: number): StoreError {
  const { refused } = outbox.entries.at
  const refusedKeys = new Set([...refused.entries.values()].map(({ name }) => name)).size
  const ofRefused = `The owners have refused ${counted(refused.size, 'write')}, and waiting does not help: retry or discard those (peer.refused()).`
  const ofOthers = connectivity.isReaching
    ? 'No server has taken the unsent ones yet, although this device is connected: try again with a longer timeoutMs.'
    : 'No server can be reached: try again when this device is online.'
  const reasons = [...(refused.size > 0 ? [ofRefused] : []), ...(keys > refusedKeys || !outbox.isDelivered ? [ofOthers] : [])]
  const message = `Nothing was deleted: this device may have the only copy of some keys (${keys}). ${reasons.join(' ')} You can also save them with export(), or give them up with force: true.`
  return new StoreError('ERR_UNSENT_WRITES', message, { details: { keys, refused: refused.size } })
}

/** True if the peer began to leave. */
async function handOver(
  run: Run,
  outbox: Outbox,
  peer: Forgetting,
  { timeoutMs, isForced }: { readonly timeoutMs: number; readonly isForced: boolean }
): Promise<boolean> {
  const { protocol, clock, connectivity } = run
  const untilMs = clock.monotonicMs() + timeoutMs
  const until = async (isSo: () => boolean): Promise<void> => {
    for (peer.mustRun(); !isSo() && clock.monotonicMs() < untilMs; peer.mustRun()) await pause(clock, lookEveryMs)
  }
  const isOnline = (): boolean => connectivity.isOnline && protocol.knowsMembers
  const isAnswered = outbox.askAfterDelivered()
  // An acknowledged write counts as safe unless the owners say otherwise. If they are silent, leaving still needs some of the time.
  const hasAsked = (): boolean => isAnswered() || clock.monotonicMs() >= untilMs - timeoutMs / 2
  await until(() => outbox.isDelivered && (isOnline() ? hasAsked() : connectivity.isOnItsOwn && unsentKeys(run) === 0))
  // Leaving cannot deliver the outbox, so the peer stays if that will stop the call anyway.
  if (!isOnline() || (!isForced && outbox.entries.undelivered().length > 0)) return false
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
