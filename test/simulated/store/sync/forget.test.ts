import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { BatchOptions } from '../../../../src/store/api/batch.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { text } from '../../../../src/store/crdt/data-types.ts'
import { ada, ben, clusterOf, cutOff, cyd as tab } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

const rowsLeft = (cluster: Cluster, peer = tab): number =>
  cluster.peer(peer).storage.rows(new Uint8Array(0)).length

describe.each([
  ['a settling device', 600_000],
  ['a device that is an owner', 0]
])('forget() of %s', (_, settleMs) => {
  async function used(): Promise<Cluster> {
    const cluster = await clusterOf(2, { trace: false })
    cluster.add({ durable: false, settleMs })
    await cluster.run(5000)
    await cluster.ask(tab, peer => peer.put('sent', null, 'milk'))
    await cutOff(cluster, tab)
    return cluster
  }

  test('refuses while a write cannot be delivered, and later delivers it, leaves and deletes everything', async () => {
    const cluster = await used()
    await cluster.ask(tab, peer => peer.put('unsent', null, 'eggs'))
    await expect(cluster.ask(tab, peer => peer.forget())).rejects.toMatchObject({
      code: 'ERR_UNSENT_WRITES',
      details: { keys: 1 }
    })
    await cluster.ask(tab, peer => peer.put('more', null, 'tea'))
    cluster.time.after(1000, () => cluster.heal())
    expect(await cluster.ask(tab, peer => peer.forget({ timeoutMs: 60_000 }))).toEqual({
      givenUp: 0
    })
    expect([rowsLeft(cluster), cluster.keys(ada)]).toEqual([0, ['more', 'sent', 'unsent']])
    expect(cluster.peer(ada).ringPeer?.view.present).toEqual([ada, ben])
  })

  test('works offline when nothing is unsent, and ends the peer', async () => {
    const cluster = await used()
    expect(await cluster.ask(tab, peer => Promise.all([peer.forget(), peer.forget()]))).toEqual([
      { givenUp: 0 },
      { givenUp: 0 }
    ])
    await expect(cluster.ask(tab, peer => peer.get('sent'))).rejects.toMatchObject({
      code: 'ERR_CLOSED'
    })
    await cluster.run(60_000)
    expect(rowsLeft(cluster)).toBe(0)
  })

  test('gives up unsent writes only with force, also one that races with it', async () => {
    const cluster = await used()
    const raced = await cluster.ask(tab, peer =>
      Promise.allSettled([peer.update('sent', () => 'eggs'), peer.forget()])
    )
    expect(raced).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'ERR_UNSENT_WRITES' } }
    ])
    expect(await cluster.ask(tab, peer => peer.forget({ force: true }))).toEqual({ givenUp: 1 })
    expect(rowsLeft(cluster)).toBe(0)
  })

  test('is not blocked by one server that is down', async () => {
    const cluster = await used()
    await cluster.ask(tab, peer => peer.put('unsent', null, 'eggs'))
    cluster.crash(ben)
    cluster.heal()
    expect(await cluster.ask(tab, peer => peer.forget({ timeoutMs: 30_000 }))).toEqual({
      givenUp: 0
    })
    expect(cluster.copyValues(ada, 'unsent')).toEqual(['eggs'])
  })
})

test('the only owner does not forget the only copies, and is a member again afterwards', async () => {
  const cluster = await clusterOf(2, {
    profile: index => (index === 0 ? { weight: 0 } : { durable: false })
  })
  await cluster.put(ben, 'cart', 'milk')
  await expect(cluster.ask(ben, peer => peer.forget())).rejects.toMatchObject({
    code: 'ERR_UNSENT_WRITES'
  })
  expect(await cluster.settle()).toBe(true)
  expect((await cluster.get(ada, 'cart')).values).toEqual(['milk'])
})

