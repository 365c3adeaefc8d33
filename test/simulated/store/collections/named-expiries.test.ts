/** An expiry that somebody has named stands beside the concurrent writes that have named none. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import {
  encrypted,
  json,
  moveEntry,
  record,
  text,
  type Peer
} from '../../../../src/entry/public.ts'
import { sample } from '../../../setup/sample.ts'
import { worldOf, type Topology } from './move-histories.ts'

type Expiry = { readonly expiresAt?: number | undefined }
type Write = (peer: Peer, id: string, note: string, options: Expiry) => Promise<unknown>

const records = (peer: Peer) => peer.collection('u', { of: record({ note: text() }) }).in('records')
const values = (peer: Peer) =>
  peer.collection('u', { codec: json<{ note: string }>(), merge: 'last-write-wins' }).in('values')
const collections = { records, values }
type Kind = keyof typeof collections

const updates: Record<Kind, readonly Write[]> = {
  records: [
    (peer, id, note, options) => records(peer).update(id, () => ({ note }), options),
    (peer, id, note, options) =>
      peer.batch(batch => batch.update(records(peer), id, () => ({ note }), options))
  ],
  values: [(peer, id, note, options) => values(peer).update(id, () => ({ note }), options)]
}
const puts: Record<Kind, readonly Write[]> = {
  records: [
    (peer, id, note, options) => records(peer).put(id, { note }, options),
    (peer, id, note, options) =>
      peer.batch(batch => batch.put(records(peer), id, { note }, options))
  ],
  values: [
    async (peer, id, note, options) =>
      values(peer).put(id, (await values(peer).get(id)).context, { note }, options)
  ]
}

async function scene(topology: Topology, seed = 1) {
  const { cluster, devices } = await worldOf(topology, seed)
  const nowMs = () => cluster.peer(devices[0]).clock.wallMs()
  const startMs = Math.floor(nowMs())
  for (const device of devices)
    await cluster.ask(device, async peer => {
      records(peer)
        .live()
        .subscribe(() => undefined)
      values(peer)
        .live()
        .subscribe(() => undefined)
    })
  await cluster.run(3000)
  const setOnline = async (isOnline: boolean, ...which: readonly PeerId[]): Promise<void> => {
    for (const device of which) await cluster.ask(device, async peer => peer.cutNetwork(!isOnline))
    await cluster.run(isOnline ? 20_000 : 10_000)
  }
  /** The entry as all devices show it. */
  const shown = async (id: string, kind: Kind = 'records') => {
    const reads: { note: string | undefined; expiresAt: number | undefined }[] = []
    for (const device of devices) {
      const { value, expiresAt } = await cluster.ask(device, async peer =>
        collections[kind](peer).get(id)
      )
      reads.push({ note: value?.note, expiresAt })
    }
    expect(reads).toEqual(devices.map(() => reads[0]))
    return reads[0]
  }
  const write = (device: PeerId, note: string, expiresAt?: number) =>
    cluster.ask(device, peer => records(peer).update('door', () => ({ note }), { expiresAt }))
  const second = (count: number): number => startMs + count * 1000
  const runTo = (atMs: number) => cluster.run(atMs - nowMs())
  return { cluster, devices, setOnline, shown, write, second, runTo }
}

const topologies = ['a group', 'a ring', 'clients'] as const
const seeds = Array.from({ length: sample(12) }, (_, at) => at + 1)

