/**
 * Implements `peer.sent()` for `peer/service/service.ts`. It waits until the writes that are in the
 * outbox at the time of the call have been sent. If a later write replaces one of them in the
 * outbox, the wait is for that later write.
 *
 * Leaving the outbox is not always enough. A peer with a full replica acknowledges its own writes
 * as soon as they are on its own disk. So a second phase waits until those writes have reached a
 * server, or without one another member or a mailbox (`../local/holders.ts`). A group may have
 * nobody online for weeks, so by default that last wait is given up when it makes no progress.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { MailboxStatus } from '../../api/mailbox.ts'
import type { Run } from '../../engine/driver/run.ts'
import { untilAborted, within } from '../../support/wait.ts'
import { holdersOf } from '../local/unsent.ts'
import type { OutboxEntry } from './entry.ts'
import type { Outbox } from './outbox.ts'
import type { SyncStates } from './sync-state.ts'
import { checkOfSent } from './unsent-entries.ts'

/**
 * How often the wait checks again. A notification comes only when the outbox is empty, and that may
 * take far longer than the awaited writes do. A user may go on typing, or the outbox may hold on to
 * some write until a server has it.
 */
const pollEveryMs = 250
/**
 * A timeout that breaks a deadlock. A *part* is a component with unsent work of its own, such as
 * the file uploads. A *dependent write*, such as an action, is not sent before that work is done
 * (`dependent-writes.ts`).
 *
 * Say that Ada attaches a file and then runs an action, and the part that uploads files calls
 * `peer.sent()` in the course of its work. That part now waits for the action, and the action waits
 * for that part. So when only such dependent writes are left, a connected device waits this long
 * for them, and no longer.
 */
const ownPartMsMax = 5000
/** How long the wait for a member or a mailbox may go without progress. */
const stalledMsMax = 60_000

interface SendingPeer {
  readonly run: Pick<Run, 'clock' | 'connectivity' | 'options' | 'protocol' | 'ringPeer'>
  readonly outbox: Pick<Outbox, 'dependents' | 'entries'>
  readonly mailboxes:
    | { readonly isDownloading: boolean; readonly statuses: readonly MailboxStatus[] }
    | undefined
  readonly sync: SyncStates
  readonly stopped: AbortSignal
  mustRun(): void
}

/**
 * The writes that a caller does not wait for: those of `key`, and with `dependents` all dependent
 * writes.
 */
export interface NotAwaited {
  readonly key: Uint8Array | undefined
  readonly dependents: boolean
}

export interface SentTerms {
  /** Also waits until another member has every write that the outbox is done with. */
  readonly mustBeShared: boolean
  /**
   * True if the wait for a member or a mailbox ends after `stalledMsMax`. The signal cannot tell
   * that, since a call from another tab always has one.
   */
  readonly isBounded: boolean
}

/**
 * Waits in two phases: until the outbox has sent the writes, and then until the replica's copies
 * are on another peer too.
 */
export async function untilSent(
  peer: SendingPeer,
  except: NotAwaited,
  terms: SentTerms,
  signal: AbortSignal | undefined
): Promise<void> {
  const { outbox } = peer
  const exceptedName = except.key && toMapKey(except.key)
  const isAwaited = ({ name, isDependent }: OutboxEntry): boolean =>
    name !== exceptedName && !(except.dependents && isDependent)
  // Both are checks to poll. The second ignores the writes that may be waiting for the caller.
  const areSent = checkOfSent(outbox.entries, isAwaited)
  const areOthersSent = checkOfSent(outbox.entries, isAwaited, entry =>
    outbox.dependents.mayAwaitCaller(entry)
  )
  const { clock, connectivity } = peer.run
  let onlyPartsLeftSinceMs = clock.monotonicMs()
  // The check of the second phase. It is `undefined` during the first.
  let areOnServer: (() => boolean) | undefined
  const isStalled = checkOfStall(peer)
  let wake = (): void => undefined
  const unsubscribe = peer.sync.onChange(() => wake())
  try {
    for (;;) {
      if (peer.stopped.aborted) peer.mustRun()
      if (signal?.aborted === true)
        throw new StoreError('ERR_ABORTED', 'The signal has ended the wait. The writes go on.', {
          cause: signal.reason
        })
      // The peer has lost its storage and has restarted. Its new outbox has the remaining writes.
      if (peer.outbox !== outbox) return await untilSent(peer, except, terms, signal)
      if (!connectivity.isReaching || !areOthersSent()) onlyPartsLeftSinceMs = clock.monotonicMs()
      if (areSent() || clock.monotonicMs() - onlyPartsLeftSinceMs >= ownPartMsMax)
        areOnServer ??= holdersOf(peer.run).checkOfSent(exceptedName)
      const holders = holdersOf(peer.run)
      if (areOnServer?.() === true && (!terms.mustBeShared || holders.areAllShared)) return
      if (terms.isBounded && isStalled(areOnServer !== undefined && !holders.awaitsServer))
        throw new StoreError(
          'ERR_UNSENT_WRITES',
          `No member and no mailbox has taken this device's writes for ${stalledMsMax / 1000} seconds. They are kept, and still go out when one can be reached. Call sent() again, or pass a signal to wait longer.`,
          { outcome: 'indeterminate' }
        )
      await untilAborted([signal, peer.stopped], () =>
        within(clock, pollEveryMs, done => (wake = done))
      )
    }
  } finally {
    wake()
    unsubscribe()
  }
}

/**
 * Returns a check to poll, which is true once `isWaiting` has held for `stalledMsMax` without
 * progress. Only a state that is new counts as progress, so a retry that fails again does not.
 */
function checkOfStall(peer: SendingPeer): (isWaiting: boolean) => boolean {
  const states = new Set<string>()
  let progressMs = 0
  return isWaiting => {
    const { run, mailboxes } = peer
    const state = [
      holdersOf(run).handedBytes,
      mailboxes?.statuses.map(({ bytes }) => bytes),
      // A device downloads the mailbox's news before it uploads.
      mailboxes?.isDownloading === true && run.protocol.keys
    ].join()
    if (!isWaiting || !states.has(state)) progressMs = run.clock.monotonicMs()
    states.add(state)
    return run.clock.monotonicMs() - progressMs >= stalledMsMax
  }
}
