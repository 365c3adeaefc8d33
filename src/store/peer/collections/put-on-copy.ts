/**
 * In a collection whose data type is `record()` or `map()`, a put writes only the fields that have
 * changed. It finds them by comparing the new value with the *copy* that its device has cached, and
 * not with the owners' value. That also holds for a put in a batch.
 *
 * Ada reads an item, Ben corrects its price, and she puts it back with a tick. Compared with the
 * owners' value, her put would differ in the price too, and revert it. So the put is applied to her
 * copy, where only the tick differs, and the result is merged with what the owners have.
 *
 * "Not there" is a copy too. Ada reads that an id is free, or deletes its entry, and Ben then creates
 * it. Her put is a second creation, and his words stay as conflicts. Only a device that knows
 * nothing of the key has no copy. Its put overwrites the owners' value, so a script's counts do not
 * add to the stored ones.
 */
import type { SiblingInfo } from '../../api/requests.ts'
import type { UpdateRound } from '../../sync/requests/update.ts'
import { hasValue } from '../mirror/edits.ts'
import { unseenIn, type Format } from './formats.ts'

type Siblings = readonly SiblingInfo[]

/** True if the format writes only changed fields, and `copy` has a value to compare with. */
export const takesPutOn = (format: Format<unknown>, copy: Siblings): boolean =>
  format.putsDifference === true && hasValue(copy)

/**
 * Returns the cached copy if the put must be applied to it, because the owners' `siblings` include
 * a value that the copy lacks. Otherwise the put can be applied to `siblings` directly.
 */
export function outdatedCopy(
  format: Format<unknown>,
  { siblings, copy }: UpdateRound
): Siblings | undefined {
  if (copy === undefined || format.putsDifference !== true) return undefined
  return unseenIn(siblings, copy).length > 0 ? copy : undefined
}

/**
 * The bytes to write for an edit that was applied to `base`, with the result `own`. The write
 * supersedes all `siblings`, so it must contain those that the edit has not seen. A merge takes
 * only siblings, so `siblingOf` wraps `own` as one, with a later time than the siblings `beside`
 * it.
 */
export function mergedWithUnseen(
  format: Format<unknown>,
  { base, own }: { readonly base: Siblings; readonly own: Uint8Array },
  siblings: Siblings,
  siblingOf: (value: Uint8Array, beside: Siblings) => SiblingInfo
): Uint8Array | undefined {
  // The siblings may include the edit's own draft, which needs no merge.
  const unseen = siblings === base ? [] : unseenIn(siblings, [...base, { value: own }])
  return unseen.length === 0 ? own : format.merge([...unseen, siblingOf(own, unseen)])
}
