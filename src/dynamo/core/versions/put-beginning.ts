/**
 * Decides which *creation marker* a put carries. A value that expires has such a marker, which says
 * when the value was first created. By it, replicas can tell whether a put has renewed Ada's cart,
 * or has begun a new cart under the same key after the old one ended. The code calls the marker a
 * *beginning*. Its *generation* rises with each such new value. The marker is a fake entry among
 * the writes that a context has seen (`Seen.writes`). `beginning.ts` has the story and the format.
 *
 * This file is apart from that one, because a page reads markers before its first draw, and makes
 * none until its engine has loaded.
 */
import { encodeMarker, withMarker } from './beginning.ts'
import { beginningOf, isBeginning } from './overdue.ts'
import type { Seen, SupersededWrite } from './record.ts'
import { isExpiryMarker, withExpiryMarkers } from './expiry-origins.ts'
import { withOpenCuts, withOwnOrigin, type ExpiringPut } from './put-expiry.ts'

/** The context that a put sends, with its creation marker and the origin of its expiry. */
export function seenByPut(seen: Seen, put: ExpiringPut): Seen {
  // Most keys have never had an expiry, and so have no creation marker.
  if (!usesExpiry(put) && !seen.writes.some(isBeginning)) return withOwnOrigin(seen, put)
  const markers = seen.writes.filter(isExpiryMarker)
  const { context, writes } = withBeginning(
    { context: seen.context, writes: withExpiryMarkers(seen.writes, []) },
    put
  )
  return withOwnOrigin({ context, writes: withExpiryMarkers(writes, markers) }, put)
}

/**
 * Returns the context of a put with the right marker:
 * - The writer has read a value with a marker. The put changes that value, and keeps the marker.
 * - Her context has only a marker, and names no real write. Such a context means that the value has
 *   expired or was deleted, so the put begins a new value, with a new marker. A page that is still
 *   starting gives such a context (`store/peer/tabs/early-reads.ts`).
 * - She has read no marker. The put has an expiry, or names `Infinity`, and so makes the key's first
 *   marker.
 */
function withBeginning(seen: Seen, put: ExpiringPut): Seen {
  const { wallMs, expiresAtMs } = put
  if (seen.writes.some(isBeginning)) {
    const isValueGone = seen.writes.every(isBeginning)
    return isValueGone ? afterEnd(seen, wallMs) : seen
  }
  const first = { generation: 0, createdMs: wallMs }
  return withMarker(seen, encodeMarker(first, expiresAtMs || Infinity))
}

const usesExpiry = ({ expiresAtMs, intent }: ExpiringPut): boolean =>
  expiresAtMs > 0 || intent === 'named'

/** Gives a context the next generation's marker, so that a put with it begins a new value. */
export function afterEnd(ended: Seen, wallMs: number): Seen {
  const seen = { context: ended.context, writes: withOpenCuts(ended.writes) }
  if (!seen.writes.some(isBeginning)) return seen
  const { generation } = beginningOf({ superseded: seen.writes, wallTime: 0 })
  return withMarker(seen, encodeMarker({ generation: generation + 1, createdMs: wallMs }))
}

/**
 * Moves the writer's own marker to the front of `writes`, so that it survives when the end of the
 * list is cut off. The list may have several markers among its real writes. The first of those
 * markers is the writer's own. The others come from earlier writers, and are dropped.
 */
export function beginningFirst(writes: readonly SupersededWrite[]): readonly SupersededWrite[] {
  const own = writes.find(isBeginning)
  return own === undefined ? writes : [own, ...writes.filter(write => !isBeginning(write))]
}

/**
 * Shortens a context's list to its limit. The creation marker stays at its front, and the expiry
 * markers at its end.
 */
export function shortened(writes: readonly SupersededWrite[]): readonly SupersededWrite[] {
  return withExpiryMarkers(beginningFirst(writes), writes.filter(isExpiryMarker))
}
