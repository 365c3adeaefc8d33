/**
 * The interface by which a command of the command line reads and writes the cluster. There are two
 * implementations, which look the same to the command. One asks a peer that runs on this machine,
 * through its *control socket*, a local socket that belongs to its data folder. The other starts a
 * peer of its own, which stores nothing, and joins the cluster over the network.
 */
import type { ExpireTicketsResult, RevokeResult } from '../../entry/public.ts'
import type {
  ItemRange,
  KeyRange,
  LeaveProgress,
  ServerStatus
} from '../../platforms/nodejs/control/controlled-peer.ts'
import type { ChangesOptions } from '../../store/api/changes.ts'
import type {
  DeleteOptions,
  DeleteResult,
  GetOptions,
  GetResult,
  PutOptions,
  PutResult
} from '../../store/api/requests.ts'
import type { KeyInfo, KeyPlacement, RingInfo } from '../../store/api/status.ts'
import type { ImportOptions, ImportResult } from '../../entry/public.ts'
import type {
  ChangePlan,
  EvictOptions,
  EvictResult,
  MemberInfo,
  MembershipChange
} from '../../store/api/members.ts'
import type { ChangesPage, RangePage } from '../../platforms/nodejs/control/list-pages.ts'
import type { Durable, KeysPage, KeyWrite } from '../../platforms/nodejs/control/many-keys.ts'
import type { RingTools } from '../../platforms/nodejs/control/ring-tools.ts'
import type { BackupAccess } from '../../platforms/nodejs/backup/server-backup.ts'

/** A peer from a command's point of view; see the methods of the same names in `Peer`. */
export interface Access extends RingTools {
  get(key: Uint8Array, options: GetOptions): Promise<GetResult>
  put(
    key: Uint8Array,
    context: Uint8Array | undefined,
    value: Uint8Array,
    options: PutOptions
  ): Promise<PutResult>
  delete(
    key: Uint8Array,
    context: Uint8Array | undefined,
    options: DeleteOptions
  ): Promise<DeleteResult>
  getMany(keys: readonly Uint8Array[], options: GetOptions): AsyncIterable<KeysPage>
  putMany(writes: readonly KeyWrite[], options: GetOptions): Promise<Durable>
  keys(range: KeyRange): AsyncIterable<KeyInfo>
  range(list: Uint8Array, range: ItemRange): AsyncIterable<RangePage>
  changes(list: Uint8Array, options: ChangesOptions): AsyncIterable<ChangesPage>
  members(): Promise<readonly MemberInfo[]>
  ring(): Promise<RingInfo>
  place(key: Uint8Array): Promise<KeyPlacement>
  status(): Promise<ServerStatus>
  planChange(change: MembershipChange): Promise<ChangePlan>
  evict(peer: string, options: EvictOptions): Promise<EvictResult>
  revoke(peer: string, signal: AbortSignal): Promise<RevokeResult>
  expireTickets(peer: string, signal: AbortSignal): Promise<ExpireTicketsResult>
  close(): Promise<void>
}

/** A peer on this machine. Only a local peer can be told to leave. */
export interface LocalAccess extends Access {
  /**
   * Makes the peer upload all that is due to its continuous backup, and returns what a command
   * needs to read that backup. `damaged` names objects of the backup that a check has found
   * damaged, and makes the peer send a new snapshot. Returns `undefined` for a peer without a
   * continuous backup.
   */
  backup(damaged?: readonly string[]): Promise<BackupAccess | undefined>
  export(): AsyncIterable<Uint8Array>
  import(backup: AsyncIterable<Uint8Array>, stale: ImportOptions['stale']): Promise<ImportResult>
  /**
   * Makes the peer's process block its event loop for that long, so that a backup can copy an app's
   * SQLite file while nothing writes to it. Resolves when the blocking begins.
   */
  holdStill(forMs: number): Promise<void>
  /** Resolves when the peer has left. The signal aborts the wait, but the peer keeps leaving. */
  leave(onProgress: (progress: LeaveProgress) => void, signal: AbortSignal): Promise<void>
}
