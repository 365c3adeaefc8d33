/**
 * Ada moves an entry while Ben edits it offline, and his edit revives it at the old key. A *repair*
 * is a background write that *forwards* such an edit to the entry's new key, or deletes the
 * leftover copy (`README.md`).
 *
 * This file has what the repairs of data types and of codecs share: the keys that were read, the
 * write that is planned, and the rule on whose edits a device may forward.
 */
import type { EntryPath } from '../../../dynamo/core/move-traces.ts'
import { parseDot } from '../../../dynamo/core/versions/dot.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { collectionOf } from '../../crdt/moves.ts'
import type { BatchDependencies } from './batch.ts'
import type { Format } from './formats.ts'

/** A key at which the entry may be, as its owners have it. */
export interface Site<Options> {
  readonly path: EntryPath
  readonly list: string
  /** The options with which this tab has opened the list. */
  readonly options: Options
  readonly siblings: readonly SiblingInfo[]
  /** The list's format, with its encryption and its check. */
  readonly format: Format<unknown>
  readonly mayWrite: boolean
}

/** A planned write. It is made only while its key still has all the siblings that it `replaces`. */
export interface RepairWrite {
  readonly site: Site<object>
  readonly replaces: readonly SiblingInfo[]
  /** `undefined` deletes. */
  readonly value?: Uint8Array
  readonly expiresAtMs?: number
  /** Only for a delete: where the entry is now. The delete leaves the traces of a move. */
  readonly movesTo?: EntryPath
  /**
   * True if the write must not supersede a move's tombstone at this key. The entry here may itself
   * have missed a move, and readers find that out by the tombstone.
   */
  readonly keepsMoveTombstone?: boolean
}

/** The writes of one batch. If one of them is out of date, none after it is made. */
export type Repair = readonly RepairWrite[]

/**
 * True if this device may forward the edit in `sibling`. A cluster without `authorities` has no
 * access rules, so anybody may. Under access rules, a repair is judged by the rights of the device
 * that makes it, and that device must not lend them to another writer. Otherwise Ben could change
 * an approved expense: he edits it at its old key, and waits for an admin's device to forward that.
 */
export function mayForward(
  { engineLink }: Pick<BatchDependencies, 'engineLink'>,
  sibling: SiblingInfo,
  from: Site<object>,
  to: Site<object>
): boolean {
  if (engineLink.options.authorities.length === 0) return true
  const isOwn = sibling.writerReplica === engineLink.replicaId
  // A client may forward its own edit, because the repair is judged by the same user's rights.
  if (isOwn && engineLink.status().ticket?.role === 'client') return true
  // Two more kinds of edits are forwarded, but only within one collection. The first is a server's
  // own write, which it may have made for one of its users. The second is anybody's edit that was
  // stored before the move: its dot has the same actor as the move's tombstone, and a lower
  // counter. The rules accepted that edit while the entry was still at its source, just like an
  // edit that the mover had seen.
  const edit = parseDot(sibling.dot)
  const wasStoredFirst = from.siblings.some(({ isMove, dot }) => {
    const { actor, counter } = parseDot(dot)
    return isMove && actor === edit.actor && counter > edit.counter
  })
  return (isOwn || wasStoredFirst) && collectionOf(from) === collectionOf(to)
}

/** An entry that cannot be read, or that a rule does not let this user change, stays as it is. */
export function unlessRefused<Result>(plan: () => Result): Result | undefined {
  try {
    return plan()
  } catch {
    return undefined
  }
}
