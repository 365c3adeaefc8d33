/**
 * Names the target of a *watch*, which is a subscription to the changes of one key or of a whole
 * list. Both ends use this file: the watching peer (`watch-requests.ts`), and the owner that
 * notifies it (`watch-server.ts`).
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { listPrefix, partsOf } from '../../core/ring/two-part-key.ts'
import { partitionOfKey, partitionOfList } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'

/** A key, or the prefix of a list's keys. */
export type Watched = Pick<MessageOf<'fetch'>, 'key' | 'isList'>

/** The string under which a watch is kept in a map. Its first letter tells a list from a key. */
export function watchName({ key, isList }: Watched): string {
  return (isList ? 'l' : 'k') + toMapKey(key)
}

/**
 * Returns the names of the watches to notify when `key` changes: the watch of the key itself and,
 * if the key is an item of a list, the watch of that list.
 */
export function watchNamesOf(key: Uint8Array): readonly string[] {
  const [list] = partsOf(key) ?? []
  const own = watchName({ key, isList: false })
  return list === undefined ? [own] : [own, watchName({ key: listPrefix(list), isList: true })]
}

export function watchedPartition(ring: Ring, { key, isList }: Watched): number {
  return isList ? partitionOfList(ring, key) : partitionOfKey(ring, key)
}
