/**
 * Deletes a device's data, but no write that is only there.
 *
 * A connected peer first leaves, which hands everything over. That may not finish in time, and a
 * device may be offline. So what decides is the count of unsent keys, taken when the run has ended
 * and no write can follow.
 */
import { counted } from '../../core/text/counted.ts'
import { documentNamed } from '../../core/document-log.ts'
import { StoreError } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { scanPageRows } from '../../core/limits.ts'
import type { Storage, StorageOperation } from '../../ports/storage.ts'
import { prefixes, spareKey } from '../../protocol/machine/storage-layout.ts'
import { intactRows } from '../disk/intact-rows.ts'
import type { ForgetResult } from '../api/device.ts'
import { ringOf } from '../cluster/status.ts'
import type { Run } from '../engine/run.ts'
import { pause } from '../runtime/wait.ts'
import { unsentKeys } from '../local/unsent.ts'
import type { OutboxEntry } from '../outbox/entry.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { CheckedForgetting } from '../input/call-input.ts'

const lookEveryMs = 50

/** A running peer whose data is to be deleted. */
export interface Forgetting {
  readonly run: Run
  readonly outbox: Outbox
  /** The Yjs documents whose last save has failed or is under way. */
  unsavedDocuments(): ReadonlySet<string>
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
  /** The storages without a peer that may have unsent writes. Each counts as one key. */
  readonly inDoubt: number
}

export const nothingLeft: LeftBehind = { peers: [], storages: [], inDoubt: 0 }

export async function forgetDevice(
  own: Forgetting,
  left: LeftBehind,
  checked: CheckedForgetting
): Promise<ForgetResult> {
  const { timeoutMs = own.run.options.timeoutMs, isForced } = checked
  const peers = [own, ...left.peers]
  const doomed = peers.map(({ run }) => run.protocol.peerId)
  let givenUp = 0
  const check = (): void => {
    givenUp = peers.reduce((keys, peer) => keys + keysAtRisk(peer, doomed), left.inDoubt)
    if (givenUp > 0 && !isForced) throw unsentWrites(own, left, givenUp, keysAtRisk(own, doomed))
  }
  const untilMs = own.run.clock.monotonicMs() + timeoutMs
  const until = async (isSo: () => boolean): Promise<void> => {
    const { clock } = own.run
    for (own.mustRun(); !isSo() && clock.monotonicMs() < untilMs; own.mustRun())
      await pause(clock, lookEveryMs)
  }
  // An acknowledged write counts as safe unless the owners say otherwise. If they are silent,
  // leaving still needs some of the time.
  const isLate = (): boolean => own.run.clock.monotonicMs() >= untilMs - timeoutMs / 2
  const deliveries = peers.map(peer => deliver(peer, isLate))
  await until(() => deliveries.every(isOver => isOver()))
  // Leaving cannot deliver an outbox, so the peers stay if that will stop the call anyway.
  const isBlocked =
    !isForced &&
    (left.inDoubt > 0 ||
      peers.some(({ outbox }) => outbox.entries.undelivered().length > 0) ||
      documentsAtRisk(own) > 0)
  const leaving = new Set<Forgetting>()
  const leave = (peer: Forgetting): void => {
    const over = (): boolean => leaving.delete(peer)
    leaving.add(peer)
    void peer.leave().then(over, over)
  }
  for (const peer of left.peers) if (!isBlocked && isOnline(peer)) leave(peer)
  // If all owners leave at once, any of them may be left with the copies. That must be the peer
  // that runs on after a failure.
  const mayLeave = (): boolean =>
    leaving.size === 0 || ringOf(own.run).members.some(({ peerId }) => !doomed.includes(peerId))
  await until(mayLeave)
  const isLeaving = !isBlocked && isOnline(own) && (isForced || mayLeave())
  if (isLeaving) leave(own)
  await until(() => leaving.size === 0)
  // A peer that has not begun to leave can go on without a restart.
  if (!isLeaving) check()
  await endAll(peers, async () => {
    check()
    for (const storage of left.storages) await erase(storage)
  })
  return { givenUp }
}

/**
 * Calls `decide` when all runs have ended. The first peer's data is deleted last, so that it can
 * try again after any failure.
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

function keysAtRisk(peer: Forgetting, doomed: readonly PeerId[]): number {
  const { run, outbox } = peer
  const names = new Set(outbox.entries.undelivered().map(({ name }) => name))
  return names.size + unsentKeys(run, names, doomed) + documentsAtRisk(peer)
}

/**
 * A user who has lost the grant to write types on. Those edits wait in the `Doc`, and not in the
 * outbox. A document that also has edits in the outbox is counted there.
 */
