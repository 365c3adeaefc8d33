/**
 * Decides whether a coordinator takes a client's *late edit*: one that has missed the move of its
 * entry (`dynamo/core/move-traces.ts`). Ben corrects an expense offline, while Ada moves it to
 * "approved". His write revives it at its source, until his device has forwarded the edit. If that
 * is impossible, the expense would count twice for ever. So such an edit is refused, and his device
 * keeps it in `peer.refused()`.
 */
import { decodeUtf8 } from '../../core/bytes/codec.ts'
import { grantsKey } from '../../core/members/grants.ts'
import {
  addressListOf,
  isMoveTombstone,
  keyAt,
  moveMissedBy,
  moveTombstone,
  placesIn
} from '../../core/move-traces.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import { unknownDot } from '../../core/versions/dot.ts'
import {
  maximalSiblings,
  mergeRecords,
  nothingSuperseded,
  type StoredRecord,
  type WholeRecord
} from '../../core/versions/record.ts'
import type { CheckedWrite, Validator, Verdict } from '../../core/write-check.ts'

export const lateEditVerdict: Verdict = {
  status: 'rejected',
  reason: 'This entry has been moved, and your change cannot follow it.'
}

/**
 * The kind of move that the write in `delta` has missed, if any. A move is `'closed'` if it took
 * the entry to other users or into another shape, and the coordinator then refuses every late edit.
 * Any other move is `'open'`, and {@link verdictAtDestination} decides. Cem's late edit may have
 * revived the entry already. Ben's write has still missed the move then, as long as the move's
 * tombstone is among the siblings.
 */
export function kindOfMissedMove(
  before: StoredRecord,
  delta: WholeRecord
): 'open' | 'closed' | undefined {
  const [written] = delta.siblings
  if (written === undefined || !before.siblings.some(isMoveTombstone)) return undefined
  const move = moveMissedBy(written, maximalSiblings(mergeRecords(before, delta)))
  if (move === undefined) return undefined
  // A tombstone has no payload, so a move stores its kind as the tombstone's `expiresAtMs`.
  return move.expiresAtMs === moveTombstone.closed ? 'closed' : 'open'
}

export interface LateEdit extends Pick<CheckedWrite, 'key' | 'client' | 'grants' | 'written'> {
  readonly validator: Validator | undefined
}

/** Reads a key from its owners. The record is `undefined` if they do not answer. */
type Read = (key: Uint8Array, done: (record: WholeRecord | undefined) => void) => void

/**
 * Follows the entry's forwarding address, and asks whether the writer may make this edit there.
 * `done` gets a refusal, or `undefined` to let the edit pass. It also passes if the answer cannot
 * be found out, because a duplicate entry does less harm than a wrongly refused edit.
 */
export function verdictAtDestination(
  edit: LateEdit,
  read: Read,
  done: (verdict: Verdict | undefined) => void
): void {
  const { grants, validator } = edit
  const [list, id] = partsOf(edit.key)?.map(decodeUtf8) ?? []
  const addressKey = list && id ? keyAt([addressListOf(list), id]) : undefined
  if (addressKey === undefined) return done(undefined)
  read(addressKey, address => {
    const key = address && destinationIn(address)
    if (key === undefined) return done(undefined)
    if (!grantsKey(grants, 'read', key) || !grantsKey(grants, 'write', key))
      return done(lateEditVerdict)
    if (validator === undefined) return done(undefined)
    read(key, moved => done(moved && verdictAsSibling(edit, key, moved)))
  })
}

function destinationIn(address: WholeRecord): Uint8Array | undefined {
  const [latest] = placesIn(
    maximalSiblings(address).map(({ value, wallTime }) => ({
      text: value && decodeUtf8(value),
      hybridTime: wallTime
    }))
  )
  return latest && keyAt(latest)
}

/**
 * Validates the edit as a concurrent write of the moved entry. Ben's role may let him edit an
 * expense only until it is approved, and Ada's move may have approved it.
 */
function verdictAsSibling(
  { client, grants, written: given, validator }: LateEdit,
  key: Uint8Array,
  before: WholeRecord
): Verdict | undefined {
  if (maximalSiblings(before).every(({ value }) => value === undefined)) return undefined
  // The edit's dot belongs to its own key, and may name another write at this one.
  const written = { ...given, dot: unknownDot, superseded: nothingSuperseded }
  const after = { ...before, siblings: [...before.siblings, written] }
  const write = { key, client, grants, before, after, written, ageMs: 0, mayLag: false }
  const verdict = validator?.(write)
  return verdict?.status === 'rejected' ? verdict : undefined
}
