/**
 * Brings back what was before a line, so that two people's restores of one line count once.
 *
 * A deleted entry gets its CRDT state back, with its dots, times and unknown fields. Two copies of a
 * state merge like two replicas. The restore of an edit is an update, which counts under an actor
 * that is derived from the line (`../../store/crdt/actors.ts`).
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
import { fieldsOf } from '../../store/support/difference.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import type { PeerHistory } from './queries.ts'
import type { RecordedList } from './recorded-list.ts'

/** Ends a restore that has nothing to change. */
class AsBefore extends Error {}

export async function restore(
  { reader, recorder }: PeerHistory,
  list: RecordedList,
  line: SignedLine
): Promise<boolean> {
  const { id, entry, type, fields } = Object(line) as Partial<SignedLine>
  if (typeof id !== 'string' || typeof entry !== 'string' || !Array.isArray(fields))
    throw new StoreError('ERR_OPTIONS', 'restore needs a line, as lines() or bin() has given it.')
  if (type === 'added')
    return (await recorder.record(list, observe => list.observed(observe).delete(entry))).existed
  if (line.lacksValues === true) throw cannotRestore('Its record lacks the earlier value.')
  const state = type === 'deleted' ? (await reader.record(list, line))?.body.state : undefined
  const next = (store: DotStore | undefined, writer: Writer): DotStore => {
    if (type !== 'deleted') return withEarlierFields(list, line, store, writer)
    if (store !== undefined) throw new AsBefore()
    if (state === undefined) throw cannotRestore('Its record has expired, or is of another list.')
    return decodeStoreText(state)
  }
  try {
    await recorder.record(list, observe => list.writeStore(entry, observe, next))
    return true
  } catch (error) {
    if (error instanceof AsBefore) return false
    throw error
  }
}

function withEarlierFields(
  { type, options }: RecordedList,
  { id, fields, before }: SignedLine,
  store: DotStore | undefined,
  writer: Writer
): DotStore {
  if (store === undefined) throw cannotRestore('Its entry is deleted. Restore that from the bin.')
  const present = type.read(store.root)
  // A record keeps a field that the line lacks, and a map loses the key that the change has added.
  const isKept = (field: string): boolean =>
    type.fallbackOf !== undefined || !fields.includes(field)
  const kept = [...(fieldsOf(present) ?? [])].filter(([field]) => isKept(field))
  const earlier = fields.length === 0 ? before : { ...Object.fromEntries(kept), ...before }
  if (isSameValue(earlier, present)) throw new AsBefore()
  const value = validated(options.schema, earlier, 'ERR_VALUE_TYPE')
  return edited(type, store, store.version, value, writer, after => ({
    ...after,
    root: countedBy(`<${id.slice(-12)}`, store.root, after.root)
  }))
}

/**
 * Moves what an edit has added to each counter to this actor. A merge keeps one count of an actor, so
 * it keeps one of two concurrent restores, also if they have added different amounts.
 */
function countedBy(actor: string, before: DotNode, after: DotNode): DotNode {
  return withEachChild(after, (child, name) => {
    const old = childOf(before, name)
    if (child === old) return child
    if (name !== COUNTER_NODE) return isFieldOrKey(name) ? countedBy(actor, old, child) : child
    if (sumOf(child.values) === sumOf(old.values)) return child
    const times = (old.values.find(count => count[ACTOR] === actor)?.[COUNTER] ?? 0) + 1
    const others = old.values.filter(count => count[ACTOR] !== actor)
    return leafOf(...others, [actor, times, 0, JSON.stringify(sumOf(child.values) - sumOf(others))])
  })
}

function cannotRestore(reason: string): StoreError {
  return new StoreError('ERR_CONFLICT', `This line cannot be restored. ${reason}`, {
    outcome: 'none'
  })
}
