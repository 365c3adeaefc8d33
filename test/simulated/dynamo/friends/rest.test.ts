/** Anti-entropy rests among full replicas. It must notice each change, whatever its partition. */
import { expect, test } from 'vitest'
import { antiEntropyMs } from '../../../../src/dynamo/protocol/anti-entropy/anti-entropy.ts'
import { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { Friend } from './friend.ts'

const { round, quietRound, again } = antiEntropyMs

test('a member passes edits on between two who cannot reach each other', async () => {
  const cluster = new Cluster({ peers: 0, replicas: 'all', trace: false })
  const ada = await new Friend(cluster).open()
  await new Friend(cluster).open()
  const cy = await new Friend(cluster).open()
  cluster.network.introduce(cluster.peers)
  await cluster.run(quietRound)
  cluster.network.block(ada.id, cy.id)
  cluster.network.block(cy.id, ada.id)
  for (const id of ['map', 'tent', 'stove', 'rope']) {
    await cluster.run(quietRound + round)
    await ada.edit('add', id)
    await cluster.run(2.5 * round + again)
    expect(cy.shownIds).toContain(id)
  }
})

test('a full replica keeps running if a round comes before it has loaded its index', async () => {
  const cluster = new Cluster({ peers: 0, replicas: 'all', partitions: 8, trace: false })
  const ada = await new Friend(cluster).open()
  for (let key = 0; key < 80; key++) await ada.ask(peer => peer.put(`key-${key}`, null, 'milk'))
  await cluster.run(quietRound)
  await cluster.stop(ada.id)
  await ada.open()
  const { storage } = cluster.peer(ada.id)
  storage.slowness = 100_000
  await cluster.run(round)
  storage.slowness = 1
  expect(await ada.ask(async peer => peer.status().state)).toBe('up')
})

test('after a change, a large group is compared in about one round', async () => {
  const cluster = new Cluster({ peers: 0, replicas: 'all', trace: false })
  const ada = await new Friend(cluster).open()
  for (let others = 0; others < 9; others++) await new Friend(cluster).open()
  cluster.network.introduce(cluster.peers)
  await cluster.run(quietRound + 3 * round)
  const compared = new Set<string>()
  cluster.withholds = ({ to, message }, from) => {
    if (from === ada.id && message.type === 'compare') compared.add(to)
    return false
  }
  await ada.edit('add', 'map')
  await cluster.runUntil(() => compared.size > 0)
  await cluster.run(1.5 * round)
  expect(compared.size).toBe(9)
})
