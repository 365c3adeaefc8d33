/** A cache gives way to a full disk, and to no other refusal. `e2e/groups/full-phone.test.ts` has real caches. */
import { expect, onTestFinished, test } from 'vitest'
import { fullDisk, freeingSpaceIfFull } from '../../../src/adapters/indexeddb/full-disk.ts'
import { quotaError } from '../../../src/adapters/indexeddb/indexeddb-error.ts'
import { StoreError } from '../../../src/dynamo/core/errors.ts'
import { giveWayAtFullDisk } from '../../../src/files/evict-for-space.ts'

const refusal = new DOMException('The disk is full.', 'QuotaExceededError')

test.for([
  ["the browser's refusal", refusal, 1],
  ['an error that wraps that refusal', quotaError(refusal, 'open', 'groups'), 1],
  ['a limit of the library', new StoreError('ERR_QUOTA', 'This device has 1000 groups.'), 0]
] as const)(
  'only a full disk starts a search for cached files: %s',
  async ([, error, expected]) => {
    let searches = 0
    giveWayAtFullDisk('groups', async () => {
      searches++
      return []
    })
    onTestFinished(() => void delete fullDisk.retrying)
    await expect(freeingSpaceIfFull(() => Promise.reject(error))).rejects.toBe(error)
    expect(searches).toBe(expected)
  }
)
