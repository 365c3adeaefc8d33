/**
 * Counts the values of a backup that a restore has not brought back. A restore merges by vector
 * clock, so a later write or delete supersedes the backup's value. `dynamesh restore` reports the
 * count as `keptOut`, which tells the operator that she may need `dynamesh undo`.
 *
 * Each entry of a backup has a `kind`: `'replica'` for a replica's copy, `'unsent'` for a write
 * from the outbox, and `'kept'` for a cached copy. Cached copies are not counted, and neither are
 * values that have expired since the backup, or entries that are erased.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { readBackup } from '../../../store/sync/device/backup-reader.ts'
import type { Access } from '../../access/access.ts'
import { currentKeys } from '../../data/entries/current-items.ts'
import { valuesOf } from '../../data/entries/entry-format.ts'
import { ErasedUsers } from '../../data/entries/erased-users.ts'
import { copiesText } from '../../shell/report/backup-summary.ts'
import { bytesOf } from '../../shell/terminal/backup-file.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { lastingValuesOf, siblingsIn } from './saved-data.ts'

/**
 * The library's own keys begin with `@`. It deletes some of them all the time, and no user misses
 * them.
 */
const isReserved = (key: Uint8Array): boolean => (partsOf(key)?.[0] ?? key)[0] === 0x40

/**
 * Compares the backup in `file` with the cluster's present values, and returns the count of
 * superseded `values`, and how many of those are of a key that is `deleted` now.
 * `onlyUnsent` says that the restore has taken only the backup's unsent writes, so only those are
 * compared.
 *
 * The comparison needs a read quorum, which the restore did not need. If the read fails, this
 * returns `undefined` and does not throw, because the restore itself has succeeded.
 */
export async function countSuperseded(
  access: Access,
  file: string,
  onlyUnsent: boolean,
  terminal: Terminal
): Promise<{ readonly values: number; readonly deleted: number } | undefined> {
  let superseded = 0
  let deleted = 0
  let compared = 0
  const erased = new ErasedUsers(access, { signal: terminal.interrupted })
  try {
    for await (const { head, entries } of readBackup(bytesOf(file))) {
      const saved = entries
        .filter(
          ({ key, kind }) => !isReserved(key) && (onlyUnsent ? kind === 'unsent' : kind !== 'kept')
        )
        .map(({ key, record }) => ({ key, values: lastingValuesOf(siblingsIn(record)) }))
        .filter(({ values }) => values.length > 0)
      const keys = saved.map(({ key }) => key)
      const erasedAtMs = await erased.entriesErasedAtMs(keys)
      let index = 0
      for await (const { siblings } of currentKeys(access, keys, {
        signal: terminal.interrupted
      })) {
        const now = valuesOf(siblings)
        const isErased = now.length === 0 && erasedAtMs[index] !== undefined
        const then = saved[index++]?.values ?? []
        if (isErased) continue
        superseded += then.filter(value => !now.some(other => equalBytes(other, value))).length
        if (now.length === 0) deleted += then.length
      }
      compared += entries.length
      terminal.redraw(`comparing: ${copiesText(compared, head)}`)
    }
    return { values: superseded, deleted }
  } catch (error) {
    if (isStoreError(error)) return undefined
    throw error
  } finally {
    terminal.redraw('')
  }
}
