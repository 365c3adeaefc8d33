/** Files in a bucket of S3. Devices send and fetch the bytes themselves, by signed URLs. */
import { AwsClient } from 'aws4fetch'
import { StoreError } from '../../../core/errors.ts'
import { OptionReader } from '../../../support/option-reader.ts'
import { isPath } from '../reference.ts'
import { permitMs, type FileStorage } from './file-storage.ts'

/** The options of `s3Storage`. Nothing is taken from the environment. */
export interface S3Options {
  /** The URL of a bucket that holds nothing else. Devices must reach it too. */
  readonly bucketUrl: string
  /** Names a key that may list the bucket, and get, put and delete its objects. */
  readonly accessKeyId: string
  /** The secret of that key. */
  readonly secretAccessKey: string
  /** The region of the bucket. @default 'us-east-1' */
  readonly region?: string | undefined
}

const timeoutMs = 30_000

/**
 * Keeps files in a bucket of S3, or of a server like it.
 *
 * @example const storage = s3Storage({ bucketUrl: 'https://s3.example/files', accessKeyId: 'app', secretAccessKey: secret })
 */
export function s3Storage(options: S3Options): FileStorage {
  const names = ['bucketUrl', 'accessKeyId', 'secretAccessKey', 'region']
  const reader = new OptionReader('s3Storage options', options, names)
  const needed = (name: string): string => reader.text(name, '', 4096, reader.get(name) ?? '')
  const bucket = needed('bucketUrl').replace(/\/$/, '')
  if (!URL.canParse(bucket)) reader.problem('ERR_OPTIONS', 'bucketUrl must be a whole URL')
  const client = new AwsClient({
    accessKeyId: needed('accessKeyId'),
    secretAccessKey: needed('secretAccessKey'),
    region: reader.text('region', 'us-east-1', 64),
    service: 's3',
    retries: 2
  })
  reader.finish()

  const call = async (method: string, rest: string): Promise<string | undefined> => {
    const response = await client.fetch(`${bucket}/${rest}`, {
      method,
      signal: AbortSignal.timeout(timeoutMs)
    })
    const text = await response.text()
    if (response.ok) return text
    if (response.status === 404 && method !== 'GET') return undefined
    throw new StoreError(
      'ERR_IO',
      `S3 answered ${method} with ${response.status}. Check bucketUrl, region and the key.`
    )
  }
  const signed = async (method: string, path: string, headers = {}): Promise<string> => {
    const url = `${bucket}/${path}?X-Amz-Expires=${permitMs / 1000}`
    return (await client.sign(url, { method, headers, aws: { signQuery: true, allHeaders: true } }))
      .url
  }
  /** Yields each element with this tag. Our paths have no character that XML would escape. */
  async function* list(query: Record<string, string>, tag: string): AsyncGenerator<string> {
    let token: string | undefined
    do {
      const search = new URLSearchParams({
        'list-type': '2',
        ...query,
        ...(token && { 'continuation-token': token })
      })
      const page = (await call('GET', `?${search.toString()}`)) ?? ''
      yield* elementsOf(page, tag)
      token = elementsOf(page, 'NextContinuationToken')[0]
    } while (token)
  }
  const sizesBelow = async (prefix: string): Promise<Map<string, number>> => {
    const sizes = new Map<string, number>()
    for await (const object of list({ prefix }, 'Contents')) {
      const [path = ''] = elementsOf(object, 'Key')
      if (isPath(path)) sizes.set(path, Number(elementsOf(object, 'Size')[0]))
    }
    return sizes
  }
  return {
    has: async path => (await call('HEAD', path)) !== undefined,
    sizes: user => sizesBelow(`${user}/`),
    read: async path => new URL(await signed('GET', path)),
    upload: {
      sign: async ({ path, bytes }) => {
        // All are signed, so the URL takes no other size, replaces no file, and stores no page.
        const headers = { 'content-type': 'application/octet-stream', 'if-none-match': '*' }
        return {
          url: await signed('PUT', path, { ...headers, 'content-length': String(bytes) }),
          headers
        }
      }
    },
    deleteGroup: async group => {
      for await (const user of list({ delimiter: '/' }, 'CommonPrefixes'))
        for (const path of (
          await sizesBelow(`${elementsOf(user, 'Prefix').join('')}${group}/`)
        ).keys())
          await call('DELETE', path)
    }
  }
}

function elementsOf(xml: string, tag: string): string[] {
  return Array.from(
    xml.matchAll(new RegExp(`<${tag}>(.*?)</${tag}>`, 'gs')),
    ([, text = '']) => text
  )
}
