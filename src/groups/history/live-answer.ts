/**
 * Turns a query of a collection's history (`queries.ts`) into a live value, such as the list of
 * recent changes on a page. A history consists of signed *records*, one for each change of an
 * entry.
 *
 * The feeds of the lists with the records are followed, and so are the entries that an `Answer`
 * names. The query runs again when one of them changes. Only one query runs at a
 * time (`isAsking`). A change that arrives meanwhile sets `isStale`, which causes one further run.
 * A new watch always reports its first state, and so causes a run too. That catches a change
 * between an answer and the start of its watch.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Known } from '../../store/api/collections.ts'
import { recordListOf } from '../../store/support/history-lists.ts'
import { live, type Live } from '../../store/support/live.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import type { Answer } from './queries.ts'
import type { RecordedList } from './recorded-list.ts'

/** Starts a watch, and returns the function that stops it. */
type StartWatch = () => () => void

/**
 * Until `ask` has answered, the live value has the placeholder state `unknown`. `stateOf` puts a
 * result into its public form.
 */
export function liveAnswer<Result, State extends Known>(
  list: RecordedList,
  unknown: State,
  ask: () => Promise<Answer<Result>>,
  stateOf: (result: Result) => Omit<State, keyof Known>
): Live<State> {
  const value: Live<State> = live(unknown, (set, signal) => {
    // The function that stops each running watch, by the watch's name.
    const watches = new Map<string, () => void>()
    let isAsking = false
    let isStale = false
    const fail = (error: unknown): void => set({ ...value.snapshot(), error: error as StoreError })
    const keepWatching = (wanted: ReadonlyMap<string, StartWatch>): void => {
      for (const [name, stop] of watches) {
        if (wanted.has(name)) continue
        watches.delete(name)
        stop()
      }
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
          // If no query has succeeded yet, nothing is watched, and nothing would start another run.
          // So the list itself is watched, and its next change runs the query again.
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

/** The watches that an answer needs. A running watch of the same name is kept. */
function watchesOf(
  list: RecordedList,
  { entries }: Answer<unknown>,
  changed: () => void,
  fail: (error: unknown) => void
): ReadonlyMap<string, StartWatch> {
  // A record, its parts and its manifest may arrive in any order, and an erasure deletes a record
  // while its manifest stays.
  const recordLists = [
    ...(['entry', 'time', 'bin', 'part'] as const).map(order => recordListOf(list.name, order)),
    ...(['entry', 'time', 'bin'] as const).map(order => recordListOf(list.name, order, 1))
  ]
  const watchRecords = (): (() => void) => {
    const stopping = new AbortController()
    const { signal } = stopping
    const follow = async (recordList: string): Promise<void> => {
      for await (const _page of list.peer.changes(recordList, { cursor: 'now', signal })) changed()
    }
    Promise.all(recordLists.map(follow)).catch((error: unknown) => signal.aborted || fail(error))
    return () => stopping.abort()
  }
  return new Map([
    ['records', watchRecords],
    ...entries.map(
      id => [`entry ${id}`, () => list.plain.liveEntry(id).subscribe(changed)] as const
    )
  ])
}
