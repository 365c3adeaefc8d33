/**
 * The HTTP client with which a device uploads and downloads files. It talks to the app's *handler*
 * (`server/handler.ts`), or to S3 by the URLs that the handler signs. If S3 cannot be reached, the
 * handler *proxies* the bytes (`bucket-fallback.ts`). Before an upload, a device asks for a *plan*,
 * which says where the bytes go and how many have arrived. So a file that is refused, or is stored
 * already, costs no bytes, and one that was interrupted resumes.
 *
 * The device's upload queue (`src/files/`) calls this class. A *row* is that queue's record of one
 * file. The *storage* is the server's folder or bucket. A *foreign answer* is one that does not
 * come from the handler or from S3, such as a login page.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { fieldsOf } from '../../dynamo/core/text/json-fields.ts'
import { BucketFallback } from './bucket-fallback.ts'
import { isRedirectedAway } from './responses.ts'
import { mediaTypeOf, shortText } from '../../store/support/responses.ts'
import { diskError, partBytesMax, type Device, type Row, type Upload } from '../../files/device.ts'
import { hashOf } from '../../files/chunks.ts'
import { fileUrl, segmentOfUser, userOf, type FileReference } from '../../files/reference.ts'
import type {
  Catalog,
  FileRange,
  FileState,
  OnPart,
  Remote,
  UploadHooks,
  UploadResult
} from '../../files/remote.ts'
import { errorOf, errorOfProxied, errorOfS3, foreignAnswer, otherSize } from './remote-errors.ts'
import type { FilesOptions } from '../../files/types.ts'

/** The handler's answer to `POST`. Without `url` and `parts`, the bytes go to the handler itself. */
export interface UploadPlan extends FileState {
  readonly url?: string
  readonly headers?: Record<string, string>
  /** How many bytes the storage has. Without it, the storage takes only the whole file. */
  readonly offset?: number
  readonly parts?: readonly SignedPart[]
}

/** A part of a file, and the URL of S3 that takes it. */
export interface SignedPart {
  readonly url: string
  readonly offset: number
  readonly bytes: number
}

/**
 * Every upload to the handler has the media type of tus, which no body parser takes by default. A
 * middleware would otherwise consume the body before the handler could read it: `express.json` a
 * file that is sent as JSON, and `express.raw` one that is sent as `application/octet-stream`.
 */
const handlerHeaders = { 'content-type': 'application/offset+octet-stream' } as const
export const tusHeaders = { 'tus-resumable': '1.0.0', ...handlerHeaders } as const
/** A bucket stores the media type, and must never serve a file as a page. */
const bucketHeaders = { 'content-type': 'application/octet-stream' }

/** The three ways of an upload's request, each with the reader of its errors. */
const errorsOfPut = { handler: errorOf, bucket: errorOfS3, 'bucket by handler': errorOfProxied }

/** A request ends when no byte has moved for so long. */
const idleTimeoutMs = 60_000
/** The sizes of an upload's parts. The first has 1 MiB, which is the default limit of nginx. */
const partBytes = { least: 256 * 1024, first: 2 ** 20 } as const
/** An upload plan has the signed URLs of some parts. */
const planBytesMax = 256 * 1024

/**
 * By peer, a session's listener for failed requests. A request may have failed because the user's
 * login has ended, which only the session can find out. The listener returns the error with which
 * the request then fails.
 */
export const failureListeners: WeakMap<object, (error: StoreError) => Promise<StoreError>> =
  new WeakMap()

export class HandlerRemote implements Remote, Catalog {
  readonly catalog: Catalog = this
  readonly #options: Pick<FilesOptions, 'url' | 'user' | 'headers' | 'peer'>
  readonly #put: Device['put']
  readonly #fallback = new BucketFallback()
  /**
   * The bytes sent since the last broken upload. A proxy passes a request on only when it has all
   * of it, so a break costs the whole part that is under way. So parts are small after a break, and
   * grow as the upload goes well: a part's size is a quarter of these bytes, within the limits. The
   * count starts at a value that makes the first part `partBytes.first` long.
   */
  #bytesSinceBreak = 4 * partBytes.first
  /** The size limit of a part. It is lowered when a proxy refuses a part as too large. */
  #partBytesMax = partBytesMax

  constructor(
    options: Pick<FilesOptions, 'url' | 'user' | 'headers' | 'peer'>,
    put: Device['put']
  ) {
    this.#options = options
    this.#put = put
  }

  stateOfOwn(row: Row, ended: AbortSignal): Promise<FileState> {
    return this.#requestPlan('POST', this.#uploadUrl(row), ended)
  }

