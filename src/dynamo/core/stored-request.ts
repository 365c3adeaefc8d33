/** The last step from a caller's request id to the stored one (`request-names.ts`), which only the engine takes. */
import { requestOf, type RequestId } from './identifiers.ts'
import { folded, retrySuffix } from './request-names.ts'

export function isRetryId(id: string): boolean {
  return id.endsWith(retrySuffix)
}

/** The stored id of the write of `value`, or of the delete, for which a caller gave `id`. */
export function storedRequest(id: RequestId, value: Uint8Array | undefined): RequestId {
  const unfolded = requestOf(id, value)
  // `requestOf` overwrites the last 8 digits with the value's CRC. If that changes nothing, `id` is
  // a stored id already. For a delete those digits are all 0, as they may be in any caller's id, so
  // there the test proves nothing.
  const isStoredId = unfolded === id && value !== undefined
  return isStoredId || isRetryId(id) ? unfolded : requestOf(folded(id), value)
}
