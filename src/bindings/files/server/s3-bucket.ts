/**
 * Requests to a bucket of S3. An answer counts only if it has the form that S3's reference gives,
 * because a proxy's maintenance page and a login page have the status 200 too.
 */
import { AwsClient } from 'aws4fetch'
import { StoreError } from '../../../core/errors.ts'
import { mediaTypeOf, s3CodeOf, shortText } from '../answers.ts'
import { permitMs } from './file-storage.ts'

type Fields = Readonly<Record<string, string>>

export interface S3Answer {
  readonly method: string
  readonly status: number
  readonly text: string
}

interface Sent {
  readonly query?: Fields
  readonly headers?: Fields
  readonly body?: string
}

/** The URL of the bucket itself, and the folder in it that `bucketUrl` ends in. */
interface Place {
  readonly root: string
  readonly folder: string
  /** The name of the bucket, as its listing tells it. */
  readonly name?: string | undefined
}

/** S3 answers a copy, and the end of a multipart upload, when it has moved all the bytes. */
const timeoutMs = { usual: 30_000, ofMove: 600_000 } as const
/** A page of a listing has 1,000 keys of at most 1,024 bytes. */
const answerBytesMax = 4 * 2 ** 20
/** Errors that say nothing of what the key may do. */
const passingCodes = /^(?:SlowDown|TooManyRequests|RequestTime)/
const ENTITIES: Fields = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

export class S3Bucket {
  readonly #url: string
  readonly #client: AwsClient
  #place: Place | undefined

  constructor(url: string, key: { accessKeyId: string; secretAccessKey: string; region: string }) {
    this.#url = withoutPlus(url)
    this.#client = new AwsClient({ ...key, service: 's3', retries: 2 })
  }

  /** Yields the elements with this tag whose keys begin with `prefix`. `more` may have `after`. */
  async *list(prefix: string, tag: string, more: Fields = {}): AsyncGenerator<string> {
    let token: string | undefined
    do {
      const query = { ...more, ...(token && { 'continuation-token': token }) }
      const page = await this.#page(prefix, query)
      yield* elementsOf(page, tag)
      token = textOf(page, 'NextContinuationToken')
      if (!token && textOf(page, 'IsTruncated') === 'true')
        throw new StoreError('ERR_IO', 'S3 has cut a listing short. It must know ListObjectsV2.')
    } while (token)
  }

  /** The key in an element of a listing, without the folder of `bucketUrl`. */
  keyOf(element: string, tag = 'Key'): string {
    return (textOf(element, tag) ?? '').slice(this.#place?.folder.length)
  }

  /** A listing tells the size, and unlike `HEAD` it has a form and names an error. */
  async sizeOf(key: string): Promise<number | undefined> {
    const [first] = elementsOf(await this.#page(key, { 'max-keys': '1' }), 'Contents')
    return first !== undefined && this.keyOf(first) === key
      ? Number(textOf(first, 'Size'))
      : undefined
  }

  /**
   * The elements of the unfinished multipart uploads whose keys begin with `prefix`. `undefined` if
   * the key or the server does not allow such a listing.
   */
  async uploads(prefix: string): Promise<string[] | undefined> {
    const { root, folder } = await this.#knownPlace()
    const found: string[] = []
    for (let more: Fields = {}; ;) {
      const query = { uploads: '', prefix: folder + prefix, ...more }
      const answer = await this.#send('GET', `${root}/`, { query })
      if (refusesUploads(answer)) return undefined
      if (!isDocument(answer, 'ListMultipartUploadsResult')) throw unexpected(answer)
      found.push(...elementsOf(answer.text, 'Upload'))
      const [key, id] = ['NextKeyMarker', 'NextUploadIdMarker'].map(tag => textOf(answer.text, tag))
      if (textOf(answer.text, 'IsTruncated') !== 'true' || !key) return found
      more = { 'key-marker': key, 'upload-id-marker': id ?? '' }
    }
  }

  async delete(key: string): Promise<void> {
    const answer = await this.send('DELETE', key)
    if (answer.status === 204) return
    // Some servers answer 200 or 404, as a proxy may too.
    if (![200, 404].includes(answer.status) || (await this.sizeOf(key)) !== undefined)
      throw unexpected(answer)
  }

  /** The answer to `PUT` has no form, so a listing confirms it. */
  async putEmpty(key: string): Promise<void> {
    const answer = await this.send('PUT', key, { body: '' })
    if (answer.status !== 200 || (await this.sizeOf(key)) === undefined) throw unexpected(answer)
  }

  async copy(from: string, to: string): Promise<void> {
    const { root, folder, name = root.split('/').at(-1) ?? '' } = await this.#knownPlace()
    const headers = { 'x-amz-copy-source': withoutPlus(encodeURI(`/${name}/${folder}${from}`)) }
    await this.document('PUT', to, 'CopyObjectResult', { headers, body: '' })
  }

  async read(key: string, start: number, end: number): Promise<ReadableStream<Uint8Array>> {
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(), timeoutMs.usual)
    const init = { headers: { range: `bytes=${start}-${end - 1}` }, signal: late.signal }
    try {
      const response = await this.#fetch(`${this.#url}/${key}`, init)
      const { ok, status, headers, body } = response
      const isRange = headers.get('content-range')?.startsWith(`bytes ${start}-`) ?? start === 0
      const isFile = mediaTypeOf(response) !== 'text/html' && body !== null
      if (ok && isRange && isFile && headers.get('content-length') === `${end - start}`) return body
      throw unexpected({ method: 'GET', status, text: await shortText(response) })
    } finally {
      clearTimeout(timer)
    }
  }

  /** The XML of an answer that must have this root. S3 can tell an error with the status 200. */
  async document(method: string, key: string, root: string, sent: Sent): Promise<string> {
    const answer = await this.send(method, key, sent)
    if (!isDocument(answer, root)) throw unexpected(answer)
    return answer.text
  }

  send(method: string, key: string, sent: Sent = {}): Promise<S3Answer> {
    return this.#send(method, `${this.#url}/${key}`, sent)
  }

  async signedUrl(
    method: string,
    key: string,
    headers: Fields = {},
    query: Fields = {}
  ): Promise<string> {
    const url = withQuery(`${this.#url}/${key}`, {
      ...query,
      'X-Amz-Expires': `${permitMs / 1000}`
    })
    const aws = { signQuery: true, allHeaders: true }
    return (await this.#client.sign(url, { method, headers, aws })).url
  }

  async #knownPlace(): Promise<Place> {
    if (this.#place === undefined) await this.#page('', { 'max-keys': '1' })
    return this.#place as Place
  }

  /** A URL does not say where the bucket's name ends, so the first listing tries each place. */
  async #page(prefix: string, given: Fields): Promise<string> {
    let first: S3Answer | undefined
    for (const place of this.#place ? [this.#place] : placesOf(this.#url)) {
      const { after, ...rest } = given
      const query = {
        ...rest,
        'list-type': '2',
        prefix: place.folder + prefix,
        ...(after && { 'start-after': place.folder + after })
      }
      const answer = await this.#send('GET', `${place.root}/`, { query })
      first ??= answer
      if (!isDocument(answer, 'ListBucketResult')) continue
      this.#place ??= { ...place, name: textOf(answer.text, 'Name') }
      return answer.text
    }
    throw unexpected(first as S3Answer)
  }

  async #send(method: string, url: string, { query = {}, ...rest }: Sent): Promise<S3Answer> {
    const isMove = Boolean(rest.body) || rest.headers?.['x-amz-copy-source'] !== undefined
    const signal = AbortSignal.timeout(isMove ? timeoutMs.ofMove : timeoutMs.usual)
    const response = await this.#fetch(withQuery(url, query), { ...rest, method, signal })
    const text = await shortText(response, answerBytesMax).catch(unreachable)
    return { method, status: response.status, text }
  }