  state(path: string, ended: AbortSignal): Promise<FileState> {
    return this.#requestPlan('POST', `${this.#urlOf(path)}?state`, ended)
  }

  stateForUser(path: string, ended: AbortSignal): Promise<FileState> {
    const user = segmentOfUser(this.#options.user)
    return this.#requestPlan('POST', `${this.#urlOf(path)}?state&user=${user}`, ended)
  }

  copy(row: Row, ended: AbortSignal): Promise<FileState> {
    return this.#requestPlan('POST', `${this.#uploadUrl(row)}&from=${row.from ?? ''}`, ended)
  }

  async delete(path: string, ended: AbortSignal): Promise<FileState> {
    const state = await this.#requestPlan('DELETE', this.#urlOf(path), ended)
    if (state.isDeleted !== true) throw foreignAnswer(200)
    return state
  }

  isOwn(path: string): boolean {
    return userOf(path) === segmentOfUser(this.#options.user)
  }

  /** A handler of 0.10.0 takes this request for `stateForUser`, and so changes nothing. */
  async reportDrop(path: string, list: string, ended: AbortSignal): Promise<void> {
    const query = `state&user=${userOf(path)}&droppedFrom=${encodeURIComponent(list)}`
    await this.#requestPlan('POST', `${this.#urlOf(path)}?${query}`, ended)
  }

  abandon(path: string, ended: AbortSignal): void {
    const url = `${this.#urlOf(path)}?upload`
    this.#request(ended, async signal => shortText(await this.#fetch('DELETE', url, signal))).catch(
      () => {}
    )
  }

  publicUrl(file: FileReference): string {
    return fileUrl(this.#options.url, file)
  }

  async upload(
    row: Row,
    blob: Blob,
    hooks: UploadHooks,
    ended: AbortSignal
  ): Promise<UploadResult> {
    const plan = await this.#planUpload(row, ended)
    if (plan.isStored) return { ...plan, wasStored: true }
    await hooks.beforeSending(plan.offset ?? 0)
    try {
      return await this.#sendUntilStored(row, blob, plan, ended, hooks.onProgress)
    } catch (cause) {
      // The storage has found a wrong hash. If the device's own copy is intact, the network is at
      // fault, and another attempt can succeed.
      if (diskError(cause).code !== 'ERR_VALUE_MALFORMED' || (await hashOf(blob)) !== row.hash)
        throw cause
      throw new StoreError('ERR_NETWORK', 'The file was damaged on its way, and is sent again.', {
        cause
      })
    }
  }

  #planUpload(row: Row, ended: AbortSignal): Promise<UploadPlan> {
    return this.#requestPlan('POST', `${this.#uploadUrl(row)}&upload`, ended)
  }

  /** Resumes at once after each interruption, for as long as the storage gets further. */
  async #sendUntilStored(
    row: Row,
    blob: Blob,
    first: UploadPlan,
    ended: AbortSignal,
    onProgress: (sentBytes: number) => void
  ): Promise<FileState> {
    let plan = first
    while (!plan.isStored) {
      const { offset = 0 } = plan
      let failure = new StoreError(
        'ERR_NETWORK',
        'The upload was answered, but the storage lacks it.'
      )
      try {
        await this.#send(row, blob, plan, ended, onProgress)
      } catch (error) {
        if (!isStoreError(error) || error.code !== 'ERR_NETWORK') throw error
        this.#bytesSinceBreak = 0
        const canResume = plan.offset !== undefined
        if (!canResume) throw error
        failure = error
      }
      // Only a new plan proves that the file is stored. The upload's own status does not, because a
      // login page also answers 200. The proof matters, since the device may next drop its copy,
      // which could be the only one.
      plan = await this.#planUpload(row, ended)
      if (!plan.isStored && (plan.offset ?? 0) <= offset) throw failure
    }
    return plan
  }