test.each(seeds)(
  'the longest of the expiries that were named apart holds, or else the old one (seed %d)',
  async seed => {
    const random = prng(`expiries ${seed}`)
    const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item
    const { cluster, devices, setOnline, shown, second, runTo } = await scene(
      topologies[seed % 3] as Topology,
      seed
    )
    const times = [second(200), second(260), second(320), Infinity]
    let notes = 0
    /** Makes a write that is allowed while the entry has the expiry `before`. */
    const write = (device: PeerId, id: string, kind: Kind, before: number, named?: number) => {
      const mayPut = named !== undefined || before === Infinity
      const call = pick(mayPut ? [...updates[kind], ...puts[kind]] : updates[kind])
      return cluster.ask(device, peer => call(peer, id, `note ${notes++}`, { expiresAt: named }))
    }
    const entries = Array.from({ length: 24 }, (_, at) => ({
      id: `${at}`,
      kind: pick(['records', 'values'] as const),
      old: Infinity,
      named: [] as number[]
    }))
    for (const entry of entries)
      for (let count = random.below(3); count >= 0; count--) {
        const named = pick([undefined, undefined, undefined, ...times])
        await write(devices[0], entry.id, entry.kind, entry.old, named)
        entry.old = named ?? entry.old
      }
    await cluster.run(5000)
    await setOnline(false, ...devices)
    for (const entry of entries)
      for (const device of devices) {
        const named = random.below(3) === 0 ? pick(times) : undefined
        if (random.below(2) === 0) await write(device, entry.id, entry.kind, entry.old)
        if (named === undefined) continue
        entry.named.push(named)
        await write(device, entry.id, entry.kind, entry.old, named)
        if (random.below(2) === 0) await write(device, entry.id, entry.kind, named)
      }
    for (const device of seed % 2 === 0 ? devices : devices.toReversed())
      await setOnline(true, device)
    const expiryOf = ({ old, named }: (typeof entries)[number]): number =>
      named.length === 0 ? old : Math.max(...named)
    // An edit of the merged entry must keep the outcome.
    for (const entry of entries)
      if (random.below(3) === 0) await write(pick(devices), entry.id, entry.kind, expiryOf(entry))
    await cluster.run(5000)
    for (const entry of entries) {
      const { expiresAt = Infinity } = (await shown(entry.id, entry.kind)) ?? {}
      expect({ ...entry, expiresAt }).toEqual({ ...entry, expiresAt: expiryOf(entry) })
    }
    await runTo(second(290))
    for (const entry of entries) {
      const isShown = (await shown(entry.id, entry.kind))?.note !== undefined
      expect({ ...entry, isShown }).toEqual({ ...entry, isShown: expiryOf(entry) > second(290) })
    }
  }
)

describe('Ada adds an expiry to a door code, while Ben is offline', () => {
  async function story() {
    const played = await scene('clients')
    const { cluster, devices, write, setOnline, second } = played
    const [ada, ben] = devices
    await write(ada, 'code')
    await cluster.run(2000)
    await setOnline(false, ben)
    await write(ada, 'guest', second(60))
    return { ...played, ada, ben }
  }

  test('his edit does not bring the code back if it arrives after that time', async () => {
    const { ben, write, setOnline, shown, second, runTo } = await story()
    await write(ben, 'edited')
    await runTo(second(90))
    await setOnline(true, ben)
    expect(await shown('door')).toEqual({})
  })

  test('an edit that he makes after that time stays', async () => {
    const { ben, write, setOnline, shown, second, runTo } = await story()
    await runTo(second(90))
    await write(ben, 'edited')
    await setOnline(true, ben)
    expect(await shown('door')).toEqual({ note: 'edited' })
  })

  test('his edit follows her renewals, however many', async () => {
    const { ada, ben, write, setOnline, shown, second, runTo } = await story()
    for (let more = 1; more <= 40; more++) await write(ada, `guest ${more}`, second(100 + more))
    await runTo(second(70))
    await write(ben, 'edited')
    await setOnline(true, ben)
    expect(await shown('door')).toEqual({ note: 'edited', expiresAt: second(140) })
  })

  test('his edit does not make the next code permanent', async () => {
    const { ada, ben, write, setOnline, shown, second, runTo } = await story()
    await write(ben, 'edited')
    await runTo(second(70))
    await write(ada, 'next guest', second(200))
    await setOnline(true, ben)
    expect(await shown('door')).toEqual({ note: 'next guest', expiresAt: second(200) })
  })
})

