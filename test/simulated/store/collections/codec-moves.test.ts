/** A codec's value that two devices have moved ends in one list. */
import { describe, expect, test } from 'vitest'
import { supersededWritesMax } from '../../../../src/dynamo/core/limits.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { encrypted, json, moveEntry, type Peer } from '../../../../src/entry/public.ts'
import { ada as server } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'
import { worldOf } from './move-histories.ts'

const lists = ['new', 'March', 'paid'] as const
type List = (typeof lists)[number]
type Act = (peer: Peer) => Promise<unknown>

const joined = (notes: readonly string[]) => notes.toSorted().join(' | ')

describe.each([
  ['a group', json<string>(), 'last-write-wins'],
  ['a ring', encrypted(json<string>(), [{ id: 'k', key: new Uint8Array(32).fill(7) }]), joined]
] as const)('in %s', (topology, codec, merge) => {
  const notes = (peer: Peer, list: List) => peer.collection('u', { codec, merge }).in(list)
  const move = (from: List, to: List, change?: (note: string) => string) => (peer: Peer) =>
    moveEntry(notes(peer, from), '7', { to: notes(peer, to), change })
  const write = (list: List, note: string) => (peer: Peer) =>
    notes(peer, list).update('7', () => note)
  const typeOn = (list: List, note: string): readonly Act[] =>
    Array.from({ length: supersededWritesMax + 2 }, () => write(list, note))
  const look = (peer: Peer) => Promise.all(lists.map(list => notes(peer, list).entries()))

  /** Ada acts first, and then Ben, who is offline. Resolves when he is back. */
  async function apart(ofAda: readonly Act[], ofBen: readonly Act[]) {
    const { cluster, devices } = await worldOf(topology)
    const [ada, ben, cem] = devices
    await cluster.ask(ada, write('new', 'Dinner'))
    await cluster.run(20_000)
    await cluster.ask(ben, look)
    cluster.network.isolate(ben)
    await cluster.run(30_000)
    for (const act of ofAda) await cluster.ask(ada, act)
    await cluster.run(1000)
    for (const act of ofBen) await cluster.ask(ben, act)
    cluster.heal()
    await cluster.run(40_000)
    /** The values of each list, on which all devices agree. */
    const stored = async () => {
      await cluster.run(30_000)
      const read = (peer: Peer) =>
        Promise.all(lists.map(async list => (await notes(peer, list).get('7')).values.toSorted()))
      const [first, ...others] = await Promise.all(devices.map(each => cluster.ask(each, read)))
      for (const other of others) expect(other).toEqual(first)
      return first
    }
    const afterLook = async () => {
      await cluster.ask(cem, look)
      return stored()
    }
    const shownIn = async (list: List) =>
      (await cluster.ask(ada, peer => notes(peer, list).get('7'))).value
    return { cluster, ben, devices, stored, afterLook, shownIn }
  }

  test('of two moves to different lists, the later one counts', async () => {
    const { afterLook } = await apart([move('new', 'March')], [move('new', 'paid')])
    expect(await afterLook()).toEqual([[], [], ['Dinner']])
  })

  test("a mover's screen that shows only the source is enough", async () => {
    const watch = async (peer: Peer) =>
      notes(peer, 'new')
        .live()
        .subscribe(() => undefined)
    const { stored } = await apart([move('new', 'March')], [watch, move('new', 'paid')])
    expect(await stored()).toEqual([[], [], ['Dinner']])
  })

  test.each(['Dinner', 'Lunch'])("all devices may repair Ada's %s at once", async note => {
    const ofAda = [move('new', 'March', () => note)]
    const { cluster, devices, stored } = await apart(ofAda, [move('new', 'paid')])
    await Promise.all(devices.map(each => cluster.ask(each, look)))
    // Each of them may have added her note.
    const distinct = (await stored())?.map(values => new Set(values))
    expect(distinct).toEqual([new Set(), new Set(), new Set(['Dinner', note])])
  })

  test.each([
    ['before her move', [write('new', 'Lunch'), move('new', 'March')]],
    ['by her move', [move('new', 'March', () => 'Lunch')]],
    ['after her move', [move('new', 'March'), write('March', 'Lunch')]],
    ['for a long time', [move('new', 'March'), ...typeOn('March', 'Lunch')]]
  ])('what Ada has written %s becomes a sibling', async (_when, ofAda) => {
    const { afterLook, shownIn } = await apart(ofAda, [move('new', 'paid')])
    expect(await afterLook()).toEqual([[], [], ['Dinner', 'Lunch']])
    expect(await shownIn('paid')).toContain('Lunch')
  })

  test("Ada's untouched copy does not win over Ben's edit", async () => {
    const ofBen = [write('new', 'Lunch'), move('new', 'paid')]
    const { afterLook, shownIn } = await apart([move('new', 'March')], ofBen)
    expect((await afterLook())?.slice(0, 2)).toEqual([[], []])
    expect(await shownIn('paid')).toBe(merge === joined ? 'Dinner | Lunch' : 'Lunch')
  })

  test('an equal value that the losing copy has got later is kept once', async () => {
    const { cluster, devices, afterLook } = await apart(
      [move('new', 'March')],
      [move('new', 'paid')]
    )
    await cluster.ask(devices[0], write('March', 'Dinner'))
    expect(await afterLook()).toEqual([[], [], ['Dinner']])
  })

  test('an edit follows although the next entry of its id has replaced the tombstone', async () => {
    const ofAda = [move('new', 'paid'), write('new', 'Taxi')]
    const { afterLook } = await apart(ofAda, [write('new', 'Lunch')])
    expect(await afterLook()).toEqual([['Taxi'], [], ['Dinner', 'Lunch']])
  })

  describe.each([
    ['new', [write('March', 'Taxi')]],
    ['much edited', typeOn('March', 'Taxi')]
  ])('a %s entry of the same id on the way', (_kind, taxi) => {
    const ofAda = [move('new', 'March'), move('March', 'paid'), ...taxi]

    test('does not stop an edit', async () => {
      const { afterLook } = await apart(ofAda, [write('new', 'Lunch')])
      expect(await afterLook()).toEqual([[], ['Taxi'], ['Dinner', 'Lunch']])
    })

    test('gets no edit of an entry that was deleted', async () => {
      const remove = (peer: Peer) => peer.batch(batch => batch.delete(notes(peer, 'paid'), '7'))
      const { afterLook } = await apart([...ofAda, remove], [write('new', 'Lunch')])
      expect(await afterLook()).toEqual([['Lunch'], ['Taxi'], []])
    })
  })

  test('the next entry of the id stays at the source of two moves', async () => {
    const ofAda = [move('new', 'March'), write('new', 'Taxi')]
    const { afterLook } = await apart(ofAda, [move('new', 'paid')])
    expect(await afterLook()).toEqual([['Taxi'], [], ['Dinner']])
  })
})

