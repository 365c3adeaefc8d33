/** What an update says that has nothing to write. */
import { expect, test } from 'vitest'
import { createPeer, text } from '../../../../src/entry/nodejs.ts'

test.each([false, true])('a repeated update is as durable as the first: %s', async durable => {
  await using peer = await createPeer({ cluster: 'notes', storage: 'memory', durable })
  const notes = peer.collection('notes', { of: text() })
  const results = [await notes.update('a', () => 'x'), await notes.update('a', () => 'x')]
  expect(results).toMatchObject([{ durable }, { durable, w: 0 }])
})
