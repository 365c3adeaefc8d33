/**
 * Tells whether a storage's IndexedDB database still has the first stored format, or is in the
 * middle of being rebuilt into the current one. Only then does the caller load the code for the
 * rebuild (`first-database.ts`), which keeps the rows in a temporary copy meanwhile.
 */
import type { IDBPDatabase } from 'idb'
import { copyNameOf } from '../connection.ts'

/** Both formats have version 1, and differ in their object stores. */
export function isFirstFormat({ objectStoreNames: stores }: IDBPDatabase): boolean {
  return stores.length === 2 && stores.contains('rows') && stores.contains('meta')
}

/** True if a copy from an interrupted rebuild may exist (`first-database.ts`). */
export async function mayHaveCopy(location: string): Promise<boolean> {
  return (await indexedDB.databases()).some(({ name }) => name === copyNameOf(location))
}
