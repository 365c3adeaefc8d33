/**
 * The interfaces by which an application validates writes and captures changes, at the peer that
 * coordinates a write. The protocol passes bytes and *grants*, the permissions in a client's
 * ticket, and does not interpret the values. A *step* is one synchronous call of the protocol.
 *
 * A *validator* may refuse a client's write. A *capture* sees each accepted write, for the app's
 * history or its hooks. It may add *companions*: further records that are stored in the same commit
 * as the write, such as its change event.
 */
import type { PeerId } from './identifiers.ts'
import type { Grant } from './members/grants.ts'
import type { NewWrite, Seen, StoredRecord, WholeRecord } from './versions/record.ts'

export interface CheckedWrite {
  readonly key: Uint8Array
  readonly client: PeerId
  /** The grants of the client's ticket. They allow a write of this key. */
  readonly grants: readonly Grant[]
  /**
   * The key's record before the write, and as it would be after. Writes that the client had not
   * seen are in both.
   */
  readonly before: WholeRecord
  readonly after: WholeRecord
  readonly written: NewWrite<Uint8Array>
  /** How long ago the client's device accepted the write. It is 0 while the caller still waits. */
  readonly ageMs: number
  /**
   * True if other owners may have writes that `before` lacks. A refusal is not final then: the
   * coordinator reads the key from a majority of the owners, and calls the validator again. If the
   * validator accepts the write, it is stored without such a read.
   */
  readonly mayLag: boolean
}

export interface Verdict {
  /** A `rejected` write is given up. A `deferred` one stays on its device, which tries again. */
  readonly status: 'rejected' | 'deferred'
  /** For the user who has made the write, in at most `reasonLengthMax` characters. */
  readonly reason: string
}

/**
 * A validator. It gives no verdict for a valid write. It runs within a step, and must not throw.
 */
export type Validator = (write: CheckedWrite) => Verdict | undefined

/** A write that is about to be stored. A member's write has no grants, unlike a client's. */
export interface AcceptedWrite extends Pick<CheckedWrite, 'key' | 'client' | 'written'> {
  readonly grants: readonly Grant[] | undefined
  /** On whose behalf a member writes, as that member states it. */
  readonly author: Uint8Array | undefined
  /** The record before and after the write. A large value is missing only if a read has failed. */
  readonly before: StoredRecord
  readonly after: StoredRecord
  readonly wallMs: number
  /** What its writer had seen. */
  readonly seen: Seen
  /**
   * Returns the value of an earlier write's companion with this key, if it is still cached and this
   * commit may overwrite it. A history uses that to extend one record through a burst of typing.
   */
  readonly rewritable: (key: Uint8Array) => Uint8Array | undefined
}

/**
 * A record that is stored in the same commit as a write, such as its change event or its history
 * record. It is written without a read of the disk. So its key must be new, or one for which
 * `AcceptedWrite.rewritable` has returned a value.
 */
export interface CompanionWrite {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly expiresAtMs: number
  /** Asks the row cache to keep the companion, so that the next write finds it `rewritable`. */
  readonly staysCached?: boolean
  /** Is called within a step, once the companion is durable here. */
  readonly onStored?: (() => void) | undefined
}

/**
 * Makes the companions of each accepted write. They are stored in the same commit as the write, so
 * that no crash separates them. Its functions run within a step, and must not throw.
 */
export interface WriteCapture {
  covers(key: Uint8Array): boolean
  companionsOf(write: AcceptedWrite): readonly CompanionWrite[]
  /**
   * Called when another coordinator has sent this peer a write, which may be a companion. The
   * capture advances its clock past that write, so that its own later records sort after it.
   */
  saw(key: Uint8Array, record?: StoredRecord): void
}

/** A change of a row that is no replica's record, and so stays on this peer. */
export type LocalRowWrite =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array }

/**
 * What a caller adds to the commit of her own put, if her own peer coordinates it. Its functions run
 * within a step, and must not throw.
 */
export interface PutCapture extends Partial<Pick<WriteCapture, 'companionsOf'>> {
  rowsOf?(write: AcceptedWrite): readonly LocalRowWrite[]
}

/**
 * The reason of a lock's refusal. A device knows it by its text, and does not rebase the write, since
 * that could copy a part of the erased entry into a new one with the same id.
 */
export const erasedReason = 'This entry has been erased.'

/** A write of a value, as the locks see it. */
export interface LockedWrite extends Pick<AcceptedWrite, 'key' | 'before' | 'seen'> {
  readonly value: Uint8Array
  /** True if it has waited in a device's outbox, so that no caller waits for its answer. */
  readonly isBacklog: boolean
}

/**
 * Refuses the writes that would bring back what the app has erased. Unlike a validator, it also
 * checks the writes of members. Its functions run within a step, and must not throw.
 */
export interface KeyLocks {
  covers(key: Uint8Array): boolean
  /** True if an erasure has deleted this key: an entry, its shared text or its history. */
  wasErased(key: Uint8Array): boolean
  verdictOn(write: LockedWrite): Verdict | undefined
}

/**
 * The validator, the capture and the locks of a peer. An application may set or replace them while it runs.
 */
export interface WriteCheck {
  validator: Validator | undefined
  capture?: WriteCapture | undefined
  locks?: KeyLocks | undefined
}
