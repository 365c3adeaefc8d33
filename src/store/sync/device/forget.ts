/**
 * `peer.forget()`: wipes a device's data at a sign-out, and refuses if that would lose unsent work.
 * That work may also be in a *part*, which is a component with work outside the outbox, such as the
 * queue of file uploads. Where each tab runs a peer of its own, closed tabs leave their storages
 * behind. A peer is started on each of those where that is possible, and they are wiped together
 * with the peer of this tab, which is called `own`. The steps resemble a two-phase commit:
 *
 * 1. Wait until the outboxes and the parts have delivered their work, and the servers have a backup
 *    of it.
 * 2. Let each connected peer leave the ring, which hands off its copies.
 * 3. End all runs, so that no write can follow, and count the unsent work. This count decides,
 *    because the steps before may time out, and a device may be offline.
 * 4. Delete everything, or throw and run on.
 */
import { scanPageRows } from '../../../dynamo/core/limits.ts'
import type { Storage, StorageOperation } from '../../../dynamo/ports/storage.ts'
import { spareKey } from '../../../dynamo/protocol/machine/meta-rows.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import type { ForgetResult } from '../../api/device.ts'
import { ringOf } from '../../engine/cluster/status.ts'
import { pause } from '../../support/pause.ts'
import { holdersOf, unsentKeys } from '../local/unsent.ts'
import type { CheckedForgetting } from '../../engine/input/call-input.ts'
import { AllParts, pendingCountOf } from './all-parts.ts'
import type { AskParts } from './tab-parts.ts'
import { sum, UnsentWork, type CountedPeer } from './unsent-work.ts'

const pollEveryMs = 50
/**
 * The wait for unsent work is prolonged whenever a batch, or the clearing of a list, makes
 * progress. Say that Ada's app starts a large batch and then calls `forget`. The batch may still be
 * queued in her tab behind other calls, and so reach the peer only after `forget`. It must still
 * get its time. But an app that saves every second would never let the wait end. So such progress
 * counts only for this long after the calls that were under way at `forget` have ended.
 */
const laterCallsMs = 60_000

/** A running peer whose data is to be deleted. */
export interface Forgetting extends CountedPeer {
  /** For each tab that has added a part, the function that counts or erases that tab's parts. */
  readonly tabsWithParts: ReadonlySet<AskParts>
  /** Throws once the run is over. */
  mustRun(): void
  /** Resolves when the peer has left. */
  leave(): Promise<void>
  /**
   * Ends the run, and calls `decide` while the storage is still open. Then the peer stops, or runs
   * again if `decide` threw.
   */
  end(decide: () => Promise<void>): Promise<void>
}

/**
 * What closed tabs have left on this device. It is deleted together with the peer's own data, or
 * not at all.
 */
export interface LeftBehind {
  readonly peers: readonly Forgetting[]
  /** The open storages on which no peer starts. */
  readonly storages: readonly Storage[]
  /**
   * How many storages may have unsent writes, but have no peer that could count them. Each such
   * storage counts as one unsent key, so the sign-out is refused unless it is forced.
   */
  readonly inDoubt: number
}

export const nothingLeft: LeftBehind = { peers: [], storages: [], inDoubt: 0 }

