/**
 * Lets a batch use the *reserve*: the space that a full storage keeps for deletes, and for what the
 * peer needs to go on running. The batch is accepted until the fraction `reserveShare` of the
 * reserve is used. `reserve-use.ts` chooses that fraction for the replica's writes.
 */
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'

/** The default is the whole reserve, which suits the peer's own metadata. */
export function withShare(
  batch: readonly StorageOperation[],
  reserveShare = 1
): readonly StorageOperation[] {
  if (reserveShare === 0) return batch
  return batch.map(each => (each.type === 'put' ? { ...each, reserveShare } : each))
}
