/**
 * What a device shows of a list: from its disk at once, then by the feed, and right in the end
 * whatever its disk or an owner has lost.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { itemKey } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { text } from '../../../../src/entry/nodejs.ts'
import { keptKey, prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { Collection, LiveEntries } from '../../../../src/store/api/collections.ts'
import type { WatchRangeOptions } from '../../../../src/store/api/requests.ts'
import { cursorKey } from '../../../../src/store/sync/local/cache-row-writing.ts'
import { utf8 } from '../../../../src/store/support/text.ts'
import { ada, addTab, ben, clusterOf, cutOff, holders } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

type Notes = Pick<Collection<string>, 'put' | 'delete' | 'live' | 'liveEntry' | 'entries' | 'get'>

const idOf = (number: number): string => `${number}`.padStart(4, '0')
const rowOf = (id: string): Uint8Array => keptKey(itemKey(utf8('notes'), utf8(id)))
const cursorRow = cursorKey(utf8('notes'))

function notesAt<Answer>(
  cluster: Cluster,
  peer: PeerId,
  use: (notes: Notes) => Answer | Promise<Answer>
): Promise<Answer> {
  return cluster.ask(peer, async each => use(each.collection('notes', { of: text() })))
}

async function add(cluster: Cluster, from: number, count: number): Promise<void> {
  await notesAt(cluster, ada, notes =>
    Promise.all(Array.from({ length: count }, (_, index) => notes.put(idOf(from + index), 'new')))
  )
}

/** One server with a list of this many notes, and a device that owns nothing. */
async function withNotes(
  count: number
): Promise<{ readonly cluster: Cluster; readonly device: PeerId }> {
  const cluster = await clusterOf(1)
  await add(cluster, 0, count)
  return { cluster, device: await addTab(cluster, 0) }
}

interface Screen {
  readonly states: LiveEntries<string>[]
  readonly last: () => LiveEntries<string>
  readonly ids: () => readonly string[]
  readonly close: () => void
}

async function show(
  cluster: Cluster,
  device: PeerId,
  options?: WatchRangeOptions
): Promise<Screen> {
  const states: LiveEntries<string>[] = []
  const list = await notesAt(cluster, device, notes => notes.live(options))
  const close = list.subscribe(state => state.isKnown && states.push(state))
  await cluster.run(2000)
  return {
    states,
    last: list.snapshot,
    ids: () => list.snapshot().entries.map(({ id }) => id),
    close
  }
}

/** The bytes of items that servers send while `act` runs, and for ten seconds after it. */
async function bytesOf(cluster: Cluster, act: () => Promise<unknown>): Promise<number> {
  let bytes = 0
  cluster.observer = {
    framed: (_from, { type }, length) => void (bytes += /^(list-|fetched)/.test(type) ? length : 0)
  }
  await act()
  await cluster.run(10_000)
  cluster.observer = {}
  return bytes
}

/** Changes a stopped device's disk behind its back. */
async function deleteRows(
  cluster: Cluster,
  device: PeerId,
  ...rows: readonly Uint8Array[]
): Promise<void> {
  const { storage } = cluster.peer(device)
  const deleting = async (): Promise<void> => {
    await storage.open()
    await storage.write(rows.map(key => ({ type: 'delete', key })))
    await storage.close()
  }
  await Promise.all([deleting(), cluster.run(1000)])
}

