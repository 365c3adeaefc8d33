/** Bypasses the storage, to look at its database or to damage it. */
import { deleteDB, openDB, type IDBPDatabase } from 'idb'
import { toMapKey } from '../../src/dynamo/core/bytes/bytes.ts'
import { unpack } from '../../src/adapters/indexeddb/packed-rows.ts'

export function removeDatabase(name: string): Promise<void> {
  return deleteDB(`dynamesh:${name}`)
}

export async function withDatabase<Result>(
  name: string,
  use: (database: IDBPDatabase) => Promise<Result>
): Promise<Result> {
  const database = await openDB(`dynamesh:${name}`)
  return use(database).finally(() => database.close())
}

/**
 * Flips a bit in each record that has the small row of `key`: in the row's last byte, or in the
 * head of the record.
 */
export function flipStoredBit(
  name: string,
  key: Uint8Array,
  where: 'row' | 'head' = 'row'
): Promise<void> {
  return withDatabase(name, async database => {
    for (const store of ['log', 'pages']) {
      const [places, records] = await Promise.all([
        database.getAllKeys(store),
        database.getAll(store) as Promise<Uint8Array[]>
      ])
      for (const [index, record] of records.entries()) {
        const row = unpack(record)?.rows.find(([text]) => text === toMapKey(key))?.[1]
        if (row === undefined) continue
        const at = where === 'row' ? row.byteOffset - record.byteOffset + row.length - 1 : 20
        record[at] = (record[at] as number) ^ 4
        await database.put(store, record, places[index])
      }
    }
  })
}