describe.each(['last-write-wins', joined] as const)('under access rules (%#)', merge => {
  const notes = (peer: Peer, list: List) =>
    peer.collection('u', { codec: json<string>(), merge }).in('firm').in(list)
  const move = (from: List, to: List) => (peer: Peer) =>
    moveEntry(notes(peer, from), '7', { to: notes(peer, to) })
  const write = (list: List, note: string) => (peer: Peer) =>
    notes(peer, list).update('7', () => note)

  /** The server gets the acts of Ada, then those of Cem, and last those of Ben. */
  async function inTurn(acts: readonly (readonly Act[])[], mayBenWriteMarch = true) {
    const cluster = await guardedCluster(1)
    const grants = lists
      .flatMap(list => own(`u:firm:${list}`).grants ?? [])
      .map((grant, at) => ({ ...grant, write: mayBenWriteMarch || lists[at] !== 'March' }))
    const [ada, cem] = [await cluster.client(own('u')), await cluster.client(own('u'))]
    const ben = await cluster.client(mayBenWriteMarch ? own('u') : { grants })
    const read = (peer: Peer) => Promise.all(lists.map(list => notes(peer, list).get('7')))
    await cluster.ask(ada, write('new', 'Dinner'))
    for (const each of [ada, cem, ben]) await cluster.ask(each, read)
    for (const each of [ada, cem, ben]) cluster.network.isolate(each)
    await cluster.run(30_000)
    const play = async (who: PeerId, ofWho: readonly Act[] = []): Promise<void> => {
      for (const act of ofWho) await cluster.ask(who, act)
      cluster.network.reconnect(who)
      // A device is gone as soon as it has nothing left to send.
      await cluster.ask(who, peer => peer.sent().catch(() => undefined))
      if (who !== ben || mayBenWriteMarch) await cluster.ask(who, peer => peer.forget())
    }
    for (const [at, who] of [ada, cem, ben].entries()) await play(who, acts[at])
    await cluster.run(10_000)
    const found = await cluster.ask(await cluster.client(own('u')), read)
    const outboxOfBen = () => cluster.ask(ben, peer => peer.outbox())
    const stored = found.map(({ values }) => values.toSorted())
    return { stored, shown: found.map(({ value }) => value), outboxOfBen }
  }

  test('of two moves to different lists, the first at the server counts', async () => {
    const { stored } = await inTurn([[move('new', 'March')], [], [move('new', 'paid')]])
    expect(stored).toEqual([[], ['Dinner'], []])
  })

  test("the second mover's edit becomes a sibling", async () => {
    const ofBen = [write('new', 'Lunch'), move('new', 'paid'), write('paid', 'Supper')]
    const { stored } = await inTurn([[move('new', 'March')], [], ofBen])
    expect(stored).toEqual([[], ['Dinner', 'Supper'], []])
  })

  test("the second mover's untouched copy does not win over an edit", async () => {
    const ofAda = [write('new', 'Lunch'), move('new', 'March')]
    const { shown } = await inTurn([ofAda, [], [move('new', 'paid')]])
    expect(shown).toEqual([undefined, merge === joined ? 'Dinner | Lunch' : 'Lunch', undefined])
  })

  test('a move takes along the edits that the server had first', async () => {
    const edits = [[write('new', 'Lunch')], [write('new', 'Supper')]]
    const { stored } = await inTurn([...edits, [move('new', 'paid')]])
    const kept = merge === joined ? ['Dinner', 'Lunch', 'Supper'] : ['Dinner', 'Supper']
    expect(stored).toEqual([[], [], kept])
  })

  test('an edit follows past another entry of its id', async () => {
    const ofAda = [move('new', 'March'), move('March', 'paid'), write('March', 'Taxi')]
    const { stored } = await inTurn([ofAda, [], [write('new', 'Lunch')]])
    expect(stored).toEqual([[], ['Taxi'], ['Dinner', 'Lunch']])
  })

  /** Ada has written "Dinner", and all three have read it. Ben and Cem are offline. */
  async function withTwoOffline() {
    const cluster = await guardedCluster(1)
    const client = () => cluster.client(own('u'))
    const [ada, ben, cem] = [await client(), await client(), await client()]
    const read = (peer: Peer) =>
      Promise.all(lists.map(async list => (await notes(peer, list).get('7')).values.toSorted()))
    await cluster.ask(ada, write('new', 'Dinner'))
    for (const each of [ben, cem]) await cluster.ask(each, read)
    for (const each of [ben, cem]) cluster.network.isolate(each)
    await cluster.run(30_000)
    /** The server refuses his late writes, and his page has not opened their collection yet. */
    const reloadOnline = async (who: PeerId): Promise<void> => {
      await cluster.restart(who)
      cluster.network.reconnect(who)
      await cluster.run(30_000)
    }
    const afterOpening = async (who: PeerId) => {
      await cluster.ask(who, read)
      await cluster.run(120_000)
      return cluster.ask(ada, read)
    }
    return { cluster, ada, ben, cem, reloadOnline, afterOpening }
  }

  test('a refused edit follows although a write has superseded the tombstone since', async () => {
    const { cluster, ada, ben, reloadOnline, afterOpening } = await withTwoOffline()
    await cluster.ask(ben, write('new', 'Lunch'))
    await cluster.ask(ada, move('new', 'March'))
    await reloadOnline(ben)
    await cluster.ask(ada, write('new', 'Taxi'))
    expect(await afterOpening(ben)).toEqual([['Taxi'], ['Dinner', 'Lunch'], []])
  })

  test("a second mover finds an entry whose past only a repair's delete knows", async () => {
    const { cluster, ada, ben, cem, reloadOnline, afterOpening } = await withTwoOffline()
    await cluster.ask(ben, move('new', 'paid'))
    await cluster.ask(cem, write('new', 'Lunch'))
    await cluster.ask(cem, move('new', 'March'))
    await cluster.ask(ada, write('new', 'Supper'))
    await reloadOnline(cem)
    await afterOpening(cem)
    await cluster.ask(ada, move('March', 'new'))
    await reloadOnline(ben)
    const found = await afterOpening(ben)
    expect(found.filter(values => values.length > 0)).toHaveLength(1)
  })

  test('two refused movers do not delete their equal copies in favour of each other', async () => {
    const { cluster, ada, ben, cem, reloadOnline } = await withTwoOffline()
    const read = (peer: Peer) => Promise.all(lists.map(list => notes(peer, list).get('7')))
    // Ada has written both destinations, so her stored moves seem to lead to either.
    for (const act of [move('new', 'March'), move('March', 'paid'), move('paid', 'new')])
      await cluster.ask(ada, act)
    cluster.heal()
    await cluster.run(60_000)
    for (const each of [ben, cem]) await cluster.ask(each, read)
    for (const each of [ben, cem]) cluster.network.isolate(each)
    await cluster.run(30_000)
    await cluster.ask(ada, peer => moveEntry(notes(peer, 'new'), '7', { newId: '8' }))
    await cluster.run(1000)
    const moveAsLunch = (to: List) => (peer: Peer) =>
      moveEntry(notes(peer, 'new'), '7', { to: notes(peer, to), change: () => 'Lunch' })
    await cluster.ask(ben, moveAsLunch('March'))
    await cluster.ask(cem, moveAsLunch('paid'))
    await reloadOnline(cem)
    // Ben sends his copy, and loses his connection just as his device deletes it again.
    const isSending = async (peer: Peer) =>
      (await peer.outbox()).some(({ list }) => list === 'u:firm:March')
    cluster.network.reconnect(ben)
    while (await cluster.ask(ben, isSending)) await cluster.run(20)
    for (let ms = 0; ms < 5000 && !(await cluster.ask(ben, isSending)); ms++) await cluster.run(1)
    cluster.network.isolate(ben)
    expect(await cluster.ask(ben, isSending)).toBe(true)
    await cluster.ask(cem, read)
    await cluster.run(120_000)
    cluster.heal()
    await cluster.run(120_000)
    const ofAda = await cluster.ask(ada, peer => notes(peer, 'new').get('8'))
    const found = [ofAda, ...(await cluster.ask(ada, read))]
    expect(found.flatMap(({ values }) => values)).toContain('Lunch')
  })

  test('an edit of a stray stays at the source if the moved entry has been deleted', async () => {
    const cluster = await guardedCluster(1)
    const ben = await cluster.client(own('u'))
    await cluster.ask(ben, write('new', 'Dinner'))
    const { context } = await cluster.ask(server, peer => notes(peer, 'new').get('7'))
    await cluster.ask(ben, move('new', 'March'))
    const moved = await cluster.ask(ben, peer => notes(peer, 'March').get('7'))
    await cluster.ask(ben, peer => notes(peer, 'March').delete('7', moved.context))
    // No server refuses the late edit of a server.
    await cluster.ask(server, peer => notes(peer, 'new').put('7', context, 'Lunch'))
    await cluster.ask(ben, write('new', 'Supper'))
    await cluster.run(30_000)
    expect(await cluster.ask(ben, peer => peer.outbox())).toEqual([])
    const { values } = await cluster.ask(server, peer => notes(peer, 'new').get('7'))
    expect(values).toContain('Supper')
  })

  test('a second mover who may not write the first list gets his value back', async () => {
    const ofBen = [move('new', 'paid'), write('paid', 'Caviar')]
    const { stored, outboxOfBen } = await inTurn([[move('new', 'March')], [], ofBen], false)
    expect(stored).toEqual([[], ['Dinner'], []])
    const values = [json().encode('Caviar')]
    expect(await outboxOfBen()).toMatchObject([{ state: 'refused', values }])
  })
})