describe('a live list', () => {
  test.each([
    ['with', {}],
    ['without', { gravesBytesMax: 0 }]
  ])(
    'does not show again what its own replica has dropped, because it was deleted while the device was away (%s graves)',
    async (_, graves) => {
      const cluster = await clusterOf(2, { tombstoneGraceMs: 60_000, profile: () => graves })
      const device = await addTab(cluster, 1)
      await cluster.run(70_000)
      await add(cluster, 0, 2)
      await cluster.run(2000)
      expect(cluster.peer(device).storage.rows(prefixes.row)).toHaveLength(2)
      await cluster.stop(device)
      cluster.peer(ada).evict(device)
      await cluster.run(8000)
      await notesAt(cluster, ada, notes => notes.delete(idOf(0)))
      await cluster.run(90_000)
      cluster.start(device)
      await cluster.run(20_000)
      await cutOff(cluster, device)
      expect((await show(cluster, device)).ids()).toEqual([idOf(1)])
    }
  )

  test('receives one edit at the same small cost, however long it is', async () => {
    const costs: number[] = []
    for (const count of [10, 200]) {
      const { cluster, device } = await withNotes(count)
      const screen = await show(cluster, device)
      costs.push(
        await bytesOf(cluster, () => notesAt(cluster, ada, notes => notes.put(idOf(3), 'edited')))
      )
      expect(screen.last().entries[3]).toEqual({ id: idOf(3), value: 'edited' })
    }
    expect(Math.max(...costs)).toBeLessThan(400)
  })

  test('is shown from the disk after a reload, and then only the changes travel', async () => {
    const { cluster, device } = await withNotes(200)
    const whole = await bytesOf(cluster, () => show(cluster, device))
    await cluster.stop(device)
    await notesAt(cluster, ada, notes =>
      Promise.all([notes.put(idOf(3), 'edited'), notes.delete(idOf(4))])
    )
    cluster.partition([device], [ada])
    cluster.start(device)
    const screen = await show(cluster, device)
    expect([screen.ids().length, screen.last()]).toMatchObject([
      200,
      { from: 'kept', isWhole: true }
    ])
    const changes = await bytesOf(cluster, () => (cluster.heal(), cluster.run(30_000)))
    expect([screen.ids().length, screen.last().entries[3]?.value, screen.last().from]).toEqual([
      199,
      'edited',
      'owners'
    ])
    expect(changes).toBeLessThan(whole / 10)
  })

  test('stores each page in one commit with its cursor', async () => {
    const { cluster, device } = await withNotes(5)
    await show(cluster, device)
    const commits: string[] = []
    cluster.peer(device).storage.onDurable = batch =>
      void commits.push(batch.map(({ key }) => String.fromCharCode(key[0] ?? 0)).join(''))
    await add(cluster, 5, 1)
    await cluster.run(1000)
    expect(commits.filter(letters => /[kc]/.test(letters))).toEqual(['kc'])
  })

  test.each([
    ['has no cursor, as an earlier release left it', cursorRow],
    ['lacks an item that its cursor stands for', rowOf(idOf(2))]
  ])('is read again without going blank when the disk %s', async (_what, lostRow) => {
    const { cluster, device } = await withNotes(5)
    await show(cluster, device)
    await cluster.stop(device)
    await deleteRows(cluster, device, lostRow)
    await notesAt(cluster, ada, notes => notes.delete(idOf(4)))
    cluster.start(device)
    const screen = await show(cluster, device)
    await cluster.run(5000)
    const all = [0, 1, 2, 3].map(idOf)
    expect([screen.ids(), screen.last().from]).toEqual([all, 'owners'])
    for (const { entries, from } of screen.states) {
      expect(entries.length).toBeGreaterThanOrEqual(3)
      if (from === 'owners') expect(entries.map(({ id }) => id)).toEqual(all)
    }
  })

  test('hides only the item of a damaged row, says that it is a part, and fetches that item again', async () => {
    const { cluster, device } = await withNotes(5)
    const before = await show(cluster, device)
    before.close()
    await cutOff(cluster, device)
    expect(cluster.peer(device).storage.flip(rowOf(idOf(2)))).toBe(true)
    const screen = await show(cluster, device)
    expect([screen.ids(), screen.last().isWhole]).toEqual([[0, 1, 3, 4].map(idOf), false])
    cluster.heal()
    await cluster.run(30_000)
    expect([screen.ids().length, screen.last()]).toMatchObject([
      5,
      { from: 'owners', isWhole: true }
    ])
  })

  test('goes on when the storage is lost, never shows less, and is kept again', async () => {
    const { cluster, device } = await withNotes(5)
    const screen = await show(cluster, device)
    const { storage } = cluster.peer(device)
    storage.unplug(false)
    await add(cluster, 5, 1)
    await cluster.run(10_000)
    storage.plugIn()
    await add(cluster, 6, 1)
    await cluster.run(30_000)
    const counts = screen.states.map(({ entries }) => entries.length)
    expect([counts.at(-1), counts]).toEqual([7, counts.toSorted((a, b) => a - b)])
    await cutOff(cluster, device)
    await cluster.restart(device)
    expect((await show(cluster, device)).ids()).toHaveLength(7)
  })

  test('does not bring an old value back when its item was deleted and reaped, whether or not it was written anew', async () => {
    const cluster = await clusterOf(2, { tombstoneGraceMs: 60_000 })
    await add(cluster, 0, 2)
    const device = await addTab(cluster, 0)
    await show(cluster, device)
    await cluster.stop(device)
    await notesAt(cluster, ada, notes =>
      Promise.all([notes.delete(idOf(0)), notes.delete(idOf(1))])
    )
    expect(
      await cluster.runUntil(
        () => cluster.keys(ada).length + cluster.keys(ben).length === 0,
        300_000
      )
    ).toBe(true)
    await notesAt(cluster, ben, notes => notes.put(idOf(0), 'anew'))
    cluster.start(device)
    const current = new Set<string>()
    await cluster.ask(device, async peer => {
      void (async () => {
        for await (const { entries, from } of peer.watchRange('notes'))
          if (from === 'owners')
            current.add(
              entries.map(({ itemText, values }) => `${itemText} has ${values.length}`).join()
            )
      })()
    })
    await cluster.run(20_000)
    expect([...current]).toEqual([`${idOf(0)} has 1`])
    await cutOff(cluster, device)
    expect((await notesAt(cluster, device, notes => notes.entries())).entries).toEqual([
      { id: idOf(0), value: 'anew' }
    ])
  })

  test('keeps a write while the only one of two servers that has it is away', async () => {
    const cluster = await clusterOf(2)
    const device = await addTab(cluster, 0)
    const [first = ada] = cluster.owners(`notes/${idOf(0)}`)
    const screen = await show(cluster, device)
    cluster.withholds = ({ to, message }) =>
      to !== first && (message.type === 'replicate' || message.type === 'handoff')
    await notesAt(cluster, first, notes => notes.put(idOf(0), 'alone', { w: 1 }))
    await cluster.run(1000)
    cluster.crash(first)
    await cluster.run(90_000)
    expect(screen.ids()).toEqual([idOf(0)])
  })

  test.each([undefined, { limit: 3, reverse: true }])(
    'drops a write that all owners have lost, with the options %o',
    async options => {
      const { cluster, device } = await withNotes(20)
      const screen = await show(cluster, device, options)
      const snapshot = cluster.peer(ada).storage.snapshot()
      await add(cluster, 20, 1)
      await cluster.run(1000)
      expect(screen.ids()).toContain(idOf(20))
      cluster.crash(ada)
      cluster.peer(ada).storage.restore(snapshot)
      cluster.start(ada)
      await cluster.run(60_000)
      expect(screen.ids()).toEqual(
        (await notesAt(cluster, ada, notes => notes.entries(options))).entries.map(({ id }) => id)
      )
      expect(screen.ids()).not.toContain(idOf(20))
    }
  )

  test('loses a value when its time comes, also offline', async () => {
    const { cluster, device } = await withNotes(1)
    await notesAt(cluster, ada, notes =>
      notes.put('offer', 'tea', { expiresAt: cluster.peer(ada).clock.wallMs() + 100_000 })
    )
    const screen = await show(cluster, device)
    await cutOff(cluster, device)
    await cluster.run(60_000)
    expect(screen.ids()).toEqual([idOf(0), 'offer'])
    await cluster.run(10_000)
    expect(screen.ids()).toEqual([idOf(0)])
    expect((await notesAt(cluster, device, notes => notes.get('offer'))).value).toBeUndefined()
    expect((await notesAt(cluster, device, notes => notes.entries())).entries).toHaveLength(1)
  })

  test('that the device begins offline says that no answer will come, and then shows what is added', async () => {
    const cluster = await clusterOf(1)
    const device = await addTab(cluster, 1)
    await cutOff(cluster, device)
    const screen = await show(cluster, device)
    expect(screen.last()).toMatchObject({ isKnown: false, error: { code: 'ERR_NOT_KNOWN_YET' } })
    await notesAt(cluster, device, notes => notes.put('first', 'hello'))
    await cluster.run(100)
    expect(screen.last()).toMatchObject({
      isKnown: true,
      error: undefined,
      entries: [{ id: 'first' }],
      from: 'kept'
    })
    await notesAt(cluster, device, notes => notes.delete('first'))
    await cluster.run(100)
    expect(screen.last()).toMatchObject({ isKnown: true, entries: [] })
  })

  test('serves the live values of its items, which then read nothing themselves', async () => {
    const { cluster, device } = await withNotes(5)
    const screen = await show(cluster, device)
    let reads = 0
    cluster.observer = {
      sent: (from, _to, { type }) => from === device && type === 'fetch' && (reads += 1)
    }
    const values: (string | undefined)[] = []
    await cluster.ask(device, async peer => {
      void (async () => {
        for await (const { siblings } of peer.watch(['notes', idOf(1)]))
          values.push(siblings[0]?.dot)
      })()
    })
    await notesAt(cluster, ada, notes => notes.put(idOf(1), 'second'))
    await cluster.run(90_000)
    expect([new Set(values).size, reads]).toEqual([2, 0])
    screen.close()
    await notesAt(cluster, ada, notes => notes.put(idOf(1), 'third'))
    await cluster.run(2000)
    expect(new Set(values).size).toBe(3)
  })
})

