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
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { withoutOverdue } from '../../../dynamo/core/versions/overdue.ts'
import { tombstoneOfPredecessors } from '../../../dynamo/core/versions/predecessors.ts'
import { isDeleted, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import type { Grave } from '../../../dynamo/protocol/wire/messages.ts'
import { confirmedInRun, plausibleStepMs } from '../../engine/driver/earlier-start.ts'
import type { Run } from '../../engine/driver/run.ts'

export interface ExpiredCopy {
  readonly kind: 'expired'
  readonly key: Uint8Array
  readonly record: StoredRecord
}

/**
 * False if only a leap of this device's date makes the record look expired. Say that Ada's tickets
 * are valid for a week, and her phone's date jumps a month ahead. Her backup must keep them, and the
 * device that imports it judges by its own clock. The date is believed if the values were written
 * lately, or if an earlier visit confirms it (`earlier-start.ts`).
 */
export async function isPlausiblyExpired(run: Run, record: StoredRecord): Promise<boolean> {
  const nowMs = run.clock.wallMs()
  const isRecent = record.siblings.every(
    ({ wallTime }) => wallTimeMs(wallTime) >= nowMs - plausibleStepMs
  )
  return isRecent || isDeleted(withoutOverdue(record, await confirmedInRun(run, nowMs)))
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
