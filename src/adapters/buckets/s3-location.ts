/**
 * Works out the URL, the region and the credentials of an S3 bucket, from options and from the
 * environment variables of AWS.
 */
import type { OptionReader } from '../../store/support/option-reader.ts'
import { S3Keys, type S3Credentials } from './s3-keys.ts'

/** Reads an environment variable. */
export type Variable = (name: string) => string | undefined

/** Tells a URL from a path. A scheme has two or more characters, so that `D:` is a path. */
export const isUrl = (place: string): boolean => /^[a-z][a-z\d+]+:/i.test(place)

/**
 * Matches the scheme of `s3://BUCKET/FOLDER`, unless a user name or a password follows it. Such a
 * URL keeps its scheme, and is then refused as invalid.
 */
const s3Scheme = /^s3:\/\/(?=[^/@]+(\/|$))/
/** Matches an HTTP URL without credentials, a query or a fragment. */
const plainHttpUrl = /^https?:\/\/[^/@?#]+(\/[^?#]*)?$/

/**
 * Resolves `given`, which is `s3://BUCKET/FOLDER` or the URL of a bucket. Whatever the options
 * leave out comes from the variables of AWS. Problems are reported to `reader`, with
 * `badUrlMessage` as the text for an invalid URL.
 *
 * In the result, `to` is the HTTP URL for requests, and `location` is `given` without a final
 * slash.
 */
export function s3LocationOf(
  given: string,
  reader: OptionReader,
  variable: Variable,
  badUrlMessage: string
): { to: string; location: string; region: string; keys: S3Keys } {
  const location = given.replace(/\/+$/, '')
  const region = reader.text('region', variable('AWS_REGION') ?? 'us-east-1', 64)
  const endpoint = variable('AWS_ENDPOINT_URL_S3') ?? variable('AWS_ENDPOINT_URL')
  const service = endpoint?.replace(/\/+$/, '') ?? `https://s3.${region}.amazonaws.com`
  const to = location.replace(s3Scheme, () => `${service}/`)
  // The message does not quote the URL, which may hold a password.
  if (!plainHttpUrl.test(to) || !URL.canParse(to)) reader.problem('ERR_OPTIONS', badUrlMessage)
  const credentials = reader.get('credentials') ?? {
    accessKeyId: variable('AWS_ACCESS_KEY_ID'),
    secretAccessKey: variable('AWS_SECRET_ACCESS_KEY'),
    sessionToken: variable('AWS_SESSION_TOKEN')
  }
  const { accessKeyId, secretAccessKey } = credentials as Partial<S3Credentials>
  if (typeof credentials !== 'function' && !(accessKeyId && secretAccessKey))
    reader.problem(
      'ERR_OPTIONS',
      'the bucket needs a key, in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or in credentials'
    )
  const keys = new S3Keys(
    typeof credentials === 'function' ? (credentials as () => unknown) : () => credentials
  )
  return { to, location, region, keys }
}
