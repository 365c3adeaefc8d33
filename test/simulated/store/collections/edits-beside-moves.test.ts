/** An edit follows its moved entry, and the traces of a move give nobody a right or a secret. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { moveFollowedMs } from '../../../../src/dynamo/core/limits.ts'
import { addressListOf } from '../../../../src/dynamo/core/move-traces.ts'
import {
  counter,
  map,
  moveEntry,
  record,
  set,
  text,
  type Peer
} from '../../../../src/entry/public.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada as server } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'
import { worldOf } from './move-histories.ts'

const bill = record({ title: text(), euros: counter() })
const dinner = { title: 'Dinner', euros: 80 }
const bills = (peer: Peer, list: string) => {
  const [name = '', ...scopes] = list.split(':')
  return scopes.reduce((all, scope) => all.in(scope), peer.collection(name, { of: bill }))
}
const move = (from: string, to: string) => (peer: Peer) =>
  moveEntry(bills(peer, from), '7', { to: bills(peer, to) })
const tip = (list: string) => (peer: Peer) =>
  bills(peer, list).update('7', old => old && { ...old, euros: old.euros + 5 })
const tipped = { ...dinner, euros: 85 }

/** What a peer reads in these lists, once it has had the time to repair them. */
async function afterLook(cluster: Cluster, who: PeerId, ...lists: readonly string[]) {
  const look = (peer: Peer) =>
    Promise.all(lists.map(async list => (await bills(peer, list).get('7')).value))
  await cluster.run(40_000)
  await cluster.ask(who, look)
  await cluster.run(10_000)
  return cluster.ask(who, look)
}

/** `who` has read the dinner in `lists[0]`, and all other lists, and is offline. */
async function goOffline(cluster: Cluster, who: PeerId, ...lists: readonly string[]) {
  await cluster.run(20_000)
  await cluster.ask(who, peer => Promise.all(lists.map(list => bills(peer, list).entries())))
  cluster.network.isolate(who)
  await cluster.run(30_000)
}

describe.each(['a group', 'a ring', 'clients'] as const)('in %s', topology => {
  async function withBenOffline() {
    const { cluster, devices } = await worldOf(topology)
    const [ada, ben] = devices
    await cluster.ask(ada, peer => bills(peer, 'u:new').put('7', dinner))
    await goOffline(cluster, ben, 'u:new', 'u:paid')
    return { cluster, ada, ben }
  }

  test('an edit follows a chain of moves, on a screen that shows only the source', async () => {
    const { cluster, ada, ben } = await withBenOffline()
    const screen = await cluster.ask(ben, async peer => bills(peer, 'u:new').live())
    screen.subscribe(() => undefined)
    await cluster.ask(ben, tip('u:new'))
    await cluster.ask(ada, move('u:new', 'u:March'))
    await cluster.ask(ada, move('u:March', 'u:paid'))
    cluster.heal()
    await cluster.run(90_000)
    expect(screen.snapshot().entries).toEqual([])
    expect(await afterLook(cluster, ada, 'u:March', 'u:paid')).toEqual([undefined, tipped])
  })

  test('of two moves to different lists, the later one counts', async () => {
    const { cluster, ada, ben } = await withBenOffline()
    await cluster.ask(ada, move('u:new', 'u:March'))
    await cluster.run(1000)
    await cluster.ask(ben, move('u:new', 'u:paid'))
    cluster.heal()
    expect(await afterLook(cluster, ada, 'u:March', 'u:paid')).toEqual([undefined, dinner])
  })

  test('an entry that has moved onto a taken id goes back', async () => {
    const { cluster, ada, ben } = await withBenOffline()
    const taxi = { title: 'Taxi', euros: 12 }
    await cluster.ask(ada, peer => bills(peer, 'u:paid').put('7', taxi))
    await cluster.ask(ben, move('u:new', 'u:paid'))
    cluster.heal()
    expect(await afterLook(cluster, ben, 'u:new', 'u:paid')).toEqual([dinner, taxi])
  })

  test('an edit leaves the next entry of its id alone', async () => {
    const { cluster, ada, ben } = await withBenOffline()
    const taxi = { title: 'Taxi', euros: 12 }
    await cluster.ask(ben, tip('u:new'))
    await cluster.ask(ada, move('u:new', 'u:paid'))
    await cluster.ask(ada, peer => bills(peer, 'u:new').put('7', taxi))
    cluster.heal()
    expect(await afterLook(cluster, ben, 'u:new', 'u:paid')).toEqual([taxi, tipped])
  })

  test('an edit stays at the source if the moved entry has been deleted', async () => {
    const { cluster, ada, ben } = await withBenOffline()
    await cluster.ask(ben, tip('u:new'))
    await cluster.ask(ada, move('u:new', 'u:paid'))
    await cluster.ask(ada, peer => bills(peer, 'u:paid').delete('7'))
    cluster.heal()
    expect(await afterLook(cluster, ben, 'u:new', 'u:paid')).toEqual([tipped, undefined])
  })
})

