/** What a device has when it goes offline: its offline lists, its cache, and its downloads. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { text, type OfflineState, type Peer } from '../../../../src/entry/nodejs.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'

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
  const wholeLengths = new Set<number>()
  const show = async () => {
    const list = await cluster.ask(device, async peer => listOf(peer, 'parts').live())
    list.subscribe(({ entries, isWhole }) => isWhole && wholeLengths.add(entries.length))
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
  expect([...wholeLengths]).toEqual([60])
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

test('a long window is shown as it comes, and goes on after each break of its link', async () => {
  const { cluster, device } = await withDevice(10_000_000)
  await fill(cluster, ada, 'parts', 100, large)
  let replies = 0
  cluster.observer = {
    sent: (_from, to, { type }) =>
      void (replies += Number(to === device && type === 'fetched-range'))
  }
  cluster.network.lines.set(device, { bytesPerMs: 10_000, distanceMs: 200 })
  const list = await cluster.ask(device, async peer => listOf(peer, 'parts').live({ limit: 90 }))
  list.subscribe(() => undefined)
  const shown = () => list.snapshot().entries
  for (const count of [30, 60]) {
    await cluster.runUntil(() => shown().length >= count, 60_000)
    expect(list.snapshot().isWhole).toBe(false)
    await cutOff(cluster, device)
    await cluster.ask(ada, peer => listOf(peer, 'parts').delete(`${100 + count / 30}`))
    await cluster.ask(ada, peer => listOf(peer, 'parts').put(`100-${count}`, 'new'))
    cluster.heal()
  }
  await cluster.run(60_000)
  const owned = await cluster.ask(ada, peer => listOf(peer, 'parts').keys({ limit: 90 }))
  expect(shown().map(({ id }) => id)).toEqual(owned)
  expect(list.snapshot()).toMatchObject({ isWhole: true, from: 'owners' })
  // Eight make the window, and each break costs one.
  expect(replies).toBeLessThanOrEqual(10)
})

test('a download goes on after its server has restarted, and gets what has changed behind it', async () => {
  const { cluster, device } = await withDevice(10_000_000)
  await fill(cluster, ada, 'parts', 60, large)
  let firstPages = 0
  cluster.observer = {
    sent: (_from, _to, message) => {
      if (message.type === 'follow-list' && message.task === 'read' && !message.after) firstPages++
    }
  }
  cluster.network.lines.set(device, { bytesPerMs: 10_000, distanceMs: 200 })
  const state = await cluster.ask(device, async peer => {
    await peer.keepOffline('parts')
    return peer.offline()
  })
  state.subscribe(() => undefined)
  await cluster.runUntil(() => (state.snapshot().lists[0]?.entries ?? 0) >= 20, 60_000)
  await cluster.stop(device)
  await cluster.restart(ada)
  for (const id of ['100', '101']) await cluster.ask(ada, peer => listOf(peer, 'parts').delete(id))
  await cluster.ask(ada, peer => listOf(peer, 'parts').put('0', 'new'))
  cluster.start(device)
  await cluster.run(30_000)
  expect([firstPages, await countOffline(cluster, device, 'parts')]).toEqual([1, 59])
})

test('a watched list that never fits is told once', async () => {
  const { cluster, device } = await withDevice(100_000)
  await fill(cluster, ada, 'photos', 30, large)
  const dropped: unknown[] = []
  await cluster.ask(device, async peer => {
    peer.addEventListener('list:dropped', ({ detail }) => void dropped.push(detail.list))
    listOf(peer, 'photos')
      .live()
      .subscribe(() => undefined)
  })
  await cluster.run(5000)
  expect(dropped).toEqual(['photos'])
})

test('a device is ready only for lists that it has, and at once after a reload', async () => {
  const { cluster, device } = await withDevice(100_000)
  await fill(cluster, ada, 'jobs', 3, large)
  expect(await stateOf(cluster, device)).toMatchObject({ isKnown: true, isReady: false })
  await cluster.ask(device, peer => peer.keepOffline('jobs'))
  await cluster.run(3000)
  await cutOff(cluster, device)
  await cluster.stop(device)
  // The browser offers less now.
  const { parts } = cluster.peer(device)
  parts.profile = { ...parts.profile, keptBytesMax: 10_000 }
  cluster.start(device)
  const told = new Set<boolean>()
  await cluster.ask(device, async peer =>
    peer.offline().subscribe(({ isKnown, isReady }) => isKnown && told.add(isReady))
  )
  await cluster.run(3000)
  expect([...told]).toEqual([true])
  expect(await countOffline(cluster, device, 'jobs')).toBe(3)
  cluster.heal()
  await cluster.run(30_000)
  expect(await stateOf(cluster, device)).toMatchObject({ error: { code: 'ERR_QUOTA' } })
})

test('a read that ends while its peer stops evicts no offline list', async () => {
  const { cluster, device } = await withDevice(100_000)
  await fill(cluster, ada, 'jobs', 3, large)
  await fill(cluster, ada, 'photos', 10, large)
  await cluster.ask(device, peer => peer.keepOffline('jobs'))
  await cluster.run(3000)
  cluster.network.lines.set(device, { bytesPerMs: 10_000, distanceMs: 200 })
  const reading = cluster.peer(device).call(peer => listOf(peer, 'photos').entries())
  await cluster.run(50)
  await cluster.stop(device)
  expect(await reading).toMatchObject({ from: 'owners' })
  cluster.partition([device], [ada])
  cluster.start(device)
  expect(await countOffline(cluster, device, 'jobs')).toBe(3)
})

test('a sign-out takes the wish and "ready" with it', async () => {
  const { cluster, device } = await withDevice(100_000)
  await fill(cluster, ada, 'jobs', 3, 'boiler')
  await cluster.ask(device, peer => peer.keepOffline('jobs'))
  const state = await cluster.ask(device, async peer => peer.offline())
  state.subscribe(() => undefined)
  await cluster.runUntil(() => state.snapshot().isReady, 3000)
  await cluster.ask(device, peer => peer.forget())
  expect(state.snapshot().isReady).toBe(false)
  await cluster.restart(device)
  expect(await stateOf(cluster, device)).toMatchObject({ isKnown: true, isReady: false, lists: [] })
})

test('a wish may be repeated and taken back beside a screen, and a read of the same list', async () => {
  const { cluster, device } = await withDevice(100_000)
  await fill(cluster, ada, 'jobs', 2, 'boiler')
  const list = await cluster.ask(device, async peer => {
    const jobs = listOf(peer, 'jobs')
    await Promise.all([peer.keepOffline(jobs), jobs.entries(), peer.keepOffline([jobs, 'jobs'])])
    return jobs.live()
  })
  const close = list.subscribe(() => undefined)
  await cluster.ask(device, peer => peer.stopKeepingOffline('jobs'))
  await fill(cluster, ada, 'jobs', 3, 'pump')
  await cluster.run(1000)
  expect(list.snapshot().entries).toHaveLength(3)
  await cluster.ask(device, peer =>
    Promise.all([
      peer.keepOffline('jobs'),
      peer.stopKeepingOffline('jobs'),
      peer.keepOffline('jobs')
    ])
  )
  close()
  await fill(cluster, ada, 'jobs', 4, 'valve')
  expect(await stateOf(cluster, device)).toMatchObject({
    lists: [{ entries: 4, isReady: true, isCurrent: true }]
  })
})

test('an offline list that is used as a queue fits for ever, and may be emptied in an absence', async () => {
  const { cluster, device } = await withDevice(5000)
  await cluster.ask(device, peer => peer.keepOffline('jobs'))
  for (let job = 0; job < 60; job++) {
    await cluster.ask(ada, peer => listOf(peer, 'jobs').put(`${job}`, 'boiler'))
    await cluster.run(200)
    if (job > 2) await cluster.ask(ada, peer => listOf(peer, 'jobs').delete(`${job}`))
  }
  expect(await stateOf(cluster, device)).toMatchObject({ isReady: true, lists: [{ entries: 3 }] })
  await cluster.stop(device)
  await cluster.ask(ada, peer => listOf(peer, 'jobs').clear())
  cluster.start(device)
  await cluster.run(10_000)
  expect(await countOffline(cluster, device, 'jobs')).toBe(0)
})

test('an entry that a read finds deleted is gone offline, and its list stays whole', async () => {
  const { cluster, device } = await withDevice(100_000)
  await fill(cluster, ada, 'jobs', 5, 'boiler')
  await cluster.ask(device, peer => listOf(peer, 'jobs').entries())
  await cluster.ask(ada, peer => listOf(peer, 'jobs').delete('102'))
  await cluster.ask(device, peer => listOf(peer, 'jobs').get('102'))
  expect(await countOffline(cluster, device, 'jobs')).toBe(4)
})

test('a device that owns a list does not call it whole while it lacks what it has missed', async () => {
  const cluster = await clusterOf(1)
  const device = await addTab(cluster, 1)
  const chat = (peer: Peer) => listOf(peer, 'chat')
  await fill(cluster, ada, 'chat', 3, 'hello')
  await cluster.ask(device, peer => chat(peer).entries())
  await cluster.ask(ada, peer => chat(peer).put('101', 'an edit makes no hole'))
  await cutOff(cluster, device)
  expect(await cluster.ask(device, peer => chat(peer).entries())).toMatchObject({ isWhole: true })
  await cluster.ask(ada, peer => chat(peer).put('103', 'missed'))
  // The link is back for a moment, in which only new writes get through.
  cluster.withholds = ({ to, message }) => to === device && message.type === 'handoff'
  cluster.heal()
  await cluster.runUntil(
    () => cluster.peer(ada).ringPeer?.routing.isReachable(device) === true,
    60_000
  )
  await cluster.ask(ada, peer => chat(peer).put('104', 'new'))
  await cluster.runUntil(() => cluster.copy(device, 'chat/104') !== undefined, 1000)
  await cutOff(cluster, device)
  for (const reloads of [false, true]) {
    if (reloads) await cluster.restart(device)
    const { entries, isWhole } = await cluster.ask(device, peer => chat(peer).entries())
    expect([entries.map(({ id }) => id).join(), isWhole]).toEqual(['100,101,102,104', false])
  }
})
