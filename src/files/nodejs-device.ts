/**
 * The `Device` of Node.js (`device.ts`): it stores files in a folder that one process uses. Each
 * file has its bytes in `blobs/`, and its metadata, which is called its *row*, in `rows/`. The row
 * is written last and deleted first, so every row has its bytes.
 */
import { createHash } from 'node:crypto'
import { openAsBlob } from 'node:fs'
import { readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Mutex } from '../store/support/mutex.ts'
import { shortText } from '../store/support/responses.ts'
import { partBytesMax, type Device, type Row, type Upload } from './device.ts'
import { chunkBytes } from './chunks.ts'
import { isHash } from './reference.ts'
import {
  deleteIfOld,
  deleteOldDrafts,
  namesIn,
  atomicWriteIn
} from '../adapters/filesystem/atomic-files.ts'

export async function openNodejsDevice(folder: string): Promise<Device> {
  const nameOf = (path: string): string => createHash('sha256').update(path).digest('hex')
  const fileOf = (kind: 'rows' | 'blobs', path: string): string => join(folder, kind, nameOf(path))
  const rows = new Map<string, Row>()
  // Only names that are hashes are read, because a file manager may have left files of its own
  // here, such as `.DS_Store`.
  const names = new Set((await namesIn(join(folder, 'rows'))).filter(isHash))
  for (const name of names) {
    const row = JSON.parse(await readFile(join(folder, 'rows', name), 'utf8')) as Row
    rows.set(row.path, row)
  }
  // A crash can leave bytes without a row, and the temporary files (drafts) of atomic writes.
  for (const name of await namesIn(join(folder, 'blobs')))
    if (!names.has(name) && isHash(name)) await deleteIfOld(join(folder, 'blobs', name))
  await deleteOldDrafts(folder)

  const mutex = new Mutex()
  const save = async (row: Row): Promise<void> => {
    await atomicWriteIn(folder, fileOf('rows', row.path), JSON.stringify(row), rename)
    rows.set(row.path, row)
  }
  const remove = async (path: string): Promise<void> => {
    await rm(fileOf('rows', path), { force: true })
    rows.delete(path)
    await rm(fileOf('blobs', path), { force: true })
  }
  return {
    rows: async () => [...rows.values()],
    read: path =>
      mutex.run(async () => {
        const row = rows.get(path)
        return row && { row, blob: await openAsBlob(fileOf('blobs', path)) }
      }),
    add: (row, blob) =>
      mutex.run(async () => {
        if (rows.has(row.path)) return
        await atomicWriteIn(folder, fileOf('blobs', row.path), chunksOf(blob), rename)
        await save(row)
      }),
    change: (path, change) =>
      mutex.run(async () => {
        const before = rows.get(path)
        const after = before && change(before)
        await (after ? save(after) : remove(path))
      }),
    clear: check =>
      mutex.run(async () => {
        check([...rows.values()])
        for (const path of rows.keys()) await remove(path)
      }),
    // Only one process uses the folder, so there is nobody to lock out or to notify.
    withSendLock: (send, signal) => send(signal),
    broadcast: () => {},
    put,
    close: () => {}
  }
}

async function* chunksOf(
  blob: Blob,
  onProgress?: Upload['onProgress']
): AsyncGenerator<Uint8Array> {
  // A large file is uploaded in parts of up to `partBytesMax`, each a slice of the file's blob.
  // Node.js reads a slice of such a slice wrongly. So a blob that is small enough to be a part is
  // read whole, and cut up in memory.
  const whole = blob.size <= partBytesMax ? new Uint8Array(await blob.arrayBuffer()) : undefined
  for (let start = 0; start < blob.size; start += chunkBytes) {
    yield (
      whole?.subarray(start, start + chunkBytes) ??
      new Uint8Array(await blob.slice(start, start + chunkBytes).arrayBuffer())
    )
    onProgress?.(Math.min(start + chunkBytes, blob.size))
  }
}

async function put({ url, headers, blob, signal, onProgress }: Upload): ReturnType<Device['put']> {
  const streamed = { body: chunksOf(blob, onProgress) as unknown as BodyInit, duplex: 'half' }
  const response = await fetch(url, {
    method: 'PUT',
    headers: { ...headers, 'content-length': String(blob.size) },
    // If `fetch` may follow a redirect, it keeps a copy of the body, to send it again.
    redirect: 'error',
    signal,
    ...streamed
  })
  return { status: response.status, text: await shortText(response) }
}
