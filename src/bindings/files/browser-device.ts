/** Files in an IndexedDB database of their own, so that they take no room from a peer's bounds. */
import { deleteDB, openDB, type DBSchema, type IDBPDatabase, type IDBPTransaction } from 'idb'
import { StoreError } from '../../core/errors.ts'
import { closedError, type Device, type News, type Row, type Upload } from './device.ts'

/** Blobs lie apart, because changing a row would otherwise write its blob again. */
interface Schema extends DBSchema {
  rows: { key: string; value: Row }
  blobs: { key: string; value: Blob }
}
type Writing = IDBPTransaction<Schema, ['rows', 'blobs'], 'readwrite'>

const copiedBytesMax = 64 * 2 ** 20

export async function openBrowserDevice(
  storage: string,
  onNews: (news: News) => void
): Promise<Device> {
  if (globalThis.indexedDB === undefined || globalThis.navigator?.locks === undefined)
    throw new StoreError(
      'ERR_IDB_UNAVAILABLE',
      'Files need IndexedDB and Web Locks. Serve the page over https, and allow site data.'
    )
  const name = `dynamesh-files:${storage}`
  let opened: Promise<IDBPDatabase<Schema>> | undefined
  let isClosed = false
  // The browser may close a database at any time. The next call then opens it again.
  const database = async (): Promise<IDBPDatabase<Schema>> => {
    if (isClosed) throw closedError()
    return (opened ??= openDB<Schema>(name, 1, {
      upgrade: created => {
        created.createObjectStore('rows', { keyPath: 'path' })
        created.createObjectStore('blobs')
      },
      blocking: (_version, next) => {
        close()
        if (next === null) onNews({ kind: 'forgotten' })
      },
      terminated: () => (opened = undefined)
    }).catch((error: unknown) => {
      opened = undefined
      throw error
    }))
  }
  const close = (): void => {
    isClosed = true
    opened?.then(open => open.close()).catch(() => {})
  }
  // No tab may add a file between the check of `clear` and the end of the database.
  const locked = async (mode: LockMode, work: () => Promise<void>): Promise<void> =>
    navigator.locks.request(`dynamesh-files-adding:${storage}`, { mode }, work)
  const write = async (work: (writing: Writing) => Promise<unknown>): Promise<void> => {
    const writing = (await database()).transaction(['rows', 'blobs'], 'readwrite', {
      durability: 'strict'
    })
    await Promise.all([work(writing), writing.done])
  }
  await database()
  const channel = new BroadcastChannel(name)
  channel.onmessage = ({ data }: MessageEvent<News>) => onNews(data)
  const onOnline = (): void => onNews({ kind: 'changed' })
  addEventListener('online', onOnline)
  return {
    rows: async () => (await database()).getAll('rows'),
    read: async path => {
      const reading = (await database()).transaction(['rows', 'blobs'])
      const [row, blob] = await Promise.all([
        reading.objectStore('rows').get(path),
        reading.objectStore('blobs').get(path),
        reading.done
      ])
      return row && blob && { row, blob }
    },
    add: async (row, given) => {
      const blob = row.isSent ? given : await copyOf(given)
      await locked('shared', () =>
        write(async writing => {
          const [rows, blobs] = [writing.objectStore('rows'), writing.objectStore('blobs')]
          if ((await rows.count(row.path)) === 0)
            await Promise.all([rows.put(row), blobs.put(blob, row.path)])
        })
      )
    },
    change: (path, change) =>
      write(async writing => {
        const [rows, blobs] = [writing.objectStore('rows'), writing.objectStore('blobs')]
        const before = await rows.get(path)
        const after = before && change(before)
        await (after ? rows.put(after) : Promise.all([rows.delete(path), blobs.delete(path)]))
      }),
    clear: check =>
      locked('exclusive', async () => {
        check(await (await database()).getAll('rows'))
        close()
        await deleteDB(name)
      }),
    alone: async (send, signal) => navigator.locks.request(name, { signal }, send),
    tell: news => channel.postMessage(news),
    put,
    close: () => {
      removeEventListener('online', onOnline)
      channel.close()
      close()
    }
  }
}

/**
 * In a private window, Chromium stores only the path of a file that the user has chosen. A copy is
 * held in memory, so a large file relies on the database, which copies it in any other window.
 */
async function copyOf(blob: Blob): Promise<Blob> {
  return blob.size > copiedBytesMax ? blob : new Response(blob.stream()).blob()
}

/** `fetch` tells no progress of an upload. */
function put({
  url,
  headers,
  withCookies,
  blob,
  signal,
  onProgress
}: Upload): ReturnType<Device['put']> {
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
    request.send(blob)
  })
}
