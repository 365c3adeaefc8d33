/**
 * Saves the *minting id* at a clean stop, and reads it at the next start. It is the replica id
 * under which the peer's writes appear in vector clocks. Reusing it keeps those clocks short, and
 * `minting-id.ts` says when that is safe. A *run* lasts from a peer's start to its stop.
 */
import type { ReplicaId } from '../../core/identifiers.ts'
import { mintingIdMsMax } from '../../core/limits.ts'
import { runOf, type MemberRecord } from '../../core/members/member-record.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { mintingIdKey, mintingIdRow } from './minting-id.ts'

export interface MintingRun {
  readonly mintingId: ReplicaId
  readonly member: MemberRecord | undefined
}

/** The row that saves the id at a clean stop. It must be the run's last write. */
export function saveMintingId(
  { mintingId, member }: MintingRun,
  startedWallMs: number
): BatchOperation {
  return {
    type: 'put',
    key: mintingIdKey,
    value: mintingIdRow.encode({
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
  const saved = mintingIdRow.decode(row)
  if (saved === undefined || last === undefined || saved.run !== runOf(last)) return fresh
  const ageMs = wallMs - saved.wallMs
  return ageMs >= 0 && ageMs <= mintingIdMsMax ? saved.id : fresh
}
