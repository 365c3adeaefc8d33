/**
 * Keeps an app's uploads in the S3 bucket that the variable `DYNAMESH_FILES` names, which all its
 * machines reach. This file opens that bucket, prunes its deleted files, and moves the uploads of a
 * local folder into it.
 */
import { openAsBlob } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { StoreError } from '../../dynamo/core/errors.ts'
import { BucketCalls } from '../../store/support/bucket-calls.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { pause } from '../../store/support/pause.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { reasonOf } from '../../store/support/text.ts'
import { s3LocationOf, type Variable } from '../../adapters/buckets/s3-location.ts'
import type { UploadsBackup } from './backup/saved-uploads.ts'
import { arrivalsFolder, tombstonesFolder } from '../files/server/file-storage.ts'
import type { FileStorage, StoredFile } from '../files/server/file-storage.ts'
import { filesIn } from '../files/server/folder-tree.ts'
import { S3Bucket } from '../../adapters/buckets/s3-bucket.ts'
import { s3Storage } from '../files/server/s3-storage.ts'
import { S3Trash } from '../files/server/s3-trash.ts'
import { fetchOnce } from '../../adapters/buckets/s3-transport.ts'

const movesMax = 16
const pruneEveryMs = 3_600_000

export interface FilesBucket extends FileStorage {
  readonly trash: S3Trash
  /** The environment variables with which a command on this machine opens the same bucket. */
  readonly variables: Readonly<Record<string, string | undefined>>
}

/**
 * Opens the bucket, or returns `undefined` if `DYNAMESH_FILES` is not set. `backup` is the location
 * of the app's continuous backup, or empty. With such a backup, deleted files go to a *trash* in
 * the bucket, and stay until `keepPruning` removes them. Throws `ERR_OPTIONS`.
 */
export function filesBucketOf(variable: Variable, backup = ''): FilesBucket | undefined {
  const given = variable('DYNAMESH_FILES')
  if (given === undefined) return undefined
  const reader = new OptionReader('variables for files', {}, [])
  const { to, location, region, keys } = s3LocationOf(
    given,
    reader,
    variable,
    'DYNAMESH_FILES must be s3://BUCKET/FOLDER, or the URL of a bucket without a password or a query'
  )
  if (`${location}/`.startsWith(`${backup}/`) || backup.startsWith(`${location}/`))
    reader.problem('ERR_OPTIONS', 'DYNAMESH_FILES and the backup each need a folder of their own')
  reader.finish()
  const storage = s3Storage({ bucketUrl: to, region, credentials: () => keys.current() })
  const trash = new S3Trash(new S3Bucket(to, region, keys))
  const ofKey = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN'].map(
    name => [name, variable(name)] as const
  )
  const variables = { DYNAMESH_FILES: to, AWS_REGION: region, ...Object.fromEntries(ofKey) }
  return { ...trash.around(storage, backup !== ''), trash, variables }
}

/**
 * Prunes the deleted files that are older than the retention, until the signal aborts. It never
 * rejects.
 */
export async function keepPruning(
  { trash }: FilesBucket,
  retentionMs: number,
  signal: AbortSignal,
  warn: (message: string) => void
): Promise<void> {
  while (!signal.aborted) {
    await trash.prune(retentionMs, signal).catch((error: unknown) => {
      if (!signal.aborted)
        warn(`Deleted files cannot be pruned from DYNAMESH_FILES for now. ${reasonOf(error)}`)
    })
    await pause(realEnvironment, Math.min(pruneEveryMs, Math.ceil(retentionMs)), signal)
  }
}

/**
 * Moves a folder's uploads into the bucket. A file leaves the folder only once the bucket has it,
 * so the next start completes a move that was cut off.
 */
export async function moveUploads(
  folder: string,
  bucket: FileStorage,
  backup: UploadsBackup | undefined,
  warn: (message: string) => void
): Promise<void> {
  const calls = new BucketCalls()
  let hasBegun = false
  async function move(below: string, send: (file: StoredFile) => unknown): Promise<void> {
    const files = filesIn(join(folder, below), {})
    const work = async (): Promise<void> => {
      for await (const file of files) {
        if (!hasBegun) warn(`Moving the files of ${folder} into the bucket. The app starts then.`)
        hasBegun = true
        await send(file)
        await rm(join(folder, below, file.path))
        await backup?.changed([below + file.path])
      }
    }
    for (const result of await Promise.allSettled(Array.from({ length: movesMax }, work)))
      if (result.status === 'rejected') throw notMovedError(folder, result.reason)
  }
  // The tombstones of deleted files go first, so that `upload` finds them in the bucket, and skips
  // those files. Then come the files, and last the markers of finished uploads (*arrivals*). A
  // marker tells a device that the server has its file, so it must not be in the bucket before that
  // file.
  await move(`${tombstonesFolder}/`, ({ path }) => bucket.extended?.delete(path))
  await move('', file => upload(folder, file, bucket, calls))
  await move(`${arrivalsFolder}/`, ({ path }) => bucket.extended?.arrivals?.add(path))
  for (const unfinished of ['.drafts', '.parts'])
    await rm(join(folder, unfinished), { recursive: true, force: true })
}

async function upload(
  folder: string,
  file: StoredFile,
  bucket: FileStorage,
  calls: BucketCalls
): Promise<void> {
  const { path, bytes } = file
  // The folder may be from an old backup, and have a file that has been deleted since.
  if (await bucket.extended?.isDeleted(path)) return
  const target = bucket.upload
  if (!('sign' in target)) throw new Error('The storage is no bucket.')
  const body = await openAsBlob(join(folder, path))
  const answer = await calls.run(
    async attempt => {
      // A bucket's `sign` uses only the path and the size, so the file's hash is not computed.
      const { url, headers } = await target.sign({ path, bytes, hash: '' })
      return fetchOnce(url, { method: 'PUT', headers, body }, attempt)
    },
    { sentBytes: bytes, isRemote: true }
  )
  await answer.body?.cancel()
  if (!(await bucket.has(path))) throw new Error(`It answers with status ${answer.status}.`)
}

const notMovedError = (folder: string, cause: unknown): StoreError =>
  new StoreError(
    'ERR_IO',
    `The bucket does not take the files of ${folder}. None is lost. Check DYNAMESH_FILES and the ` +
      `rights of AWS_ACCESS_KEY_ID, and start again. ${reasonOf(cause)}`,
    { cause }
  )
