/** Files in a bucket of S3. Devices send and fetch the bytes themselves, by signed URLs. */
import { OptionReader } from '../../../support/option-reader.ts'
import { isPath } from '../reference.ts'
import type { FileStorage } from './file-storage.ts'
import { S3Bucket, textOf } from './s3-bucket.ts'

/** The options of `s3Storage`. Nothing is taken from the environment. */
export interface S3Options {
  /** The URL of a bucket, or of a folder in it, that holds nothing else. Devices reach it too. */
  readonly bucketUrl: string
  /** Names a key that may list the bucket, and get, put and delete its objects. */
  readonly accessKeyId: string
  /** The secret of that key. */
  readonly secretAccessKey: string
  /** The region of the bucket. @default 'us-east-1' */
  readonly region?: string | undefined
}

/**
 * Keeps files in a bucket of S3, or of a server like it.
 *
 * @example const storage = s3Storage({ bucketUrl: 'https://s3.example/files', accessKeyId: 'app', secretAccessKey: secret })
 */
export function s3Storage(options: S3Options): FileStorage {
  const names = ['bucketUrl', 'accessKeyId', 'secretAccessKey', 'region']
  const reader = new OptionReader('s3Storage options', options, names)
  const needed = (name: string): string => reader.text(name, '', 4096, reader.get(name) ?? '')
  const url = needed('bucketUrl').replace(/\/$/, '')
  if (!URL.canParse(url)) reader.problem('ERR_OPTIONS', 'bucketUrl must be a whole URL')
  const bucket = new S3Bucket(url, {
    accessKeyId: needed('accessKeyId'),
    secretAccessKey: needed('secretAccessKey'),
    region: reader.text('region', 'us-east-1', 64)
  })
  reader.finish()

  const sizesBelow = async (prefix: string): Promise<Map<string, number>> => {
    const sizes = new Map<string, number>()
    for await (const object of bucket.list(prefix, 'Contents')) {
      const path = bucket.keyOf(object)
      if (isPath(path)) sizes.set(path, Number(textOf(object, 'Size')))
    }
    return sizes
  }
  return {
    has: async path => (await bucket.sizeOf(path)) !== undefined,
    sizes: user => sizesBelow(`${user}/`),
    read: async path => new URL(await bucket.signedUrl('GET', path)),
    upload: {
      sign: async ({ path, bytes }) => {
        // All are signed, so the URL takes no other size, replaces no file, and stores no page.
        const headers = { 'content-type': 'application/octet-stream', 'if-none-match': '*' }
        return {
          url: await bucket.signedUrl('PUT', path, { ...headers, 'content-length': String(bytes) }),
          headers
        }
      }
    },
    deleteGroup: async group => {
      for await (const user of bucket.list('', 'CommonPrefixes', { delimiter: '/' }))
        for (const path of (await sizesBelow(`${bucket.keyOf(user, 'Prefix')}${group}/`)).keys())
          await bucket.delete(path)
    }
  }
}
