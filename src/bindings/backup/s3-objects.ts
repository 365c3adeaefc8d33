/** A backup in a bucket of S3. */
import { setTimeout as pause } from 'node:timers/promises'
import { isStoreError, StoreError } from '../../core/errors.ts'
import type { Bucket, BucketObject } from '../../support/bucket.ts'
import { reasonOf } from '../../support/text.ts'
import { timeOf, type S3Bucket } from '../files/server/s3-bucket.ts'

/** By S3's code of an error. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/^NoSuchBucket/, 'The bucket does not exist. Create it, or correct DYNAMESH_BACKUP.'],
  [/^(InvalidAccessKeyId|SignatureD)/, 'Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.'],
  [/^AccessDenied/, 'Allow the key to list the bucket, and to get, put and delete its objects.'],
  [/Token/, 'The key has ended. Give the option backup a function credentials, which renews it.'],
  [/Redirect|^AuthorizationHeader|Region/, "Set AWS_REGION to the bucket's region."],
  [
    /Full|Quota/,
    'The bucket is full. Make room there, but delete nothing of the backup. Consider a shorter retention.'
  ],
  [/^RequestTimeTooSkewed/, "Set this machine's clock."],
  [/^NotImplemented/, 'Use a bucket that has conditional writes (If-None-Match).']
]

const attemptsMax = 4
const busyStatuses = new Set<unknown>([429, 500, 502, 503, 504])

export function s3Objects(s3: S3Bucket, location: string): Bucket {
  /** A connection that breaks, or a moment of throttling, must not end a restore of thousands of objects. */
  async function ask<Answer>(request: () => Promise<Answer>, mayWait = false): Promise<Answer> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await request()
      } catch (error) {
        // That is how `fetch` tells a broken connection from a timeout.
        const isBroken = isStoreError(error) && error.cause instanceof TypeError
        const isBusy = mayWait && isStoreError(error) && busyStatuses.has(error.details['status'])
        if (!(isBroken || isBusy) || attempt === attemptsMax) throw bucketError(location, error)
        if (isBusy) await pause(250 * 2 ** attempt)
      }
    }
  }
  async function list(prefix: string): Promise<readonly BucketObject[]> {
    const objects: BucketObject[] = []
    for await (const object of s3.list(prefix, 'Contents'))
      objects.push({ name: s3.keyOf(object), storedAtMs: timeOf(object, 'LastModified') })
    return objects
  }
  return {
    location,
    create: (name, bytes) => ask(() => s3.put(name, bytes, { 'if-none-match': '*' })),
    replace: async (name, bytes) => void (await ask(() => s3.put(name, bytes))),
    read: name => ask(() => s3.whole(name), true),
    list: prefix => ask(() => list(prefix), true),
    delete: names => ask(() => s3.deleteAll(names))
  }
}

function bucketError(location: string, cause: unknown): StoreError {
  const details = isStoreError(cause) ? cause.details : {}
  const { status, s3Code = '' } = details as { readonly status?: number; readonly s3Code?: string }
  const [, advice = 'Check DYNAMESH_BACKUP, the key, the network, and that the service runs.'] =
    ADVICE.find(([codes]) => codes.test(s3Code)) ?? []
  let root = cause
  while (root instanceof Error && root.cause !== undefined) root = root.cause
  const fact =
    status === undefined ? `cannot be reached (${reasonOf(root)})` : `answers ${status} ${s3Code}`
  // That is no outage: the app would never get a backup.
  const code = status === 501 ? 'ERR_CONFIG' : 'ERR_IO'
  return new StoreError(code, `${location} ${fact.trim()}. ${advice}`, { cause, details })
}
