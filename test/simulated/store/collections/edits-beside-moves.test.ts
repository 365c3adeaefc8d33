/** An edit follows its moved entry, and the traces of a move give nobody a right or a secret. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { moveFollowedMs } from '../../../../src/dynamo/core/limits.ts'
import { addressListOf } from '../../../../src/dynamo/core/forwarding-address.ts'
import { beginningPrefix } from '../../../../src/dynamo/core/versions/overdue.ts'
import {
  counter,
  encrypted,
  json,
  map,
  moveEntry,
  readableValues,
  record,
  set,
  text,
  type Codec,
  type Peer
} from '../../../../src/entry/public.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { withMissedMove } from '../../../../src/store/crdt/arrivals.ts'
import { withArrival } from '../../../../src/store/crdt/lineage.ts'
import { decodeStore, encodeStore } from '../../../../src/store/crdt/dot-store.ts'
import { ada as server } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'
import { backUp } from '../restored-server.ts'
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

/** The ids of the writes that the servers have handed back to `who`, with the reasons. */
async function refusedOf(cluster: Cluster, who: PeerId) {
  const refused = await cluster.ask(who, async peer => peer.refused())
  const unsubscribe = refused.subscribe(() => undefined)
  await cluster.run(60_000)
  unsubscribe()
  return refused.snapshot().map(({ item, error }) => [item, error.message])
}
const handedBack = [['7', expect.stringContaining('has been moved, and your change cannot')]]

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

  test('two moves to different lists leave one entry, with the edit of the earlier', async () => {
    const { cluster, ada, ben } = await withBenOffline()
    await cluster.ask(ada, move('u:new', 'u:March'))
    await cluster.ask(ada, tip('u:March'))
    await cluster.run(1000)
    await cluster.ask(ben, move('u:new', 'u:paid'))
    cluster.heal()
    expect(await afterLook(cluster, ada, 'u:March', 'u:paid')).toEqual([undefined, tipped])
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

  test('an edit follows an entry whose delete was undone', async () => {
    const { cluster, ada, ben } = await withBenOffline()
    await cluster.ask(ben, tip('u:new'))
    await cluster.ask(ada, move('u:new', 'u:paid'))
    await cluster.ask(ada, async peer => {
      await bills(peer, 'u:paid').get('7')
      await bills(peer, 'u:paid').delete('7')
      await bills(peer, 'u:paid').put('7', dinner)
    })
    cluster.heal()
    expect(await afterLook(cluster, ben, 'u:new', 'u:paid')).toEqual([undefined, tipped])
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
  test.each([
    ['to a list that its writer may not write', 'u:firm:new', 'u:firm:approved'],
    ['to another team', 'u:firm', 'u:other']
  ])('an edit of an entry that has moved %s is handed back', async (_, bensList, to) => {
    const { cluster, ada, ben } = await withLateTip([bensList])
    await cluster.ask(ada, move('u:firm:new', to))
    cluster.heal()
    expect(await refusedOf(cluster, ben)).toEqual(handedBack)
    expect(await afterLook(cluster, ada, 'u:firm:new', to)).toEqual([undefined, dinner])
  })

  const lists = ['u:firm:new', 'u:firm:paid'] as const

  test('an edit follows with no look at its source, and the app sees no refusal', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await cluster.ask(ada, move(...lists))
    const seen = new Set<unknown>()
    await cluster.ask(ben, async peer => {
      peer.sync().subscribe(state => seen.add(state))
      peer.refused().subscribe(writes => writes.length > 0 && seen.add('refused'))
      peer.addEventListener('write:refused', () => seen.add('refused'))
    })
    cluster.heal()
    await cluster.ask(ben, peer => peer.sent())
    await cluster.stop(ben)
    const look = (peer: Peer) => bills(peer, lists[1]).get('7')
    expect((await cluster.ask(ada, look)).value).toEqual(tipped)
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, tipped])
    expect([...seen]).not.toContain('refused')
  })

  test('an entry leaves the id of an edited entry by one move, and not by many', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await cluster.ask(ada, peer => bills(peer, lists[1]).put('7', { title: 'Taxi', euros: 12 }))
    await cluster.ask(ada, tip(lists[1]))
    await cluster.ask(ben, move(...lists))
    cluster.heal()
    expect(await afterLook(cluster, ben, ...lists)).toEqual([tipped, { title: 'Taxi', euros: 17 }])
    // An entry remembers only its last moves, and a late edit can follow no earlier one.
    const { siblings } = await cluster.ask(ada, peer => peer.get([lists[1], '7']))
    expect(siblings.filter(({ isMove }) => isMove)).toHaveLength(1)
  })

  test('a call that is refused for a move resolves, and its edit follows', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    const late = await cluster.ask(ben, peer => peer.get([lists[0], '7']))
    await cluster.ask(ada, move(...lists))
    cluster.heal()
    await cluster.run(60_000)
    await cluster.ask(ben, peer => peer.put([lists[0], '7'], late.context, late.values[0] ?? ''))
    expect(await refusedOf(cluster, ben)).toEqual([])
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, tipped])
  })

  test('a sign-out waits for an edit to follow', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await cluster.ask(ada, move(...lists))
    cluster.heal()
    await cluster.ask(ben, peer => peer.forget({ timeoutMs: 60_000 }))
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, tipped])
  })

  test('edits follow once, although their writer reloads when they are refused', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await cluster.ask(ben, tip(lists[0]))
    await cluster.ask(ada, move(...lists))
    cluster.heal()
    const seesMove = async (peer: Peer) =>
      (await peer.get([lists[0], '7'])).siblings.every(({ isMove }) => isMove)
    while (!(await cluster.ask(ben, seesMove))) await cluster.run(100)
    expect(await cluster.ask(ben, peer => peer.outbox())).toMatchObject([{ state: 'waiting' }])
    await cluster.restart(ben)
    await cluster.ask(ben, async peer => void bills(peer, lists[0]))
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, { ...dinner, euros: 90 }])
    expect(await cluster.ask(ben, peer => peer.outbox())).toEqual([])
  })

  test('a move is handed back if its entry has gone to another team', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await cluster.ask(ben, move(...lists))
    await cluster.ask(ada, move(lists[0], 'u:other'))
    cluster.heal()
    expect(await refusedOf(cluster, ben)).toEqual([...handedBack, ...handedBack])
    expect(await afterLook(cluster, ada, ...lists, 'u:other')).toEqual([
      undefined,
      undefined,
      dinner
    ])
  })

  test('a planted address leads an edit to no other copy of its entry', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await cluster.ask(ada, async peer => {
      const [copy = ''] = (await peer.get([lists[0], '7'])).values
      await move(...lists)(peer)
      await peer.put(['u:firm:public', '7'], null, copy)
      await peer.update([addressListOf(lists[0]), '7'], () => '[["u:firm:public","7"]]')
    })
    cluster.heal()
    expect(await refusedOf(cluster, ben)).toMatchObject([['7', expect.stringContaining('moved')]])
    expect(await afterLook(cluster, ada, 'u:firm:public')).toEqual([dinner])
  })

  test.each([
    ['has changed nothing', (old: typeof dinner) => old, [undefined, tipped]],
    [
      'may have removed a secret',
      (old: typeof dinner) => ({ ...old, title: '' }),
      [tipped, undefined]
    ]
  ])('an earlier edit meets a move to another collection that %s', async (_, change, shown) => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await goOffline(cluster, ada, lists[0])
    await cluster.ask(ada, peer =>
      moveEntry(bills(peer, lists[0]), '7', { to: bills(peer, 'archive:firm'), change })
    )
    cluster.network.reconnect(ben)
    await cluster.run(60_000)
    await cluster.stop(ben)
    cluster.heal()
    const [open, archived] = await afterLook(cluster, ada, lists[0], 'archive:firm')
    expect([open?.euros, archived?.euros]).toEqual(shown.map(each => each?.euros))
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

describe('a repair lends no rights to Ben, who may write only "new"', () => {
  const lists = ['u:firm:new', 'u:firm:approved'] as const
  const [source] = lists
  const taxi = { title: 'Taxi', euros: 12 }
  const rename = (peer: Peer) =>
    bills(peer, source).update('7', old => old && { ...old, title: 'Lunch' })
  const renumber = (peer: Peer) => moveEntry(bills(peer, source), '7', { newId: '8' })

  /** Ada has approved the dinner, while Ben and Cem were offline. Only Ben has edited it. */
  async function withApproval(cemsList: string) {
    const { cluster, ada, ben } = await withLateTip([source])
    const cem = await cluster.client(own(cemsList))
    await goOffline(cluster, cem, source)
    await cluster.ask(ada, move(...lists))
    const comeBack = async (who: PeerId) => {
      cluster.network.reconnect(who)
      await cluster.run(60_000)
    }
    const approved = async () => {
      await afterLook(cluster, cem, source)
      await cluster.ask(ada, peer => bills(peer, source).get('8'))
      return (await afterLook(cluster, ada, ...lists))[1]
    }
    return { cluster, ada, ben, cem, comeBack, approved }
  }

  test("if Cem's late edit has revived the entry first", async () => {
    const { cluster, ben, cem, comeBack, approved } = await withApproval('u:firm')
    await cluster.ask(cem, rename)
    await comeBack(cem)
    await comeBack(ben)
    expect(await approved()).toEqual({ ...dinner, title: 'Lunch' })
    expect(await refusedOf(cluster, ben)).toEqual(handedBack)
  })

  test('if Cem edits on top of an edit of Ben', async () => {
    const { cluster, ben, cem, comeBack, approved } = await withApproval('u:firm')
    await cluster.ask(cem, rename)
    await comeBack(cem)
    // Ben gives up his offline edit, and tips on the revived entry, which the server allows.
    await comeBack(ben)
    await cluster.ask(ben, async peer => {
      const refused = peer.refused()
      refused.subscribe(() => undefined)
      await bills(peer, source).get('7')
      for (const write of refused.snapshot()) await write.discard()
      await tip(source)(peer)
    })
    await cluster.ask(cem, async peer => {
      await bills(peer, source).get('7')
      await bills(peer, source).update('7', old => old && { ...old, title: 'Supper' })
    })
    expect(await approved()).toMatchObject({ euros: 80 })
  })

  test('if his second device uses the id again, and moves that entry', async () => {
    const { cluster, ben, cem: laptop, comeBack, approved } = await withApproval(source)
    await comeBack(laptop)
    await cluster.ask(laptop, async peer => {
      await bills(peer, source).get('7')
      await bills(peer, source).put('7', taxi)
    })
    await goOffline(cluster, laptop, source)
    await cluster.ask(laptop, renumber)
    await comeBack(ben)
    await comeBack(laptop)
    expect(await approved()).toEqual(dinner)
  })

  test.each([dinner, tipped])('if his own move is the later one, with %j approved', async value => {
    const { cluster, ada, cem: laptop, comeBack, approved } = await withApproval(source)
    await cluster.ask(ada, peer => bills(peer, lists[1]).update('7', () => value))
    await cluster.run(1000)
    await cluster.ask(laptop, renumber)
    await comeBack(laptop)
    expect(await approved()).toEqual(value)
    // He may not move the entry out of "approved". So his copy goes, and he gets its value back.
    const renumbered = await cluster.ask(laptop, peer => bills(peer, source).get('8'))
    expect(renumbered.value).toBeUndefined()
    expect(await refusedOf(cluster, laptop)).toEqual(handedBack)
    const [refused] = await cluster.ask(laptop, peer => peer.outbox())
    expect(readableValues(refused?.values ?? [])).toMatchObject([{ value: dinner }])
  })

  describe('if he chooses ids that begin like those of Ada', () => {
    const key = [source, '7'] as const
    /** Ada's move has left its tombstone at the source, where Ben reads its request id. */
    async function adasMoveId(peer: Peer): Promise<string> {
      return (await peer.get(key)).siblings.find(({ isMove }) => isMove)?.requestId ?? ''
    }
    const likeAdas = async (peer: Peer) => ({
      requestId: (await adasMoveId(peer)).slice(0, 16) + '1'.repeat(16)
    })
    const storeAtSource = async (peer: Peer) =>
      decodeStore((await peer.get(key)).values[0] as Uint8Array)

    test('for a value that she deletes, puts back and edits', async () => {
      const { cluster, ada, ben, cem: laptop, comeBack, approved } = await withApproval(source)
      const copy = encodeStore(await cluster.ask(ben, storeAtSource))
      await comeBack(laptop)
      await cluster.ask(laptop, async peer => peer.put(key, null, copy, await likeAdas(peer)))
      await goOffline(cluster, ada, source)
      await cluster.ask(ada, async peer => {
        await bills(peer, source).delete('7')
        await bills(peer, source).put('7', tipped)
        await rename(peer)
      })
      await comeBack(ada)
      expect(await approved()).toEqual(dinner)
    })

    test.each([
      ['for a data type', false, likeAdas],
      ['for a value that she edits', true, likeAdas],
      ['or like a marker', true, async () => ({ requestId: beginningPrefix + '0'.repeat(16) })]
    ])('%s', async (_, editsOnTop, optionsOf) => {
      const { cluster, ada, ben, cem: laptop, comeBack, approved } = await withApproval(source)
      const forged = encodeStore(withMissedMove(await cluster.ask(ben, storeAtSource), 1))
      await comeBack(laptop)
      await cluster.ask(laptop, async peer =>
        peer.put(key, (await peer.get(key)).context, forged, await optionsOf(peer))
      )
      if (editsOnTop) await cluster.ask(ada, rename)
      expect(await approved()).toEqual(dinner)
      expect(await afterLook(cluster, ada, source)).toMatchObject([{ euros: 85 }])
    })

    test('for a codec', async () => {
      const cluster = await guardedCluster(1)
      const ada = await cluster.client(own('u:firm'))
      const ben = await cluster.client(own(source))
      const notes = (peer: Peer, list: string) =>
        peer.collection('u', codecs['an own codec']).in('firm').in(list)
      await cluster.ask(ada, peer => notes(peer, 'new').put('7', null, 'Dinner'))
      const { context } = await cluster.ask(ben, peer => peer.get(key))
      await cluster.ask(ada, peer =>
        moveEntry(notes(peer, 'new'), '7', { to: notes(peer, 'approved') })
      )
      await cluster.run(20_000)
      // A value that supersedes no write is no late edit, so the server stores it.
      await cluster.ask(ben, async peer => peer.put(key, null, 'Caviar', await likeAdas(peer)))
      await cluster.ask(ben, peer => peer.put(key, context, 'Oysters'))
      const look = (peer: Peer) =>
        Promise.all(['new', 'approved'].map(async list => (await notes(peer, list).get('7')).value))
      await cluster.ask(ada, look)
      await cluster.run(60_000)
      expect(await cluster.ask(ada, look)).toEqual(['Caviar', 'Dinner'])
    })

    test('for a later move', async () => {
      const { cluster, cem: laptop, comeBack, approved } = await withApproval(source)
      const store = await cluster.ask(laptop, storeAtSource)
      await comeBack(laptop)
      await cluster.ask(laptop, async peer => {
        const moved = withArrival(store, {
          from: key,
          to: [source, '8'],
          namesSource: true,
          wallMs: cluster.peer(laptop).clock.wallMs(),
          id: await adasMoveId(peer)
        })
        await peer.put([source, '8'], null, encodeStore(moved), await likeAdas(peer))
      })
      expect(await approved()).toEqual(dinner)
    })
  })
})

describe('a move to another team', () => {
  const lists = ['u:firm:new', 'u:other'] as const

  /** The server has Ben's tip before Ada's move. */
  async function withEarlyTip(byAda: (peer: Peer) => Promise<unknown>) {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await goOffline(cluster, ada, lists[0])
    await cluster.ask(ada, byAda)
    cluster.network.reconnect(ben)
    await cluster.run(60_000)
    cluster.heal()
    await cluster.run(60_000)
    return { cluster, ada }
  }

  test('takes along an edit that the server had first, and names no team', async () => {
    const { cluster, ada } = await withEarlyTip(move(...lists))
    expect(await afterLook(cluster, ada, lists[0])).toEqual([undefined])
    const [address, moved] = await cluster.ask(server, peer =>
      Promise.all([peer.get([addressListOf(lists[0]), '7']), peer.get([lists[1], '7'])])
    )
    expect(address.siblings).toEqual([])
    expect(moved.texts).toEqual([expect.not.stringContaining('firm')])
    expect(await afterLook(cluster, ada, lists[1])).toEqual([tipped])
  })

  test('does so after a restart, once the mover has read both lists', async () => {
    const { cluster, ada } = await withEarlyTip(move(...lists))
    await cluster.restart(ada)
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, tipped])
  })

  test('takes no edit past its change, which may have removed a secret', async () => {
    const { cluster, ada } = await withEarlyTip(peer =>
      moveEntry(bills(peer, lists[0]), '7', {
        to: bills(peer, lists[1]),
        change: old => ({ ...old, euros: 0 })
      })
    )
    expect(await afterLook(cluster, ada, ...lists)).toEqual([tipped, { ...dinner, euros: 0 }])
  })

  test('takes along an edit that a server has taken while it was cut off', async () => {
    const cluster = await guardedCluster(3)
    const lagging = cluster.peers[2] as PeerId
    const ada = await cluster.client({ grants: lists.flatMap(list => own(list).grants ?? []) })
    const ben = await cluster.client(own('u:firm'))
    await cluster.ask(ada, peer => bills(peer, lists[0]).put('7', dinner))
    await goOffline(cluster, ben, lists[0])
    await cluster.ask(ben, tip(lists[0]))
    const apart = [lagging, ben]
    cluster.partition(
      apart,
      cluster.peers.filter(each => !apart.includes(each))
    )
    await cluster.run(20_000)
    await cluster.ask(ada, move(...lists))
    cluster.network.reconnect(ben)
    await cluster.run(60_000)
    expect(await cluster.ask(ben, peer => peer.outbox())).toEqual([])
    cluster.heal()
    await cluster.run(60_000)
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, tipped])
  })
})

