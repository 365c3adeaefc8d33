/**
 * Opens the *journal*, a device's log of its acknowledged dependent writes. A *dependent write*,
 * such as an app's action, is sent only after the device's earlier writes and uploads have arrived
 * (`dependent-writes.ts`). If the servers are restored from a backup, they may lose such writes,
 * and the journal tells the device which ones to send again.
 *
 * The app layer implements the journal (`store/extension/policy.ts`). This file only gives it
 * access to the peer's storage.
 */
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { Journal } from '../../extension/policy.ts'

export function openJournal(
  { platform, clock, tickets }: Pick<Run, 'platform' | 'clock' | 'tickets'>,
  storage: Storage
): Journal | undefined {
  return platform.outboxPolicy?.openJournal({
    wallMs: () => clock.wallMs(),
    // A peer that uses no tickets may read every key.
    mayRead: key => tickets?.grants('read', key) !== false,
    // Damaged rows are skipped without a report.
    rows: prefix => intactRows(storage, { prefix: metaKey(prefix) }, () => undefined),
    write: rows =>
      storage.write(
        rows.map(({ name, value }) => {
          const key = metaKey(name)
          return value === undefined ? { type: 'delete', key } : { type: 'put', key, value }
        })
      )
  })
}
