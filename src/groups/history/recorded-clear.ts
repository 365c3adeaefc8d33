/**
 * `clear` of a collection with a history. The running peer shows this tab each page of entries before
 * it deletes them, and waits until their records are stored.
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
  const outcome = Promise.withResolvers<ClearResult>()
  const recordPage = async ({ listIndex, items }: ClearedPage): Promise<void> => {
    // The collection's own list comes before its groups.
    const group = options?.groups?.[listIndex - 1]
    const cleared = group === undefined ? list : new RecordedList(list.plain.in(group), list.keepMs)
    const deletes = items.map(async ({ itemText, siblings }) => {
      if (itemText === undefined) return
      const recording = recorder.recordPart(cleared, itemText, outcome.promise)
      recordings.push(recording)
      await recording.observe(siblings, undefined)
    })
    await Promise.all(deletes)
  }
  outcome.resolve(list.clear(options, recordPage))
  await Promise.allSettled([outcome.promise])
  await Promise.all(recordings.map(({ stored }) => stored))
  return outcome.promise
}
