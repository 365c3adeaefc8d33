/**
 * Reads a server's storage for its continuous backup (`README.md`), in two ways. `watchCommits`
 * reports the rows of each commit, which are uploaded in batches called *segments*. `allRows` scans
 * all rows for a *snapshot*, and `sendBlocks` uploads them.
 *
 * Only the kinds of rows in `rowKinds` are backed up. A *large value* is one that has a row of its
 * own beside its record.
 */
import { concatBytes, fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { backupBlockBytes, streamObjectBytes } from '../../dynamo/core/limits.ts'
import type { Storage, StorageOperation } from '../../dynamo/ports/storage.ts'
import { decodeRow, keyOfRow } from '../../dynamo/protocol/machine/storage-layout.ts'
import { valueRowsOf } from '../../dynamo/protocol/replica/value-rows.ts'
import { intactPages, intactValues } from '../engine/disk/intact-rows.ts'
import { deleted, names, rowKinds, type Row } from './format.ts'
import type { SealedBucket } from './sealed-bucket.ts'

const kinds = Object.values(rowKinds)
const firstBytes = new Set(kinds.map(kind => kind.charCodeAt(0)))

/**
 * Calls `onCommit` with each commit, before its writer learns of it. It does so by replacing the
 * storage's `write`, so a peer without a backup runs no extra code for a commit. Returns the
 * function that puts the original `write` back.
 */
export function watchCommits(
  storage: Storage,
  onCommit: (rows: readonly Row[]) => void
): () => void {
  const write = storage.write.bind(storage)
  storage.write = batch => write(batch).then(() => onCommit(rowsOf(batch)))
  return () => void (storage.write = write)
}

/** The values are copied, since the writer may use their memory again. */
function rowsOf(batch: readonly StorageOperation[]): readonly Row[] {
  const rows: Row[] = []
  for (const operation of batch) {
    if (!firstBytes.has(operation.key[0] ?? 0)) continue
    const key = toMapKey(operation.key)
    if (kinds.some(kind => key.startsWith(kind)))
      rows.push([key, operation.type === 'put' ? new Uint8Array(operation.value) : deleted])
  }
  return rows
}

/**
 * Yields all rows for a snapshot. The caller's `files`, which are rows about the backed-up files,
 * come first. Each record comes right after its large values, so whoever reads the snapshot needs
 * to keep only the large values of one record in memory.
 */
export async function* allRows(
  storage: Storage,
  files: Iterable<Row>,
  damaged: (key: Uint8Array) => void
): AsyncGenerator<Row> {
  yield* files
  for (const kind of [rowKinds.revocation, rowKinds.grave, rowKinds.record])
    for await (const page of intactPages(storage, { prefix: fromMapKey(kind) }, damaged))
      for (const { key, value } of page) {
        const large =
          kind === rowKinds.record ? valueRowsOf(keyOfRow(key), decodeRow(value).record) : []
        if (large.length > 0) yield* rowsAt(storage, large, damaged)
        yield [toMapKey(key), new Uint8Array(value)]
      }
}

/**
 * Yields the large values at these keys. A value that has gone since its record was read is
 * skipped. A later write has superseded it, and that write is backed up in a segment.
 */
async function* rowsAt(
  storage: Storage,
  keys: readonly Uint8Array[],
  damaged: (key: Uint8Array) => void
): AsyncGenerator<Row> {
  for (const key of keys) {
    const [value] = await intactValues(storage, [key], damaged)
    if (value !== undefined) yield [toMapKey(key), value]
  }
}

export interface SentBlocks {
  readonly blocks: number
  readonly objects: readonly string[]
  readonly rowBytes: number
}

/**
 * Uploads the rows of a snapshot. Each server writes its backup as one *stream* of snapshots and
 * segments. `stream` is the number of that stream, and the snapshot begins after its segment
 * `from`. Rows are collected into *blocks*, each block is encrypted as a *frame*, and several
 * frames make one object in the bucket.
 */
export async function sendBlocks(
  sealed: SealedBucket,
  { stream, from }: { readonly stream: number; readonly from: number },
  rows: AsyncIterable<Row>,
  signal: AbortSignal
): Promise<SentBlocks> {
  const block: Row[] = []
  const frames: Uint8Array[] = []
  const objects: string[] = []
  let blocks = 0
  let rowBytes = 0
  let sealedAtBytes = 0
  const endBlock = async (isLast: boolean): Promise<void> => {
    signal.throwIfAborted()
    sealedAtBytes = rowBytes
    frames.push(await sealed.sealRows(names.blocks(stream, from, blocks++), {}, block.splice(0)))
    if (!isLast && frames.reduce((sum, { length }) => sum + length, 0) < streamObjectBytes) return
    const name = names.blocks(stream, from, blocks - frames.length)
    await sealed.bucket.replace(name, concatBytes(...frames.splice(0)))
    objects.push(name)
  }
  try {
    for await (const row of rows) {
      block.push(row)
      rowBytes += row[0].length + row[1].length
      if (rowBytes - sealedAtBytes >= backupBlockBytes) await endBlock(false)
    }
    await endBlock(true)
  } catch (error) {
    // The objects of a failed snapshot are deleted here. Nothing else is pruned until a snapshot
    // succeeds, so repeated attempts would otherwise fill the bucket.
    if (!signal.aborted) await sealed.bucket.delete(objects).catch(() => undefined)
    throw error
  }
  return { blocks, objects, rowBytes }
}