test.each([
  [0, 5],
  [5, 0]
])('an edit follows after %i visits before the move, and %i after it', async (before, after) => {
  const { cluster, devices } = await worldOf('clients')
  const [ada, ben] = devices
  const of = record({ title: text() })
  const cards = (peer: Peer, list: string) => peer.collection('u', { of }).in(list)
  const visit = async (list: string, visits: number) => {
    for (let at = 0; at < visits; at++) {
      await cluster.restart(ada)
      await cluster.run(3000)
      await cluster.ask(ada, peer => cards(peer, list).update('7', () => ({ title: `${at}` })))
    }
  }
  await cluster.ask(ada, peer => cards(peer, 'new').put('7', { title: 'Dinner' }))
  await cluster.ask(ben, peer => cards(peer, 'new').get('7'))
  await goOffline(cluster, ben)
  await cluster.ask(ben, peer => cards(peer, 'new').update('7', () => ({ title: 'Lunch' })))
  await visit('new', before)
  await cluster.ask(ada, peer => moveEntry(cards(peer, 'new'), '7', { to: cards(peer, 'paid') }))
  await visit('paid', after)
  cluster.heal()
  await cluster.run(60_000)
  await cluster.ask(ben, peer => cards(peer, 'new').keys())
  await cluster.run(10_000)
  expect(await cluster.ask(ben, peer => cards(peer, 'new').keys())).toEqual([])
  const { value, conflicts } = await cluster.ask(ben, peer => cards(peer, 'paid').get('7'))
  expect([value, conflicts?.title]).toMatchObject([{ title: '4' }, [{ value: 'Lunch' }]])
})

