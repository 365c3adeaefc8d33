/**
 * An edit that waits for the owners must not keep a later write of its key off the disk, and
 * neither may it be hurried without need.
 */
import { describe, expect, test, vi } from 'vitest'
import { counter, type Peer } from '../../../../src/entry/public.ts'
import { ada } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

const counts = (peer: Peer) => peer.collection('u', { of: counter() })
const add = (peer: Peer, id: string, by: number) => counts(peer).update(id, (n = 0) => n + by)

/** The device has read the count `n` as 1, and the server has 10 by now. */
async function staleDevice() {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('u'))
  await cluster.ask(device, peer => counts(peer).put('n', 1))
  await cluster.ask(ada, peer => add(peer, 'n', 9))
  /**
   * The page crashes soon after these calls. Returns the count at the server once the next page has
   * delivered its outbox.
   */
  const crashAfter = async (
    calls: (peer: Peer) => readonly Promise<unknown>[]
  ): Promise<number | undefined> => {
    await cluster.ask(device, async peer => void Promise.allSettled(calls(peer)))
    await cluster.run(100)
    cluster.crash(device, 'lost')
    cluster.withholds = () => false
    cluster.heal()
    await cluster.restart(device)
    await cluster.run(20_000)
    return (await cluster.ask(ada, peer => counts(peer).get('n'))).value
  }
  return { cluster, device, crashAfter }
}

describe.each(['does not answer', 'is still being dialled'])('while the server %s', why => {
  const begin = async (): ReturnType<typeof staleDevice> => {
    const scene = await staleDevice()
    const { cluster, device } = scene
    if (why === 'does not answer') cluster.withholds = ({ message }) => message.type === 'fetched'
    else {
      cluster.partition([device], [ada])
      await cluster.restart(device)
    }
    return scene
  }

  // What a crash leaves is an offline write, which counts beside the 9 that the device has not
  // seen.
  test.each<[string, (peer: Peer) => readonly Promise<unknown>[]]>([
    ['an update', peer => [add(peer, 'n', 1), counts(peer).put('n', 100)]],
    ['other puts', peer => [50, 70, 100].map(count => counts(peer).put('n', count))]
  ])('a put behind %s is on the disk at once', async (_what, calls) => {
    const { crashAfter } = await begin()
    expect(await crashAfter(calls)).toBe(109)
  })

  test('a list that is opened after a put shows it while the put still waits', async () => {
    const { cluster, device } = await begin()
    const list = counts(await cluster.ask(device, async each => each))
    const put = list.put('n', 100)
    await cluster.run(50)
    const live = list.live()
    const close = live.subscribe(() => undefined)
    await cluster.run(50)
    expect(live.snapshot().entries).toMatchObject([{ id: 'n', value: 100 }])
    cluster.withholds = () => false
    cluster.heal()
    await cluster.ask(device, () => put)
    await cluster.run(20_000)
    expect(live.snapshot()).toMatchObject({ from: 'owners', entries: [{ id: 'n', value: 100 }] })
    close()
  })

  test('a peer that is stopped stores the edits that wait', async () => {
    const { cluster, device } = await begin()
    const peer = await cluster.ask(device, async each => each)
    const added = add(peer, 'n', 1)
    await cluster.stop(device)
    await added
    cluster.withholds = () => false
    cluster.heal()
    await cluster.restart(device)
    await cluster.run(20_000)
    expect((await cluster.ask(ada, each => counts(each).get('n'))).value).toBe(11)
  })

  test('a put that has hurried an update still replaces what the server has', async () => {
    const { cluster, device } = await begin()
    cluster.time.after(300, () => {
      cluster.withholds = () => false
      cluster.heal()
    })
    await cluster.ask(device, peer => Promise.all([add(peer, 'n', 1), counts(peer).put('n', 100)]))
    await cluster.run(20_000)
    expect((await cluster.ask(ada, peer => counts(peer).get('n'))).values).toEqual([100])
  })
})

