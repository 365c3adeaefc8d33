/**
 * Reads the rows that a device has stored about its *mailboxes*, which are its group's logs at the
 * relays. From them, `groups/people/edits/uploaded-entries.ts` learns which of a removed person's
 * edits a relay has had. A damaged row is skipped.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import {
  mailboxCheckpointPrefix,
  metaKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import type { Run } from '../../engine/driver/run.ts'

/** Resolves to the rows by their names, without the prefix that all of them have. */
export async function mailboxRows({ storage }: Run): Promise<ReadonlyMap<string, Uint8Array>> {
  const rows = new Map<string, Uint8Array>()
  const prefix = metaKey(mailboxCheckpointPrefix)
  for await (const { key, value } of intactRows(storage, { prefix }, () => undefined))
    rows.set(toMapKey(key.subarray(prefix.length)), value.slice())
  return rows
}
