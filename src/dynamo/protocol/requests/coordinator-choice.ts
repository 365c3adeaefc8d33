/**
 * Chooses the *coordinator* of a put: the peer that gives the write its version and replicates it
 * to the key's owners. `put-request.ts` is the caller.
 *
 * A *durable* peer is one that is expected to keep its disk, such as a server. If this peer is a
 * durable owner of the key, it coordinates its callers' puts itself. Any other peer takes the first
 * reachable durable peer of the key's preference list. There are two refinements:
 *
 * - A tab that makes many puts in a row keeps them with one durable owner (`affinity.ts`).
 * - An owner that has been slow gives way to another durable owner (`coordinator-health.ts`). It
 *   never gives way to a tab, or to a *fallback*, which only stands in for an owner.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { fitCoordinators, nextCoordinator, partitionOfKey } from '../partition/routing.ts'
import type { PutCall } from '../wire/messages.ts'
import type { Affinity } from './affinity.ts'
import type { CoordinatorHealth } from './coordinator-health.ts'
import type { RequestDependencies } from './quorum-request.ts'

export interface ChoiceDependencies extends RequestDependencies {
  readonly member:
    | {
        readonly coordinator: { readonly isStalled: boolean }
        readonly settling: { readonly isUnderWay: boolean }
      }
    | undefined
  readonly neighbourhood: { isBehindGateway(peer: PeerId): boolean }
  /** The puts of this peer's callers that are under way. More than one means concurrent puts. */
  readonly puts: { readonly size: number }
  /** Only a peer that is not durable has one. */
  readonly affinity: Affinity | undefined
  readonly health: CoordinatorHealth
}

/** Returns the next coordinator to ask apart from those `tried`, or `undefined` if none is left. */
export function chooseCoordinator(
  dependencies: ChoiceDependencies,
  put: PutCall,
  tried: ReadonlySet<PeerId>
): PeerId | undefined {
  const { routing, health } = dependencies
  const partition = partitionOfKey(routing.ring(), put.key)
  const owners = routing.ring().owners(partition)
  const usual = usualCoordinator(dependencies, put, partition, tried)
  if (usual === undefined || !health.isAvoided(usual, owners)) return usual
  // The usual coordinator has been slow, so the other owners are considered too. This peer is not
  // among them: if it were fit to coordinate, it would have been the usual choice.
  const others = fitCoordinators(routing, owners).filter(
    owner => owner !== routing.self && !tried.has(owner)
  )
  return health.bestOf([usual, ...others], owners)
}

/**
 * Returns the coordinator without regard to measured latencies. If this peer's copies may be stale
 * after a long absence (`isClosed`), it prefers any other coordinator. If its disk hangs
 * (`isStalled`), it also prefers another, but a durable peer gives way only to a durable one.
 *
 * A put that is not `sloppy` may be coordinated only by an owner, and never by a fallback. That is
 * the argument `!sloppy` of `nextCoordinator`.
 */
function usualCoordinator(
  { io, routing, member, affinity, puts, gate, neighbourhood }: ChoiceDependencies,
  { key, sloppy, order }: PutCall,
  partition: number,
  tried: ReadonlySet<PeerId>
): PeerId | undefined {
  const isUnfit = routing.isClosed() || member?.coordinator.isStalled === true
  if (isUnfit) {
    const other = nextCoordinator(routing, partition, !sloppy, new Set([...tried, routing.self]))
    const isAsDurable = (peer: PeerId): boolean =>
      routing.isDurable(peer) || !routing.isDurable(routing.self)
    if (other !== undefined && (routing.isClosed() || isAsDurable(other))) return other
  }
  // A new device is *settling* (`membership/settling.ts`): it has weight 0, and so is in no
  // preference list. It must still take writes while it is offline, so it coordinates them itself
  // if it finds nobody else.
  const isLastResort = member?.settling.isUnderWay === true && sloppy && !tried.has(routing.self)
  // A client reaches other members through its *gateway*, the server that it is connected to. It
  // saves a hop if that server is an owner and coordinates the put.
  const isGateway = (owner: PeerId): boolean =>
    gate.isClient && !neighbourhood.isBehindGateway(owner)
  // There are three reasons to prefer an owner, in this order:
  // - A device that sends its queued offline writes needs them kept in order, which only a single
  //   coordinator can do. Such a put names that coordinator in `order.via`.
  // - A tab that makes many puts in a row keeps them with one owner (`affinity`).
  // - The owner is this client's gateway.
  const preferred =
    order?.via ??
    affinity?.preferred(io.now.ms, key, puts.size > 1) ??
    routing.ring().owners(partition).find(isGateway)
  return (
    nextCoordinator(routing, partition, !sloppy, tried, preferred) ??
    (isLastResort ? routing.self : undefined)
  )
}
