/**
 * What the *outbox* (`outbox.ts`), a device's queue of its own writes, offers to its helper
 * classes. Each of those handles one phase of a write, such as its acknowledgement or its failure,
 * and picks the members that it needs as its own type `Steps`.
 *
 * An *entry* is one write in the outbox, and its *row* is its stored form. A *dependent* write,
 * such as an app's action, waits for all work before it. The *journal* logs the dependent writes
 * that were acknowledged, so that the device can send them again if the servers are restored from
 * an older backup.
 */
import type { Journal } from '../../extension/policy.ts'
import type { StoreError } from '../../../dynamo/core/errors.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { Caller, Callers } from './callers.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'
import type { EntryMaker } from './entry-maker.ts'
import type { Waiting } from './entry-state.ts'
import type { Invariants } from './invariants.ts'
import type { OutboxRows } from './outbox-rows.ts'
import type { Sender } from './sender.ts'
import type { DeduplicationTable } from './taken-calls.ts'
import type { DependentWrites } from './dependent-writes.ts'

export interface OutboxSteps {
  /** True for a peer that takes its user's writes while it reaches nobody. */
  readonly isDevice: boolean
  readonly entries: Entries
  readonly maker: EntryMaker
  readonly rows: OutboxRows
  readonly callers: Callers
  readonly sender: Sender
  readonly dependents: DependentWrites
  readonly journal: Journal | undefined
  /** True while the device checks whether a restore of the servers has lost this write. */
  mayBeLost(entry: OutboxEntry): boolean
  /**
   * Remembers which write calls were executed. When another tab becomes the leader, each tab
   * repeats its unanswered calls, and those must not write twice.
   */
  readonly deduplication: DeduplicationTable
  readonly invariants: Invariants
  /**
   * True once the peer has begun to stop. Its page may be closing, so a caller might never learn
   * that a write has failed.
   */
  isEnding(): boolean
  /** Why the outbox takes no more writes; `undefined` while it runs. */
  stopReason(): StoreError | undefined
  /** @throws `ERR_OUTBOX_FULL` unless one more write of this size fits */
  mustHaveCapacity(bytes: number, replaced?: readonly OutboxEntry[], writes?: number): void
  /** True if the new entry would become a sibling of too many unsent writes of its key. */
  hasTooManySiblings(entry: OutboxEntry): boolean
  /** Adds a new entry, in place of those that it is coalesced with. */
  enter(entry: OutboxEntry, state: Waiting, replaced: readonly OutboxEntry[]): void
  /**
   * The outbox keeps entries for a while after it has delivered them. This drops the oldest of
   * those if they exceed the limit on their number or their bytes.
   */
  forgetOldest(): void
  /** Calls `Outbox.onChange`. */
  notifyChange(): void
  /** Updates the local view after the entry has changed. */
  show(entry: OutboxEntry): void
  /** Updates the entry's row and the local view. */
  storeAndShow(entry: OutboxEntry): void
  remove(entry: OutboxEntry): void
  /** Replaces `earlier` by `later`, a write of the same key whose context covers `earlier`. */
  replace(earlier: OutboxEntry, later: OutboxEntry): void
  /** Tells the local view that the owners have the write in this record. */
  confirm(key: Uint8Array, record: () => WholeRecord): void
  /** The outcome for a caller whose write is on this device's disk. */
  storedHere(caller: Pick<Caller, 'entry' | 'request' | 'options'>): PutOutcome
}
