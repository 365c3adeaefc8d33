/**
 * Recognises a retried update or delete by searching the key's record for its request id, which is
 * an idempotency key.
 *
 * A caller's id has 32 hexadecimal digits. A stored id has 24 digits that name the request, and
 * then a checksum of the value. The name is *folded* from the caller's id: the last 8 digits are
 * XORed into the first 24 (`dynamo/core/request-names.ts`). A retried update may compute another
 * value than its first attempt, so the search ignores the checksum.
 *
 * A *retry id* is what an error hands to its caller for the next attempt. It begins with the 24
 * digits of the stored name, so it is not folded again, and it matches a write of any value.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { requestOf, withoutValue, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { folded, retryIdOf } from '../../../dynamo/core/request-names.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { writeOf, type EarlierWrite } from '../../../dynamo/core/versions/order.ts'
import {
  acceptsUnfoldedUpdate,
  hasUnfoldedDelete,
  type Writers
} from './earlier-releases/unfolded-ids.ts'

/**
 * Returns the request id under which a delete is written, which is normally the caller's `id`. A
 * caller may pass the stored id of its first attempt, which must not be folded again. So if
 * `record` has that attempt, the result is its retry id.
 */
export function deleteRequest(record: WholeRecord, id: RequestId, members: Writers): RequestId {
  const isStoredId = requestOf(id, undefined) === id && writeOf(record, id) !== undefined
  return isStoredId || hasUnfoldedDelete(record, id, members) ? retryIdOf(id) : id
}

/** What an earlier attempt of an update wrote. Its value may have been another. */
export function earlierUpdate(
  record: WholeRecord,
  id: RequestId,
  members: Writers
): EarlierWrite<Uint8Array> | undefined {
  return (
    writeOf(record, id) ??
    writeOfAnyValue(record, folded(id)) ??
    (acceptsUnfoldedUpdate(record, id, members) ? writeOfAnyValue(record, id) : undefined)
  )
}

/** Like {@link writeOf}, for a request whose value is unknown. */
function writeOfAnyValue(
  record: WholeRecord,
  request: RequestId
): EarlierWrite<Uint8Array> | undefined {
  const writes = record.siblings.flatMap(sibling => [sibling, ...sibling.superseded])
  const found = writes.find(write => withoutValue(write.request) === withoutValue(request))
  return found === undefined ? undefined : writeOf(record, found.request)
}

/**
 * Replaces the stored id in the error of a failed update or delete by its retry id, which the
 * caller may pass to its next attempt. The stored id would not serve: it is recognised only if the
 * next attempt writes a value with the same checksum, and an update may compute another value.
 */
export function withRetryId(error: unknown): unknown {
  if (!isStoreError(error) || typeof error.details['requestId'] !== 'string') return error
  const details = {
    ...error.details,
    requestId: retryIdOf(error.details['requestId'] as RequestId)
  }
  return new StoreError(error.code, error.message, {
    outcome: error.outcome,
    details,
    cause: error.cause
  })
}
