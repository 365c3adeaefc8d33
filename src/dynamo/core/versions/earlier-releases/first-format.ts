/**
 * Compatibility with the first stored format, for what its migration cannot rewrite. Applications
 * may still hold context tokens in the old encoding. A token is valid for one key only, and has a
 * checksum of that key. The first format stored a collection's entry under a plain key, such as
 * `cart:42`, where today's has `['cart', '42']`. So an old token must be checked against the plain
 * key.
 */
import { concatBytes } from '../../bytes/bytes.ts'
import type { Reader } from '../../bytes/codec.ts'
import { partsOf } from '../../ring/two-part-key.ts'
import { highestStamp, withDots, type CausalContext } from '../causal-context.ts'
import { dotBytesMax, readDot } from '../context-codec.ts'
import type { Dot } from '../dot.ts'
import { vectorOf } from '../version-vector.ts'

const REPEATED_DOTS = [1, 2] as const
/**
 * Today's vector clocks have a Lamport *stamp* for each actor, which the first format lacked. The
 * actors of an old context get this stamp, which is also that of a key's first write.
 */
const STAMP = 1
export const COLON = 0x3a

/**
 * Reads `message Context { repeated Dot vector = 1; repeated Dot loose = 2; }` to its end. That
 * format has no stamps. All actors get `STAMP`, so replicas that hold the same events still have
 * equal contexts.
 *
 * @throws `ERR_WIRE_*` when the bytes are not such a context
 */
export function readFirstContext(reader: Reader): CausalContext {
  const entries: Dot[] = []
  const loose: Dot[] = []
  for (let field = reader.field(REPEATED_DOTS); field !== 0; field = reader.field(REPEATED_DOTS)) {
    if (field > 2) reader.unknown(field)
    const dots = field === 1 ? entries : loose
    dots.push(readDot(reader.message(dotBytesMax)))
  }
  const vector = vectorOf(entries.map(({ actor, counter }) => [actor, { counter, stamp: STAMP }]))
  return withDots({ vector, loose: [] }, loose, STAMP)
}

/** The plain key that an entry had in the first format, if it can have had one. */
export function plainKeyOf(entryKey: Uint8Array): Uint8Array | undefined {
  const parts = partsOf(entryKey)
  return parts === undefined || parts[0].includes(COLON)
    ? undefined
    : concatBytes(parts[0], Uint8Array.of(COLON), parts[1])
}

/**
 * True for the context of an entry that a migration has copied from its plain key, and that nobody
 * has written since. The migration gives such a copy only stamps of 0. Every write gets at least 1,
 * and so does a context that `readFirstContext` has read.
 */
export function isCopiedEntry(context: CausalContext): boolean {
  return context.vector.size > 0 && highestStamp(context) === 0
}