test('an edit follows into another collection, once its page has opened that', async () => {
  const { cluster, ada, ben } = await withLateTip(['u:firm', 'archive:firm'])
  await cluster.ask(ada, move('u:firm:new', 'archive:firm'))
  cluster.heal()
  expect(await refusedOf(cluster, ben)).toHaveLength(1)
  await afterLook(cluster, ben, 'archive:firm')
  expect(await refusedOf(cluster, ben)).toEqual([])
  expect(await afterLook(cluster, ben, 'u:firm:new', 'archive:firm')).toEqual([undefined, tipped])
})

describe('a move to a collection that lacks a field', () => {
  const titles = (peer: Peer) =>
    peer.collection('archive', { of: record({ title: text() }) }).in('firm')
  const archive = (peer: Peer) =>
    moveEntry(bills(peer, 'u:firm:new'), '7', {
      to: titles(peer),
      change: ({ title }) => ({ title })
    })
  const rename = (peer: Peer) =>
    bills(peer, 'u:firm:new').update('7', old => old && { ...old, title: 'Lunch' })

  async function inGroup(byBen: (peer: Peer) => Promise<unknown>) {
    const { cluster, devices } = await worldOf('a group')
    const [ada, ben] = devices
    await cluster.ask(ada, peer => bills(peer, 'u:firm:new').put('7', dinner))
    await goOffline(cluster, ben, 'u:firm:new')
    await cluster.ask(ada, archive)
    await cluster.run(1000)
    await cluster.ask(ben, byBen)
    cluster.heal()
    const look = () => cluster.ask(ada, async peer => (await titles(peer).get('7')).value)
    await cluster.run(40_000)
    await look()
    const [open, paid] = await afterLook(cluster, ada, 'u:firm:new', 'u:firm:paid')
    return { open, paid, archived: await look() }
  }

  test('is followed by an edit of another field', async () => {
    expect(await inGroup(rename)).toEqual({ archived: { title: 'Lunch' } })
  })

  test('is undone by an edit of that field', async () => {
    expect(await inGroup(tip('u:firm:new'))).toEqual({ open: tipped })
  })

  test('takes nothing from the entry if a later move wins', async () => {
    expect(await inGroup(move('u:firm:new', 'u:firm:paid'))).toEqual({ paid: dinner })
  })

  test('makes a server hand an edit back', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm', 'archive:firm'])
    await cluster.ask(ada, archive)
    cluster.heal()
    expect(await refusedOf(cluster, ben)).toEqual(handedBack)
    expect(await afterLook(cluster, ada, 'u:firm:new')).toEqual([undefined])
  })

  test('is undone by an edit of that field that the server had first', async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await goOffline(cluster, ada, 'u:firm:new')
    await cluster.ask(ada, archive)
    cluster.network.reconnect(ben)
    await cluster.run(60_000)
    cluster.heal()
    expect(await afterLook(cluster, ada, 'u:firm:new')).toEqual([tipped])
    expect(await cluster.ask(ada, peer => titles(peer).keys())).toEqual([])
  })
})

