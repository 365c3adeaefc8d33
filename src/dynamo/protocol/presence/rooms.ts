/**
 * Presence: who is online, and with which ephemeral state, such as a cursor position. A *room* is a
 * presence channel, a *visitor* is a participant, and a `Stay` is a visitor's session. This file is
 * the entry point for all rooms of a peer. Nothing is stored, and no quorum is asked.
 *
 * A room lives in the memory of a *host*, which is the first owner of its key that can be reached
 * (`hosts.ts`). Each visitor holds a lease there, and drops out of the room unless her peer keeps
 * renewing it (`visited-room.ts`, `room-link.ts`). The host tells the others only of changes, such
 * as a moved cursor, and not of renewals (`hosted-room.ts`, `room-readers.ts`). So an idle visitor
 * costs the same, however large the room is.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { Machine } from '../machine/io.ts'
import type { Stay } from '../wire/messages.ts'
import { VisitedRoom, type RoomState, type VisitedDependencies } from './visited-room.ts'

export class Rooms extends Machine<VisitedDependencies> {
  readonly #visited = new Map<string, VisitedRoom>()

  /** Rooms that this peer visits, and rooms that it hosts. */
  get size(): number {
    return this.#visited.size + (this.dependencies.member?.hosting.size ?? 0)
  }

  /**
   * Adds a visitor of this peer to a room, or updates that visitor's state. The visitor's tab must
   * repeat this call each second, or the visitor is forgotten. `changed` is called when {@link
   * stateOf} may give something new. It must not call into this class synchronously.
   */
  show(room: Uint8Array, stay: Stay, changed: () => void): void {
    const name = toMapKey(room)
    const visited =
      this.#visited.get(name) ??
      new VisitedRoom(this.dependencies, room, () => this.#visited.delete(name))
    this.#visited.set(name, visited)
    visited.show(stay, changed)
  }

  stateOf(room: Uint8Array): RoomState | undefined {
    return this.#visited.get(toMapKey(room))
  }

  /**
   * Lets each room choose its host anew. Call it without an argument when the ring has changed, or
   * with a `peer` that has become reachable or unreachable.
   */
  review(peer?: PeerId): void {
    if (this.size === 0 || (peer !== undefined && !this.dependencies.routing.ring().isMember(peer)))
      return
    for (const room of this.#visited.values()) room.review()
    this.dependencies.member?.hosting.review()
  }
}
