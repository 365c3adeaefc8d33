/** What a page does before it closes. */
import { expect, test } from 'vitest'
import { createPeer } from '../../src/entry/browser-split.ts'

test('a page asks before it closes only while an edit is not stored', async () => {
  await using peer = await createPeer({ cluster: 'home', storage: `asks-${crypto.randomUUID()}` })
  const mayClose = (): boolean => dispatchEvent(new Event('beforeunload', { cancelable: true }))
  const putting = peer.put('note', null, 'tea')
  expect(mayClose()).toBe(false)
  await putting
  expect(mayClose()).toBe(true)
  await peer.forget({ force: true })
})
