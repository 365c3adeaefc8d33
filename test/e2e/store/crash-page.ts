/**
 * The page that indexeddb-crash.test.ts kills and reloads. It writes pairs of rows as fast as it
 * can, reports each acknowledgement, and later reads back the stored rows.
 */
import { openDB } from 'idb'
import { systemRandom } from '../../../src/adapters/system/system-random.ts'
import { indexedDbStorage } from '../../../src/adapters/indexeddb/indexeddb-storage.ts'
import type { StorageOperation } from '../../../src/dynamo/ports/storage.ts'
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { bytesOf, textOf } from '../../../src/conformance/storage-tools.ts'

/** What the test calls in the page, as `crashPage`. */
export interface CrashPage {
  /**
   * Writes for as long as the page lives, eight at a time, and calls `acknowledged` with each
   * number that is durable.
   */
  writeForever(first: number, isFilling: boolean): Promise<void>
  /** Opens the storage and leaves it open, as an app does. */
  open(): Promise<void>
  /** Opens, calls `beforeWrite`, and returns the code of a write's error. */
  writeOnce(): Promise<unknown>
  /**
   * Writes more than the quota allows, while another transaction keeps that write from beginning.
   * Returns the code of the error.
   */
  writeTooMuchWhileQueued(): Promise<unknown>
  /** The numbers whose two rows are intact. Throws if it finds any other row. */
  writtenNumbers(): Promise<{ readonly numbers: readonly number[]; readonly isAccounted: boolean }>
  /**
   * Writes large rows until one is refused. Returns the error and the number of acknowledged rows.
   */
  writeUntilRefused(): Promise<{
    readonly code: string
    readonly outcome: string
    readonly rows: number
  }>
  /**
   * Writes small rows until one is refused, and deletes them all, some at a time. Returns the rows
   * before, and after reopening.
   */
  fillAndDelete(): Promise<readonly [before: number, after: number]>
  /**
   * Deletes one large row, reads all others and writes one more. Returns the row count after
   * reopening the storage.
   */
  deleteAndGoOn(rows: number, mayWrite: boolean): Promise<number>
}

declare const acknowledged: (number: number) => void
declare const beforeWrite: () => void

const storage = indexedDbStorage('crash')

const valueOf = (number: number): Uint8Array => new Uint8Array(number % 300).fill(number)

/** Rewrites one of a few rows, to fill the log. So the page is often killed in a checkpoint. */
const filler = (number: number): StorageOperation => ({
  type: 'put',
  key: bytesOf(`filler/${number % 999}`),
  value: new Uint8Array(2000)
})

async function writeForever(first: number, isFilling: boolean): Promise<void> {
  await storage.open()
  let next = first
  const writer = async (): Promise<never> => {
    for (;;) {
      const number = next++
      const pair = ['a', 'b'].map((half): StorageOperation => ({
        type: 'put',
        key: bytesOf(`${half}/${number}`),
        value: valueOf(number)
      }))
      await storage.write([
        ...pair,
        ...(isFilling ? [1, 2, 3, 4].map(step => filler(4 * number + step)) : [])
      ])
      acknowledged(number)
    }
  }
  for (let index = 0; index < 8; index++) void writer()
}

async function writeOnce(): Promise<unknown> {
  await storage.open()
  beforeWrite()
  return storage
    .write([{ type: 'put', key: bytesOf('a'), value: valueOf(1) }])
    .catch((error: unknown) => isStoreError(error) && error.code)
}

async function writeTooMuchWhileQueued(): Promise<unknown> {
  await storage.open()
  const [{ name = '' } = {}] = await indexedDB.databases()
  const other = await openDB(name)
  const meta = other.transaction('meta', 'readwrite').store
  const value = systemRandom().bytes(900_000)
  let code: unknown
  void storage.write(['a', 'b', 'c'].map(key => ({ type: 'put', key: bytesOf(key), value }))).then(
    () => (code = 'written'),
    (error: unknown) => (code = isStoreError(error) && error.code)
  )
  // A transaction stays open for as long as it has a request.
  // oxlint-disable-next-line no-unmodified-loop-condition -- The write's end sets the variable.
  while (code === undefined) await meta.get('epoch')
  other.close()
  return code
}

