/** An actor's name is the id of its replica, followed by its epoch (`identifiers.ts`). */
import { withHexWord, type Actor, type ReplicaId } from './identifiers.ts'

/** The actor of `replica` in `epoch`. */
export function actorOf(replica: ReplicaId, epoch: number): Actor {
  return withHexWord(replica, epoch) as Actor
}

/**
 * The id of the storage that an actor belongs to. A peer gets a new one when its storage is emptied.
 *
 * @example const isOwnWrite = replicaOf(dot.actor) === peer.replicaId
 */
export function replicaOf(actor: Actor): ReplicaId {
  return actor.slice(0, 16) as ReplicaId
}

/** The epoch of an actor. */
export function epochOf(actor: Actor): number {
  return Number.parseInt(actor.slice(16), 16)
}
