/** The events of a peer. */
import type { ErrorCode, WriteOutcome } from '../../core/errors.ts'
import type { ConnectionInfo } from '../../ports/network.ts'
import type { MoveProgress } from '../../protocol/machine/move-progress.ts'
import type { BackupProgress } from './device.ts'
import type { MemberInfo } from './members.ts'
import type { MisconductReport, RingInfo, JoinRefusal } from './status.ts'

/** Events by name; each is a `CustomEvent` whose `detail` has the type given here. */
export interface PeerEvents {
  'member:joining': MemberInfo
  'member:up': MemberInfo
  'member:leaving': MemberInfo
  'member:left': MemberInfo
  'member:evicted': MemberInfo
  'member:suspect': MemberInfo
  'member:reachable': MemberInfo
  /** Follows each of the `member:` events above. */
  'members:changed': MemberInfo
  /** A peer was locked out. Clients hear only of members. */
  'peer:revoked': { readonly peer: string }
  /** The `ticket` function gave no ticket. It is tried again, and writes stay on this device once the last ticket has expired. */
  'ticket:failed': { readonly message: string }
  /**
   * Views were exchanged with another member for the first time since the start: `members()` and `ring()` now include that member's view.
   */
  'members:known': { readonly members: number }
  'ring:changed': RingInfo
  /** Progress of the moves after a ring change. Emitted at most a few times a second, and once at the end. */
  'moves:progress': MoveProgress
  /** This peer's own copy of a key changed, or was dropped. To follow a key wherever it is stored, use `watch`. */
  'key:changed': { readonly key: Uint8Array }
  'hint:stored': { readonly target: string; readonly key: Uint8Array }
  'hint:delivered': { readonly target: string; readonly key: Uint8Array }
  'repair:sent': { readonly target: string; readonly key: Uint8Array }
  /** Anti-entropy found copies that are missing or different at another owner of a partition. They are sent to that owner. */
  'difference:found': { readonly peer: string; readonly partition: number; readonly copies: number }
  'connection:opened': ConnectionInfo
  'connection:closed': { readonly peer: string }
  /** An outbound handshake was refused, by either side: see `refusal` in {@link PeerStatus}. */
  'join:refused': JoinRefusal
  /** An inbound handshake was refused by either side, hit a limit, or timed out. */
  'peer:refused': { readonly peer: string | undefined; readonly code: string; readonly message: string }
  /** A member lied or flooded this peer. Emitted for the 1st, 10th, 100th case and so on; `status().misconduct` has the counts. */
  'peer:misconduct': MisconductReport
  'storage:full': { readonly message: string }
  'storage:corrupt': { readonly message: string }
  /**
   * The storage was deleted, unmounted or closed from under the peer, or site data was cleared. Nothing is served until `storage:reopened`.
   */
  'storage:lost': { readonly code: ErrorCode; readonly message: string }
  /** The storage is open again. If it was empty, it has a new `replicaId` and the other owners refill it. */
  'storage:reopened': { readonly replicaId: string }
  /** The browser has answered whether it will keep the data. It is asked after the first write; see `status().storage.persistent`. */
  'storage:persistence': { readonly persistent: boolean }
  /** `forget` has deleted this device's data, or a tab that was away finds it gone. The peer stops; every tab should sign out. */
  'storage:forgotten': { readonly location: string }
  /** Progress of `export` or `import`, after each block. */
  'backup:progress': BackupProgress
  'network:cut': { readonly cut: boolean }
  error: { readonly code: ErrorCode; readonly message: string; readonly outcome: WriteOutcome }
}
