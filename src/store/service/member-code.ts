/**
 * The code that a client never runs. A page fetches it as a script of its own, so the other files
 * of the store import only its type.
 */
import { MemberPeer } from '../../protocol/roles/member-peer.ts'
import { evict } from '../cluster/eviction.ts'
import { expireTickets, revoke } from '../cluster/revoking.ts'
import { importBackup } from '../device/import.ts'
import { memberRole } from '../engine/forwarding/member-role.ts'
import type { Platform } from '../runtime/platform.ts'
import { helloSeal } from '../engine/hello-seal.ts'
import { derivedRowsOf } from '../disk/derived-rows.ts'
import { ReplicaUpkeep } from './replica-upkeep.ts'
import { withReserve } from '../disk/reserve-use.ts'
import { isKeyOfRights } from '../../support/rights-keys.ts'
import { mintingIdOf } from '../../protocol/membership/left-minting-id.ts'
import { replicaBackup } from '../device/replica-backup.ts'
import { storedCopies } from '../cluster/stored-copies.ts'
import { chunksFrom } from './backup-chunks.ts'

export const memberCode = {
  MemberPeer,
  memberRole,
  chunksFrom,
  storedCopies,
  replicaBackup,
  mintingIdOf,
  isKeyOfRights,
  withReserve,
  ReplicaUpkeep,
  derivedRowsOf,
  helloSeal,
  importBackup,
  evict,
  expireTickets,
  revoke
} as const

export type MemberCode = typeof memberCode

/** What a peer is started on. */
export interface PeerPlatform extends Platform {
  readonly loadMemberCode: () => Promise<MemberCode>
}
