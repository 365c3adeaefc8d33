/**
 * Repairs corrupt rows of a member's replica: copies, index rows and hints. `damaged-rows.ts`
 * collects the reports of damage, and passes those about a replica on to this class. It repairs the
 * other kinds of rows itself, since a client, which has no replica, has them too.
 *
 * A *copy* is the record of one key. Its *index row* has its hash for the Merkle tree, and a *hint*
 * says that it must go to another peer. The first byte of a storage key tells the kind of row. A
 * copy that cannot be read is deleted with its index row, so that anti-entropy brings it back.
 */
import type { CompletionDependencies } from '../handoff/completion.ts'
import type { BatchOperation, ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { settledRingKey } from '../machine/meta-rows.ts'
import { keyOfRow, prefixes, rowKey } from '../machine/storage-layout.ts'
import { encodeRow } from '../replica/value-row-writes.ts'
import { parseHintKey } from '../handoff/hint-keys.ts'
import type { Task } from '../machine/task.ts'
import { indexedKeys, indexHeaderBytes, indexOperation } from '../partition/index-rows.ts'
import { ownersOf } from '../partition/routing.ts'
import type { Graves } from '../replica/graves.ts'
import { parseTombstoneKey, tombstoneOperations } from '../replica/tombstone-index.ts'
import { idleMembersKey } from '../serverless/idle-members.ts'
import { lastVisitKey } from '../serverless/time-between-visits.ts'
import { parseValueKey } from './value-key.ts'

export interface DamagedCopiesDependencies extends CompletionDependencies {
  /** `recordGap` notes that the lists' change logs may lack rows up to now. */
  readonly logs: { recordGap(): void }
  readonly graves: Graves
  copyLost(key: Uint8Array): void
}

export class DamagedCopies extends Machine<DamagedCopiesDependencies> {
  /** Repairs a row according to its kind. `deletion` is the operation that deletes it. */
  *repair(deletion: BatchOperation): Task<unknown> {
    const { values, index } = this.dependencies
    const storageKey = deletion.key
    switch (storageKey[0]) {
      case prefixes.row[0]:
        this.dependencies.copyLost(keyOfRow(storageKey))
        return yield* this.#repairCopy(deletion, keyOfRow(storageKey))
      // A value that is stored in a row of its own. The record forgets that write, so that another
      // owner's copy can bring it back.
      case prefixes.value[0]:
        return yield* values.lose(parseValueKey(storageKey))
      case prefixes.index[0]:
        return yield* this.#repairCopy(deletion, storageKey.subarray(indexHeaderBytes))
      case prefixes.expiry[0]:
      case prefixes.tombstone[0]:
        return yield* this.#repairCopy(deletion, parseTombstoneKey(storageKey)?.key ?? storageKey)
      case prefixes.hint[0]:
        return yield* this.#repairHint(deletion)
      // A partition's Merkle hash, which is written again later. If the storage key names no
      // partition, `repairRow` returns false, and the row is deleted.
      case prefixes.sum[0]:
        return index.hashes.repairRow(storageKey) || (yield* this.io.write([deletion]))
      // What remains is a row of a list's change log.
      default:
        this.dependencies.logs.recordGap()
        return yield* this.io.write([deletion])
    }
  }

  /**
   * Finds index rows whose copy is gone. Their Merkle hashes look right, so anti-entropy would
   * never bring the copy back.
   */
  *findLost(
    rows: readonly ScannedRow[],
    damaged: { found(keys: readonly Uint8Array[]): void }
  ): Task {
    for (const key of indexedKeys(rows)) {
      const [copy, index] =
        (yield* this.io.read([rowKey(key), indexOperation(key, undefined).key])) ?? []
      if (copy === undefined && index !== undefined) damaged.found([rowKey(key)])
    }
  }

  /**
   * Returns an operation that repairs each of the replica's *meta rows*, which hold its bookkeeping
   * and belong to no key. Most are written again from memory, and two are simply deleted.
   * `damaged-rows.ts` picks the operation for the row that is damaged.
   */
  metaRows(): readonly BatchOperation[] {
    const { transfer, index, graves, lineage, unshared, firstSync } = this.dependencies
    return [
      transfer.settledRow(),
      index.hashes.summedRow(),
      { type: 'delete', key: lastVisitKey },
      { type: 'delete', key: idleMembersKey },
      graves.timesRow(),
      lineage.row(),
      unshared.row(),
      ...firstSync.rows()
    ]
  }

  /**
   * Writes a copy again with its index and tombstone rows. If the copy itself cannot be read (`row`
   * is `undefined`), it is deleted instead.
   */
  #repairCopy(deletion: BatchOperation, key: Uint8Array): Task<boolean> {
    const { replica, hints, routing } = this.dependencies
    return replica.update(key, row => {
      if (row === undefined)
        return {
          row,
          operations: [deletion, { type: 'delete', key: rowKey(key) }],
          isReindexed: true
        }
      // The transfer of a partition to its new owners may have skipped the damaged row. Then this
      // peer holds a copy that it does not own, and that nothing would ever deliver. So it gets a
      // hint for each owner.
      const owners = ownersOf(routing, key)
      const owed =
        owners.includes(routing.self) || hints.holds(key)
          ? []
          : hints.store(owners, key, row.record)
      // The damaged row is deleted first, so the operations after it can write that row anew.
      const copy: BatchOperation = { type: 'put', key: rowKey(key), value: encodeRow(row) }
      return {
        row,
        operations: [deletion, copy, ...tombstoneOperations(key, undefined, row), ...owed],
        isReindexed: true
      }
    })
  }

  /**
   * Repairs a damaged hint, of which even the storage key may be wrong.
   * - If the hint is also in memory, it is written again.
   * - If not, its target is uncertain, so the copy gets hints for all owners.
   * - If there is no copy under the hint's key, nobody can tell which copy the hint was for. So
   *   `transfer` begins a new *pass*: it goes through all stored partitions, and sends those that
   *   this peer does not own to their owners (`../handoff/transfer.ts`). A crash may cut that pass
   *   short. So the row `settledRingKey`, which says that nothing is left to send in this ring, is
   *   deleted too. A start that does not find the row makes a pass.
   */
  *#repairHint(deletion: BatchOperation): Task {
    const { replica, hints, routing, transfer } = this.dependencies
    const { target, key } = parseHintKey(deletion.key) ?? {
      target: routing.self,
      key: deletion.key
    }
    const copy = { isFound: false }
    const isDurable = yield* replica.update(key, row => {
      if (row === undefined)
        return { row, operations: [deletion, { type: 'delete', key: settledRingKey }] }
      copy.isFound = true
      const targets =
        hints.find(target, key) === undefined
          ? ownersOf(routing, key).filter(owner => owner !== routing.self)
          : [target]
      return { row, operations: [deletion, ...hints.store(targets, key, row.record)] }
    })
    if (isDurable && !copy.isFound) transfer.restart()
  }
}
