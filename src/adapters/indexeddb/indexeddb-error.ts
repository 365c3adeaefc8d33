/**
 * Turns IndexedDB exceptions into typed errors that say what to do. Browsers agree on the names of
 * a `DOMException`, not on its text.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'

/** Exception names that mean the browser cannot read a value back. */
const UNREADABLE: ReadonlySet<string> = new Set([
  'NotReadableError',
  'DataError',
  'DataCloneError',
  'EncodingError'
])

/** True when the browser has no space left for this origin. */
export function isQuotaExceeded(error: unknown): boolean {
  return nameOf(error) === 'QuotaExceededError'
}

export function quotaError(cause: unknown, action: string, location: string): StoreError {
  const message = `The browser has no room left for the storage ${location}. Free some space on the disk; nothing acknowledged is lost.`
  return new StoreError('ERR_QUOTA', message, {
    details: { location, action, name: nameOf(cause) },
    cause
  })
}

/** The error for a browser that denies access to IndexedDB. */
export function unavailableError(location: string, cause: unknown): StoreError {
  if (isStoreError(cause)) return cause
  if (isQuotaExceeded(cause)) return quotaError(cause, 'open', location)
  const message =
    `IndexedDB is not available for the storage ${location} (${nameOf(cause)}): it is disabled, blocked for this frame, or missing. ` +
    `To run without keeping data, choose it explicitly: storage: 'memory'.`
  return new StoreError('ERR_IDB_UNAVAILABLE', message, {
    details: { location, name: nameOf(cause) },
    cause
  })
}

/** The error of a row that is damaged or cannot be read back. */
export function damagedError(location: string, key: Uint8Array, cause?: unknown): StoreError {
  const message = `A row of the storage ${location} is damaged. Fetch it from another replica; it is kept aside when it is overwritten.`
  return new StoreError('ERR_RECORD_CORRUPT', message, { details: { location, key }, cause })
}

/** True when the browser could not read a value back. */
export function isUnreadable(error: unknown): boolean {
  return UNREADABLE.has(nameOf(error))
}

export function nameOf(error: unknown): string {
  return error instanceof Error || error instanceof DOMException ? error.name : typeof error
}
