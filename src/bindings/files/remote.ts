/**
 * A device's requests to the handler and the storage. A device asks before it uploads, so a file
 * that is refused, or is stored already, costs no bytes.
 */
import { isStoreError, StoreError, type ErrorCode } from '../../core/errors.ts'
import { mediaTypeOf, s3CodeOf, shortText } from './answers.ts'
import type { Device, Row } from './device.ts'
import { Hasher } from './pieces.ts'
import type { FilesOptions } from './types.ts'

/** The handler's answer to `POST`. Without `url`, the bytes go to the handler itself. */
export interface Permit {
  readonly isStored: boolean
  readonly url?: string
  readonly headers?: Record<string, string>
}

/** A request ends when no byte has moved for so long. */
const silenceMs = 60_000
const CODES: Readonly<Record<number, ErrorCode>> = {
  401: 'ERR_NOT_ADMITTED',
  403: 'ERR_FORBIDDEN',
  404: 'ERR_NOT_FOUND',
  413: 'ERR_VALUE_TOO_LARGE',
  422: 'ERR_VALUE_MALFORMED',
  507: 'ERR_QUOTA'
}

export class Remote {
  readonly #options: Pick<FilesOptions, 'url' | 'headers'>
  readonly #put: Device['put']

  constructor(options: Pick<FilesOptions, 'url' | 'headers'>, put: Device['put']) {
    this.#options = options
    this.#put = put
  }

  ask(row: Row, ended: AbortSignal): Promise<Permit> {
    return watched(ended, async signal => {
      const response = await this.#fetch('POST', this.#uploadUrl(row), signal)
      const permit = fieldsOf(await shortText(response))
      if (typeof permit['isStored'] !== 'boolean') throw foreignAnswer(response.status)
      return permit as unknown as Permit
    })
  }

  async upload(
    row: Row,
    blob: Blob,
    permit: Permit,
    ended: AbortSignal,
    onProgress: (sentBytes: number) => void
  ): Promise<void> {
    const isToHandler = permit.url === undefined
    await watched(ended, async (signal, moved) => {
      const { status, text } = await this.#put({
        url: permit.url ?? this.#uploadUrl(row),
        // With the blob's own type, a parser such as `express.json` would take the body.
        headers: {
          ...(isToHandler ? await this.#options.headers?.() : permit.headers),
          'content-type': 'application/octet-stream'
        },
        withCookies: isToHandler,
        blob,
        signal,
        onProgress: sentBytes => {
          moved()
          onProgress(sentBytes)
        }
      })
      if (status < 300) return
      throw isToHandler ? errorOf(status, text) : errorOfS3(status, text)
    })
    // The device may now drop its only copy, and a login page also answers 200.
    if (!(await this.ask(row, ended)).isStored)
      throw new StoreError('ERR_NETWORK', 'The upload was answered, but the storage lacks it.')
  }

  /** Takes at most `bytes` bytes. */
  download(path: string, bytes: number, ended: AbortSignal): Promise<{ blob: Blob; hash: string }> {
    return watched(ended, async (signal, moved) => {
      let response = await this.#fetch('GET', this.#urlOf(path), signal)
      if (mediaTypeOf(response) === 'application/json') {
        const { url } = fieldsOf(await shortText(response))
        if (typeof url !== 'string') throw foreignAnswer(response.status)
        response = await fetch(url, { signal, cache: 'no-store' })
        if (!response.ok) throw errorOfS3(response.status, await shortText(response))
      }
      let received = 0
      const hasher = new Hasher()
      const counted = new TransformStream<Uint8Array, Uint8Array>({
        transform: async (part, next) => {
          moved()
          received += part.length
          if (received > bytes) return next.terminate()
          await hasher.add(part)
          next.enqueue(part)
        }
      })
      const blob = await new Response(response.body?.pipeThrough(counted)).blob()
      // Only the storage's own word makes a file damaged. A page or a cut body is tried again.
      const isFile = mediaTypeOf(response).endsWith('/octet-stream') && !response.redirected
      const isCut = received < bytes && response.headers.get('content-length') !== `${received}`
      if ((received !== bytes && !isFile) || mediaTypeOf(response) === 'text/html')
        throw foreignAnswer(response.status)
      if (isCut) throw new Error('The download broke off.')
      return { blob, hash: await hasher.hash() }
    })
  }

  #urlOf(path: string): string {
    return `${this.#options.url.replace(/\/$/, '')}/${path}`
  }

  #uploadUrl({ path, bytes, hash }: Row): string {
    return `${this.#urlOf(path)}?bytes=${bytes}&hash=${hash}`
  }

  async #fetch(method: string, url: string, signal: AbortSignal): Promise<Response> {
    const headers = (await this.#options.headers?.()) ?? {}
    const response = await fetch(url, { method, headers, signal, credentials: 'include' })
    if (!response.ok) throw errorOf(response.status, await shortText(response))
    return response
  }
}

