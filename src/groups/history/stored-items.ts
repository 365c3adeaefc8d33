/**
 * Reads the records of a list by their keys, and checks no signature. An erasure reads them so,
 * since it must also find those whose manifest is damaged. A member who could mislead it with an
 * unsigned record could as well delete the records herself.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { GetResult, RangeResult } from '../../store/api/requests.ts'
import { recordListOf } from '../../store/support/history-lists.ts'
import { entryPrefixOne } from './earlier-releases/format-one.ts'
import { endOf } from './reader.ts'
import { prefixOf } from './record.ts'
import type { RecordSource } from './recorded-list.ts'
import { claimOf, type Claim } from './stored-records.ts'

const pageMax = { items: 100, bytes: 2 ** 20 } as const

export interface StoredItem extends Pick<GetResult, 'siblings' | 'context'> {
  readonly key: readonly [list: string, item: string]
}

export interface ItemRange {
  readonly prefix?: string
  readonly mayBePartial?: boolean
}

export async function* itemsIn(
  list: RecordSource,
  recordList: string,
  { prefix = '', mayBePartial = false }: ItemRange = {}
): AsyncGenerator<StoredItem> {
  for (let from: string | Uint8Array | undefined = prefix || '0'; from !== undefined;) {
    const bounds = { from, to: endOf(prefix), limit: pageMax.items, bytesMax: pageMax.bytes }
    const page: RangeResult = await list.range(recordList, bounds)
    if (!mayBePartial && !page.isWhole) throw notWhole()
    for (const { itemText = '', siblings, context } of page.entries)
      yield { key: [recordList, itemText], siblings, context }
    from = page.next
  }
}

/** Yields what each record of an entry, or of all entries, claims. A damaged one has no claim. */
export async function* claimsOf(
  list: RecordSource,
  entry?: string
): AsyncGenerator<{ readonly item: StoredItem; readonly claim: Claim | undefined }> {
  for (const format of [1, 2] as const) {
    const prefix = entry === undefined ? '' : (format === 1 ? entryPrefixOne : prefixOf)(entry)
    const recordList = recordListOf(list.name, 'entry', format)
    for await (const item of itemsIn(list, recordList, { prefix }))
      yield { item, claim: await claimOf(list, format, item.key[1], item.siblings) }
  }
}

export function notWhole(): StoreError {
  return new StoreError(
    'ERR_NOT_KNOWN_YET',
    'This device has only a part of the history, so it cannot erase it. Try again after its first sync.'
  )
}
