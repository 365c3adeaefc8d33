/**
 * Freezes the storage of a running peer for all tabs, before its data moves to a new invite link. A
 * frozen peer takes no writes and contacts nobody (`store/engine/disk/frozen-mark.ts`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { frozenKey } from '../../engine/disk/frozen-mark.ts'
import { withShare } from '../../engine/disk/reserve-share.ts'
import type { Run } from '../../engine/driver/run.ts'
import { pause } from '../../support/pause.ts'
import type { Outbox } from '../../sync/outbox/outbox.ts'

const pollEveryMs = 20

interface RunningPeer {
  readonly run: Run
  readonly outbox: Outbox
  readonly restarting: Promise<void> | undefined
  mustRun(): void
  restart(lastWrite: () => Promise<void>): void
}

export async function freeze(peer: RunningPeer): Promise<void> {
  peer.mustRun()
  const { storage, clock, options } = peer.run
  await storage.write(withShare([{ type: 'put', key: frozenKey, value: Uint8Array.of(1) }]))
  // A peer reads the row `frozenKey` only when it starts, so it must restart. The calls under way
  // end first. The callback is empty because there is nothing more to write before the restart.
  if (!peer.run.isFrozen) peer.restart(async () => undefined)
  await peer.restarting
  peer.mustRun()
  // The peer can still be unfrozen, for example because `restart` does nothing while the peer is
  // leaving.
  if (!peer.run.isFrozen)
    throw new StoreError('ERR_ABORTED', 'Another tab is leaving the old group. Try again.')
  // Wait a while for the outbox to empty into this peer's replica, where each write gets its final
  // version. A write that is still in the outbox afterwards is not lost, because the export that
  // moves the data to the new link includes the outbox.
  const untilMs = clock.monotonicMs() + options.timeoutMs
  while (!peer.outbox.isDelivered && clock.monotonicMs() < untilMs) await pause(clock, pollEveryMs)
}
