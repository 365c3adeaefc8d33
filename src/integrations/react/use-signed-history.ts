/**
 * React's hooks for the history of a group's collection. They only call the collection that they
 * get, so a page without a history loads none of its code. A collection may be made anew in each
 * render: it is known by its peer and its list.
 */
import { useMemo } from 'react'
import { StoreError } from '../../dynamo/core/errors.ts'
import type {
  BinOptions,
  CollectionWithHistory,
  LinesOptions,
  LiveLines,
  LiveUnconfirmed,
  SignedHistory
} from '../../groups/api/history.ts'
import { useLive } from './use-live.ts'

const unknown = { lines: [], fields: [], isKnown: false, error: undefined }

/**
 * Who has changed a list, or with `entry` one entry, the newest change first, kept up to date.
 *
 * @example const { lines } = useHistoryLines(groups.history.keep(items), { entry: 'milk' })
 */
export function useHistoryLines<Value>(
  collection: CollectionWithHistory<Value> | undefined,
  { entry, limit }: LinesOptions = {}
): LiveLines<Value> {
  const lines = useMemo(
    () => historyOf(collection)?.live({ entry, limit }),
    [collection?.peer, collection?.list, entry, limit]
  )
  return useLive<LiveLines<Value>>(lines, unknown)
}

/**
 * The last delete of each entry that is still deleted, newest first, kept up to date.
 *
 * @example const { lines } = useBin(groups.history.keep(items))
 */
export function useBin<Value>(
  collection: CollectionWithHistory<Value> | undefined,
  { limit }: BinOptions = {}
): LiveLines<Value> {
  const lines = useMemo(
    () => historyOf(collection)?.liveBin({ limit }),
    [collection?.peer, collection?.list, limit]
  )
  return useLive<LiveLines<Value>>(lines, unknown)
}

/**
 * The fields of an entry whose present value appears in no signed record of the history, kept up to
 * date. Such a field is no proof of tampering: its value may be a merge of two people's edits.
 *
 * @example const { fields } = useUnconfirmed(groups.history.keep(items), 'milk')
 */
export function useUnconfirmed<Value>(
  collection: CollectionWithHistory<Value> | undefined,
  id: string
): LiveUnconfirmed {
  const fields = useMemo(
    () => historyOf(collection)?.liveUnconfirmed(id),
    [collection?.peer, collection?.list, id]
  )
  return useLive<LiveUnconfirmed>(fields, unknown)
}

function historyOf<Value>(
  collection: CollectionWithHistory<Value> | undefined
): SignedHistory<Value> | undefined {
  if (collection === undefined || 'history' in collection) return collection?.history
  throw new StoreError(
    'ERR_OPTIONS',
    'This hook needs a collection with a history. Pass the result of groups.history.keep(collection).'
  )
}
