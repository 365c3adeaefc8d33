import { expect, test } from 'vitest'
import { indexedDbStorage } from '../../../src/adapters/indexeddb/indexeddb-storage.ts'
import type { StoreError } from '../../../src/dynamo/core/errors.ts'

test('without IndexedDB, opening fails and says to choose memory storage', async () => {
  const storage = indexedDbStorage('shop')
  const error = (await storage.open().catch((reason: unknown) => reason)) as StoreError
  expect(error).toMatchObject({ code: 'ERR_IDB_UNAVAILABLE', retryable: false })
  expect(error.message).toContain(`storage: 'memory'`)
  await expect(storage.read([])).rejects.toMatchObject({ code: 'ERR_CLOSED' })
  await storage.close()
})
