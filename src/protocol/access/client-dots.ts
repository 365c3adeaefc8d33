/** How a dot shows that it is a client's own, or that only a client's word stands for it. */
import { toHex } from '../../core/bytes/bytes.ts'
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import { sha256 } from '../../core/bytes/hash.ts'
import { replicaOf, type Actor, type PeerId, type ReplicaId } from '../../core/identifiers.ts'
import { unconfirmedDot } from '../../core/versions/beginning.ts'
import type { SupersededWrite } from '../../core/versions/record.ts'

/**
 * A minting id that owners can tell to be this client's: 3 bytes of `random`, and 5 of a hash over
 * them and the peer id.
 */
export function clientMintingId(client: PeerId, random: ReplicaId): ReplicaId {
  const salt = random.slice(0, 6)
  return (salt +
    toHex(sha256(encodeUtf8(`dynamesh minting id ${salt} ${client}`)).subarray(0, 5))) as ReplicaId
}

export function isMintedBy(client: PeerId, actor: Actor): boolean {
  return clientMintingId(client, replicaOf(actor)) === replicaOf(actor)
}

/**
 * True for a write that a client had read, and that the coordinator of its successor did not know.
 * No context covers it.
 */
export function isUnconfirmed({ dot }: SupersededWrite): boolean {
  return dot.actor === unconfirmedDot.actor
}
