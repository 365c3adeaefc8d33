/** `abstract-level` was written for Node.js: this shows that a page has all that it imports. */
import { expect, test } from 'vitest'
import { DynameshLevel } from '../../src/entry/level.ts'
import { simulateCluster } from '../../src/entry/simulation.ts'
import type { PeerId } from '../../src/dynamo/core/identifiers.ts'

test('a Level database works in a browser', async () => {
  const cluster = await simulateCluster({ peers: 1 })
  const entries = await cluster.ask(cluster.peers[0] as PeerId, async peer => {
    const fruit = new DynameshLevel(peer, 'stock').sublevel<string, number>('fruit', {
      valueEncoding: 'json'
    })
    await fruit.put('apples', 3)
    return fruit.iterator().all()
  })
  expect(entries).toEqual([['apples', 3]])
})