  #fetch(url: string, init: RequestInit): Promise<Response> {
    return this.#client.fetch(url, { ...init, redirect: 'manual' }).catch(unreachable)
  }
}

/** The signature, and some servers, take a plus in a path for a space. */
function withoutPlus(url: string): string {
  return url.replaceAll('+', '%2B')
}

function withQuery(url: string, query: Fields): string {
  const pairs = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
  return pairs.length === 0 ? url : `${url}?${pairs.join('&')}`
}

function unreachable(cause: unknown): never {
  throw new StoreError('ERR_IO', 'S3 cannot be reached. Check bucketUrl.', { cause })
}

function placesOf(url: string): Place[] {
  const { origin, pathname } = new URL(url)
  const names = pathname.split('/').filter(name => name !== '')
  return Array.from({ length: names.length + 1 }, (_, folders) => ({
    root: [origin, ...names.slice(0, names.length - folders)].join('/'),
    folder: decodeURIComponent([...names.slice(names.length - folders), ''].join('/'))
  }))
}

/** True for a whole XML document with this root. */
function isDocument({ status, text }: S3Answer, root: string): boolean {
  const body = text.replace(/^\s*<\?xml[^>]*>/, '').trim()
  const isWhole = body.endsWith(`</${root}>`) || /^<[^>]*\/>$/.test(body)
  return status === 200 && new RegExp(`^<${root}[\\s/>]`).test(body) && isWhole
}

/** A server without multipart uploads may ignore the query, and list the bucket. */
function refusesUploads(answer: S3Answer): boolean {
  const { status, text } = answer
  const code = s3CodeOf(text)
  const isDenied = status >= 400 && status < 500 && code !== undefined && !passingCodes.test(code)
  return isDenied || status === 405 || status === 501 || isDocument(answer, 'ListBucketResult')
}

export function unexpected({ method, status, text }: S3Answer): StoreError {
  const s3Code = s3CodeOf(text)
  const advice =
    s3Code === undefined
      ? 'That is no answer of S3. Check bucketUrl, and any proxy before it.'
      : s3Code === 'RequestTimeTooSkewed'
        ? "Set this server's clock."
        : 'Check bucketUrl, region and the key.'
  const message = `S3 answered ${method} with ${status}${s3Code ? ` ${s3Code}` : ''}. ${advice}`
  return new StoreError('ERR_IO', message, { details: { status, s3Code } })
}

export function elementsOf(xml: string, tag: string): string[] {
  return Array.from(
    xml.matchAll(new RegExp(`<${tag}>(.*?)</${tag}>`, 'gs')),
    ([, text = '']) => text
  )
}

/** The text of the first element with this tag. */
export function textOf(xml: string, tag: string): string | undefined {
  return elementsOf(xml, tag)[0]?.replace(/&(#?)(\w{1,6});/g, (all, isNumber, name: string) =>
    isNumber ? String.fromCharCode(Number(`0${name}`)) : (ENTITIES[name] ?? all)
  )
}

/** A file without a time is taken for new, so that no sweep deletes it. */
export function timeOf(xml: string, tag: string): number {
  return Date.parse(textOf(xml, tag) ?? '') || Date.now()
}