const lines: Codec<string> = {
  encode: note => new TextEncoder().encode(note),
  decode: bytes => new TextDecoder().decode(bytes)
}
const joined = (notes: readonly string[]) => [...new Set(notes)].toSorted().join(' | ')
const codecs = {
  'JSON, where the last write wins': { codec: json<string>(), merge: 'last-write-wins' },
  'an own codec': { codec: lines, merge: joined },
  'an encrypted codec': {
    codec: encrypted(lines, [{ id: 'k', key: new Uint8Array(32).fill(7) }]),
    merge: joined
  }
} as const

describe.each([
  ['a group', 'JSON, where the last write wins'],
  ['clients', 'JSON, where the last write wins'],
  ['a ring', 'an own codec'],
  ['clients', 'an encrypted codec']
] as const)('in %s, with %s', (topology, kind) => {
  const notes = (peer: Peer, list: string) => peer.collection('u', codecs[kind]).in(list)
  const file = (from: string, to: string) => (peer: Peer) =>
    moveEntry(notes(peer, from), '7', { to: notes(peer, to) })
  const write = (list: string, note: string) => (peer: Peer) =>
    notes(peer, list).update('7', () => note)

  async function withNote(whoIsOffline: 0 | 1) {
    const { cluster, devices } = await worldOf(topology)
    const [ada, ben] = devices
    /** The values of both lists, once both have had the time to repair them. */
    const shown = async (...lists: readonly string[]) => {
      const look = (peer: Peer) =>
        Promise.all(lists.map(async list => (await notes(peer, list).get('7')).values.toSorted()))
      for (const who of [ben, ada]) {
        await cluster.run(30_000)
        await cluster.ask(who, look)
      }
      await cluster.run(10_000)
      return cluster.ask(ada, look)
    }
    await cluster.ask(ada, write('new', 'Dinner'))
    await shown('new', 'paid')
    cluster.network.isolate(devices[whoIsOffline])
    await cluster.run(30_000)
    return { cluster, ada, ben, shown }
  }

  test.each([0, 1] as const)('an edit follows as a sibling, with device %i offline', async who => {
    const { cluster, ada, ben, shown } = await withNote(who)
    await cluster.ask(ben, write('new', 'Lunch'))
    await cluster.ask(ada, file('new', 'March'))
    await cluster.ask(ada, file('March', 'paid'))
    cluster.heal()
    expect(await shown('new', 'March', 'paid')).toEqual([[], [], ['Dinner', 'Lunch']])
    const { value } = await cluster.ask(ada, peer => notes(peer, 'paid').get('7'))
    expect(value).toContain('Lunch')
  })

  test('an edit follows although its writer types on', async () => {
    const { cluster, ada, ben, shown } = await withNote(1)
    await cluster.ask(ben, async peer =>
      notes(peer, 'new')
        .live()
        .subscribe(() => undefined)
    )
    await cluster.ask(ada, file('new', 'paid'))
    await cluster.ask(ben, write('new', 'L'))
    cluster.heal()
    const seesMove = async (peer: Peer) =>
      (await peer.get(['u:new', '7'])).siblings.some(({ isMove }) => isMove)
    // A client never has its edit beside the tombstone. It types on while the first is on its way.
    if (topology === 'clients') await cluster.ask(ben, write('new', 'Lu'))
    else
      for (let look = 0; look < 600 && !(await cluster.ask(ben, seesMove)); look++)
        await cluster.run(100)
    await cluster.ask(ben, write('new', 'Lunch'))
    expect(await shown('new', 'paid')).toEqual([[], ['Dinner', 'Lunch']])
  })

  test('a new entry of the same id stays', async () => {
    const { cluster, ada, ben, shown } = await withNote(1)
    await cluster.ask(ada, file('new', 'paid'))
    await cluster.ask(ben, peer => notes(peer, 'new').put('7', null, 'Taxi'))
    cluster.heal()
    expect(await shown('new', 'paid')).toEqual([['Taxi'], ['Dinner']])
  })

  test('a forwarded edit does not replace a later one', async () => {
    const { cluster, ada, ben, shown } = await withNote(0)
    await cluster.ask(ben, write('new', 'Lunch'))
    await cluster.ask(ada, file('new', 'paid'))
    await cluster.run(60_000)
    await cluster.ask(ada, write('paid', 'Supper'))
    cluster.heal()
    expect((await shown('new', 'paid'))[0]).toEqual([])
    const { value } = await cluster.ask(ada, peer => notes(peer, 'paid').get('7'))
    expect(value).toBe(codecs[kind].merge === joined ? 'Lunch | Supper' : 'Supper')
  })
})

