/**
 * Moves a device's data to its group's new invite link, for `moveGroup`. Each link has a cluster
 * and a storage of its own, so the move has three steps:
 *
 * 1. Start a peer on the old storage, and *freeze* it, so that it takes no more writes.
 * 2. Export that peer's data as a backup, and import it into the peer of the new link.
 * 3. Delete the old storage.
 *
 * The records keep their versions, so an edit counts once however many members bring it. Each step
 * is idempotent, so a move that was interrupted is simply repeated.
 *
 * An `engineLink` is no invite link, but a peer's channel to its engine.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { BackupSource } from '../api/device.ts'
import type { PeerOptions } from '../api/options.ts'
import type { Peer } from '../api/peer.ts'
import { startsFrozen } from '../support/starts-frozen.ts'
import { readOnlyError } from '../engine/input/read-only.ts'
import { isForgotten } from '../engine/runtime/stop-reason.ts'
import { BackupWriter } from '../sync/device/backup-format.ts'
import { readBackup } from '../sync/device/backup-reader.ts'
import { PublicPeer } from './peer.ts'

/**
 * A merge begins again whenever another tab becomes the leader, which runs the peer. The limit is
 * high, because many tabs may close one after the other.
 */
const mergeAttemptsMax = 16

export async function moveGroupWith(
  createPeer: (options: PeerOptions) => Promise<Peer>,
  from: PeerOptions,
  to: Peer
): Promise<void> {
  const problem = problemOf(from, to)
  if (problem !== undefined) throw new StoreError('ERR_OPTIONS', `moveGroup ${problem}.`)
  await mergeStorage(createPeer, from, to)
}

/** Merges a storage of the group into the running peer `to`, and deletes that storage. */
export async function mergeStorage(
  createPeer: (options: PeerOptions) => Promise<Peer>,
  from: PeerOptions,
  to: Peer
): Promise<void> {
  const targetEngine = PublicPeer.internalsOf(to).engineLink
  targetEngine.mustRun()
  // A frozen peer takes no writes, so no edit can arrive after its data has been copied. This
  // option freezes only a peer that starts here. Another tab may run the old peer, now or later, so
  // `freezeAndMerge` also has a mark stored that freezes it.
  const frozen = { ...from, [startsFrozen]: true }
  const old = await createPeer(frozen)
  try {
    // A viewer's storage is not copied. She has no edits of her own, and gets the members' data
    // again from the new link's mailbox.
    if (!PublicPeer.internalsOf(old).engineLink.options.isReadOnly) {
      if (targetEngine.options.isReadOnly) throw readOnlyError()
      await freezeAndMerge(old, to)
    }
    await old.forget({ force: true, timeoutMs: 0 })
  } catch (error) {
    // Another tab may have finished the same move first.
    if (!isForgotten(old.stopped().snapshot())) throw error
  } finally {
    await old.stop()
  }
}

/**
 * Freezes the old peer, and copies its data into the new one. An export or an import is aborted
 * when another tab takes over the running of its peer, so the copy is then begun again. Such a
 * takeover is usual here, because each page stops its peer of the old link soon after the link has
 * changed.
 */
async function freezeAndMerge(old: Peer, to: Peer): Promise<void> {
  const oldEngine = PublicPeer.internalsOf(old).engineLink
  for (let attempt = 1; ; attempt++) {
    try {
      await oldEngine.call('freeze', {})
      // The old storage's unsent edits must still count as made on this device.
      const epochs = await oldEngine.call('ownEpochs', {})
      await PublicPeer.internalsOf(to).engineLink.call('adoptEpochs', {}, epochs)
      await PublicPeer.importOwn(to, renamed(old.export(), to.cluster))
      return
    } catch (error) {
      const isAborted = isStoreError(error) && error.code === 'ERR_ABORTED'
      if (!isAborted || attempt === mergeAttemptsMax) throw error
    }
  }
}

function problemOf(from: PeerOptions | undefined, to: Peer): string | undefined {
  if (from?.replicas !== 'all' || from.secret === undefined)
    return "takes the options of the old peer first: an invite with replicas: 'all', and its storage"
  if (!(to instanceof PublicPeer)) return 'takes the running peer of the new invite second'
  if (from.cluster === to.cluster) return 'needs two different invites'
  if (from.tabs === 'each') return "needs a storage that all tabs share, not tabs: 'each'"
  if (
    [from, PublicPeer.internalsOf(to).engineLink.options].some(
      ({ storage }) => storage === 'memory'
    )
  )
    return "needs two storages that last, not 'memory'"
  return undefined
}

/**
 * Rewrites a backup so that it belongs to another link's cluster. It keeps the entries whose keys
 * pass `keeps`, and the *graves* (the records of garbage-collected deletes). Revocations are
 * dropped, because the old secret has signed them.
 */
export async function* renamed(
  backup: BackupSource,
  cluster: string,
  keeps: (key: Uint8Array) => boolean = () => true
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const writer = new BackupWriter()
  let hasHead = false
  for await (const { head, entries: all, graves } of readBackup(backup)) {
    const entries = all.filter(({ key }) => keeps(key))
    // An import judges by a backup's cluster time whether it is too old, because an old backup
    // could bring deleted values back. The highest cluster time turns that check off. That is safe,
    // because in a group the graves prevent the return of deleted values, however old the backup
    // is.
    if (!hasHead) yield writer.head({ ...head, cluster, clusterMs: Number.MAX_SAFE_INTEGER })
    hasHead = true
    if (entries.length + graves.length > 0) yield writer.block(entries, { graves })
  }
  yield writer.block([])
}
