/** Counts what a page reads from IndexedDB and writes to it. It must run before the app does. */
import { unpack } from '../../../../src/adapters/indexeddb/packed-rows.ts'

export const meter = { rowsRead: 0, bytesWritten: 0 }

type Call = (this: IDBObjectStore, ...input: unknown[]) => IDBRequest

function observe(method: string, see: (request: IDBRequest, input: unknown) => void): void {
  const plain = Reflect.get(IDBObjectStore.prototype, method) as Call
  const observed: Call = function (...input) {
    const request = plain.apply(this, input)
    see(request, input[0])
    return request
  }
  Reflect.set(IDBObjectStore.prototype, method, observed)
}

for (const method of ['get', 'getAll', 'openCursor'])
  observe(method, request =>
    request.addEventListener('success', () => {
      const found: unknown = request.result
      const records = [found instanceof IDBCursorWithValue ? found.value : (found ?? [])].flat()
      for (const record of records) meter.rowsRead += unpack(record)?.rows.length ?? 1
    })
  )

for (const method of ['put', 'add'])
  observe(method, (_, value) => {
    meter.bytesWritten += value instanceof Uint8Array ? value.length : JSON.stringify(value).length
  })

/**
 * Makes the machine seem infinitely fast, so that no count depends on its load: no timer of 50 ms or
 * more fires until the returned function is called.
 */
export function holdTimers(): () => void {
  const { setTimeout: plain, clearTimeout: clear } = window
  const released = Promise.withResolvers<void>()
  const cleared = new Set<unknown>()
  Object.assign(window, {
    // The timers of the peer would run there.
    Worker: undefined,
    setTimeout: (wake: () => void, delayMs = 0) => {
      const whenReleased = (): void =>
        void released.promise.then(() => (cleared.has(timer) ? undefined : wake()))
      const timer: number = plain(delayMs < 50 ? wake : whenReleased, delayMs)
      return timer
    },
    clearTimeout: (timer: number) => {
      cleared.add(timer)
      clear(timer)
    }
  })
  return released.resolve
}