export async function forgetDevice(
  own: Forgetting,
  left: LeftBehind,
  checked: CheckedForgetting
): Promise<ForgetResult> {
  const { isForced, isCheckOnly } = checked
  const peers = [own, ...left.peers]
  const forgottenIds = peers.map(({ run }) => run.protocol.peerId)
  const parts = new AllParts(own.tabsWithParts, own.run.clock)
  let givenUp = 0
  const countAndRefuseLoss = (): void => {
    const work = new UnsentWork({
      own,
      others: left.peers,
      inDoubt: left.inDoubt,
      parts: parts.counts
    })
    givenUp = work.total
    if (givenUp > 0 && !isForced) throw work.error
  }
  const { until, isLate, untilFlushed } = waitingFor(own, peers, parts, checked.timeoutMs)
  // Step 1: wait until the work is delivered and backed up.
  const deliveries = peers.map(peer => beginDeliveryCheck(peer, isLate))
  // Each part, too, checks that the server still has its recent work.
  parts.verify()
  const isDelivered = (): boolean =>
    deliveries.every(isOver => isOver()) && parts.isIdle && (parts.isVerified || isLate())
  await until(isDelivered)
  // If a server is lost before its backup has the last edits, only this device can send them again.
  const writers = peers.filter(({ outbox }) => outbox.entries.at.delivered.size > 0)
  if (writers.length > 0 && isDelivered()) {
    await untilFlushed(writers.map(({ run }) => run.protocol.flushBackups()))
    await until(isDelivered)
  }
  // If the sign-out is going to be refused anyway, no peer leaves the ring.
  const isBlocked = !isForced && hasWorkBesideReplicas(own, left, parts)
  if (isCheckOnly) {
    // With `checkOnly`, the call only foretells the result, and nobody leaves the ring. Say that
    // Ada is online, and her only unsent work is copies in her replica. A real sign-out would hand
    // those off in step 2, and succeed. Counting them here would wrongly foretell a refusal, so in
    // that case nothing is counted. With `force` the count refuses nothing, so it is always made,
    // and tells how much is unsent.
    if (isBlocked || isForced || !isOnline(own)) countAndRefuseLoss()
    return { givenUp }
  }
  // Step 2: leave the ring. The peers of closed tabs go first.
  const leaving = new Set<Forgetting>()
  const leave = (peer: Forgetting): void => {
    const over = (): boolean => leaving.delete(peer)
    leaving.add(peer)
    // A full replica keeps the copies that it hands off, because the sign-out may still be refused.
    holdersOf(peer.run).beforeLeaving?.()
    void peer.leave().then(over, over)
  }
  for (const peer of left.peers) if (!isBlocked && isOnline(peer)) leave(peer)
  // The peers of this device may be the only members of the ring. If they all left at once, they
  // would hand their copies to each other, and any of them could end up with the copies. But only
  // `own` runs on if the sign-out is refused, so the copies must end up there. So `own` leaves
  // after the others, unless the ring has a member that stays and can take the copies.
  const mayLeave = (): boolean =>
    leaving.size === 0 ||
    ringOf(own.run).members.some(({ peerId }) => !forgottenIds.includes(peerId))
  await until(mayLeave)
  const isLeaving = !isBlocked && isOnline(own) && (isForced || mayLeave())
  if (isLeaving) leave(own)
  await until(() => leaving.size === 0)
  // Step 3 stops the peer, which must restart if the sign-out is then refused. If it has not begun
  // to leave, the work is counted here already, so that a refusal costs no restart.
  if (!isLeaving) countAndRefuseLoss()
  // Steps 3 and 4: end the runs, count once more, and delete.
  await endAll(peers, async () => {
    // Ending the runs has waited for the calls under way. Those may have given a part new work, as
    // the `send` of an action does, so the parts are counted again.
    await parts.count()
    countAndRefuseLoss()
    await parts.erase(isForced)
    for (const storage of left.storages) await erase(storage)
  })
  return { givenUp }
}

/** True if there is unsent work that is no copy in a replica, so that no handoff delivers it. */
function hasWorkBesideReplicas(own: Forgetting, left: LeftBehind, parts: AllParts): boolean {
  return (
    left.inDoubt > 0 ||
    own.sync.underWay().length > 0 ||
    [own, ...left.peers].some(({ outbox }) => outbox.entries.undelivered().length > 0) ||
    sum(parts.counts, pendingCountOf) > 0
  )
}

/**
 * Ends the run of each peer, calls `decide`, and then erases their storages in reverse order. The
 * recursion keeps all storages open until `decide` has returned. The first peer is `own`. Its data
 * is deleted last, so that it can try the sign-out again after any failure.
 */
async function endAll(
  [peer, ...others]: readonly Forgetting[],
  decide: () => Promise<void>
): Promise<void> {
  if (peer === undefined) return decide()
  peer.mustRun()
  await peer.end(async () => {
    await endAll(others, decide)
    await erase(peer.run.storage)
  })
}

interface Waiting {
  /** Waits until the condition holds or the time is over. The parts have just been counted then. */
  readonly until: (condition: () => boolean) => Promise<void>
  /**
   * True in the second half of the timeout. From then on, the sign-out no longer waits for the
   * servers to confirm that they still have the acknowledged work, and counts it as safe. The rest
   * of the time is needed to leave the ring.
   */
  readonly isLate: () => boolean
  /**
   * Waits until the servers have backed up the acknowledged writes. `flushes` has a check for each
   * peer that has asked its servers to do so. A check turns true once each server has answered or
   * its request has timed out, so this wait always ends. If the caller has set a timeout, this wait
   * also takes at most half of what is left of it.
   */
  readonly untilFlushed: (flushes: readonly (() => boolean)[]) => Promise<void>
}

/**
 * Makes the waits of a sign-out. Without a timeout from the caller, they share an idle timeout. It
 * restarts whenever some work has been delivered, and whenever a batch or a clear has advanced,
 * which may add to the work.
 */
