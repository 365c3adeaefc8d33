/**
 * Makes the mutations of a TanStack DB transaction as one batch. The outbox does the rest: it
 * stores, retries and reports them.
 */
import type { PendingMutation } from '@tanstack/db'
import { batchWritesMax } from '../../core/limits.ts'
import type { Batch, BatchOptions } from '../../store/api/batch.ts'
import type { Collection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { rebased } from '../../store/collections/data-types/rebase.ts'
import { isSameData } from '../../support/same-data.ts'
import type { AnyRow, RowShape } from './rows.ts'

export type Mutation = Pick<PendingMutation<AnyRow>, 'type' | 'original' | 'modified'>

/** What it takes to write the rows of one table. */
export interface Table {
  readonly shape: RowShape
  listOf(group: string | undefined): Collection<unknown>
}

export async function writeAll(
  peer: Pick<Peer, 'batch'>,
  mutations: readonly (readonly [Table, Mutation])[],
  options: BatchOptions
): Promise<void> {
  const isDelete = ([, { type }]: (typeof mutations)[number]): number => Number(type === 'delete')
  const sorted = mutations.toSorted((a, b) => isDelete(a) - isDelete(b))
  // A transaction may have more mutations than a batch takes. Its deletes still come last.
  for (let from = 0; from < sorted.length; from += batchWritesMax)
    await peer.batch(batch => {
      for (const [table, mutation] of sorted.slice(from, from + batchWritesMax))
        add(batch, table, mutation)
    }, options)
}

function add(batch: Batch, { shape, listOf }: Table, { type, original, modified }: Mutation): void {
  const [list, { id }] = [listOf(shape.groupOf(modified)), modified]
  if (type === 'delete') return batch.delete(list, id)
  const after = shape.valueOf(modified)
  if (type === 'insert') return batch.put(list, id, after)
  // The row that was edited may be older than the entry, because TanStack DB holds changes back
  // while a write is under way.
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
