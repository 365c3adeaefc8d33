/** Lets a batch use the reserve of a full storage. `reserve-use.ts` has the shares of copies. */
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'

/** Rows that are no copies may use the whole reserve. */
export function withShare(
  batch: readonly StorageOperation[],
  reserveShare = 1
): readonly StorageOperation[] {
  if (reserveShare === 0) return batch
  return batch.map(each => (each.type === 'put' ? { ...each, reserveShare } : each))
}
