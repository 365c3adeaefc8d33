/** React's hook for the history of an entry. */
import { useMemo } from 'react'
import type { CollectionReads } from '../../store/api/collections.ts'
import { useLive } from './use-live.ts'
import { historyOf } from '../../app/history/read.ts'
import type { HistoryState, ReadHistoryOptions } from '../../app/model/history-types.ts'

const unknown = { lines: [], isKnown: false, error: undefined }

/**
 * Who has changed an entry, the newest change first, kept up to date.
 *
 * @example const { lines } = useHistory(items, 'milk')
 */
export function useHistory<Value>(
  collection: CollectionReads<Value> | undefined,
  id: string,
  { limit }: ReadHistoryOptions = {}
): HistoryState<Value> {
  const history = useMemo(
    () => collection && historyOf(collection, id, { limit }).live(),
    [collection?.peer, collection?.list, id, limit]
  )
  return useLive<HistoryState<Value>>(history, unknown)
}
