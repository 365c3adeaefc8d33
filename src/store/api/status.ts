/** What a peer tells about itself, its storage and its connections. */
import type { MailboxStatus } from './mailbox.ts'
import type { ErrorCode } from '../../dynamo/core/errors.ts'
import type { ConnectionInfo, Obstacle, RelayStatus } from '../../dynamo/ports/network.ts'
import type { StorageStatus } from '../../dynamo/ports/storage.ts'
import type { MoveProgress } from '../../dynamo/protocol/machine/move-progress.ts'
import type { TicketInfo } from './access.ts'
import type { Misconduct } from '../../dynamo/protocol/machine/misconduct.ts'

export interface RingInfo {
  /** 64-bit digest of the ring, 16 hexadecimal digits: equal on peers with the same view. */
  readonly digest: string
  readonly partitions: number
  readonly replicas: number
  /** Owners by partition, by peer id. */
  readonly owners: readonly (readonly string[])[]
  /** Plain sentences about what the ring cannot do, e.g. too few zones. */
  readonly warnings: readonly string[]
}

/** Where a key lives. */
export interface KeyPlacement {
  readonly key: Uint8Array
  /** MD5 of the key, 32 hexadecimal digits. */
  readonly position: string
  readonly partition: number
  readonly owners: readonly string[]
  /** Owners first, then the fallbacks. */
  readonly preferenceList: readonly string[]
}

/** A row of {@link Peer.keys}: a key that this peer stores. */
export interface KeyInfo {
  readonly key: Uint8Array
  /** The key as text when it is valid UTF-8. */
  readonly text: string | undefined
  readonly siblings: number
  readonly bytes: number
  /** True when this peer is an owner of it. */
  readonly owned: boolean
  /** True when every sibling is a delete. On a device, an expired value counts as one. */
  readonly deleted: boolean
  /** Hash of the stored record, 16 hexadecimal digits: equal on peers whose copies agree. */
  readonly hash: string
}

export interface HintInfo {
  readonly target: string
  readonly count: number
  readonly bytes: number
}

/** Why this peer is not let in. */
export interface JoinRefusal {
  /** The peer that refused. */
  readonly peer: string | undefined
  /**
   * `ERR_NOT_ADMITTED` where the secrets differ or one of the two has none, and `ERR_REVOKED` if
   * this peer was revoked.
   */
  readonly code: ErrorCode
  /** What differs, and what to do. */
  readonly message: string
}

export interface PeerStatus {
  /** This peer's ticket. Only a cluster with an authority has tickets. */
  readonly ticket?: TicketInfo | undefined
  /** This peer's id, which follows from its key pair. */
  readonly peerId: string
  /** The id of this peer's storage. It changes when the storage was emptied or rolled back. */
  readonly replicaId: string
  /** Name of the cluster. */
  readonly cluster: string
  /**
   * The `cluster` of the group's first invite. It is set only if this peer uses a later link, or a
   * read-only one.
   */
  readonly firstCluster?: string
  /**
   * Where the peer is in its life. A peer that `createPeer` has returned is past `starting`. A
   * server is also `joining` while copies move for its new weight or zone.
   *
   * A peer is `isolated` while it reaches no other member, although it knows some or has an address
   * to join by. It is `storage-lost` while its storage is gone, and serves nothing until the
   * storage can be opened again.
   */
  readonly state:
    | 'starting'
    | 'joining'
    | 'up'
    | 'isolated'
    | 'leaving'
    | 'left'
    | 'storage-lost'
    | 'stopped'
  /**
   * Why other peers refuse this one, for example because the secret was rotated while it was away.
   * `undefined` once a peer admits it.
   */
  readonly refusal: JoinRefusal | undefined
  /** Where tabs share a peer: whether this one runs it. A follower's status may be a second old. */
  readonly tab?: 'leader' | 'follower'
  /** Where other peers reach this one. They can pass these as `join`. */
  readonly addresses: readonly string[]
  /** The peers that are connected now, and by which transport. */
  readonly connections: readonly ConnectionInfo[]
  /** For every other member: how it is reached, and if not directly, why. */
  readonly links: readonly Link[]
  /** While no peer is connected: why the addresses of `join` lead to none. */
  readonly joinFailures: readonly JoinFailure[]
  /** With the option `relays`: whether each relay is connected, and if not, why. */
  readonly relays?: readonly RelayStatus[]
  /** With the option `mailbox`: the state of the mailbox at each relay. */
  readonly mailboxes?: readonly MailboxStatus[]
  /**
   * The mailboxes at the relays that an app has dropped from the option `relays` of `openGroups`.
   * They are only read, so `'synced'` means that this device has their entries.
   */
  readonly droppedMailboxes?: readonly MailboxStatus[]
  /** Where the data is, and how many bytes it takes. */
  readonly storage: StorageStatus
  /**
   * Keys stored. An estimate until the count after a start finishes, which takes seconds for a
   * million keys.
   */
  readonly keys: number
  /**
   * For each owner that this peer owes copies to: how many, and their bytes. A device's unsent
   * writes count too.
   */
  readonly hints: readonly HintInfo[]
  /** The `digest` of `ring()`, which is equal on peers with the same view. */
  readonly ringDigest: string
  /**
   * What the ring cannot do with its members, in plain sentences: too few members, durable ones or
   * zones. It also warns from 80 % of `keysMax` on.
   */
  readonly warnings: readonly string[]
  /**
   * A stable code for each of the `warnings`, in their order: `WARN_FEW_MEMBERS`, `WARN_FEW_DURABLE`,
   * `WARN_ZONES` or `WARN_MANY_KEYS`. `dynamesh status` adds `WARN_TWO_SERVERS` and `WARN_DISK_FULL`.
   */
  readonly warningCodes: readonly string[]
  /** How many members this peer knows, itself included. */
  readonly members: number
  /** Progress of the last ring change at this peer. */
  readonly moves: MoveProgress
  /**
   * Current rate limit for handoff, moves and repair. It drops while requests wait for this peer's
   * disk.
   */
  readonly backgroundRecordsPerSecond: number
  /** True while `cutNetwork` has cut the network. */
  readonly networkCut: boolean
  /**
   * What other members have done against the protocol since this peer started, such as making false
   * claims or flooding it. There are at most 64 reports.
   */
  readonly misconduct: readonly MisconductReport[]
  /** True while this peer owns nothing yet; see `settleMs` and `weight`. */
  readonly settling: boolean
  /** How many calls are waiting an overload out. It is absent while none does. */
  readonly pausedCalls?: number
  /**
   * Set if the storage was empty at the start. It is `emptied` if the storage was emptied while the
   * peer ran, and otherwise `new`. So a browser that was emptied while it was closed looks new. The
   * other owners have refilled the storage once `state` is `up`.
   */
  readonly startedEmpty: 'new' | 'emptied' | undefined
}

/** How another member is reached. */
export interface Link {
  readonly peer: string
  /**
   * `relayed`: through one of your servers, or by TURN. `on-demand`: in a large cluster, dialled
   * when there is something to send.
   */
  readonly way: 'direct' | 'relayed' | 'on-demand' | 'none'
  /** Why it is not reached directly; `undefined` if it is, and until a first attempt has failed. */
  readonly obstacle: Obstacle | undefined
}

/** An address of the option `join` that leads to no peer at present. */
export interface JoinFailure extends Obstacle {
  readonly address: string
}

/** What this peer has seen a member do that the protocol rules out. Plain data. */
export interface MisconductReport extends Omit<Misconduct, 'key'> {
  /** The key of the first case, if it has one: as text, or else as `0x` and hexadecimal digits. */
  readonly key: string | undefined
}
