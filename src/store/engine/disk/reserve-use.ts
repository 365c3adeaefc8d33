/**
 * Write priorities on a full disk. A storage keeps some space in *reserve*, because even a delete
 * must first write a tombstone. This file decides which fraction, or *share*, of the reserve a
 * batch of the replica may use. An ordinary put gets none, unless the app's policy gives it one.
 */
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'
import { decodeRow, keyOfRow, prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { ReplicaPolicy } from '../../extension/policy.ts'
import { withShare } from './reserve-share.ts'

type Batch = readonly StorageOperation[]
type Put = Extract<StorageOperation, { type: 'put' }>

const shares = {
  /** The tombstone of a small value is larger than that value. */
  delete: 7 / 8,
  /** Rows that are no values, such as the one which says that tickets have ended. */
  metadata: 1
}

export function withReserve(batch: Batch, policy: ReplicaPolicy): Batch {
  return withShare(batch, shareOf(batch, policy))
}

function shareOf(batch: Batch, policy: ReplicaPolicy): number {
  // The write's own record comes last. Those before it only share its commit, as its history does.
  const record = putsOf(batch, prefixes.row).at(-1)
  if (record === undefined && putsOf(batch, prefixes.value).length === 0) return shares.metadata
  const isDelete = putsOf(batch, prefixes.tombstone).length > 0
  const share = isDelete ? shares.delete : 0
  if (record === undefined) return share
  const values = (): readonly Uint8Array[] => valuesOf(record, batch)
  return Math.max(share, policy.reserveShareOf({ key: keyOfRow(record.key), isDelete, values }))
}

/** Small values are in the record. Each large value has a row of its own. */
function valuesOf(record: Put, batch: Batch): readonly Uint8Array[] {
  const { siblings } = decodeRow(record.value).record
  return [...siblings, ...putsOf(batch, prefixes.value)]
    .map(({ value }) => value)
    .filter(value => value instanceof Uint8Array)
}

function putsOf(batch: Batch, prefix: Uint8Array): readonly Put[] {
  return batch.filter((each): each is Put => each.type === 'put' && each.key[0] === prefix[0])
}
