/**
 * The local checkpoint of the continuous backup: the number of the last uploaded segment, and the
 * state of any restore. A *segment* is one uploaded batch of commits, and a *stream* is one
 * server's log of segments (`README.md`). The checkpoint is one JSON row in the server's storage,
 * so its field names are a stored format.
 */
import type { Storage } from '../../dynamo/ports/storage.ts'
import { metaKey } from '../../dynamo/protocol/machine/storage-layout.ts'
import { firstIntact } from '../engine/disk/intact-rows.ts'
import { fromJson, toJson } from './format.ts'

/** The last segment of each stream, by its id. */
export type StreamEnds = Readonly<Record<number, number>>

/**
 * What a restore has read. After a restore of the latest state, that is the last segment of each
 * stream. It is `'chosen'` if an operator has restored an earlier point or a backup file. That data
 * then replaces what the streams had.
 */
export type Origin = StreamEnds | 'chosen'

export interface Checkpoint {
  /** The number of the last segment whose rows this storage is known to have. */
  readonly noted?: number
  /**
   * What was restored. It is set from the restore until this server has become the stream's writer.
   */
  readonly origin?: Origin
  /**
   * Where the streams ended when the operator chose to restore an earlier point. She has agreed to
   * give up those segments, but no later ones.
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
  // With `reserveShare: 1`, a storage that is full still takes this row, from its reserve.
  return storage.write([{ type: 'put', key, value: toJson(checkpoint), reserveShare: 1 }])
}
