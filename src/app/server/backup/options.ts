/**
 * Reads the option `backup` of `startServer`, and the environment variables that stand in for it.
 */
import { resolve, sep } from 'node:path'
import {
  streamTimesDefault,
  type BackupSettings,
  type Bucket
} from '../../../store/support/bucket.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { S3Bucket } from '../../../adapters/buckets/s3-bucket.ts'
import type { Remedies } from '../../../adapters/buckets/remedies.ts'
import { isUrl, s3LocationOf, type Variable } from '../../../adapters/buckets/s3-location.ts'
import type { S3Credentials } from '../../../adapters/buckets/s3-keys.ts'
import { folderBucket } from '../../../adapters/buckets/folder-bucket.ts'
import { s3Objects } from '../../../adapters/buckets/s3-objects.ts'

/** The option `backup` of `startServer`. */
export interface BackupOptions {
  /**
   * A place that holds nothing else: `s3://BUCKET/FOLDER`, the URL of a bucket or of a folder in
   * it, or the path of a folder on another disk. `s3://` leads to `AWS_ENDPOINT_URL`, or else to
   * Amazon.
   *
   * Make the bucket or folder yourself. On a disk, name a folder below the mount point. The mount
   * point itself exists also while the disk is not mounted, and would look like an empty backup.
   *
   * All servers of a cluster name the same place. An evicted server's part is deleted after the
   * retention.
   * @default the variable `DYNAMESH_BACKUP`. Without it there is no backup
   */
  readonly to?: string | undefined
  /**
   * Encrypts the backup, which nobody can restore without it. `dynamesh secret` makes one.
   * @default the variable `DYNAMESH_BACKUP_SECRET`, or else the option `key` or `DYNAMESH_KEY`
   */
  readonly secret?: string | undefined
  /**
   * How many days the backup reaches back. Any moment in that time can be restored.
   * @default the variable `DYNAMESH_BACKUP_RETENTION_DAYS`, or 7
   */
  readonly retentionDays?: number | undefined
  /**
   * How long the server waits before it uploads an edit. The edits that are made meanwhile go into
   * the same upload.
   * @default the variable `DYNAMESH_BACKUP_DELAY_MS`, or 1,500
   */
  readonly delayMs?: number | undefined
  /**
   * If this machine has written nothing to the backup for so long, another machine may take the
   * backup over. To prevent that, an idle app sends the bucket three requests in that time.
   * @default the variable `DYNAMESH_BACKUP_TAKEOVER_MS`, or 45,000
   */
  readonly takeoverMs?: number | undefined
  /** The region of the bucket. @default the variable `AWS_REGION`, or `'us-east-1'` */
  readonly region?: string | undefined
  /**
   * The key for the bucket, or a function that gives the current one, as for `s3Storage`.
   * It must list the bucket, and get, put and delete its objects.
   * @default the variables `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`
   */
  readonly credentials?:
    | S3Credentials
    | (() => S3Credentials | PromiseLike<S3Credentials>)
    | undefined
}

export interface BackupEnvironment {
  readonly variables: Readonly<Record<string, string | undefined>>
  /** The folder that is backed up. */
  readonly data: string
  readonly key?: string | undefined
}

const names = ['to', 'secret', 'retentionDays', 'delayMs', 'takeoverMs', 'region', 'credentials']
const dayMs = 86_400_000
/**
 * The secret goes through no slow key derivation, so it has to be random, and too long to guess.
 */
export const secretLengthMin = 24

const remedies: Remedies = {
  option: 'backup',
  setting: 'DYNAMESH_BACKUP',
  whenFull: 'Make room there, but delete nothing of the backup. Consider a shorter retention.',
  whenMissing: 'For a new backup, make the folder.'
}

/** `undefined` if nothing asks for a backup. Throws `ERR_OPTIONS` with all problems. */
export function backupSettingsOf(
  given: unknown,
  { variables, data, key }: BackupEnvironment
): BackupSettings | undefined {
  if (given === false) return undefined
  const variable: Variable = name => variables[name]?.trim() || undefined
  const options = typeof given === 'string' ? { to: given || undefined } : given
  const reader = new OptionReader('backup options', options, names)
  const to = reader.text('to', variable('DYNAMESH_BACKUP') ?? '', 4096)
  reader.finish()
  if (to === '') return undefined
  const defaultSecret = variable('DYNAMESH_BACKUP_SECRET') ?? key ?? variable('DYNAMESH_KEY') ?? ''
  const secret = reader.text('secret', defaultSecret, 4096).trim()
  if (secret.length < secretLengthMin)
    reader.problem(
      'ERR_OPTIONS',
      `DYNAMESH_BACKUP_SECRET must have the backup's secret, of at least ${secretLengthMin} ` +
        'characters. For a new backup, "dynamesh secret" makes one. Keep a copy off this machine'
    )
  const number = (name: string, fallback: number, min: number, max: number): number => {
    // For example, `delayMs` has the variable `DYNAMESH_BACKUP_DELAY_MS`.
    const upper = `DYNAMESH_BACKUP_${name.replace(/[A-Z]/, '_$&').toUpperCase()}`
    const value = reader.get(name) ?? Number(variable(upper) ?? fallback)
    if (typeof value === 'number' && value >= min && value <= max) return value
    reader.problem('ERR_OPTIONS', `${name}, or ${upper}, must be a number in ${min}..${max}`)
    return fallback
  }
  const times = {
    retentionMs:
      dayMs * number('retentionDays', streamTimesDefault.retentionMs / dayMs, 1e-5, 3660),
    delayMs: number('delayMs', streamTimesDefault.delayMs, 10, 600_000),
    takeoverMs: number('takeoverMs', streamTimesDefault.takeoverMs, 1000, 3_600_000)
  }
  const { bucket, asOptions } = isUrl(to) ? inS3(to, reader, variable) : inFolder(to, reader, data)
  reader.finish()
  return { ...times, bucket, secret, asOptions: async () => ({ ...(await asOptions()), secret }) }
}

interface Destination {
  readonly bucket: Bucket
  /** Returns the options with which a command on this machine reads the same bucket. */
  readonly asOptions: () => Promise<BackupOptions>
}

function inFolder(path: string, reader: OptionReader, data: string): Destination {
  const to = resolve(path)
  if ((to + sep).startsWith(data + sep))
    reader.problem('ERR_OPTIONS', `a backup in ${data} would be lost with it: name another disk`)
  return { bucket: folderBucket(to, remedies), asOptions: async () => ({ to }) }
}

function inS3(given: string, reader: OptionReader, variable: Variable): Destination {
  const { to, location, region, keys } = s3LocationOf(
    given,
    reader,
    variable,
    'DYNAMESH_BACKUP must be s3://BUCKET/FOLDER, the URL of a bucket without a password or a ' +
      'query, or the path of a folder'
  )
  return {
    bucket: s3Objects(new S3Bucket(to, region, keys), location, remedies),
    asOptions: async () => ({ to, region, credentials: await keys.current() })
  }
}
