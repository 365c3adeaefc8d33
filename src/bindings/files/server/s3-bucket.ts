/**
 * Requests to a bucket of S3. An answer counts only if it has the form that S3's reference gives,
 * because a proxy's maintenance page and a login page have the status 200 too.
 */
import { AwsClient } from 'aws4fetch'
import { StoreError } from '../../../core/errors.ts'
import { s3CodeOf, shortText } from '../answers.ts'
import { permitMs } from './file-storage.ts'

type Fields = Readonly<Record<string, string>>

export interface S3Answer {
  readonly method: string
  readonly status: number
  readonly text: string
}

/** The URL of the bucket itself, and the folder in it that `bucketUrl` ends in. */
interface Place {
  readonly root: string
  readonly folder: string
}

const timeoutMs = 30_000
/** A page of a listing has 1,000 keys of at most 1,024 bytes. */
const answerBytesMax = 4 * 2 ** 20
const ENTITIES: Fields = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

export class S3Bucket {
  readonly #url: string
  readonly #client: AwsClient
  #place: Place | undefined

  constructor(url: string, key: { accessKeyId: string; secretAccessKey: string; region: string }) {
    this.#url = url
    this.#client = new AwsClient({ ...key, service: 's3', retries: 2 })
  }

  /** Yields the elements with this tag, whose keys begin with `prefix`, in the order of the keys. */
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

  async delete(key: string): Promise<void> {
    const answer = await this.#send('DELETE', `${this.#url}/${key}`)
    if (answer.status === 204) return
    // Some servers answer 200 or 404, as a proxy may too.
    if (![200, 404].includes(answer.status) || (await this.sizeOf(key)) !== undefined)
      throw unexpected(answer)
  }

  async signedUrl(method: string, key: string, headers: Fields = {}): Promise<string> {
    const url = `${this.#url}/${key}?X-Amz-Expires=${permitMs / 1000}`
    const aws = { signQuery: true, allHeaders: true }
    return (await this.#client.sign(url, { method, headers, aws })).url
  }

  /** A URL does not say where the bucket's name ends, so the first listing tries each place. */
  async #page(prefix: string, query: Fields): Promise<string> {
    let first: S3Answer | undefined
    for (const place of this.#place ? [this.#place] : placesOf(this.#url)) {
      const search = new URLSearchParams({ 'list-type': '2', prefix: place.folder + prefix })
      for (const [name, value] of Object.entries(query)) search.set(name, value)
      const answer = await this.#send('GET', `${place.root}/?${search.toString()}`)
      first ??= answer
      if (!isDocument(answer, 'ListBucketResult')) continue
      this.#place = place
      return answer.text
    }
    throw unexpected(first as S3Answer)
  }

  async #send(method: string, url: string): Promise<S3Answer> {
    try {
      const signal = AbortSignal.timeout(timeoutMs)
      const response = await this.#client.fetch(url, { method, signal, redirect: 'manual' })
      return { method, status: response.status, text: await shortText(response, answerBytesMax) }
    } catch (cause) {
      throw new StoreError('ERR_IO', 'S3 cannot be reached. Check bucketUrl.', { cause })
    }
  }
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

function unexpected({ method, status, text }: S3Answer): StoreError {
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

function elementsOf(xml: string, tag: string): string[] {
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
