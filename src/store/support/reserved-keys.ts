/** Tells the library's own lists in a group, whose names begin with `dynamesh.`, from an app's. */
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { textOf } from './text.ts'

/** True for the keys of the library's own lists, such as the cards. No edit may touch those. */
export function isReserved(key: Uint8Array): boolean {
  const [list] = partsOf(key) ?? []
  return list !== undefined && textOf(list)?.startsWith('dynamesh.') === true
}
