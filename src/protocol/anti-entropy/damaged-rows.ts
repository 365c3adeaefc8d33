/**
 * Repairs rows whose checksum failed, wherever they were found: by a read, a scan, the start or the
 * scrub.
 *
 * A row that is still known in memory is written again. Any other is deleted, so that the next
 * start sees the same and anti-entropy brings it from the other owners. A copy that comes back gets
 * a new epoch, because the old one's writes are no longer known.
 *
 * Rows that are found damaged at the start are not in memory. Members are then learnt from other
 * peers again, and the peer takes a new replica id if it may have forgotten what it minted
 * (`store/disk/storage-state.ts`).
 */
import { equalBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { mendsMax } from '../../core/limits.ts'
import { storedFormat } from '../../core/stored-format.ts'
import type { Absence } from '../absence/absence.ts'
import type { CompletionParts } from '../handoff/completion.ts'
import { settledRingKey } from '../handoff/transfer.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import {
  encodeNumber,
  encodeRow,
  epochLeaseKey,
  formatKey,
  keyOfRow,
  parseHintKey,
  prefixes,
  rowKey
} from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'
import { contactKey } from '../membership/contact-note.ts'
import { takeMintingId } from '../membership/minting-id.ts'
import { indexHeaderBytes } from '../partition/index-rows.ts'
import { indexedRow } from '../partition/key-index.ts'
import { ownersOf } from '../partition/routing.ts'
import type { EpochLease } from '../replica/epoch-lease.ts'
import type { Graves } from '../replica/graves.ts'
import { parseTombstoneKey, tombstoneOperations } from '../replica/tombstone-index.ts'
import { parseValueKey } from './value-key.ts'

export interface DamagedRowsParts extends CompletionParts {
  readonly lease: EpochLease
  readonly absence: Absence
  readonly logs: { broke(): void }
  readonly graves: Graves
  /** Rows of the store that never change: the peer's key pair and its cluster. */
  readonly fixedRows: readonly BatchOperation[]
  copyLost(key: Uint8Array): void
}

export class DamagedRows extends Machine<DamagedRowsParts> {
  /** Rows under repair. They may be found again meanwhile. */
  readonly #mending = new Set<string>()

  /** A row beyond the bound, or whose repair fails, waits until it is found again. */
  found(storageKeys: readonly Uint8Array[]): void {
    for (const storageKey of storageKeys) {
      const name = toMapKey(storageKey)
      if (this.#mending.has(name) || this.#mending.size >= mendsMax) continue
      this.io.report({ type: 'row-damaged', storageKey })
      this.#mending.add(name)
      spawn(this.#mend(storageKey), () => this.#mending.delete(name))
    }
  }

  *#mend(storageKey: Uint8Array): Task<unknown> {
    const { values, index, membership } = this.parts
    const gone: BatchOperation = { type: 'delete', key: storageKey }
    switch (storageKey[0]) {
      case prefixes.row[0]:
        this.parts.copyLost(keyOfRow(storageKey))
        return yield* this.#mendCopy(gone, keyOfRow(storageKey))
      case prefixes.value[0]:
        return yield* values.lose(parseValueKey(storageKey))
      case prefixes.index[0]:
        return yield* this.#mendCopy(gone, storageKey.subarray(indexHeaderBytes))
      case prefixes.expiry[0]:
      case prefixes.tombstone[0]:
        return yield* this.#mendCopy(gone, parseTombstoneKey(storageKey)?.key ?? storageKey)
      case prefixes.hint[0]:
        return yield* this.#mendHint(gone)
      case prefixes.sum[0]:
        return index.sums.mend(storageKey) || (yield* this.io.write([gone]))
      case prefixes.member[0]:
        return yield* this.io.write([membership.rowAt(storageKey) ?? gone])
      case prefixes.log[0]:
        this.parts.logs.broke()
        return yield* this.io.write([gone])
      case prefixes.grave[0]:
      case prefixes.edit[0]:
      case prefixes.outbox[0]:
      case prefixes.kept[0]:
      case prefixes.cursor[0]:
        return yield* this.io.write([gone])
      default:
        return yield* this.#mendMeta(gone)
    }
  }

  /** Writes a copy again with its index and tombstone rows. */
  #mendCopy(gone: BatchOperation, key: Uint8Array): Task<boolean> {
    const { replica, hints, routing } = this.parts
    return replica.update(key, row => {
      if (row === undefined)
        return { row, operations: [gone, { type: 'delete', key: rowKey(key) }], isReindexed: true }
      // A transfer may have skipped the damaged row. Then the copy is neither owned nor owed.
      const owners = ownersOf(routing, key)
      const owed =
        owners.includes(routing.self) || hints.holds(key)
          ? []
          : hints.store(owners, key, row.record)
      const copy: BatchOperation = { type: 'put', key: rowKey(key), value: encodeRow(row) }
      return {
        row,
        operations: [gone, copy, ...tombstoneOperations(key, undefined, row), ...owed],
        isReindexed: true
      }
    })
  }

  /**
   * The target of a hint that is not in memory is uncertain, so the copy is owed to all owners.
   * Without a copy, the hint's key may be the damaged part. Then a new transfer pass finds the
   * copy; after a crash, the next start makes that pass.
   */
  *#mendHint(gone: BatchOperation): Task {
    const { replica, hints, routing, transfer } = this.parts
    const { target, key } = parseHintKey(gone.key) ?? { target: routing.self, key: gone.key }
    const copy = { isFound: false }
    const isDurable = yield* replica.update(key, row => {
      if (row === undefined)
        return { row, operations: [gone, { type: 'delete', key: settledRingKey }] }
      copy.isFound = true
      const targets =
        hints.find(target, key) === undefined
          ? ownersOf(routing, key).filter(owner => owner !== routing.self)
          : [target]
      return { row, operations: [gone, ...hints.store(targets, key, row.record)] }
    })
    if (isDurable && !copy.isFound) transfer.restart()
  }

  *#mendMeta({ key }: BatchOperation): Task {
    const { lease, absence, membership, transfer, index, graves, fixedRows } = this.parts
    if (equalBytes(key, epochLeaseKey)) return lease.renew()
    if (equalBytes(key, contactKey)) return absence.noteAgain()
    const rows: readonly BatchOperation[] = [
      { type: 'put', key: formatKey, value: encodeNumber(storedFormat) },
      membership.identityRow(),
      transfer.settledRow(),
      index.sums.summedRow(),
      indexedRow,
      takeMintingId,
      graves.timesRow(),
      ...fixedRows
    ]
    const row = rows.find(each => equalBytes(each.key, key))
    if (row !== undefined) yield* this.io.write([row])
  }
}
