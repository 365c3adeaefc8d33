/**
 * A device's recovery after the servers were restored from a backup, which lacks the latest writes.
 * The device *retains* its acknowledged writes for that case (`retention.ts`). The *check* reads
 * the key of each retained write, whether or not a screen shows it, and resends what the owners
 * lack. `recovery.md` has the steps, under "After a restore".
 *
 * Then the check looks for lost *actions*, which are requests to the app's back end. A device sends
 * an action by writing it to a key, its inbox. The back end writes its *answer* under another key,
 * and the device then removes the action from the inbox. The *journal* is the device's log of its
 * acknowledged actions (`journal.ts`). Those that the owners have neither in the inbox nor answered
 * are lost, and are resubmitted.
 *
 * A server reports a restore in its hello, with the time of the restore (`atMs`) and of the backup
 * (`backupAtMs`). A device may also find that its cluster was *rebuilt*: it meets a new cluster of
 * the same name. That counts as a restore whose times are unknown, and so 0.
 *
 * During the check, the device pauses its *dependent* writes. Those are writes, such as actions,
 * that must reach the owners after all earlier work (`dependent-writes.ts`), and so may need the
 * writes that were lost.
 *
 * Two more words are used below. A write's *receipt* is what the device has noted of its
 * acknowledgement. To *rebase* a rejected write is to apply its user's change alone to the owners'
 * value (`rebasing.ts`).
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { requestOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import {
  emptyContext,
  equalContexts,
  type CausalContext
} from '../../../dynamo/core/versions/causal-context.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { nothingSeen } from '../../../dynamo/core/versions/record.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { textOf, utf8 } from '../../support/text.ts'
import { firstIntact } from '../../engine/disk/intact-rows.ts'
import type { Restore } from '../../engine/driver/connectivity.ts'
import type { LocalView } from '../local/local-view.ts'
import { within } from '../../support/wait.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { DeliveredWrites } from './delivered-writes.ts'
import type { OutboxEntry, Write } from './entry.ts'
import type { FailedWrites } from './failed-writes.ts'
import type { OutboxSteps } from './outbox-steps.ts'
import { buildsOnLost } from './rebasing.ts'
import { isRetainedForRestore, isOutlived } from './retention.ts'

interface CheckingOutbox {
  readonly delivered: DeliveredWrites
  readonly failed: FailedWrites
  readonly view: Pick<LocalView, 'dropLost' | 'find'> | undefined
  adopt(write: Write, madeAtMs: number): Promise<boolean>
}

/** The time of the last restore that this device has checked to the end. */
const checkedKey = metaKey('checked-restore/1')
/**
 * The pauses of the check: `first` while it begins, `later` once it drags on, and `atRejected`
 * between retries of rejected writes after it has ended.
 */
const pollMs = { first: 100, later: 2000, atRejected: 20_000 } as const
/** A write that keeps failing, as on a full server, holds the dependent writes back this long. */
const dependentsPauseMsMax = 30_000
/** For this long after its check has begun, a device assumes that other devices resend too. */
const othersResendMs = 12_000
/**
 * The server's hello gives the backup's time as an age, from which the device computes `backupAtMs`
 * by its own clock. The hello's latency makes that time too late, and this margin allows for it.
 */
const marginMs = 2000

type Dependencies = Pick<
  Run,
  'clock' | 'connectivity' | 'options' | 'protocol' | 'random' | 'storage' | 'tickets'
>
type Steps = Pick<
  OutboxSteps,
  'dependents' | 'entries' | 'isDevice' | 'journal' | 'remove' | 'rows' | 'sender'
>

export class RestoreCheck {
  readonly #dependencies: Dependencies
  readonly #steps: Steps
  readonly #outbox: CheckingOutbox
  /**
   * For each rejected write, the owners' context of its key when the write was last tried.
   * `'final'` marks a write that builds on no lost one, so that no retry can help.
   */
  readonly #contextAtLastTry = new WeakMap<OutboxEntry, CausalContext | 'final'>()
  #latestRestoreMs = 0
  #verifyingSinceMs = -Infinity
  /** The latest restore, until its check has ended. */
  #unchecked: Restore | undefined
  #state: 'loading' | 'idle' | 'running' | 'stopped' = 'loading'
  #wake: (() => void) | undefined

