/**
 * The peer behind a *control socket*, by which commands reach it (`server.ts`), and the types that
 * both ends of the calls share.
 */
import type { BackupStatus } from '../../../store/api/backup.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { RangeOptions } from '../../../store/api/requests.ts'
import type { PeerStatus } from '../../../store/api/status.ts'
import type { ServerBackup } from '../backup/server-backup.ts'
import type { BulkHints } from './many-keys.ts'
import type { RingTools } from './ring-tools.ts'

/** The calls that a peer must have to be served on the control socket. */
export type ControlledPeer = Pick<
  Peer,
  | 'get'
  | 'put'
  | 'delete'
  | 'keys'
  | 'range'
  | 'changes'
  | 'members'
  | 'ring'
  | 'place'
  | 'status'
  | 'planChange'
  | 'evict'
  | 'revoke'
  | 'expireTickets'
  | 'leave'
  | 'export'
  | 'import'
> &
  RingTools &
  BulkHints & { readonly backup?: ServerBackup | undefined }

export type ServerStatus = PeerStatus & { readonly backup?: BackupStatus }

/** Which keys to list. */
export interface KeyRange {
  readonly prefix?: Uint8Array
  readonly after?: Uint8Array
  readonly limit?: number
}

/** Which items of a list to read. Without a `limit`, all are read. */
export interface ItemRange extends RangeOptions {
  readonly from?: Uint8Array | undefined
  readonly to?: Uint8Array | undefined
}

/** Progress of a leaving peer. */
export type LeaveProgress = Pick<PeerStatus, 'moves' | 'keys'>
