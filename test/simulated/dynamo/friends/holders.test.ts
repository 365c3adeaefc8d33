import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import type { Peer } from '../../../../src/entry/public.ts'
import { Cluster, type ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import type { PartWork } from '../../../../src/store/api/parts.ts'
import { cell } from '../../../../src/store/support/live.ts'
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

test('sent() waits for a member in a group without a copy, or once its copy is evicted', async () => {
  const { cluster, ada, ben, copy } = await pairWithAbsentCopy()
  await ada.edit('add', 'map')
  const isSent = await beginSent(ada)
  cluster.peer(ben.id).evict(copy.id)
  expect(await cluster.runUntil(isSent)).toBe(true)
  ben.close()
  await ada.edit('add', 'rope')
  const isRopeSent = await beginSent(ada)
  expect(await cluster.runUntil(isRopeSent, 50_000)).toBe(false)
  await meet(cluster, ben)
  expect(isRopeSent()).toBe(true)
})

test('sent() outlasts its minute while a member on a slow line takes the writes', async () => {
  const { cluster, ada, ben } = await pair()
  ben.close()
  await ada.ask(async peer => {
    for (let page = 0; page < 60; page++) await peer.put(`page ${page}`, null, 'x'.repeat(50_000))
  })
  await cluster.run(minuteMs)
  cluster.network.lines.set(ada.id, { bytesPerMs: 20, distanceMs: 50 })
  const isSent = await beginSent(ada)
  await meet(cluster, ben)
  expect(await cluster.runUntil(isSent, 90_000)).toBe(false)
  expect(await cluster.runUntil(isSent, 10 * minuteMs)).toBe(true)
})

test('a retry is durable only once the always-on copy has its write', async () => {
  const { cluster, ada, copy } = await pairWithAbsentCopy()
  // The outbox coalesces these, and then answers the retry of an earlier one by itself.
  const type = () =>
    ada.ask(async peer => {
      const results = ['a', 'b', 'c', 'd'].map(letter =>
        listOf(peer).update('note', (text = '') => text + letter, { requestId: letter.repeat(32) })
      )
      return (await Promise.all(results)).map(({ durable }) => durable)
    })
  expect([...(await type()), ...(await type())]).not.toContain(true)
  await meet(cluster, copy)
  expect(await type()).toContain(true)
})

test('a write is no longer on a server once the copy that had it is replaced', async () => {
  const { cluster, ada, ben } = await pair()
  const [first, second] = [new Friend(cluster, alwaysOn), new Friend(cluster, alwaysOn)]
  await meet(cluster, first, second)
  second.close()
  await cluster.run(minuteMs)
  await ada.edit('add', 'map')
  await ada.ask(peer => peer.sent())
  first.close()
  await cluster.run(minuteMs)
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
    const idle = { state: 'saved here', unsent: 0, refused: 0, problems: [] } as const
    const work = cell<PartWork>(idle)
    const { outcome } = await ada.ask(async peer => {
      peer.addPart({ kind: 'photo', work })
      // She takes a photo in the last moment before the decision.
      peer.addEventListener('member:left', () => work.set({ ...idle, unsent: 1 }), { once: true })
      return { outcome: peer.forget().catch((error: unknown) => error) }
    })
    while (work.snapshot().unsent === 0) await cluster.run(1)
    ben.close()
    if (how === 'crashes') {
      ada.close()
      await ada.open()
    }
    await cluster.run(minuteMs)
    if (how === 'is refused') expect(await outcome).toMatchObject({ code: 'ERR_UNSENT_WRITES' })
    expect([cluster.keys(ada.id).length, ada.shownIds]).toEqual([1, ['tent']])
    work.set(idle)
    await meet(cluster, ben)
    expect(await ada.ask(peer => peer.forget())).toEqual({ givenUp: 0 })
  }
)