function documentsAtRisk(peer: Forgetting): number {
  const documents = new Set(peer.unsavedDocuments())
  if (documents.size === 0) return 0
  const inOutbox = new Set(peer.outbox.entries.undelivered().map(({ name }) => documentNamed(name)))
  return [...documents].filter(name => !inOutbox.has(name)).length
}

/** Names what is in the way, because each kind needs another remedy. */
function unsentWrites(
  own: Forgetting,
  left: LeftBehind,
  keys: number,
  ownKeys: number
): StoreError {
  const peers = [own, ...left.peers]
  const refusedOf = ({ outbox }: Forgetting): readonly OutboxEntry[] => [
    ...outbox.entries.at.refused.entries.values()
  ]
  const [refused, ownRefused] = [peers.flatMap(refusedOf).length, refusedOf(own).length]
  const refusedKeys = peers.reduce(
    (sum, peer) => sum + new Set(refusedOf(peer).map(({ name }) => name)).size,
    0
  )
  const ofRefused =
    `The owners have refused ${counted(ownRefused, 'write')}, and waiting does not help: ` +
    'retry or discard those (peer.refused()).'
  const ofClosed =
    'A closed tab has left writes that were refused or cannot be sent, and waiting does not help.'
  const documents = documentsAtRisk(own)
  const ofDocuments = `Edits of ${counted(documents, 'Yjs document')} could not be saved, and export() leaves them out: copy them from the Doc.`
  const ofOthers = own.run.connectivity.isReaching
    ? 'No server has taken the unsent ones yet, although this device is connected: ' +
      'try again with a longer timeoutMs.'
    : 'No server can be reached: try again when this device is online.'
  const reasons = [
    ...(ownRefused > 0 ? [ofRefused] : []),
    ...(refused > ownRefused || left.inDoubt > 0 ? [ofClosed] : []),
    ...(documents > 0 ? [ofDocuments] : []),
    ...(keys > refusedKeys + left.inDoubt + documents ||
    peers.some(({ outbox }) => !outbox.isDelivered)
      ? [ofOthers]
      : [])
  ]
  const saving =
    keys > ownKeys
      ? 'Some are of closed tabs, which export() leaves out. You can'
      : keys === documents
        ? 'You can'
        : 'You can also save them with export(), or'
  const message =
    `Nothing was deleted: this device may have the only copy of some keys (${keys}). ` +
    `${reasons.join(' ')} ${saving} give them up with force: true.`
  return new StoreError('ERR_UNSENT_WRITES', message, { details: { keys, refused } })
}

/**
 * Asks after the writes that the owners may have lost. Returns a check that there is nothing more
 * to wait for before leaving.
 */
function deliver(peer: Forgetting, isLate: () => boolean): () => boolean {
  const { run, outbox } = peer
  const { connectivity } = run
  const isAnswered = outbox.verifyDelivered()
  // A peer that has just started is on its own long before its first dial can have failed. One that
  // expects nobody reaches itself.
  const staysAlone = (): boolean =>
    connectivity.isOnItsOwn && (connectivity.isOffline || connectivity.isReaching)
  return () =>
    outbox.isDelivered &&
    (isOnline(peer) ? isLate() || isAnswered() : staysAlone() && unsentKeys(run) === 0)
}

function isOnline({ run }: Forgetting): boolean {
  return run.connectivity.isOnline && run.protocol.knowsMembers
}

function erase(storage: Storage): Promise<void> {
  return storage.erase?.() ?? deleteRows(storage)
}

/**
 * The identity goes first: after a crash the remaining rows must not pass for the whole replica.
 */
async function deleteRows(storage: Storage): Promise<void> {
  // Empties LevelDB's log. A value that reached a table together with its delete would stay in that
  // file.
  await storage.reclaim?.(undefined, 1)
  const batch: StorageOperation[] = []
  const remove = (key: Uint8Array): number => batch.push({ type: 'delete', key })
  for (const prefix of [prefixes.meta, spareKey(''), new Uint8Array(0)])
    for await (const { key } of intactRows(storage, { prefix }, remove))
      if (remove(key) >= scanPageRows) await storage.write(batch.splice(0))
  await storage.write(batch)
  await storage.reclaim?.(undefined, scanPageRows)
}
