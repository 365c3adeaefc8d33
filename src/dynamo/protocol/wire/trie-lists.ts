/**
 * The binary format of the lists that two peers exchange in an anti-entropy comparison
 * (`../partition/comparison.ts`), in the messages `compare` and `compared` of `messages.ts`.
 *
 * Each peer keeps a Merkle trie over the ring positions of its keys. A node of the trie is named by
 * a *prefix*, the leading bits that all positions below it share. The asking peer sends prefixes,
 * each with its Merkle hash (`sum`) of that node. This file packs those.
 *
 * The other peer answers with hashes of nodes (*digests*), or with *entries*, each of which stands
 * for one key. `trie-answers.ts` packs the answers. All numbers are big-endian.
 */
import { comparedPrefixesMax } from '../../core/limits.ts'
import type { MerkleHash } from '../../core/merkle/trie-sum.ts'
import { need } from './fields.ts'

/** A node of the trie: all ring positions whose first `depth` bits are the number `prefix`. */
export interface Prefix {
  /** How many bits, up to {@link placeBits}. */
  readonly depth: number
  readonly prefix: number
}

/** A node with the sender's Merkle hash of the keys below it. */
export interface SummedPrefix extends Prefix {
  readonly sum: MerkleHash
}

/** An entry of a trie: the first 8 bytes of a key's position, and the hash of its record. */
export interface ListedEntry {
  readonly place: Uint8Array
  readonly hash: Uint8Array
}

/** The depth of the deepest node, in bits. */
export const placeBits = 48
export const prefixBytes = 19
export const digestBytes = 8
export const entryBytes = 16

/** Packs each prefix as its depth (1 byte), its bits (6), its hash (8) and its key count (4). */
export function packPrefixes(prefixes: readonly SummedPrefix[]): Uint8Array {
  const bytes = new Uint8Array(prefixes.length * prefixBytes)
  const view = new DataView(bytes.buffer)
  for (const [index, { depth, prefix, sum }] of prefixes.entries()) {
    const at = index * prefixBytes
    view.setUint8(at, depth)
    view.setUint16(at + 1, Math.floor(prefix / 2 ** 32))
    view.setUint32(at + 3, prefix)
    view.setUint32(at + 7, sum.high)
    view.setUint32(at + 11, sum.low)
    view.setUint32(at + 15, sum.count)
  }
  return bytes
}

/** Refuses a prefix that is too deep, or too large for its depth. */
export function unpackPrefixes(bytes: Uint8Array): readonly SummedPrefix[] {
  need(
    bytes.length % prefixBytes === 0 && bytes.length <= comparedPrefixesMax * prefixBytes,
    'a list of whole prefixes'
  )
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const prefixes = Array.from({ length: bytes.length / prefixBytes }, (_, index) => {
    const at = index * prefixBytes
    const prefix = view.getUint16(at + 1) * 2 ** 32 + view.getUint32(at + 3)
    const sum = {
      high: view.getUint32(at + 7),
      low: view.getUint32(at + 11),
      count: view.getUint32(at + 15)
    }
    return { depth: view.getUint8(at), prefix, sum }
  })
  need(
    prefixes.every(({ depth, prefix }) => depth <= placeBits && prefix < 2 ** depth),
    'prefixes of positions'
  )
  return prefixes
}
