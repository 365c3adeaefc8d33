/** Writes that are retried after kept copies have made room for them. */
import { expect, test } from 'vitest'
import { memoryStorage } from '../../../src/adapters/memory/memory-storage.ts'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { emptyRecord } from '../../../src/dynamo/core/versions/record.ts'
import { CachedCopies } from '../../../src/store/sync/local/cached-copies.ts'

test('a write that waited for room does not overwrite a later write of its row', async () => {
  const disk = memoryStorage({ bytesMax: 1000 })
  await disk.open()
  const kept = new CachedCopies(disk, systemClock(), 10_000)
  await kept.load()
  kept.keep(new Uint8Array(600), emptyRecord)
  await kept.written()
  const key = Uint8Array.of(1)
  const results = await Promise.allSettled(
    [500, 1].map(bytes =>
      kept.freeingSpace().write([{ type: 'put', key, value: new Uint8Array(bytes) }])
    )
  )
  expect(await disk.read([key])).toEqual([new Uint8Array(1)])
  expect(results).toMatchObject([{ reason: { code: 'ERR_QUOTA' } }, { status: 'fulfilled' }])
})
