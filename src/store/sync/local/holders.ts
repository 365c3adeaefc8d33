/**
 * The interface that answers "which peers have this device's writes?" for `sync()`, `sent()`,
 * `durable`, `group()`, `export()` and `forget()`. A *holder* is a peer that has a copy of a write.
 *
 * While a write is in the *outbox*, the device's queue of unsent writes, the outbox knows the
 * answer. But a *delivered* write, one that the outbox is done with, is not always safe. Say that
 * Ada's device has a full replica, and so acknowledges her writes itself. A write is then delivered
 * as soon as it is on her own disk, and `forget()` must still know whether anybody else has it.
 *
 * `group-holders.ts` implements the interface for a full replica, and `ring-holders.ts` for any
 * other peer. `unsent.ts` chooses between them.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { SyncState } from '../../api/sync.ts'

/** Selects keys by their names (`toMapKey`). */
export type KeyScope = (name: string) => boolean

export interface Holders {
  /** True if another member has every delivered write. */
  readonly areAllShared: boolean
  /** True if a server has every delivered write. */
  readonly areAllOnServer: boolean
  /** True if `sent()` waits for a server, and false if any member or mailbox will do. */
  readonly awaitsServer: boolean
  /** Changes while a full replica hands its copies to other members. */
  readonly handedBytes: number
  /**
   * True if some delivered write may be on this device alone, which only a full replica allows. If
   * the device's storage is lost now, that write is lost too.
   */
  readonly hasSelfAcknowledged: boolean
  /**
   * Asked about a write that was acknowledged, but by no server. True if the outbox must keep it
   * until a server has it. `coordinator` is the peer that coordinated the write. A full replica
   * answers false if that was itself, because the write then stays in its own replica.
   */
  needsOutbox(coordinator: PeerId | undefined): boolean
  /** The `sync()` state of these keys' delivered writes. Only for a cluster that has a server. */
  stateOf(scope: KeyScope): SyncState
  /** Lists the keys that are known to be on no server, each with its `sync()` state. */
  laggingKeys(scope: KeyScope): Iterable<readonly [Uint8Array, SyncState]>
  /**
   * Returns a function for `sent()` to poll. The function returns true once a server has every
   * write that was delivered before this call, or without a server another member or a mailbox.
   * `exceptedName` names a key whose writes the caller does not wait for.
   */
  checkOfSent(exceptedName: string | undefined): () => boolean
  /** True for a copy in the replica that a backup must not lose, however old the backup gets. */
  mayBeOnlyHere(key: Uint8Array): boolean
  /**
   * Counts the keys that might be lost with this storage, except those named in `counted`. The
   * copies of `doomed` peers are about to be deleted, and make nothing safe.
   */
  keysAtRisk(counted: ReadonlySet<string>, doomed: readonly PeerId[]): number
  /**
   * Called before the peer leaves the ring for a `forget()`. That `forget()` may still be refused,
   * and the user then goes on working. So a full replica keeps the copies that it hands over.
   */
  beforeLeaving?(): void
}
