/**
 * Forces a garbage collection in Chromium, so that deleted files leave the user's disk, as after a
 * sign-out.
 *
 * Chromium stores a blob as a file in the user's profile. After the blob was deleted from the
 * database, that file stays while a page still has a `Blob` object for it, even one that is only
 * garbage. If the browser ends meanwhile, the file stays until the site next opens a database.
 *
 * A `Blob` cannot be closed, and a page has no call that collects garbage. So this module asks for
 * a buffer that is too large to allocate, which makes V8 collect first.
 */

/** V8 takes this for a valid length and then fails to allocate it. Other engines refuse it at once. */
const unavailableBytes = 24 * 2 ** 30
const soonMs = 1000

/** V8 collects all garbage before it gives up on an allocation. No memory is taken. */
export function releaseStaleBlobs(): void {
  try {
    void new ArrayBuffer(unavailableBytes)
  } catch {
    // That is the expected RangeError.
  }
}

let isDue = false

/**
 * Collects the garbage a second from now, once for all calls until then. The delay gives the page
 * time to stop showing the deleted files, and their requests time to end, so that their blobs are
 * garbage by then.
 */
export function releaseStaleBlobsSoon(): void {
  if (isDue) return
  isDue = true
  setTimeout(() => {
    isDue = false
    releaseStaleBlobs()
  }, soonMs)
}