describe('a window', () => {
  test('lends its items to a reader of the whole list, but not as the whole list of the owners', async () => {
    const { cluster, device } = await withNotes(30)
    await show(cluster, device, { limit: 2 })
    const { states } = await show(cluster, device)
    const trusted = states.filter(({ from, isWhole }) => from === 'owners' || isWhole)
    expect(states[0]?.entries).toHaveLength(2)
    expect(trusted.map(({ entries, from, isWhole }) => [entries.length, from, isWhole])).toEqual([
      [30, 'owners', true]
    ])
  })

  test('does not shorten the first value of a watch of the whole list', async () => {
    const { cluster, device } = await withNotes(30)
    await show(cluster, device, { limit: 2 })
    const first = await cluster.ask(device, async peer => {
      for await (const change of peer.collection('notes', { of: text() }).watch()) return change
      return undefined
    })
    expect([first?.entries.length, first?.from, first?.isWhole]).toEqual([30, 'owners', true])
  })

  test('loads little more than its limit, and only the rest when it grows', async () => {
    const { cluster, device } = await withNotes(300)
    const whole = await bytesOf(cluster, async () =>
      notesAt(cluster, await addTab(cluster, 0), notes => notes.entries())
    )
    expect(
      await bytesOf(cluster, () => show(cluster, device, { reverse: true, limit: 40 }))
    ).toBeLessThan(whole / 5)
    let larger: Screen | undefined
    const growing = async (): Promise<unknown> =>
      (larger = await show(cluster, device, { reverse: true, limit: 60 }))
    expect(await bytesOf(cluster, growing)).toBeLessThan(whole / 10)
    expect([larger?.ids().length, larger?.ids().at(-1), larger?.last().from]).toEqual([
      60,
      idOf(240),
      'owners'
    ])
    const returning = async (): Promise<void> => {
      await cutOff(cluster, device)
      await add(cluster, -200, 200)
      cluster.heal()
      await cluster.run(30_000)
    }
    expect(await bytesOf(cluster, returning)).toBeLessThan(whole / 3)
  })

  test('equals a read of its range after deletes and puts at its edges', async () => {
    const { cluster, device } = await withNotes(60)
    const ranges = [
      { limit: 3 },
      { limit: 5, reverse: true },
      { from: idOf(20), to: idOf(40), limit: 4 },
      { from: idOf(50) }
    ]
    const screens = []
    for (const range of ranges) screens.push(await show(cluster, device, range))
    for (let round = 0; round < 15; round++) {
      const start = [0, 48, 18, 10, 35][round % 5] as number
      const ids = Array.from({ length: 1 + ((7 * round) % 15) }, (_, index) =>
        idOf((start + index) % 60)
      )
      const isDelete = round % 3 !== 2
      await notesAt(cluster, ada, notes =>
        Promise.all(ids.map(id => (isDelete ? notes.delete(id) : notes.put(id, `${round}`))))
      )
      await cluster.run(1000)
      for (const [index, range] of ranges.entries()) {
        const { entries, next } = await notesAt(cluster, ada, notes => notes.entries(range))
        expect(screens[index]?.last()).toMatchObject({ entries, next, from: 'owners' })
      }
    }
  })

  test.each(['deleted', 'added'])(
    'stays full after a reconnect, if many items were %s meanwhile',
    async what => {
      const { cluster, device } = await withNotes(100)
      cluster.network.lines.set(device, { bytesPerMs: 10_000, distanceMs: 100 })
      const screen = await show(cluster, device, { reverse: true, limit: 10 })
      await cutOff(cluster, device)
      if (what === 'deleted')
        await notesAt(cluster, ada, notes =>
          Promise.all(Array.from({ length: 40 }, (_, index) => notes.delete(idOf(99 - index))))
        )
      if (what === 'added') await add(cluster, 100, 40)
      cluster.heal()
      await cluster.run(30_000)
      expect(screen.last()).toMatchObject({
        from: 'owners',
        entries: (await notesAt(cluster, ada, notes => notes.entries({ reverse: true, limit: 10 })))
          .entries
      })
      expect([...new Set(screen.states.map(({ entries }) => entries.length))]).toEqual([10])
    }
  )

  test('has a write that only the followed owner had when it was opened', async () => {
    const cluster = await clusterOf(3)
    await add(cluster, 0, 20)
    const device = await addTab(cluster, 0)
    const [first = ada] = cluster.owners(`notes/${idOf(0)}`)
    cluster.withholds = ({ to, message }) =>
      to !== first && (message.type === 'replicate' || message.type === 'handoff')
    await notesAt(cluster, first, notes => notes.put(idOf(20), 'alone', { w: 1 }))
    cluster.peer(first).storage.slowness = 20
    const screen = await show(cluster, device, { reverse: true, limit: 2 })
    await cluster.run(5000)
    expect(screen.ids()).toEqual([idOf(20), idOf(19)])
  })
})