  /**
   * Passes the file's bytes from `file.offset` on to `onPart`. A foreign answer is rejected before
   * any of its bytes are passed on.
   */
  download(file: FileRange, ended: AbortSignal, onPart: OnPart): Promise<void> {
    const progress = { isAtBucket: false }
    return this.#fallback.run(
      isProxied => this.#download(file, isProxied, progress, ended, onPart),
      () => progress.isAtBucket
    )
  }

  /**
   * `progress.isAtBucket` is true from the request to S3 until the file begins to arrive. Only in
   * that time may the download begin again by another way, since `onPart` has got nothing yet.
   */
  #download(
    file: FileRange,
    isProxied: boolean,
    progress: { isAtBucket: boolean },
    ended: AbortSignal,
    onPart: OnPart
  ): Promise<void> {
    return this.#request(ended, async (signal, resetTimeout) => {
      const { bytes, offset } = file
      const url = `${this.#urlOf(file.path)}${isProxied ? '?proxy' : ''}`
      const response = await this.#open(url, offset, signal, progress)
      const type = mediaTypeOf(response)
      const { status, headers } = response
      // A server may ignore the range, and send the whole file.
      let position = status === 206 ? offset : 0
      // This is the file's size according to the answer, or `NaN` if the answer states no length.
      const statedBytes = position + Number(headers.get('content-length') ?? Number.NaN)
      const beginsAtPosition =
        headers.get('content-range')?.startsWith(`bytes ${position}-`) !== false
      // A login page, or an app's fallback route, also answers 200.
      const isFile =
        type.endsWith('/octet-stream') || (statedBytes === bytes && type !== 'text/html')
      if (!isFile || !beginsAtPosition) throw foreignAnswer(status)
      progress.isAtBucket = false
      const reader = response.body?.getReader()
      for (let part = await reader?.read(); part?.value; part = await reader?.read()) {
        signal.throwIfAborted()
        resetTimeout()
        const wanted = part.value.subarray(Math.max(offset - position, 0))
        position += part.value.length
        if (position > bytes) throw otherSize()
        await onPart(wanted)
      }
      // A proxy can end a cut answer as if it were whole. If the answer stated its length and all
      // of that has arrived, the stored file really is shorter. Otherwise the download counts as
      // broken off.
      if (position < bytes)
        throw position === statedBytes ? otherSize() : new Error('The download broke off.')
    })
  }

  /**
   * Requests a file from `offset` on. The handler answers with the bytes, or with JSON that has a
   * signed URL of S3.
   */
  async #open(
    handlerUrl: string,
    offset: number,
    signal: AbortSignal,
    progress: { isAtBucket: boolean }
  ): Promise<Response> {
    const headers = offset > 0 ? { range: `bytes=${offset}-` } : {}
    const response = await this.#fetch('GET', handlerUrl, signal, headers)
    if (mediaTypeOf(response) !== 'application/json') return response
    const { url } = fieldsOf(await shortText(response))
    if (typeof url !== 'string') throw foreignAnswer(response.status)
    progress.isAtBucket = true
    const s3Response = await fetch(url, { signal, cache: 'no-store', headers })
    if (!s3Response.ok) throw errorOfS3(s3Response.status, await shortText(s3Response))
    return s3Response
  }

  /**
   * Sends all that the upload plan allows. A plan has one of three forms: the signed parts of a
   * multipart upload, one request for the whole file, or an offset from which the handler takes
   * parts by the tus protocol.
   */
  async #send(
    row: Row,
    blob: Blob,
    plan: UploadPlan,
    ended: AbortSignal,
    onProgress: (sentBytes: number) => void
  ): Promise<void> {
    let sent = plan.offset ?? 0
    const handlerUrl = `${this.#uploadUrl(row)}&upload`
    /** Sends one request. */
    const put = async (
      to: keyof typeof errorsOfPut,
      url: string,
      body: Blob,
      given: Upload['headers']
    ) => {
      const status = await this.#request(ended, async (signal, resetTimeout) => {
        const isToHandler = to !== 'bucket'
        const answer = await this.#put({
          url,
          headers: { ...(isToHandler && (await this.#options.headers?.())), ...given },
          withCookies: isToHandler,
          blob: body,
          signal,
          onProgress: sentBytes => {
            resetTimeout()
            onProgress(sent + sentBytes)
          }
        })
        if (answer.status >= 300) throw errorsOfPut[to](answer.status, answer.text)
        // A handler of 0.10.0 proxies nothing, and answers 200 as a login page does.
        if (to === 'bucket by handler' && answer.status !== 204) throw foreignAnswer(answer.status)
        return answer.status
      })
      sent += body.size
      this.#bytesSinceBreak += body.size
      return status
    }
    const putToBucket = ({ url, offset, bytes }: SignedPart): Promise<number> => {
      const body = blob.slice(offset, offset + bytes)
      return this.#fallback.run(isProxied =>
        isProxied
          ? put('bucket by handler', `${handlerUrl}&proxy=${offset}`, body, handlerHeaders)
          : put('bucket', url, body, { ...plan.headers, ...bucketHeaders })
      )
    }

    for (const part of plan.parts ?? []) await putToBucket(part)
    if (plan.parts !== undefined) return
    if (plan.url !== undefined)
      return void (await putToBucket({ url: plan.url, offset: 0, bytes: blob.size }))
    if (plan.offset === undefined)
      return void (await put('handler', handlerUrl, blob, handlerHeaders))
    do {
      const part = blob.slice(sent, sent + this.#nextPartBytes())
      const isWhole = part.size === blob.size
      const headers = isWhole
        ? handlerHeaders
        : { ...tusHeaders, 'x-http-method-override': 'PATCH', 'upload-offset': `${sent}` }
      const status = await put('handler', handlerUrl, part, headers).catch((error: unknown) =>
        this.#shrinkPartsOrThrow(error, part.size)
      )
      // The handler answers a whole file with 200, and a part with 204. Without a status, a proxy
      // has refused the part, and the next round sends a smaller one.
      if (status !== undefined && status !== (isWhole ? 200 : 204)) throw foreignAnswer(status)
      if (status === 200) return
    } while (sent < blob.size)
  }

  #nextPartBytes(): number {
    const wanted = Math.max(Math.floor(this.#bytesSinceBreak / 4), partBytes.least)
    return Math.min(wanted, this.#partBytesMax)
  }

  /**
   * Halves the size of the parts if a proxy has refused one as too large. Throws any other error,
   * and also that one if the parts cannot get smaller.
   */
  #shrinkPartsOrThrow(error: unknown, bytes: number): undefined {
    if (!isStoreError(error) || error.details['isOfProxy'] !== true || bytes <= partBytes.least)
      throw error
    this.#partBytesMax = Math.max(Math.floor(bytes / 2), partBytes.least)
    return undefined
  }

  #requestPlan(method: string, url: string, ended: AbortSignal): Promise<UploadPlan> {
    return this.#request(ended, async signal => {
      const response = await this.#fetch(method, url, signal)
      const plan = fieldsOf(await shortText(response, planBytesMax))
      if (typeof plan['isStored'] !== 'boolean') throw foreignAnswer(response.status)
      return plan as unknown as UploadPlan
    })
  }

  #urlOf(path: string): string {
    return `${this.#options.url.replace(/\/$/, '')}/${path}`
  }

  #uploadUrl({ path, bytes, hash }: Row): string {
    return `${this.#urlOf(path)}?bytes=${bytes}&hash=${hash}`
  }

  async #fetch(method: string, url: string, signal: AbortSignal, more = {}): Promise<Response> {
    const headers = { ...(await this.#options.headers?.()), ...more }
    // Whatever a proxy says of caching, the browser must keep no copy that outlasts a sign-out.
    const init = { method, headers, signal, credentials: 'include', cache: 'no-store' } as const
    const response = await fetch(url, init)
    if (mediaTypeOf(response) === 'text/html' && isRedirectedAway(response, url))
      throw new StoreError('ERR_NOT_ADMITTED', 'The request for the file was led to a login page.')
    if (!response.ok) throw errorOf(response.status, await shortText(response))
    return response
  }

  /** Runs a request with the idle timeout. The session's listener may replace its error. */
  readonly #request: typeof withIdleTimeout = (ended, request) =>
    withIdleTimeout(ended, request).catch(async (error: unknown) => {
      const { peer } = this.#options
      const listener = peer ? failureListeners.get(peer) : undefined
      throw listener !== undefined && isStoreError(error) ? await listener(error) : error
    })
}

/** Aborts a request that makes no progress, and gives every failure a code. */
async function withIdleTimeout<Result>(
  ended: AbortSignal,
  request: (signal: AbortSignal, resetTimeout: () => void) => Promise<Result>
): Promise<Result> {
  const idle = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  const resetTimeout = (): void => {
    clearTimeout(timer)
    if (!idle.signal.aborted) timer = setTimeout(() => idle.abort(), idleTimeoutMs)
  }
  resetTimeout()
  try {
    const signal = AbortSignal.any([ended, idle.signal])
    signal.throwIfAborted()
    // The app's `headers` heeds no signal, and may wait for a token that never comes.
    return await new Promise<Result>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error))
      request(signal, resetTimeout).then(resolve, reject)
    })
  } catch (cause) {
    if (isStoreError(cause)) throw cause
    if (ended.aborted) throw new StoreError('ERR_ABORTED', 'The request for the file was aborted.')
    const message =
      'The storage of files cannot be reached. Check the connection, url, CORS, and ' +
      "connect-src of the page's Content-Security-Policy."
    throw new StoreError('ERR_NETWORK', message, { cause })
  } finally {
    clearTimeout(timer)
    idle.abort()
  }
}
