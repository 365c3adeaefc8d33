/** The entries of a backup (`export.ts`) that come from a member's replica. */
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
import type { ExpiredCopy } from './expired-copies.ts'
import { isHidden } from '../../engine/driver/hidden-values.ts'
import type { Run } from '../../engine/driver/run.ts'
import { mayBeUnsent } from '../local/unsent.ts'
import { partsOf } from './export.ts'

/** A damaged replica fails the export: a backup must not lack a key in silence. */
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
 * Lists the backup's entries for one key. A large value has a row of its own, which a write may
 * replace before it is read here. The key's newer record is then listed too.
 */
async function* replicaEntries(
  run: Run,
  key: Uint8Array,
  row: Uint8Array
): AsyncGenerator<BackupEntry | ExpiredCopy, void, void> {
  const { record } = decodeRow(row)
  if (isHidden(run, record)) return yield { kind: 'expired', key, record }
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
