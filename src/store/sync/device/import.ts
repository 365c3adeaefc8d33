/**
 * Implements `peer.import()`: reads a backup into the cluster. Each record is merged on this peer,
 * with a hint for every other owner, and hinted handoff delivers it to them.
 *
 * An import is a merge, and makes no new versions. Say that Monday's backup has Ada's "milk", and
 * Ben replaced it with "tea" on Tuesday. After an import on Wednesday, "tea" still supersedes
 * "milk". If Ben deleted "milk", his tombstone supersedes it too. In time the owners
 * garbage-collect (*reap*) that tombstone, and keep only a small record of it, its *grave*. From
 * then on, only the grave can keep "milk" from coming back.
 *
 * So a backup is *stale* if it is so old that later deletes may have been reaped. It is refused,
 * unless the option `stale` says what to do:
 *
 * - `'merge'` imports it, and keeps the deletes that the graves remember.
 * - `'restore'` brings those deleted values back too.
 * - `'skip'` takes only the writes that the exporting device had not yet sent.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { transferHintsMax } from '../../../dynamo/core/limits.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import {
  aliasOf,
  copiesIn,
  unknownCopies,
  type BackupEntry,
  type BackupHead
} from './backup-format.ts'
import { readBackup } from './backup-reader.ts'
import type { BackupSource, ImportOptions, ImportResult } from '../../api/device.ts'
import type { MemberRun, Run } from '../../engine/driver/run.ts'
import {
  gravesDelivered,
  restoreGraves,
  restoreRevocations,
  unburied
} from '../../engine/driver/backed-up-state.ts'
import { delivered, mergeAll } from '../../engine/driver/foreign-copies.ts'
import { checkRequestOptions } from '../../engine/input/options.ts'
import type { ImportEnvironment, ReplicaPolicy } from '../../extension/policy.ts'
import { utf8 } from '../../support/text.ts'
import type { Requests } from '../requests/requests.ts'

export async function importBackup(
  dependencies: MemberRun,
  requests: Requests,
  policy: ReplicaPolicy,
  source: BackupSource,
  { stale, signal }: ImportOptions
): Promise<ImportResult> {
  const takesStale = stale === 'merge' || stale === 'restore'
  let copies = 0
  let skipped = 0
  let hasRestoredState = false
  let isOfWholeReplica = true
  // `policy` has the rules of the layer above, such as the app framework. It may hold some entries
  // back until the owners have all the others.
  const filter = policy.beginImport<BackupEntry>(environmentOf(dependencies, requests))
  let isOld: boolean | undefined
  const reportProgress = (total: number): void =>
    dependencies.events.emit('backup:progress', {
      direction: 'import',
      copiesDone: copies + skipped,
      copies: total
    })
  const merge = async (entries: readonly BackupEntry[]): Promise<void> =>
    mergeAll(
      dependencies,
      stale === 'restore' ? await unburied(dependencies, entries, signal) : entries,
      signal
    )
  try {
    for await (const { head, entries, revocations, graves } of readBackup(source)) {
      isOld ??= checkHead(dependencies, head, stale)
      // A member that has not finished its first sync may lack most of its group's data. It marks
      // its backup by giving `unknownCopies` as the estimated number of copies.
      isOfWholeReplica &&= head.copies !== unknownCopies
      await restoreRevocations(dependencies, revocations, signal)
      await restoreGraves(dependencies, graves, signal)
      hasRestoredState ||= revocations.length + graves.length > 0
      const accepted = takesStale ? entries : withoutStale(dependencies, entries, isOld)
      copies += copiesIn(accepted)
      skipped += copiesIn(entries) - copiesIn(accepted)
      await merge(await filter.before(accepted))
      reportProgress(Math.max(head.copies, copies + skipped + 1))
      // Backpressure: wait until hinted handoff has caught up to within this many hints.
      await delivered(dependencies, transferHintsMax, signal)
    }
  } catch (error) {
    if (!isStoreError(error) || (copies === 0 && !hasRestoredState)) throw error
    throw partlyImported(error, filter.advice)
  }
  await delivered(dependencies, 0, signal)
  const deferred = filter.takeDeferred()
  if (deferred.length > 0) {
    await merge(deferred)
    await delivered(dependencies, 0, signal)
  }
  await gravesDelivered(dependencies, signal)
  await filter.end()
  // A new member of a group counts as incomplete until it has downloaded the data from another
  // member. A device that has imported a member's whole replica needs no such download. So it is
  // treated like the device that has founded the group.
  if (isOfWholeReplica && copies > 0 && skipped === 0) dependencies.protocol.founded()
  reportProgress(copies + skipped)
  return { copies, skipped }
}

/** The error of an import that has failed after it had merged a part of the backup. */
function partlyImported(cause: StoreError, policysAdvice: string | undefined): StoreError {
  const advice = policysAdvice === undefined ? '' : ` ${policysAdvice}`
  const message = `${cause.message} A part of the backup may have been merged; importing it again is safe.${advice}`
  return new StoreError(cause.code, message, {
    outcome: 'indeterminate',
    details: cause.details,
    cause
  })
}

