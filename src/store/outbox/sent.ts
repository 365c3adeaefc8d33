/** Waits for the writes that are in the outbox now, in whatever version they are sent. */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import type { Run } from '../engine/run.ts'
import { untilAborted, within } from '../runtime/wait.ts'
import type { OutboxEntry } from './entry.ts'
import type { Outbox } from './outbox.ts'
import type { SyncStates } from './sync-state.ts'

/** The outbox has news when it is empty. While a user types, it may never be. */
const lookEveryMs = 250

interface SendingPeer {
  readonly run: Run
  readonly outbox: Outbox
  readonly sync: SyncStates
  readonly stopped: AbortSignal
  mustRun(): void
}

export async function untilSent(
  peer: SendingPeer,
  except: Uint8Array | undefined,
  signal: AbortSignal | undefined
): Promise<void> {
  const { outbox } = peer
  const { waiting, held } = outbox.entries.at
  const left = except && toMapKey(except)
  const awaited = [...waiting.entries.values(), ...held.entries.values()].filter(
    ({ name }) => name !== left
  )
  let wake = (): void => undefined
  const unsubscribe = peer.sync.onNews(() => wake())
  try {
    for (;;) {
      if (peer.stopped.aborted) peer.mustRun()
      if (signal?.aborted === true)
        throw new StoreError('ERR_ABORTED', 'The signal has ended the wait. The writes go on.', {
          cause: signal.reason
        })
      // After a lost storage, the next run has the writes that are left.
      if (peer.outbox !== outbox) return await untilSent(peer, except, signal)
      while (awaited.length > 0 && !isUnsent(awaited.at(-1) as OutboxEntry, outbox)) awaited.pop()
      if (awaited.length === 0) return
      await untilAborted([signal, peer.stopped], () =>
        within(peer.run.clock, lookEveryMs, done => (wake = done))
      )
    }
  } finally {
    wake()
    unsubscribe()
  }
}

function isUnsent(entry: OutboxEntry, { entries }: Outbox): boolean {
  let latest = entry
  while (latest.replacement !== undefined) latest = latest.replacement
  // An entry that waits through a day of typing must not keep each of its versions in memory.
  if (latest !== entry) entry.replacement = latest
  return (latest.stage === 'waiting' || latest.stage === 'held') && entries.contains(latest)
}
