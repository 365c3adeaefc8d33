/** The size limit of the cache (`cached-copies.ts`). */
import { keptBytesMaxDefault, keptBytesMaxInBrowser } from '../../../dynamo/core/limits.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import type { Platform } from '../../engine/runtime/platform.ts'

/**
 * By default they get half of what a browser offers. The rest is for the outbox, the replica, the
 * database's own overhead and the site's other data. A browser may take a while to answer.
 */
export function cacheLimit(
  { offeredBytes }: Pick<Platform, 'offeredBytes'>,
  { keptBytesMax, storage }: Pick<CheckedPeerOptions, 'keptBytesMax' | 'storage'>
): number | Promise<number> {
  if (keptBytesMax !== undefined) return keptBytesMax
  if (offeredBytes === undefined || typeof storage !== 'string' || storage === 'memory')
    return keptBytesMaxDefault
  return offeredBytes().then(bytes =>
    bytes === undefined
      ? keptBytesMaxDefault
      : Math.min(Math.floor(bytes / 2), keptBytesMaxInBrowser)
  )
}
