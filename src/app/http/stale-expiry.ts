/**
 * Keeps a stale PUT from shortening an entry's life. Ada reads a booking that expires at noon, and
 * Ben confirms it by naming `Infinity`. Her PUT must name an expiry, and repeats noon. She has not
 * seen his naming, so the two are concurrent, and the longer one holds, as it does between devices.
 *
 * The answer to her PUT has a new context, and she has still not seen Ben's naming. So that context
 * has the expiry that she has missed, and the origin of her own naming. Her next PUT can then
 * shorten the life that she has given the entry, and not the one that Ben has given it.
 */
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type { PutResult, SiblingInfo, UpdateOptions } from '../../store/api/requests.ts'
import type { KnownEntry } from './entry-context.ts'

type Siblings = readonly SiblingInfo[]

/** The namings from which these siblings have their expiry, as a text without spaces. */
export function originsOf(siblings: Siblings): string {
  const origins = siblings.flatMap(({ value, expiryOrigin }) => (value && expiryOrigin) ?? [])
  return [...new Set(origins)].toSorted().join()
}

/**
 * The origins of the write with this `dot` among the siblings that were read after it. If another
 * write has replaced it already, the result fits no origins, and so the longer life holds.
 */
export function originsOfWrite({ dot }: PutResult, siblings: Siblings): string {
  return originsOf(siblings.filter(each => each.dot === dot)) || '?'
}

/** True if somebody has named an expiry that the client does not know. */
function isNamedSince(known: KnownEntry, stored: Siblings): boolean {
  if (stored.length === 0) return false
  return keptExpiryMs(stored) !== (known.expiresAt ?? 0) || known.origins !== originsOf(stored)
}

class LivesLonger extends Error {}

/**
 * Makes the write `put`, with the longer expiry if there is one. `put` must call `onRead` with the
 * values that it is about to replace, so that no naming comes between the check and the write. The
 * result has the `missedMs` of the client's next context.
 */
export async function withLongerExpiry<Result extends object>(
  known: KnownEntry,
  options: UpdateOptions,
  put: (options: UpdateOptions, onRead?: (stored: Siblings) => void) => Promise<Result>
): Promise<Result & { readonly missedMs: number }> {
  const { expiresAt = Infinity } = options
  let { missedMs = 0 } = known
  const onRead = (stored: Siblings): void => {
    if (isNamedSince(known, stored)) missedMs = keptExpiryMs(stored) || Infinity
    if (stored.length > 0 && missedMs > expiresAt) throw new LivesLonger()
  }
  const result = await put(options, onRead).catch((error: unknown) => {
    if (!(error instanceof LivesLonger)) throw error
    return put({ ...options, expiresAt: missedMs })
  })
  return { ...result, missedMs }
}
