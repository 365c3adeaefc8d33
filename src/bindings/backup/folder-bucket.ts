/** A backup in a folder on another disk. */
import { readdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { Readable } from 'node:stream'
import { StoreError } from '../../core/errors.ts'
import type { Bucket, BucketObject } from '../../support/bucket.ts'
import { reasonOf } from '../../support/text.ts'
import { publishOnce } from '../files/server/folder-tree.ts'
import { deleteOldDrafts, unlessMissing, writeWhole } from '../files/whole-file.ts'

const listingsMax = 5

export function folderBucket(root: string): Bucket {
  /** The folder is never made, because a disk that is not mounted would look like an empty backup. */
  async function inRoot<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      await stat(root)
      return await work()
    } catch (cause) {
      throw folderError(root, cause)
    }
  }
  const write = (name: string, bytes: Uint8Array, publish: typeof publishOnce): Promise<void> =>
    inRoot(() => writeWhole(root, join(root, name), Readable.from([bytes]), publish))
  const read = (name: string): Promise<Buffer | undefined> =>
    inRoot(() => readFile(join(root, name)).catch(unlessMissing))
  return {
    location: root,
    create: async (name, bytes) => {
      await write(name, bytes, publishOnce)
      return (await read(name))?.equals(bytes) === true
    },
    replace: (name, bytes) => write(name, bytes, rename),
    read,
    list: prefix => inRoot(() => objectsIn(root, prefix)),
    delete: names =>
      inRoot(async () => {
        for (const name of names) await rm(join(root, name), { force: true })
        await deleteOldDrafts(root)
      })
  }
}

async function objectsIn(
  root: string,
  prefix: string,
  attempt = 1
): Promise<readonly BucketObject[]> {
  const objects: BucketObject[] = []
  const paths = await readdir(join(root, prefix), { recursive: true }).catch(unlessMissing)
  for (const path of paths ?? []) {
    const name = prefix + path.replaceAll(sep, '/')
    const found = await stat(join(root, name)).catch(unlessMissing)
    // The pieces have been merged meanwhile, into an object that this listing may lack.
    if (found === undefined && attempt < listingsMax) return objectsIn(root, prefix, attempt + 1)
    if (found?.isFile() === true) objects.push({ name, storedAtMs: found.mtimeMs })
  }
  return objects
}

function folderError(root: string, cause: unknown): StoreError {
  const { code } = cause as NodeJS.ErrnoException
  if (code === 'ENOSPC' || code === 'EDQUOT')
    return new StoreError(
      'ERR_QUOTA',
      `The disk of ${root} is full. Make room there, but delete nothing of the backup. Consider a shorter retention.`,
      { cause }
    )
  const message =
    code === 'ENOENT'
      ? `The folder ${root} is not there. Mount its disk. For a new backup, make the folder.`
      : `${root} cannot be used: ${reasonOf(cause)}. Check its disk, and that this user may write it.`
  return new StoreError('ERR_IO', message, { cause })
}
