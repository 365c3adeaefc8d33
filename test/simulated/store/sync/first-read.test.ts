import { expect, test } from 'vitest'
import { ada, ben, clusterOf } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

test('a newcomer answers its first read though no peer has handed off its copies to it', async () => {
  const cluster = await clusterOf(3)
  await cluster.put(ada, 'cart', 'milk')
  cluster.withholds = ({ message }) =>
    message.type === 'transfer-done' || message.type === 'handoff'
  const newcomer = cluster.add()
  const startMs = cluster.time.nowMs
  expect(await cluster.get(newcomer, 'cart')).toMatchObject({
    status: 'ok',
    values: ['milk'],
    from: 'owners'
  })
  expect(cluster.peer(newcomer).ringPeer?.status).toBe('joining')
  expect(cluster.time.nowMs - startMs).toBeLessThan(1000)
})

test('a device that was cut off before it had joined shows its kept copies right after a restart', async () => {
  const cluster = await clusterOf(3)
  await cluster.put(ada, 'cart', 'milk')
  cluster.withholds = ({ message }) => message.type === 'transfer-done'
  const device = cluster.add({ durable: false })
  expect((await cluster.get(device, 'cart')).values).toEqual(['milk'])
  await cluster.run(10_000)
  cluster.network.isolate(device)
  await cluster.restart(device)
  const startMs = cluster.time.nowMs
  expect(await cluster.ask(device, peer => peer.get('cart'))).toMatchObject({
    texts: ['milk'],
    from: 'kept'
  })
  expect(cluster.time.nowMs - startMs).toBeLessThan(500)
})

test('a newcomer does not wait for closed tabs beside a server', async () => {
  const cluster = await clusterOf(4, { profile: index => ({ durable: index === 0 }) })
  await cluster.put(ada, 'cart', 'milk')
  for (const tab of cluster.peers.slice(1)) await cluster.stop(tab)
  await cluster.run(10_000)
  const newcomer = cluster.add({ durable: false })
  const startMs = cluster.time.nowMs
  expect(await cluster.ask(newcomer, peer => peer.get('cart'))).toMatchObject({
    texts: ['milk'],
    from: 'owners'
  })
  expect(cluster.time.nowMs - startMs).toBeLessThan(1000)
})

test('two servers that replace the only one do not wait for closed tabs', async () => {
  const cluster = await clusterOf(3, { profile: index => ({ durable: index === 0 }) })
  await cluster.ask(ada, peer => peer.put(['carts', 'ann'], null, 'milk'))
  for (const tab of cluster.peers.slice(1)) await cluster.stop(tab)
  const successor = cluster.add({ durable: true })
  cluster.add({ durable: true })
  await cluster.run(20_000)
  cluster.peer(ada).leave()
  await cluster.run(20_000)
  expect(cluster.peer(ada).isRunning).toBe(false)
  expect(await cluster.ask(successor, peer => peer.range('carts'))).toMatchObject({
    entries: [{ texts: ['milk'] }],
    from: 'owners'
  })
})

test.each([0, 1])(
  'a newcomer of weight %i that has met nobody does not ask for more owners than it knows',
  async weight => {
    const cluster = await clusterOf(3)
    const newcomer = cluster.add({ weight })
    cluster.network.isolate(newcomer)
    const message = expect.stringMatching(
      /has not met its cluster yet|needs replies of 2 owners \(R\), and this peer knows of only 1/
    )
    const failure = { code: 'ERR_READ_QUORUM', message }
    await expect(
      cluster.ask(newcomer, peer => peer.range('carts', { r: 2 }))
    ).rejects.toMatchObject(failure)
    if (weight === 0)
      await expect(cluster.ask(newcomer, peer => peer.get('cart', { r: 2 }))).rejects.toMatchObject(
        failure
      )
  }
)

test('a server with a new disk tells no client that a key is absent, before it has met the others', async () => {
  const cluster = await guardedCluster(2)
  const client = await cluster.client(() => own('k'))
  await cluster.ask(ada, peer => peer.put(['k', 'ann'], null, 'milk'))
  cluster.crash(ben)
  cluster.crash(ada)
  cluster.peer(ada).storage.unplug(false)
  cluster.peer(ada).storage.plugIn()
  cluster.start(ada)
  await cluster.runUntil(() => cluster.peer(client).ringPeer?.isReachable(ada) === true)
  const reads = await cluster.ask(client, peer =>
    Promise.allSettled([peer.get(['k', 'ann'], { r: 1 }), peer.range('k', { r: 1 })])
  )
  expect(reads).toMatchObject([
    { reason: { code: 'ERR_NOT_KNOWN_YET' } },
    { reason: { code: 'ERR_NOT_KNOWN_YET' } }
  ])
})
