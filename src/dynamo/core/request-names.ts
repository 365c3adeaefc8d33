/**
 * Request ids are idempotency keys. This file turns the id that a caller gives into the stored one.
 *
 * A stored id has 24 hexadecimal digits that identify the request (its *name*), followed by 8 for
 * the CRC-32 of the value (`identifiers.ts`). A caller's id has 32 digits too. If its last 8 were
 * simply overwritten by the CRC, two ids that differ only there, such as those from a counter,
 * would become one request. So those 8 digits are first *folded* into the name by XOR.
 *
 * An id that the library itself has handed out must not be folded. It has its final name already,
 * so a retry with it would get another name, and be written twice. There are two kinds of such ids:
 *
 * - A stored id. It is recognised because it ends in the CRC of the value that is being written.
 * - A *retry id*, which is a name with a fixed suffix in place of the CRC. It stands for that name
 *   whatever the value is, so the library can make one before it knows the value.
 */
import { wordAsHex, wordOfHex } from './bytes/bytes.ts'
import { withoutValue, type RequestId } from './identifiers.ts'
import { mix } from './ring/token.ts'

/**
 * The suffix of a retry id. It is an arbitrary number, which a caller's counter or clock is
 * unlikely to produce.
 */
export const retrySuffix = 'd1a3e5c7'

/** The retry id of a write that has this stored id. */
export function retryIdOf(stored: RequestId): RequestId {
  return `${withoutValue(stored)}${retrySuffix}` as RequestId
}

/** The retry id of the write with this number, of a peer with this replica id. */
export function numberedRequest(replica: string, number: number): RequestId {
  return `${replica}${wordAsHex(number)}${retrySuffix}` as RequestId
}

/**
 * Folds a caller's id, and returns the resulting name as a retry id. The first 16 digits stay,
 * because they name the writer. The last 8 are scrambled by `mix`, and XORed into the 8 before
 * them. `mix` is a permutation, so ids that differ only in their last 8 digits never get the same
 * name.
 *
 * A retry id comes out unchanged: its last 8 digits cancel against `retrySuffix`, and `mix(0)` is
 * 0.
 */
export function folded(id: string): RequestId {
  const last = wordOfHex(id, 24) ^ wordOfHex(retrySuffix, 0)
  return numberedRequest(id.slice(0, 16), (wordOfHex(id, 16) ^ mix(last)) >>> 0)
}
