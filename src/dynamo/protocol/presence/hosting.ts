/**
 * Holds the presence channels (*rooms*) that this member hosts. A room tells who is online, and
 * lives only in its host's memory. A peer that takes part in a room is a *visitor*, and sends
 * `visit` messages to the host. This class creates a room at the first such message, and passes
 * each message on to its room (`hosted-room.ts`).
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { roomParticipantsMax } from '../../core/limits.ts'
import { Machine } from '../machine/io.ts'
import type { MessageOf } from '../wire/messages.ts'
import { refusalOf } from '../wire/refusals.ts'
import { HostedRoom, type HostedDependencies, type HostResources } from './hosted-room.ts'

export class Hosting extends Machine<HostedDependencies> {
  readonly #hosted = new Map<string, HostedRoom>()
  #version = 0
  readonly #resources: HostResources = {
    capacity: new FairShare(),
    nextVersion: () => ++this.#version
  }

  get size(): number {
    return this.#hosted.size
  }

  /**
   * Handles a `visit`. A visitor normally picks an owner of the room's partition as its host. But a
   * member also hosts a room that it does not own, because the visitor may know a newer ring, or
   * may be unable to reach any owner.
   */
  visit(from: PeerId, visit: MessageOf<'visit'>): void {
    const name = toMapKey(visit.room)
    const known = this.#hosted.get(name)
    if (known?.knows(from, visit) !== true) {
      // A version above 0 asks for the changes since an earlier answer. This host does not know the
      // visitor, so it cannot continue from there.
      if (visit.version > 0) return this.io.send(from, refusalOf(visit, 'not-owner'))
      if (!this.#resources.capacity.hasCapacity(from, roomParticipantsMax))
        return this.io.send(from, refusalOf(visit, 'overloaded'))
    }
    const hosted =
      known ??
      new HostedRoom(this.dependencies, this.#resources, visit.room.slice(), () =>
        this.#hosted.delete(name)
      )
    this.#hosted.set(name, hosted)
    hosted.visit(from, visit)
  }

  /**
   * Called when the ring or the reachable members change. Visitors of one room may be at different
   * hosts, so each room checks again which other hosts it must subscribe to.
   */
  review(): void {
    for (const room of this.#hosted.values()) room.review()
  }
}
