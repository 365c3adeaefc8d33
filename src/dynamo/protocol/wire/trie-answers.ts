/**
 * The binary format of the answer in an anti-entropy comparison of two Merkle tries.
 * `../partition/comparison-server.ts` packs it, and `../partition/comparison.ts` unpacks it.
 * `trie-lists.ts` has the format of the question.
 *
 * An answer has two kinds of lists. A *digest* is the 8-byte hash of a node of the trie. An *entry*
 * stands for one key: 8 bytes of its ring position, and 8 bytes of its record's hash.
 */
import type { MerkleHash } from '../../core/merkle/trie-sum.ts'
import { type ListedEntry, digestBytes, entryBytes } from './trie-lists.ts'

export function packDigests(hashes: readonly MerkleHash[]): Uint8Array {
  const bytes = new Uint8Array(hashes.length * digestBytes)
  const view = new DataView(bytes.buffer)
  for (const [index, { high, low }] of hashes.entries()) {
    view.setUint32(index * digestBytes, high)
    view.setUint32(index * digestBytes + 4, low)
  }
  return bytes
}

/** Returns each 64-bit digest as its upper and its lower 32 bits. */
export function unpackDigests(bytes: Uint8Array): readonly Pick<MerkleHash, 'high' | 'low'>[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return Array.from({ length: bytes.length / digestBytes }, (_, index) => ({
    high: view.getUint32(index * digestBytes),
    low: view.getUint32(index * digestBytes + 4)
  }))
}

export function packEntries(entries: readonly ListedEntry[]): Uint8Array {
  const bytes = new Uint8Array(entries.length * entryBytes)
  for (const [index, { place, hash }] of entries.entries()) {
    bytes.set(place, index * entryBytes)
    bytes.set(hash, index * entryBytes + entryBytes / 2)
  }
  return bytes
}

export function unpackEntries(bytes: Uint8Array): readonly ListedEntry[] {
  return Array.from({ length: bytes.length / entryBytes }, (_, index) => {
    const entry = bytes.subarray(index * entryBytes, (index + 1) * entryBytes)
    return { place: entry.subarray(0, entryBytes / 2), hash: entry.subarray(entryBytes / 2) }
  })
}
