/**
 * Builds the observables (*live values*) behind a collection's `live` and `liveEntry`. It decides
 * what they show before the first read, after an error, and after the peer has stopped.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Known } from '../../api/collections.ts'
import type { LiveListener } from '../mirror/mirrors.ts'
import type { Projected } from '../mirror/projection.ts'
import { live, type Live } from '../../support/live.ts'
import { isForgotten, untilStopped, type Stopped } from '../../engine/runtime/stop-reason.ts'

interface Followed<State, Row, Fault> {
  /** What a server has rendered, if anything. */
  readonly first: State | undefined
  /** Throws for bad arguments. */
  follow(signal: AbortSignal, follower: LiveListener<Row, Fault>): void
  stateOf(projected: Projected<Row, Fault>): Omit<State, 'isKnown'>
}

/** `unknown` is the state to show while there is no data, as before the first read. */
export function liveValue<State extends Known, Row, Fault>(
  stopped: Stopped,
  unknown: State,
  followed: Followed<State, Row, Fault>
): Live<State> {
  // The data leaves the screen if the user may no longer read it, or has signed out
  // (`isForgotten`). After any other error the old rows stay, because they are the best that there
  // is. They are marked as a cached copy (`'kept'`).
  const failed = (error: StoreError, shown: State): State =>
    error.code === 'ERR_FORBIDDEN' || isForgotten(error)
      ? { ...unknown, error }
      : { ...shown, from: 'kept', error }
  const value: Live<State> = live(followed.first ?? unknown, (set, signal) => {
    let shown: Projected<Row, Fault> | undefined
    const show = (projected: Projected<Row, Fault>): void => {
      const { isKnown, isUnavailable, rows } = projected
      const now = value.snapshot()
      // Until the first read arrives, `rows` has only this tab's own edits. Those must replace
      // neither the result of an earlier read nor a refusal. And without any edit, there is nothing
      // new to show.
      const keepsCurrentState =
        now.isKnown || now.error?.code === 'ERR_FORBIDDEN' || (now === unknown && rows.length === 0)
      if (projected === shown || (!isKnown && !isUnavailable && keepsCurrentState)) return
      shown = projected
      set({
        ...unknown,
        ...followed.stateOf(projected),
        isKnown,
        ...(isUnavailable && { error: unavailable() })
      })
    }
    const fail = (error: StoreError): void => {
      const now = value.snapshot()
      if (now.error?.code !== error.code) set(failed(error, now))
    }
    try {
      followed.follow(signal, { show, fail })
    } catch (error) {
      fail(error as StoreError)
    }
  })
  return untilStopped(stopped, value, failed)
}

function unavailable(): StoreError {
  return new StoreError(
    'ERR_NOT_KNOWN_YET',
    'This device is offline or new in its group, and has never read this list or entry. ' +
      'It is shown once it has arrived. You can put entries meanwhile.'
  )
}
