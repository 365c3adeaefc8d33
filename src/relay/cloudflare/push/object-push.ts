/**
 * Runs Web Push in the Durable Object of a mailbox. The *record*, which lists the group's
 * subscribed devices, is one row, which is deleted with the mailbox.
 */
import { PushServer, type PushDependencies } from '../../push/push-server.ts'
import type { ObjectStorage } from '../runtime/types.ts'

/**
 * A failed push is dropped if its next attempt would have to wait longer than this. The push waits
 * in memory, and a long wait is both costly and unsafe there: the object is billed while a timer
 * runs, and Cloudflare may evict an object that has been idle for 70 seconds.
 */
const waitMsMax = 30_000

export function objectPush(
  storage: ObjectStorage,
  dependencies: Omit<PushDependencies, 'storage' | 'waitMsMax'>
): PushServer {
  const { sql } = storage
  const hasTable = (): boolean =>
    sql.exec("SELECT 1 FROM sqlite_master WHERE name = 'push'").toArray().length > 0
  return new PushServer({
    ...dependencies,
    waitMsMax,
    storage: {
      read: async () =>
        hasTable()
          ? String(sql.exec('SELECT record FROM push').toArray()[0]?.['record'])
          : undefined,
      write: async (_id, text) => {
        sql.exec('CREATE TABLE IF NOT EXISTS push (key INTEGER PRIMARY KEY, record TEXT)')
        sql.exec('REPLACE INTO push VALUES (1, ?)', text)
        await storage.sync()
      }
    }
  })
}
