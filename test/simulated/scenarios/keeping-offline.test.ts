/** What a device has when it goes offline: its offline lists, its cache, and its downloads. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../src/core/identifiers.ts'
import { text, type OfflineState, type Peer } from '../../../src/entry/nodejs.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { ada, clusterOf, cutOff } from '../../setup/cast.ts'

const listOf = (peer: Peer, name: string) => peer.collection(name, { of: text() })
const large = 'x'.repeat(20_000)

async function fill(cluster: Cluster, by: PeerId, name: string, count: number, value: string) {
  for (let number = 0; number < count; number++)
    await cluster.ask(by, peer => listOf(peer, name).put(`${100 + number}`, value))
}

async function withDevice(keptBytesMax: number, servers = 1) {
  const cluster = await clusterOf(servers)
  const device = cluster.add({ durable: false, weight: 0, keptBytesMax })
  await cluster.settle()
  await cluster.run(2000)
  return { cluster, device }
}

async function stateOf(cluster: Cluster, device: PeerId): Promise<OfflineState> {
  const state = await cluster.ask(device, async peer => peer.offline())
  const stop = state.subscribe(() => undefined)
  await cluster.run(3000)
  stop()
  return state.snapshot()
}

async function countOffline(cluster: Cluster, device: PeerId, name: string): Promise<number> {
  await cutOff(cluster, device)
  await cluster.restart(device)
  const { entries, isWhole } = await cluster.ask(device, peer => listOf(peer, name).entries())
  expect(isWhole).toBe(true)
  return entries.length
}

test('an offline list is fetched ahead, stays current after a restart, and outlasts other reads', async () => {
  const { cluster, device } = await withDevice(100_000)
  await fill(cluster, ada, 'jobs', 5, 'boiler')
  await fill(cluster, ada, 'photos', 10, large)
  await cluster.ask(device, peer => peer.keepOffline(listOf(peer, 'jobs')))
  expect(await stateOf(cluster, device)).toMatchObject({ isReady: true, lists: [{ entries: 5 }] })
  await cluster.restart(device)
  await fill(cluster, ada, 'jobs', 7, 'pump')
  await cluster.run(10_000)
  await cluster.ask(device, peer => listOf(peer, 'photos').entries())
  expect(await countOffline(cluster, device, 'jobs')).toBe(7)
  expect(await stateOf(cluster, device)).toMatchObject({
    isReady: true,
    lists: [{ list: 'jobs', isCurrent: false }]
  })
  await cluster.ask(device, peer => peer.stopKeepingOffline('jobs'))
  await cluster.restart(device)
  expect(await stateOf(cluster, device)).toMatchObject({ isKnown: true, lists: [] })
})

test.each([
  ['its entries together', 100_000],
  ['one of its entries', 10_000]
])('a list is reported if %s cannot fit, and the others stay', async (_what, keptBytesMax) => {
  const { cluster, device } = await withDevice(keptBytesMax)
  await fill(cluster, ada, 'jobs', 5, 'boiler')
  await fill(cluster, ada, 'photos', 10, large)
  await cluster.ask(device, peer => peer.keepOffline(['jobs', 'photos']))
  expect(await stateOf(cluster, device)).toMatchObject({
    isReady: false,
    error: { code: 'ERR_QUOTA', message: expect.stringContaining('"photos"') as string },
    lists: [{ isReady: true }, { isReady: false }]
  })
  expect(await countOffline(cluster, device, 'jobs')).toBe(5)
})

test('writes that nobody reads go first, a watched list goes last, and a dropped list is told', async () => {
  const { cluster, device } = await withDevice(100_000)
  for (const name of ['jobs', 'news']) await fill(cluster, ada, name, 5, 'text')
  const dropped: unknown[] = []
  await cluster.ask(device, async peer => {
    peer.addEventListener('list:dropped', ({ detail }) => void dropped.push(detail.list))
    listOf(peer, 'jobs')
      .live()
      .subscribe(() => undefined)
    await listOf(peer, 'news').entries()
  })
  await cluster.run(2000)
  await fill(cluster, device, 'photos', 10, large)
  expect(dropped).toEqual([])
  await cluster.ask(device, peer => listOf(peer, 'photos').entries())
  expect(dropped).toEqual(['news'])
  expect(await countOffline(cluster, device, 'jobs')).toBe(5)
})

test('a first download is shown as it comes, and goes on after a restart at another owner', async () => {
  const { cluster, device } = await withDevice(10_000_000, 3)
  await fill(cluster, ada, 'parts', 60, large)
  const show = async () => {
    const list = await cluster.ask(device, async peer => listOf(peer, 'parts').live())
    list.subscribe(() => undefined)
    return list
  }
  const [senders, pages] = [new Set<PeerId>(), { count: 0 }]
  cluster.observer = {
    sent: (from, to, message) => {
      if (to !== device || message.type !== 'list-page' || message.last === undefined) return
      senders.add(from)
      pages.count++
    }
  }
  cluster.network.lines.set(device, { bytesPerMs: 10_000, distanceMs: 200 })
  const first = await show()
  await cluster.runUntil(() => first.snapshot().entries.length >= 39, 60_000)
  expect(first.snapshot()).toMatchObject({ isKnown: true, isWhole: false })
  await cluster.stop(device)
  for (const owner of senders) cluster.crash(owner)
  pages.count = 0
  cluster.start(device)
  const second = await show()
  await cluster.run(60_000)
  expect([second.snapshot().entries.length, second.snapshot().isWhole]).toEqual([60, true])
  expect(pages.count).toBeLessThanOrEqual(1)
})

test('a reader of changes that stops after each page of a reset gets each entry once', async () => {
  const cluster = await clusterOf(1)
  await fill(cluster, ada, 'parts', 40, large)
  const ids: string[] = []
  const saved: { cursor?: string; isCurrent: boolean; resets: number } = {
    isCurrent: false,
    resets: 0
  }
  for (let tries = 0; tries < 10 && !saved.isCurrent; tries++)
    await cluster.ask(ada, async peer => {
      for await (const page of listOf(peer, 'parts').changes({ cursor: saved.cursor })) {
        ids.push(...page.changes.map(({ id }) => id))
        saved.cursor = page.cursor
        saved.isCurrent = page.isCurrent
        saved.resets += Number(page.reset)
        break
      }
    })
  expect([ids.length, new Set(ids).size, saved.resets]).toEqual([40, 40, 1])
})
