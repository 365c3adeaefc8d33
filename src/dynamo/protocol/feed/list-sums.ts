/**
 * The two incremental multiset hashes of a list. Each adds up a 48-bit hash of every item, so it is
 * the same wherever the items are the same, in whatever order they arrived.
 *
 * The *state hash*, called `sum` in messages, is over all records, tombstones included: it names a
 * state of the list. The *checksum*, called `check`, is over the values that callers see, so a
 * device can compute it from its own copy. Both make an accidental collision unlikely. They are not
 * cryptographic: a writer who chooses its dots can cause one on purpose.
 */
import { mix } from '../../core/ring/token.ts'
import { emptyContext } from '../../core/versions/causal-context.ts'
import { recordHashBytes } from '../../core/versions/record-hash.ts'
import { maximalSiblings, type StoredRecord } from '../../core/versions/record.ts'

/** Both hashes are whole numbers below this one. */
export const hashModulus: number = 2 ** 48

export function addHash(a: number, b: number): number {
  return (a + b) % hashModulus
}

export function subtractHash(a: number, b: number): number {
  return (a - b + hashModulus) % hashModulus
}

/** What an item adds to the state hash of its list. */
export function stateHashOf(key: Uint8Array, record: StoredRecord | undefined): number {
  return record === undefined ? 0 : hashOf(key, recordHashBytes(record))
}

/** What an item adds to the checksum of its list: 0 if it is deleted or absent. */
export function checksumOf(key: Uint8Array, record: StoredRecord | undefined): number {
  const siblings =
    record === undefined ? [] : maximalSiblings(record).filter(({ value }) => value !== undefined)
  return siblings.length === 0
    ? 0
    : hashOf(key, recordHashBytes({ context: emptyContext, siblings }))
}

function hashOf(key: Uint8Array, recordHash: Uint8Array): number {
  let high = 0x510e527f
  let low = 0x1f83d9ab
  for (const bytes of [key, recordHash])
    for (const byte of bytes) {
      high = mix(high ^ byte)
      low = mix((low + high) | 0)
      high ^= low
    }
  return (high >>> 16) * 2 ** 32 + (low >>> 0)
}
