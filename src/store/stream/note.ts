/** The one row in which a storage remembers how it stands to the stream. */
import type { Storage } from '../../ports/storage.ts'
import { metaKey } from '../../protocol/machine/storage-layout.ts'
import { firstIntact } from '../disk/intact-rows.ts'
import { fromJson, toJson } from './format.ts'

/**
 * What a restore has read: the last piece of each stream, by its id. With `'chosen'`, an operator has
 * restored an earlier moment or a file, which takes the place of whatever the streams have.
 */
export type Origin = Readonly<Record<number, number>> | 'chosen'

export interface Note {
  /** A piece that this storage has sent. */
  readonly noted?: number
  /** Is there from a restore until the server has taken the stream over. */
  readonly origin?: Origin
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
