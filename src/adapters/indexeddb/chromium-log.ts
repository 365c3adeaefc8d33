/**
 * Makes Chromium begin a new log for the databases of this origin, because the old one may be torn.
 *
 * Chromium keeps IndexedDB in LevelDB: changes are appended to a log, which is read at the next
 * start. A browser that is killed in the middle of an append leaves half a record at the log's end.
 * The next start takes that for the end, which is right, but goes on appending behind it; the start
 * after that finds the half record in the middle, takes the whole database for corrupt, and deletes
 * every database of the origin. (`Reusing old log` and then `Corruption: checksum mismatch` in
 * Chromium's own logs; reproduced in indexeddb-crash.test.ts.)
 *
 * LevelDB begins a new log at the first write after the old one has 4 MiB. So after an unclean
 * shutdown more than that is written, to a database of its own that is then deleted. Nobody waits
 * for it. A deletion alone mostly begins a new log too, but on a busy machine not always.
 *
 * A page that ends has no time to close its storage. `checked-storages.ts` tells a reload from an
 * unclean shutdown.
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
