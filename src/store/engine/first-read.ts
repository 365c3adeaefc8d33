/**
 * Decides when a joining peer can answer its first read. It need not own anything for that: it asks the owners, as a client does. So it
 * waits until it knows the members and reaches enough owners. It does not wait for its own copies.
 */
import type { Clock } from '../../ports/clock.ts'
import { waits } from '../../protocol/partition/routing.ts'
import type { RingPeer } from '../../protocol/ring-peer.ts'
import { countedOf } from './counted-peers.ts'
import type { Entrance } from './entrance.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { PeerEventEmitter } from './peer-events.ts'

/** Events that may change whether a read can be answered. */
const news = ['members:known', 'member:up', 'member:reachable', 'connection:opened', 'join:refused'] as const

/** True when a read with this R finds its owners, whatever the key. Closed tabs are not waited for while a durable peer is reachable. */
export function canRead(ringPeer: RingPeer, r: number): boolean {
  if (ringPeer.status !== 'joining') return true
  if (!ringPeer.membership.knowsMembers) return false
  const ring = ringPeer.ring()
  const others = ring.members.filter(({ peerId }) => !ringPeer.isJoining(peerId))
  if (others.length === 0) return false
  const reached = new Set(others.flatMap(({ peerId }) => (ringPeer.isReachable(peerId) ? [peerId] : [])))
  if (reached.size === others.length) return true
  for (let partition = 0; partition < ring.partitions; partition++) {
    const owners = countedOf(
      ringPeer,
      ring.owners(partition).filter(owner => !ringPeer.isJoining(owner))
    )
    if (owners.filter(owner => reached.has(owner)).length < Math.min(r, Math.max(owners.length, 1))) return false
  }
  return true
}

/** Resolves when a peer was let in and can answer a first read, when it was refused by all, or after its `timeoutMs`. */
export async function firstReadable(
  { ringPeer, entrance }: { readonly ringPeer: RingPeer; readonly entrance: Entrance },
  events: PeerEventEmitter,
  clock: Clock,
  { r, timeoutMs }: Pick<CheckedPeerOptions, 'r' | 'timeoutMs'>
): Promise<void> {
  await until(() => entrance.isShut || ((entrance.isOpen || ringPeer.index.keys > 0) && canRead(ringPeer, r)), events, clock, timeoutMs)
}

/**
 * For a peer that believes it is the only member: resolves when it learns of others, or finds none. A cluster may have formed while it was
 * stopped.
 */
export async function firstMet(
  { ringPeer, entrance }: { readonly ringPeer: RingPeer; readonly entrance: Entrance },
  events: PeerEventEmitter,
  clock: Clock
): Promise<void> {
  await until(() => entrance.isShut || (entrance.isOpen && ringPeer.membership.knowsMembers), events, clock, waits.replyMs)
}

async function until(isDecided: () => boolean, events: PeerEventEmitter, clock: Clock, timeoutMs: number): Promise<void> {
  if (isDecided()) return
  const over = new AbortController()
  await new Promise<void>(resolve => {
    const cancel = clock.schedule(timeoutMs, resolve)
    const look = (): void => {
      if (!isDecided()) return
      cancel()
      resolve()
    }
    for (const name of news) events.addEventListener(name, look, { signal: over.signal })
  })
  over.abort()
}
