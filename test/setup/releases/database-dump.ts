/**
 * All IndexedDB databases of a page's origin as JSON, and back. It knows nothing of what the
 * project stores in them.
 */
import { openDB } from 'idb'

export interface DatabaseDump {
  readonly name: string
  readonly version: number
  /** The key path of each object store that has one. */
  readonly keyPaths?: Readonly<Record<string, string>>
  readonly stores: Readonly<Record<string, readonly (readonly [key: unknown, value: unknown])[]>>
}

/** A value that JSON cannot hold. */
interface Tagged {
  readonly $: 'ArrayBuffer' | 'Uint8Array' | 'Blob' | 'undefined'
  readonly base64?: string
  /** In place of `base64`, the length of bytes that only hold room on the disk. */
  readonly random?: number
  /** The media type of a blob. */
  readonly type?: string
}

const mapFields = (record: object, change: (field: unknown) => unknown): object =>
  Object.fromEntries(Object.entries(record).map(([name, field]) => [name, change(field)]))

function dumped(value: unknown): unknown {
  if (value instanceof ArrayBuffer || value instanceof Uint8Array) {
    const letters = Array.from(value instanceof ArrayBuffer ? new Uint8Array(value) : value, byte =>
      String.fromCharCode(byte)
    )
    return {
      $: value instanceof ArrayBuffer ? 'ArrayBuffer' : 'Uint8Array',
      base64: btoa(letters.join(''))
    } satisfies Tagged
  }
  if (Array.isArray(value)) return value.map(dumped)
  if (
    value === null ||
    typeof value === 'string' ||
    typeof value === 'boolean' ||
    Number.isFinite(value)
  )
    return value
  if (typeof value === 'object' && value.constructor === Object) return mapFields(value, dumped)
  throw new Error(`a dump cannot hold ${Object.prototype.toString.call(value)}`)
}

function restored(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(restored)
  if (typeof value !== 'object' || value === null) return value
  if (!('$' in value)) return mapFields(value, restored)
  const { $: tag, base64 = '', random, type = '' } = value as Tagged
  if (tag === 'undefined') return undefined
  const letters = atob(base64)
  const bytes = new Uint8Array(random ?? letters.length).map((_zero, at) => letters.charCodeAt(at))
  if (tag === 'Blob') return new Blob([bytes], { type })
  return tag === 'ArrayBuffer' ? bytes.buffer : bytes
}

export async function dumpDatabases(): Promise<readonly DatabaseDump[]> {
  const dumps: DatabaseDump[] = []
  for (const { name = '' } of await indexedDB.databases()) {
    const database = await openDB(name)
    const stores: Record<string, DatabaseDump['stores'][string]> = {}
    for (const storeName of database.objectStoreNames) {
      const { store } = database.transaction(storeName)
      if (store.keyPath !== null || store.autoIncrement || store.indexNames.length > 0)
        throw new Error('a dump cannot hold key paths or indexes')
      const [keys, values] = await Promise.all([store.getAllKeys(), store.getAll()])
      stores[storeName] = keys.map((key, at) => [dumped(key), dumped(values[at])])
    }
    dumps.push({ name, version: database.version, stores })
    database.close()
  }
  return dumps
}

export async function loadDatabases(dumps: readonly DatabaseDump[]): Promise<void> {
  for (const { name, version, keyPaths = {}, stores } of dumps) {
    const database = await openDB(name, version, {
      upgrade: created => {
        for (const [storeName, records] of Object.entries(stores)) {
          const keyPath = keyPaths[storeName] ?? null
          const store = created.createObjectStore(storeName, { keyPath })
          for (const [key, value] of records)
            void store.put(
              restored(value),
              keyPath === null ? (restored(key) as IDBValidKey) : undefined
            )
        }
      }
    })
    database.close()
  }
}
