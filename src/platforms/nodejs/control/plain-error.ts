/** Errors in the form in which they pass the control socket. */
import { toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'

/** Any thrown value as an error with a code. */
export function toStoreError(error: unknown): StoreError {
  if (isStoreError(error)) return error
  const message = error instanceof Error ? error.message : String(error)
  if (error instanceof Error && 'syscall' in error)
    return new StoreError('ERR_IO', message, { cause: error })
  return new StoreError('ERR_INTERNAL', `Unexpected: ${message}`, { cause: error })
}

/** An error's details as JSON can hold them: bytes as base64url. */
export function plainDetails({ details }: StoreError): Readonly<Record<string, unknown>> {
  const plain = (value: unknown): unknown => {
    if (value instanceof Uint8Array) return toBase64Url(value)
    return Array.isArray(value) ? value.map(plain) : value
  }
  return Object.fromEntries(Object.entries(details).map(([name, value]) => [name, plain(value)]))
}
