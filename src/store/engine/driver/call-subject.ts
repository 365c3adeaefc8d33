/**
 * The two things that describe a call, such as a get or a put, to the table of pending calls
 * (`calls.ts`). The *subject* is the data by which the call is queued, limited and timed out.
 * `BeginCall` is the function that starts its work once the queue lets it through.
 */
import type { StoreError } from '../../../dynamo/core/errors.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import type { QueuedCall } from './call-queue.ts'

export interface CallSubject {
  readonly kind: QueuedCall['kind']
  /**
   * Gives the request id of a put that has begun. An error names it, so that a retry counts once.
   */
  readonly request?: () => RequestId
  /** The key of a write that must not overtake a refused write of that key (`paused-writes.ts`). */
  readonly key?: Uint8Array
  readonly signal: AbortSignal | undefined
  /** Bytes of a write's key and value. */
  readonly bytes: number
  readonly timeoutMs: number
  /**
   * True if the call's wait in the queue times out only while the queue stands still (`calls.ts`).
   */
  readonly hasIdleTimeout?: boolean
  /** True for a call that waits an overload out (`overload-retries.ts`). */
  readonly retryOnOverload?: boolean
}

/** Starts a call that has left the queue. `call` is its number, and `timeoutMs` its time left. */
export type BeginCall = (
  call: number,
  failed: (error: StoreError) => void,
  timeoutMs: number
) => void