describe('forget() while a call of many writes is under way', () => {
  const ids = Array.from({ length: 1500 }, (_, index) => String(index))
  const notesOf = (peer: Peer) => peer.collection('u', { of: text() })
  const importAll = (peer: Peer, options?: BatchOptions) =>
    peer.batch(batch => ids.forEach(id => batch.put(notesOf(peer), id, 'note')), options)

  /** Reading the keys alone takes this device longer than its `timeoutMs`. */
  async function slowDevice() {
    const cluster = await guardedCluster(1, { network: { delayMinMs: 400, delayMaxMs: 400 } })
    const device = await cluster.client(own('u'))
    return { cluster, device }
  }

  test.each([{}, { until: 'saved here' } as const])('delivers a batch with %o', async options => {
    const { cluster, device } = await slowDevice()
    const both = await cluster.ask(device, peer =>
      Promise.allSettled([importAll(peer, options), peer.forget()])
    )
    expect(both).toMatchObject([{ status: 'fulfilled' }, { value: { givenUp: 0 } }])
    expect([rowsLeft(cluster, device), cluster.keys(ada).length]).toEqual([0, ids.length])
  })

  test('counts a batch for which the time was too short, and lets it go on', async () => {
    const { cluster, device } = await slowDevice()
    const both = await cluster.ask(device, peer =>
      Promise.allSettled([importAll(peer), peer.forget({ timeoutMs: 10 })])
    )
    expect(both).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'ERR_UNSENT_WRITES', details: { writes: ids.length } } }
    ])
  })

  test('gives up on a device that is cut off, although its app keeps beginning batches', async () => {
    const { cluster, device } = await slowDevice()
    await cutOff(cluster, device)
    let batches = 0
    const outcome = await cluster.ask(device, peer => {
      const autosave = (): void => {
        void peer.batch(batch => batch.put(notesOf(peer), String(batches++), 'note'))
        if (batches < 100) cluster.time.after(2000, autosave)
      }
      autosave()
      return peer.forget().catch((error: unknown) => error)
    })
    expect(outcome).toMatchObject({ code: 'ERR_UNSENT_WRITES' })
    expect(batches).toBeLessThan(100)
  })

  test('waits for a clear, and for the batch behind it', async () => {
    const { cluster, device } = await slowDevice()
    await cluster.ask(device, importAll)
    const all = await cluster.ask(device, peer =>
      Promise.allSettled([notesOf(peer).clear(), importAll(peer), peer.forget()])
    )
    expect(all).toMatchObject([
      { value: { deleted: ids.length } },
      { status: 'fulfilled' },
      { value: { givenUp: 0 } }
    ])
  })
})

describe('forget() after a server has lost acknowledged writes', () => {
  /** The device writes and is closed, and the only server goes back to the time before that. */
  async function lose(cluster: Cluster, device: PeerId): Promise<void> {
    const { storage } = cluster.peer(ada)
    await cluster.ask(ada, peer => peer.put('u:gone', null, 'old'))
    await cluster.run(5000)
    const snapshot = storage.snapshot()
    await cluster.ask(device, peer =>
      Promise.all([peer.put('u:new', null, 'milk'), peer.delete('u:gone', null, { force: true })])
    )
    await cluster.run(5000)
    await cluster.stop(device)
    cluster.crash(ada)
    storage.restore(snapshot)
    await cluster.restart(ada)
    await cluster.restart(device)
  }

  const atServer = (cluster: Cluster): Promise<unknown> =>
    cluster.ask(ada, peer =>
      Promise.all(['u:new', 'u:gone'].map(async key => (await peer.get(key)).texts))
    )

  test('a client that has read nothing gives them back first', async () => {
    const cluster = await guardedCluster(1)
    const client = await cluster.client(own('u'))
    await lose(cluster, client)
    expect(await cluster.ask(client, peer => peer.forget())).toEqual({ givenUp: 0 })
    expect(await atServer(cluster)).toEqual([['milk'], []])
  })

  test('also if it is still dialling', async () => {
    const cluster = await guardedCluster(1)
    const client = await cluster.client(own('u'))
    await lose(cluster, client)
    cluster.partition([client], [ada])
    await cluster.restart(client)
    cluster.time.after(1500, () => cluster.heal())
    expect(await cluster.ask(client, peer => peer.forget())).toEqual({ givenUp: 0 })
    expect(await atServer(cluster)).toEqual([['milk'], []])
  })

  test.each([600_000, 0])('so does a member with settleMs %d', async settleMs => {
    const cluster = await clusterOf(1, { trace: false })
    const device = cluster.add({ durable: false, settleMs })
    await cluster.run(5000)
    await lose(cluster, device)
    expect(await cluster.ask(device, peer => peer.forget())).toEqual({ givenUp: 0 })
    expect(await atServer(cluster)).toEqual([['milk'], []])
  })

  test('those that the server no longer takes are in the way', async () => {
    const cluster = await guardedCluster(1)
    let write = true
    const client = await cluster.client(() => ({ grants: [{ prefix: 'u', read: true, write }] }))
    await lose(cluster, client)
    write = false
    await cluster.ask(client, peer => peer.renewTicket())
    await expect(cluster.ask(client, peer => peer.forget())).rejects.toMatchObject({
      details: { keys: 2, refused: 2 }
    })
  })
})

test('acknowledged writes do not hold up a sign-out on a link that has gone silent', async () => {
  const cluster = await guardedCluster(1)
  const client = await cluster.client(own('u'))
  await cluster.ask(client, peer => peer.put('u:note', null, 'milk'))
  cluster.withholds = ({ to }) => to === client
  expect(await cluster.ask(client, peer => peer.forget())).toEqual({ givenUp: 0 })
})

test('an acknowledged write is not in the way when its grant has gone', async () => {
  const cluster = await guardedCluster(1)
  let prefix = 'u'
  const client = await cluster.client(() => own(prefix))
  await cluster.ask(client, peer => peer.put('u:note', null, 'milk'))
  prefix = 'other'
  await cluster.ask(client, peer => peer.renewTicket())
  expect(await cluster.ask(client, peer => peer.forget())).toEqual({ givenUp: 0 })
})