/** The fields of a JSON object, and none for any other text. */
function fieldsOf(text: string): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text)) as Record<string, unknown>
  } catch {
    return {}
  }
}

function errorOf(status: number, text: string): StoreError {
  const { message } = Object(fieldsOf(text)['error']) as { message?: unknown }
  const error = (words: string): StoreError =>
    new StoreError(CODES[status] ?? 'ERR_NETWORK', words, { details: { status } })
  if (typeof message === 'string') return error(message.slice(0, 500))
  if (status === 413)
    return error(
      'A proxy before the handler has refused the file with 413. ' +
        'Raise its limit on bodies, such as client_max_body_size of nginx.'
    )
  // An app's own middleware may refuse with a bare status. A page is a proxy's or a login's.
  const isRefusal = status === 401 || (status === 403 && !text.trimStart().startsWith('<'))
  return isRefusal
    ? error(`The request for the file was answered with ${status}.`)
    : foreignAnswer(status)
}

function foreignAnswer(status: number): StoreError {
  const message =
    `Something else than the storage of files has answered, with ${status}. ` +
    'If that lasts, check url, the login and the proxy.'
  return new StoreError('ERR_NETWORK', message, { details: { status } })
}

/** No answer of S3 is a refusal: a URL may have expired, and the next attempt gets a new one. */
function errorOfS3(status: number, text: string): StoreError {
  const code = s3CodeOf(text)
  if (code === undefined) return foreignAnswer(status)
  if (code === 'NoSuchKey')
    return new StoreError('ERR_NOT_FOUND', 'The file is not uploaded yet, or was deleted.')
  const message = `S3 answered ${status} with ${code}. If that lasts, check the server's key and clock.`
  return new StoreError('ERR_NETWORK', message, { details: { status } })
}

/** Ends a request that stands still, and gives every failure a code. */
async function watched<Result>(
  ended: AbortSignal,
  request: (signal: AbortSignal, moved: () => void) => Promise<Result>
): Promise<Result> {
  const silent = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  const moved = (): void => {
    clearTimeout(timer)
    if (!silent.signal.aborted) timer = setTimeout(() => silent.abort(), silenceMs)
  }
  moved()
  try {
    const signal = AbortSignal.any([ended, silent.signal])
    signal.throwIfAborted()
    // The app's `headers` heeds no signal, and may wait for a token that never comes.
    return await new Promise<Result>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error))
      request(signal, moved).then(resolve, reject)
    })
  } catch (cause) {
    if (isStoreError(cause)) throw cause
    if (ended.aborted) throw new StoreError('ERR_ABORTED', 'The request for the file was aborted.')
    const message = 'The storage of files cannot be reached. Check the connection, url and CORS.'
    throw new StoreError('ERR_NETWORK', message, { cause })
  } finally {
    clearTimeout(timer)
    silent.abort()
  }
}
