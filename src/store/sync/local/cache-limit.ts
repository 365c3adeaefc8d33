/** The size limit of the offline cache (`cached-copies.ts`), which is the option `keptBytesMax`. */
import { keptBytesMaxDefault, keptBytesMaxInBrowser } from '../../../dynamo/core/limits.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import type { Platform } from '../../engine/runtime/platform.ts'

/**
 * By default the cache gets half of the browser's storage quota. The rest is for the outbox, the
 * replica, the database's own overhead and the site's other data. The result is a promise if the
 * browser has to be asked for its quota.
 */
export function cacheLimit(
  { offeredBytes }: Pick<Platform, 'offeredBytes'>,
  { keptBytesMax, storage }: Pick<CheckedPeerOptions, 'keptBytesMax' | 'storage'>
): number | Promise<number> {
  if (keptBytesMax !== undefined) return keptBytesMax
  // Only a browser's database, which the option `storage` gives by its name, has a known quota. A
  // folder under Node.js, the memory and an app's own storage object have none.
  if (offeredBytes === undefined || typeof storage !== 'string' || storage === 'memory')
    return keptBytesMaxDefault
  return offeredBytes().then(bytes =>
    bytes === undefined
      ? keptBytesMaxDefault
      : Math.min(Math.floor(bytes / 2), keptBytesMaxInBrowser)
  )
}
