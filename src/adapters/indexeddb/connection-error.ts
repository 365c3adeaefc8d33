/**
 * Turns the exceptions of an open IndexedDB connection into typed errors. Only the tab that runs
 * the peer keeps a connection open. So these errors are kept apart from `indexeddb-error.ts`, and
 * stay out of the script that every page loads first.
 */
import { isStoreError, StoreError, type WriteOutcome } from '../../dynamo/core/errors.ts'
import { isQuotaExceeded, nameOf, quotaError } from './indexeddb-error.ts'

/** Exception names that mean the browser closed the connection. */
const LOST: ReadonlySet<string> = new Set([
  'InvalidStateError',
  'AbortError',
  'UnknownError',
  'TransactionInactiveError'
])

/** True when opening the database again may help. */
export function isConnectionLost(error: unknown): boolean {
  return !isStoreError(error) && LOST.has(nameOf(error))
}

/** The typed error for `error`, met while doing `action` on the database at `location`. */
export function indexedDbError(
  error: unknown,
  action: string,
  location: string,
  outcome: WriteOutcome = 'none'
): StoreError {
  if (isStoreError(error)) return error
  if (isQuotaExceeded(error)) return quotaError(error, action, location)
  const name = nameOf(error)
  const options = { details: { location, action, name }, cause: error, outcome }
  if (LOST.has(name)) {
    const message = `The browser closed its connection to the storage ${location}, and opening it again did not help. Reload the page.`
    return new StoreError('ERR_IDB_CONNECTION_LOST', message, options)
  }
  return new StoreError(
    'ERR_IO',
    `The storage ${location} failed on ${action} (${name}). Reload the page; nothing acknowledged is lost.`,
    options
  )
}