const deletes: Record<Kind, (peer: Peer, id: string) => Promise<unknown>> = {
  records: (peer, id) => records(peer).delete(id),
  values: async (peer, id) => values(peer).delete(id, (await values(peer).get(id)).context)
}

describe.each(topologies)('in %s, beside a delete and a put of the same id', topology => {
  test.each([0, 1])('a named expiry holds (device %d is back first)', async first => {
    const { cluster, devices, setOnline, shown, second } = await scene(topology)
    const [ada, ben] = devices
    const soon = second(600)
    const cases = (['records', 'values'] as const).flatMap(kind =>
      [...puts[kind], ...updates[kind]].flatMap((call, at) =>
        [
          { anewBy: ada, byAda: soon, expiresAt: soon },
          { anewBy: ada, old: second(900), byAda: soon, expiresAt: soon },
          { anewBy: ada, byAda: soon, byBen: Infinity },
          { anewBy: ben, isUndo: true, byAda: soon, expiresAt: soon },
          { anewBy: ben, isUndo: true, byAda: soon, byBen: Infinity }
        ].map((each, number) => ({ ...each, kind, call, id: `${at} ${number}` }))
      )
    )
    for (const { kind, id, old } of cases)
      for (const note of ['draft', 'code'])
        await cluster.ask(ada, peer =>
          (updates[kind][0] as Write)(peer, id, note, { expiresAt: old })
        )
    await cluster.run(5000)
    await setOnline(false, ada, ben)
    for (const { kind, id, call, anewBy, isUndo, byAda, byBen } of cases)
      for (const device of [ada, ben])
        await cluster.ask(device, async peer => {
          const options = { expiresAt: device === ada ? byAda : byBen }
          if (device !== anewBy) return (updates[kind][0] as Write)(peer, id, 'edited', options)
          await deletes[kind](peer, id)
          return call(peer, id, isUndo ? 'code' : 'next guest', options)
        })
    for (const device of first === 0 ? [ada, ben] : [ben, ada]) await setOnline(true, device)
    for (const { kind, id, expiresAt } of cases)
      expect(await shown(id, kind), `${kind} ${id}`).toEqual({
        note: expect.any(String),
        expiresAt
      })
  })
})

test('a new booking does not end with the deleted code that Ada has given an expiry', async () => {
  const { cluster, devices, setOnline, write, shown, second, runTo } = await scene('a ring')
  const [ada, ben] = devices
  await write(ada, 'code')
  await cluster.run(2000)
  await setOnline(false, ben)
  await write(ada, 'guest', second(60))
  await cluster.ask(ben, peer => deletes.records(peer, 'door'))
  await write(ben, 'booking')
  await setOnline(true, ben)
  await runTo(second(70))
  expect(await shown('door')).toEqual({ note: 'booking' })
})

describe('Ben puts a booking offline, without having read the code that Ada has put', () => {
  async function story(topology: Topology, put: Write, options: Expiry = {}) {
    const played = await scene(topology)
    const { cluster, devices, write, setOnline, second } = played
    const [ada, ben] = devices
    const list = await cluster.ask(ben, async peer => peer.refused())
    await cluster.ask(ben, async () => list.subscribe(() => undefined))
    await setOnline(false, ben)
    await cluster.ask(ben, peer => put(peer, 'door', 'booked', options))
    await write(ben, 'booking')
    await write(ada, 'code', second(60))
    await setOnline(true, ben)
    return { ...played, refused: await cluster.ask(ben, async () => list.snapshot()) }
  }
  const [put] = puts.records as [Write]

  test.each(puts.records)('a server refuses it, and his device keeps it (%#)', async call => {
    const { shown, second, refused } = await story('clients', call)
    expect(await shown('door')).toEqual({ note: 'code', expiresAt: second(60) })
    expect(refused).toMatchObject([{ error: { code: 'ERR_REJECTED' } }])
  })

  test.each(['a group', 'a ring'] as const)('in %s it stays, and her code ends', async topology => {
    const { shown, second, runTo, refused } = await story(topology, put)
    expect(await shown('door')).toEqual({ note: 'code' })
    await runTo(second(70))
    expect(await shown('door')).toEqual({ note: 'booking' })
    expect(refused).toEqual([])
  })

  test('if he names Infinity, both stay', async () => {
    const { shown, second, runTo, refused } = await story('clients', put, { expiresAt: Infinity })
    await runTo(second(70))
    expect(await shown('door')).toEqual({ note: 'code' })
    expect(refused).toEqual([])
  })
})

