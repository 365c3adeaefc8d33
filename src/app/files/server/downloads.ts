/**
 * Serves the downloads of the files handler (`handler.ts`), with the conditional and range requests
 * of RFC 9110. `forDevice` answers a device that fetches a file for its cache. `serve` answers the
 * URL of a file, as in an `<img>`.
 *
 * The `storage` is a folder or a bucket of S3. A `reader` is the user who downloads. Each open
 * response holds a *permit* of that reader, which limits how many she has open
 * (`download-limiter.ts`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { HttpError } from '../../http/failures.ts'
import { DownloadLimiter, type Reader, type DownloadPermit } from './download-limiter.ts'
import type { StoredFiles } from './stored-files.ts'
import { wraps } from './wrapped-storage.ts'

export const plainType = 'application/octet-stream'

export class Downloads {
  readonly #files: StoredFiles
  readonly #idleTimeoutMs: number
  readonly #limiter: DownloadLimiter

  constructor(files: StoredFiles, idleTimeoutMs: number) {
    this.#files = files
    this.#idleTimeoutMs = idleTimeoutMs
    this.#limiter = new DownloadLimiter(idleTimeoutMs)
  }

  /**
   * What a device gets: the bytes, or the URL at which S3 has them. Only a storage with the
   * `extended` calls can tell a file's size and read a range. Any other is read from the start.
   * With `isProxied`, the device says that it cannot reach S3, and so gets the bytes from here.
   */
  async forDevice(
    request: Request,
    path: string,
    reader: string,
    isProxied: boolean
  ): Promise<Response> {
    const { storage } = this.#files
    const headers = { 'content-type': plainType }
    // A file in a folder can be sent by `serve`, which reads ranges and never calls the storage's
    // `read`. (A folder is the storage that takes uploads by `write`.) But if the app has wrapped
    // `read` in a function of its own, it expects that function to be called for each download, so
    // `serve` is then used only for `HEAD`.
    const isDirect = 'write' in storage.upload && !wraps(storage, 'read')
    const needsNoRead = request.method === 'HEAD' || isDirect
    if (storage.extended !== undefined && needsNoRead)
      return this.serve(request, path, reader, headers)

    // The rest answers from the storage's `read`, which gives a whole file or a signed URL. The
    // permit comes first, because a download that waits must not hold its file open.
    const permit = await this.#limiter.take(reader, request)
    let found: ReadableStream<Uint8Array> | URL | undefined
    try {
      found = await this.#files.read(path)
      // The signed URL goes out as JSON, and not as a redirect. A browser that follows a redirect
      // repeats its request, so it would send S3 the credentials and headers that are meant for the
      // app's server.
      if (found instanceof URL) {
        permit.end()
        return isProxied && storage.extended !== undefined
          ? this.serve(request, path, reader, headers)
          : Response.json({ url: found.href })
      }
      // A device asks for a range to resume a download that broke off. But `read` always begins at
      // the start of the file, so the bytes before the range are read and dropped.
      const bytes = request.headers.has('range') ? await storage.extended?.sizeOf(path) : undefined
      const range = bytes === undefined ? undefined : rangeOf(request, etagOf(path), bytes)
      const wanted = range === undefined ? found : found.pipeThrough(slicing(...range))
      const body = withIdleTimeout(wanted, request.signal, this.#idleTimeoutMs, permit)
      if (range === undefined) return new Response(body, { headers })
      const [start, end] = range
      const contentRange = `bytes ${start}-${end - 1}/${bytes}`
      return new Response(body, {
        status: 206,
        headers: { ...headers, 'content-range': contentRange }
      })
    } catch (error) {
      permit.end()
      if (!(found instanceof URL)) await found?.cancel().catch(() => {})
      throw error
    }
  }

  /** Answers from a storage that can read ranges, and honours the conditional headers. */
  async serve(
    request: Request,
    path: string,
    reader: Reader,
    given: Readonly<Record<string, string>>
  ): Promise<Response> {
    const bytes = await this.#files.sizeOf(path)
    await this.#files.mustBeReadable(path)
    const etag = etagOf(path)
    const headers = new Headers({ ...given, etag, 'accept-ranges': 'bytes' })
    if (matchesEtag(request.headers.get('if-match'), [etag]) === false)
      throw new HttpError(412, 'ERR_CONFLICT', 'The file has another ETag than If-Match names.')
    if (matchesEtag(request.headers.get('if-none-match'), [etag, `W/${etag}`]) === true)
      return new Response(null, { status: 304, headers })
    const range = rangeOf(request, etag, bytes)
    const [start, end] = range ?? [0, bytes]
    headers.set('content-length', `${end - start}`)
    if (range !== undefined) headers.set('content-range', `bytes ${start}-${end - 1}/${bytes}`)
    const read = (): Promise<ReadableStream<Uint8Array>> =>
      this.#files.extended.readRange(path, start, end)
    const isEmpty = request.method === 'HEAD' || bytes === 0
    const body = isEmpty ? null : await this.#withPermit(request, reader, read)
    return new Response(body, { status: range === undefined ? 200 : 206, headers })
  }

  /**
   * Holds a permit while the stream is open, and releases it when its client leaves or stops
   * reading.
   */
  async #withPermit(
    request: Request,
    reader: Reader,
    open: () => Promise<ReadableStream<Uint8Array>>
  ): Promise<ReadableStream<Uint8Array>> {
    const permit = await this.#limiter.take(reader, request)
    try {
      return withIdleTimeout(await open(), request.signal, this.#idleTimeoutMs, permit)
    } catch (error) {
      permit.end()
      throw error
    }
  }
}

