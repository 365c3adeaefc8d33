/**
 * The waits of a starting peer, so that the app's first read does not fail or come back empty
 * merely because the peer has not met its cluster yet. `peer/service/start.ts` chooses among them:
 *
 * - `firstReadable`: a new peer waits until it reaches enough owners for a read.
 * - `firstCaughtUp`: a new and empty peer waits until others have sent it their copies.
 * - `firstMet`: a peer that was the only member waits to hear whether others have joined.
 *
 * Each wait has a timeout, after which it resolves all the same. A wait also ends once all other
 * peers have refused to admit the starting peer.
 */
import { otherMembers, waits } from '../../../dynamo/protocol/partition/routing.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import { within } from '../../support/wait.ts'
import { diallingMs } from './connectivity.ts'
import { countedOf } from './counted-peers.ts'
import type { Run } from './run.ts'

type Dependencies = Pick<
  Run,
  'clock' | 'connectivity' | 'driver' | 'events' | 'network' | 'options' | 'ringPeer'
>

/** Events after which a starting peer checks again whether it has waited enough. */
const wakeEvents = [
  'members:known',
  'member:up',
  'member:reachable',
  'connection:opened',
  'join:refused'
] as const

/**
 * For a peer that is new to the cluster. Resolves when the peer can answer a first read, when all
 * others have refused it, or after its `timeoutMs`. A new peer reads from the owners, as a client
 * does, so it need not wait for copies of its own.
 */
export async function firstReadable(run: Dependencies): Promise<void> {
  const { ringPeer, options, connectivity } = run
  const hasSource = (): boolean =>
    connectivity.isConnected || (ringPeer.member?.index.keys ?? 0) > 0
  await until(run, () => hasSource() && canRead(ringPeer, options.r), options.timeoutMs)
  if (options.isStandby && options.settleMs === 0) await firstListed(run)
}

/**
 * A script that names no weight counts the servers before it joins the ring, so no member lists it
 * at its first contact. If the ring needs it, this waits a moment for that join. Otherwise Ada
 * could start Ben's peer, and not find it among her members.
 */
async function firstListed(run: Dependencies): Promise<void> {
  const { ringPeer } = run
  const settling = ringPeer.member?.settling
  if (settling === undefined || !ringPeer.membership.knowsMembers) return
  const hasJoined = (): boolean => !settling.isUnderWay && ringPeer.status === 'up'
  await until(run, () => settling.standsBy || hasJoined(), waits.replyMs)
}

/**
 * For a new and empty peer that is a full replica, or meets its members at relays. Such a peer has
 * the status `up` from its start, and is never `joining`, so its first read would be empty. This
 * resolves when the members that are online have given it their copies, or after its `timeoutMs`.
 */
export async function firstCaughtUp(run: Dependencies): Promise<void> {
  const { options, clock, driver, connectivity } = run
  const untilMs = clock.monotonicMs() + options.timeoutMs
  const isOver = (): boolean =>
    connectivity.isStopped || connectivity.isRefusedByAll || clock.monotonicMs() >= untilMs
  let wake = (): void => undefined
  const stepped = (): void => (mayGetCopies(run) ? undefined : wake())
  driver.onStepped.add(stepped)
  // `stepped` runs after each step of the protocol, so the last copies end the wait at once. A
  // failed dial causes no such step, so the loop also polls.
  while (!isOver() && mayGetCopies(run)) await within(clock, diallingMs.poll, done => (wake = done))
  driver.onStepped.delete(stepped)
}

/** True while a member is sending its copies, or one that has not done so may still connect. */
export function mayGetCopies(run: Dependencies): boolean {
  const { ringPeer, network, connectivity } = run
  const catchUp = ringPeer.member?.catchUp
  // The first member to answer may be a newcomer too, who has nothing yet. So the wait also goes on
  // while a relay may still introduce further members.
  if (catchUp?.isUnderWay === true || network.mayBeIntroduced?.() === true) return true
  if (catchUp?.hasCompleted === true) return false
  if (!ringPeer.membership.knowsMembers)
    return connectivity.isConnected || connectivity.hasUnfailedTarget()
  // A member may still send its copies if it is reachable, or if no dial to it has failed yet.
  return otherMembers(ringPeer).some(
    peer => ringPeer.isReachable(peer) || network.obstacle?.(peer) === undefined
  )
}

/**
 * For a peer that believes it is the only member: resolves when it learns of others, or finds
 * none. They may have come while it was stopped.
 */
export async function firstMet(run: Dependencies): Promise<void> {
  const { ringPeer, connectivity } = run
  await until(
    run,
    () => connectivity.isConnected && ringPeer.membership.knowsMembers,
    waits.replyMs
  )
}

/** Waits until `isReady` is true, all peers have refused this one, or the time is up. */
async function until(run: Dependencies, isReady: () => boolean, timeoutMs: number): Promise<void> {
  const { clock, events, connectivity } = run
  const isDecided = (): boolean => connectivity.isRefusedByAll || isReady()
  if (isDecided()) return
  const over = new AbortController()
  await within(clock, timeoutMs, done => {
    for (const name of wakeEvents)
      events.addEventListener(name, () => isDecided() && done(), { signal: over.signal })
  })
  over.abort()
}

/**
 * True when a read with this R finds its owners, whatever the key. An owner that is an unreachable
 * browser tab may be closed for good, so `countedOf` leaves it out while a durable peer is
 * reachable.
 */
function canRead(ringPeer: RingPeer, r: number): boolean {
  if (ringPeer.status !== 'joining') return true
  if (!ringPeer.membership.knowsMembers) return false
  const ring = ringPeer.ring()
  const others = ring.members.filter(({ peerId }) => !ringPeer.isJoining(peerId))
  if (others.length === 0) return false
  const reached = new Set(
    others.flatMap(({ peerId }) => (ringPeer.isReachable(peerId) ? [peerId] : []))
  )
  if (reached.size === others.length) return true
  for (let partition = 0; partition < ring.partitions; partition++) {
    const owners = countedOf(
      ringPeer,
      ring.owners(partition).filter(owner => !ringPeer.isJoining(owner))
    )
    const needed = Math.min(r, Math.max(owners.length, 1))
    if (owners.filter(owner => reached.has(owner)).length < needed) return false
  }
  return true
}
