/**
 * The dots of writes that no owner has yet. Only a coordinator mints real dots, but the local view
 * shows such a write as a sibling, and a sibling needs one.
 *
 * A provisional dot follows from the write's request id, and belongs to the replica 0, which no
 * peer is. It travels in the contexts that callers get. When one of them comes back, the outbox
 * takes these dots out, and names the writes by their request ids instead.
 */
import { fromHex } from '../../core/bytes.ts'
import { crc32 } from '../../core/crc32.ts'
import { actorOf, type RequestId } from '../../core/identifiers.ts'
import type { Dot } from '../../core/versions/dot.ts'
import { nobody } from './nobody.ts'

export function provisionalDot(request: RequestId): Dot {
  return { actor: actorOf(nobody, crc32(fromHex(request) ?? new Uint8Array(0))), counter: 1 }
}