test.each(['edits', 'moves'])('a late edit beside two moves follows if Ben %s it', async act => {
  const { cluster, devices } = await worldOf('a group')
  const [ada, ben, cem] = devices
  const notes = (peer: Peer, list: List) =>
    peer.collection('u', { codec: json<string>(), merge: joined }).in(list)
  const look = async (peer: Peer) => {
    const pages = await Promise.all(lists.map(list => notes(peer, list).entries()))
    return pages.flatMap(({ entries }) => entries.map(({ value }) => value))
  }
  const move = (to: List, newId?: string) => (peer: Peer) =>
    moveEntry(notes(peer, 'new'), '7', { to: notes(peer, to), newId })
  const write = (note: string) => (peer: Peer) => notes(peer, 'new').update('7', () => note)
  await cluster.ask(ada, write('Dinner'))
  await cluster.run(20_000)
  for (const each of devices) cluster.network.isolate(each)
  await cluster.run(30_000)
  await cluster.ask(ada, move('March'))
  await cluster.ask(cem, move('paid'))
  await cluster.ask(ben, write('Lunch'))
  // No page has the collection open when the writes meet, so nobody repairs before Ben acts.
  for (const each of devices) await cluster.restart(each)
  cluster.heal()
  await cluster.run(60_000)
  await cluster.ask<unknown>(ben, act === 'edits' ? write('Supper') : move('new', '8'))
  for (const each of devices) {
    await cluster.ask(each, look)
    await cluster.run(30_000)
  }
  expect(await cluster.ask(ada, look)).toEqual([
    expect.stringContaining(act === 'edits' ? 'Supper' : 'Lunch')
  ])
})

