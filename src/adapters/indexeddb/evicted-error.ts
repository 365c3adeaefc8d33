/**
 * The error of a database that the browser has removed. Only a running peer meets it, so a page
 * does not load it first.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

export function evictedError(location: string): StoreError {
  const message = `The browser removed the storage ${location} while it was open: the site's data was cleared, or there was too little room. Opened again, it starts empty.`
  return new StoreError('ERR_STORE_EVICTED', message, { details: { location } })
}
