/**
 * A background scan that applies one change to many of this peer's stored keys. It is used by
 * `../handoff/transfer.ts` after a ring change, and by `../absence/discard.ts` after a long
 * absence.
 *
 * The scan reads a page of rows at a time, at the rate that admission control leaves for background
 * work. Each change goes through the replica's queue for its key, so it cannot race with a write of
 * that key.
 */
import { transferPageRows } from '../../core/limits.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import type { Page, ScannedRow } from '../machine/effect.ts'
import { storageRetryMs, type Io } from '../machine/io.ts'
import type { LocalRow } from '../machine/storage-layout.ts'
import { all, type Task } from '../machine/task.ts'
import type { Replica } from './replica.ts'
import type { RowChange } from './row-operation.ts'

/**
 * Scans the storage rows in `range`, and applies `change` to each key that `keysOf` picks from a
 * page of them. If the scan or any change fails, the whole page is tried again after a pause, until
 * it succeeds. So `change` may be called more than once for a key.
 */
export function* updateAll(
  {
    io,
    replica,
    admission
  }: { readonly io: Io; readonly replica: Replica; readonly admission: AdmissionControl },
  range: Omit<Page, 'limit'>,
  keysOf: (rows: readonly ScannedRow[]) => readonly Uint8Array[],
  change: (key: Uint8Array, row: LocalRow | undefined) => RowChange
): Task {
  for (let { after } = range; ;) {
    yield* admission.acquire()
    const rows = yield* io.scan({ ...range, after, limit: transferPageRows })
    admission.spend(rows?.length ?? 0)
    const results = yield* all(keysOf(rows ?? []), key =>
      replica.update(key, row => change(key, row))
    )
    if (rows === undefined || results.includes(false)) yield* io.sleep(storageRetryMs)
    else if (rows.length < transferPageRows) return
    else after = rows.at(-1)?.key
  }
}
