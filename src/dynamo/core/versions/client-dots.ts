/**
 * Lets an owner check that a client has made the dots in a record that it hands in. Usually an
 * owner gives a put its dot, but a client may also send records that have dots already, such as
 * those of its backup. Clients are not trusted, and writes are not signed.
 *
 * A *dot* names one write by an actor and a counter (`dot.ts`). An actor id begins with the
 * *minting id* of the peer that made the dot. If the client Ada could hand in a write under a dot
 * of Ben's, she could make his real write look like one that is known already. So a client's
 * minting id contains a hash of its peer id, which the owners verify
 * (`dynamo/protocol/access/client-requests.ts`).
 *
 * A client may also claim to have read a write that the coordinator does not know. The coordinator
 * cannot trust the dot that the client names for that write. So it records the write with a
 * placeholder dot, and the write is called *unconfirmed*.
 */
import { toHex } from '../bytes/bytes.ts'
import { encodeUtf8 } from '../bytes/codec.ts'
import { sha256 } from '../bytes/hash.ts'
import type { Actor, PeerId, ReplicaId, RequestId } from '../identifiers.ts'
import { actorOf, replicaOf } from '../actor-names.ts'
import { unconfirmedDot, type Dot } from './dot.ts'
import type { SupersededWrite } from './record.ts'

/**
 * Returns a minting id that owners can recognise as this client's. It consists of 3 bytes of
 * `random`, and 5 bytes of a hash over those and the peer id.
 */
export function clientMintingId(client: PeerId, random: ReplicaId): ReplicaId {
  const salt = random.slice(0, 6)
  return (salt +
    toHex(sha256(encodeUtf8(`dynamesh minting id ${salt} ${client}`)).subarray(0, 5))) as ReplicaId
}

/** Returns true if `actor` begins with a minting id that belongs to `client`. */
export function isMintedBy(client: PeerId, actor: Actor): boolean {
  return clientMintingId(client, replicaOf(actor)) === replicaOf(actor)
}

/**
 * Returns the dot under which a device's backup holds an unsent write, which no owner has given a
 * dot yet. It is derived from the request id, so every backup gives that write the same dot. It has
 * a minting id of the device, because owners accept no other unknown dot from a client.
 */
export function backupDot(device: PeerId, request: RequestId): Dot {
  const hash = toHex(sha256(encodeUtf8(`dynamesh backup ${request}`)))
  const replica = clientMintingId(device, hash.slice(0, 16) as ReplicaId)
  return { actor: actorOf(replica, Number.parseInt(hash.slice(16, 24), 16)), counter: 1 }
}

/**
 * True for an unconfirmed write: a client said that its put supersedes this write, but the put's
 * coordinator did not know it. Its dot is the placeholder, which no context covers.
 */
export function isUnconfirmed({ dot }: SupersededWrite): boolean {
  return dot.actor === unconfirmedDot.actor
}