/** A file is never changed, so the random id at the end of its path is a strong ETag. */
const etagOf = (path: string): string => `"${path.slice(-32)}"`

/** Passes on only the bytes from `start` up to, and not including, `end`. */
function slicing(start: number, end: number): TransformStream<Uint8Array, Uint8Array> {
  let position = 0
  return new TransformStream({
    transform: (part, controller) => {
      const wanted = part.subarray(Math.max(start - position, 0), end - position)
      position += part.length
      if (wanted.length > 0) controller.enqueue(wanted)
      if (position >= end) controller.terminate()
    }
  })
}

/** Whether a conditional header lists one of the tags. `undefined` without the header. */
function matchesEtag(header: string | null, tags: readonly string[]): boolean | undefined {
  return header?.split(',').some(tag => tag.trim() === '*' || tags.includes(tag.trim()))
}

/**
 * The requested range, whose `end` is exclusive, or `undefined` if the whole file is to be sent. A
 * server may ignore a malformed range, and a request for several ranges.
 */
function rangeOf(
  { method, headers }: Request,
  etag: string,
  bytes: number
): readonly [start: number, end: number] | undefined {
  // `bytes=10-19`, `bytes=10-` for all from there, or `bytes=-10` for the last ten.
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/i.exec(headers.get('range') ?? '') ?? []
  const hasBothBounds = first !== '' && last !== ''
  const hasNoBound = first === '' && last === ''
  const isMalformed = hasNoBound || (hasBothBounds && Number(last) < Number(first))
  const isOfOtherVersion = (headers.get('if-range') ?? etag) !== etag
  if (method !== 'GET' || isMalformed || isOfOtherVersion || bytes === 0) return undefined
  const start = first === '' ? Math.max(bytes - Number(last), 0) : Number(first)
  if (start >= bytes)
    throw new HttpError(416, 'ERR_USAGE', `The file has ${bytes} bytes.`, {
      'content-range': `bytes */${bytes}`
    })
  return [start, hasBothBounds ? Math.min(Number(last) + 1, bytes) : bytes]
}

/**
 * Passes `source` on, and fails it if the client disconnects or no byte moves for `idleTimeoutMs`.
 * However the stream ends, it releases the permit.
 */
function withIdleTimeout(
  source: ReadableStream<Uint8Array>,
  disconnected: AbortSignal,
  idleTimeoutMs: number,
  permit: DownloadPermit
): ReadableStream<Uint8Array> {
  const parts = source.getReader()
  const ended = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  const end = (): void => {
    if (ended.signal.aborted) return
    ended.abort()
    clearTimeout(timer)
    parts.cancel().catch(() => {})
    permit.end()
  }
  // Unlike `close` and `enqueue`, `error` does nothing to a stream that is over.
  const fail = (controller: ReadableStreamDefaultController, error?: unknown): void => {
    end()
    controller.error(error ?? new StoreError('ERR_ABORTED', 'The download has stood still.'))
  }
  const onProgress = (controller: ReadableStreamDefaultController): void => {
    permit.onProgress()
    clearTimeout(timer)
    timer = setTimeout(() => fail(controller), idleTimeoutMs)
    // An answer that nobody reads must not keep a process alive.
    if (typeof timer === 'object') timer.unref()
  }
  return new ReadableStream<Uint8Array>(
    {
      start: controller => {
        onProgress(controller)
        if (disconnected.aborted) fail(controller, disconnected.reason)
        disconnected.addEventListener('abort', () => fail(controller, disconnected.reason), ended)
      },
      pull: async controller => {
        const part = await parts.read().catch((error: unknown) => fail(controller, error))
        if (ended.signal.aborted) return
        onProgress(controller)
        if (part?.value !== undefined) return controller.enqueue(part.value)
        end()
        controller.close()
      },
      cancel: end
    },
    { highWaterMark: 0 }
  )
}
