/**
 * Errors as HTTP answers: the status of each code, and the parts of an error that a client may see.
 */
import {
  isStoreError,
  StoreError,
  type ErrorClass,
  type ErrorCode,
  type WriteOutcome
} from '../../dynamo/core/errors.ts'

/** An error of the handler itself, for which HTTP has a more exact status than that of its code. */
export class HttpError extends StoreError {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>

  constructor(
    status: number,
    code: ErrorCode,
    message: string,
    headers: Readonly<Record<string, string>> = {}
  ) {
    super(code, message)
    this.status = status
    this.headers = headers
  }
}

export interface Failure {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly error: {
    readonly code: ErrorCode
    readonly message: string
    readonly outcome: WriteOutcome
    readonly retryable: boolean
    readonly requestId: string | undefined
  }
}

const BY_CODE: { readonly [Code in ErrorCode]?: number } = {
  ERR_FORBIDDEN: 403,
  ERR_REJECTED: 403,
  ERR_TOO_MANY_SIBLINGS: 409,
  ERR_CONFLICT: 409,
  ERR_LIST_FULL: 409,
  ERR_VALUE_MALFORMED: 409,
  ERR_DECRYPTION: 409,
  ERR_VALUE_TOO_LARGE: 413,
  ERR_KEY_TOO_LARGE: 414,
  ERR_VALUE_TYPE: 422,
  ERR_VALUE_TOO_DEEP: 422,
  ERR_VALUE_NOT_SERIALIZABLE: 422,
  ERR_CONTEXT_REQUIRED: 428,
  ERR_CONTEXT_TOO_LARGE: 431,
  ERR_NOT_OWNER: 503,
  ERR_STORE_EVICTED: 503,
  ERR_MAX_KEYS: 507
}

/**
 * The status for a code that `BY_CODE` lacks. Any other class of errors is a fault of the server.
 */
const BY_CLASS: { readonly [Class in ErrorClass]?: number } = {
  InvalidArgumentError: 400,
  ContextError: 400,
  UsageError: 400,
  NotFoundError: 404,
  QuorumError: 503,
  LimitError: 503,
  AbortError: 503,
  ClosedError: 503,
  NetworkError: 503,
  QuotaError: 507
}

/**
 * These replace the peer's own messages, whose advice is for callers of its JavaScript interface.
 */
const MESSAGES: { readonly [Code in ErrorCode]?: string } = {
  ERR_CONTEXT_REQUIRED:
    'A delete needs the header Dynamesh-Context of a read. ' +
    'Or add ?force=true to delete whatever is there now.',
  ERR_TOO_MANY_SIBLINGS:
    'The key has as many concurrent values as it may. ' +
    'Read it, merge them, and write with its Dynamesh-Context.',
  ERR_READ_QUORUM:
    'Too few owners replied in time. Try again, with a smaller r or a longer timeoutMs.'
}

const messageLengthMax = 2000

/**
 * Truncates a message, which may quote what was sent or stored, such as each of 100,000 paths that
 * a schema refuses.
 */
export function shortMessage({ message }: StoreError): string {
  return message.length > messageLengthMax
    ? `${message.slice(0, messageLengthMax - 1).toWellFormed()}…`
    : message
}

function messageOf(error: StoreError): string {
  return (error instanceof HttpError ? undefined : MESSAGES[error.code]) ?? shortMessage(error)
}

/**
 * The value of `Retry-After`. A key's overloaded owners refuse requests for at least five seconds
 * (`load-shedding.ts`), so their refusal gets 5. Other errors have the code `ERR_OVERLOADED` too,
 * but only that refusal has the detail `needed`, the number of owners that the request needed.
 */
function retryAfterSeconds({ code, details }: StoreError): number {
  return code === 'ERR_OVERLOADED' && 'needed' in details ? 5 : 1
}

/**
 * Turns whatever a route has thrown into an answer. Of the error's details, only the request id is
 * passed on. Other details may hold stored values, which a client that may only write must not see.
 *
 * An error that is no `StoreError` does not say whether the write has happened. Its outcome is
 * `'indeterminate'` if the route had begun a write (`mayHaveWritten`), and otherwise `'none'`.
 */
export function failureOf(thrown: unknown, mayHaveWritten: boolean): Failure {
  const error = isStoreError(thrown)
    ? thrown
    : new StoreError('ERR_INTERNAL', '', { outcome: mayHaveWritten ? 'indeterminate' : 'none' })
  const { code, outcome, retryable, details } = error
  const status =
    error instanceof HttpError ? error.status : (BY_CODE[code] ?? BY_CLASS[error.class] ?? 500)
  const message = status === 500 ? 'The server has failed. Its log says why.' : messageOf(error)
  return {
    status,
    headers: {
      ...(status === 503 && { 'retry-after': String(retryAfterSeconds(error)) }),
      ...(error instanceof HttpError && error.headers)
    },
    error: {
      code,
      message,
      outcome,
      retryable,
      requestId: typeof details['requestId'] === 'string' ? details['requestId'] : undefined
    }
  }
}
