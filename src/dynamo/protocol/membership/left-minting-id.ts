/**
 * The row by which a run hands its minting id to the next one. `minting-id.ts` says when that is
 * safe.
 */
import type { ReplicaId } from '../../core/identifiers.ts'
import { mintingIdMsMax } from '../../core/limits.ts'
import { runOf, type MemberRecord } from '../../core/members/member-record.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { mintingIdKey, leftRow } from './minting-id.ts'

export interface MintingRun {
  readonly mintingId: ReplicaId
  readonly member: MemberRecord | undefined
}

/** The row that saves the id at a clean stop. It must be the run's last write. */
export function leaveMintingId(
  { mintingId, member }: MintingRun,
  startedWallMs: number
): BatchOperation {
  return {
    type: 'put',
    key: mintingIdKey,
    value: leftRow.encode({
      id: mintingId,
      run: member === undefined ? '' : runOf(member),
      wallMs: startedWallMs
    })
  }
}

/** The saved id, if it is recent and from the run that published `last`. Otherwise `fresh`. */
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
