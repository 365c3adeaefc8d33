/**
 * An S3 client for one bucket: it signs requests, retries them, and parses the XML answers. Servers
 * use it for an app's uploaded files, for backups and for a relay's mailboxes. `bucketUrl` may end
 * in a folder, and all keys are relative to that folder.
 *
 * An answer counts only if it has the form that S3's reference gives, because a proxy's maintenance
 * page and a login page have the status 200 too.
 *
 * The word *key* has two meanings. Mostly it is the name of an object. But `S3Keys` supplies the
 * credentials, and a `key` of the type `S3Credentials` is an access key.
 *
 * `BucketCalls` does the retries and timeouts. A request's `extraMs` lengthens its timeouts, for
 * work during which S3 sends nothing.
 */
import { hash } from 'node:crypto'
import { AwsClient } from 'aws4fetch'
import { StoreError } from '../../dynamo/core/errors.ts'
import { BucketCalls, type Attempt } from '../../store/support/bucket-calls.ts'
import { mediaTypeOf, s3CodeOf, shortText } from '../../store/support/responses.ts'
import { signedUrlMs, type S3Credentials, type S3Keys } from './s3-keys.ts'
import {
  fetchOnce,
  mustHaveNoLateError,
  unreachable,
  wholeBody,
  withReadDeadline
} from './s3-transport.ts'
import { elementsOf, rootOf, textElement, textOf, type XmlElement } from './s3-xml.ts'

type Fields = Readonly<Record<string, string>>

export interface S3Answer {
  readonly method: string
  readonly status: number
  readonly text: string
}

interface SendOptions {
  readonly query?: Fields
  readonly headers?: Fields
  readonly body?: string
  readonly extraMs?: number
}

interface S3Request {
  readonly method?: string
  readonly headers?: Fields
  readonly body?: string | Uint8Array<ArrayBuffer>
  readonly extraMs?: number
}

/** The URL of the bucket itself, and the folder in it that `bucketUrl` ends in. */
interface BucketLocation {
  readonly root: string
  readonly folder: string
  /** The name of the bucket, as its listing tells it. */
  readonly name?: string | undefined
}

/**
 * The extra time for a copy, or for the end of a multipart upload. S3 answers those only when it
 * has moved all the bytes.
 */
export const moveMs = 600_000
const deleteMsPerKey = 30
const deletesMax = 1000
/** A page of a listing has 1,000 keys of at most 1,024 bytes. */
const answerBytesMax = 4 * 2 ** 20
/** Transient errors, which say nothing about what the credentials allow. */
const transientCodes = /^(?:SlowDown|TooManyRequests|RequestTime)/
/** The credentials have expired, or were rotated. */
const staleKeyCodes =
  /^(?:ExpiredToken|TokenRefreshRequired|Invalid(?:Token|AccessKeyId)|SignatureD)/

export class S3Bucket {
  readonly #url: string
  readonly #region: string
  readonly #keys: S3Keys
  readonly #clients = new WeakMap<S3Credentials, AwsClient>()
  readonly #calls = new BucketCalls()
  #location: BucketLocation | undefined

  constructor(url: string, region: string, keys: S3Keys) {
    this.#url = withoutPlus(url)
    this.#region = region
    this.#keys = keys
  }

  /**
   * Lists the keys that begin with `prefix`, and yields the listing's XML elements with this tag.
   * `extraQuery.after` asks the server to begin after that key. It only saves work, so the caller
   * must expect earlier keys too.
   */
  async *list(prefix: string, tag: string, extraQuery: Fields = {}): AsyncGenerator<XmlElement> {
    let token: string | undefined
    do {
      const query = { ...extraQuery, ...(token && { 'continuation-token': token }) }
      const page = await this.#page(prefix, query)
      yield* elementsOf(page, tag)
      token = textOf(page, 'NextContinuationToken')
      if (!token && textOf(page, 'IsTruncated') === 'true')
        throw new StoreError('ERR_IO', 'S3 has cut a listing short. It must know ListObjectsV2.')
    } while (token)
  }

