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
   * Gives the request id of a put that has begun. If the put fails, its error carries this id. The
   * app can then retry with the same id, and the write is not applied twice.
   */
  readonly request?: () => RequestId
  /**
   * The key of a write that must not overtake earlier writes of that key. If an overload has
   * refused one of those, this write waits for its retry (`paused-writes.ts`).
   */
  readonly key?: Uint8Array
  readonly signal: AbortSignal | undefined
  /** Bytes of a write's key and value. */
  readonly bytes: number
  readonly timeoutMs: number
  /**
   * True if the call's timeout starts again whenever the queue serves another call. Such a call can
   * wait in a long queue, and times out there only if the queue stands still (`call-queue.ts`).
   */
  readonly hasIdleTimeout?: boolean
  /** True if the call is retried when an overload refuses it (`overload-retries.ts`). */
  readonly retryOnOverload?: boolean
}

/** Starts a call that has left the queue. `call` is its number, and `timeoutMs` its time left. */
export type BeginCall = (
  call: number,
  failed: (error: StoreError) => void,
  timeoutMs: number
) => void
