/**
 * The `Device` of a browser (`device.ts`). It stores files in an IndexedDB database of their own,
 * so that they do not count against a peer's limits. Tabs tell each other of changes by a
 * `BroadcastChannel`. Each file has a *row* of metadata, which says whether the file is *sent*
 * (uploaded) and *kept* (pinned by the app for offline use).
 */
import { freeingSpaceIfFull } from '../adapters/indexeddb/full-disk.ts'
import { webOrigin } from '../adapters/system/web-origin.ts'
import { StoreError } from '../dynamo/core/errors.ts'
import { BrowserDatabase, databaseNameOf } from './browser-database.ts'
import {
  diskError,
  partBytesMax,
  type Device,
  type Row,
  type TabMessage,
  type Upload
} from './device.ts'
import { inMemory } from './chunks.ts'
import { SendingLock } from './sending-lock.ts'
import { releaseStaleBlobs, releaseStaleBlobsSoon } from './stale-blobs.ts'

const copiedBytesMax = 64 * 2 ** 20

export async function openBrowserDevice(
  storage: string,
  onMessage: (message: TabMessage) => void
): Promise<Device> {
  if (globalThis.indexedDB === undefined || globalThis.navigator?.locks === undefined)
    throw new StoreError(
      'ERR_IDB_UNAVAILABLE',
      'Files need IndexedDB and Web Locks. Serve the page over https, and allow site data.'
    )
  const name = databaseNameOf(storage)
  const receive = (message: TabMessage): void => {
    releaseAfter(message)
    onMessage(message)
  }
  const database = new BrowserDatabase(name, () => receive({ kind: 'forgotten' }))
  await freeingSpaceIfFull(() => database.open()).catch((error: unknown) => {
    database.close()
    throw error
  })
  const lock = new SendingLock(webOrigin, name)
  const channel = new BroadcastChannel(name)
  channel.onmessage = ({ data }: MessageEvent<TabMessage>) => receive(data)
  const onOnline = (): void => onMessage({ kind: 'changed' })
  addEventListener('online', onOnline)
  return {
    rows: () => database.rows(),
    read: path => database.read(path),
    add: async (row, blob) => {
      const stored = row.isSent ? blob : await copyOf(blob)
      const add = (): Promise<void> => database.add(row, stored)
      // On a full disk, `freeingSpaceIfFull` evicts cached files and tries again. A file that is
      // itself only cached is not worth that.
      return row.isSent && !row.isKept ? add() : freeingSpaceIfFull(add)
    },
    change: (path, change) => changeRow(database, path, change),
    clear: check => {
      // Blobs that were read earlier would keep the deleted files on the disk (see `releaseAfter`).
      // They are released at once, since the app may leave the page as soon as it has signed out.
      releaseStaleBlobs()
      return database.clear(check)
    },
    withSendLock: (send, signal) => lock.hold(send, signal),
    broadcast: message => {
      releaseAfter(message)
      channel.postMessage(message)
    },
    put,
    close: () => {
      removeEventListener('online', onOnline)
      channel.close()
      lock.close()
      database.close()
    }
  }
}

/**
 * Changes a file's row. On a full disk, caches are evicted to record that a file is sent or kept,
 * but not merely to record when it was read.
 */
function changeRow(
  database: BrowserDatabase,
  path: string,
  change: (row: Row) => Row | undefined
): Promise<void> {
  let deservesSpace = false
  const write = (): Promise<void> =>
    database.change(path, before => {
      const after = change(before)
      deservesSpace =
        after !== undefined && (after.isSent !== before.isSent || after.isKept !== before.isKept)
      return after
    })
  return write().catch((error: unknown) => {
    if (!deservesSpace || diskError(error).code !== 'ERR_QUOTA') throw error
    return freeingSpaceIfFull(write)
  })
}

/**
 * Chromium keeps a deleted file on the disk while a tab has a `Blob` that was read from it, even if
 * that blob is garbage. So this forces a garbage collection (`stale-blobs.ts`) after each message
 * that means deleted files: a sign-out (`forgotten`), a lost permission to read (`forbidden`), and
 * an eviction on a full disk.
 */
function releaseAfter(message: TabMessage): void {
  if (message.kind === 'forgotten' || message.kind === 'forbidden' || 'isDiskFull' in message)
    releaseStaleBlobsSoon()
}

/**
 * Copies a blob into memory before it is stored. That is for Chromium's private windows, where
 * IndexedDB stores only the path of a file that the user has chosen. The upload would then fail if
 * she deleted the original. In other windows IndexedDB copies the bytes itself. A blob above
 * `copiedBytesMax` is returned as it is.
 */
async function copyOf(blob: Blob): Promise<Blob> {
  return blob.size > copiedBytesMax ? blob : new Response(blob.stream()).blob()
}

/** Uploads by `XMLHttpRequest`, because `fetch` reports no progress of an upload. */
async function put({
  url,
  headers,
  withCookies,
  blob,
  signal,
  onProgress
}: Upload): ReturnType<Device['put']> {
  // Chromium can hold on to the body of a request. If that body were the stored blob, its file
  // would stay on the disk after a delete. So a small body is copied into memory.
  const body = blob.size > partBytesMax ? blob : await inMemory(blob)
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const request = new XMLHttpRequest()
    request.open('PUT', url)
    request.withCredentials = withCookies
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value)
    request.upload.onprogress = ({ loaded }) => onProgress(loaded)
    request.onload = () => resolve({ status: request.status, text: request.responseText })
    request.onloadend = () => reject(new Error('The upload broke off.'))
    signal.addEventListener('abort', () => request.abort())
    request.send(body)
  })
}
