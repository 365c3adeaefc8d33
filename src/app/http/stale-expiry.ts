/**
 * Keeps a stale PUT from shortening an entry's life. Ada reads a booking that expires at noon, and
 * Ben confirms it by naming `Infinity`. Her PUT must name an expiry, and repeats noon. She has not
 * seen his naming, so the two are concurrent, and the longer one holds, as it does between devices.
 */
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type { SiblingInfo, UpdateOptions } from '../../store/api/requests.ts'
import type { KnownEntry } from './entry-context.ts'

type Siblings = readonly SiblingInfo[]

/** The namings from which these siblings have their expiry, as a text without spaces. */
export function originsOf(siblings: Siblings): string {
  const origins = siblings.flatMap(({ value, expiryOrigin }) => (value && expiryOrigin) ?? [])
  return [...new Set(origins)].toSorted().join()
}

/** True if somebody has named an expiry that the client does not know. */
function isNamedSince(known: KnownEntry, stored: Siblings): boolean {
  if (stored.length === 0) return false
  const isSameTime = keptExpiryMs(stored) === (known.expiresAt ?? 0)
  return !isSameTime || (known.origins !== undefined && known.origins !== originsOf(stored))
}

class LivesLonger extends Error {
  readonly expiresAt: number

  constructor(expiresAt: number) {
    super()
    this.expiresAt = expiresAt
  }
}

/**
 * Makes the write `put`, with the longer expiry if there is one. `put` must call `onRead` with the
 * values that it is about to replace, so that no naming comes between the check and the write.
 */
export async function withLongerExpiry<Result>(
  known: KnownEntry,
  options: UpdateOptions,
  put: (options: UpdateOptions, onRead?: (stored: Siblings) => void) => Promise<Result>
): Promise<Result> {
  const { expiresAt = Infinity } = options
  if (expiresAt === Infinity) return put(options)
  const onRead = (stored: Siblings): void => {
    const storedMs = keptExpiryMs(stored) || Infinity
    if (storedMs > expiresAt && isNamedSince(known, stored)) throw new LivesLonger(storedMs)
  }
  try {
    return await put(options, onRead)
  } catch (error) {
    if (!(error instanceof LivesLonger)) throw error
    return put({ ...options, expiresAt: error.expiresAt })
  }
}
