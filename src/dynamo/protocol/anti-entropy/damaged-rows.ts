/**
 * Repairs rows whose checksum failed, wherever they were found: by a read, a scan, the start or the
 * scrub.
 *
 * A row that is still known in memory is written again. Any other is deleted, so that the disk
 * agrees with the memory at the next start. If the row was the copy of a key, anti-entropy then
 * brings that copy back from the other owners. A damaged copy also held the counter by which this
 * peer numbers its writes of that key. So the copy that comes back counts under a new actor (a new
 * *epoch*), and no dot is given out twice.
 *
 * A row that is found damaged at the start was never loaded, so it cannot be rewritten from memory.
 * If it held a member's record, the peer learns that from other peers again. And the peer takes a
 * new replica id if it may have forgotten which dots it has given out
 * (`store/engine/disk/storage-state.ts`).
 *
 * The *scrub* reads all rows now and then, to find bit rot.
 */
import { equalBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { mendsMax } from '../../core/limits.ts'
import { storedFormat } from '../../core/stored-format.ts'
import type { Absence } from '../absence/absence.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { epochLeaseKey, formatKey, indexedRow } from '../machine/meta-rows.ts'
import { encodeNumber, prefixes } from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'
import { clockLeadKey } from '../membership/clock-lead.ts'
import { contactKey } from '../membership/contact-checkpoint.ts'
import type { Membership } from '../membership/membership.ts'
import { takeMintingId } from '../membership/minting-id.ts'
import type { EpochLease } from '../replica/epoch-lease.ts'
import type { DamagedCopies } from './damaged-copies.ts'

export interface DamagedRowsDependencies {
  readonly io: Io
  readonly absence: Absence
  readonly membership: Membership
  /** Rows of the store that never change: the peer's key pair and its cluster. */
  readonly fixedRows: readonly BatchOperation[]
  /** `undefined` on a client, which stores no copies. */
  readonly member: { readonly damagedCopies: DamagedCopies; readonly lease: EpochLease } | undefined
}

export class DamagedRows extends Machine<DamagedRowsDependencies> {
  /** Rows under repair. They may be found again meanwhile. */
  readonly #repairing = new Set<string>()

  /**
   * Repairs the rows with these keys. A row beyond the limit of concurrent repairs, or whose repair
   * fails, waits until it is found again.
   */
  found(storageKeys: readonly Uint8Array[]): void {
    for (const storageKey of storageKeys) {
      const name = toMapKey(storageKey)
      if (this.#repairing.has(name) || this.#repairing.size >= mendsMax) continue
      this.io.report({ type: 'row-damaged', storageKey })
      this.#repairing.add(name)
      spawn(this.#repair(storageKey), () => this.#repairing.delete(name))
    }
  }

  *#repair(storageKey: Uint8Array): Task<unknown> {
    const { membership, member } = this.dependencies
    const deletion: BatchOperation = { type: 'delete', key: storageKey }
    switch (storageKey[0]) {
      case prefixes.member[0]:
        return yield* this.io.write([membership.rowAt(storageKey) ?? deletion])
      // These rows are simply deleted.
      case prefixes.grave[0]:
      case prefixes.edit[0]:
      case prefixes.outbox[0]:
      case prefixes.kept[0]:
      case prefixes.cursor[0]:
        return yield* this.io.write([deletion])
      // These rows belong to the copy of a key, or are derived from copies.
      case prefixes.row[0]:
      case prefixes.value[0]:
      case prefixes.index[0]:
      case prefixes.expiry[0]:
      case prefixes.tombstone[0]:
      case prefixes.hint[0]:
      case prefixes.sum[0]:
      case prefixes.log[0]:
        return yield* member?.damagedCopies.repair(deletion) ?? this.io.write([deletion])
      default:
        return yield* this.#repairMeta(deletion)
    }
  }

  /**
   * Repairs one of the peer's own metadata rows. `rows` has the repair of each: a put of its right
   * content, or a delete. For example, `takeMintingId` deletes the replica id that a run leaves for
   * the next, and `clockLeadKey` is the row with the skew of this peer's clock.
   */
  *#repairMeta({ key }: BatchOperation): Task {
    const { absence, membership, member, fixedRows } = this.dependencies
    if (equalBytes(key, epochLeaseKey)) return member?.lease.renew()
    if (equalBytes(key, contactKey)) return absence.rewriteCheckpoint()
    const rows: readonly BatchOperation[] = [
      { type: 'put', key: formatKey, value: encodeNumber(storedFormat) },
      membership.identityRow(),
      indexedRow,
      takeMintingId,
      { type: 'delete', key: clockLeadKey },
      ...(member?.damagedCopies.metaRows() ?? []),
      ...fixedRows
    ]
    const row = rows.find(each => equalBytes(each.key, key))
    if (row !== undefined) yield* this.io.write([row])
  }
}