function waitingFor(
  own: Forgetting,
  peers: readonly Forgetting[],
  parts: AllParts,
  callersTimeoutMs: number | undefined
): Waiting {
  const { calls, clock, options } = own.run
  const isIdleTimeout = callersTimeoutMs === undefined
  const timeoutMs = callersTimeoutMs ?? options.timeoutMs
  let deadlineMs = clock.monotonicMs() + timeoutMs
  let fewestUnsent = Infinity
  let { steps } = calls
  const hasEarlierCalls = own.sync.stillUnderWay()
  let stepsCountUntilMs = clock.monotonicMs() + laterCallsMs
  const poll = async (): Promise<void> => {
    await parts.count()
    own.mustRun()
    if (hasEarlierCalls()) stepsCountUntilMs = clock.monotonicMs() + laterCallsMs
    // `calls.steps` grows whenever a batch or the clearing of a list advances. Resetting
    // `fewestUnsent` makes the next count look like progress, which restarts the timeout below.
    if (calls.steps > steps && clock.monotonicMs() < stepsCountUntilMs) fewestUnsent = Infinity
    steps = calls.steps
    const unsent =
      own.sync.underWay().length +
      sum(peers, ({ outbox }) => outbox.entries.at.waiting.size + outbox.entries.at.held.size) +
      sum(parts.counts, part => part.unsent)
    if (isIdleTimeout && unsent < fewestUnsent) deadlineMs = clock.monotonicMs() + timeoutMs
    fewestUnsent = Math.min(fewestUnsent, unsent)
  }
  return {
    until: async condition => {
      await poll()
      while (!condition() && clock.monotonicMs() < deadlineMs) {
        await pause(clock, pollEveryMs)
        await poll()
      }
    },
    untilFlushed: async flushes => {
      const leftMs = deadlineMs - clock.monotonicMs()
      const endMs = isIdleTimeout ? Infinity : deadlineMs - leftMs / 2
      while (!flushes.every(isOver => isOver()) && clock.monotonicMs() < endMs) {
        await pause(clock, pollEveryMs)
        for (const peer of peers) peer.mustRun()
      }
      // The flushes do not count against an idle timeout.
      if (isIdleTimeout) deadlineMs = clock.monotonicMs() + leftMs
    },
    isLate: () => clock.monotonicMs() >= deadlineMs - timeoutMs / 2
  }
}

/**
 * Asks the owners whether they still have the acknowledged writes. Returns a check to poll, which
 * is true once this peer has nothing more to wait for before it leaves.
 */
function beginDeliveryCheck(peer: Forgetting, isLate: () => boolean): () => boolean {
  const { run, outbox, sync } = peer
  const { connectivity } = run
  const isAnswered = outbox.verifyDelivered()
  // True if no connection is to be expected. Being disconnected is not enough, because a peer that
  // has just started is disconnected long before its first dial can have failed. So it must also
  // know that it is offline, or else need no other peer. `isReaching` tells the latter: without a
  // connection, it is true only for a full replica, or for a peer that is alone in its ring.
  const staysAlone = (): boolean =>
    connectivity.isDisconnected && (connectivity.isOffline || connectivity.isReaching)
  return () => {
    if (!outbox.isDelivered || sync.underWay().length > 0) return false
    if (isOnline(peer)) return isLate() || isAnswered()
    return staysAlone() && unsentKeys(run) === 0
  }
}

function isOnline({ run }: Forgetting): boolean {
  return run.connectivity.isConnected && run.protocol.knowsMembers
}

function erase(storage: Storage): Promise<void> {
  return storage.erase?.() ?? deleteRows(storage)
}

/**
 * Deletes all rows. The identity goes first, because after a crash the remaining rows must not pass
 * for the whole replica.
 */
async function deleteRows(storage: Storage): Promise<void> {
  // Compacting a single row makes LevelDB empty its log into its table files first. Otherwise a
  // value could reach a table file together with its delete, and its bytes would stay in that file.
  await storage.reclaim?.(undefined, 1)
  const batch: StorageOperation[] = []
  const remove = (key: Uint8Array): number => batch.push({ type: 'delete', key })
  // The identity is in the meta rows and their spares. The empty prefix then finds all other rows.
  for (const prefix of [prefixes.meta, spareKey(''), new Uint8Array(0)])
    for await (const { key } of intactRows(storage, { prefix }, remove))
      if (remove(key) >= scanPageRows) await storage.write(batch.splice(0))
  await storage.write(batch)
  await storage.reclaim?.(undefined, scanPageRows)
}
