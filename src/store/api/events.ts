/** The events of a peer. */
import type { ErrorCode, WriteOutcome } from '../../dynamo/core/errors.ts'
import type { ConnectionInfo } from '../../dynamo/ports/network.ts'
import type { MoveProgress } from '../../dynamo/protocol/machine/move-progress.ts'
import type { BackupProgress } from './device.ts'
import type { MemberInfo } from './members.ts'
import type { MisconductReport, RingInfo, JoinRefusal } from './status.ts'

/** Events by name; each is a `CustomEvent` whose `detail` has the type given here. */
export interface PeerEvents {
  /** A member has begun to join the ring. It is receiving the copies of its partitions. */
  'member:joining': MemberInfo
  /**
   * A member has joined, and holds the copies of its partitions. `detail.self` is true if it is
   * this peer.
   */
  'member:up': MemberInfo
  /** A member has begun to leave. It serves until it has handed off its copies. */
  'member:leaving': MemberInfo
  /** A member has handed off its copies, and has left the ring for good. */
  'member:left': MemberInfo
  /**
   * A member was taken out of the ring without a handoff, by an operator or after a long absence.
   */
  'member:evicted': MemberInfo
  /**
   * This peer cannot reach a member any more. The member keeps its place in the ring, and fallbacks
   * take its writes.
   */
  'member:suspect': MemberInfo
  /** A member that this peer could not reach answers now. */
  'member:reachable': MemberInfo
  /**
   * Is emitted after each of the `member:` events above, so that one listener hears of them all.
   */
  'members:changed': MemberInfo
  /** A peer was locked out. A client gets this event only if that peer is a member. */
  'peer:revoked': { readonly peer: string }
  /**
   * The `ticket` function gave no ticket. The peer calls the function again. If the last ticket
   * expires meanwhile, writes stay on this device.
   */
  'ticket:failed': { readonly message: string }
  /** The peer has a new ticket, as after a login or a change of grants. */
  'ticket:renewed': Readonly<Record<string, never>>
  /**
   * Views were exchanged with another member for the first time since the start: `members()` and
   * `ring()` now include that member's view.
   */
  'members:known': { readonly members: number }
  /** The ring has changed, because its members have. The detail is what `ring()` now returns. */
  'ring:changed': RingInfo
  /**
   * Progress of the moves after a ring change. Emitted at most a few times a second, and once at
   * the end.
   */
  'moves:progress': MoveProgress
  /**
   * This peer's own copy of a key changed or was dropped, or a write of the key waits in its outbox
   * or has left it. To follow a key wherever it is stored, use `watch`.
   */
  'key:changed': { readonly key: Uint8Array }
  /**
   * This peer has recorded that it owes its copy of `key` to the owner `target`, as when that owner
   * is away or this device has written offline.
   */
  'hint:stored': { readonly target: string; readonly key: Uint8Array }
  /**
   * The owner `target` has stored the copy of `key` that this peer owed it. For an offline write,
   * the owners have acknowledged it.
   */
  'hint:delivered': { readonly target: string; readonly key: Uint8Array }
  /**
   * A read found that the owner `target` has a stale copy of `key`, and this peer has sent it the
   * merged one.
   */
  'repair:sent': { readonly target: string; readonly key: Uint8Array }
  /**
   * Anti-entropy found copies that are missing or different at another owner of a partition. They
   * are sent to that owner.
   */
  'difference:found': { readonly peer: string; readonly partition: number; readonly copies: number }
  /** This peer is now connected to another peer, and each has admitted the other. */
  'connection:opened': ConnectionInfo
  /** This peer is no longer connected to `peer`. */
  'connection:closed': { readonly peer: string }
  /** An outbound handshake was refused, by either side: see `refusal` in {@link PeerStatus}. */
  'join:refused': JoinRefusal
  /** An inbound handshake was refused by either side, hit a limit, or timed out. */
  'peer:refused': {
    readonly peer: string | undefined
    readonly code: string
    readonly message: string
  }
  /**
   * A member lied or flooded this peer. Emitted for the 1st, 10th, 100th case and so on;
   * `status().misconduct` has the counts.
   */
  'peer:misconduct': MisconductReport
  /**
   * The owners have refused a write whose call had resolved. Reads on this device no longer show
   * the write, and `refused()` lists it under this `id`.
   */
  'write:refused': {
    readonly id: string
    readonly key: Uint8Array
    readonly code: ErrorCode
    readonly message: string
    readonly outcome: WriteOutcome
  }
  /**
   * The storage has refused a write for lack of space. Free some space on the disk. At
   * `storageBytesMax`, raise it or delete entries. A browser at its quota may refuse deletes too.
   */
  'storage:full': { readonly message: string }
  /**
   * This device has evicted its copies of a list to free space, so some items are missing offline.
   * The event comes for a list that the device had in full, or is watching. `keepOffline` prevents
   * the eviction. `list` is `undefined` if the list's name is bytes that are not valid text.
   */
  'list:dropped': { readonly list: string | undefined }
  /**
   * This tab has read an entry of a higher `version` than its collection has, so a newer app
   * exists. Offer a reload. It comes once for each collection and version.
   */
  'collection:newer': { readonly collection: string; readonly newerVersion: number }
  /**
   * A read has met a write that may be concurrent with a `moveEntry` from this id, such as a second
   * move. Collections with a codec listen to it, and repair the entry. An app need do nothing.
   * `dots` are those of the id's siblings.
   */
  'move:contested': { readonly list: string; readonly id: string; readonly dots: readonly string[] }
  /**
   * A stored row was found damaged, by a read or by a slow scrub that reads a million keys in a week.
   * It counts as lost, and the other owners refill it.
   */
  'storage:corrupt': { readonly message: string }
  /**
   * The storage was deleted, unmounted or closed from under the peer, or site data was cleared. A
   * peer notices that within about ten seconds. Nothing is served until `storage:reopened`. If
   * unsent writes were lost, the sync state is `'refused'` until the next write begins.
   */
  'storage:lost': { readonly code: ErrorCode; readonly message: string }
  /**
   * The storage is open again. If it was empty, it has a new `replicaId` and the other owners
   * refill it. A device whose storage was copied also reopens it, to take a new `peerId`.
   */
  'storage:reopened': { readonly replicaId: string }
  /**
   * The browser has answered whether it will keep the data. It is asked after the first write, or
   * once this device stores a group's data; see `status().storage.persistent`.
   */
  'storage:persistence': { readonly persistent: boolean }
  /**
   * `forget` has deleted this device's data, or a tab that was away finds it gone. The peer stops;
   * every tab should sign out.
   */
  'storage:forgotten': { readonly location: string }
  /** Progress of `export` or `import`, after each block. */
  'backup:progress': BackupProgress
  /** `cutNetwork` has cut or restored this peer's network. */
  'network:cut': { readonly cut: boolean }
  /**
   * Something failed that no call was waiting for, such as background work or one of your
   * listeners.
   */
  error: { readonly code: ErrorCode; readonly message: string; readonly outcome: WriteOutcome }
}
