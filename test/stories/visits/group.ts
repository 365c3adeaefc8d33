/**
 * The members of the simulated group, and who of them comes to each visit. A *visit* is a short
 * session in which some members of a fully replicated group, the *friends*, have the app open
 * (`visit-run.ts`). The *always-on copy* is an optional durable member.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { SimulatedPeer } from '../../../src/simulation/cluster/simulated-peer.ts'
import { shuffled } from '../../../src/simulation/faults/fault-kinds.ts'
import { Friend } from './friend.ts'
import type { VisitScene } from './visit-scene.ts'

export class Group {
  readonly alwaysOnCopy: SimulatedPeer | undefined
  /** The always-on copy is down until the visit with this number. */
  copyReturnsAtVisit = 0
  readonly #scene: VisitScene
  readonly #random: Prng
  readonly #everybody: Friend[] = []

  constructor(scene: VisitScene, random: Prng) {
    const { cluster, profile } = scene
    this.#scene = scene
    this.#random = random
    if (profile.hasAlwaysOnCopy)
      this.alwaysOnCopy = cluster.peer(
        cluster.add({
          durable: true,
          isEntrance: false,
          weight: 4,
          ...scene.relays.profileOf(false)
        })
      )
    // Friends who stay apart open the link one after the other.
    const together = profile.areApart ? 1 : profile.founders
    for (let count = 0; count < together; count++) this.invite()
  }

  /** Those who have not left for good. */
  get friends(): readonly Friend[] {
    return this.#everybody.filter(({ device }) => device.life !== 'lost')
  }

  named(peer: PeerId): Friend | undefined {
    return this.#everybody.find(({ name }) => name === peer)
  }

  invite(): Friend {
    const friend = new Friend(this.#scene, this.#random.fork(`friend ${this.#everybody.length}`))
    this.#everybody.push(friend)
    return friend
  }

  /** The first founder stays, so that the archive does (`first-download.ts`). */
  mayLeave(friend: Friend): boolean {
    const hasTwin = this.#scene.disks.twins.has(friend.name)
    return friend !== this.#everybody[0] && this.friends.length > 2 && !hasTwin
  }

  /** The friends who are not away at the visit with this number. */
  availableAt(visit: number): readonly Friend[] {
    const available = this.friends.filter(({ returnsAtVisit }) => returnsAtVisit <= visit)
    return available.length > 0 ? available : this.friends
  }

  drawVisitors(random: Prng, visit: number): readonly Friend[] {
    const isMeeting = random.below(100) < this.#scene.profile.meetingsPerCent
    return shuffled(random, this.availableAt(visit)).slice(0, isMeeting ? 2 + random.below(2) : 1)
  }
}