describe.each(['a group', 'clients'] as const)('in %s, beside a move', topology => {
  test.each(['records', 'values'] as const)('an expiry of %s holds as at one key', async kind => {
    const { cluster, devices, setOnline, shown, second } = await scene(topology)
    const [ada, ben] = devices
    const [update] = updates[kind] as [Write]
    const [soon, later] = [second(600), second(900)]
    const cases = [
      { inMove: soon, expiresAt: soon },
      { old: later, inMove: soon, expiresAt: soon },
      { afterMove: soon, expiresAt: soon },
      { byBen: soon, expiresAt: soon },
      { inMove: soon, byBen: later, expiresAt: later },
      { inMove: soon, byBen: Infinity },
      { old: soon, byBen: Infinity },
      { inMove: Infinity, byBen: soon }
    ]
    for (const [at, { old }] of cases.entries())
      await cluster.ask(ada, peer => update(peer, `${at}`, 'code', { expiresAt: old }))
    await cluster.run(5000)
    await setOnline(false, ben)
    for (const [at, { inMove, afterMove, byBen }] of cases.entries()) {
      const newId = `moved ${at}`
      await cluster.ask(ada, async peer => {
        await moveEntry(collections[kind](peer), `${at}`, { newId, expiresAt: inMove })
        if (afterMove) await update(peer, newId, 'guest', { expiresAt: afterMove })
      })
      await cluster.ask(ben, peer => update(peer, `${at}`, 'edited', { expiresAt: byBen }))
    }
    await setOnline(true, ben)
    await cluster.run(60_000)
    for (const [at, each] of cases.entries()) {
      expect(await shown(`${at}`, kind)).toEqual({})
      const moved = await shown(`moved ${at}`, kind)
      expect(moved, JSON.stringify(each)).toEqual({ note: 'edited', expiresAt: each.expiresAt })
    }
  })
})

describe.each(topologies)('in %s, Ben changes only the expiry beside a move', topology => {
  test.each([0, 1])('it holds at the new key (device %d is back first)', async first => {
    const { cluster, devices, setOnline, shown, second, runTo } = await scene(topology)
    const [ada, ben, cleo] = devices
    const [soon, later] = [second(200), second(900)]
    const cases = (['records', 'values'] as const).flatMap(kind =>
      [
        { old: soon, byBen: later, expiresAt: later },
        { old: soon, byBen: Infinity },
        { byBen: later, expiresAt: later },
        { old: second(2000), byBen: later, expiresAt: later },
        // Cleo has the moved entry, and names her expiry without having seen Ben's confirmation.
        { byBen: Infinity, byCleo: soon },
        { old: later, byBen: later, byCleo: soon, expiresAt: later }
      ].map((each, at) => ({ ...each, kind, update: updates[kind][0] as Write, id: `${at}` }))
    )
    for (const { update, id, old } of cases)
      await cluster.ask(ada, peer => update(peer, id, 'code', { expiresAt: old }))
    await cluster.run(5000)
    await setOnline(false, ben, ...(first === 0 ? [] : [ada]))
    for (const { update, kind, id, byBen } of cases) {
      await cluster.ask(ada, peer => moveEntry(collections[kind](peer), id, { newId: `to ${id}` }))
      await cluster.ask(ben, peer => update(peer, id, 'code', { expiresAt: byBen }))
    }
    const nameAtNewKey = async (device: PeerId): Promise<void> => {
      for (const { update, id, byCleo: expiresAt } of cases)
        if (expiresAt)
          await cluster.ask(device, peer => update(peer, `to ${id}`, 'code', { expiresAt }))
    }
    if (first === 0) {
      await cluster.run(5000)
      await setOnline(false, cleo)
      await nameAtNewKey(cleo)
    } else await nameAtNewKey(ada)
    for (const device of [ben, ada, cleo]) await setOnline(true, device)
    await runTo(second(230))
    for (const { kind, id, expiresAt } of cases) {
      expect(await shown(id, kind), `${kind} ${id}`).toEqual({})
      expect(await shown(`to ${id}`, kind), `${kind} ${id}`).toEqual({ note: 'code', expiresAt })
    }
  })
})

