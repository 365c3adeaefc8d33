/**
 * Under which replica id a run of a peer numbers its writes.
 *
 * Others may know a write that this storage has not: a coordinator tells them while its own disk still writes, and may crash. Or the storage is an older state
 * of itself, restored from a backup, set back by a snapshot of a virtual machine, or copied. New writes would be numbered the same, and one of the two would
 * vanish without a trace. So each run numbers its writes under an id of its own, with one exception: a run that ends in good order leaves its id for the next one, as its very last row. The next run takes it if it is the row of the
 * run right before, and only minutes old. After a crash, or a long time, there is a new id, which costs each key that is then written here one
 * more entry in its version vector.
 *
 * Not covered: a copy of a storage that was taken after a good end, and put back within those minutes. That is noticed only when the peer meets
 * somebody who knows its later run (`membership.ts`).
 */
import { toHex } from '../../core/bytes.ts'
import { identifierBytes, type ReplicaId } from '../../core/identifiers.ts'
import { mintingIdMsMax } from '../../core/limits.ts'
import { runOf, type MemberRecord } from '../../core/members/member-record.ts'
import type { Prng } from '../../core/prng.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { metaKey } from '../machine/storage-layout.ts'
import { hex, rowCodec, text, uint } from '../wire/fields.ts'

/** Meta row of the id that a run leaves for the next. */
export const mintingIdKey: Uint8Array = metaKey('minting-id')

/** The id that was left is taken up once. */
export const takeMintingId: BatchOperation = { type: 'delete', key: mintingIdKey }

/** A replica id that nobody has had. */
export function freshReplicaId(random: Prng): ReplicaId {
  return toHex(Uint8Array.from({ length: 8 }, () => random.below(256))) as ReplicaId
}

/** The id, the name of the run that left it (`runOf`), and when. */
const leftRow = rowCodec('a minting id', { id: hex<ReplicaId>(1, identifierBytes.replica), run: text(2, 64), wallMs: uint(3) })

/** A run, by the id that it numbers its writes under and what it said of itself. */
export interface MintingRun {
  readonly mintingId: ReplicaId
  readonly member: MemberRecord | undefined
}

/** The last row that a run of a peer writes when it ends in good order, after everything else. */
export function leaveMintingId({ mintingId, member }: MintingRun, wallMs: number): BatchOperation {
  return {
    type: 'put',
    key: mintingIdKey,
    value: leftRow.encode({ id: mintingId, run: member === undefined ? '' : runOf(member), wallMs })
  }
}

/** The id for a run that follows the one that said `last` of itself (if any): the id that it left, or else `fresh`. */
export function mintingIdOf(
  row: Uint8Array | undefined,
  last: Pick<MemberRecord, 'incarnation' | 'sequence'> | undefined,
  wallMs: number,
  fresh: ReplicaId
): ReplicaId {
  const left = leftRow.decode(row)
  if (left === undefined || last === undefined || left.run !== runOf(last)) return fresh
  const ageMs = wallMs - left.wallMs
  return ageMs >= 0 && ageMs <= mintingIdMsMax ? left.id : fresh
}
