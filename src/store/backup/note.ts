/** The one row in which a storage remembers how it stands to the stream. */
import type { Storage } from '../../dynamo/ports/storage.ts'
import { metaKey } from '../../dynamo/protocol/machine/storage-layout.ts'
import { firstIntact } from '../engine/disk/intact-rows.ts'
import { fromJson, toJson } from './format.ts'

/** The last piece of each stream, by its id. */
export type StreamEnds = Readonly<Record<number, number>>

/**
 * What a restore has read. With `'chosen'`, an operator has restored an earlier moment or a file,
 * which takes the place of what the streams had then.
 */
export type Origin = StreamEnds | 'chosen'

export interface Note {
  /** A piece that this storage has sent. */
  readonly noted?: number
  /** Is there from a restore until the server has taken the stream over. */
  readonly origin?: Origin
  /** Where the streams ended when the operator chose. She has given up nothing that came later. */
  readonly replaces?: StreamEnds | undefined
  /** True after a run without the backup, whose commits are in no piece. */
  readonly hasGap?: boolean
  /** True while the storage has only a part of the backup. */
  readonly isRestoring?: boolean
}

const key = metaKey('stream')

export async function readNote(storage: Storage): Promise<Note> {
  const value = await firstIntact(storage, [key])
  return value === undefined ? {} : (fromJson(value) as Note)
}

export function writeNote(storage: Storage, note: Note): Promise<void> {
  return storage.write([{ type: 'put', key, value: toJson(note), reserveShare: 1 }])
}
