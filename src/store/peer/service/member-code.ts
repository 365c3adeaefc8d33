/**
 * Gathers the code that only a member runs, and a client never does. A page fetches this code as a
 * separate script, so that a client does not download it. An ordinary import would undo that split.
 * So the other files of the store import only the type `MemberCode`, and get the code itself from
 * `loadMemberCode`.
 */
import type { ReplicaPolicy } from '../../extension/policy.ts'
import { MemberPeer } from '../../../dynamo/protocol/roles/member-peer.ts'
import { evict } from '../../engine/cluster/eviction.ts'
import { expireTickets, revoke } from '../../engine/cluster/revoking.ts'
import { importBackup } from '../../sync/device/import.ts'
import type { StartMailboxes } from '../../mailbox/member/mailboxes.ts'
import { memberRole } from '../../engine/driver/forwarding/member-role.ts'
import type { Platform } from '../../engine/runtime/platform.ts'
import { clearingIndexes } from '../../engine/driver/erasures.ts'
import { helloSeal } from '../../engine/driver/hello-seal.ts'
import { derivedRowsOf } from '../../engine/disk/derived-rows.ts'
import { ReplicaUpkeep } from './replica-upkeep.ts'
import { withReserve } from '../../engine/disk/reserve-use.ts'
import { mintingIdOf } from '../../../dynamo/protocol/membership/left-minting-id.ts'
import { replicaBackup } from '../../sync/device/replica-backup.ts'
import { storedCopies } from '../../engine/cluster/stored-copies.ts'
import { chunksFrom } from './backup-chunks.ts'
import { freeze } from './freeze.ts'
import { heldCall } from './held-call.ts'
import { relabel } from './relabel.ts'
import { resolveDuplicate } from './new-identity.ts'
import { adoptEpochs, ownEpochs } from './own-epochs.ts'
import { memberKind } from './member-kind.ts'
import { firstTransferred } from './first-transfer.ts'
import { readEvents, settleEvents } from './settle-events.ts'
import { mailboxRows } from './mailbox-rows.ts'

const code = {
  MemberPeer,
  memberRole,
  memberKind,
  firstTransferred,
  chunksFrom,
  storedCopies,
  replicaBackup,
  mintingIdOf,
  withReserve,
  clearingIndexes,
  ReplicaUpkeep,
  derivedRowsOf,
  helloSeal,
  importBackup,
  resolveDuplicate,
  freeze,
  mailboxRows,
  readEvents,
  settleEvents,
  ownEpochs,
  adoptEpochs,
  relabel,
  heldCall,
  evict,
  expireTickets,
  revoke
} as const

export type MemberCode = typeof code & {
  /** The rules that a replica asks about writes, such as which it takes on a full disk. */
  readonly policy: ReplicaPolicy
  /** A page loads it only for the option `mailbox`. */
  readonly startMailboxes?: StartMailboxes
}

export const memberCodeWith = (policy: ReplicaPolicy): MemberCode => ({ ...code, policy })

/** The platform that a peer needs to start, with the means to load this file's code. */
export interface PeerPlatform extends Platform {
  readonly loadMemberCode: () => Promise<MemberCode>
}