test('offline, a range says whether it is whole or a part', async () => {
  const { cluster, device } = await withNotes(50)
  const read = async (options?: WatchRangeOptions): Promise<readonly unknown[]> => {
    const { entries, isWhole, from } = await notesAt(cluster, device, notes =>
      notes.entries(options)
    )
    return [entries.length, isWhole, from]
  }
  expect(await read({ reverse: true, limit: 10 })).toEqual([10, true, 'owners'])
  await cutOff(cluster, device)
  expect(await read()).toEqual([10, false, 'kept'])
  expect(await read({ limit: 5 })).toEqual([5, false, 'kept'])
  expect(await read({ reverse: true, limit: 5 })).toEqual([5, true, 'kept'])
  cluster.heal()
  await cluster.run(30_000)
  expect(await read({ to: idOf(40) })).toEqual([40, true, 'owners'])
  await cutOff(cluster, device)
  await cluster.restart(device)
  // Each of the two parts is complete as of a contact of its own.
  expect(await read()).toEqual([50, false, 'kept'])
  expect(await read({ to: idOf(40) })).toEqual([40, true, 'kept'])
})

test('a live value follows a read that finds its key deleted and reaped, although a stale owner kept confirming it', async () => {
  const tombstoneGraceMs = 120_000
  const cluster = await clusterOf(5, { tombstoneGraceMs })
  const device = await addTab(cluster, 0)
  const [first, second, stale, fallback, other] = cluster.preferenceList('notes/tea') as [
    PeerId,
    PeerId,
    PeerId,
    PeerId,
    PeerId
  ]
  await notesAt(cluster, first, notes => notes.put('tea', 'half price', { w: 3 }))
  const entry = await notesAt(cluster, device, notes => notes.liveEntry('tea'))
  entry.subscribe(() => undefined)
  await cluster.run(3000)
  cluster.partition([first, second, other], [stale, fallback, device])
  await cluster.run(20_000)
  await notesAt(cluster, first, notes => notes.delete('tea'))
  await cluster.run(1.5 * tombstoneGraceMs)
  expect(entry.snapshot().value).toBe('half price')
  cluster.heal()
  cluster.peer(device).pause(20_000, 'asleep')
  await cluster.run(19_000)
  expect(holders(cluster, 'notes/tea')).toEqual([])
  await cluster.run(10_000)
  expect((await notesAt(cluster, device, notes => notes.get('tea'))).value).toBeUndefined()
  await cluster.run(100)
  expect(entry.snapshot().value).toBeUndefined()
})

