/**
 * Records why a peer has stopped, and gives each of its observables (*live values*) a final value
 * with that reason. Otherwise a screen would show stale data as if it were current.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { cell, mustBeListener, type Live } from '../../support/live.ts'

/** `undefined` while the peer runs. It changes once. */
export type Stopped = Live<StoreError | undefined>

export class StopReason {
  readonly #reason = cell<StoreError | undefined>(undefined)
  readonly live: Stopped = this.#reason

  /** The first reason stays. Listeners run within this call. */
  set(reason: StoreError): void {
    this.#reason.set(this.#reason.snapshot() ?? reason)
  }
}

export function stoppedError(): StoreError {
  return new StoreError('ERR_CLOSED', 'The peer was stopped. Create a new one to go on.')
}

export function forgottenError(): StoreError {
  const message = 'The data of this device was deleted. Reload the page to go on.'
  return new StoreError('ERR_CLOSED', message, { details: { isForgotten: true } })
}

/** True after a sign-out. What was read must then leave the screen, as it has left the disk. */
export function isForgotten(reason: StoreError | undefined): boolean {
  return reason?.details['isForgotten'] === true
}

/**
 * Like `stopped`, but it stays `undefined` after `stop()` and `leave()`. The application has called
 * those itself, so they are no news to it.
 */
export function unlessOrdinary(stopped: Stopped): Stopped {
  const reported = (reason: StoreError | undefined): StoreError | undefined =>
    reason?.code === 'ERR_CLOSED' && !isForgotten(reason) ? undefined : reason
  return {
    snapshot: () => reported(stopped.snapshot()),
    subscribe: listener => stopped.subscribe(reason => listener(reported(reason)))
  }
}

/**
 * Copies `items`, and attaches `reason` as the field `error`. That field is not enumerable, so an
 * empty list is still deeply equal to `[]`.
 */
export function withReason<Item>(
  items: readonly Item[],
  reason: StoreError
): readonly Item[] & { readonly error?: StoreError } {
  return Object.defineProperty([...items], 'error', { value: reason })
}

/**
 * Follows `running` until the peer stops, and then has the value of `lastOf` for good. The snapshot
 * changes without a subscriber too, because React draws a snapshot before it subscribes.
 */
export function untilStopped<Value>(
  stopped: Stopped,
  running: Live<Value>,
  lastOf: (reason: StoreError, shown: Value) => Value
): Live<Value> {
  let last: Value | undefined
  const isRunning = (): boolean => stopped.snapshot() === undefined
  const snapshot = (): Value => {
    const reason = stopped.snapshot()
    return reason === undefined ? running.snapshot() : (last ??= lastOf(reason, running.snapshot()))
  }
  return {
    snapshot,
    subscribe: listener => {
      mustBeListener(listener)
      const unsubscribeRunning = isRunning()
        ? running.subscribe(value => (isRunning() ? listener(value) : undefined))
        : undefined
      const unsubscribeStopped = stopped.subscribe(reason => {
        if (reason === undefined) return
        unsubscribeRunning?.()
        listener(snapshot())
      })
      return () => {
        unsubscribeStopped()
        unsubscribeRunning?.()
      }
    }
  }
}
