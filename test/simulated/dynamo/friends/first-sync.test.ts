import { expect, test } from 'vitest'
import { threeFriends } from '../../../setup/groups/visiting-group.ts'
import { Doc } from 'yjs'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { syncedKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { DocSync } from '../../../../src/integrations/yjs/doc-sync.ts'
import { realEnvironment } from '../../../../src/integrations/yjs/environment.ts'
import { SimulatedBrowser } from '../../../stories/browser/simulated-browser.ts'
import { SimulatedTab } from '../../../stories/browser/simulated-tab.ts'
import { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { PeerRun } from '../../../../src/simulation/cluster/peer-run.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { syncSimulated } from '../../integrations/open-doc.ts'
import { browser, Friend, listOf } from './friend.ts'

const minuteMs = 60_000
const items = 30
const lists = 30

const progressOf = (friend: Friend) => friend.ask(async peer => peer.group().snapshot())

/** What her group, her screen and a fresh read say. */
async function claimsOf(friend: Friend) {
  const { isWhole } = await friend.ask(peer => peer.range('packing'))
  return [(await progressOf(friend)).firstSync, friend.screen?.isWhole, isWhole]
}

const partial = ['partial', false, false]
const complete = ['complete', true, true]

/** Ada has filled a trip, and nobody has met anybody. */
async function founded() {
  const cluster = new Cluster({ peers: 0, replicas: 'all', trace: false })
  const open = () => new Friend(cluster).open()
  const [ada, ben, cy, dee] = [await open(), await open(), await open(), await open()]
  for (let item = 0; item < items; item++) await ada.edit('add', `item-${item}`)
  for (let day = 0; day < lists; day++)
    await ada.ask(peer => peer.put([`day-${day}`, 'lunch'], null, 'soup'))
  const connect = (...friends: { id: PeerId }[]): void => {
    const ids = friends.map(({ id }) => id)
    cluster.heal()
    cluster.partition(ids, ...cluster.peers.filter(id => !ids.includes(id)).map(id => [id]))
    cluster.network.introduce(ids)
  }
  const meet = async (...friends: { id: PeerId }[]): Promise<void> => {
    connect(...friends)
    await cluster.run(minuteMs)
  }
  /** They part as soon as the taker has a copy from Ada. */
  const meetAdaBriefly = async (taker: { id: PeerId }): Promise<void> => {
    const before = cluster.keys(taker.id).length
    connect(ada, taker)
    while (cluster.keys(taker.id).length === before) await cluster.run(1)
    await meet(ada)
    expect(cluster.keys(taker.id).length).toBeLessThan(cluster.keys(ada.id).length)
  }
  const reload = async (friend: Friend): Promise<void> => {
    friend.close()
    await friend.open()
    await cluster.run(3000)
  }
  return { cluster, ada, ben, cy, dee, meet, meetAdaBriefly, reload }
}

test('a peer that has joined by no link and met nobody says so, and calls its lists whole', async () => {
  const { ben, reload } = await founded()
  await reload(ben)
  expect(await claimsOf(ben)).toEqual(['none', true, true])
  expect(await progressOf(ben)).not.toHaveProperty('syncedAt')
  expect(await ben.ask(async peer => peer.group({ progress: true }) === peer.group())).toBe(true)
})

test('a first download that is cut short is not whole until it ends, also after a reload', async () => {
  const { ada, ben, meet, meetAdaBriefly, reload } = await founded()
  await ben.edit('add', 'tea')
  await meetAdaBriefly(ben)
  expect(await claimsOf(ben)).toEqual(partial)
  for (const friend of [ada, ben]) await reload(friend)
  expect(await claimsOf(ben)).toEqual(partial)
  expect(ada.screen?.isWhole).toBe(true)
  const wholeSizes = new Set<number>()
  const screen = await ben.ask(async peer => listOf(peer).live())
  screen.subscribe(({ isWhole, entries }) => isWhole && wholeSizes.add(entries.length))
  await meet(ada, ben)
  expect([await claimsOf(ada), await claimsOf(ben)]).toEqual([complete, complete])
  expect([...wholeSizes]).toEqual([items + 1])
})

test('a half-filled newcomer passes her wait on, and any filled member ends it', async () => {
  const { ada, ben, cy, dee, meet, meetAdaBriefly } = await founded()
  await meet(ada, dee)
  await meetAdaBriefly(ben)
  await meet(ben, cy)
  expect([await claimsOf(ben), await claimsOf(cy)]).toEqual([partial, partial])
  await meet(cy, dee)
  await meet(ben, cy)
  expect([await claimsOf(ben), ben.shownIds.length]).toEqual([complete, items])
})

test('newcomers who have synced with each other still have their download before them', async () => {
  const { ben, cy, meet, meetAdaBriefly } = await founded()
  await cy.edit('add', 'tea')
  await meet(ben, cy)
  await meetAdaBriefly(ben)
  await meet(ben, cy)
  expect([await claimsOf(ben), await claimsOf(cy)]).toEqual([partial, partial])
})

test('peers that all have entries of their own are whole after one meeting', async () => {
  const { ben, cy, dee, meet } = await founded()
  for (const [index, friend] of [ben, cy, dee, dee].entries()) await friend.edit('add', `${index}`)
  await meet(ben, cy, dee)
  for (const friend of [ben, cy, dee]) expect(await claimsOf(friend)).toEqual(complete)
})

test('a later exchange that is cut short leaves the lists whole', async () => {
  const { ada, ben, meet, meetAdaBriefly } = await founded()
  await meet(ada, ben)
  await meet(ada)
  for (let day = 0; day < lists; day++)
    await ada.ask(peer => peer.put([`day-${day}`, 'dinner'], null, 'fish'))
  await meetAdaBriefly(ben)
  expect(await claimsOf(ben)).toEqual(complete)
})

test('a member whose storage is from 0.7.0 stays whole, and fills a newcomer', async () => {
  const { cluster, ada, ben, cy, dee, meet, meetAdaBriefly } = await founded()
  await ben.edit('add', 'tea')
  await meet(ben, cy)
  ben.close()
  cluster.peer(ben.id).storage.tamper({ type: 'delete', key: syncedKey })
  await ben.open()
  await meetAdaBriefly(ben)
  expect(await claimsOf(ben)).toEqual(complete)
  await meet(ada, ben)
  await meet(ben, dee)
  expect(await claimsOf(dee)).toEqual(complete)
})

test('the time of the last sync advances only in company, and survives a reload', async () => {
  const { cluster, ada, ben, meet, reload } = await founded()
  const syncedAt = async () => (await progressOf(ben)).syncedAt ?? NaN
  await meet(ada, ben)
  const first = await syncedAt()
  await cluster.run(10 * minuteMs)
  await meet(ada)
  const last = await syncedAt()
  expect(last - first).toBeGreaterThan(8 * minuteMs)
  await cluster.run(10 * minuteMs)
  await reload(ben)
  expect(await syncedAt()).toBeLessThanOrEqual(last)
  expect(await syncedAt()).toBeGreaterThan(last - minuteMs)
})

test('no tab calls a part whole, not even before its peer runs', async () => {
  const { cluster, ada, meet, meetAdaBriefly } = await founded()
  const id = cluster.add({ ...browser, hasTabs: true })
  const host = cluster.peer(id)
  const profile = new SimulatedBrowser(host, host.run as PeerRun, prng('browser'))
  const openTab = async (name: string) => {
    const tab = new SimulatedTab(profile, prng(name))
    const claims: boolean[] = []
    const group = tab.created.then(peer => {
      listOf(peer)
        .live()
        .subscribe(({ isWhole }) => claims.push(isWhole))
      const progress = peer.group()
      progress.subscribe(() => undefined)
      return progress
    })
    await cluster.run(10_000)
    return { tab, claims, group: await group }
  }
  const first = await openTab('first')
  await meetAdaBriefly({ id })
  first.tab.close('close')
  await cluster.run(3000)
  const tabs = [await openTab('leader'), await openTab('follower')]
  for (const { claims, group } of tabs)
    expect([claims.includes(true), group.snapshot().firstSync]).toEqual([false, 'partial'])
  await meet(ada, { id })
  for (const { claims, group } of tabs) {
    expect([claims.at(-1), group.snapshot().firstSync]).toEqual([true, 'complete'])
    expect(group.snapshot().syncedAt).toBeGreaterThan(0)
  }
})

test('with waitForGroup, a document is caught up only once it has the text of the group', async () => {
  const { cluster, ada, ben, meet } = await founded()
  await ada.ask(async peer => {
    const doc = new Doc()
    const note = syncSimulated(cluster, peer, 'notes', doc)
    await note.caughtUp()
    doc.getText().insert(0, 'ferry')
    await note.stop()
  })
  const doc = new Doc()
  const schedule = (delayMs: number, act: () => void) =>
    cluster.peer(ben.id).startTimer(delayMs, act)
  const note = await ben.ask(
    async peer =>
      new DocSync(peer, 'notes', doc, { waitForGroup: true }, { ...realEnvironment, schedule })
  )
  const text = note.caughtUp().then(() => doc.getText().toJSON())
  await cluster.run(minuteMs)
  expect(note.status.snapshot()).toMatchObject({ isLoaded: true, isCaughtUp: false })
  await meet(ada, ben)
  expect(await text).toBe('ferry')
})

test('a newcomer who leaves before her download begins gets no hints, and all when she is back', async () => {
  const { cluster, ada, ben, meet } = await founded()
  cluster.observer.sent = (_from, to, { type }) => {
    if (to === ben.id && type === 'compare') ben.close()
  }
  await meet(ada, ben)
  await cluster.run(5 * minuteMs)
  expect(cluster.hintCount(ada.id)).toBe(0)
  cluster.observer = {}
  await meet(ada, await ben.open())
  expect(await claimsOf(ben)).toEqual(complete)
  expect(ben.shownIds).toHaveLength(items)
})

test('copies that arrive before any Merkle exchange begin a first download too', async () => {
  const { cluster, ada, ben, meet } = await founded()
  // Ada gives the exchange up, and sends her copies as hints. Only the first batch arrives.
  let batches = 0
  cluster.withholds = ({ to, message: { type } }) =>
    to === ben.id && (type === 'compare' || (type === 'handoff' && ++batches > 1))
  await meet(ada, ben)
  await cluster.run(5 * minuteMs)
  expect(cluster.keys(ben.id).length).toBeGreaterThan(0)
  expect(cluster.keys(ben.id).length).toBeLessThan(items + lists)
  expect(await claimsOf(ben)).toEqual(partial)
})

test('friends who met before their first write stay whole when a later exchange is cut', async () => {
  const { group, cluster, ada, ben } = threeFriends()
  // They part before anti-entropy has compared their first entry.
  await group.visit([ada, ben], peer => {
    cluster.withholds = ({ message }) => message.type === 'compare'
    return peer.put('first', null, 'of both')
  })
  await group.visit([ben], peer => peer.put('second', null, 'of Ben'))
  cluster.withholds = ({ message }) => message.type === 'handoff'
  await group.meet(ada, ben)
  const state = await group.visit([ada], async peer => peer.group().snapshot())
  expect(state.firstSync).toBe('complete')
})
