/**
 * Computes a peer's pseudo-random distance from each partition. The nearest peers become the
 * partition's owners.
 *
 * A *token* is what the paper calls a virtual node (section 4.2), and a peer of weight w has w of
 * them. They are derived from the cluster's name and the peer id. A peer cannot choose its tokens,
 * and so cannot choose what to own, except by making new identities.
 *
 * The paper puts all tokens on one circle. A token that happens to follow a long gap then gets many
 * partitions in a row. Here the distance is a hash of the token and the partition, so each
 * partition orders the tokens anew (weighted rendezvous hashing). A peer's distance is that of its
 * nearest token, so a peer with twice the tokens is nearest twice as often. When a peer comes or
 * goes, the distances of the others stay the same.
 *
 * It uses only 32-bit integer arithmetic, so every JavaScript engine gets the same distances.
 */
import { Writer } from '../bytes/codec.ts'
import { sha256 } from '../bytes/hash.ts'
import type { PeerId } from '../identifiers.ts'

/** About 2^32 divided by the golden ratio. Its multiples spread small numbers over 32 bits. */
const GOLDEN = 0x9e3779b1

/** Seeds of one peer's tokens, two 32-bit words for each. */
export type TokenSeeds = Uint32Array

/** The seeds of the `weight` tokens of `peer` in `cluster`. */
export function tokenSeeds(cluster: string, peer: PeerId, weight: number): TokenSeeds {
  const name = new Writer(256)
  // `true` writes a field even if its text is empty.
  name.string(1, cluster, true)
  name.string(2, peer, true)
  const digest = sha256(name.view())
  const bytes = new DataView(digest.buffer, digest.byteOffset)
  const first = bytes.getUint32(0)
  const second = bytes.getUint32(4)
  return Uint32Array.from({ length: weight * 2 }, (_, index) =>
    mix((index % 2 === 0 ? first : second) + Math.imul(index, GOLDEN))
  )
}

/** Distance, 0 .. 2^32 - 1, from `partition` to the nearest token of `seeds`. */
export function tokenDistance(partition: number, seeds: TokenSeeds): number {
  const place = Math.imul(partition + 1, GOLDEN)
  let nearest = 0xffff_ffff
  for (let index = 0; index < seeds.length; index += 2) {
    const distance = mix(mix(place ^ (seeds[index] as number)) + (seeds[index + 1] as number))
    if (distance < nearest) nearest = distance
  }
  return nearest
}

/**
 * Spreads the bits of a 32-bit integer so that near inputs have unrelated outputs (the finaliser of
 * MurmurHash3).
 */
export function mix(value: number): number {
  let hash = value | 0
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
