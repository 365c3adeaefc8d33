/**
 * The object that a route of the HTTP handler gets for one request. `handler.ts` builds it, once
 * the request has passed the login and the rate limits.
 *
 * A route keeps within the server's memory by three means:
 *
 * - The methods inherited from `Admission` count the request's work and bytes against its user's
 *   limits (`request-limiter.ts`).
 * - `withReadPermit` limits how many reads begin at a time, because the size of a result shows only
 *   once it is in memory.
 * - `decoding` reserves heap for decoded values. Their *weight* estimates how much (`weights.ts`).
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import type { Admission } from './request-limiter.ts'
import type { Failure } from './failures.ts'
import type { Login } from './login.ts'
import type { Settings } from './options.ts'
import type { Target } from './target.ts'

export interface Call extends Omit<Admission, 'end'> {
  readonly peer: Peer
  readonly settings: Settings
  readonly request: Request
  readonly target: Target
  readonly login: Login
  /** Calls the app's `login` again. It throws as the first call does. */
  loginAgain(): Promise<Login>
  /** Reads the body, and counts it against the user's rate. */
  body(): Promise<Uint8Array>
  /** Makes a write that may add `key` to its list, unless that list is full. */
  adding<Result>(key: Uint8Array, write: () => Promise<Result>): Promise<Result>
  /** Runs a read whose size is not known yet, once it has a permit. */
  withReadPermit<Result>(read: () => Promise<Result>): Promise<Result>
  /**
   * For a write that holds decoded values in memory. Waits until the heap has space for their
   * `weight`, and reserves that space until `write` has ended.
   */
  decoding<Result>(weight: number, write: () => Promise<Result>): Promise<Result>
  /** Tells the application of a stored value that cannot be shown, once for each version. */
  reportHidden(item: Pick<RangeEntry, 'key' | 'siblings'>, error: StoreError): void
  /**
   * What the client may know of an error. The application is told if it is a fault of the server.
   */
  failure(error: unknown): Failure
}

/**
 * Returns the causal context that a write was sent with. An empty header, as from a shell variable
 * that is not set, counts as none.
 */
export function contextOf({ request }: Call): string | undefined {
  return request.headers.get('dynamesh-context') || undefined
}
