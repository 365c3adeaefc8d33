/**
 * Saves the *minting id* at a clean stop, and reads it at the next start. The minting id is the
 * replica id under which the peer's writes appear in vector clocks. Each new id adds an entry to
 * the clocks of the keys that it writes, so reusing an id keeps them short. But a peer that reuses
 * an id with an outdated storage could give one dot to two writes. So only the id of a recent run
 * that has stopped cleanly is reused (`minting-id.ts`). A *run* lasts from a peer's start to its
 * stop.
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

/**
 * Chooses the minting id for a new run. `last` is the last member record that this peer has
 * published. It tells which run was the latest. Only a clean stop writes `row`, so if `row` names
 * that same run, the latest run has stopped cleanly. If that run also began recently, its saved id
 * is returned. Otherwise the result is the new id `fresh`.
 */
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