test.each(['get', 'entries'])(
  'what too few owners have told a %s is still known offline',
  async call => {
    const cluster = await clusterOf(3)
    await add(cluster, 0, 1)
    const device = await addTab(cluster, 0)
    const read = async (): Promise<readonly unknown[]> => {
      const { value, from } =
        call === 'get'
          ? await notesAt(cluster, device, notes => notes.get(idOf(0)))
          : await notesAt(cluster, device, async notes =>
              notes.entries().then(({ entries, from }) => ({ ...entries[0], from }))
            )
      return [value, from]
    }
    await read()
    await notesAt(cluster, ada, notes => notes.put(idOf(0), 'newer'))
    cluster.withholds = ({ message }, from) => from !== ada && message.type.startsWith('fetched')
    expect(await read()).toEqual(['newer', 'kept'])
    await cutOff(cluster, device)
    await cluster.restart(device)
    expect(await read()).toEqual(['newer', 'kept'])
  }
)

test('a device keeps what it has read of a key that it owns, until its own replica has all of it', async () => {
  const cluster = await clusterOf(1)
  const device = await addTab(cluster, 1)
  const texts = async (): Promise<unknown> =>
    (await cluster.ask(device, peer => peer.get('note'))).texts.toSorted()
  const isRepair = (type: string): boolean => /^(handoff|compare)/.test(type)
  cluster.withholds = ({ to, message: { type } }) =>
    isRepair(type) || (to === device && type === 'replicate')
  await cluster.ask(ada, peer => peer.put('note', null, 'missed', { w: 1 }))
  expect(await texts()).toEqual(['missed'])
  cluster.withholds = ({ message }) => isRepair(message.type)
  await cluster.ask(ada, peer => peer.put('note', null, 'received'))
  expect(cluster.copyValues(device, 'note')).toEqual(['received'])
  await cutOff(cluster, device)
  expect(await texts()).toEqual(['missed', 'received'])
  cluster.withholds = () => false
  cluster.heal()
  await cluster.settle()
  await cluster.run(1000)
  expect(cluster.peer(device).storage.rows(prefixes.kept)).toEqual([])
})

