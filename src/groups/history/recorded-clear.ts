/**
 * Implements `clear` for a collection with a history, so that each cleared entry can be restored
 * from the *bin*, which is the history's list of deleted entries.
 *
 * The peer deletes a list page by page, and may run in another tab. Before it deletes a page, it
 * calls `recordPage` here, and waits until a *record* of each entry's delete is stored. A record
 * here is one signed item of the history.
 */
import type { ClearCollectionOptions, ClearResult } from '../../store/api/clearing.ts'
import type { Recording } from '../../store/peer/collections/collection.ts'
import type { ClearedPage } from '../../store/peer/service/clear.ts'
import { RecordedList } from './recorded-list.ts'
import type { Recorder } from './recorder.ts'

export async function clearWithRecords(
  recorder: Recorder,
  list: RecordedList,
  options: ClearCollectionOptions | undefined
): Promise<ClearResult> {
  const recordings: Recording[] = []
  // The result of the whole `clear`. If it fails and has certainly deleted nothing, the recorder
  // *withdraws* the records, which means that it deletes them again. If it may have deleted some
  // entries, the records stay.
  const outcome = Promise.withResolvers<ClearResult>()
  const recordPage = async ({ listIndex, items }: ClearedPage): Promise<void> => {
    // The option `groups` names scopes of the collection to clear as well. `listIndex` is 0 for the
    // collection's own list, and counts those scopes from 1.
    const scope = options?.groups?.[listIndex - 1]
    const cleared = scope === undefined ? list : new RecordedList(list.plain.in(scope), list.keepMs)
    const deletes = items.map(async ({ itemText, siblings }) => {
      if (itemText === undefined) return
      const recording = recorder.recordPart(cleared, itemText, outcome.promise)
      recordings.push(recording)
      // A write without a value is a delete. This resolves when its record is stored.
      await recording.observe(siblings, undefined)
    })
    await Promise.all(deletes)
  }
  outcome.resolve(list.clear(options, recordPage))
  // Also a `clear` that has failed waits until its records are stored or withdrawn.
  await Promise.allSettled([outcome.promise])
  await Promise.all(recordings.map(({ stored }) => stored))
  return outcome.promise
}