function environmentOf({ clock, protocol, options }: Run, requests: Requests): ImportEnvironment {
  return {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs() - protocol.clockLeadMs,
    read: async name => {
      const key = utf8(name)
      const { texts, context } = await requests.get(
        key,
        checkRequestOptions(options, 'get', undefined)
      )
      return {
        texts,
        replace: (text, expiresAt) =>
          requests.put(key, context, utf8(text), checkRequestOptions(options, 'put', { expiresAt }))
      }
    }
  }
}

/**
 * Returns true if a tombstone of this age may have been reaped, which happens after the grace
 * period. An eighth of that period is taken off as a margin, as for a peer that was away
 * (`absence.ts`).
 */
function isStale({ protocol }: Run, ageMs: number): boolean {
  return ageMs > (protocol.tombstoneGraceMs * 7) / 8
}

/**
 * Returns true if the backup is stale (`isOld` in this file), and throws if it may not be imported.
 * Its age is measured both in cluster time and by the wall clock, and the greater age counts.
 * Cluster time alone could make it seem too young, because that time stops on a peer that is
 * offline, and restarts in a rebuilt cluster.
 */
function checkHead(
  dependencies: Run,
  { cluster, wallMs, clusterMs }: BackupHead,
  stale: ImportOptions['stale']
): boolean {
  const { options } = dependencies
  const origin = options.firstCluster || options.cluster
  if (![options.cluster, origin, aliasOf(origin)].includes(cluster))
    throw new StoreError(
      'ERR_STORE_CLUSTER',
      `The backup is of cluster ${JSON.stringify(cluster)}. Import it into a cluster of that name.`
    )
  const ageMs = Math.max(
    dependencies.clock.wallMs() - wallMs,
    dependencies.protocol.clusterMs - clusterMs
  )
  if (stale !== undefined || !isStale(dependencies, ageMs)) return isStale(dependencies, ageMs)
  const message =
    'The backup is so old that values which were deleted since could come back. ' +
    "Say stale: 'merge' to keep the deletes that the members remember, stale: 'restore' to bring " +
    "such values back, or stale: 'skip' to take only its unsent writes."
  throw new StoreError('ERR_BACKUP_STALE', message, { details: { ageMs } })
}

/**
 * Leaves out the entries that could bring deleted values back. A backup has three kinds of entries:
 * - The exporting peer's unsent writes are always taken.
 * - The copies in its replica are taken unless the backup is stale (`isOld`).
 * - Its cached copies may be much older than the backup. One is taken only if the backup is not
 *   stale and the copy's values were written recently. Any delete of those values is more recent
 *   still, and so has not been reaped.
 */
function withoutStale(
  dependencies: Run,
  entries: readonly BackupEntry[],
  isOld: boolean
): readonly BackupEntry[] {
  const isYoung = ({ wallTime }: { readonly wallTime: number }): boolean =>
    !isStale(dependencies, dependencies.clock.wallMs() - wallTimeMs(wallTime))
  return entries.filter(
    ({ kind, record }) =>
      kind === 'unsent' || (!isOld && (kind === 'replica' || record.siblings.every(isYoung)))
  )
}
