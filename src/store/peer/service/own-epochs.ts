/**
 * Tells which writes were made on this device, for the list of a removed person's unsent edits
 * (`groups/people/edits/unsent-edits.ts`).
 *
 * A full replica mints the dots of its own writes, and each dot has the *epoch* of the key's local
 * copy. A storage draws its epochs from one counter, which begins at a random number. The counter
 * goes on when the storage gets a new replica id or moves to a new link, and no caller can choose
 * it. So a write was made here if its epoch lies in the range of this storage's copies. Two ranges
 * seldom overlap, and then somebody else's write passes for this device's, never the reverse.
 *
 * Ben's device has two storages of a group if he has opened two of its links. When one is merged
 * into the other, its edits get new copies, so its range is stored in the storage that stays.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { epochMax } from '../../../dynamo/core/identifiers.ts'
import { isCount, listOf, parsed } from '../../../dynamo/core/json-shapes.ts'
import { decodeRow, metaKey, prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { firstIntact, intactRows } from '../../engine/disk/intact-rows.ts'
import { withShare } from '../../engine/disk/reserve-share.ts'
import type { Run } from '../../engine/driver/run.ts'
import { textOf, utf8 } from '../../support/text.ts'

export type EpochRange = readonly [first: number, last: number]

/** This row has the ranges of the storages that were merged into this one, as JSON. */
const mergedEpochsKey = metaKey('merged-epochs/1')
const mergedRangesMax = 64

const isRange = (given: unknown): given is EpochRange =>
  Array.isArray(given) && given.length === 2 && given.every(isCount)

/** Resolves to the range of this storage, and those of the storages that were merged into it. */
export async function ownEpochs(run: Run): Promise<readonly EpochRange[]> {
  let [first, last] = [epochMax, 0]
  for await (const { value } of intactRows(run.storage, { prefix: prefixes.row }, () => undefined))
    try {
      const { epoch } = decodeRow(value)
      first = Math.min(first, epoch)
      last = Math.max(last, epoch)
    } catch (error) {
      // A row that cannot be decoded has no edit to list.
      if (!isStoreError(error)) throw error
    }
  return [[first, last], ...(await mergedEpochs(run))]
}

/** Call this before the data of another storage of this device is merged into this one. */
export async function adoptEpochs(run: Run, more: readonly EpochRange[]): Promise<void> {
  const byText = new Map([...(await mergedEpochs(run)), ...more].map(each => [each.join(), each]))
  // Forgetting a range would hide edits. Beyond the limit, all writes count as this device's.
  const ranges = byText.size > mergedRangesMax ? [[0, epochMax]] : [...byText.values()]
  const value = utf8(JSON.stringify(ranges))
  await run.storage.write(withShare([{ type: 'put', key: mergedEpochsKey, value }]))
}

async function mergedEpochs({ storage }: Run): Promise<readonly EpochRange[]> {
  const row = await firstIntact(storage, [mergedEpochsKey])
  return parsed(row && textOf(row), listOf(isRange, mergedRangesMax)) ?? []
}
