/**
 * Finds out whether IndexedDB can store a `Blob` here, by trying it. If not, files are stored as
 * `ArrayBuffer`s.
 *
 * A private window of WebKit refuses each blob, and may never end that transaction, which then
 * blocks its database. So the probe uses a database of its own, and aborts that database's
 * creation, which leaves nothing behind.
 */
import { abort } from '../adapters/indexeddb/transactions.ts'

/** Browsers have been seen to leave an open request unanswered for ever. */
const probeMsMax = 10_000

/**
 * True for the two errors by which a browser refuses a blob. Any other failure, such as a full
 * disk, says nothing about blobs.
 */
const isRefusal = (error: unknown): boolean =>
  error instanceof DOMException && ['UnknownError', 'DataCloneError'].includes(error.name)

/**
 * Resolves to true only if the browser has clearly refused the blob. After a timeout, or a write
 * that has failed for another reason, it resolves to false.
 */
export function areBlobsRefused(): Promise<boolean> {
  let timer: ReturnType<typeof setTimeout> | undefined
  return new Promise<boolean>(resolve => {
    timer = setTimeout(() => resolve(false), probeMsMax)
    const opening = indexedDB.open(`dynamesh-probe:${crypto.randomUUID()}`)
    opening.onerror = event => {
      event.preventDefault()
      resolve(false)
    }
    opening.onupgradeneeded = () => {
      const store = opening.result.createObjectStore('blobs')
      const end = (error: unknown): void => {
        resolve(isRefusal(error))
        abort(store.transaction)
      }
      try {
        const put = store.put(new Blob(['probe']), 0)
        put.onsuccess = put.onerror = () => end(put.error)
      } catch (error) {
        end(error)
      }
    }
  }).finally(() => clearTimeout(timer))
}
