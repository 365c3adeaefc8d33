/**
 * What the repairs of a moved entry have in common (`README.md`): the keys that were read, the write
 * that is planned, and the rule on whose edits a device may forward.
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
  /** True if the key's entry may have missed a move itself, which its tombstone must go on saying. */
  readonly keepsMoveTombstone?: boolean
}

/** The writes of one batch. If one of them is out of date, none after it is made. */
export type Repair = readonly RepairWrite[]

/**
 * Under access rules, a write goes on only with the rights of its own writer. Otherwise Ben could
 * change an approved expense by editing it where it was, and waiting for an admin to look.
 */
export function mayForward(
  { engineLink }: Pick<BatchDependencies, 'engineLink'>,
  sibling: SiblingInfo,
  from: Site<object>,
  to: Site<object>
): boolean {
  if (engineLink.options.authorities.length === 0) return true
  const isOwn = sibling.writerReplica === engineLink.replicaId
  if (isOwn && engineLink.status().ticket?.role === 'client') return true
  // A server also writes for its users, so its own writes stay within their collection. So does an
  // edit that was stored before the move. It has passed the rules for the entry, like one that the
  // mover had seen.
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
