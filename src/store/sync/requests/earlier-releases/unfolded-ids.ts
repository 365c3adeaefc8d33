/**
 * Finds the request ids that release 0.1.0 has stored in a record.
 *
 * A caller's id has 32 hexadecimal digits, of which 24 are stored. Today the last 8 are *folded*
 * into those by XOR (`dynamo/core/request-names.ts`). That release cut them off, and stored the
 * first 24 *unfolded*. No migration can convert such an id, because its last digits are lost. Only
 * a retry brings them: a job has counted a payment under 0.1.0, the server is upgraded, and the job
 * runs again with the same id. The payment must not count twice.
 */
import {
  requestOf,
  writerOf,
  type ReplicaId,
  type RequestId
} from '../../../../dynamo/core/identifiers.ts'
import { isRetryId } from '../../../../dynamo/core/request-names.ts'
import { writeOf } from '../../../../dynamo/core/versions/order.ts'
import type { WholeRecord } from '../../../../dynamo/core/versions/record.ts'

/** The members of the cluster, which can be looked up by their replica ids. */
export interface Writers {
  ofReplica(replica: ReplicaId): unknown
}

/**
 * True if the first 24 digits of `id` can stand for the whole. Callers of 0.1.0 had to keep those
 * unique. But some ids show that they are not: one that ends in a counter, and one that a peer has
 * chosen, which begins with that member's replica id. Such a call counts as new, since losing a
 * write is worse than making it twice.
 */
function mayBeUnfolded(id: RequestId, members: Writers): boolean {
  const endsInCounter = id.startsWith('00', 24) && !id.endsWith('00000000')
  return !endsInCounter && !isRetryId(id) && members.ofReplica(writerOf(id)) === undefined
}

/**
 * A stored id is 24 digits and then the checksum of the written value, which is all zeros for a
 * delete. This is true if the record has a write with the first 24 digits of `id` and such a
 * checksum.
 */
const hasIdWithZeros = (record: WholeRecord, id: RequestId): boolean =>
  writeOf(record, requestOf(id, undefined)) !== undefined

/** True if `record` has a delete that 0.1.0 has stored for the caller's `id`. */
export function hasUnfoldedDelete(record: WholeRecord, id: RequestId, members: Writers): boolean {
  return mayBeUnfolded(id, members) && hasIdWithZeros(record, id)
}

/**
 * True if a write in `record` that has the first 24 digits of `id` is an update that 0.1.0 has
 * stored for that id. A stored id that ends in zeros does not count. It may be the whole id of
 * another call with the same first digits, since the checksum of an empty value is all zeros too.
 */
export function acceptsUnfoldedUpdate(
  record: WholeRecord,
  id: RequestId,
  members: Writers
): boolean {
  return mayBeUnfolded(id, members) && !hasIdWithZeros(record, id)
}
