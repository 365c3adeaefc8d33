/**
 * Makes a live result of an index show this tab's edits at once.
 *
 * An index learns of an edit only when the write's promise settles. Say that Ada types into a text
 * field that shows a value from the index. That value lags behind her typing, so the field jumps
 * back and loses letters. The collection's `liveEntry`, in contrast, shows an edit as soon as the
 * write is called. So here the index decides only which entries are shown and in which order, and
 * each of them takes its value from `liveEntry`.
 */
import { remarksOf } from '../store/api/remarks.ts'
import type { Collection, LiveEntry } from '../store/api/collections.ts'
import { live, type Live } from '../store/support/live.ts'
import { isSameData } from '../store/support/same-data.ts'
import type { IndexEntry, LiveIndexEntries } from './types.ts'

/**
 * Only the first so many entries follow their `liveEntry`, because each costs a watch. The later
 * entries show the index's value.
 */
const followedEntriesMax = 200

interface Followed<Value> {
  readonly entry: Live<LiveEntry<Value>>
  readonly stop: () => void
}

export function withOptimisticEntries<Value>(
  indexed: Live<LiveIndexEntries<Value>>,
  collection: Pick<Collection<Value>, 'liveEntry'>
): Live<LiveIndexEntries<Value>> {
  const shown: Live<LiveIndexEntries<Value>> = live(indexed.snapshot(), (set, signal) => {
    const followed = new Map<string, Followed<Value>>()
    let lastResult: LiveIndexEntries<Value> | undefined
    /**
     * Publishes the index's result with the live values. An unchanged entry stays the same object,
     * and so does an unchanged array, because React compares them by identity.
     */
    const show = (): void => {
      const [result, before] = [indexed.snapshot(), shown.snapshot().entries]
      const earlier = new Map(before.map(entry => [entry.id, entry]))
      const entries = result.entries.flatMap(indexedEntry => {
        const entry = latestOf(indexedEntry, followed.get(indexedEntry.id)?.entry.snapshot())
        const known = earlier.get(indexedEntry.id)
        return entry === undefined ? [] : [known && isSameData(known, entry) ? known : entry]
      })
      const isSame =
        entries.length === before.length && entries.every((entry, at) => entry === before[at])
      if (isSame && result === lastResult) return
      lastResult = result
      set({ ...result, entries: isSame ? before : entries })
    }
    const followOnly = (ids: ReadonlySet<string>): void => {
      for (const [id, { stop }] of followed) {
        if (ids.has(id)) continue
        followed.delete(id)
        stop()
      }
      for (const id of ids) {
        if (followed.has(id)) continue
        const entry = collection.liveEntry(id)
        followed.set(id, { entry, stop: entry.subscribe(() => followed.has(id) && show()) })
      }
    }
    const stopIndexed = indexed.subscribe(({ entries }) => {
      followOnly(new Set(entries.slice(0, followedEntriesMax).map(({ id }) => id)))
      show()
    })
    signal.addEventListener('abort', () => {
      stopIndexed()
      followOnly(new Set())
    })
  })
  return shown
}

/**
 * The indexed entry with its live value, if that is known. Is `undefined` if the entry is deleted.
 */
function latestOf<Value>(
  indexed: IndexEntry<Value>,
  latest: LiveEntry<Value> | undefined
): IndexEntry<Value> | undefined {
  if (latest?.isKnown !== true || latest.error !== undefined) return indexed
  const { value } = latest
  if (value === undefined) return undefined
  const { id, key } = indexed
  return { id, key, value, ...remarksOf(latest) }
}
