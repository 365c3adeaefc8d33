/** Files in a bucket of S3. Devices send and fetch the bytes themselves, by signed URLs. */
import { OptionReader } from '../../../support/option-reader.ts'
import { groupOf, isPath, userOf } from '../reference.ts'
import {
  arrivalsFolder,
  isSelected,
  marksFolder,
  type FileStorage,
  type Selection,
  type StoredFile
} from './file-storage.ts'
import { S3Bucket, textOf, timeOf } from './s3-bucket.ts'
import { s3Parts } from './s3-parts.ts'
import { asMade } from './wrapped-storage.ts'

/** The options of `s3Storage`. Nothing is taken from the environment. */
export interface S3Options {
  /** The URL of a bucket, or of a folder in it, that holds nothing else. Devices reach it too. */
  readonly bucketUrl: string
  /** Names a key that may list the bucket and its multipart uploads, and get, put and delete objects. */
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

  async function* filesBelow(prefix: string, after = ''): AsyncGenerator<StoredFile> {
    for await (const object of bucket.list(prefix, 'Contents', { after })) {
      const [path, bytes] = [bucket.keyOf(object), Number(textOf(object, 'Size'))]
      if (isPath(path) && path > after)
        yield { path, bytes, storedAt: timeOf(object, 'LastModified') }
    }
  }
  /** A path begins with its user, so the files of a group take a listing for each user. */
  async function* list(selection: Selection): AsyncGenerator<StoredFile> {
    const { group, hasSubgroups, after } = selection
    const users = bucket.list('', 'CommonPrefixes', { delimiter: '/', after: userOf(after) })
    for await (const user of users) {
      const folder = bucket.keyOf(user, 'Prefix')
      if (folder.startsWith('.')) continue
      for await (const file of filesBelow(`${folder}${group}${hasSubgroups ? '' : '/'}`, after))
        if (isSelected(selection, groupOf(file.path))) yield file
    }
  }
  return asMade({
    has: async path => (await bucket.sizeOf(path)) !== undefined,
    sizes: async user => {
      const sizes = new Map<string, number>()
      for await (const { path, bytes } of filesBelow(`${user}/`)) sizes.set(path, bytes)
      return sizes
    },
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
      for await (const { path } of list({ group, hasSubgroups: false, after: '' }))
        await bucket.delete(path)
    },
    extended: {
      ...s3Parts(bucket),
      sizeOf: path => bucket.sizeOf(path),
      readRange: (path, start, end) => bucket.read(path, start, end),
      list,
      copy: (from, to) => bucket.copy(from, to),
      delete: async path => {
        await bucket.putEmpty(`${marksFolder}/${path}`)
        await bucket.delete(path)
        await bucket.delete(`${arrivalsFolder}/${path}`)
      },
      isDeleted: async path => (await bucket.sizeOf(`${marksFolder}/${path}`)) !== undefined,
      arrivals: {
        has: async path => (await bucket.sizeOf(`${arrivalsFolder}/${path}`)) !== undefined,
        add: path => bucket.putEmpty(`${arrivalsFolder}/${path}`)
      }
    }
  })
}
