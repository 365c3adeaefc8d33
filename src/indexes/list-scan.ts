/**
 * Builds an index in memory from the device's cached copies of a list.
 *
 * An index normally follows the list's change *feed*, which comes from a server. Ada opens the app
 * on a train, so there is no feed. Her stored index may be older than her cached copies, because it
 * is only updated while a page uses it. The index that this scan builds is then used in place of
 * the stored one (`running-index.ts`).
 */
import { isStoreError } from '../dynamo/core/errors.ts'
import type { RangeResult } from '../store/api/requests.ts'
import type { DeviceIndexes } from './device-indexes.ts'
import { indexAll, type Indexer } from './entry-rows.ts'
import { memoryRecords } from './memory-records.ts'
import type { MaybeYield } from './sorted-rows.ts'
import { StoredIndex } from './stored-index.ts'

const pageEntries = 500

interface ScannedList<Value> {
  readonly device: DeviceIndexes
  readonly list: string
  readonly index: Indexer<Value>
  /** Becomes true if the feed catches up meanwhile. */
  readonly isCurrent: boolean
}

/**
 * Resolves to `undefined` if the device lacks a part of the list, or if the feed catches up first.
 */
export async function scanList<Value>(
  source: ScannedList<Value>,
  signal: AbortSignal,
  maybeYield: MaybeYield
): Promise<StoredIndex | undefined> {
  const scanned = new StoredIndex(memoryRecords(), '')
  let from: Uint8Array | undefined
  do {
    // The cached pages may date from different times. With `firstPage`, a page has `isWhole` only
    // if the cache is complete from the start of the list (`{}`: no bounds) to the end of that
    // page.
    const page: RangeResult | undefined = await source.device.peer
      .range(source.list, { from, limit: pageEntries, firstPage: {}, signal })
      .catch(unlessUnknown)
    if (page?.isWhole !== true || source.isCurrent) return undefined
    from = page.next
    const state = { cursor: '', reset: false, isCurrent: from === undefined }
    await scanned.apply(state, await indexAll(source.index, page.entries, maybeYield), maybeYield)
    // The index keeps its rows in sorted chunks, and a commit splits those that have grown large.
    // Committing after each page of the list keeps them small, so that no sort blocks the thread
    // for long. The argument is a revision id, which only has to differ from the one before.
    await scanned.commit(String(scanned.state.entries), maybeYield)
  } while (from !== undefined)
  return scanned
}

/** Turns the error of an offline device that has no copy into `undefined`, and throws any other. */
export function unlessUnknown(error: unknown): undefined {
  if (isStoreError(error) && error.code === 'ERR_NOT_KNOWN_YET') return undefined
  throw error
}
