/**
 * Peer discovery at a relay. Peers register under a *topic*, which is derived from their cluster's
 * secret. Each is notified when another peer of its topic arrives or leaves.
 */
import { Multimap } from '../../dynamo/core/containers/multimap.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { Registration } from '../../relay-formats/rendezvous.ts'
import type { RelayLimits } from '../limits/policy.ts'
import type { PeerConnection } from './peer-connection.ts'

export interface Registrant extends Pick<Registration, 'peer' | 'url' | 'offersWebRtc'> {
  readonly connection: PeerConnection
  /**
   * For each topic, the proof by which the other peers see that this peer knows the topic's secret.
   */
  readonly vouchers: ReadonlyMap<string, string>
}

export class Topics {
  readonly #limits: RelayLimits
  readonly #byTopic = new Multimap<Registrant>()
  readonly #byAddress = new Multimap<Registrant>()

  constructor(limits: RelayLimits) {
    this.#limits = limits
  }

  get size(): number {
    return this.#byTopic.size
  }

  /**
   * Finds the registration of `peer` in a topic of `asker`. If there are several, it prefers the
   * one with the asker's relay URL, because another may be an impostor's.
   *
   * To register, a peer signs the relay's random *challenge*. Say that Ben also connects to Eve's
   * relay. Eve can pass this relay's challenge on to him, and register here in his name with his
   * answer. But Ben signs the URL that he has dialled, so her registration has the URL of her own
   * relay.
   */
  find(asker: Registrant, peer: PeerId): Registrant | undefined {
    const found = this.#sharingTopic(asker).filter(other => other.peer === peer && other !== asker)
    return found.find(({ url }) => url === asker.url) ?? found[0]
  }

  /** Returns the name of the limit that adding the newcomer would exceed, if there is any. */
  exceededBy({ vouchers, connection }: Registrant): keyof RelayLimits | undefined {
    const sizes = [...vouchers.keys()].map(topic => this.#byTopic.get(topic).size)
    if (sizes.some(size => size >= this.#limits.topicPeersMax)) return 'topicPeersMax'
    const newTopics = sizes.filter(size => size === 0).length
    if (this.size + newTopics > this.#limits.topicsMax) return 'topicsMax'
    const ofAddress = [{ vouchers }, ...this.#byAddress.get(connection.address)]
    const topics = new Set(ofAddress.flatMap(each => [...each.vouchers.keys()]))
    return topics.size > this.#limits.addressTopicsMax ? 'addressTopicsMax' : undefined
  }

  add(newcomer: Registrant): void {
    for (const other of this.#sharingTopic(newcomer)) {
      announce(other, newcomer)
      announce(newcomer, other)
    }
    this.addUnannounced(newcomer)
  }

  /**
   * Adds a peer that the others know already, when a Durable Object on Cloudflare wakes from
   * hibernation and rebuilds its memory.
   */
  addUnannounced(registrant: Registrant): void {
    for (const topic of registrant.vouchers.keys()) this.#byTopic.add(topic, registrant)
    this.#byAddress.add(registrant.connection.address, registrant)
  }

  remove(gone: Registrant): void {
    for (const topic of gone.vouchers.keys()) this.#byTopic.delete(topic, gone)
    this.#byAddress.delete(gone.connection.address, gone)
    const others = this.#sharingTopic(gone)
    // If the same peer still has another registration, the others are not told that it has left.
    if (others.some(({ peer }) => peer === gone.peer)) return
    for (const { connection } of others) connection.send({ type: 'left', peer: gone.peer })
  }

  #sharingTopic({ vouchers }: Registrant): readonly Registrant[] {
    return [...new Set([...vouchers.keys()].flatMap(topic => [...this.#byTopic.get(topic)]))]
  }
}

function announce({ peer, offersWebRtc, vouchers }: Registrant, to: Registrant): void {
  const [, voucher] = [...vouchers].find(([topic]) => to.vouchers.has(topic)) ?? []
  if (voucher !== undefined) to.connection.send({ type: 'arrived', peer, offersWebRtc, voucher })
}
