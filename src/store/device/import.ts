/**
 * Reads a backup into the cluster. Each copy is merged here with a hint for every other owner, and hinted handoff does the rest. No dot
 * is minted, so whatever superseded a value since still supersedes it. Only a delete that was reaped cannot: see `ImportOptions.stale`.
 */
import { isStoreError, StoreError } from '../../core/errors.ts'
import { transferHintsMax } from '../../core/limits.ts'
import { wallTimeMs } from '../../core/versions/hybrid-clock.ts'
import { all, spawn, wait, type Task } from '../../protocol/machine/task.ts'
import { ownersOf } from '../../protocol/partition/routing.ts'
import { copiesIn, readBackup, type BackupEntry, type BackupHead } from './backup-format.ts'
import type { BackupSource, ImportOptions, ImportResult } from '../api/device.ts'
import type { Run } from '../engine/run.ts'
import { pause } from '../runtime/wait.ts'

const lookEveryMs = 20

const refusals = {
  ERR_QUOTA: 'The storage is full. Make room',
  ERR_MAX_KEYS: 'This peer holds as many keys as it may. Raise keysMax',
  ERR_HINTS_FULL: 'Too many copies wait for owners that do not take them. Start or evict those',
  ERR_TOO_MANY_SIBLINGS: 'A key would have too many siblings. Merge them',
  ERR_OVERLOADED: 'This peer is overloaded. Wait',
  ERR_IO: 'The storage failed. Check the disk'
} as const

export async function importBackup(parts: Run, source: BackupSource, { stale, signal }: ImportOptions): Promise<ImportResult> {
  if (parts.ringPeer.gate.isClient)
    throw new StoreError('ERR_FORBIDDEN', 'Owners take only its own writes from a client. Import the backup through a server.')
  let [copies, skipped] = [0, 0]
  let isOld: boolean | undefined
  const tell = (total: number): void =>
    parts.events.emit('backup:progress', { direction: 'import', copiesDone: copies + skipped, copies: total })
  try {
    for await (const { head, entries } of readBackup(source)) {
      isOld ??= checkHead(parts, head, stale)
      const taken = stale === 'restore' ? entries : withoutStale(parts, entries, isOld)
      copies += copiesIn(taken)
      skipped += copiesIn(entries) - copiesIn(taken)
      await mergeAll(parts, taken, signal)
      tell(Math.max(head.copies, copies + skipped + 1))
      await delivered(parts, transferHintsMax, signal)
    }
  } catch (error) {
    if (!isStoreError(error) || copies === 0) throw error
    const message = `${error.message} A part of the backup may have been merged; importing it again is safe.`
    throw new StoreError(error.code, message, { outcome: 'indeterminate', details: error.details, cause: error })
  }
  await delivered(parts, 0, signal)
  tell(copies + skipped)
  return { copies, skipped }
}

/** The same margin as for a peer that was away; see `absence.ts`. */
function isStale({ ringPeer }: Run, ageMs: number): boolean {
  return ageMs > (ringPeer.time.graceMs * 7) / 8
}

/** True for an old backup. The wall clock counts too: cluster time stops on a peer that is offline, and restarts in a rebuilt cluster. */
function checkHead(parts: Run, { cluster, wallMs, clusterMs }: BackupHead, stale: ImportOptions['stale']): boolean {
  if (cluster !== parts.options.cluster)
    throw new StoreError('ERR_STORE_CLUSTER', `The backup is of cluster ${JSON.stringify(cluster)}. Import it into a cluster of that name.`)
  const ageMs = Math.max(parts.clock.wallMs() - wallMs, parts.ringPeer.time.latestMs - clusterMs)
  if (stale !== undefined || !isStale(parts, ageMs)) return isStale(parts, ageMs)
  const message =
    "The backup is so old that values which were deleted since could come back. Say stale: 'restore' to accept that, or stale: 'skip' to take only its unsent writes."
  throw new StoreError('ERR_BACKUP_STALE', message, { details: { ageMs } })
}

/** A kept copy may be of any age. But if its values are young, any delete of them is younger, and has not been reaped. */
function withoutStale(parts: Run, entries: readonly BackupEntry[], isOld: boolean): readonly BackupEntry[] {
  const isYoung = ({ wallTime }: { readonly wallTime: number }): boolean => !isStale(parts, parts.clock.wallMs() - wallTimeMs(wallTime))
  return entries.filter(({ kind, record }) => kind === 'unsent' || (!isOld && (kind === 'replica' || record.siblings.every(isYoung))))
}

async function mergeAll(parts: Run, entries: readonly BackupEntry[], signal: AbortSignal | undefined): Promise<void> {
  const { calls, driver, ringPeer } = parts
  let code: keyof typeof refusals | undefined
  function* run(call: number): Task {
    code = (yield* all(entries, entry => merge(parts, entry))).find(found => found !== undefined)
    ringPeer.io.emit({ kind: 'settle', call, outcome: { kind: 'import' } })
  }
  await calls.run({ kind: 'other', signal, bytes: 0, timeoutMs: Infinity }, (call, failed) => driver.begin(() => spawn(run(call)), failed))
  if (code !== undefined) throw new StoreError(code, `${refusals[code]}, and try again.`)
}

function* merge({ ringPeer }: Run, { key, record }: BackupEntry): Task<keyof typeof refusals | undefined> {
  const { self, hints, operations } = ringPeer
  const owners = ownersOf(ringPeer, key)
  const targets = owners.filter(owner => owner !== self && (hints.targets.get(owner)?.bytes ?? 0) < hints.bytesMax)
  // One owner is enough: anti-entropy brings the copy to the others.
  if (owners.length > 0 && targets.length === 0 && !owners.includes(self)) return 'ERR_HINTS_FULL'
  let refusal: keyof typeof refusals | undefined
  return yield* wait<keyof typeof refusals | undefined>(resume =>
    operations.merge({ peer: self, as: 'relayed' }, key, record, {
      hints: merged => hints.store(targets, key, merged),
      refused: limit => (refusal = limit === 'max-keys' ? 'ERR_MAX_KEYS' : 'ERR_TOO_MANY_SIBLINGS'),
      settled: () => resume(refusal),
      fail: failure => resume(failure === 'full' ? 'ERR_QUOTA' : failure === 'overloaded' ? 'ERR_OVERLOADED' : 'ERR_IO')
    })
  )
}

/** Keeps the import from running ahead of the reachable owners, as long as they make progress. */
async function delivered({ ringPeer, clock, options }: Run, hintsMax: number, signal: AbortSignal | undefined): Promise<void> {
  const { hints } = ringPeer
  await pause(clock, 0)
  for (let [least, stalledMs] = [Infinity, 0]; stalledMs < options.timeoutMs; stalledMs += lookEveryMs) {
    const behind = hints
      .waiting()
      .filter(({ target, count, bytes }) => ringPeer.isReachable(target) && (count > hintsMax || bytes > hints.bytesMax / 2))
    const left = behind.reduce((sum, { count }) => sum + count, 0)
    if (left === 0 || signal?.aborted === true) return
    if (left < least) [least, stalledMs] = [left, 0]
    await pause(clock, lookEveryMs)
  }
}
