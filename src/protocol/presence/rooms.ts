/**
 * Presence: the rooms that this peer visits, and those that it hosts. Nothing of it is stored, and
 * no quorum is asked.
 *
 * A room lives in the memory of a *host*, which is the first owner of its key that can be reached
 * (`hosts.ts`). Visitors hold leases there (`visited-room.ts`, `room-link.ts`). Renewals end at the
 * host, and only changes go out to everybody (`hosted-room.ts`, `room-readers.ts`).
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { roomPlacesMax } from '../../core/limits.ts'
import { Machine } from '../machine/io.ts'
import type { MessageOf, Stay } from '../wire/messages.ts'
import { refusalOf } from '../wire/refusals.ts'
import { HostedRoom, type HostedParts, type House } from './hosted-room.ts'
import { VisitedRoom, type RoomState } from './visited-room.ts'

export class Rooms extends Machine<HostedParts> {
  readonly #visited = new Map<string, VisitedRoom>()
  readonly #hosted = new Map<string, HostedRoom>()
  #version = 0
  readonly #house: House = { places: new FairShare(), nextVersion: () => ++this.#version }

  /** Rooms that this peer visits, and rooms that it hosts. */
  get size(): number {
    return this.#visited.size + this.#hosted.size
  }

  /**
   * Enters a visitor of this peer, or changes it. Its tab repeats this each second, or the visitor
   * is forgotten. `changed` is called when {@link stateOf} may give something new, and must not
   * call back at once.
   */
  show(room: Uint8Array, stay: Stay, changed: () => void): void {
    const name = toMapKey(room)
    const visited =
      this.#visited.get(name) ?? new VisitedRoom(this.parts, room, () => this.#visited.delete(name))
    this.#visited.set(name, visited)
    visited.show(stay, changed)
  }

  stateOf(room: Uint8Array): RoomState | undefined {
    return this.#visited.get(toMapKey(room))
  }

  /**
   * Any peer hosts a room that it is asked for: the visitor's ring may be newer, or it may reach no
   * owner.
   */
  visit(from: PeerId, visit: MessageOf<'visit'>): void {
    const name = toMapKey(visit.room)
    const known = this.#hosted.get(name)
    if (known?.knows(from, visit) !== true) {
      if (visit.version > 0) return this.io.send(from, refusalOf(visit, 'not-owner'))
      if (!this.#house.places.hasRoom(from, roomPlacesMax))
        return this.io.send(from, refusalOf(visit, 'overloaded'))
    }
    const hosted =
      known ??
      new HostedRoom(this.parts, this.#house, visit.room.slice(), () => this.#hosted.delete(name))
    this.#hosted.set(name, hosted)
    hosted.visit(from, visit)
  }

  /** The ring has changed, or this peer has become reachable or unreachable. */
  review(peer?: PeerId): void {
    if (this.size === 0 || (peer !== undefined && !this.parts.routing.ring().isMember(peer))) return
    for (const rooms of [this.#visited, this.#hosted])
      for (const room of rooms.values()) room.review()
  }
}