test('a key whose change cannot be read ceases to be current', async () => {
  const { cluster, device } = await withNotes(1)
  const entry = await notesAt(cluster, device, notes => notes.liveEntry(idOf(0)))
  entry.subscribe(() => undefined)
  await cluster.run(3000)
  cluster.withholds = ({ message }) => message.type === 'fetched' && message.version === 0
  await notesAt(cluster, ada, notes => notes.put(idOf(0), 'changed'))
  await cluster.run(2500)
  expect(entry.snapshot()).toMatchObject({ value: 'new', from: 'kept' })
})

test('an own write that is not acknowledged yet stays away once a list has shown its delete', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('notes'))
  const screen = await show(cluster, device)
  cluster.withholds = ({ message }) => message.type === 'put-result'
  await notesAt(cluster, device, notes => void notes.put('mine', 'new'))
  await cluster.run(500)
  await notesAt(cluster, ada, notes => notes.delete('mine'))
  await cluster.run(500)
  expect(screen.ids()).toEqual([])
})

test('such a write stays away after a reload too, when only a kept copy has shown it', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('notes'))
  await show(cluster, device)
  cluster.withholds = ({ message }) => message.type === 'put-result'
  await notesAt(cluster, device, notes => void notes.put('mine', 'new'))
  await cluster.run(6000)
  await cluster.stop(device)
  // A page names only the latest writes that a record has superseded.
  for (let edit = 0; edit < 20; edit++)
    await notesAt(cluster, ada, notes => notes.put('mine', `edit ${edit}`))
  await notesAt(cluster, ada, notes => notes.delete('mine'))
  cluster.start(device)
  const screen = await show(cluster, device)
  const unsent = await cluster.ask(device, peer => peer.outbox())
  expect([screen.ids(), unsent.map(({ state }) => state)]).toEqual([[], ['waiting']])
})

