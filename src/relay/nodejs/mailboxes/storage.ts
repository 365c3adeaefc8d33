/**
 * Opens the folder or the S3 bucket of the mailboxes, with the same adapters that a backup uses.
 */
import { resolve } from 'node:path'
import process from 'node:process'
import { folderBucket } from '../../../adapters/buckets/folder-bucket.ts'
import type { Remedies } from '../../../adapters/buckets/remedies.ts'
import { S3Bucket } from '../../../adapters/buckets/s3-bucket.ts'
import { isUrl, s3LocationOf } from '../../../adapters/buckets/s3-location.ts'
import { s3Objects } from '../../../adapters/buckets/s3-objects.ts'
import { mustKeepMailboxes } from '../../../adapters/buckets/volume.ts'
import { makePrivateFolder } from '../../../adapters/filesystem/make-folder.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Bucket } from '../../../store/support/bucket.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { MailboxSettings } from './options.ts'

/**
 * The pieces of advice that the bucket puts into its error messages for the operator. `whenMissing`
 * follows the sentences "The folder … is not there. Mount its disk."
 */
const remedies: Remedies = {
  option: 'mailboxes',
  setting: 'the storage of the mailboxes',
  whenFull: 'Make room there, and set storedBytesMax below its size.',
  whenMissing: 'Or make the folder, which the members refill.'
}

/** Rejects with `ERR_OPTIONS`, `ERR_CONFIG` or `ERR_IO`. */
export async function openBucket({ storage, s3Options }: MailboxSettings): Promise<Bucket> {
  if (!isUrl(storage)) return openFolder(resolve(storage))
  const reader = new OptionReader('the mailboxes of startRelay', s3Options, Object.keys(s3Options))
  const { to, location, region, keys } = s3LocationOf(
    storage,
    reader,
    name => process.env[name]?.trim() || undefined,
    'storage must be s3://BUCKET/FOLDER, the URL of a bucket without a password or a query, or the path of a folder'
  )
  reader.finish()
  return s3Objects(new S3Bucket(to, region, keys), location, remedies)
}

async function openFolder(folder: string): Promise<Bucket> {
  await mustKeepMailboxes(folder, process.env, 'name an s3://BUCKET in the option mailboxes')
  await makePrivateFolder(folder).catch((cause: unknown) => {
    const message = `The folder ${folder} cannot be made: ${reasonOf(cause)}. Name one for the mailboxes that this user may write.`
    throw new StoreError('ERR_IO', message, { cause })
  })
  return folderBucket(folder, remedies)
}