test('a repair spares a write that two peers have stored, each under its own dot', async () => {
  const { cluster, devices } = await worldOf('a group')
  const [ada, ben, cem] = devices
  const notes = (peer: Peer, list: List) =>
    peer.collection('u', { codec: json<string>(), merge: joined }).in(list)
  const look = (peer: Peer) =>
    Promise.all(lists.map(async list => (await notes(peer, list).get('7')).values.toSorted()))
  await cluster.ask(ada, peer => notes(peer, 'new').put('7', null, 'Dinner'))
  await cluster.run(20_000)
  cluster.network.isolate(ben)
  await cluster.ask(ada, peer => moveEntry(notes(peer, 'new'), '7', { to: notes(peer, 'paid') }))
  await cluster.run(30_000)
  cluster.network.isolate(cem)
  await cluster.run(30_000)
  await cluster.ask(ben, peer => notes(peer, 'new').update('7', () => 'Lunch'))
  for (const each of [ada, cem])
    await cluster.ask(each, peer =>
      notes(peer, 'paid').update('7', () => 'Supper', { requestId: '1'.repeat(32) })
    )
  cluster.heal()
  await cluster.run(60_000)
  await cluster.ask(ben, look)
  await cluster.run(30_000)
  expect(await cluster.ask(ada, look)).toEqual([[], [], ['Lunch', 'Supper']])
})
