/**
 * The interfaces by which the app framework tells the store how to treat its special keys, such as
 * those of actions, whose meaning the store does not know (`README.md`). The platform supplies the
 * implementations (`app/policy/`), which are the same for all peers.
 *
 * The *outbox* is a device's queue of unsent writes. A *part* is other unsent work of the device,
 * such as its file uploads. The *reserve* is the space that a full disk keeps for urgent writes.
 */
import type { WholeRecord } from '../../dynamo/core/versions/record.ts'

/** The policy that the outbox of every peer asks. */
export interface OutboxPolicy {
  /**
   * True if the writes of this key are *dependent writes*, such as the "submit" of a report with a
   * photo. The outbox sends such a write only when its dependencies and all earlier writes have
   * reached the server. `name` is the key by `toMapKey`.
   */
  isDependent(name: string): boolean
  dependenciesOf(write: KeyValue): readonly Dependency[]
  /**
   * True if this dependent write may be sent ahead of earlier writes that a full server refuses.
   * Ada's edit may wait for space, but her removal of the member who fills the server must not.
   */
  mayOvertake(write: KeyValue): boolean
  /**
   * A dependent write's value is a queue of commands, each with a rising *position*. Returns that of
   * its last command, or 0 if it has none.
   */
  positionOf(write: KeyValue): number
  /**
   * Returns the value in which each command that has relied on one of these refused writes or
   * uploads is marked to fail, or `undefined` if that changes nothing.
   */
  afterRefusals(
    write: KeyValue,
    refused: readonly RefusedWork[],
    uploads: readonly RefusedUpload[]
  ): Uint8Array | undefined
  openJournal(environment: JournalEnvironment): Journal
}

/** A refused write. It was unsent when the commands between its two positions were made. */
export interface RefusedWork {
  readonly key: Uint8Array
  /** The position of the last command that was made before the write. */
  readonly madeAfter: number
  /** The position of the last command that was made before its refusal. */
  readonly refusedAfter: number
}

/**
 * What the files' part offers beyond a `DevicePart`. An upload's *position* is a number that rises
 * along the queue, and stays the same through reloads.
 */
export interface UploadQueue {
  /** The positions of the uploads that are unsent and not refused. */
  readonly pendingUploads: () => readonly number[]
  readonly refusedUploads: () => readonly RefusedUpload[]
}

export interface RefusedUpload {
  readonly position: number
  /** The group of the file, which is named like a list. */
  readonly group: string
}

export interface KeyValue {
  readonly key: Uint8Array
  /** `undefined` for a delete. */
  readonly value: Uint8Array | undefined
}

/** Work outside the outbox, such as an upload, which a part of the device does (`api/parts.ts`). */
export interface Dependency {
  /** Equal dependencies have the same id. */
  readonly id: string
  /** The kind of the part. */
  readonly kind: string
  /**
   * True if the work lives in the memory of single tabs, so that the outbox must ask every tab
   * whether it is done. Otherwise it is enough that one tab says so.
   */
  readonly isPerTab?: boolean
  /**
   * If this is set, the write waits until the part has reached this named milestone ({@link
   * Milestones}), and not until the part has sent its work.
   */
  readonly milestone?: string
  /** How long a connected device waits. @default for ever */
  readonly waitMsMax?: number
  /**
   * True if the part may itself wait for `peer.sent()`. That would be a deadlock: the call waits
   * for the dependent write, which waits for the part. So `peer.sent()` waits only a limited time
   * for such a write.
   */
  readonly mayAwaitWrites?: boolean
}

export interface Milestones {
  reached(milestone: string, signal: AbortSignal): Promise<void>
}

/**
 * A device's record of its dependent writes. If the servers are restored from a backup that lacks
 * their effects, it tells which of them to send again.
 */
export interface Journal {
  /** The owners have acknowledged this dependent write. */
  keep(write: KeyValue): void
  /**
   * The writes to send after a restore, or `undefined` if a read has failed. `restoredAtMs` is by
   * the servers' clock, and 0 if it is unknown.
   */
  lost(restoredAtMs: number, read: FreshRead): Promise<readonly KeyValue[] | undefined>
}

/** Gives a key as the device shows it after a fresh read, or `undefined` if the read has failed. */
export type FreshRead = (key: Uint8Array) => Promise<WholeRecord | undefined>

export interface JournalEnvironment {
  wallMs(): number
  mayRead(key: Uint8Array): boolean
  /** The local rows whose names begin with the prefix. Such rows are not replicated. */
  rows(prefix: string): AsyncIterable<{ readonly value: Uint8Array }>
  /** Writes local rows in one commit. A row without a value is deleted. */
  write(rows: readonly { readonly name: string; readonly value?: Uint8Array }[]): Promise<void>
}

/** The policy that a peer with replicas asks. A client's page does not load it. */
export interface ReplicaPolicy {
  /** The priority of a write on a full disk: how much of the reserve it may use, from 0 to 1. */
  reserveShareOf(write: ReplicaWrite): number
  /**
   * A replica that has reached its limit of keys (`keysMax`) refuses new ones. This is true for a
   * key that it takes even then, such as one that holds users' rights.
   */
  isSpareKey(key: Uint8Array): boolean
  /**
   * Says from which state of the backup a point-in-time restore takes this key: from the one that
   * the operator has `chosen`, from the `latest` one, or from a merge of `both`. For example, a
   * revoked login must come from the latest one, or the restore would revive it.
   */
  restorePointOf(key: Uint8Array): 'chosen' | 'latest' | 'both'
  beginImport<Entry extends ImportedEntry>(environment: ImportEnvironment): ImportFilter<Entry>
}

export interface ReplicaWrite {
  readonly key: Uint8Array
  readonly isDelete: boolean
  /**
   * The values of the key's siblings in this commit. A call has the cost of decoding the record.
   */
  values(): readonly Uint8Array[]
}

export interface ImportedEntry {
  readonly key: Uint8Array
  /** Where the exporting peer had the entry: in its replica, its cache (`kept`) or its outbox. */
  readonly kind: 'replica' | 'kept' | 'unsent'
}

/** Sees the entries of one import, and may drop some or defer them to the end. */
export interface ImportFilter<Entry> {
  /** Returns the entries to merge now. */
  before(entries: readonly Entry[]): Promise<readonly Entry[]>
  /**
   * Returns the entries that `before` has deferred. They are merged last, once the owners have
   * stored all other entries of the import.
   */
  takeDeferred(): readonly Entry[]
  /** The import has succeeded. */
  end(): Promise<void>
  /** A sentence for the error of an import that has failed halfway. */
  readonly advice: string | undefined
}

export interface ImportEnvironment {
  monotonicMs(): number
  /** The wall time by which values expire. */
  wallMs(): number
  read(key: string): Promise<{
    readonly texts: readonly (string | undefined)[]
    /** Writes a value that supersedes those which were read. */
    replace(text: string, expiresAt: number | undefined): Promise<unknown>
  }>
}