  /** The folders directly below `prefix` that the first page of its listing shows. */
  async folders(prefix: string): Promise<readonly string[]> {
    const page = await this.#page(prefix, { delimiter: '/' })
    const keys = [
      ...elementsOf(page, 'CommonPrefixes').map(element => this.keyOf(element, 'Prefix')),
      // A server may ignore the delimiter.
      ...elementsOf(page, 'Contents').map(element => this.keyOf(element))
    ]
    const folders = keys.map(key => key.slice(0, key.indexOf('/', prefix.length) + 1))
    return [...new Set(folders)].filter(folder => folder !== '')
  }

  close(): void {
    this.#calls.close()
  }

  /** The key in an element of a listing, without the folder of `bucketUrl`. */
  keyOf(element: XmlElement, tag = 'Key'): string {
    return (textOf(element, tag) ?? '').slice(this.#location?.folder.length)
  }

  /**
   * Returns true only if S3 proves that the object exists. A device that has uploaded a file may
   * drop its own copy once the server says that the file is stored. If a proxy's page with the
   * status 200 passed for the object, the file would be lost.
   */
  async has(key: string): Promise<boolean> {
    return (await this.#sizeOf(key, false)) !== undefined
  }

  /**
   * Returns an object's size for a read, which checks the bytes later. Unlike `has`, it accepts the
   * answer of a server that ignores ranges.
   */
  sizeOf(key: string): Promise<number | undefined> {
    return this.#sizeOf(key, true)
  }

  /**
   * Finds an object's size by asking for its first byte. S3 charges the same for that as for
   * `HEAD`, and ten times as much for a listing. Unlike those to `HEAD`, the answers have a format
   * that tells them from a proxy's page. If the answer has another format, a listing of the key
   * decides, or throws S3's error.
   *
   * Some servers ignore the range, and send the whole object with the status 200. Such an answer is
   * believed only with `acceptsWholeObject`, which `sizeOf` sets and `has` does not.
   */
  async #sizeOf(key: string, acceptsWholeObject: boolean): Promise<number | undefined> {
    const request = { headers: { range: 'bytes=0-0' } }
    const { status, headers, text } = await this.#call(`${this.#url}/${key}`, request, withText)
    const code = s3CodeOf(text)
    if (status === 404 && code === 'NoSuchKey') return undefined
    // Only an empty object has no first byte.
    if (status === 416 && code === 'InvalidRange') return 0
    const isBytes = mediaTypeOf({ headers }) === 'application/octet-stream'
    const [, sizeInRange] = /^bytes 0-0\/(\d+)$/.exec(headers.get('content-range') ?? '') ?? []
    const sizeOfWhole =
      status === 200 && acceptsWholeObject ? headers.get('content-length') : undefined
    const size = status === 206 ? sizeInRange : sizeOfWhole
    if (isBytes && size) return Number(size)
    const [listed] = elementsOf(await this.#page(key, { 'max-keys': '1' }), 'Contents')
    return listed !== undefined && this.keyOf(listed) === key
      ? Number(textOf(listed, 'Size'))
      : undefined
  }

  /**
   * The elements of the unfinished multipart uploads whose keys begin with `prefix`. `undefined` if
   * the credentials or the server do not allow such a listing.
   */
  async uploads(prefix: string): Promise<XmlElement[] | undefined> {
    const { root, folder } = await this.#knownLocation()
    const found: XmlElement[] = []
    for (let extraQuery: Fields = {}; ;) {
      const query = { uploads: '', prefix: folder + prefix, ...extraQuery }
      const answer = await this.#send('GET', `${root}/`, { query })
      if (refusesUploads(answer)) return undefined
      const page = expectedDocument(answer, 'ListMultipartUploadsResult')
      found.push(...elementsOf(page, 'Upload'))
      const [key, id] = ['NextKeyMarker', 'NextUploadIdMarker'].map(tag => textOf(page, tag))
      if (textOf(page, 'IsTruncated') !== 'true' || !key) return found
      extraQuery = { 'key-marker': key, 'upload-id-marker': id ?? '' }
    }
  }

  async delete(key: string): Promise<void> {
    const answer = await this.send('DELETE', key)
    if (answer.status === 204) return
    // Some servers answer a delete with 200 or 404. A proxy may do so without deleting anything, so
    // these answers count only if the object is gone.
    if (![200, 404].includes(answer.status) || (await this.has(key))) throw unexpected(answer)
  }

  /** The answer to `PUT` has no body to check, so another request confirms it. */
  async putEmpty(key: string): Promise<void> {
    const answer = await this.send('PUT', key, { body: '' })
    if (answer.status !== 200 || !(await this.has(key))) throw unexpected(answer)
  }

  /**
   * Stores an object. Returns false if a condition in `headers` has failed. Success needs an ETag,
   * which a proxy's page lacks.
   */
  async put(key: string, bytes: Uint8Array, headers: Fields = {}): Promise<boolean> {
    const request = {
      method: 'PUT',
      headers: { ...headers, 'content-type': 'application/octet-stream', ...md5Header(bytes) },
      body: bytes as Uint8Array<ArrayBuffer>
    }
    const response = await this.#call(`${this.#url}/${key}`, request, async (raw, attempt) => {
      const answer = await withText(raw)
      mustHaveNoLateError(answer.text, attempt)
      return answer
    })
    const { status, text } = response
    if (status === 200 && text === '' && response.headers.has('etag')) return true
    if (status === 412) return false
    throw unexpected({ method: 'PUT', status, text })
  }

