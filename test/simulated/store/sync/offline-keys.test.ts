/** What a device says of itself while writes wait in its outbox. */
import { describe, expect, test } from 'vitest'
import { decodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'
import { guardedCluster } from '../../authority.ts'

async function listed(
  peer: Peer,
  options?: Parameters<Peer['keys']>[0]
): Promise<readonly string[]> {
  const found: string[] = []
  for await (const { text, bytes, deleted } of peer.keys(options))
    found.push(`${text} ${deleted ? 'deleted' : bytes}`)
  return found
}

function eventsOf(peer: Peer): readonly string[] {
  const events: string[] = []
  for (const name of ['key:changed', 'hint:stored', 'hint:delivered'] as const)
    peer.addEventListener(name, ({ detail }) => events.push(`${name} ${decodeUtf8(detail.key)}`))
  return events
}

const owed = async (peer: Peer) => [
  peer.status().keys,
  peer.status().hints.map(({ target, count }) => [target, count])
]

test('a device that owns keys lists its offline writes among them, in order and page by page, also after a reload', async () => {
  const cluster = await clusterOf(1)
  const tab = await addTab(cluster, 1)
  for (const key of ['k:b', 'k:d', 'k:e']) await cluster.put(ada, key, 'old')
  await cutOff(cluster, tab)
  await cluster.ask(tab, async peer => {
    for (const key of ['k:f', 'k:a', 'k:c', 'other']) await peer.put(key, null, 'x')
    for (const value of ['first', 'second']) await peer.update('k:b', () => value)
    await peer.delete('k:d', null, { force: true })
  })
  for (const isReloaded of [false, true]) {
    if (isReloaded) await cluster.restart(tab)
    await cluster.run(1000)
    const all = ['k:a 1', 'k:b 6', 'k:c 1', 'k:d deleted', 'k:e 3', 'k:f 1']
    expect(await cluster.ask(tab, peer => listed(peer, { prefix: 'k:' }))).toEqual(all)
    expect(await cluster.ask(tab, peer => listed(peer, { after: 'k:a', limit: 2 }))).toEqual(
      all.slice(1, 3)
    )
    expect(await cluster.ask(tab, owed)).toEqual([7, [[ada, 6]]])
  }
  cluster.heal()
  await cluster.run(20_000)
  expect(await cluster.ask(tab, owed)).toEqual([7, []])
})

describe("a client's write", () => {
  async function begin() {
    const cluster = await guardedCluster(1)
    const rights = { write: true }
    const client = await cluster.client(() => ({
      grants: [{ prefix: 'own', read: true, ...rights }]
    }))
    return {
      cluster,
      client,
      rights,
      events: await cluster.ask(client, async peer => eventsOf(peer))
    }
  }

  test('is owed to the server from the moment that its call resolves offline, until it is delivered', async () => {
    const { cluster, client, events } = await begin()
    await cluster.ask(client, peer => peer.put('own:online', null, 'x'))
    expect(events).toEqual([])
    await cutOff(cluster, client)
    await cluster.ask(client, peer => peer.put('own:a', null, 'x'))
    expect(events).toEqual(['key:changed own:a', 'hint:stored own:a'])
    await cluster.ask(client, peer => peer.update('own:a', () => 'more'))
    expect([await cluster.ask(client, listed), await cluster.ask(client, owed)]).toEqual([
      ['own:a 4'],
      [1, [[ada, 1]]]
    ])
    cluster.heal()
    await cluster.run(10_000)
    expect(events.slice(2)).toEqual([
      'key:changed own:a',
      'key:changed own:a',
      'hint:delivered own:a'
    ])
    expect([await cluster.ask(client, listed), await cluster.ask(client, owed)]).toEqual([
      [],
      [0, []]
    ])
  })

  test('is not called delivered when the server refuses it', async () => {
    const { cluster, client, rights, events } = await begin()
    await cutOff(cluster, client)
    await cluster.ask(client, peer => peer.put('own:a', null, 'x'))
    rights.write = false
    await cluster.ask(client, peer => peer.renewTicket())
    cluster.heal()
    await cluster.run(10_000)
    expect(events).toEqual(['key:changed own:a', 'hint:stored own:a', 'key:changed own:a'])
    expect([await cluster.ask(client, listed), await cluster.ask(client, owed)]).toEqual([
      [],
      [0, []]
    ])
  })
})
