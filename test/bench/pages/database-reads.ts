/** How often a page of dynamesh reads its database: the bytes that it gets, to those that it has. */
import type { BareTab } from '../browser/bare-browser.ts'

const stores = ['log', 'pages', 'large']

/** To be called before the page is opened. It costs CPU time, so such a visit is not timed. */
export async function countReads(tab: BareTab): Promise<void> {
  await tab.send('Page.enable', {})
  await tab.send('Page.addScriptToEvaluateOnNewDocument', {
    source: `(${String(counting)})(${JSON.stringify(stores)})`
  })
}

export async function timesRead(tab: BareTab): Promise<number> {
  return Number(await tab.evaluate(`(${String(readOverStored)})(${JSON.stringify(stores)})`))
}

function counting(names: readonly string[]): void {
  const count = { bytes: 0 }
  Reflect.set(globalThis, 'databaseReads', count)
  for (const method of ['get', 'getAll', 'openCursor'] as const) {
    const plain = Reflect.get(IDBObjectStore.prototype, method) as (
      ...input: unknown[]
    ) => IDBRequest
    Reflect.set(
      IDBObjectStore.prototype,
      method,
      function (this: IDBObjectStore, ...input: unknown[]) {
        const request = plain.apply(this, input)
        if (names.includes(this.name))
          request.addEventListener('success', () => {
            const found: unknown =
              request.result instanceof IDBCursorWithValue ? request.result.value : request.result
            for (const record of [found].flat() as (Uint8Array | undefined)[])
              count.bytes += record?.byteLength ?? 0
          })
        return request
      }
    )
  }
}

/** Reads everything once more, which the count then grows by. */
async function readOverStored(names: readonly string[]): Promise<number> {
  const count = Reflect.get(globalThis, 'databaseReads') as { bytes: number }
  const read = count.bytes
  const done = <Result>(request: IDBRequest<Result>): Promise<Result> =>
    new Promise(resolve => request.addEventListener('success', () => resolve(request.result)))
  const database = await done(indexedDB.open('dynamesh:bench'))
  for (const name of names) await done(database.transaction(name).objectStore(name).getAll())
  database.close()
  return read / (count.bytes - read)
}
