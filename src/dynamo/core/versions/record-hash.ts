/**
 * The hash of a record, by which replicas are compared: 64 bits over its context, and the dot, size
 * and CRC-32 of each sibling. Every replica computes it for every write, so it neither encodes the
 * record nor reads a value. It takes a value's CRC from the sibling's request id, which ends with
 * it.
 *
 * Like the hashes of a Merkle trie (`merkle-trie.ts`), it makes an accidental collision unlikely,
 * but a member that chooses its dots can cause one. `dynamo/protocol/machine/lying-members.md` says
 * what a collision can do.
 */
import { mix } from '../ring/token.ts'
import type { CausalContext } from './causal-context.ts'
import type { Dot } from './dot.ts'
import { shortContextOf } from './long-contexts.ts'
import type { StoredRecord } from './record.ts'
import type { VectorEntry } from './version-vector.ts'
import { toHex } from '../bytes/bytes.ts'

interface Hashed {
  readonly context: CausalContext
  readonly siblings: readonly {
    readonly dot: Dot
    readonly request: string
    readonly value: { readonly length: number } | undefined
  }[]
}

/** The two halves of the hash that is being computed. Every call reuses this array. */
const state = new Int32Array(2)

/**
 * The hash as 8 bytes. With full replication a context can be *long*, with thousands of actors
 * (`long-contexts.ts`). The hash covers only the newest of them. A difference in the older actors
 * goes unnoticed by a comparison. They still reach the replicas, because each write and each copy
 * carries them.
 *
 * The hash is stored, and peers compare it in each Merkle exchange. So it must not come to cover more:
 * during a rolling upgrade, equal copies would then differ, and be sent again and again.
 */
export function recordHashBytes(record: Hashed): Uint8Array {
  return hashOfVersions(shortContextOf(record), record.siblings)
}

/** A hash that covers all actors of the context. */
export function hashOfVersions(
  { vector, loose }: CausalContext,
  siblings: Hashed['siblings']
): Uint8Array {
  // The two halves start from fixed, arbitrary seeds.
  state[0] = 0x6a09e667
  state[1] = 0x3c6ef372
  addWords(vector.size, loose.length)
  vector.forEach(addEntry)
  for (const dot of loose) addDot(dot.actor, dot.counter)
  for (const { dot, request, value } of siblings) {
    addDot(dot.actor, dot.counter)
    // Digits 24 to 31 of a request id are the value's CRC. A tombstone has the size -1.
    addWords(wordOf(request, 24), wordOf(request, 28) ^ (value?.length ?? -1))
  }
  const bytes = new Uint8Array(8)
  for (let index = 0; index < 8; index++)
    bytes[index] = (state[index >> 2] as number) >> (8 * index)
  return bytes
}

function addEntry({ counter, stamp }: VectorEntry, actor: string): void {
  addDot(actor, counter)
  addWords(stamp, stamp / 2 ** 32)
}

function addDot(actor: string, counter: number): void {
  for (let at = 0; at < actor.length; at += 8) addWords(wordOf(actor, at), wordOf(actor, at + 4))
  addWords(counter, counter / 2 ** 32)
}

/** Packs four ASCII characters into a 32-bit word. */
function wordOf(text: string, at: number): number {
  return (
    (text.charCodeAt(at) << 24) |
    (text.charCodeAt(at + 1) << 16) |
    (text.charCodeAt(at + 2) << 8) |
    text.charCodeAt(at + 3)
  )
}

/**
 * Mixes two 32-bit words into `state`. For given words, this is a permutation of the 64 bits, so
 * records that differ in one number never collide.
 */
function addWords(first: number, second: number): void {
  const high = mix((state[0] as number) ^ first)
  const low = mix((((state[1] as number) ^ second) + high) | 0)
  state[0] = mix(high ^ low)
  state[1] = low
}

/** Hash of a record: 64 bits as 16 hexadecimal digits. */
export function recordHash(record: StoredRecord): string {
  return toHex(recordHashBytes(record))
}
