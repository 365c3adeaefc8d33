/**
 * The local checkpoint of the continuous backup: the number of the last uploaded segment, and the
 * state of any restore. A *segment* is one uploaded batch of commits, and a *stream* is one
 * server's log of segments (`README.md`). The checkpoint is one JSON row in the server's storage,
 * so its field names are a stored format.
 *
 * A restored server takes over the streams of the servers that it replaces (`lease.ts`). Say that
 * Ada restores a new server when a stream ends at segment 40, but the old server still runs, and
 * uploads segment 41. The new server lacks those writes, so it must not take over. To notice this,
 * it records here where each stream ended at the restore.
 */
import type { Storage } from '../../dynamo/ports/storage.ts'
import { metaKey } from '../../dynamo/protocol/machine/storage-layout.ts'
import { firstIntact } from '../engine/disk/intact-rows.ts'
import { fromJson, toJson } from './format.ts'

/** The number of each stream's last segment, by the stream's id. */
export type StreamEnds = Readonly<Record<number, number>>

/**
 * Where a restored server's data came from. After a restore of the latest state, this is the last
 * segment that was read of each stream. It is `'chosen'` if an operator has restored an earlier
 * point or a backup file, whose data is to replace what the streams have.
 */
export type Origin = StreamEnds | 'chosen'

export interface Checkpoint {
  /** The number of the last segment whose rows this storage is known to have. */
  readonly noted?: number
  /** Set from a restore until this server has taken over a stream, to upload its own segments. */
  readonly origin?: Origin
  /**
   * Only with the origin `'chosen'`: where the streams ended when the operator made that choice.
   * She has agreed to give up the segments up to there, but not any that a server uploads later.
   */
  readonly replaces?: StreamEnds | undefined
  /** True after a run without the backup, whose commits are in no segment. */
  readonly hasGap?: boolean
  /** True while the storage has only a part of the backup. */
  readonly isRestoring?: boolean
}

const key = metaKey('stream')

export async function readCheckpoint(storage: Storage): Promise<Checkpoint> {
  const value = await firstIntact(storage, [key])
  return value === undefined ? {} : (fromJson(value) as Checkpoint)
}

export function writeCheckpoint(storage: Storage, checkpoint: Checkpoint): Promise<void> {
  // A storage keeps some space in reserve for urgent writes. `reserveShare: 1` lets this row use
  // all of that space, so it can be written although the storage is full.
  return storage.write([{ type: 'put', key, value: toJson(checkpoint), reserveShare: 1 }])
}
