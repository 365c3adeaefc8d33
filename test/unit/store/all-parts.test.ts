/** How a sign-out deletes the parts of several tabs. */
import { expect, test } from 'vitest'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { StoreError, type ErrorCode } from '../../../src/dynamo/core/errors.ts'
import { AllParts } from '../../../src/store/sync/device/all-parts.ts'
import type { AskParts, PartsQuestion } from '../../../src/store/sync/device/tab-parts.ts'

function twoTabs(codeOfFirst: ErrorCode) {
  const asked: PartsQuestion[] = []
  const first: AskParts = () => Promise.reject(new StoreError(codeOfFirst, 'It has failed.'))
  const second: AskParts = async question => (asked.push(question), [])
  return { asked, parts: new AllParts(new Set([first, second]), systemClock()) }
}

test('a tab that has to connect again during a sign-out does not break it off', async () => {
  const { asked, parts } = twoTabs('ERR_ABORTED')
  await parts.erase(false)
  expect(asked).toEqual(['erase'])
})

test('a tab that cannot delete its files fails the sign-out', async () => {
  await expect(twoTabs('ERR_IO').parts.erase(false)).rejects.toMatchObject({ code: 'ERR_IO' })
})