  constructor(dependencies: Dependencies, steps: Steps, outbox: CheckingOutbox) {
    this.#dependencies = dependencies
    this.#steps = steps
    this.#outbox = outbox
    if (steps.isDevice) dependencies.connectivity.onRestore = restore => this.#onRestore(restore)
  }

  get isUnderWay(): boolean {
    return this.#unchecked !== undefined
  }

  /**
   * True while the other devices are probably resending too. A rejected write is then retried as it
   * is, and not rebased.
   *
   * Say that Cleo has added a report to a job, Ben has then closed the job, and the restore has
   * lost both writes. Ben's write carries the job's whole value, including her report. If it
   * arrives first, the server sees him adding a report, which his role forbids, and rejects it. A
   * rebase would close the job without the report, and Cleo's write would then be refused because
   * the job is closed.
   *
   * An unchanged retry cannot do that harm. It is rejected for as long as the report is missing.
   * Once Cleo's write is back, all that his write changes is to close the job, and it passes.
   */
  get areOthersResending(): boolean {
    return this.#dependencies.clock.monotonicMs() - this.#verifyingSinceMs < othersResendMs
  }

  /** Call once the outbox has loaded its entries. */
  start(): void {
    if (this.#state === 'stopped') return
    this.#state = 'idle'
    this.#dependencies.connectivity.onChange(() => this.#forgetOutlived())
    if (this.isUnderWay) void this.#run()
  }

  stop(): void {
    this.#state = 'stopped'
    this.#wake?.()
  }

  /**
   * True for a retained write that was acknowledged between the backup and the unchecked restore.
   * Each comparison stays within one clock: `wallMs` and `backupAtMs` are by this device's clock,
   * and `wallTime` and `atMs` are by the servers'.
   */
  mayHaveLost({ receipt }: OutboxEntry): boolean {
    const { atMs = 0, backupAtMs = 0 } = this.#unchecked ?? {}
    if (backupAtMs === 0 || receipt?.isRetained !== true) return false
    return receipt.wallMs >= backupAtMs - marginMs && wallTimeMs(receipt.wallTime) <= atMs
  }

  #onRestore(restore: Restore): void {
    // A restored cluster may be reported a second time as a rebuilt one, with the time 0. That
    // report, and any of an earlier restore, is ignored.
    if (this.#latestRestoreMs > 0 && restore.atMs <= this.#latestRestoreMs) return
    this.#latestRestoreMs = restore.atMs
    this.#unchecked = restore
    this.#steps.dependents.isPaused = true
    if (this.#state === 'idle') void this.#run()
    else this.#wake?.()
  }

  /**
   * Runs from the first restore until the peer stops. It checks each restore that it hears of, and
   * between restores it keeps retrying the rejected writes.
   */
  async #run(): Promise<void> {
    this.#state = 'running'
    do {
      try {
        while (this.#unchecked !== undefined && this.#isRunning) await this.#check(this.#unchecked)
        await this.#retryRejected()
      } catch (error) {
        if (!this.#isRunning) return
        this.#dependencies.options.logger.warn(
          'the check after a restore has failed, and is repeated',
          {
            message: String(error)
          }
        )
        this.#resumeDependents()
      }
    } while (await this.#sleep(this.isUnderWay ? pollMs.later : pollMs.atRejected))
  }

  /**
   * Verifies the retained writes, resubmits the lost actions, and stores that this restore is
   * checked. It returns early if the peer stops, or hears of a later restore.
   */
  async #check(restore: Restore): Promise<void> {
    const { storage } = this.#dependencies
    const row = await firstIntact(storage, [checkedKey])
    // A restore that an earlier run has checked is skipped. A rebuilt cluster has the time 0, so it
    // is always checked.
    const wasChecked = restore.atMs !== 0 && (row && textOf(row)) === String(restore.atMs)
    if (!wasChecked) {
      if (!(await this.#verifyWrites(restore))) return
      while (!(await this.#resubmitLost(restore))) {
        const isRunning = await this.#sleep(pollMs.later)
        if (!isRunning || this.#unchecked !== restore) return
      }
      // The entries that are to be resent must be on the disk before the restore is marked as
      // checked. Otherwise a reload in between would neither resend them nor repeat the check.
      await this.#steps.rows.flushed()
      const value = utf8(String(restore.atMs))
      await storage.write([{ type: 'put', key: checkedKey, value }]).catch(() => undefined)
    }
    if (this.#unchecked !== restore) return
    this.#unchecked = undefined
    this.#resumeDependents()
    this.#forgetOutlived()
  }

  /**
   * Asks the sender to read the key of each retained write, and waits for the answers. The
   * dependent writes are resumed once all ordinary writes are verified or resent, or at the latest
   * after `dependentsPauseMsMax`. Resolves to false if the peer has stopped, or has heard of a
   * later restore.
   */
  async #verifyWrites(restore: Restore): Promise<boolean> {
    const { sender, entries } = this.#steps
    const retained = [...entries.at.delivered.entries.values()].map(
      entry => [entry, entry.receipt] as const
    )
    this.#verifyingSinceMs = this.#dependencies.clock.monotonicMs()
    sender.verifyRetainedWrites()
    for (let waitedMs = 0; ; waitedMs += pollMs.first) {
      const delayMs = waitedMs < dependentsPauseMsMax ? pollMs.first : pollMs.later
      if (!(await this.#sleep(delayMs))) return false
      if (this.#unchecked !== restore) return false
      for (const [entry, receipt] of retained)
        this.#resendIfLostAndUnreadable(restore, entry, receipt)
      const unverified = sender.unverifiedEntries()
      const resent = retained
        .map(([entry]) => entry)
        .filter(entry => entry.stage === 'waiting' && entries.contains(entry))
      const hasOrdinaryWritesLeft = [...unverified, ...resent].some(entry => !entry.isDependent)
      if (waitedMs < dependentsPauseMsMax && hasOrdinaryWritesLeft) continue
      this.#resumeDependents()
      if (unverified.length === 0) return true
    }
  }

  /**
   * Say that the restore has lost Ada's membership of a team. Her device may then no longer read
   * that team's keys, and so cannot verify her writes there. Such a write is sent again without a
   * read if it is surely lost. The owners refuse it, and so Ada sees it among her refused writes.
   *
   * `receipt` is the entry's receipt from the start of the check. If the entry no longer has that
   * receipt, it is being resent or was acknowledged anew, and is left alone.
   */
  #resendIfLostAndUnreadable(
    restore: Restore,
    entry: OutboxEntry,
    receipt: OutboxEntry['receipt']
  ): void {
    const { sender, entries } = this.#steps
    if (receipt === undefined || receipt !== entry.receipt || !entries.contains(entry)) return
    // `mayHaveLost` selects the retained writes from between the backup and the restore, and errs
    // towards "lost". Nothing can be read here to confirm that, so the exact `isLostIn` must agree.
    const isLost = this.mayHaveLost(entry) && isLostIn(restore, receipt.wallMs)
    if (!isLost || this.#mayRead(entry)) return
    this.#outbox.delivered.missingAtOwners(entry, receipt)
    // `false` says that the write is not urgent, so it joins the sender's backlog.
    sender.wake(entry.name, false)
  }

  /** Resubmits the journal's lost writes. Returns false if the owners have not answered. */
  async #resubmitLost({ atMs }: Restore): Promise<boolean> {
    const { journal, sender, entries } = this.#steps
    if (journal === undefined) return true
    const { protocol, random, clock } = this.#dependencies
    const writes = await journal.lost(atMs, async key => {
      const record = await sender.ownersRecord(key)
      // The journal calls this function to read each action's answer from the owners. If the
      // restore has lost an answer, a watch on this device still shows it for some seconds. If the
      // action were resubmitted now, the page would take that old answer for the new one, and
      // remove the action from the inbox. So the read counts as failed (`undefined`), and is
      // repeated until the local view has dropped the old answer too.
      const known = record?.siblings.length === 0 ? await this.#outbox.view?.find(key) : undefined
      if (known === undefined || known.confirmed.siblings.length === 0)
        return record && entries.onTop(key, record)
      this.#outbox.view?.dropLost(key)
      return undefined
    })
    if (writes === undefined || !this.#isRunning) return false
    for (const { key, value } of writes) {
      const request = requestOf((protocol.replicaId + toHex(random.bytes(8))) as RequestId, value)
      const write = { key, value, request, seen: nothingSeen, isUpdate: false, expiresAtMs: 0 }
      await this.#outbox.adopt(write, Math.max(Math.floor(clock.wallMs()), 1))
    }
    return true
  }

  /**
   * Retries each rejected write that builds on lost ones, whenever the owners' record has changed.
   * Say that Ben has edited a job that Ada had added, and the restore has lost the job. His role
   * may not add jobs, so his write is rejected until her device has resent hers, which can take
   * days.
   */
  async #retryRejected(): Promise<void> {
    const { entries, sender } = this.#steps
    for (const entry of [...entries.at.refused.entries.values()]) {
      const { state } = entry
      const lastTry = this.#contextAtLastTry.get(entry) ?? emptyContext
      if (state.stage !== 'refused' || state.reason !== 'rejected') continue
      if (lastTry === 'final' || !this.#mayRead(entry) || !this.#isRunning) continue
      const record = await sender.ownersRecord(entry.key)
      if (record === undefined || entry.state !== state || !entries.contains(entry)) continue
      const mayPassLater = buildsOnLost(entry, record)
      this.#contextAtLastTry.set(entry, mayPassLater ? record.context : 'final')
      if (!mayPassLater || equalContexts(record.context, lastTry)) continue
      await this.#outbox.failed.retry(entry)
    }
  }

  /**
   * Removes the retained writes that no restore could need any more. Age alone does not decide
   * that, because there may have been a restore while the device was away. So nothing is removed
   * until the device reaches a server, which would report such a restore.
   */
  #forgetOutlived(): void {
    if (this.isUnderWay || this.#state === 'stopped' || !this.#dependencies.connectivity.isReaching)
      return
    for (const entry of [...this.#steps.entries.at.delivered.entries.values()]) {
      const isOnScreen = entry.state.stage === 'delivered' && entry.state.isShownWithoutCopy
      if (
        isRetainedForRestore(this.#dependencies, entry) &&
        isOutlived(this.#dependencies, entry) &&
        !isOnScreen
      )
        this.#steps.remove(entry)
    }
  }

  #resumeDependents(): void {
    const { dependents, sender } = this.#steps
    if (!dependents.isPaused) return
    dependents.isPaused = false
    sender.restart()
  }

  get #isRunning(): boolean {
    return this.#state === 'running'
  }

  #mayRead({ key }: OutboxEntry): boolean {
    return this.#dependencies.tickets?.grants('read', key) ?? true
  }

  /** Waits, and then until a server is reached. False if the peer has stopped. */
  async #sleep(delayMs: number): Promise<boolean> {
    const { clock, connectivity } = this.#dependencies
    if (this.#isRunning) await within(clock, delayMs, wake => void (this.#wake = wake))
    await connectivity.when(() => connectivity.isReaching || !this.#isRunning, undefined)
    return this.#isRunning
  }
}

/**
 * Returns true if the time lies in a span whose writes the servers have lost. Each restore loses
 * the span from its backup to the restore itself. There may have been several restores in quick
 * succession, and the writes between their spans have survived. The list is flat, as in `[start,
 * end, start, end]`, and a last span without an end is open.
 *
 * Unlike `mayHaveLost`, this allows no margin. Say that Ben made an edit just before the backup,
 * and was then removed from his team. With a margin, that edit would be resent and shown to him as
 * refused, although the backup has it.
 */
function isLostIn({ lostSpansMs: times = [] }: Restore, timeMs: number): boolean {
  return times.some(
    (fromMs, at) => at % 2 === 0 && fromMs <= timeMs && timeMs <= (times[at + 1] ?? Infinity)
  )
}
