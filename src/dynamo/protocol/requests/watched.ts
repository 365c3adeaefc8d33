/** The target of a watch, and the map key under which both the watcher and the owner index it. */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { listPrefix, partsOf } from '../../core/ring/two-part-key.ts'
import { partitionOfKey, partitionOfList } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'

/** A key, or the prefix of a list's keys. */
export type Watched = Pick<MessageOf<'fetch'>, 'key' | 'isList'>

export function watchName({ key, isList }: Watched): string {
  return (isList ? 'l' : 'k') + toMapKey(key)
}

/** The watches that a change of this key concerns: its own, and its list's. */
export function watchNamesOf(key: Uint8Array): readonly string[] {
  const [list] = partsOf(key) ?? []
  const own = watchName({ key, isList: false })
  return list === undefined ? [own] : [own, watchName({ key: listPrefix(list), isList: true })]
}

export function watchedPartition(ring: Ring, { key, isList }: Watched): number {
  return isList ? partitionOfList(ring, key) : partitionOfKey(ring, key)
}
