/**
 * The lock by which `indexeddb-storage.ts` makes sure that only one peer at a time has a database
 * open, among all tabs of an origin. It uses the Web Locks API, so the browser releases the lock
 * when a tab is closed, is reloaded or crashes.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { lockedError } from '../rows/lifecycle.ts'

/**
 * Takes the lock `name` and returns its release function. Rejects with `ERR_STORE_LOCKED` if the
 * lock is not free within `waitMs`; 0 does not wait.
 */
export async function holdWebLock(
  name: string,
  location: string,
  waitMs: number
): Promise<() => void> {
  const { locks } = navigator
  if (locks === undefined) {
    const message = `The storage ${location} needs a secure context: serve the page over https, or from localhost.`
    throw new StoreError('ERR_INSECURE_CONTEXT', message, { details: { location } })
  }
  return new Promise((resolve, reject) => {
    const refuse = (cause?: unknown): void =>
      reject(lockedError(location, 'another tab, or another peer in this tab, has it open', cause))
    const hold = async (lock: Lock | null): Promise<void> => {
      if (lock === null) refuse()
      else await new Promise<void>(release => resolve(release))
    }
    const options: LockOptions =
      waitMs > 0 ? { signal: AbortSignal.timeout(waitMs) } : { ifAvailable: true }
    // The request rejects if the wait times out. It also rejects if somebody steals the lock later,
    // but `refuse` does nothing then, because the promise has resolved.
    //
    // A stolen lock does not endanger the data. Whoever opens the database raises its epoch, which
    // is a fencing token, so the commits of the earlier holder fail (`indexeddb-database.ts`).
    locks.request(name, options, hold).catch(refuse)
  })
}
