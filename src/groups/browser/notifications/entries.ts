/**
 * Stores the state of a browser's push notifications in IndexedDB. There is one *entry* for each
 * group (`entry.ts`), which has nothing to do with the entries of a collection. Each change is
 * broadcast to all tabs.
 */
import { reading, resultOf } from '../../../adapters/indexeddb/requests.ts'
import { webOrigin } from '../../../adapters/system/web-origin.ts'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { withDatabase, writing } from '../device/record-database.ts'
import { databaseName, entryStore, type Entry } from './entry.ts'

const deviceBytes = 16

export class Entries {
  readonly #database: string
  readonly #channelName: string

  /**
   * `database` is the name of the database with the app's groups. The entries of all apps at an
   * origin are stored together in another database, `databaseName`. There, `database` tells which
   * app an entry belongs to.
   */
  constructor(database: string) {
    this.#database = database
    this.#channelName = `${database}-notifications`
  }

  read(group: string): Promise<Entry | undefined> {
    return readStore(store => store.get(this.#idOf(group)) as IDBRequest<Entry | undefined>)
  }

  async readAll(): Promise<readonly Entry[]> {
    return (await entriesOfOrigin()).filter(({ database }) => database === this.#database)
  }

  /**
   * Changes a group's entry in an atomic and durable read-modify-write. If `change` returns
   * `undefined`, the entry is deleted.
   */
  async update(
    group: string,
    change: (entry: Entry) => Entry | undefined
  ): Promise<Entry | undefined> {
    const id = this.#idOf(group)
    const [before, after] = await writing(databaseName, entryStore, async transaction => {
      const store = transaction.objectStore(entryStore)
      const entry = ((await resultOf(store.get(id))) as Entry | undefined) ?? this.#blank(group)
      const changed = change(entry)
      if (changed === undefined) store.delete(id)
      else if (changed !== entry) store.put(changed)
      return [entry, changed] as const
    })
    if (after !== before) {
      const channel = webOrigin.openChannel(this.#channelName, () => undefined)
      channel.post(group)
      channel.close()
    }
    return after
  }

  /** Calls `listener` after each change of the group's entry, by this tab or by another tab. */
  onChange(group: string, listener: () => void, until: AbortSignal): void {
    const channel = webOrigin.openChannel<string, string>(this.#channelName, changed => {
      if (changed === group) listener()
    })
    until.addEventListener('abort', () => channel.close())
  }

  #idOf(group: string): string {
    return `${this.#database} ${group}`
  }

  #blank(group: string): Entry {
    return {
      format: 1,
      id: this.#idOf(group),
      database: this.#database,
      group,
      // A random id for this device, which it uses only in this group.
      device: toHex(realEnvironment.randomBytes(deviceBytes)),
      lastNumber: 0,
      isWanted: false,
      withdrawals: []
    }
  }
}

/**
 * Reads the entries of all apps at this origin. Apps with different names may share a service
 * worker, and then share its push subscription too.
 */
export function entriesOfOrigin(): Promise<readonly Entry[]> {
  return readStore(store => store.getAll() as IDBRequest<Entry[]>)
}

/**
 * Returns the device's next sequence number, which rises even if the clock goes back. A relay
 * orders the device's requests by it. The number is at least the time in milliseconds: a browser
 * profile that is restored from a backup has an old `lastNumber`, and must still exceed the numbers
 * that it has used since.
 */
export function nextNumber({ lastNumber }: Entry): number {
  return Math.max(lastNumber + 1, Math.floor(realEnvironment.wallMs()))
}

function readStore<Result>(
  request: (store: IDBObjectStore) => IDBRequest<Result>
): Promise<Result> {
  return withDatabase(databaseName, entryStore, database =>
    reading(database, entryStore, transaction =>
      resultOf(request(transaction.objectStore(entryStore)))
    )
  )
}
