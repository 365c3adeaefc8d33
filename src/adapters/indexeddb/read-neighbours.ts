/**
 * Reads the rows that a commit is about to replace, for `indexeddb-storage.ts`, which needs their
 * sizes to keep its total of bytes.
 *
 * A commit of a change feed or of a batch has hundreds of keys that lie side by side, and most of
 * them have no row yet. A plain read makes one request to IndexedDB for each key. A range scan over
 * those keys answers for all of them in a few *chunks*, which are its steps (`scan-chunks.ts`).
 *
 * The reads take several transactions, so the caller must commit nothing meanwhile.
 */
import { fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { scanPageRows } from '../../dynamo/core/limits.ts'
import { after } from './page-cache.ts'
import type { ScanChunk, ChunkRequest } from './scan-chunks.ts'

/** A scan is used only for at least this many keys. Fewer keys are read one by one. */
const neighboursMin = 32
/**
 * The most IndexedDB records that one chunk reads from each object store. Small rows are stored in
 * *pages*, and a page is one record with many rows.
 */
const records = 4
/**
 * A chunk is *sparse* if it answers fewer than `neighboursMin` keys. After this many, the keys
 * count as spread wide, and the rest are read one by one. A single sparse chunk does not prove
 * that. A chunk that begins in pages which are cached in memory ends with those pages, and so may
 * be short even if the keys lie side by side.
 */
const sparseChunksMax = 2

interface Rows {
  read(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>
  chunk(wanted: ChunkRequest): Promise<ScanChunk>
}

/** Returns the stored row of each key, in the order of `keys`, or `undefined` where it has none. */
export async function readNeighbours(
  rows: Rows,
  keys: readonly Uint8Array[]
): Promise<readonly (Uint8Array | undefined)[]> {
  if (keys.length < neighboursMin) return rows.read(keys)
  const texts = keys.map(toMapKey)
  const found = new Map<string, Uint8Array | undefined>()
  // The first byte of a key says what kind of row it is. Each kind is scanned by itself, and `run`
  // holds its keys that have no answer yet.
  for (const kind of new Set(texts.map(text => text.slice(0, 1)))) {
    let run = texts.filter(text => text.slice(0, 1) === kind).sort()
    for (let sparse = 0; run.length >= neighboursMin && sparse < sparseChunksMax;) {
      const from = fromMapKey(run[0] as string)
      const before = fromMapKey(after(run.at(-1) as string))
      const chunk = await rows.chunk({
        range: { prefix: fromMapKey(kind), from, before },
        records,
        rowsMax: scanPageRows
      })
      // `chunk.rest` is the part of the range that is still unread. The chunk has thus read up to
      // the key `reached`, or to the end if there is no `rest`. A key in the part that was read has
      // no stored row unless the chunk has one for it.
      const reached = chunk.rest?.after && toMapKey(chunk.rest.after)
      const answered = run.filter(text => reached === undefined || text <= reached)
      for (const text of answered) found.set(text, undefined)
      for (const [key, row] of chunk.rows) found.set(toMapKey(key), row)
      if (answered.length < neighboursMin) sparse += 1
      run = run.slice(answered.length)
    }
  }
  const others = texts.filter(text => !found.has(text))
  const otherRows = await rows.read(others.map(fromMapKey))
  for (const [index, text] of others.entries()) found.set(text, otherRows[index])
  return texts.map(text => found.get(text))
}