// This is a limit that Guarantees lists. Ben's naming changes nothing at the new key, because Ada's
// lasts as long, so no repair records it there. Cleo's cut of Ada's origin then ends them both.
test("Cleo's expiry ends a confirmation that a move with the same expiry has hidden", async () => {
  const { cluster, devices, setOnline, shown, second, runTo } = await scene('a ring')
  const [ada, ben, cleo] = devices
  const name = (device: PeerId, id: string, expiresAt: number) =>
    cluster.ask(device, peer => records(peer).update(id, () => ({ note: 'code' }), { expiresAt }))
  await name(ada, '1', second(900))
  await cluster.run(5000)
  await setOnline(false, ben)
  await name(ben, '1', Infinity)
  await cluster.ask(ada, peer => moveEntry(records(peer), '1', { newId: '2', expiresAt: Infinity }))
  await cluster.run(5000)
  await setOnline(false, cleo)
  await name(cleo, '2', second(200))
  for (const device of [ben, cleo]) await setOnline(true, device)
  await runTo(second(230))
  expect([await shown('1'), await shown('2')]).toEqual([{}, {}])
})

describe.each(topologies)('in %s, Ada undoes a delete and names the old expiry', topology => {
  type List = ReturnType<typeof records>
  type Undo = (
    peer: Peer,
    list: List,
    id: string,
    old: { note: string },
    options: Expiry
  ) => Promise<unknown>
  const undos: readonly Undo[] = [
    (_, list, id, old, options) => list.put(id, old, options),
    (_, list, id, old, options) => list.update(id, now => now ?? old, options),
    (peer, list, id, old, options) => peer.batch(batch => batch.put(list, id, old, options)),
    (peer, list, id, old, options) =>
      peer.batch(batch => batch.update(list, id, now => now ?? old, options))
  ]
  const orders = [
    'after reading his edit',
    'after his edit, unread',
    'offline after his edit',
    'before his edit',
    'offline before his edit'
  ] as const
  test.each(orders)("Ben's expiry stays if she undoes %s", async order => {
    const { cluster, devices, setOnline, second, runTo } = await scene(topology)
    const [ada, ben] = devices
    const [soon, old, later] = [second(200), second(300), second(900)]
    const secret = encrypted(record({ note: text() }), [
      { id: 'key', key: new Uint8Array(32).fill(7) }
    ])
    // She watches only the first list, so her copies of the others are outdated.
    const lists = [
      records,
      (peer: Peer) => records(peer).in('unwatched'),
      (peer: Peer) => peer.collection('u', { of: secret }).in('secrets')
    ]
    const cases = lists.flatMap(of =>
      undos.flatMap((undo, at) =>
        [later, Infinity, soon, undefined].map(byBen => ({
          id: `${at} ${byBen}`,
          of,
          undo,
          byBen
        }))
      )
    )
    await cluster.ask(ada, async peer => {
      for (const { of, id } of cases) await of(peer).put(id, { note: 'milk' }, { expiresAt: old })
    })
    const read = (device: PeerId) =>
      cluster.ask(device, peer => Promise.all(cases.map(({ of, id }) => of(peer).get(id))))
    await cluster.run(2000)
    await read(ben)
    const deleted = await read(ada)
    await setOnline(false, ben)
    for (const { of, id, byBen: expiresAt } of cases) {
      await cluster.ask(ben, peer => of(peer).update(id, () => ({ note: 'soy' }), { expiresAt }))
      await cluster.ask(ada, peer => of(peer).delete(id))
    }
    if (order.startsWith('offline')) await setOnline(false, ada)
    if (order.includes('after')) await setOnline(true, ben)
    if (order === 'after reading his edit') await read(ada)
    for (const [at, { of, id, undo }] of cases.entries()) {
      const { value = { note: '' }, expiresAt } = deleted[at] ?? {}
      await cluster.ask(ada, peer => undo(peer, of(peer), id, value, { expiresAt }))
    }
    await setOnline(true, ada, ben)
    const expectAll = async (nowMs: number): Promise<void> => {
      for (const device of devices)
        expect((await read(device)).map(each => [each.value?.note, each.expiresAt])).toEqual(
          cases.map(({ byBen = old }) =>
            byBen < nowMs ? [undefined, undefined] : ['soy', byBen < Infinity ? byBen : undefined]
          )
        )
    }
    await expectAll(0)
    await runTo(second(310))
    await expectAll(second(310))
  })
})

