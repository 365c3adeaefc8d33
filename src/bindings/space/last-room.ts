/**
 * Keeps the last room of a server for the others. `itemsMax` bounds each list, but a user can make
 * any number of lists, and can fill several teams. It needs no count of what is stored: it looks at
 * what each user has added since the server's start.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { Grant } from '../../core/members/grants.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import type { Judge, Verdict } from '../../core/write-check.ts'
import type { Peer } from '../../store/api/peer.ts'
import { userListName } from '../teams/stored.ts'
import { growthOf } from './accounts.ts'

const usersMax = 65_536
/** Of the server's `storageBytesMax`. */
const shares = { ofUser: 1 / 4, nearlyFull: 7 / 8 }
const refusal: Verdict = {
  status: 'rejected',
  reason:
    'The server is nearly full, and you have added much of that. Delete something, and try again.'
}

/** `next` is asked for each write that this lets pass. A server without a bound needs no judge. */
export function keepingLastRoom(peer: Peer, next: Judge | undefined): Judge | undefined {
  const { bytesMax } = peer.status().storage
  if (bytesMax === undefined) return next
  const added = new RecentMap<string, number>(usersMax)
  const users = new WeakMap<readonly Grant[], string | undefined>()
  const userOf = (grants: readonly Grant[]): string | undefined => {
    if (!users.has(grants)) {
      const names = grants.map(({ prefix }) => toMapKey(prefix))
      users.set(
        grants,
        names.find(name => name.startsWith(`${userListName}:`))
      )
    }
    return users.get(grants)
  }
  const isNearlyFull = (growth: number): boolean =>
    peer.status().storage.bytes + growth > bytesMax * shares.nearlyFull

  return write => {
    const user = userOf(write.grants)
    // A removal is an action, and must get through.
    if (user === undefined || isOfLibrary(write.key)) return next?.(write)
    const growth = growthOf(write)
    const sum = Math.max((added.get(user) ?? 0) + growth, 0)
    if (growth > 0 && sum > bytesMax * shares.ofUser && isNearlyFull(growth)) return refusal
    const verdict = next?.(write)
    if (verdict === undefined) added.set(user, sum)
    return verdict
  }
}

const isOfLibrary = (key: Uint8Array): boolean => (partsOf(key)?.[0] ?? key)[0] === 0x40