/** Ada may write everything below `u` and `archive`, and Ben has tipped offline in `u:firm:new`. */
async function withLateTip(bensLists: readonly string[], tombstoneGraceMs?: number) {
  const cluster = await guardedCluster(1, tombstoneGraceMs ? { tombstoneGraceMs } : {})
  const grantsOf = (...lists: readonly string[]) => lists.flatMap(list => own(list).grants ?? [])
  const ada = await cluster.client({ grants: grantsOf('u:firm', 'u:other', 'archive:firm') })
  const ben = await cluster.client({ grants: grantsOf(...bensLists) })
  await cluster.ask(ada, peer => bills(peer, 'u:firm:new').put('7', dinner))
  await goOffline(cluster, ben, 'u:firm:new')
  await cluster.ask(ben, tip('u:firm:new'))
  return { cluster, ada, ben }
}

describe('under access rules', () => {
  test('nobody forwards an edit to a list that its writer may not write', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm:new'])
    await cluster.ask(ada, move('u:firm:new', 'u:firm:approved'))
    cluster.heal()
    expect(await afterLook(cluster, ben, 'u:firm:new')).toEqual([tipped])
    expect(await cluster.ask(ben, async peer => peer.sync().snapshot())).toBe('on the server')
    for (const reader of [ada, server])
      expect(await afterLook(cluster, reader, 'u:firm:new', 'u:firm:approved')).toEqual([
        tipped,
        dinner
      ])
  })

  test('the mover forwards an edit that was stored before her move', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await goOffline(cluster, ada, 'u:firm:new')
    await cluster.ask(ada, move('u:firm:new', 'u:firm:paid'))
    cluster.network.reconnect(ben)
    await cluster.run(60_000)
    await cluster.stop(ben)
    cluster.heal()
    expect(await afterLook(cluster, ada, 'u:firm:new', 'u:firm:paid')).toEqual([undefined, tipped])
  })

  test('a move to another team names neither team to the other', async () => {
    const { cluster, ada } = await withLateTip(['u:firm'])
    await cluster.ask(ada, move('u:firm:new', 'u:other'))
    const [address, moved] = await cluster.ask(server, peer =>
      Promise.all([peer.get([addressListOf('u:firm:new'), '7']), peer.get(['u:other', '7'])])
    )
    expect(address.siblings).toEqual([])
    expect(moved.texts).toEqual([expect.not.stringContaining('firm')])
  })

  test('a move needs no grant for its forwarding address', async () => {
    const cluster = await guardedCluster(1)
    const exact = (list: string) => ({ prefix: [list, '7'], exact: true, read: true, write: true })
    const ben = await cluster.client({ grants: [exact('u:firm:new'), exact('u:firm:paid')] })
    await cluster.ask(ben, peer => bills(peer, 'u:firm:new').put('7', dinner))
    await cluster.ask(ben, move('u:firm:new', 'u:firm:paid'))
    expect(await afterLook(cluster, server, 'u:firm:new', 'u:firm:paid')).toEqual([
      undefined,
      dinner
    ])
  })
})

