/**
 * The record of the last restore from a backup: when it happened, and how old the backup was. It is
 * stored under two reserved keys. A backup lacks later changes of users' rights: if Ben was removed
 * from a team after it, the restore undoes that. So servers use the record to invalidate
 * credentials from before the restore. Devices learn from it which of their writes may be lost.
 */
import { restoresToldMax, retainedWriteMsMin } from '../../dynamo/core/limits.ts'

export const restoredKey = '@restored'
/**
 * The key of the whole record, whereas `restoredKey` has only its time. A restore by release 0.5.0
 * writes only `restoredKey`, and leaves the details of an earlier restore in place. So the details
 * count only while both keys name the same time.
 */
const detailsKey = '@restored-from'

interface KeyValueStore {
  get(key: string, options: object): Promise<{ readonly texts: readonly (string | undefined)[] }>
  update(key: string, change: () => string): Promise<unknown>
}

/** Times are milliseconds since 1970, and 0 for never or unknown. */
export interface RestoreRecord {
  readonly atMs: number
  /**
   * The servers still have every write that they had acknowledged before this time. It is the time
   * of the backup or, after several restores in quick succession, of their oldest backup.
   */
  readonly backupAtMs: number
  /**
   * The time spans whose writes the recent restores have lost. Each span lasts from the time of a
   * backup to the time of its restore. The list is flat, and leaves out the end of the last span,
   * which is `atMs`. After two restores it is `[first backup, first restore, second backup]`.
   *
   * A device needs the spans for the keys that it may no longer read. It cannot read those keys to
   * see whether its writes have survived, so it assumes that each write made within a span is lost.
   */
  readonly lostSpansMs?: readonly number[]
  /**
   * The time of the last restore that may have undone changes of teams, such as a removal or the
   * withdrawal of an invitation. When this time changes, the app's server ends all open
   * invitations. A restore with `isEndOfStream` does not count, because its backup has all those
   * changes.
   */
  readonly rolledBackAtMs: number
}

export interface RestoredBackup {
  /** When the backup began, or the time of a continuous backup's last segment. */
  readonly backupAtMs?: number | undefined
  /**
   * True for a restore to the latest point of a continuous backup that has no gaps. Such a restore
   * undoes no removal and no withdrawal, so it leaves `rolledBackAtMs` as it is, and open
   * invitations stay valid.
   */
  readonly isEndOfStream?: boolean | undefined
}

export async function markRestored(
  peer: KeyValueStore,
  { backupAtMs = 0, isEndOfStream = false }: RestoredBackup = {}
): Promise<void> {
  const previous = await lastRestore(peer)
  const atMs = Date.now()
  // Say that Ada's device is offline during two restores. It then hears only of the second, but the
  // first may have lost her writes too. So this record also reports what the previous restore has
  // lost, if that was less than `retainedWriteMsMin` ago. That is how long a device keeps its
  // acknowledged writes in order to send them again.
  const isSoonAfter = previous.backupAtMs > 0 && atMs - previous.atMs < retainedWriteMsMin
  const earlierSpansMs = isSoonAfter
    ? [...(previous.lostSpansMs ?? [previous.backupAtMs]), previous.atMs]
    : []
  const mark: RestoreRecord = {
    atMs,
    backupAtMs: Math.floor(isSoonAfter ? Math.min(previous.backupAtMs, backupAtMs) : backupAtMs),
    lostSpansMs: [...earlierSpansMs.slice(-2 * (restoresToldMax - 1)), Math.floor(backupAtMs)],
    rolledBackAtMs: isEndOfStream ? previous.rolledBackAtMs : atMs
  }
  await peer.update(detailsKey, () => JSON.stringify({ format: 1, ...mark }))
  await peer.update(restoredKey, () => String(atMs))
}

/** Milliseconds since 1970, and 0 if there has been no restore. */
export async function restoredAtMs(
  peer: Pick<KeyValueStore, 'get'>,
  quorum: object = {}
): Promise<number> {
  const { texts } = await peer.get(restoredKey, quorum)
  return Math.max(0, ...texts.map(text => Number(text) || 0))
}

export async function lastRestore(
  peer: Pick<KeyValueStore, 'get'>,
  quorum: object = {}
): Promise<RestoreRecord> {
  const atMs = await restoredAtMs(peer, quorum)
  const texts = atMs > 0 ? (await peer.get(detailsKey, quorum)).texts : []
  const text = texts.find(each => each?.startsWith(`{"format":1,"atMs":${atMs},`))
  return text === undefined
    ? { atMs, backupAtMs: 0, rolledBackAtMs: atMs }
    : (JSON.parse(text) as RestoreRecord)
}
