/**
 * Files in a bucket of S3. Devices send and fetch the bytes themselves, by signed URLs.
 *
 * A file's path begins with its user and its *group*. That is here the scope that the file belongs
 * to, such as a team, and not a cluster of browsers. Beside the files, the bucket has two folders
 * of empty marker objects: a *tombstone* for each deleted file, and an *arrival* for each finished
 * upload.
 */
import { OptionReader } from '../../../store/support/option-reader.ts'
import { groupOf, isPath, missingError } from '../../../files/reference.ts'
import {
  arrivalsFolder,
  isSelected,
  tombstonesFolder,
  type FileStorage,
  type Selection,
  type StoredFile
} from './file-storage.ts'
import { S3Bucket } from '../../../adapters/buckets/s3-bucket.ts'
import { textOf, timeOf } from '../../../adapters/buckets/s3-xml.ts'
import { fitsHeader, S3Keys, type S3Credentials } from '../../../adapters/buckets/s3-keys.ts'
import { s3Parts } from './s3-parts.ts'
import { registerOriginal } from './wrapped-storage.ts'

/** The options of `s3Storage`. Nothing is taken from the environment. */
export interface S3Options {
  /** The URL of a bucket, or of a folder in it, that holds nothing else. */
  readonly bucketUrl: string
  /** Names a key that may list the bucket and its multipart uploads, and get, put and delete objects. */
  readonly accessKeyId: string
  /** The secret of that key. */
  readonly secretAccessKey: string
  /** The region of the bucket. @default 'us-east-1' */
  readonly region?: string | undefined
}

/** The options of `s3Storage` for a key that changes, such as that of an IAM role. */
export interface S3RoleOptions extends Pick<S3Options, 'bucketUrl' | 'region'> {
  /**
   * Gives the current key, as a credential provider of AWS's SDK does. It is called again before the
   * key's `expiration`, each minute without one, and when S3 refuses the key.
   */
  readonly credentials: () => S3Credentials | PromiseLike<S3Credentials>
}

const keyNames = ['accessKeyId', 'secretAccessKey', 'sessionToken']

/**
 * Keeps files in a bucket of S3, or of a server like it. A fixed key may have a `sessionToken`, but
 * such a key ends, so a server that stays up needs `credentials`.
 *
 * The S3 server must support `If-None-Match`, so that no upload can replace a file.
 *
 * Devices upload straight to the bucket, so a virus scanner on your own server does not see the
 * files. They also download from the bucket. The bytes pass through your server only when a file is
 * requested by its URL, or when a device cannot reach the bucket.
 *
 * If the app already has uploads in its folder, this storage does not move them into the bucket. To
 * have them moved at the next start, name the bucket in the variable `DYNAMESH_FILES` instead.
 *
 * @example const storage = s3Storage({ bucketUrl: 'https://s3.example/files', accessKeyId: 'app', secretAccessKey: secret })
 */
export function s3Storage(
  options: (S3Options & Pick<S3Credentials, 'sessionToken'>) | S3RoleOptions
): FileStorage {
  const names = ['bucketUrl', ...keyNames, 'credentials', 'region']
  const reader = new OptionReader('s3Storage options', options, names)
  const url = needed(reader, 'bucketUrl').replace(/\/$/, '')
  if (!URL.canParse(url)) reader.problem('ERR_OPTIONS', 'bucketUrl must be a whole URL')
  const keys = new S3Keys(credentialsOf(reader))
  const bucket = new S3Bucket(url, reader.text('region', 'us-east-1', 64), keys)
  reader.finish()

  async function* filesBelow(prefix: string, after = ''): AsyncGenerator<StoredFile> {
    for await (const object of bucket.list(prefix, 'Contents', { after })) {
      const path = bucket.keyOf(object)
      const bytes = Number(textOf(object, 'Size'))
      if (isPath(path)) yield { path, bytes, storedAt: timeOf(object, 'LastModified') }
    }
  }
  /**
   * Lists a group's files in the order of their paths, behind the path `after`. A path begins with
   * its user, so this takes one listing for each user. Servers differ in their order: SeaweedFS
   * puts the folder `ann/` before `ann-marie/`, and S3 the other way round. So the users' folders
   * are sorted here, and only the order within one folder is left to the server.
   */
  async function* list(selection: Selection): AsyncGenerator<StoredFile> {
    const { group, hasSubgroups, after } = selection
    const users: string[] = []
    for await (const user of bucket.list('', 'CommonPrefixes', { delimiter: '/' }))
      users.push(bucket.keyOf(user, 'Prefix'))
    for (const folder of users.sort()) {
      // Folders with a dot are the storage's own. The users before `after` were on earlier pages.
      if (folder.startsWith('.') || folder < after.slice(0, folder.length)) continue
      // Subgroups lie in several folders of a user, so their files are sorted here too.
      const files = hasSubgroups
        ? await sorted(filesBelow(`${folder}${group}`))
        : filesBelow(`${folder}${group}/`, after)
      for await (const file of files)
        if (file.path > after && isSelected(selection, groupOf(file.path))) yield file
    }
  }
  return registerOriginal({
    has: path => bucket.has(path),
    sizes: async user => {
      const sizes = new Map<string, number>()
      for await (const { path, bytes } of filesBelow(`${user}/`)) sizes.set(path, bytes)
      return sizes
    },
    read: async path => new URL(await bucket.signedUrl('GET', path)),
    upload: {
      sign: async ({ path, bytes }) => {
        // These headers are signed, so the URL takes no other size, replaces no file, and stores
        // nothing that a browser would show as a page.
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
      readRange: async (path, start, end) => {
        const range = await bucket.read(path, start, end)
        // The file was deleted a moment ago, or while its download waited. No tombstone is read
        // here, so the error only says that the file is missing (`false`).
        if (range === undefined) throw missingError(false)
        return range
      },
      list,
      copy: (from, to) => bucket.copy(from, to),
      delete: async path => {
        await bucket.putEmpty(`${tombstonesFolder}/${path}`)
        await bucket.delete(path)
        await bucket.delete(`${arrivalsFolder}/${path}`)
      },
      isDeleted: path => bucket.has(`${tombstonesFolder}/${path}`),
      arrivals: {
        has: path => bucket.has(`${arrivalsFolder}/${path}`),
        add: path => bucket.putEmpty(`${arrivalsFolder}/${path}`)
      }
    }
  })
}

const needed = (reader: OptionReader, name: string): string =>
  reader.text(name, '', 4096, reader.get(name) ?? '')

function credentialsOf(reader: OptionReader): () => unknown {
  const given = reader.get('credentials')
  if (given === undefined) {
    const accessKeyId = needed(reader, 'accessKeyId')
    const secretAccessKey = needed(reader, 'secretAccessKey')
    const sessionToken = reader.get('sessionToken')
    if (sessionToken && !fitsHeader(sessionToken))
      reader.problem('ERR_OPTIONS', 'sessionToken must be one line of at most 8192 characters')
    return () => ({ accessKeyId, secretAccessKey, sessionToken })
  }
  if (typeof given !== 'function' || keyNames.some(name => reader.get(name) !== undefined))
    reader.problem(
      'ERR_OPTIONS',
      `credentials must be a function, in place of ${keyNames.join(', ')}`
    )
  return () => (given as () => unknown)()
}

/**
 * Sorts files by their paths in memory. They are those of one user, so her quota bounds their
 * number.
 */
async function sorted(files: AsyncIterable<StoredFile>): Promise<StoredFile[]> {
  const all: StoredFile[] = []
  for await (const file of files) all.push(file)
  return all.sort((a, b) => (a.path < b.path ? -1 : 1))
}
