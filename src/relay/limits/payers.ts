/**
 * What a relay's storage quotas for edits (*mailboxes*) and for files (*albums*) have in common. A
 * relay has no accounts, so it limits storage by IP address. The bytes of each mailbox or album
 * count for the whole relay, and for one address, which is called its *payer*.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'

/**
 * The length of a payer, in hexadecimal digits. A payer is part of a stored object's name. The file
 * system eCryptfs takes names of up to 143 characters, and the rest of the name leaves room for
 * only six digits. Objects in an earlier layout of the bucket (layout 1) have twelve digits, of
 * which the first six count.
 */
export const payerDigits = 6

/** The key under which the totals of the whole relay are kept, beside the totals of each payer. */
export const everybody = '*'

const reserveShare = 1 / 8

/**
 * A payer is a short hash of an address. One pair of addresses in 17 million has the same hash, and
 * shares a quota as if it were behind one NAT.
 */
export function payerOf(address: string): string {
  return toHex(sha256(encodeUtf8(address))).slice(0, payerDigits)
}

/** True if the bytes that `payer` pays for are part of the total with this key. */
export function countsToward(totalKey: string, payer: string): boolean {
  return totalKey === payer || totalKey === everybody
}

/**
 * The limit that applies to one write. A member frees space by a write too: to erase a mailbox, for
 * example, she must first append a segment to it. Such a write has `usesReserve`, and may exceed
 * the quota by an eighth, the *reserve*. Otherwise a group at its quota could never delete
 * anything.
 */
export function effectiveLimit(quota: number, usesReserve: boolean): number {
  return usesReserve ? quota * (1 + reserveShare) : quota
}
