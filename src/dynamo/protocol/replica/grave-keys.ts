/**
 * A *grave* is the record that stays when a tombstone is garbage-collected (`graves.ts`). It has
 * the tombstone and the ring position of its key, so that a deleted value which turns up later can
 * be recognised. This file makes graves, and computes their storage keys and key ranges.
 *
 * It also computes a grave's *fingerprint*, a short hash. Two peers find out whether they have the
 * same graves in a partition by comparing the sums of their fingerprints.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { partitionOf, positionBytes, type Position } from '../../core/ring/position.ts'
import { hashOfVersions } from '../../core/versions/record-hash.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import type { Page, ScannedRow } from '../machine/effect.ts'
import { metaKey, prefixes } from '../machine/storage-layout.ts'
import { rowCodec, uint } from '../wire/fields.ts'
import type { Grave } from '../wire/messages.ts'
import { graveRow, placeOf } from './grave-rows.ts'

/** A fingerprint is this short so that a sum of two is exact in a JavaScript number. */
export const fingerprintBytes = 6

/**
 * Meta row with the cluster times at which this storage began to keep graves, and before which it
 * has forgotten them.
 */
export const graveTimesKey: Uint8Array = metaKey('graves')
export const graveTimesRow = rowCodec('the times of graves', {
  beganMs: uint(1),
  forgottenMs: uint(2)
})

/**
 * Makes the grave of a deleted record. `place` is the ring position of its key, and `dugMs` the
 * cluster time of the reaping. The grave keeps the record's context and its tombstones, and no
 * sibling that still has a value.
 */
export function graveOf(
  place: Position,
  { context, siblings }: StoredRecord,
  dugMs: number
): Grave {
  return {
    place,
    dugMs,
    record: { context, siblings: siblings.filter(({ value }) => value === undefined) }
  }
}

/**
 * Returns a grave's storage key: a prefix byte, the ring position, and a hash of its versions. All
 * peers must compute the same key for a grave, because its fingerprint is made from that key. The
 * hash covers the whole context, so no peer may shorten that context. Every release stores it just
 * as it has arrived.
 */
export function graveKey({ place, record }: Grave): Uint8Array {
  return concatBytes(prefixes.grave, place, hashOfVersions(record.context, record.siblings))
}

export function rowOfGrave(grave: Grave): ScannedRow {
  return { key: graveKey(grave), value: graveRow.encode(grave) }
}

export function partitionOfGrave(storageKey: Uint8Array, partitions: number): number {
  return partitionOf(placeOf(storageKey), partitions)
}

/** 48 bits that tell a grave from all others: the end of the position, mixed with the hash. */
export function fingerprintOf(storageKey: Uint8Array): Uint8Array {
  const end = 1 + positionBytes
  return Uint8Array.from(
    storageKey.subarray(end - fingerprintBytes, end),
    (byte, at) => byte ^ (storageKey[end + at] ?? 0)
  )
}

/** The hash of a partition's graves is the sum of their fingerprints. This adds or removes one. */
export function updatedGraveHash(sum: number, storageKey: Uint8Array, sign: 1 | -1): number {
  const modulus = 2 ** (8 * fingerprintBytes)
  const fingerprint = fingerprintOf(storageKey).reduce((number, byte) => number * 256 + byte, 0)
  return (sum + modulus + sign * fingerprint) % modulus
}

/** The rows of one partition. */
export function graveRange(
  partition: number,
  partitions: number
): Pick<Page, 'prefix' | 'before'> & { readonly after: Uint8Array } {
  const boundOf = (first: number): Uint8Array => {
    // A partition is the first bits of a position, so two bytes mark where it begins.
    const bits = first * (0x1_0000 / partitions)
    return concatBytes(prefixes.grave, Uint8Array.of(bits >> 8, bits & 0xff))
  }
  return {
    prefix: prefixes.grave,
    after: boundOf(partition),
    before: partition + 1 < partitions ? boundOf(partition + 1) : undefined
  }
}