  /** Reads a whole object into memory, or returns `undefined` if there is none. */
  whole(key: string): Promise<Uint8Array | undefined> {
    return this.#call(`${this.#url}/${key}`, {}, async (response, attempt) => {
      const { status, headers } = response
      if (status === 200 && headers.has('etag') && mediaTypeOf(response) !== 'text/html')
        return wholeBody(response, attempt)
      const { text } = await withText(response)
      if (s3CodeOf(text) === 'NoSuchKey') return undefined
      throw unexpected({ method: 'GET', status, text })
    })
  }

  /** S3 answers 200 also where it has deleted nothing, and lists the failures. */
  async deleteAll(keys: readonly string[]): Promise<void> {
    for (let from = 0; from < keys.length; from += deletesMax) {
      const { root, folder } = await this.#knownLocation()
      const objects = keys
        .slice(from, from + deletesMax)
        .map(key => `<Object>${textElement('Key', folder + key)}</Object>`)
      const body = `<Delete><Quiet>true</Quiet>${objects.join('')}</Delete>`
      const extraMs = objects.length * deleteMsPerKey
      const options = { query: { delete: '' }, headers: md5Header(body), body, extraMs }
      const answer = await this.#send('POST', `${root}/`, options)
      const code = elementsOf(expectedDocument(answer, 'DeleteResult'), 'Error')
        .map(error => textOf(error, 'Code') ?? '')
        .find(each => each !== 'NoSuchKey')
      if (code !== undefined) throw unexpected({ ...answer, text: textElement('Code', code) })
    }
  }

  async copy(from: string, to: string): Promise<void> {
    const location = await this.#knownLocation()
    const { root, folder } = location
    const name = location.name ?? root.split('/').at(-1) ?? ''
    const headers = { 'x-amz-copy-source': withoutPlus(encodeURI(`/${name}/${folder}${from}`)) }
    await this.document('PUT', to, 'CopyObjectResult', { headers, body: '', extraMs: moveMs })
  }

  /**
   * Streams the bytes from `start` up to `end`, or returns `undefined` if there is no such object.
   */
  read(key: string, start: number, end: number): Promise<ReadableStream<Uint8Array> | undefined> {
    const request = { headers: { range: `bytes=${start}-${end - 1}` } }
    return this.#call(`${this.#url}/${key}`, request, async response => {
      const { ok, status, headers, body } = response
      const isRange = headers.get('content-range')?.startsWith(`bytes ${start}-`) ?? start === 0
      const isFile = mediaTypeOf(response) !== 'text/html' && body !== null
      if (ok && isRange && isFile && headers.get('content-length') === `${end - start}`)
        return withReadDeadline(body)
      const { text } = await withText(response)
      if (s3CodeOf(text) === 'NoSuchKey') return undefined
      throw unexpected({ method: 'GET', status, text })
    })
  }

  /** The XML of an answer that must have this root. S3 can report an error with the status 200. */
  async document(
    method: string,
    key: string,
    root: string,
    options: SendOptions
  ): Promise<XmlElement> {
    return expectedDocument(await this.send(method, key, options), root)
  }

  send(method: string, key: string, options: SendOptions = {}): Promise<S3Answer> {
    return this.#send(method, `${this.#url}/${key}`, options)
  }

  async signedUrl(
    method: string,
    key: string,
    headers: Fields = {},
    query: Fields = {}
  ): Promise<string> {
    const url = withQuery(`${this.#url}/${key}`, {
      ...query,
      'X-Amz-Expires': `${signedUrlMs / 1000}`
    })
    const aws = { signQuery: true, allHeaders: true }
    const client = this.#clientOf(await this.#keys.current())
    return (await client.sign(url, { method, headers, aws })).url
  }

  async #knownLocation(): Promise<BucketLocation> {
    if (this.#location === undefined) await this.#page('', { 'max-keys': '1' })
    return this.#location as BucketLocation
  }

  /**
   * Fetches one page of a listing. A URL does not say where the bucket's name ends and the folder
   * begins, so the first listing tries each split of the URL.
   */
  async #page(prefix: string, pageQuery: Fields): Promise<XmlElement> {
    let firstAnswer: S3Answer | undefined
    for (const location of this.#location ? [this.#location] : possibleLocationsOf(this.#url)) {
      const { after = '', ...rest } = pageQuery
      const query = {
        ...rest,
        'list-type': '2',
        prefix: location.folder + prefix,
        // SeaweedFS lists nothing if the start lies outside the prefix.
        ...(after !== '' && after.startsWith(prefix) && { 'start-after': location.folder + after })
      }
      const answer = await this.#send('GET', `${location.root}/`, { query })
      firstAnswer ??= answer
      const page = documentOf(answer, 'ListBucketResult')
      if (page === undefined) continue
      this.#location ??= { ...location, name: textOf(page, 'Name') }
      return page
    }
    throw unexpected(firstAnswer as S3Answer)
  }

  #send(method: string, url: string, { query = {}, ...rest }: SendOptions): Promise<S3Answer> {
    return this.#call(withQuery(url, query), { ...rest, method }, async (response, attempt) => {
      const text = await shortText(response, answerBytesMax).catch(unreachable)
      mustHaveNoLateError(text, attempt)
      return { method, status: response.status, text }
    })
  }

  /**
   * Sends a signed request with retries, and renews credentials that S3 refuses. `readBody` runs
   * inside the attempt, so an answer that breaks off is retried too.
   */
  async #call<Result>(
    url: string,
    { method = 'GET', headers = {}, body, extraMs = 0 }: S3Request,
    readBody: (response: Response, attempt: Attempt) => Promise<Result>
  ): Promise<Result> {
    const send = async (key: S3Credentials, attempt: Attempt): Promise<Response> => {
      // The signature does not cover the body, so the body is not passed to `sign`.
      const signed = await this.#clientOf(key).sign(url, { method, headers })
      return fetchOnce(signed.url, { method, headers: signed.headers, body: body ?? null }, attempt)
    }
    const key = await this.#keys.current()
    return this.#calls.run(
      async attempt => {
        const response = await send(key, attempt)
        // If S3 refuses the credentials as stale and the provider has newer ones, the request is
        // sent once more within this attempt.
        const isRefused = response.status === 400 || response.status === 403
        const code = isRefused ? s3CodeOf(await response.clone().text()) : undefined
        const hasNewKey = staleKeyCodes.test(code ?? '') && (await this.#keys.replace(key))
        return readBody(
          hasNewKey ? await send(await this.#keys.current(), attempt) : response,
          attempt
        )
      },
      { sentBytes: body?.length ?? 0, extraMs, isRemote: true }
    )
  }

  #clientOf(key: S3Credentials): AwsClient {
    const { accessKeyId, secretAccessKey, sessionToken = '' } = key
    const signing = { accessKeyId, secretAccessKey, sessionToken, region: this.#region }
    const client = this.#clients.get(key) ?? new AwsClient({ ...signing, service: 's3' })
    this.#clients.set(key, client)
    return client
  }
}

