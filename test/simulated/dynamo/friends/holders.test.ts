import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import type { Peer } from '../../../../src/entry/public.ts'
import { Cluster, type ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import { Friend, listOf } from './friend.ts'

const minuteMs = 60_000
const alwaysOn = { isEntrance: false }

async function meet(cluster: Cluster, ...friends: Friend[]) {
  for (const friend of friends) await friend.open()
  cluster.network.introduce(cluster.peers)
  await cluster.run(3000)
}

/** Ada and Ben are online, and have a list with a tent. */
async function pair(options: ClusterOptions = {}) {
  const cluster = new Cluster({ peers: 0, replicas: 'all', trace: false, ...options })
  const [ada, ben] = [new Friend(cluster), new Friend(cluster)]
  await meet(cluster, ada, ben)
  await ada.edit('add', 'tent')
  await cluster.run(1000)
  return { cluster, ada, ben }
}

/** An always-on copy has got the tent too, and is away now. */
async function pairWithAbsentCopy() {
  const { cluster, ada, ben } = await pair()
  const copy = new Friend(cluster, alwaysOn)
  await meet(cluster, copy)
  copy.close()
  await cluster.run(minuteMs)
  return { cluster, ada, ben, copy }
}

function beginSent(friend: Friend, ...options: Parameters<Peer['sent']>) {
  return friend.ask(async peer => {
    let isSent = false
    void peer.sent(...options).then(() => (isSent = true))
    return () => isSent
  })
}

const syncOf = (friend: Friend) => friend.ask(async peer => peer.sync().snapshot())

test('sent() waits for the always-on copy, also for a write of an earlier visit', async () => {
  const { cluster, ada, copy } = await pairWithAbsentCopy()
  await ada.ask(peer => peer.sent())
  await ada.edit('add', 'map')
  await cluster.run(minuteMs)
  ada.close()
  await meet(cluster, ada)
  const isSent = await beginSent(ada)
  expect(await cluster.runUntil(isSent)).toBe(false)
  await copy.open()
  for (let typed = 0; typed < 1000 && !isSent(); typed++) await ada.edit('vote', 'beach')
  expect(isSent()).toBe(true)
  expect(await copy.ask(peer => listOf(peer).keys())).toEqual(['map', 'tent'])
})

test('sent() does not wait for the key that it is told to leave out', async () => {
  const { cluster, ada } = await pairWithAbsentCopy()
  await ada.ask(peer => peer.put('draft', null, 'north'))
  expect(await cluster.runUntil(await beginSent(ada, { except: 'draft' }))).toBe(true)
  await ada.edit('add', 'map')
  expect(await cluster.runUntil(await beginSent(ada, { except: 'draft' }))).toBe(false)
})

test('sent() waits for nobody in a group without a copy, or once its copy is evicted', async () => {
  const { cluster, ada, ben, copy } = await pairWithAbsentCopy()
  await ada.edit('add', 'map')
  const isSent = await beginSent(ada)
  cluster.peer(ben.id).evict(copy.id)
  expect(await cluster.runUntil(isSent)).toBe(true)
  ben.close()
  await ada.edit('add', 'rope')
  expect(await cluster.runUntil(await beginSent(ada))).toBe(true)
})

test('no result is durable while the always-on copy is away', async () => {
  const { cluster, ada, copy } = await pairWithAbsentCopy()
  const write = (id: string) =>
    ada.ask(async peer => {
      const put = () => peer.put(id, null, 'north', { requestId: id.repeat(32) })
      const keep = () => listOf(peer).update(id, () => 'same')
      const results = [
        await put(),
        await put(),
        await keep(),
        ...(await Promise.all([keep(), keep()]))
      ]
      return results.map(({ durable }) => durable)
    })
  expect(await write('a')).not.toContain(true)
  await meet(cluster, copy)
  expect((await write('b')).slice(0, 3)).not.toContain(false)
})

test('a write is no longer on a server once the copy that had it is replaced', async () => {
  const { cluster, ada, ben } = await pair()
  const [first, second] = [new Friend(cluster, alwaysOn), new Friend(cluster, alwaysOn)]
  await meet(cluster, first, second)
  second.close()
  await ada.edit('add', 'map')
  await ada.ask(peer => peer.sent())
  first.close()
  cluster.peer(ben.id).evict(first.id)
  await cluster.run(minuteMs)
  expect(await syncOf(ada)).toBe('waiting for the network')
  await meet(cluster, second)
  expect(await syncOf(ada)).toBe('on the server')
})

test('an unshared write that is lost with the storage is not called safe', async () => {
  const { cluster, ada, ben } = await pairWithAbsentCopy()
  ben.close()
  await ada.edit('add', 'map')
  await cluster.run(minuteMs)
  const { storage } = cluster.peer(ada.id)
  storage.unplug(false)
  await ada.ask(peer => peer.get('plan').catch(() => undefined))
  storage.plugIn()
  await cluster.run(minuteMs)
  expect(await syncOf(ada)).toBe('refused')
})

test('an old backup gives its unshared writes, and brings nothing deleted back', async () => {
  const { cluster, ada, ben } = await pair({ tombstoneGraceMs: minuteMs, evictAfterMs: minuteMs })
  cluster.network.isolate(ada.id)
  await cluster.run(10_000)
  await ada.edit('add', 'map')
  await cluster.run(10_000)
  const backup = await ada.ask(peer => Readable.from(peer.export()).toArray())
  ada.close()
  await meet(cluster, new Friend(cluster))
  await ben.edit('delete', 'tent')
  expect(await cluster.runUntil(() => cluster.keys(ben.id).length === 0, 30 * minuteMs)).toBe(true)
  await ben.ask(peer => peer.import(backup, { stale: 'skip' }))
  await cluster.run(minuteMs)
  expect(ben.shownIds).toEqual(['map'])
})

test.each(['is refused', 'crashes'])(
  'a forget() that %s after the leave has dropped nothing',
  async how => {
    const { cluster, ada, ben } = await pair()
    for (let day = 0; day < 30; day++)
      await ada.ask(peer => peer.put([`day-${day}`, 'lunch'], null, 'soup'))
    const host = cluster.peer(ada.id)
    host.storage.answerDelayMs = 100
    const { outcome } = await ada.ask(async peer => ({
      outcome: peer.forget({ timeoutMs: 2500 }).catch((error: unknown) => error)
    }))
    expect(await cluster.runUntil(() => host.ringPeer?.status === 'left')).toBe(true)
    await cluster.run(1000)
    ben.close()
    if (how === 'crashes') {
      ada.close()
      await ada.open()
    }
    await cluster.run(minuteMs)
    if (how === 'is refused') expect(await outcome).toMatchObject({ code: 'ERR_UNSENT_WRITES' })
    expect([cluster.keys(ada.id).length, ada.shownIds]).toEqual([31, ['tent']])
    host.storage.answerDelayMs = 2
    await meet(cluster, ben)
    expect(await ada.ask(peer => peer.forget())).toEqual({ givenUp: 0 })
  }
)
