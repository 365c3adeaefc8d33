/**
 * Handles the values that a device's backup leaves out, because they have expired by its clock
 * (`hidden-values.ts`). The app gets a warning, since that clock may be wrong.
 *
 * Say that Ada replaces a door code by one that expires, while Ben is away and still has the old
 * code. If her backup had nothing of that key, his copy would bring the old code back after a
 * restore. So the backup gets a *grave* in place of the expired value. The grave says that the
 * writes which this value has superseded are deleted (`predecessors.ts`).
 */
import { position } from '../../../dynamo/core/ring/position.ts'
import { tombstoneOfPredecessors } from '../../../dynamo/core/versions/predecessors.ts'
import type { StoredRecord } from '../../../dynamo/core/versions/record.ts'
import type { Grave } from '../../../dynamo/protocol/wire/messages.ts'
import type { Run } from '../../engine/driver/run.ts'

export interface ExpiredCopy {
  readonly kind: 'expired'
  readonly key: Uint8Array
  readonly record: StoredRecord
}

/**
 * Returns `undefined` if the expired value has superseded nothing. A grave's `dugMs` is the cluster
 * time at which it was made.
 */
export function graveOfExpired({ protocol }: Run, { key, record }: ExpiredCopy): Grave | undefined {
  const tombstone = tombstoneOfPredecessors(record)
  return tombstone && { place: position(key), dugMs: protocol.clusterMs, record: tombstone }
}

export function warnOfExpired({ options }: Run, expired: number): void {
  const message =
    "The backup leaves out values that have expired by this device's clock. " +
    'If its date is wrong, correct it and export again.'
  options.logger.warn(message, { expired })
}
