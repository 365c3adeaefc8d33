/**
 * Implements `Bucket`, an object store, in a folder. It serves a backup on another disk, or a
 * relay's mailboxes.
 *
 * An object is a file, and the object's name is its path below `root`. Each operation runs through
 * `BucketCalls`, which retries it after a transient error, and times an `Attempt` out when it has
 * been idle for too long. So long operations call `progressed` after each step.
 */
import { open, readdir, rename, rm, stat } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { Readable } from 'node:stream'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Bucket, BucketObject } from '../../store/support/bucket.ts'
import { BucketCalls, isTransient, transientError } from '../../store/support/bucket-calls.ts'
import type { Attempt } from '../../store/support/bucket-calls.ts'
import { Semaphore } from '../../store/support/semaphore.ts'
import { reasonOf } from '../../store/support/text.ts'
import {
  publishOnce,
  deleteOldDrafts,
  unlessMissing,
  atomicWriteIn
} from '../filesystem/atomic-files.ts'
import type { Remedies } from './remedies.ts'

/** How often a listing is attempted while objects disappear under it. */
const listingsMax = 5
/**
 * A call to a network disk that hangs blocks one of the four threads that Node.js has for file
 * access, and cannot be cancelled. So all folder buckets together make at most two calls at a time.
 * The other two threads stay free for the peer's own storage.
 */
const threads = new Semaphore(2)
/**
 * Each call gets this much extra time. A disk may have to spin up, and an early retry would only
 * wait for the same disk, on the other of the two `threads`.
 */
const extraMs = 8000
const transientCodes = /^E(IO|AGAIN|BUSY|INTR|STALE|TIMEDOUT|CONNRESET|HOSTDOWN)$/

/** `remedies` has the advice for error messages, which differs between a backup and a relay. */
export function folderBucket(root: string, remedies: Remedies): Bucket {
  const calls = new BucketCalls(threads)
  /**
   * Runs `work` with retries, after checking that the root folder exists. The root is never
   * created, because a disk that is not mounted would look like an empty backup.
   */
  function inRoot<Result>(
    work: (attempt: Attempt) => Promise<Result>,
    sentBytes = 0
  ): Promise<Result> {
    const call = async (attempt: Attempt): Promise<Result> => {
      try {
        await stat(root)
        attempt.signal.throwIfAborted()
        return await work(attempt)
      } catch (cause) {
        const { code = '' } = cause as NodeJS.ErrnoException
        throw transientCodes.test(code) ? transientError(reasonOf(cause), 'broken', cause) : cause
      }
    }
    return calls.run(call, { sentBytes, extraMs }).catch((cause: unknown) => {
      throw folderError(root, cause, remedies)
    })
  }
  const write = (name: string, bytes: Uint8Array, publish: typeof publishOnce): Promise<void> =>
    inRoot(
      () => atomicWriteIn(root, join(root, name), Readable.from([bytes]), publish),
      bytes.length
    )
  const read = (name: string): Promise<Buffer | undefined> =>
    inRoot(attempt => bytesOf(join(root, name), attempt).catch(unlessMissing))
  return {
    location: root,
    create: async (name, bytes) => {
      await write(name, bytes, publishOnce)
      // `publishOnce` silently keeps a file that exists. Only reading the file back tells whether
      // it has this call's bytes.
      return (await read(name))?.equals(bytes) === true
    },
    replace: (name, bytes) => write(name, bytes, rename),
    read,
    list: prefix => inRoot(({ progressed }) => objectsIn(root, prefix, progressed)),
    delete: names =>
      inRoot(async ({ signal, progressed }) => {
        for (const name of names) {
          await rm(join(root, name), { force: true })
          signal.throwIfAborted()
          progressed()
        }
        // A write first makes a temporary file, a *draft*. This clears away those that were left
        // over.
        await deleteOldDrafts(root)
      }),
    folders: async prefix => {
      const entries = await inRoot(() => readdir(join(root, prefix), { withFileTypes: true }))
      return entries.filter(entry => !entry.isFile()).map(({ name }) => `${prefix}${name}/`)
    },
    close: () => calls.close()
  }
}

/** Reads in parts, so that a large object on a slow disk does not hit the idle timeout. */
async function bytesOf(path: string, { signal, progressed }: Attempt): Promise<Buffer> {
  const parts: Buffer[] = []
  for await (const part of (await open(path)).createReadStream({ highWaterMark: 2 ** 18 })) {
    parts.push(part as Buffer)
    signal.throwIfAborted()
    progressed()
  }
  return Buffer.concat(parts)
}

async function objectsIn(
  root: string,
  prefix: string,
  progressed: () => void,
  attempt = 1
): Promise<readonly BucketObject[]> {
  const objects: BucketObject[] = []
  const paths = await readdir(join(root, prefix), { recursive: true }).catch(unlessMissing)
  for (const path of paths ?? []) {
    const name = prefix + path.replaceAll(sep, '/')
    const found = await stat(join(root, name)).catch(unlessMissing)
    progressed()
    // The object was deleted since `readdir`. Probably a compaction has merged it into a new
    // object, which `readdir` has not seen. This listing would then have neither the old object nor
    // the new one, so it starts again.
    if (found === undefined && attempt < listingsMax)
      return objectsIn(root, prefix, progressed, attempt + 1)
    // An empty file is listed as unreadable, because a restore cannot use it.
    if (found?.isFile() === true)
      objects.push({ name, storedAtMs: found.mtimeMs, isUnreadable: found.size === 0 })
  }
  return objects
}

function folderError(root: string, cause: unknown, remedies: Remedies): StoreError {
  const { code } = cause as NodeJS.ErrnoException
  if (code === 'ENOSPC' || code === 'EDQUOT')
    return new StoreError('ERR_QUOTA', `The disk of ${root} is full. ${remedies.whenFull}`, {
      cause
    })
  const message =
    code === 'ENOENT'
      ? `The folder ${root} is not there. Mount its disk. ${remedies.whenMissing}`
      : `${root} cannot be used: ${reasonOf(cause)}. Check its disk, and that this user may read and write it.`
  return new StoreError('ERR_IO', message, {
    cause,
    details: isTransient(cause) ? cause.details : {}
  })
}
