/**
 * Decides which writes of the replica still succeed on a full disk.
 *
 * A user frees space by deleting, but a delete must first write a tombstone. So a storage holds
 * some space back, its *reserve*, and each batch may fill that reserve only up to a fraction, its
 * *share* (`reserve-share.ts`). This file chooses the share from the rows in the batch.
 *
 * Say that the disk is full. Ada's put of a photo has the share 0, and fails, unless the app's
 * policy gives it more. Ben's delete has 7/8, and succeeds. The last eighth is left for the peer's
 * own metadata.
 */
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'
import { decodeRow, keyOfRow, prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { ReplicaPolicy } from '../../extension/policy.ts'
import { withShare } from './reserve-share.ts'

type Batch = readonly StorageOperation[]
type Put = Extract<StorageOperation, { type: 'put' }>

const shares = {
  /** A delete may need space: the tombstone of a small value is larger than that value. */
  delete: 7 / 8,
  /**
   * A batch without records or values, such as one that only stores that a client's tickets are no
   * longer valid.
   */
  metadata: 1
}

export function withReserve(batch: Batch, policy: ReplicaPolicy): Batch {
  return withShare(batch, shareOf(batch, policy))
}

function shareOf(batch: Batch, policy: ReplicaPolicy): number {
  // A batch may have several records, such as a key's history and then the key itself. The last
  // record is the one that the caller has written, so it decides the share.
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
