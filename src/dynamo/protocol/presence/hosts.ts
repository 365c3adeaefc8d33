/**
 * Chooses the candidate *hosts* of a presence channel (a *room*). A room is not stored: it lives in
 * the memory of its host, to which the participants connect (`visited-room.ts`).
 *
 * No election is held. The room's name is hashed onto the ring like a key, and the candidates are
 * the first reachable peers of its preference list. So if Ada and Ben have the same ring and reach
 * the same members, they choose the same hosts, and meet there.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { roomKey } from '../../core/room-key.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import { partitionOfKey, type Routing } from '../partition/routing.ts'

/** How many candidates are considered at a time. */
const candidatesMax = 3

export interface HostDependencies {
  readonly routing: Routing
  readonly detector: FailureDetector
  readonly neighbourhood: { needsDialling(peer: PeerId): boolean }
}

export class Hosts {
  readonly #dependencies: HostDependencies
  readonly #partition: number

  constructor(dependencies: HostDependencies, room: Uint8Array) {
    this.#dependencies = dependencies
    this.#partition = partitionOfKey(dependencies.routing.ring(), roomKey(room))
  }

  /**
   * The first reachable peers of the room's preference list. Durable ones come first, because a tab
   * may be closed at any time.
   */
  candidates(): readonly PeerId[] {
    const { routing } = this.#dependencies
    const first = (peers: readonly PeerId[], isDurable: boolean): readonly PeerId[] =>
      peers
        .filter(peer => routing.isDurable(peer) === isDurable && routing.isReachable(peer))
        .slice(0, candidatesMax)
    // The preference list has all members, but the durable owners at its start are nearly always
    // enough. The second argument of `first` selects the durable peers, or the others.
    const owners = first(routing.ring().owners(this.#partition), true)
    if (owners.length === candidatesMax) return owners
    const all = routing.ring().preferenceList(this.#partition)
    return [...first(all, true), ...first(all, false)].slice(0, candidatesMax)
  }

  /**
   * Returns true if the peer can be asked now. In a large cluster there may be no connection to it
   * yet. Then a ping opens one, so that it can be asked later.
   */
  isReady(peer: PeerId): boolean {
    const { detector, neighbourhood } = this.#dependencies
    if (!neighbourhood.needsDialling(peer)) return true
    if (detector.isReachable(peer)) detector.ping(peer)
    return false
  }
}