/** The signature, and some servers, take a plus in a path for a space. */
function withoutPlus(url: string): string {
  return url.replaceAll('+', '%2B')
}

const md5Header = (body: Uint8Array | string): Fields => ({
  'content-md5': hash('md5', body, 'base64')
})

function withQuery(url: string, query: Fields): string {
  const pairs = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
  return pairs.length === 0 ? url : `${url}?${pairs.join('&')}`
}

async function withText(
  response: Response
): Promise<Pick<Response, 'status' | 'headers'> & { readonly text: string }> {
  const { status, headers } = response
  return { status, headers, text: await shortText(response).catch(unreachable) }
}

/**
 * Returns each way to split the path of the URL into a bucket and a folder, shortest folder first.
 * In `https://host/a/b`, the bucket may be `/a/b`, or `/a` with the folder `b/`, or the host itself
 * with the folder `a/b/`.
 */
function possibleLocationsOf(url: string): BucketLocation[] {
  const { origin, pathname } = new URL(url)
  const names = pathname.split('/').filter(name => name !== '')
  return Array.from({ length: names.length + 1 }, (_, folders) => ({
    root: [origin, ...names.slice(0, names.length - folders)].join('/'),
    folder: decodeURIComponent([...names.slice(names.length - folders), ''].join('/'))
  }))
}

