/**
 * How a peer proves at a relay that it has its own private key and the cluster's secret, and
 * reveals neither. The secret comes here as the key pair that is derived from it, the *cluster's
 * key*. Two things are derived from that key:
 *
 * - The *topic* is a key pair under which the cluster's peers meet at the relay.
 * - A peer's *voucher* is an HMAC of its id, which only holders of the secret can check.
 *
 * While a secret is rotated, there are two cluster keys, and a peer is in both topics.
 */
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Identity } from '../../../dynamo/ports/identity.ts'
import { ed25519Identity } from '../../identity/ed25519-identity.ts'
import { signedBytes, type Arrival, type Registration } from '../../../relay-formats/rendezvous.ts'

interface Topic {
  readonly key: Identity
  voucherOf(peer: PeerId): string
}

export class Credentials {
  readonly #self: Identity
  readonly #topics: readonly Topic[]

  constructor(seed: Uint8Array, clusterKeys: readonly Identity[]) {
    this.#self = ed25519Identity(seed)
    this.#topics = clusterKeys.map(topicOf)
  }

  get topics(): readonly PeerId[] {
    return [...new Set(this.#topics.map(({ key }) => key.peerId))]
  }

  /** Signs the relay's challenge, to register for all topics, or for the one that `only` names. */
  registration(nonce: string, url: string, offersWebRtc: boolean, only?: PeerId): Registration {
    const peer = this.#self.peerId
    const signed = signedBytes(nonce, peer, url)
    const chosen = this.#topics.filter(({ key }) => only === undefined || key.peerId === only)
    const topics = chosen.map(topic => ({
      topic: topic.key.peerId,
      signature: toHex(topic.key.sign(signed)),
      voucher: topic.voucherOf(peer)
    }))
    const signature = toHex(this.#self.sign(signed))
    return { type: 'register', peer, url, offersWebRtc, signature, topics }
  }

  /**
   * Checks the voucher of a peer that the relay announces. Otherwise a relay could announce a peer
   * of its own, and this peer would connect to that stranger and send it a hello.
   */
  isGenuine({ peer, voucher }: Arrival): boolean {
    return (
      peer !== this.#self.peerId && this.#topics.some(topic => topic.voucherOf(peer) === voucher)
    )
  }
}

/**
 * Derives a topic from the cluster's key. The topic needs a key of its own, because it signs the
 * relay's challenges. The cluster's key signs tickets, so it must sign nothing that a relay chose.
 */
function topicOf(clusterKey: Identity): Topic {
  // A signature of a fixed text serves as a secret that is derived from the cluster's key. Ed25519
  // is deterministic, so every peer gets the same signature. It is never sent.
  const root = clusterKey.sign(encodeUtf8('dynamesh relay topic 1'))
  const derive = (purpose: string): Uint8Array => hmac(sha256, root, encodeUtf8(purpose))
  return {
    key: ed25519Identity(derive('key')),
    voucherOf: peer => toHex(derive(`voucher of ${peer}`))
  }
}