describe('Ben prolongs and revives an entry that Ada has deleted', () => {
  async function story(oldSecond: number) {
    const played = await scene('clients')
    const { cluster, devices, write, setOnline, second } = played
    const [ada, ben] = devices
    const expiresAt = second(oldSecond)
    await write(ada, 'milk', expiresAt)
    await cluster.run(2000)
    const { value = { note: '' } } = await cluster.ask(ada, peer => records(peer).get('door'))
    await setOnline(false, ben)
    await write(ben, 'soy', second(900))
    await cluster.ask(ada, peer => deletes.records(peer, 'door'))
    await setOnline(true, ben)
    const put = (named = expiresAt) =>
      cluster.ask(ada, peer => records(peer).put('door', value, { expiresAt: named }))
    return { ...played, put }
  }

  test('an undo after the old time leaves it alone', async () => {
    const { put, shown, second, runTo } = await story(40)
    await runTo(second(45))
    await put()
    await runTo(second(50))
    expect(await shown('door')).toEqual({ note: 'soy', expiresAt: second(900) })
  })

  test('an undo that names another expiry sets it', async () => {
    const { cluster, put, shown, second } = await story(300)
    await put(second(400))
    await cluster.run(2000)
    expect(await shown('door')).toEqual({ note: 'soy', expiresAt: second(400) })
  })

  test('a put after the undo sets the old expiry', async () => {
    const { cluster, put, shown, second } = await story(300)
    await put()
    await put()
    await cluster.run(2000)
    expect(await shown('door')).toEqual({ note: 'milk', expiresAt: second(300) })
  })
})

test("Ada's undo does not take the shorter expiry of another entry under the same id", async () => {
  const { cluster, devices, write, shown, second } = await scene('clients')
  const [ada, ben] = devices
  const expiresAt = second(900)
  await write(ada, 'milk', expiresAt)
  const { value = { note: '' } } = await cluster.ask(ada, peer => records(peer).get('door'))
  await cluster.ask(ada, peer => deletes.records(peer, 'door'))
  await cluster.run(2000)
  await write(ben, 'tea', second(200))
  await cluster.run(2000)
  await cluster.ask(ada, peer => records(peer).put('door', value, { expiresAt }))
  await cluster.run(2000)
  expect(await shown('door')).toMatchObject({ expiresAt })
})