test.each(['a group', 'clients'] as const)(
  "in %s, an edit does not follow a codec's value that was changed for another collection",
  async topology => {
    const { cluster, devices } = await worldOf(topology)
    const [ada, ben] = devices
    const notes = (peer: Peer, name: string) => peer.collection(name, codecs['an own codec'])
    const look = (peer: Peer) =>
      Promise.all(['u', 'u/public'].map(async name => (await notes(peer, name).get('7')).value))
    await cluster.ask(ada, peer => notes(peer, 'u').put('7', null, 'Dinner, PIN 1234'))
    await cluster.run(20_000)
    await cluster.ask(ben, look)
    cluster.network.isolate(ben)
    await cluster.run(30_000)
    await cluster.ask(ben, peer => notes(peer, 'u').update('7', () => 'Lunch, PIN 1234'))
    await cluster.ask(ada, peer =>
      moveEntry(notes(peer, 'u'), '7', { to: notes(peer, 'u/public'), change: () => 'Dinner' })
    )
    cluster.heal()
    const isGroup = topology === 'a group'
    expect(await refusedOf(cluster, ben)).toEqual(isGroup ? [] : handedBack)
    await cluster.ask(ben, look)
    await cluster.run(10_000)
    expect(await cluster.ask(ben, look)).toEqual([
      isGroup ? 'Lunch, PIN 1234' : undefined,
      'Dinner'
    ])
  }
)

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

