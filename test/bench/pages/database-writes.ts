/** The bytes that a tab gives IndexedDB to store, in any of its databases. */
import type { BareTab } from '../browser/bare-browser.ts'

/** To be called before the page is opened. It costs CPU time, so such a visit is not timed. */
export async function countWrites(tab: BareTab): Promise<void> {
  await tab.send('Page.enable', {})
  await tab.send('Page.addScriptToEvaluateOnNewDocument', { source: `(${String(counting)})()` })
}

export async function writtenBytes(tab: BareTab): Promise<number> {
  return Number(await tab.evaluate(`sessionStorage.getItem('writtenBytes')`))
}

/** The count outlives a reload, so it includes what a page writes as it goes. */
function counting(): void {
  const bytesOf = (value: unknown): number => {
    if (value === undefined || value === null) return 0
    if (typeof value === 'string') return value.length
    if (value instanceof Blob) return value.size
    if (value instanceof ArrayBuffer || ArrayBuffer.isView(value)) return value.byteLength
    if (typeof value !== 'object') return 8
    const parts: unknown[] = Array.isArray(value) ? value : Object.entries(value)
    return parts.reduce<number>((sum, part) => sum + bytesOf(part), 0)
  }
  for (const [prototype, method] of [
    [IDBObjectStore.prototype, 'put'],
    [IDBObjectStore.prototype, 'add'],
    [IDBCursor.prototype, 'update']
  ] as const) {
    const plain = Reflect.get(prototype, method) as (...input: unknown[]) => IDBRequest
    Reflect.set(prototype, method, function (this: unknown, ...input: unknown[]) {
      const before = Number(sessionStorage.getItem('writtenBytes'))
      sessionStorage.setItem('writtenBytes', String(before + bytesOf(input)))
      return plain.apply(this, input)
    })
  }
}
