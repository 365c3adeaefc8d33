/**
 * Writes the mutations of a TanStack DB transaction as one batch, or as several if they are too
 * many. If a batch fails and has written nothing, its mutations are written one by one. The
 * device's outbox does the rest: it stores, retries and reports them.
 */
import type { PendingMutation } from '@tanstack/db'
import { isStoreError } from '../../dynamo/core/errors.ts'
import { batchWritesMax } from '../../dynamo/core/limits.ts'
import type { Batch, BatchOptions } from '../../store/api/batch.ts'
import type { Collection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { rebased } from '../../store/crdt/rebase.ts'
import { isSameData } from '../../store/support/same-data.ts'
import type { AnyRow, RowShape } from './rows.ts'

export type Mutation = Pick<PendingMutation<AnyRow>, 'type' | 'original' | 'modified'>

/** What it takes to write the rows of one table. */
export interface Table {
  readonly shape: RowShape
  /** The last mutation of each row, among those of the open transactions. */
  readonly latest: Map<string, Mutation>
  listOf(scope: string | undefined): Collection<unknown>
}

type Mutations = readonly (readonly [Table, Mutation])[]

/** A peer takes only so many calls at a time. */
const callsAtOnce = 128

/**
 * Writes all mutations, with the deletes last. If one row fails, the other inserts and updates are
 * still made, and the first error is thrown at the end. The deletes are skipped then. A move of a
 * row is an insert and a delete, so the row would be lost if its insert failed and its delete went
 * on.
 */
export async function writeAll(
  peer: Pick<Peer, 'batch'>,
  mutations: Mutations,
  options: BatchOptions
): Promise<void> {
  const errors: unknown[] = []
  // `writeBatch` never rejects. It falls back to `writeEach`, which finds the row that fails.
  const writeBatch = async (subset: Mutations): Promise<void> => {
    try {
      await peer.batch(batch => {
        for (const [table, mutation] of subset) addUnlessSuperseded(batch, table, mutation)
      }, options)
    } catch (error) {
      const isUnwritten = !isStoreError(error) || error.outcome === 'none'
      if (isUnwritten && subset.length > 1) await writeEach(subset)
      else errors.push(error)
    }
  }
  const writeEach = async (subset: Mutations): Promise<void> => {
    const [others, deletes] = splitOffDeletes(subset)
    const writeAlone = (mutation: Mutations[number]): Promise<void> => writeBatch([mutation])
    for (const page of pagesOf(others, callsAtOnce)) await Promise.all(page.map(writeAlone))
    if (errors.length === 0)
      for (const page of pagesOf(deletes, callsAtOnce)) await Promise.all(page.map(writeAlone))
  }

  // These mutations supersede any earlier ones of their rows that are still unwritten.
  for (const [table, mutation] of mutations)
    table.latest.set(table.shape.keyOf(mutation.modified), mutation)
  const deletesLast = splitOffDeletes(mutations).flat()
  for (const page of pagesOf(deletesLast, batchWritesMax)) {
    const [withoutDeletes] = splitOffDeletes(page)
    await writeBatch(errors.length === 0 ? page : withoutDeletes)
  }
  if (errors.length > 0) throw errors[0]
}

function splitOffDeletes(mutations: Mutations): readonly [others: Mutations, deletes: Mutations] {
  return [
    mutations.filter(([, { type }]) => type !== 'delete'),
    mutations.filter(([, { type }]) => type === 'delete')
  ]
}

function* pagesOf(mutations: Mutations, size: number): Generator<Mutations> {
  for (let from = 0; from < mutations.length; from += size) yield mutations.slice(from, from + size)
}

/**
 * Adds a mutation to the batch, unless a later mutation of the same row has superseded it. Say that
 * Ada updates thousands of rows in one transaction, and then edits one of them again. The
 * transaction's second batch may be written after that edit, and must not undo it. So if both are
 * updates, the earlier one changes a field only if the edited row still has the same value there.
 * If Ada's edit has given the field another value, the earlier update leaves that field alone. If
 * either mutation is an insert or a delete, the earlier one is dropped.
 */
function addUnlessSuperseded(batch: Batch, table: Table, mutation: Mutation): void {
  const latest = table.latest.get(table.shape.keyOf(mutation.modified)) ?? mutation
  if (latest === mutation) return add(batch, table, mutation)
  if (mutation.type !== 'update' || latest.type !== 'update') return
  const { original, modified } = mutation
  const fields = Object.entries(modified).map(([name, value]) => [
    name,
    isSameData(value, latest.modified[name]) ? value : (original as AnyRow)[name]
  ])
  add(batch, table, { ...mutation, modified: Object.fromEntries(fields) as AnyRow })
}

function add(batch: Batch, { shape, listOf }: Table, { type, original, modified }: Mutation): void {
  const list = listOf(shape.scopeOf(modified))
  const { id } = modified
  if (type === 'delete') return batch.delete(list, id)
  const after = shape.valueOf(modified)
  // A collection without a data type has a codec, and keeps concurrent values as siblings. An
  // insert there has no context, so it replaces nothing. If somebody else has inserted the same id,
  // both values stay, and are merged.
  if (type === 'insert')
    return batch.put(list, id, after, list.type === undefined ? { context: null } : undefined)
  // TanStack DB holds changes back while a write is under way, so the row that the user has edited
  // (`before`) may be older than the entry (`now`). The edit is then applied to the newer value.
  const before = shape.valueOf(original)
  batch.update(list, id, now => {
    // As everywhere, an edit wins over a delete that its user had not seen.
    if (now === undefined || isSameData(before, now)) return after
    return list.type === undefined
      ? withChangedFields(before, after, now)
      : rebased(list.type, { before, after, now })
  })
}

/**
 * A codec says nothing of how the parts of a value merge. So a field that the edit changed is
 * replaced, and the others stay.
 */
function withChangedFields(before: unknown, after: unknown, now: unknown): unknown {
  if (!isRecord(before) || !isRecord(after) || !isRecord(now)) return after
  const names = new Set([...Object.keys(now), ...Object.keys(after)])
  const fields = Array.from(
    names,
    name => [name, isSameData(before[name], after[name]) ? now[name] : after[name]] as const
  )
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined))
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return (
    typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
  )
}
