/**
 * The stored format of the checkpoint that records this peer's last contact with the cluster.
 *
 * Say that Ada is switched off for longer than tombstones are kept, and Ben deletes a key
 * meanwhile. When she starts again, nothing in her copy of that key shows that it is obsolete. The
 * checkpoint tells her that she was away too long, and must learn the missed deletes first
 * (`absence/absence.ts`).
 *
 * It also lists the *vouchers*: the other owners that hold all of this peer's copies of a partition
 * (`absence/vouchers.ts`).
 */
import type { PeerId } from '../../core/identifiers.ts'
import { metaKey } from '../machine/storage-layout.ts'
import { bool, codecOf, list, part, partitionSet, peer, rowCodec, uint } from '../wire/fields.ts'

export const contactKey: Uint8Array = metaKey('contact')

const voucher = codecOf('a voucher', { owner: peer(1), partitions: partitionSet(2) })
export const checkpointRow = rowCodec('a note of contacts', {
  timeMs: uint(1),
  countedMs: uint(2),
  knownMs: uint(3),
  confirmedMs: uint(4),
  isInDoubt: bool(5),
  vouchers: list(part(6, 'Voucher', voucher), Number.POSITIVE_INFINITY)
})

/** All times in it are cluster times (`cluster-time.ts`), in milliseconds. */
export interface ContactCheckpoint {
  /** The cluster time when the checkpoint was written. */
  readonly timeMs: number
  /**
   * The part of `timeMs` that this peer has counted itself, and not adopted from other members. It
   * measures waits that a jump to another member's time must not cut short.
   */
  readonly countedMs: number
  /** This peer knows all deletes of its keys up to this time. */
  readonly knownMs: number
  /**
   * Every put that this peer has coordinated up to this time has reached the other owners, or has
   * hints for them. A later put may exist only here.
   */
  readonly confirmedMs: number
  /** True while this peer is back from a long absence, and has yet to learn the missed deletes. */
  readonly isInDoubt: boolean
  /**
   * For each other owner, the partitions in which that owner holds every copy that this peer has.
   */
  readonly vouchers: ReadonlyMap<PeerId, ReadonlySet<number>>
}

export function encodeCheckpoint({
  timeMs,
  countedMs,
  knownMs,
  confirmedMs,
  isInDoubt,
  vouchers
}: ContactCheckpoint): Uint8Array {
  const whole = (ms: number): number => Math.max(Math.floor(ms), 0)
  const times = {
    timeMs: whole(timeMs),
    countedMs: whole(countedMs),
    knownMs: whole(knownMs),
    confirmedMs: whole(confirmedMs)
  }
  return checkpointRow.encode({
    ...times,
    isInDoubt,
    vouchers: [...vouchers].map(([owner, partitions]) => ({ owner, partitions }))
  })
}

/**
 * Returns `undefined` for a missing or unreadable checkpoint. The peer then counts as away since
 * the cluster began.
 */
export function decodeCheckpoint(bytes: Uint8Array | undefined): ContactCheckpoint | undefined {
  const checkpoint = checkpointRow.decode(bytes)
  return (
    checkpoint && {
      ...checkpoint,
      vouchers: new Map(checkpoint.vouchers.map(({ owner, partitions }) => [owner, partitions]))
    }
  )
}
