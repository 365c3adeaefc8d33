/** Where the back ends publish which collections have a hook (`app/jobs/hooked.ts`). */
import { reservedKeys } from './reserved-keys.ts'

/** The key of the collections' names. Each of its values is a JSON array. */
export const hookedKey: readonly [list: string, id: string] = [
  reservedKeys.hookedCollections,
  'collections'
]

/**
 * The name that turns on depth records (`app/derive/hook-depth.ts`) for the writes of `collection`.
 * Servers already have a set with the names of the collections that have hooks. To ask for depth
 * records, a back end adds this name, such as `orders:depth`, to the same set.
 */
export const tracedName = (collection: string): string => `${collection}:depth`