test('an edit follows into another collection, once its page has opened that', async () => {
  const { cluster, ada, ben } = await withLateTip(['u:firm', 'archive:firm'])
  await cluster.ask(ada, move('u:firm:new', 'archive:firm'))
  cluster.heal()
  expect(await afterLook(cluster, ben, 'u:firm:new', 'archive:firm')).toEqual([undefined, tipped])
})

test('an edit of a field that the destination lacks stays at the source', async () => {
  const { cluster, ada, ben } = await withLateTip(['u:firm', 'archive:firm'])
  const titles = (peer: Peer) =>
    peer.collection('archive', { of: record({ title: text() }) }).in('firm')
  await cluster.ask(ada, peer =>
    moveEntry(bills(peer, 'u:firm:new'), '7', {
      to: titles(peer),
      change: ({ title }) => ({ title })
    })
  )
  await cluster.ask(ben, peer => Promise.resolve(titles(peer)))
  cluster.heal()
  expect(await afterLook(cluster, ben, 'u:firm:new')).toEqual([tipped])
})

test("an old app's edit follows an upgraded entry, with its removals and its conflict", async () => {
  const { cluster, devices } = await worldOf('a group')
  const [ada, ben] = devices
  const of = record({ title: text(), price: counter(), tags: set(), parts: map(counter()) })
  const old = (peer: Peer, list: string) => peer.collection('u', { of }).in(list)
  const inCents = (peer: Peer, list: string) =>
    peer
      .collection('u', { of, version: 2, upgrade: job => ({ ...job, price: 100 * job.price }) })
      .in(list)
  const job = { title: 'Boiler', price: 8, tags: ['gas', 'urgent'], parts: { valve: 2, seal: 1 } }
  await cluster.ask(ben, peer => old(peer, 'open').put('7', job))
  await cluster.run(60_000)
  cluster.network.isolate(ben)
  const late = { title: 'By Ben', price: 9, tags: ['gas'], parts: { valve: 3 } }
  await cluster.ask(ben, peer => old(peer, 'open').put('7', late))
  await cluster.run(30_000)
  await cluster.ask(ada, peer =>
    moveEntry(inCents(peer, 'open'), '7', {
      to: inCents(peer, 'done'),
      change: moved => ({ ...moved, title: 'By Ada' })
    })
  )
  cluster.heal()
  await cluster.run(60_000)
  await cluster.ask(ada, peer => inCents(peer, 'open').keys())
  await cluster.run(10_000)
  expect(await cluster.ask(ada, peer => inCents(peer, 'open').keys())).toEqual([])
  const { value, conflicts } = await cluster.ask(ada, peer => inCents(peer, 'done').get('7'))
  expect(value).toEqual({ ...late, title: 'By Ada', price: 900 })
  expect(conflicts?.title).toMatchObject([{ value: 'By Ben' }])
})

test('the traces of a move outlast other tombstones, and then go', async () => {
  const { cluster, ada, ben } = await withLateTip(['u:firm'], 60_000)
  await cluster.ask(ada, move('u:firm:new', 'u:firm:paid'))
  await cluster.run(600_000)
  cluster.heal()
  expect(await afterLook(cluster, ben, 'u:firm:new', 'u:firm:paid')).toEqual([undefined, tipped])
  for (const client of [ada, ben]) await cluster.stop(client)
  expect(cluster.keys(server)).toHaveLength(3)
  await cluster.stop(server)
  await cluster.run(moveFollowedMs)
  cluster.start(server)
  await cluster.runUntil(() => cluster.keys(server).length === 1, 3_600_000)
  expect(cluster.keys(server)).toEqual(['u:firm:paid/7'])
})