/** The root of the answer, if that is a success and a whole XML document with this root. */
function documentOf({ status, text }: S3Answer, rootName: string): XmlElement | undefined {
  const root = status === 200 ? rootOf(text) : undefined
  return root?.name === rootName ? root : undefined
}

function expectedDocument(answer: S3Answer, rootName: string): XmlElement {
  const root = documentOf(answer, rootName)
  if (root === undefined) throw unexpected(answer)
  return root
}

/**
 * True if the answer to a listing of multipart uploads shows that such a listing is not allowed or
 * not supported. A server without multipart uploads may ignore the query, and list the bucket
 * instead.
 */
function refusesUploads(answer: S3Answer): boolean {
  const { status, text } = answer
  const code = s3CodeOf(text)
  const isDenied = status >= 400 && status < 500 && code !== undefined && !transientCodes.test(code)
  const listsBucket = documentOf(answer, 'ListBucketResult') !== undefined
  return isDenied || status === 405 || status === 501 || listsBucket
}

export function unexpected({ method, status, text }: S3Answer): StoreError {
  const s3Code = s3CodeOf(text)
  const advice = adviceFor(s3Code, text)
  const message = `S3 answered ${method} with ${status}${s3Code ? ` ${s3Code}` : ''}. ${advice}`
  return new StoreError('ERR_IO', message, { details: { status, s3Code } })
}

function adviceFor(s3Code: string | undefined, text: string): string {
  if (s3Code === undefined)
    return 'That is no answer of S3. Check bucketUrl, and any proxy before it.'
  if (s3Code === 'RequestTimeTooSkewed') return "Set this server's clock."
  if (s3Code === 'ExpiredToken')
    return 'Give s3Storage a function credentials, which renews the key.'
  if (s3Code !== 'NotImplemented') return 'Check bucketUrl, region and the key.'
  const [, header] = /<Header>([\w-]{1,64})</.exec(text) ?? []
  return `This server lacks ${header ? `the header ${header}` : 'that call'}. Use one that has it.`
}
