/**
 * Small storages of the first format, row by row, as `write.ts` had the real releases write them.
 */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import type { Storage, StorageRow } from '../../../src/dynamo/ports/storage.ts'

/** Keys and values in base64. */
export type DumpedRows = readonly (readonly [key: string, value: string])[]

export interface DumpedPeer {
  readonly peerId: string
  readonly rows: DumpedRows
}

export interface Fixture {
  /** A peer alone, with the keys of `odd-keys.ts`. */
  readonly single: DumpedPeer
  /**
   * The same after the second release has opened it, read it, and written `plain`, `cart:1`,
   * `['cart', '42']` and `new:key`.
   */
  readonly mixed: DumpedPeer
  /**
   * Five peers with the entries `cart:0` to `cart:29`. The last was away while each third was
   * changed and each third deleted.
   */
  readonly cluster: readonly DumpedPeer[]
  /**
   * Contexts of `single` in base64url: of `cart:42` before its second sibling came, and of a key
   * that nobody had written.
   */
  readonly tokens: { readonly halfSeen: string; readonly empty: string }
}

export const fixtureFile: URL = new URL('storages.json.gz', import.meta.url)
export const clusterName = 'shop'
export const clusterEntries = 30
/**
 * The request ids of the two siblings of `ids`. They differ only in the digits that the second
 * release overwrote.
 */
export const requestIds = [
  '0123456789abcdef0000000000000001',
  '0123456789abcdef0000000000000002'
] as const

export function readFixture(): Fixture {
  return JSON.parse(gunzipSync(readFileSync(fixtureFile)).toString()) as Fixture
}

export function rowsOf(dumped: DumpedRows): readonly StorageRow[] {
  const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'base64'))
  return dumped.map(([key, value]) => ({ key: bytes(key), value: bytes(value) }))
}

/**
 * Writes the rows into a storage that is closed, and returns it closed. Folders and memory hold
 * rows as they did in the first release.
 */
export async function filled<Disk extends Storage>(
  storage: Disk,
  rows: Iterable<StorageRow>
): Promise<Disk> {
  await storage.open()
  const batch: StorageRow[] = []
  const flush = (): Promise<void> =>
    storage.write(batch.splice(0).map(({ key, value }) => ({ type: 'put', key, value })))
  for (const row of rows) if (batch.push(row) === 1000) await flush()
  await flush()
  await storage.close()
  return storage
}

/**
 * The rows of `single`, and the one of its entry `cart:1` again as `many:0`, `many:1` and so on. A
 * row does not hold its own key.
 */
export function* withMany(
  { single }: Fixture,
  count: number
): Generator<StorageRow, void, undefined> {
  const rows = rowsOf(single.rows)
  const entry = rows.find(({ key }) => Buffer.from(key).toString() === 'rcart:1')
  if (entry === undefined) throw new Error('the fixture lacks cart:1')
  yield* rows
  for (let number = 0; number < count; number++)
    yield { key: new TextEncoder().encode(`rmany:${number}`), value: entry.value }
}
