/**
 * Implements `Bucket`, an object store, on S3, and adds advice to S3's errors. It serves a backup,
 * or a relay's mailboxes.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { fullS3Codes, type Bucket, type BucketObject } from '../../store/support/bucket.ts'
import { reasonOf } from '../../store/support/text.ts'
import { unexpected, type S3Bucket } from './s3-bucket.ts'
import { textOf, timeOf } from './s3-xml.ts'
import type { Remedies } from './remedies.ts'

/**
 * Pairs a pattern for S3's error codes with the advice for those errors. The first match counts. A
 * backup and a relay name their settings differently, so each supplies those words as `Remedies`.
 */
const adviceOf = ({
  option,
  setting,
  whenFull
}: Remedies): readonly (readonly [RegExp, string])[] => [
  [/^NoSuchBucket/, `The bucket does not exist. Create it, or correct ${setting}.`],
  [/^(InvalidAccessKeyId|SignatureD)/, 'Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.'],
  [/^AccessDenied/, 'Allow the key to list the bucket, and to get, put and delete its objects.'],
  [
    /Token/,
    `The key has ended. Give the option ${option} a function credentials, which renews it.`
  ],
  [/Redirect|^AuthorizationHeader|Region/, "Set AWS_REGION to the bucket's region."],
  [fullS3Codes, `The bucket is full. ${whenFull}`],
  [
    /^InvalidObjectState/,
    'The object is archived. Restore it at the provider, and remove the lifecycle rule.'
  ],
  [/^(SlowDown|TooManyRequests)/, 'The provider throttles the requests. Check its limits.'],
  [/^RequestTimeTooSkewed/, "Set this machine's clock."],
  [/^NotImplemented/, 'Use a bucket that has conditional writes (If-None-Match).']
]

/** S3 lists an object of these storage classes, and refuses to read it. */
const archives = new Set<unknown>(['GLACIER', 'DEEP_ARCHIVE'])

export function s3Objects(s3: S3Bucket, location: string, remedies: Remedies): Bucket {
  const explain = (error: unknown): never => {
    throw bucketError(location, error, remedies)
  }
  async function list(prefix: string): Promise<readonly BucketObject[]> {
    const objects: BucketObject[] = []
    for await (const object of s3.list(prefix, 'Contents'))
      objects.push({
        name: s3.keyOf(object),
        storedAtMs: timeOf(object, 'LastModified'),
        // A restore can use neither an archived object nor an empty one.
        isUnreadable: archives.has(textOf(object, 'StorageClass')) || textOf(object, 'Size') === '0'
      })
    return objects
  }
  return {
    location,
    create: (name, bytes) => s3.put(name, bytes, { 'if-none-match': '*' }).catch(explain),
    replace: async (name, bytes) => {
      if (await s3.put(name, bytes).catch(explain)) return
      // `put` returns false for status 412, a failed condition. This request has no condition, so
      // that answer is an error.
      explain(unexpected({ method: 'PUT', status: 412, text: '' }))
    },
    read: name => s3.whole(name).catch(explain),
    list: prefix => list(prefix).catch(explain),
    delete: names => s3.deleteAll(names).catch(explain),
    folders: prefix => s3.folders(prefix).catch(explain),
    close: () => s3.close()
  }
}

function bucketError(location: string, cause: unknown, remedies: Remedies): StoreError {
  const details = isStoreError(cause) ? cause.details : {}
  const { status, s3Code = '' } = details as { readonly status?: number; readonly s3Code?: string }
  const [, advice = `Check ${remedies.setting}, the key, the network, and that the service runs.`] =
    adviceOf(remedies).find(([codes]) => codes.test(s3Code)) ?? []
  let root = cause
  while (root instanceof Error && root.cause !== undefined) root = root.cause
  const fact =
    status === undefined ? `cannot be reached (${reasonOf(root)})` : `answers ${status} ${s3Code}`
  // Status 501 (Not Implemented) means that the service lacks a call that is needed. Unlike an
  // outage, that never passes, so it is reported as an error of the configuration.
  const code = status === 501 ? 'ERR_CONFIG' : 'ERR_IO'
  return new StoreError(code, `${location} ${fact.trim()}. ${advice}`, { cause, details })
}
