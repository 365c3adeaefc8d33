/**
 * Makes Chromium begin a new log for the databases of this origin, because the old one may be torn.
 *
 * Chromium keeps IndexedDB in LevelDB: changes are appended to a log, which is read at the next
 * start. A browser that is killed in the middle of an append leaves half a record at the log's end.
 * At its next start, Chromium rightly ignores the half record, but appends new records behind it.
 * One start later, the half record is therefore in the middle of the log. Chromium takes that for
 * corruption, and deletes every database of the origin. (Its own logs say `Reusing old log` and
 * then `Corruption: checksum mismatch`. indexeddb-crash.test.ts reproduces it.)
 *
 * LevelDB begins a new log at the first write after the old one has 4 MiB. So this file writes more
 * than that to a scratch database, and then deletes that database. The deletion alone mostly begins
 * a new log too, but on a busy machine not always.
 *
 * `indexeddb-storage.ts` starts this in the background when it finds that a storage was left open.
 * A mere reload also leaves it open, because a page that ends has no time to close its storage. A
 * reload tears no log, so `checked-storages.ts` recognises it, and this work is then skipped.
 */
import { deleteDB, openDB } from 'idb'

const NAME = 'dynamesh-new-log'
const ROWS = 100
/** A value of more than 64 KiB would get a file of its own, and not go into the log. */
const ROW_BYTES = 50_000

/** Does nothing outside Chromium. */
export async function beginNewLog(): Promise<void> {
  if (!('userAgentData' in navigator)) return
  const database = await openDB(NAME, 1, {
    upgrade: created => void created.createObjectStore('rows')
  })
  try {
    const { store, done } = database.transaction('rows', 'readwrite', { durability: 'relaxed' })
    // Random, because the browser compresses each value.
    const value = crypto.getRandomValues(new Uint8Array(ROW_BYTES))
    const puts = Array.from({ length: ROWS }, (_, row) => store.put(value, row))
    await Promise.all([...puts, done])
  } finally {
    database.close()
    await deleteDB(NAME)
  }
}