test('an update that is made to the screen is on the disk at once, although the delete before it waits for the server', async () => {
  const { cluster, device, crashAfter } = await staleDevice()
  const peer = await cluster.ask(device, async each => each)
  counts(peer)
    .liveEntry('n')
    .subscribe(() => undefined)
  await cluster.run(1000)
  await cluster.ask(device, () => add(peer, 'n', 1))
  await cluster.ask(ada, each => counts(each).delete('n'))
  await cluster.run(1000)
  await cluster.stop(ada)
  await cluster.run(400)
  // The update follows another within seconds, so it is made at once. A delete of nothing is not.
  const calls = [peer.delete(['u', 'n'], null, { force: true }), add(peer, 'n', 5)]
  cluster.time.after(200, () => cluster.start(ada))
  expect(await crashAfter(() => calls)).toBe(5)
})

test('updates do not hurry each other, and a put does not make the update of an unknown entry fail', async () => {
  const { cluster, device } = await staleDevice()
  await cluster.ask(ada, peer => counts(peer).put('unknown', 3))
  cluster.network.quality = { ...cluster.network.quality, delayMinMs: 150, delayMaxMs: 150 }
  const seen: (number | undefined)[] = []
  const look = (peer: Peer, id: string) => counts(peer).update(id, (n = 0) => (seen.push(n), n + 1))
  await cluster.ask(device, peer => Promise.all([look(peer, 'n'), look(peer, 'n')]))
  await cluster.ask(device, peer =>
    Promise.all([look(peer, 'unknown'), counts(peer).put('unknown', 0)])
  )
  expect(seen).toEqual([10, 11, 3])
})

test('a put waits no longer for its own read once the screen of its entry is current, so the update behind it is made', async () => {
  const { cluster, device } = await staleDevice()
  const peer = await cluster.ask(device, async each => each)
  cluster.withholds = ({ message }) => message.type === 'fetched'
  const put = counts(peer).put('n', 100)
  await cluster.run(100)
  cluster.withholds = () => false
  const entry = counts(peer).liveEntry('n')
  entry.subscribe(() => undefined)
  await cluster.runUntil(() => entry.snapshot().from === 'owners')
  const added = add(peer, 'n', 1)
  await cluster.run(10)
  expect(entry.snapshot().value).toBe(101)
  await cluster.ask(device, () => Promise.all([put, added]))
  expect((await cluster.ask(ada, each => counts(each).get('n'))).values).toEqual([101])
})

test('a put whose grant ends while it waits for the owners fails without waiting on', async () => {
  const cluster = await guardedCluster(1)
  let write = true
  const device = await cluster.client(() => ({ grants: [{ prefix: 'u', read: true, write }] }))
  const peer = await cluster.ask(device, async each => each)
  cluster.withholds = ({ message }) => message.type === 'fetched'
  const failed = vi.fn()
  counts(peer).put('n', 1).catch(failed)
  write = false
  void peer.renewTicket()
  await cluster.run(100)
  expect(failed.mock.calls).toMatchObject([[{ code: 'ERR_FORBIDDEN', outcome: 'none' }]])
})

test('a write that a full server turns away while the peer stops is kept for the next start', async () => {
  const { cluster, device } = await staleDevice()
  const peer = await cluster.ask(device, async each => each)
  cluster.peer(ada).storage.isFull = true
  const added = add(peer, 'n', 1)
  await cluster.stop(device)
  expect(await added).toMatchObject({ durable: false })
  cluster.peer(ada).storage.isFull = false
  cluster.start(device)
  await cluster.run(20_000)
  expect((await cluster.ask(ada, each => counts(each).get('n'))).value).toBe(11)
})

test('a window that is current does not make an entry beyond its limit fit for an edit', async () => {
  const { cluster, device } = await staleDevice()
  await cluster.ask(ada, peer =>
    Promise.all(Array.from({ length: 20 }, (_, index) => counts(peer).put(`a${index}`, 0)))
  )
  const peer = await cluster.ask(device, async each => each)
  counts(peer)
    .live({ limit: 2 })
    .subscribe(() => undefined)
  await cluster.run(1000)
  cluster.network.quality = { ...cluster.network.quality, delayMinMs: 150, delayMaxMs: 150 }
  const first = add(peer, 'n', 1)
  await cluster.run(350)
  let isMadeInCall = false
  const second = counts(peer).update('n', (n = 0) => ((isMadeInCall = true), n + 1))
  expect(isMadeInCall).toBe(false)
  await cluster.ask(device, () => Promise.all([first, second]))
  expect((await cluster.ask(ada, each => counts(each).get('n'))).values).toEqual([12])
})
