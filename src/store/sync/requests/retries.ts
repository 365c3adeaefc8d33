/**
 * Recognises a retried update or delete by searching the key's record for its request id, which is
 * an idempotency key.
 *
 * A caller's id has 32 hexadecimal digits. A stored id has 24 digits that name the request, and
 * then a checksum of the value (`dynamo/core/request-names.ts`). A retried update may compute
 * another value, so the search ignores the checksum. The first attempt may be stored under either
 * of two names:
 *
 * - *Folded*: the caller's last 8 digits are XORed into the first 24. That is today's form.
 * - *Unfolded*: the caller's first 24 digits alone, as release 0.1.0 stored them.
 *
 * A *retry id* has its name already, so it is not folded again, and it matches any value.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import {
  requestOf,
  withoutValue,
  writerOf,
  type ReplicaId,
  type RequestId
} from '../../../dynamo/core/identifiers.ts'
import { folded, isRetryId, retryIdOf } from '../../../dynamo/core/request-names.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { writeOf, type EarlierWrite } from '../../../dynamo/core/versions/order.ts'

interface Writers {
  ofReplica(replica: ReplicaId): unknown
}

/**
 * True if the first attempt with this id may be stored as release 0.1.0 did it. That stored only
 * the first 24 digits, which callers had to keep unique. So a stored write with those digits is the
 * first attempt, unless the id shows that they are not unique: the id ends in a counter, or a peer
 * has chosen it, so that it begins with a member's replica id. In those cases the call counts as
 * new, since losing a write is worse than making it twice.
 */
function mayBeUnfolded(id: RequestId, members: Writers): boolean {
  const endsInCounter = id.startsWith('00', 24) && !id.endsWith('00000000')
  return !endsInCounter && !isRetryId(id) && members.ofReplica(writerOf(id)) === undefined
}

/**
 * The id to go on with for a delete: that of its first attempt if `record` has it under the first
 * 24 digits of `id`, or else `id`.
 */
export function deleteRequest(record: WholeRecord, id: RequestId, members: Writers): RequestId {
  const unfolded = requestOf(id, undefined)
  return (unfolded === id || mayBeUnfolded(id, members)) && writeOf(record, unfolded) !== undefined
    ? retryIdOf(id)
    : id
}

/** What an earlier attempt of an update wrote. Its value may have been another. */
export function earlierUpdate(
  record: WholeRecord,
  id: RequestId,
  members: Writers
): EarlierWrite<Uint8Array> | undefined {
  const known = writeOf(record, id) ?? writeOfAnyValue(record, folded(id))
  // The checksum of an empty value is all zeros. So a stored id that ends in zeros may be the whole
  // id of another call, with the same first digits. It is not taken for an attempt of this one.
  const mayBeAnotherWrite =
    !mayBeUnfolded(id, members) || writeOf(record, requestOf(id, undefined)) !== undefined
  return known ?? (mayBeAnotherWrite ? undefined : writeOfAnyValue(record, id))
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
 * caller may pass to its next attempt. A stored id is recognised only by the checksum of its value,
 * and only a put repeats that value.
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