describe('a moved entry exists once', () => {
  const dayMs = 24 * 3_600_000
  const lists = ['u:firm:new', 'u:firm:paid'] as const

  test.each(['editor', 'mover'])('after its %s was offline for five weeks', async who => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    if (who === 'mover') await goOffline(cluster, ada, ...lists)
    await cluster.ask(ada, move(...lists))
    const all = [ada, ben, server]
    for (const each of all) await cluster.stop(each)
    await cluster.run(35 * dayMs)
    for (const each of all) cluster.start(each)
    // The server has the time to remove all that has expired.
    await cluster.run(1_500_000)
    cluster.heal()
    await afterLook(cluster, ben, ...lists)
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, tipped])
  })

  test.each([-400, 400])('if a clock is wrong by %i days', async days => {
    const { cluster, devices } = await worldOf('clients')
    const [ada, ben] = devices
    await cluster.ask(ada, peer => bills(peer, 'u:new').put('7', dinner))
    await goOffline(cluster, ben, 'u:new', 'u:paid')
    for (const each of [ada, ben]) cluster.peer(each).clock.wallSkewMs += days * dayMs
    await cluster.run(60_000)
    await cluster.ask(ada, move('u:new', 'u:March'))
    await cluster.ask(ben, tip('u:new'))
    await cluster.ask(ben, move('u:new', 'u:paid'))
    cluster.heal()
    await cluster.run(60_000)
    await afterLook(cluster, devices[2], 'u:March', 'u:paid')
    await afterLook(cluster, ben, 'u:March', 'u:paid')
    expect(await afterLook(cluster, ada, 'u:new', 'u:March', 'u:paid')).toEqual([
      undefined,
      undefined,
      tipped
    ])
  })

  test("if the mover's clock jumps back by a year while she is offline", async () => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    await goOffline(cluster, ada, ...lists)
    cluster.peer(ada).clock.wallSkewMs -= 365 * dayMs
    await cluster.ask(ada, move(...lists))
    cluster.heal()
    expect(await afterLook(cluster, ben, ...lists)).toEqual([undefined, tipped])
  })

  test.each(['move', 'repair'])('after a restore that has lost the %s', async lost => {
    const { cluster, ada, ben } = await withLateTip(['u:firm'])
    const beforeMove = backUp(cluster, server)
    await cluster.ask(ada, move(...lists))
    cluster.heal()
    await cluster.run(60_000)
    const restore = lost === 'move' ? beforeMove : backUp(cluster, server)
    expect(await afterLook(cluster, ben, ...lists)).toEqual([undefined, tipped])
    await restore([ada, ben])
    for (const each of [ben, ada]) {
      cluster.start(each)
      await cluster.run(60_000)
    }
    await afterLook(cluster, ben, ...lists)
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, tipped])
  })

  test('once a full server has room again, and the refused writes are retried', async () => {
    const cluster = await guardedCluster(1)
    const limit = async (keysMax: number) => {
      const { parts } = cluster.peer(server)
      parts.profile = { ...parts.profile, keysMax }
      await cluster.restart(server)
    }
    await limit(2)
    const ada = await cluster.client(own('u'))
    await cluster.ask(ada, peer => bills(peer, lists[0]).put('7', dinner))
    await goOffline(cluster, ada, ...lists)
    await cluster.ask(ada, move(...lists))
    cluster.heal()
    expect(await refusedOf(cluster, ada)).not.toEqual([])
    expect((await afterLook(cluster, ada, ...lists))[0]).toEqual(dinner)
    await limit(100)
    await cluster.ask(ada, async peer => {
      for (const write of peer.refused().snapshot()) await write.retry()
    })
    expect(await afterLook(cluster, ada, ...lists)).toEqual([undefined, dinner])
  })
})

test("the outbox lists a move's two writes, and not its forwarding address", async () => {
  const { cluster, ada } = await withLateTip(['u:firm'])
  await goOffline(cluster, ada, 'u:firm:new')
  await cluster.ask(ada, move('u:firm:new', 'u:firm:paid'))
  const unsent = await cluster.ask(ada, peer => peer.outbox())
  expect(unsent.map(({ list }) => list).toSorted()).toEqual(['u:firm:new', 'u:firm:paid'])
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
