/**
 * Keeps the answer to a query up to date. It watches the records and the entries that the last
 * answer depends on, and asks again when one of them changes. A new watch reports at once, so a change
 * between an answer and its watch is not missed.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import { rangeLimitMax } from '../../dynamo/core/limits.ts'
import type { Known } from '../../store/api/collections.ts'
import { live, type Live } from '../../store/support/live.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import type { Answer } from './queries.ts'
import { endOf } from './reader.ts'
import type { RecordedList } from './recorded-list.ts'

export function liveAnswer<Result, State extends Known>(
  list: RecordedList,
  unknown: State,
  ask: () => Promise<Answer<Result>>,
  stateOf: (result: Result) => Omit<State, keyof Known>
): Live<State> {
  const value: Live<State> = live(unknown, (set, signal) => {
    const watches = new Map<string, () => void>()
    let isAsking = false
    let isStale = false
    const fail = (error: unknown): void => set({ ...value.snapshot(), error: error as StoreError })
    const keepWatching = (wanted: ReadonlyMap<string, () => () => void>): void => {
      for (const [name, stop] of watches) if (!wanted.has(name) && watches.delete(name)) stop()
      for (const [name, start] of wanted) if (!watches.has(name)) watches.set(name, start())
    }
    const show = (answer: Answer<Result>): void => {
      const state = { ...stateOf(answer.result), isKnown: true, error: undefined } as State
      if (!isSameValue(state, value.snapshot())) set(state)
      keepWatching(watchesOf(list, answer, refresh, fail))
    }
    const refresh = (): void => {
      isStale = true
      if (isAsking || signal.aborted) return
      isAsking = true
      isStale = false
      void ask()
        .then(answer => signal.aborted || show(answer))
        .catch((error: unknown) => {
          fail(error)
          // Without a watch nothing would ask again, so the next change of the list does.
          if (watches.size === 0 && !signal.aborted)
            watches.set('', list.plain.live({ limit: 1 }).subscribe(refresh))
        })
        .finally(() => {
          isAsking = false
          if (isStale) refresh()
        })
    }
    signal.addEventListener('abort', () => keepWatching(new Map()))
    refresh()
  })
  return value
}

/** For each watch, by its name, a function that starts it and returns the function that stops it. */
function watchesOf(
  list: RecordedList,
  { scan: { recordList, prefix, items }, entries }: Answer<unknown>,
  changed: () => void,
  fail: (error: unknown) => void
): ReadonlyMap<string, () => () => void> {
  // A power of two, so that the watch is seldom replaced.
  const limit = Math.min(2 ** Math.ceil(Math.log2(items + 1)), rangeLimitMax)
  const watchRecords = (): (() => void) => {
    const stopping = new AbortController()
    const { signal } = stopping
    const range = { from: `${prefix}0`, to: endOf(prefix), reverse: true, limit, signal }
    const follow = async (): Promise<void> => {
      for await (const _change of list.peer.watchRange(recordList, range)) changed()
    }
    follow().catch((error: unknown) => signal.aborted || fail(error))
    return () => stopping.abort()
  }
  return new Map([
    [`records ${limit}`, watchRecords],
    ...entries.map(
      id => [`entry ${id}`, () => list.plain.liveEntry(id).subscribe(changed)] as const
    )
  ])
}
