/**
 * Reads and writes that leave little memory behind.
 *
 * In `classic-level`, a closed iterator keeps a copy of its last answer, and a chained batch keeps
 * all its rows. Only a full garbage collection frees them, and V8 does not know of that memory. So a
 * process that makes little other garbage would hold all that it has read or written.
 */
import type { BatchOperation, ClassicLevel, Iterator } from 'classic-level'
import { scanPageBytes } from '../../core/limits.ts'

export type Level = ClassicLevel<Uint8Array, Uint8Array>
type Row = [key: Uint8Array, value: Uint8Array]

/** At the limit, `nextv` no longer asks the engine. This method behind it does. */
interface EngineIterator {
  _nextv(size: number): Promise<unknown>
}

/** An iterator also keeps 64 bytes for each row that it was asked for at once. */
const rowsAtOnce = 128
/** To free less would not be worth a further call of the engine. */
const leftBytesMax = 4096

/** Reads until it has `scanPageBytes`, or `rowsMax` rows, which must be the iterator's limit. */
export async function readPage(
  iterator: Iterator<Level, Uint8Array, Uint8Array>,
  rowsMax: number
): Promise<readonly Row[]> {
  const rows: Row[] = []
  let [bytes, leftBytes] = [0, 0]
  while (rows.length < rowsMax && bytes < scanPageBytes) {
    const answer = await iterator.nextv(Math.min(rowsMax - rows.length, rowsAtOnce))
    if (answer.length === 0) break
    rows.push(...answer)
    leftBytes = answer.reduce((sum, [key, value]) => sum + key.length + value.length, 0)
    bytes += leftBytes
  }
  // An empty answer replaces the last one. Damage behind the page is none of this reader's concern.
  if (rows.length === rowsMax && leftBytes > leftBytesMax)
    await (iterator as unknown as EngineIterator)._nextv(1).catch(() => undefined)
  return rows
}

/**
 * Like a chained batch, but the engine frees it after the write. It takes longer for each row, and
 * copies none before `write`.
 */
export class ArrayBatch {
  readonly #level: Level
  readonly #operations: BatchOperation<Level, Uint8Array, Uint8Array>[] = []

  constructor(level: Level) {
    this.#level = level
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#operations.push({ type: 'put', key, value })
  }

  del(key: Uint8Array): void {
    this.#operations.push({ type: 'del', key })
  }

  write(options: { readonly sync: boolean }): Promise<void> {
    return this.#level.batch(this.#operations, options)
  }
}
