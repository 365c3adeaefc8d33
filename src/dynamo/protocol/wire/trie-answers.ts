/** Packs the digests and entries with which a member answers a comparison (`trie-lists.ts`). */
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

/** Upper and lower half of each digest. */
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