test('such a write stays away after a reload if the list had shown its delete before', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('notes'))
  await show(cluster, device)
  cluster.withholds = ({ message }) => message.type === 'put-result'
  await notesAt(cluster, device, notes => void notes.put('mine', 'new'))
  await cluster.run(500)
  await notesAt(cluster, ada, notes => notes.delete('mine'))
  await cluster.run(6000)
  await cluster.stop(device)
  cluster.partition([device], [ada])
  cluster.start(device)
  const screen = await show(cluster, device)
  const unsent = await cluster.ask(device, peer => peer.outbox())
  expect([screen.ids(), unsent.map(({ state }) => state)]).toEqual([[], ['waiting']])
})

test('such a write stays away too if it was deleted while the device heard nothing', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('notes'))
  const screen = await show(cluster, device)
  cluster.withholds = ({ message }) =>
    message.type === 'put-result' || message.type === 'list-changed'
  await notesAt(cluster, device, notes => void notes.put('mine', 'new'))
  await cluster.run(500)
  await notesAt(cluster, ada, notes =>
    Promise.all([notes.delete('mine'), notes.put('other', 'new')])
  )
  await cluster.runUntil(() => screen.ids().includes('other'))
  expect(screen.ids()).toEqual(['other'])
})

// A value names only the latest 32 writes before it.
test.each([1, 40])(
  'a value that the server has lost is not shown beside the %i writes of a client that have replaced it',
  async count => {
    const cluster = await guardedCluster(1)
    const [writer, reader] = [await cluster.client(own('u')), await cluster.client(own('u'))]
    const shown: string[] = []
    void cluster.peer(reader).call(async peer => {
      for await (const { entries } of peer.watchRange('u'))
        shown.push(entries.flatMap(({ texts }) => texts).join())
    })
    const snapshot = cluster.peer(ada).storage.snapshot()
    await cluster.ask(ada, peer => peer.put(['u', 'note'], null, 'lost'))
    let { context } = await cluster.ask(writer, peer => peer.get(['u', 'note']))
    await cluster.run(1000)
    cluster.crash(ada)
    cluster.peer(ada).storage.restore(snapshot)
    cluster.start(ada)
    await cluster.run(2000)
    expect(shown.at(-1)).toBe('lost')
    for (let number = 1; number <= count; number++) {
      ;({ context } = await cluster.ask(writer, peer =>
        peer.put(['u', 'note'], context, `${number}`)
      ))
      await cluster.run(20)
    }
    await cluster.run(30_000)
    expect([shown.at(-1), shown.filter(texts => texts.includes(','))]).toEqual([`${count}`, []])
  }
)

test('an item that a list has found deleted stays away after a reload, although the replica here has not heard of that', async () => {
  const cluster = await clusterOf(2, { tombstoneGraceMs: 120_000 })
  const device = await addTab(cluster, 1)
  await add(cluster, 0, 2)
  await cluster.run(2000)
  await cluster.stop(device)
  cluster.peer(ada).evict(device)
  await cluster.run(70_000)
  await notesAt(cluster, ada, notes => notes.delete(idOf(0)))
  const copies = (): number => cluster.peer(device).storage.rows(prefixes.row).length
  const offline = async (): Promise<readonly string[]> => {
    await cluster.stop(device)
    cluster.partition([device], [ada, ben])
    cluster.start(device)
    return (await show(cluster, device)).ids()
  }
  cluster.withholds = ({ message }, from) =>
    from === device &&
    message.type !== 'follow-list' &&
    message.type !== 'fetch' &&
    message.type !== 'ping'
  cluster.start(device)
  const screen = await show(cluster, device)
  await cluster.run(3000)
  expect([screen.ids(), copies()]).toEqual([[idOf(1)], 2])
  expect(await offline()).toEqual([idOf(1)])
})

