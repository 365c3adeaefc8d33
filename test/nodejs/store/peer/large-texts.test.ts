/** The texts of large values, which would fill the heap of a server that wants only their bytes. */
import { expect, test } from 'vitest'
import type { ListChanges } from '../../../../src/entry/nodejs.ts'
import { startPeer } from '../../../setup/peers.ts'

test('a large value becomes text only when that is asked for, and its copies have the text too', async () => {
  const peer = await startPeer()
  const value = 'ü'.repeat(5000)
  await peer.put(['files', 'a'], null, value)
  const feed = peer.changes('files')[Symbol.asyncIterator]()
  const { changes } = (await feed.next()).value as ListChanges
  await feed.return?.()
  for (const read of [
    await peer.get(['files', 'a']),
    (await peer.range('files')).entries[0],
    changes[0]
  ]) {
    expect(Object.getOwnPropertyDescriptor(read?.siblings[0], 'text')).not.toHaveProperty('value')
    expect(structuredClone(read)).toMatchObject({ texts: [value], siblings: [{ text: value }] })
  }
})
