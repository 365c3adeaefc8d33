/**
 * A storage that works in every tab: one IndexedDB database per tab, told apart by a number.
 *
 * Only one tab at a time can have a database open. So with this storage the tabs of a site share
 * nothing: each is a peer of its own, with a database of its own. The first tab takes the database
 * `name`, further ones take `name~2`, `name~3` and so on, always the lowest that is free, so that
 * the databases of closed tabs are used again instead of piling up. A tab remembers its number, and
 * after a reload it waits a moment for that database, since the page from before the reload may not
 * have released its lock yet.
 *
 * It does not promise which tab gets which number once tabs were closed, nor that the tabs have the
 * same contents: that is what replication between their peers is for.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { browserTabsMax } from '../../dynamo/core/limits.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import type {
  ScanRange,
  Storage,
  StorageOperation,
  StorageRow,
  StorageStatus
} from '../../dynamo/ports/storage.ts'
import { indexedDbStorage } from './indexeddb-storage.ts'
import { Lifecycle } from '../rows/lifecycle.ts'
import { TabMemory } from './tab-memory.ts'

/**
 * How long a tab waits for the lock of the database that it remembers. After a reload, the lock's
 * holder is the tab's own previous page, which will release it, though slowly on a busy machine. If
 * the page was not reloaded, this tab may be a duplicate that has copied the number of a tab which
 * is still open. A long wait would not help then.
 */
const OWN_NUMBER_WAIT_MS = { reloaded: 10_000, otherwise: 1000 } as const

const thisTab = new TabMemory(() => sessionStorage)

/** Options of {@link tabStorage}. */
export interface TabStorageOptions {
  /**
   * Most bytes of keys and values in each tab's database; a growing write past it is refused with
   * `ERR_QUOTA`.
   * @default 256 MiB
   */
  readonly bytesMax?: number
}

/**
 * A storage in the browser's IndexedDB, one per tab: in the database `dynamesh:<name>`, or
 * `dynamesh:<name>~2` and so on while other tabs have the lower ones. The database is chosen at the
 * first `open`, and `status().location` then names it. If you close this storage and open it again,
 * it uses the same database.
 *
 * `open` rejects with `ERR_STORE_LOCKED` when 32 tabs have a database of this name open, and else
 * as `indexedDbStorage` does.
 *
 * @example await createPeer({ cluster: 'shop', storage: tabStorage('shop-data') })
 */
export function tabStorage(name: string, options: TabStorageOptions = {}): Storage {
  const isReloaded = performance
    .getEntriesByType('navigation')
    .some(entry => 'type' in entry && entry.type === 'reload')
  // The long wait is only for a reloaded page that has no database open yet (`holdsAny`).
  const ownWaitMs = OWN_NUMBER_WAIT_MS[isReloaded && !thisTab.holdsAny ? 'reloaded' : 'otherwise']
  return new TabStorage(name, options, { memory: thisTab, tabsMax: browserTabsMax, ownWaitMs })
}

/** The tab that a {@link TabStorage} is in. */
export interface Tab {
  readonly memory: TabMemory
  readonly tabsMax: number
  readonly ownWaitMs: number
}

/** See {@link tabStorage}. */
export class TabStorage implements Storage {
  readonly #name: string
  readonly #options: TabStorageOptions
  readonly #tab: Tab
  readonly #lifecycle: Lifecycle
  #storage: Storage
  /** Number of the database that this object has settled on. */
  #number: number | undefined

  constructor(name: string, options: TabStorageOptions, tab: Tab) {
    this.#name = name
    this.#options = options
    this.#tab = tab
    this.#storage = indexedDbStorage(name, options)
    this.#lifecycle = new Lifecycle(this.#storage.status().location)
  }

  async open(logger?: Logger): Promise<void> {
    await this.#lifecycle.open(async () => {
      const number =
        this.#number === undefined
          ? await this.#openFree(logger)
          : await this.#openNumber(this.#number, this.#tab.ownWaitMs, logger)
      this.#number = number
      this.#tab.memory.hold(this.#name, number, this.#tab.tabsMax)
    })
  }

  async close(): Promise<void> {
    await this.#lifecycle.close(async () => {
      await this.#storage.close()
      if (this.#number !== undefined) this.#tab.memory.release(this.#name, this.#number)
    })
  }

  read(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#storage.read(keys)
  }

  write(batch: readonly StorageOperation[]): Promise<void> {
    return this.#storage.write(batch)
  }

  scan(range: ScanRange): AsyncIterable<StorageRow> {
    return this.#storage.scan(range)
  }

  async *scanPages(range: ScanRange): AsyncGenerator<readonly StorageRow[], void, undefined> {
    if (this.#storage.scanPages !== undefined) yield* this.#storage.scanPages(range)
    else for await (const row of this.scan(range)) yield [row]
  }

  withoutLimit(work: () => Promise<void>): Promise<void> {
    return this.#storage.withoutLimit?.(work) ?? work()
  }

  async persist(): Promise<boolean> {
    return (await this.#storage.persist?.()) === true
  }

  get needsPageToPersist(): boolean {
    return this.#storage.needsPageToPersist === true
  }

  async erase(): Promise<void> {
    await this.#storage.erase?.()
  }

  status(): StorageStatus {
    return this.#storage.status()
  }

  /** Opens the database that this tab had, else the lowest that is free. */
  async #openFree(logger: Logger | undefined): Promise<number> {
    const { memory, tabsMax, ownWaitMs } = this.#tab
    const own = memory.recall(this.#name, tabsMax)
    const numbers = Array.from({ length: tabsMax }, (_, index) => index + 1).filter(
      number => number !== own
    )
    for (const number of own === undefined ? numbers : [own, ...numbers]) {
      try {
        return await this.#openNumber(number, number === own ? ownWaitMs : 0, logger)
      } catch (error) {
        if (!isStoreError(error) || error.code !== 'ERR_STORE_LOCKED') throw error
      }
    }
    throw allTakenError(this.#storage.status().location, tabsMax)
  }

  async #openNumber(
    number: number,
    lockWaitMs: number,
    logger: Logger | undefined
  ): Promise<number> {
    const storage = indexedDbStorage(numbered(this.#name, number), { ...this.#options, lockWaitMs })
    await storage.open(logger)
    this.#storage = storage
    return number
  }
}

export function numbered(name: string, number: number): string {
  return number === 1 ? name : `${name}~${number}`
}

function allTakenError(location: string, tabsMax: number): StoreError {
  const message = `The storage ${location} is in use in ${tabsMax} tabs, which is the most. Close one of them first, or choose another storage.`
  return new StoreError('ERR_STORE_LOCKED', message, { details: { location, tabsMax } })
}
