/**
 * The storages for which this run of the browser has already ruled out a torn log
 * (`chromium-log.ts`). A page tells the next page of its tab, so that a reload is not taken for a
 * crash.
 *
 * A note alone proves nothing, because a browser restores sessionStorage after a crash. Its time
 * does. The next page's navigation begins while the old page still lives, and the old page writes
 * the note only after that. So a note from within a page's own life is from the same run.
 */
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { crc32c } from '../rows/row-checksum.ts'

const KEY = 'dynamesh:checked-storages'

type Note = readonly [wallMs: number, ids: readonly number[]]

class CheckedStorages {
  #known: Set<number> | undefined
  /** Checks that are under way, and failures. */
  #doubts = 0

  constructor() {
    // A test under Node.js may have IndexedDB, and no page.
    if ('addEventListener' in globalThis) addEventListener('pagehide', () => this.#leaveNote())
  }

  has(location: string): boolean {
    return this.#doubts === 0 && this.#ids.has(idOf(location))
  }

  /** Counts from the moment at which `check` has succeeded. */
  async add(location: string, check?: Promise<void>): Promise<void> {
    if (check !== undefined) {
      this.#doubts += 1
      await check
      this.#doubts -= 1
    }
    this.#ids.add(idOf(location))
  }

  /** The browser's storage has failed. A full disk tears a log as a crash does. */
  doubt(): void {
    this.#doubts += 1
  }

  /** The first use of sessionStorage blocks the page, so it does not come before the first rows. */
  get #ids(): Set<number> {
    return (this.#known ??= takeNote())
  }

  #leaveNote(): void {
    const note: Note = [Date.now(), [...this.#ids]]
    try {
      if (this.#doubts === 0 && note[1].length > 0)
        sessionStorage.setItem(KEY, JSON.stringify(note))
    } catch {
      // Full or denied: the next page checks again.
    }
  }
}

/** The name of a storage may be that of a user, which must not outlast a sign-out. */
function idOf(location: string): number {
  return crc32c(encodeUtf8(location), ~0)
}

function takeNote(): Set<number> {
  try {
    const [wallMs, ids] = JSON.parse(sessionStorage.getItem(KEY) ?? '[0]') as Note
    sessionStorage.removeItem(KEY)
    return new Set(performance.timeOrigin < wallMs && wallMs <= Date.now() ? ids : [])
  } catch {
    // A worker has no sessionStorage, and a page may be denied it.
    return new Set()
  }
}

let ofThisPage: CheckedStorages | undefined

/** From the first call on, this page passes the note on, also if it opens no storage itself. */
export function checkedStorages(): CheckedStorages {
  return (ofThisPage ??= new CheckedStorages())
}
