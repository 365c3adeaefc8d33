/**
 * The last resort against resurrecting deleted values after a long absence. Say that Ben's server
 * is off for a month, and Ada deletes a key meanwhile. The other owners reap its tombstone. Ben's
 * old copy then looks like a write that they have missed, and would be spread again.
 *
 * Normally a returning peer learns the missed deletes from *graves*, the records of
 * garbage-collected tombstones (`replica/graves.ts`). But earlier releases wrote no graves, and old
 * graves are evicted. In those cases the peer drops its old copies and fetches them again. It drops
 * the copies of a partition only if another owner is known to have once held all of those copies
 * (`vouchers.ts`).
 *
 * Copies with a hint are kept, because an owner has yet to get them. Writes that were coordinated
 * here just before the absence are kept too: the peer may have stopped before it had replicated
 * them or stored their hints. They get hints now. So no acknowledged write is dropped before its
 * owners have it.
 */
import { epochOf } from '../../core/actor-names.ts'
import type { CompletionDependencies } from '../handoff/completion.ts'
import { hintsStored } from '../handoff/hint-index.ts'
import type { Effect, ScannedRow } from '../machine/effect.ts'
import { keyOfRow, prefixes, type LocalRow } from '../machine/storage-layout.ts'
import type { Task } from '../machine/task.ts'
import { ownersOf, partitionOfKey } from '../partition/routing.ts'
import type { RowChange } from '../replica/row-operation.ts'
import { updateAll } from '../replica/row-walk.ts'

/**
 * The copies to discard: those in `partitions` that were created before the return. Each new copy
 * gets the next number of a counter, its *epoch* (`replica/epoch-lease.ts`). So those are the
 * copies whose epoch is below `keptFrom`.
 */
interface Extent {
  readonly keptFrom: number
  readonly partitions: ReadonlySet<number>
  /**
   * Each put that this peer coordinated up to this cluster time is safe: the other owners have it,
   * or hints for them are stored.
   */
  readonly confirmedMs: number
}

export function* discard(dependencies: CompletionDependencies, extent: Extent): Task {
  const keysOf = (rows: readonly ScannedRow[]): readonly Uint8Array[] =>
    rows.map(({ key }) => keyOfRow(key))
  yield* updateAll(dependencies, { prefix: prefixes.row }, keysOf, (key, row) =>
    discardCopy(dependencies, extent, key, row)
  )
  // Until the other owners have refilled these partitions, a missing key must not count as "not
  // found". Marking a gap ensures that.
  for (const partition of extent.partitions) dependencies.gaps.lost(partition)
}

function discardCopy(
  { hints, routing }: CompletionDependencies,
  extent: Extent,
  key: Uint8Array,
  row: LocalRow | undefined
): RowChange {
  if (row === undefined || row.epoch >= extent.keptFrom || hints.holds(key)) return { row }
  const { epoch, record } = row
  const kept: Effect = { kind: 'report', event: { type: 'key-kept', key } }
  if (!extent.partitions.has(partitionOfKey(routing.ring(), key))) return { row, then: [kept] }
  // A write that was coordinated here since `confirmedMs` may have neither reached the other owners
  // nor got its hints. Such a write is recognised by its dot, whose actor has this copy's epoch.
  const mayBeOnlyHere = record.siblings.some(
    ({ dot, clusterMs }) => epochOf(dot.actor) === epoch && clusterMs >= extent.confirmedMs
  )
  if (!mayBeOnlyHere)
    return {
      row: undefined,
      then: [{ kind: 'report', event: { type: 'key-discarded', key, record } }]
    }
  const owners = ownersOf(routing, key).filter(owner => owner !== routing.self)
  return {
    row,
    operations: hints.store(owners, key, record),
    then: [kept, ...hintsStored(owners, key)]
  }
}
