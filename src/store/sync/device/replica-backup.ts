/**
 * Lists the entries of a backup (`export.ts`) that come from a member's replica. An entry is marked
 * `unsent` if its record may exist only on this device.
 *
 * A device does not back up values that have plausibly expired. If all values of a key have, it lists an
 * `ExpiredCopy`. From that the export makes a grave, so that a restore does not bring back the
 * older values which the expired ones had replaced (`expired-copies.ts`).
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import {
  decodeRow,
  keyOfRow,
  prefixes,
  rowKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import type { BackupEntry } from './backup-format.ts'
import { isPlausiblyExpired, type ExpiredCopy } from './expired-copies.ts'
import { isHidden } from '../../engine/driver/hidden-values.ts'
import type { Run } from '../../engine/driver/run.ts'
import { mayBeUnsent } from '../local/unsent.ts'
import { partsOf } from './export.ts'

/**
 * Lists all keys of the replica. A damaged row fails the export, because a backup must not silently
 * lack a key.
 */
export async function* replicaBackup(
  run: Run
): AsyncGenerator<BackupEntry | ExpiredCopy, void, void> {
  const { storage, protocol } = run
  const damaged = (key: Uint8Array): never => {
    protocol.damaged(key)
    throw damagedCopy()
  }
  for await (const { key, value } of intactRows(storage, { prefix: prefixes.row }, damaged))
    yield* replicaEntries(run, keyOfRow(key), value)
}

/**
 * Lists the backup's entries for one key. A large value has a row of its own, which is read later
 * than the key's record, and may be gone by then. `partsOf` then stops and returns false, and the
 * record is read again:
 * - If the record has changed, a write has replaced the value. The newer record is listed, after
 *   any parts of the older one that were listed already.
 * - If the record is unchanged, the value was lost, and the export fails.
 */
async function* replicaEntries(
  run: Run,
  key: Uint8Array,
  row: Uint8Array
): AsyncGenerator<BackupEntry | ExpiredCopy, void, void> {
  const { record } = decodeRow(row)
  if (isHidden(run, record) && (await isPlausiblyExpired(run, record)))
    return yield { kind: 'expired', key, record }
  if (yield* partsOf(run, key, record, mayBeUnsent(run, key) ? 'unsent' : 'replica')) return
  const [newer] = await run.storage.read([rowKey(key)])
  if (newer === undefined) return
  if (equalBytes(newer, row)) throw damagedCopy()
  yield* replicaEntries(run, key, newer)
}

function damagedCopy(): StoreError {
  return new StoreError(
    'ERR_RECORD_CORRUPT',
    'A stored copy is damaged. Export again once the other owners have repaired it.'
  )
}
