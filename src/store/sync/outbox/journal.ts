/**
 * Opens the *journal*: a device's log of its acknowledged dependent writes, such as an app's
 * actions (`dependent-writes.ts`). After the servers were restored from a backup, it tells which of
 * them to send again. The app layer implements it (`store/extension/policy.ts`), and this file
 * gives it access to the peer's storage.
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
    mayRead: key => tickets?.grants('read', key) !== false,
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