test('the live value of an entry goes back to the earlier value when all owners have lost the later one', async () => {
  const { cluster, device } = await withNotes(1)
  const entry = await notesAt(cluster, device, notes => notes.liveEntry(idOf(0)))
  entry.subscribe(() => undefined)
  const snapshot = cluster.peer(ada).storage.snapshot()
  await notesAt(cluster, ada, notes => notes.put(idOf(0), 'lost'))
  await cluster.run(2000)
  expect(entry.snapshot().value).toBe('lost')
  cluster.crash(ada)
  cluster.peer(ada).storage.restore(snapshot)
  cluster.start(ada)
  await cluster.run(60_000)
  expect(entry.snapshot()).toMatchObject({ value: 'new', from: 'owners' })
})

test('a device that owns a list does not call its own replica current while its server fails to answer after a reconnect', async () => {
  const cluster = await clusterOf(1)
  const device = await addTab(cluster, 1)
  await add(cluster, 0, 2)
  const screen = await show(cluster, device)
  await cutOff(cluster, device)
  await notesAt(cluster, ada, notes => notes.delete(idOf(0)))
  const since = screen.states.length
  cluster.withholds = ({ to, message }, from) =>
    from === ada && to === device && message.type !== 'pong'
  cluster.heal()
  await cluster.run(20_000)
  cluster.withholds = () => false
  expect(
    await cluster.runUntil(() => screen.last().from === 'owners' && screen.ids().length === 1)
  ).toBe(true)
  expect(
    screen.states
      .slice(since)
      .filter(({ from, entries }) => from === 'owners' && entries.length === 2)
  ).toEqual([])
})

test('an old delete is not forgotten while the replica here still has its value', async () => {
  const cluster = await clusterOf(2, { tombstoneGraceMs: 120_000 })
  const device = await addTab(cluster, 1)
  await add(cluster, 0, 2)
  await cluster.run(2000)
  await cluster.stop(device)
  cluster.peer(ada).evict(device)
  await notesAt(cluster, ada, notes => notes.delete(idOf(0)))
  cluster.withholds = ({ message }, from) =>
    from === device && message.type !== 'fetch' && message.type !== 'ping'
  cluster.start(device)
  expect((await notesAt(cluster, device, notes => notes.get(idOf(0)))).value).toBeUndefined()
  for (const awayMs of [200_000, 0]) {
    await cluster.stop(device)
    cluster.partition([device], [ada, ben])
    await cluster.run(awayMs)
    cluster.start(device)
    expect((await show(cluster, device)).ids()).toEqual([idOf(1)])
  }
})

test('the second copy of a retried write stays hidden when a page no longer names it', async () => {
  const cluster = await clusterOf(3, {
    profile: index => (index < 2 ? {} : { weight: 0, durable: false })
  })
  const reader = cluster.peers[2] as PeerId
  const shown: string[] = []
  let followed = ada
  cluster.withholds = ({ to, message: { type } }, from) => {
    if (type === 'follow-list' && from === reader) followed = to
    return from !== to && ['replicate', 'handoff', 'compare'].includes(type)
  }
  void cluster.peer(reader).call(async peer => {
    for await (const { entries } of peer.watchRange('u'))
      shown.push(entries.flatMap(({ texts }) => texts).join())
  })
  await cluster.run(1000)
  // Each server coordinates the same request, and hears nothing of the other's copy.
  const key = ['u', 'note'] as const
  const first = await cluster.ask(followed, peer => peer.put(key, null, 'old', { w: 1 }))
  await cluster.ask(followed === ada ? ben : ada, peer =>
    peer.put(key, null, 'old', { w: 1, requestId: first.requestId })
  )
  let { context } = first
  for (let number = 1; number <= 12; number++) {
    ;({ context } = await cluster.ask(followed, peer =>
      peer.put(key, context, `${number}`, { w: 1 })
    ))
    await cluster.run(200)
    // This read brings the second copy to the reader, while the latest write still hides it.
    if (number === 1) await cluster.ask(reader, peer => peer.get(key, { r: 2 }))
  }
  expect([shown.at(-1), shown.filter(texts => texts.includes(','))]).toEqual(['12', []])
})