async function writtenNumbers(): Promise<{
  readonly numbers: readonly number[]
  readonly isAccounted: boolean
}> {
  await storage.open()
  const [first, second] = [new Set<number>(), new Set<number>()]
  let bytes = 0
  for await (const { key, value } of storage.scan({ prefix: new Uint8Array() })) {
    const [half, digits] = (textOf(key) as string).split('/')
    bytes += key.length + value.length
    if (half === 'filler') continue
    const number = Number(digits)
    if (textOf(value) !== textOf(valueOf(number)))
      throw new Error(`row ${half}/${digits} is not as it was written`)
    ;(half === 'a' ? first : second).add(number)
  }
  if (first.size !== second.size || [...first].some(number => !second.has(number)))
    throw new Error('half a batch was applied')
  const isAccounted = storage.status().bytes === bytes
  await storage.close()
  return { numbers: [...first], isAccounted }
}

const large = indexedDbStorage('large', { bytesMax: Number.MAX_SAFE_INTEGER })
const largeRow = (number: number): StorageOperation => ({
  type: 'put',
  key: bytesOf(`large/${number}`),
  value: new Uint8Array(256 * 1024).fill(number)
})

async function writeUntilRefused(): Promise<{
  readonly code: string
  readonly outcome: string
  readonly rows: number
}> {
  await large.open()
  for (let rows = 0; ; rows++) {
    try {
      await large.write([largeRow(rows)])
    } catch (error) {
      if (!isStoreError(error)) throw error
      return { code: error.code, outcome: error.outcome, rows }
    }
  }
}

async function deleteAndGoOn(rows: number, mayWrite: boolean): Promise<number> {
  await large.write([{ type: 'delete', key: bytesOf(`large/${mayWrite ? 0 : 1}`) }])
  if (mayWrite) await large.write([largeRow(rows)])
  await large.close()
  await large.open()
  let found = 0
  let bytes = 0
  for await (const { key, value } of large.scan({ prefix: new Uint8Array() })) {
    const number = Number((textOf(key) as string).split('/')[1])
    if (value.some(byte => byte !== (number & 255)))
      throw new Error(`row ${number} is not as it was written`)
    found += 1
    bytes += key.length + value.length
  }
  if (large.status().bytes !== bytes) throw new Error('the bytes are not those of the rows')
  return found
}

async function fillAndDelete(): Promise<readonly [before: number, after: number]> {
  await storage.open()
  const row = (number: number): StorageOperation => ({
    type: 'put',
    key: bytesOf(`${number}`),
    value: crypto.getRandomValues(new Uint8Array(1000))
  })
  const write = (from: number, rows: number): Promise<boolean> =>
    storage.write(Array.from({ length: rows }, (_, index) => row(from + index))).then(
      () => true,
      (error: unknown) =>
        isStoreError(error) && error.code === 'ERR_QUOTA' ? false : Promise.reject(error as Error)
    )
  let before = 0
  for (const rows of [100, 10, 1]) while (await write(before, rows)) before += rows
  for (let from = 0; from < before; from += 50)
    await storage.write(
      Array.from({ length: 50 }, (_, index) => ({
        type: 'delete',
        key: bytesOf(`${from + index}`)
      }))
    )
  await storage.close()
  await storage.open()
  let after = 0
  for await (const _ of storage.scan({ prefix: new Uint8Array() })) after += 1
  return [before, after]
}

Object.assign(globalThis, {
  crashPage: {
    open: () => storage.open(),
    writeForever,
    writeOnce,
    writeTooMuchWhileQueued,
    writtenNumbers,
    writeUntilRefused,
    deleteAndGoOn,
    fillAndDelete
  } satisfies CrashPage
})
