/**
 * Lets a reloaded page skip a slow check of its storages, by telling a reload from a browser crash.
 *
 * Chromium keeps a log of its own below IndexedDB, and a crash can leave the end of that log half
 * written. `indexeddb-storage.ts` must rule out such a *torn log* when it opens a storage
 * (`chromium-log.ts`). A mere reload tears nothing. So a page that ends leaves a marker in
 * sessionStorage, which lists the storages that it has checked.
 *
 * The marker alone proves nothing, because a browser restores sessionStorage after a crash. The
 * proof is its timestamp. In a reload, the new page's navigation begins first, and the old page
 * writes the marker after that. After a crash, any marker is older than the new page. So a page
 * trusts only a marker that is dated within its own lifetime.
 */
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { crc32c } from '../rows/row-checksum.ts'

const KEY = 'dynamesh:checked-storages'

type ReloadMarker = readonly [wallMs: number, ids: readonly number[]]

class CheckedStorages {
  #known: Set<number> | undefined
  /**
   * The number of checks that are under way, plus all failures so far. Unless it is 0, no storage
   * counts as checked, and the page leaves no marker.
   */
  #pendingOrFailed = 0

  constructor() {
    // A test under Node.js may have IndexedDB, and no page.
    if ('addEventListener' in globalThis) addEventListener('pagehide', () => this.#writeMarker())
  }

  has(location: string): boolean {
    return this.#pendingOrFailed === 0 && this.#ids.has(idOf(location))
  }

  /**
   * Records the storage as checked, once `check` has succeeded. A check that fails stays counted in
   * `#pendingOrFailed` for good.
   */
  async add(location: string, check?: Promise<void>): Promise<void> {
    if (check !== undefined) {
      this.#pendingOrFailed += 1
      await check
      this.#pendingOrFailed -= 1
    }
    this.#ids.add(idOf(location))
  }

  /**
   * Call this when the browser's storage has failed. A full disk tears a log as a crash does, so
   * from now on no storage counts as checked.
   */
  invalidate(): void {
    this.#pendingOrFailed += 1
  }

  /**
   * The marker is read only on demand. The first use of sessionStorage blocks the page, and must
   * not delay its first rows.
   */
  get #ids(): Set<number> {
    return (this.#known ??= takeMarker())
  }

  #writeMarker(): void {
    const wallMs = Date.now()
    const ids = [...this.#ids]
    const marker: ReloadMarker = [wallMs, ids]
    try {
      if (this.#pendingOrFailed === 0 && ids.length > 0)
        sessionStorage.setItem(KEY, JSON.stringify(marker))
    } catch {
      // sessionStorage is full or denied. Without a marker, the next page checks again.
    }
  }
}

/**
 * The marker holds only a checksum of a storage's name. The name may be that of a user, which must
 * not outlast a sign-out.
 */
function idOf(location: string): number {
  return crc32c(encodeUtf8(location), ~0)
}

function takeMarker(): Set<number> {
  try {
    const [wallMs, ids] = JSON.parse(sessionStorage.getItem(KEY) ?? '[0]') as ReloadMarker
    sessionStorage.removeItem(KEY)
    const isFromReload = performance.timeOrigin < wallMs && wallMs <= Date.now()
    return new Set(isFromReload ? ids : [])
  } catch {
    // A worker has no sessionStorage, and a page may be denied it.
    return new Set()
  }
}

let ofThisPage: CheckedStorages | undefined

/**
 * Returns the one instance of this page. From the first call on, the page hands the marker on to
 * the next page, even if it opens no storage itself.
 */
export function checkedStorages(): CheckedStorages {
  return (ofThisPage ??= new CheckedStorages())
}
