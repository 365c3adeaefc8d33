/**
 * A semaphore for the open downloads of each reader. A download beyond the limit waits for a
 * permit, because a page asks for all its pictures at once, and an `<img>` never tries again.
 *
 * That wait can deadlock. Say that Ada's program zips 200 photos, and awaits all 200 responses
 * before it reads any body. The first 128 hold her permits until they are read, and the other 72
 * wait for those permits. So a waiting request is refused once all open downloads of its reader
 * have *stalled*, which means that none has been read for some seconds.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { Semaphore, type Release } from '../../../store/support/semaphore.ts'
import { HttpError } from '../../http/failures.ts'

/** Who downloads. All who fetch public files without a login are `undefined`. */
export type Reader = string | undefined

export interface DownloadPermit {
  /** Call it when the client has read a part. */
  readonly onProgress: () => void
  /** Call it once. */
  readonly end: () => void
}

interface ReaderDownloads {
  readonly semaphore: Semaphore
  progressAtMs: number
}

const limits = {
  ofUser: { open: 128, waiting: 2048 },
  ofPublic: { open: 1024, waiting: 16_384 }
} as const

const stallMsMax = 5000
/**
 * A request of these elements is never refused for a stall, because a browser does read what they
 * have asked for, however slow its link is.
 */
const mediaElements = ['image', 'audio', 'video']

export class DownloadLimiter {
  readonly #readers = new Map<Reader, ReaderDownloads>()
  readonly #stallMs: number

  /**
   * `idleTimeoutMs` is the time after which `downloads.ts` aborts a download that nobody reads. A
   * stall is detected within half of that time, so waiting requests are refused before the open
   * downloads are aborted.
   */
  constructor(idleTimeoutMs: number) {
    this.#stallMs = Math.min(stallMsMax, idleTimeoutMs / 2)
  }

  async take(reader: Reader, request: Request): Promise<DownloadPermit> {
    const limit = reader === undefined ? limits.ofPublic : limits.ofUser
    const downloads = this.#readers.get(reader) ?? {
      semaphore: new Semaphore(limit.open),
      progressAtMs: 0
    }
    this.#readers.set(reader, downloads)
    const { semaphore } = downloads
    if (semaphore.waiting >= limit.waiting)
      throw overloaded(`${limit.open} downloads are open, and ${limit.waiting} wait.`)
    const release = semaphore.tryAcquire() ?? (await this.#wait(downloads, request))
    const onProgress = (): void => void (downloads.progressAtMs = performance.now())
    const end = (): void => {
      release()
      if (semaphore.held === 0) this.#readers.delete(reader)
    }
    onProgress()
    return { onProgress, end }
  }

  async #wait(downloads: ReaderDownloads, { signal, headers }: Request): Promise<Release> {
    const { semaphore } = downloads
    const waiting = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    const leave = (): void => waiting.abort(new StoreError('ERR_ABORTED', 'The client has left.'))
    const refuseIfStalled = (): void => {
      const leftMs = downloads.progressAtMs + this.#stallMs - performance.now()
      if (leftMs > 0) timer = setTimeout(refuseIfStalled, leftMs)
      else
        waiting.abort(
          overloaded(`${semaphore.held} downloads are open, and none of them is being read.`)
        )
    }
    if (signal.aborted) leave()
    signal.addEventListener('abort', leave)
    if (!mediaElements.includes(headers.get('sec-fetch-dest') ?? ''))
      timer = setTimeout(refuseIfStalled, this.#stallMs)
    try {
      return await semaphore.acquire({ signal: waiting.signal })
    } finally {
      signal.removeEventListener('abort', leave)
      clearTimeout(timer)
    }
  }
}

const overloaded = (why: string): HttpError =>
  new HttpError(429, 'ERR_OVERLOADED', `${why} Try again later.`, { 'retry-after': '1' })
