/**
 * Undoes one change of an entry, for `history.restore(line)`. A *line* is the verified history
 * record of that change. An add is undone by a delete, an edit by writing the earlier fields, and a
 * delete by writing the entry's stored CRDT state back.
 *
 * The hard part is that an undo must count once. Ada lowers a counter from 5 to 2, and she and Ben
 * both undo that while offline. Two ordinary updates would each add 3, and merge to 8. So both
 * undos count under the same *actor*, which is derived from the line's id, and a merge keeps one
 * count for each actor (`../../store/crdt/actors.ts`). Two undos of a delete need no such help:
 * they write the same state, and equal states merge into one.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { DotNode } from '../../store/api/data-types.ts'
import type { SignedLine } from '../api/history.ts'
import type { Writer } from '../../store/crdt/actors.ts'
import {
  ACTOR,
  childOf,
  COUNTER,
  COUNTER_NODE,
  decodeStoreText,
  leafOf,
  sumOf,
  withEachChild,
  type DotStore
} from '../../store/crdt/dot-store.ts'
import { edited } from '../../store/crdt/edit.ts'
import { isFieldOrKey } from '../../store/crdt/moves.ts'
import { validated } from '../../store/crdt/schema.ts'
import { mustKeepSources } from '../../store/crdt/upgrade-sources.ts'
import type { WriteCause } from '../../store/support/event-tag.ts'
import { fieldsOf } from '../../store/support/difference.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { hasFixedFields } from './line.ts'
import type { Reader } from './reader.ts'
import type { Change } from './record.ts'
import type { RecordedList } from './recorded-list.ts'

/** Makes a write with these options, and resolves when its record is stored too. */
export type RecordedWrite = <Options, Result>(
  options: Options,
  write: (tagged: Options) => Promise<Result>,
  cause?: Omit<WriteCause, 'at'>
) => Promise<Result>

/** Is thrown inside a write to cancel it, if the entry already is as it was before the change. */
class NothingToRestore extends Error {}

/** Resolves to false if there was nothing to undo. The undo leaves a history record of its own. */
export async function restore(
  reader: Reader,
  list: RecordedList,
  line: SignedLine,
  recorded: RecordedWrite
): Promise<boolean> {
  const { id, entry, type, fields } = Object(line) as Partial<SignedLine>
  if (typeof id !== 'string' || typeof entry !== 'string' || !Array.isArray(fields))
    throw new StoreError('ERR_OPTIONS', 'restore needs a line, as lines() or bin() has given it.')
  // A line does not name its list, so only its record shows that it is about this list's entry.
  // Otherwise the undo of "added milk" in the list `work` would delete the milk of `home`.
  const record = await reader.record(list, entry, id)
  if (record === undefined)
    throw cannotRestore('Its record has expired, was erased, or is of another list.')
  if (type === 'added' || type === 'restored')
    return (await recorded({}, options => list.plain.delete(entry, options))).existed
  if (type === 'moved') throw cannotRestore('It is a move. Take the entry back with moveEntry.')
  if (line.lacksValues === true) throw cannotRestore('Its record lacks the earlier value.')
  const deleted = type === 'deleted' ? record.body : undefined
  const restored = (present: DotStore | undefined, writer: Writer): DotStore =>
    deleted
      ? undeleted(deleted, present, list.nowMs)
      : withEarlierFields(list, line, present, writer)
  try {
    await recorded(
      { expiresAt: deleted?.expiresAt },
      options => list.writeStore(entry, restored, options),
      deleted && { isRestore: true }
    )
    return true
  } catch (error) {
    if (error instanceof NothingToRestore) return false
    throw error
  }
}

/**
 * Returns the CRDT state that the record of a delete has kept, unless the entry is back already.
 */
function undeleted(deleted: Change, present: DotStore | undefined, nowMs: number): DotStore {
  if (present !== undefined) throw new NothingToRestore()
  if (deleted.state === undefined) throw cannotRestore('Its record lacks the earlier value.')
  if ((deleted.expiresAt ?? Infinity) <= nowMs) throw cannotRestore('Its entry has expired.')
  return decodeStoreText(deleted.state)
}

/** Returns the entry's CRDT state after an edit that sets the line's fields to their old values. */
function withEarlierFields(
  { type, options }: RecordedList,
  { id, fields, before }: SignedLine,
  store: DotStore | undefined,
  writer: Writer
): DotStore {
  if (store === undefined)
    throw cannotRestore('Its entry is deleted or moved. Restore it from the bin, or move it back.')
  const present = type.read(store.root)
  // The change may have added a key to a map. `before` lacks that key, so it is removed here. A
  // value with fixed fields loses none.
  const isKept = (field: string): boolean => hasFixedFields(type) || !fields.includes(field)
  const kept = [...(fieldsOf(present) ?? [])].filter(([field]) => isKept(field))
  // If the value has no fields, as a text has none, `before` is the whole earlier value.
  const earlier = fields.length === 0 ? before : { ...Object.fromEntries(kept), ...before }
  if (isSameValue(earlier, present)) throw new NothingToRestore()
  const value = validated(options.schema, earlier, () => present, type)
  // This throws if the undo would change a field that a newer version of the app has converted to
  // another field, since users of that version would never see the change.
  mustKeepSources(type, store, options.version ?? 1, value)
  // The id ends in a hash of the record, so Ada's and Ben's undo of this line get the same actor.
  const actorOfUndo = `<${id.slice(-12)}`
  return edited(type, store, store.version, value, writer, after => ({
    ...after,
    root: countedBy(actorOfUndo, store.root, after.root)
  }))
}

/**
 * Returns the tree `after`, in which all that the edit has added to a counter is credited to
 * `actor`. A merge keeps one count for each actor, so it keeps one of two concurrent undos, also if
 * they have added different amounts.
 */
function countedBy(actor: string, before: DotNode, after: DotNode): DotNode {
  return withEachChild(after, (child, name) => {
    const old = childOf(before, name)
    if (child === old) return child
    if (name === COUNTER_NODE) return counterWithSum(actor, old, sumOf(child.values)) ?? child
    return isFieldOrKey(name) ? countedBy(actor, old, child) : child
  })
}

/**
 * Brings a counter to `sum` by changing only the count of `actor`. A counter holds one count for
 * each actor, and its value is their sum. Returns `undefined` if it has that sum already.
 */
function counterWithSum(actor: string, { values }: DotNode, sum: number): DotNode | undefined {
  if (sum === sumOf(values)) return undefined
  // A count has the actor, a sequence number that rises with each change of the count, and last the
  // actor's share of the sum as JSON.
  const sequence = (values.find(count => count[ACTOR] === actor)?.[COUNTER] ?? 0) + 1
  const others = values.filter(count => count[ACTOR] !== actor)
  return leafOf(...others, [actor, sequence, 0, JSON.stringify(sum - sumOf(others))])
}

function cannotRestore(reason: string): StoreError {
  return new StoreError('ERR_CONFLICT', `This line cannot be restored. ${reason}`, {
    outcome: 'none'
  })
}
