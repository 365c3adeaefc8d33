/**
 * The local backup checkpoint: the number of the last uploaded segment, and the state of any
 * restore. It is one JSON row in the server's storage, so its field names are a stored format.
 */
import type { Storage } from '../../dynamo/ports/storage.ts'
import { metaKey } from '../../dynamo/protocol/machine/storage-layout.ts'
import { firstIntact } from '../engine/disk/intact-rows.ts'
import { fromJson, toJson } from './format.ts'

/** The last segment of each stream, by its id. */
export type StreamEnds = Readonly<Record<number, number>>

/**
 * What a restore has read. With `'chosen'`, an operator has restored an earlier point or a file,
 * which takes the place of what the streams had then.
 */
export type Origin = StreamEnds | 'chosen'

export interface Checkpoint {
  /** The number of the last segment whose rows this storage is known to have. */
  readonly noted?: number
  /** Is there from a restore until the server has taken the stream over. */
  readonly origin?: Origin
  /** Where the streams ended when the operator chose. She has given up nothing that came later. */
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
  return storage.write([{ type: 'put', key, value: toJson(checkpoint), reserveShare: 1 }])
}
