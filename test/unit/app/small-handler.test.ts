/** The handlers of sessions and files never say that a write has failed if it may have happened. */
import { expect, test } from 'vitest'
import type { Settings } from '../../../src/app/http/options.ts'
import { answering } from '../../../src/app/http/small-handler.ts'

test.each([
  ['GET', 'none'],
  ['HEAD', 'none'],
  ['PUT', 'indeterminate'],
  ['POST', 'indeterminate'],
  ['DELETE', 'indeterminate']
])('an unexpected error of a %s has the outcome %s', async (method, outcome) => {
  const settings = { origins: [], onError() {} } as unknown as Settings
  const handle = answering(() => Promise.reject(new Error('The disk has failed.')), settings, {})
  const response = await handle(new Request('http://app.test/photo', { method }), undefined)
  expect([response.status, await response.json()]).toMatchObject([500, { error: { outcome } }])
})
