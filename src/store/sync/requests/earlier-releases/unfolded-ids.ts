/**
 * Finds the request ids that release 0.1.0 has stored in a record.
 *
 * A caller's id has 32 hexadecimal digits. A stored id has 32 too: 24 that name the request, and
 * then 8 with the checksum of the written value. That checksum is all zeros for a delete, and for
 * an empty value. Today the caller's last 8 digits are *folded* into the first 24 by XOR
 * (`dynamo/core/request-names.ts`). Release 0.1.0 cut them off, and stored the first 24 *unfolded*.
 *
 * No migration can convert such an id, because its last digits are lost. So when a caller gives an
 * id, `mayBeUnfolded` decides whether its first 24 digits are looked for as well. Say that a job
 * has counted a payment under 0.1.0, the server is upgraded, and the job runs again with the same
 * id. The payment must not count twice.
 */
import {
  requestOf,
  writerOf,
  type ReplicaId,
  type RequestId
} from '../../../../dynamo/core/identifiers.ts'
import { isRetryId } from '../../../../dynamo/core/stored-request.ts'
import { writeOf } from '../../../../dynamo/core/versions/order.ts'
import type { WholeRecord } from '../../../../dynamo/core/versions/record.ts'

/** The members of the cluster, which can be looked up by their replica ids. */
export interface Writers {
  ofReplica(replica: ReplicaId): unknown
}

/**
 * True if a stored write with the first 24 digits of `id` may be taken for an earlier attempt of
 * this call. Callers of 0.1.0 had to keep those digits unique, so as a rule it may. There are three
 * exceptions:
 *
 * - The last 8 digits begin with `00`, so they are a small number, such as a counter's `0000002a`.
 *   The caller's other ids then probably have the same first 24 digits. Eight zeros are not taken
 *   for a counter: cutting them off has lost nothing.
 * - The id is a *retry id*, which the library hands out for repeating a write. Folding leaves such
 *   an id as it is, so it needs no second search.
 * - The id begins with a member's replica id. A peer has then chosen the first 24 digits for a
 *   write of its own, so they are not unique to this call.
 *
 * In doubt a call counts as new, since losing a write is worse than making it twice.
 */
function mayBeUnfolded(id: RequestId, members: Writers): boolean {
  const endsInCounter = id.startsWith('00', 24) && !id.endsWith('00000000')
  return !endsInCounter && !isRetryId(id) && members.ofReplica(writerOf(id)) === undefined
}

/** True if the record has a write whose id is the first 24 digits of `id`, and eight zeros. */
const hasIdWithZeros = (record: WholeRecord, id: RequestId): boolean =>
  writeOf(record, requestOf(id, undefined)) !== undefined

/**
 * True if `record` has a delete that 0.1.0 has stored for the caller's `id`. The stored id of a
 * delete always ends in zeros, so that is the id to look for.
 */
export function hasUnfoldedDelete(record: WholeRecord, id: RequestId, members: Writers): boolean {
  return mayBeUnfolded(id, members) && hasIdWithZeros(record, id)
}

/**
 * True if an update with this `id` may take a write in `record` with the same first 24 digits for
 * its own earlier attempt under 0.1.0. The caller then looks for that write, and may find none.
 *
 * It may not if that write's id ends in zeros, because such a write need not be from 0.1.0. Say
 * that another call has given the same 24 digits and eight zeros as its whole id, and has written
 * an empty value. That id ends in its value's checksum already, so even today it is stored
 * unfolded.
 */
export function acceptsUnfoldedUpdate(
  record: WholeRecord,
  id: RequestId,
  members: Writers
): boolean {
  return mayBeUnfolded(id, members) && !hasIdWithZeros(record, id)
}
