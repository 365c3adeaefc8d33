/**
 * Reads one page of a range scan from LevelDB, for `level-engine.ts`.
 *
 * A page usually ends before its range does. But an iterator of `classic-level` that is closed
 * before its end has two traps, so `readPage` always brings it to an end first:
 *
 * - It skips a table file that cannot be read, and reports that only at its end. So a backup could
 *   lack rows without any error.
 * - It keeps a copy of its last answer until a full garbage collection, and V8 does not know of
 *   that memory. So a long scan could hold all that it has read.
 */
import type { ClassicLevel, IteratorOptions } from 'classic-level'
import { scanPageBytes } from '../../dynamo/core/limits.ts'

export type Level = ClassicLevel<Uint8Array, Uint8Array>
type Row = [key: Uint8Array, value: Uint8Array]

/**
 * A private method of the iterator. After an abort, the public `nextv` no longer calls the native
 * engine, but `_nextv` still does.
 */
interface EngineIterator {
  _nextv(size: number): Promise<unknown>
}

/**
 * The most rows in one call of `nextv`. The iterator keeps 64 bytes for each row that it was asked
 * for at once, so a larger number would waste memory.
 */
const rowsAtOnce = 256

/** Reads rows until the range ends, or the page has `rowsMax` rows or `scanPageBytes` bytes. */
export async function readPage(
  level: Level,
  range: IteratorOptions<Uint8Array, Uint8Array>,
  rowsMax: number
): Promise<readonly Row[]> {
  const enough = new AbortController()
  const iterator = level.iterator({
    ...range,
    highWaterMarkBytes: scanPageBytes,
    signal: enough.signal
  })
  try {
    const rows: Row[] = []
    for (let bytes = 0; rows.length < rowsMax && bytes < scanPageBytes;) {
      const answer = await iterator.nextv(Math.min(rowsMax - rows.length, rowsAtOnce))
      if (answer.length === 0) return rows
      rows.push(...answer)
      for (const [key, value] of answer) bytes += key.length + value.length
    }
    // The page is full, but the range may have more rows. After the abort, one more call of the
    // native engine makes the iterator end as if the range were over, without reading those rows.
    // It reports any unreadable file, and an empty answer replaces the last one that it has kept.
    enough.abort('The page is full.')
    await (iterator as unknown as EngineIterator)._nextv(1).catch(unlessAborted)
    return rows
  } finally {
    await iterator.close()
  }
}

function unlessAborted(error: unknown): void {
  if ((error as { readonly code?: unknown }).code !== 'LEVEL_ABORTED') throw error
}
