/**
 * The id under which a write is stored, by the rules of `request-names.ts`. A page does not need
 * this before its engine has loaded.
 */
import { requestOf, type RequestId } from './identifiers.ts'
import { folded, isRetryId } from './request-names.ts'

/** The stored id of the write of `value`, or of the delete, for which a caller gave `id`. */
export function storedRequest(id: RequestId, value: Uint8Array | undefined): RequestId {
  const unfolded = requestOf(id, value)
  return (unfolded === id && value !== undefined) || isRetryId(id)
    ? unfolded
    : requestOf(folded(id), value)
}
