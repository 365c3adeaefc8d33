/** Reads the rows of a database without its lock and without an epoch. It creates nothing, and leaves no connection open. */
import { scanPageRows } from '../../core/limits.ts'
import type { Storage } from '../../ports/storage.ts'
import { scanBounds } from '../rows/key-text.ts'
import { decodeRow } from '../rows/row-checksum.ts'
import { damagedError, unavailableError } from './indexeddb-error.ts'

/** `scan` goes forwards and has no limit. A database that does not exist has no rows. */
export function readOnlyRows(location: string): Pick<Storage, 'read' | 'scan'> {
  const checked = (key: Uint8Array, row: unknown): Uint8Array => {
    const value = decodeRow(key, row as Uint8Array)
    if (value === undefined) throw damagedError(location, key)
    return value
  }
  return {
    read: async keys => {
      const rows = await results(location, store => keys.map(key => store.get(key.slice())))
      return keys.map((key, index) => (rows[index] === undefined ? undefined : checked(key, rows[index])))
    },
    async *scan(range) {
      for (let bounds = scanBounds(range); bounds !== undefined;) {
        const { from, end, isBehind } = bounds
        // An array sorts after every binary key.
        const page = IDBKeyRange.bound(from, end ?? [], isBehind, true)
        const [keys = [], rows = []] = (await results(location, store => [
          store.getAllKeys(page, scanPageRows),
          store.getAll(page, scanPageRows)
        ])) as [ArrayBuffer[]?, unknown[]?]
        for (const [index, key] of keys.map(each => new Uint8Array(each)).entries()) yield { key, value: checked(key, rows[index]) }
        const last = keys[scanPageRows - 1]
        bounds = last && scanBounds({ ...range, after: new Uint8Array(last) })
      }
    }
  }
}

async function results(location: string, ask: (rows: IDBObjectStore) => readonly IDBRequest[]): Promise<readonly unknown[]> {
  const resultOf = (request: IDBRequest): Promise<unknown> =>
    new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result)
      request.onerror = () => reject(unavailableError(location, request.error))
    })
  const opening = indexedDB.open(location)
  const absent = new Promise<undefined>(resolve => {
    opening.onupgradeneeded = () => {
      opening.transaction?.abort()
      resolve(undefined)
    }
  })
  const database = (await Promise.race([absent, resultOf(opening)])) as IDBDatabase | undefined
  if (database === undefined) return []
  try {
    const transaction = database.transaction('rows')
    const requests = ask(transaction.objectStore('rows'))
    transaction.commit()
    return await Promise.all(requests.map(resultOf))
  } finally {
    database.close()
  }
}
