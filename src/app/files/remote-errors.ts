/**
 * Turns the HTTP errors that a device gets for a file into typed errors. They come from the
 * *handler*, which is the app's HTTP endpoint for files, from S3, or from a proxy in between.
 */
import { StoreError, type ErrorCode } from '../../dynamo/core/errors.ts'
import { fieldsOf } from '../../dynamo/core/text/json-fields.ts'
import { s3CodeOf } from '../../store/support/responses.ts'
import { missingError } from '../../files/reference.ts'

const CODES: Readonly<Record<number, ErrorCode>> = {
  401: 'ERR_NOT_ADMITTED',
  403: 'ERR_FORBIDDEN',
  404: 'ERR_NOT_FOUND',
  413: 'ERR_VALUE_TOO_LARGE',
  416: 'ERR_VALUE_MALFORMED',
  422: 'ERR_VALUE_MALFORMED',
  507: 'ERR_QUOTA'
}

export function errorOf(status: number, text: string): StoreError {
  const { error: reported, isDeleted } = fieldsOf(text)
  const { message } = Object(reported) as { message?: unknown }
  const error = (words: string, more = {}): StoreError =>
    new StoreError(CODES[status] ?? 'ERR_NETWORK', words, { details: { status, ...more } })
  // `missingError(true)` says that the file was deleted.
  if (status === 404 && isDeleted === true) return missingError(true)
  if (status === 405)
    return error('The handler does not take this call. Pass all HTTP methods on to it.')
  if (typeof message === 'string') return error(message.slice(0, 500))
  if (status === 413)
    return error(
      'A proxy before the handler has refused the file with 413. ' +
        'Raise its limit on bodies, such as client_max_body_size of nginx.',
      { isOfProxy: true }
    )
  // The body is not the handler's JSON error, so something else has answered. An app's own
  // middleware in front of the handler (a *guard*) may refuse with a status alone. `isOfGuard`
  // marks that, so that the page's session can check whether the login has ended. But a 403 with an
  // HTML body is taken for the page of a proxy or a login portal, and counts as a network error.
  const isRefusal = status === 401 || (status === 403 && !text.trimStart().startsWith('<'))
  return isRefusal
    ? error(`The request for the file was answered with ${status}.`, { isOfGuard: true })
    : foreignAnswer(status)
}

/**
 * Turns an error of S3 into a typed error. Even S3's 403 becomes `ERR_NETWORK`, which is tried
 * again: the signed URL may only have expired, and the next attempt gets a new one.
 */
export function errorOfS3(status: number, text: string): StoreError {
  const code = s3CodeOf(text)
  // `missingError(false)` says that the file is not uploaded yet.
  if (code === 'NoSuchKey') return missingError(false)
  if (code === 'InvalidRange') return otherSize()
  if (code === undefined && status !== 413 && status !== 501) return foreignAnswer(status)
  return new StoreError('ERR_NETWORK', messageOfS3(status, code), {
    details: { status, isOfS3: true }
  })
}

function messageOfS3(status: number, code: string | undefined): string {
  if (status === 501)
    return 'S3 answered 501. Files need a server that knows the header If-None-Match.'
  if (code === undefined)
    return 'A proxy before S3 has refused the file with 413. Raise its limit on bodies to 5 MiB.'
  return `S3 answered ${status} with ${code}. If that lasts, check the server's key and clock.`
}

/**
 * The error for a request that the handler was to pass on to S3. S3 takes no smaller parts, so a
 * proxy's limit on bodies cannot be met. Yet the file is not refused, because the next attempt may
 * reach the bucket itself.
 */
export function errorOfProxied(status: number, text: string): StoreError {
  const error = errorOf(status, text)
  if (error.details['isOfProxy'] !== true) return error
  const message =
    'The bucket cannot be reached, and a proxy before the handler has refused the file with 413. ' +
    "Raise its limit on bodies to 5 MiB, or allow the bucket in its CORS and the page's connect-src."
  return new StoreError('ERR_NETWORK', message, { details: { status } })
}

export function foreignAnswer(status: number): StoreError {
  const message =
    `Something else than the storage of files has answered, with ${status}. ` +
    'If that lasts, check url, the login and the proxy.'
  return new StoreError('ERR_NETWORK', message, { details: { status } })
}

export function otherSize(): StoreError {
  return new StoreError('ERR_VALUE_MALFORMED', 'The stored file has another size.')
}
