/**
 * What a peer keeps on its disk of its contacts with other members (`absence.ts`): the cluster time, and which other owners hold what is here (`vouchers.ts`).
 */
import type { PeerId } from '../../core/identifiers.ts'
import { metaKey } from '../machine/storage-layout.ts'
import { bool, codecOf, list, part, partitionSet, peer, rowCodec, uint } from '../wire/fields.ts'

/** Meta row of the {@link ContactNote}. */
export const contactKey: Uint8Array = metaKey('contact')

const voucher = codecOf('a voucher', { owner: peer(1), partitions: partitionSet(2) })
const noteRow = rowCodec('a note of contacts', {
  timeMs: uint(1),
  countedMs: uint(2),
  knownMs: uint(3),
  confirmedMs: uint(4),
  isInDoubt: bool(5),
  vouchers: list(part(6, 'Voucher', voucher), Number.POSITIVE_INFINITY)
})

/** Cluster times in milliseconds. */
export interface ContactNote {
  readonly timeMs: number
  /** What of it this peer has counted itself. */
  readonly countedMs: number
  /** Every delete that was made until then, and that this peer owned, is known here. */
  readonly knownMs: number
  /** Everything that was coordinated here until then has its copies or its hints. */
  readonly confirmedMs: number
  /** True while this peer doubts its copies. */
  readonly isInDoubt: boolean
  /** Other owners that hold all that is here of these partitions. */
  readonly vouchers: ReadonlyMap<PeerId, ReadonlySet<number>>
}

export function encodeNote({ timeMs, countedMs, knownMs, confirmedMs, isInDoubt, vouchers }: ContactNote): Uint8Array {
  const whole = (ms: number): number => Math.max(Math.floor(ms), 0)
  const times = { timeMs: whole(timeMs), countedMs: whole(countedMs), knownMs: whole(knownMs), confirmedMs: whole(confirmedMs) }
  return noteRow.encode({ ...times, isInDoubt, vouchers: [...vouchers].map(([owner, partitions]) => ({ owner, partitions })) })
}

/** A note; `undefined` where there is none that can be read: this peer then counts as one that has just begun. */
export function decodeNote(bytes: Uint8Array | undefined): ContactNote | undefined {
  const note = noteRow.decode(bytes)
  return note && { ...note, vouchers: new Map(note.vouchers.map(({ owner, partitions }) => [owner, partitions])) }
}
