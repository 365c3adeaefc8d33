/**
 * Turns a query of an index into a live value. While it has a subscriber, one loop runs the query,
 * shows the result if it differs, and sleeps until the index changes or an entry expires.
 *
 * An index follows the change feed of its list, and has two flags (`running-index.ts`):
 * - It is *whole* once it has indexed the entire list, perhaps in an earlier visit of the page. It
 *   stops being whole when the feed begins to send the entire list anew.
 * - It is *settled* while it is as up to date as the device can be, with the device's unsent edits.
 *   After each start or restart it is unsettled, until the feed has caught up or the owners are
 *   found to be away.
 *
 * So an index that was stored yesterday is whole today, but not yet settled.
 */
import { isStoreError } from '../dynamo/core/errors.ts'
import type { Known } from '../store/api/collections.ts'
import { isForgotten } from '../store/engine/runtime/stop-reason.ts'
import { live, type Live } from '../store/support/live.ts'
import { pause } from '../store/support/pause.ts'
import { isSameData } from '../store/support/same-data.ts'
import type { ReadEntries } from './queries.ts'
import type { RunningIndex } from './running-index.ts'

const retryMs = 1000
/** Throttles a query while the index is being built, or it would run after each page of entries. */
const buildPauseMs = 250
/** Timers overflow after 24 days. */
const sleepMsMax = 3_600_000

/**
 * One run of a live query. `read` is a cache of entries, which lasts from one run to the next.
 * `before` is the state that is shown now. The result's `changesAt` is the time at which an entry's
 * expiry may change the result.
 */
export type LiveQuery<Value, State> = (
  running: RunningIndex<Value>,
  read: ReadEntries<Value>,
  before: State
) => Promise<State & { readonly changesAt?: number }>

export function liveQuery<Value, State extends { readonly isWhole: boolean }>(
  start: (signal: AbortSignal) => RunningIndex<Value>,
  empty: State,
  query: LiveQuery<Value, State>
): Live<State & Known> {
  const unknown: State & Known = { ...empty, isKnown: false, error: undefined }
  let shown = unknown
  const follow = async (
    set: (state: State & Known) => void,
    signal: AbortSignal
  ): Promise<void> => {
    const running = start(signal)
    const { stopped, engineLink } = running.device
    const read: ReadEntries<Value> = new Map()
    const show = (next: State & Known): void => {
      if (signal.aborted || (next.error === shown.error && isSameState(next, shown))) return
      set((shown = next))
    }
    let woken = new AbortController()
    const watcher = (changed: readonly string[] | 'all'): void => {
      if (changed === 'all') read.clear()
      else for (const id of changed) read.delete(id)
      woken.abort()
    }
    running.watchers.add(watcher)
    signal.addEventListener('abort', () => woken.abort())
    // An unsettled index may be outdated. At the start its rows are better than nothing. But once
    // Ada has seen a settled result, a restart of the index must not show her an older one. So the
    // shown result then stays until the index has settled again (`mayBeStepBack`). The exception is
    // a feed that sends the entire list anew: its partial results are shown while it does.
    let hasSettled = false
    while (!signal.aborted && !stopped.aborted) {
      woken = new AbortController()
      let sleepMs = sleepMsMax
      try {
        const wasRecovering = running.isRecovering
        const { changesAt = Infinity, ...state } = await query(running, read, shown)
        const { isSettled, isWhole, isRecovering, error } = running
        const mayBeStepBack =
          hasSettled && (wasRecovering || isRecovering || (!isSettled && isWhole))
        if (error !== undefined) show({ ...shown, error })
        else if (!mayBeStepBack)
          show({ ...(state as unknown as State), isKnown: true, error: undefined })
        hasSettled ||= isSettled
        sleepMs = Math.min(sleepMs, Math.max(changesAt - running.device.nowMs, 1))
      } catch (error) {
        read.clear()
        if (isStoreError(error) && !stopped.aborted) show({ ...shown, error })
        sleepMs = retryMs
      }
      const isBuilding = !running.isWhole && running.entries > 0
      if (isBuilding) await pause(engineLink.clock, buildPauseMs, signal)
      if (!stopped.aborted) await pause(engineLink.clock, sleepMs, woken.signal)
    }
    running.watchers.delete(watcher)
    const reason = running.device.peer.stopped().snapshot()
    // The peer has stopped. Its last result stays on the screen, unless its data was deleted.
    if (reason !== undefined) show({ ...(isForgotten(reason) ? unknown : shown), error: reason })
  }
  return live(unknown, (set, signal) => void follow(set, signal))
}

/**
 * Compares two results. The errors of unreadable entries are compared by their messages, because
 * each read makes a new error object.
 */
function isSameState(a: object, b: object): boolean {
  const comparable = (state: object): unknown =>
    Object.values(state).map((field: unknown) =>
      Array.isArray(field)
        ? field.map((each: { readonly id: string; readonly error?: Error }) =>
            each.error === undefined ? each : [each.id, each.error.message]
          )
        : field
    )
  // The spread gives the fields of `a` the order that they have in `b`.
  return isSameData(comparable({ ...b, ...a }), comparable(b))
}
