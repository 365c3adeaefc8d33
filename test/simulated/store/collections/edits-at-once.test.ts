/**
 * What an edit is made to, and what a live value shows of it, on a device that is 300 ms of round
 * trip away from its server.
 */
import { describe, expect, test, vi } from 'vitest'
import {
  counter,
  encrypted,
  json,
  map,
  record,
  text,
  type Peer,
  type StoreError,
  type UpdateOptions,
  type ValueOf
} from '../../../../src/entry/public.ts'
import { ada, addTab, aRequest, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'
import { guardedCluster } from '../../authority.ts'

const notes = (peer: Peer) => peer.collection('notes', { of: text() })
const carts = (peer: Peer) =>
  peer.collection('carts', {
    codec: json<string[]>(),
    merge: all => [...new Set(all.flat())].sort()
  })

/** A device of weight 0 stores no copies, so all its reads and writes cross the line.*/
async function farDevice(weight = 0) {
  const cluster = await clusterOf(1)
  const tab = await addTab(cluster, weight)
  cluster.network.lines.set(tab, { bytesPerMs: 10_000, distanceMs: 150 })
  await cluster.ask(tab, peer => notes(peer).put('a', 'one'))
  /** Subscribes to the notes, and returns what they show from then on, without repetitions. */
  const screen = async (): Promise<string[]> => {
    const shown: string[] = []
    await cluster.ask(tab, async peer =>
      notes(peer)
        .live()
        .subscribe(({ entries, isKnown }) => {
          const now = entries.map(({ value }) => value).join()
          if (isKnown && now !== shown.at(-1)) shown.push(now)
        })
    )
    await cluster.runUntil(() => shown.length > 0)
    return shown
  }
  return { cluster, tab, screen }
}

test.each<[string, UpdateOptions]>([
  ['by default', {}],
  ['with a strict quorum', { sloppy: false }]
])('edits %s never go back between the call, the answer and the echo', async (_, options) => {
  const { cluster, tab, screen } = await farDevice()
  const shown = await screen()
  await cluster.run(3000)
  const peer = await cluster.ask(tab, async each => each)
  const calls: Promise<unknown>[] = []
  for (const word of ['two', 'three', 'four']) {
    calls.push(notes(peer).update('a', note => `${note} ${word}`, options))
    expect(shown.at(-1)).toMatch(new RegExp(`${word}$`))
    await cluster.run(120)
  }
  calls.push(notes(peer).delete('a', options))
  await cluster.ask(tab, () => Promise.all(calls))
  await cluster.run(5000)
  expect(shown).toEqual(['one', 'one two', 'one two three', 'one two three four', ''])
  await cluster.ask(ada, each => notes(each).put('a', 'again'))
  await cluster.run(5000)
  expect(shown.slice(5)).toEqual(['again'])
})

describe('just after a start, while the device is still connecting,', () => {
  /** Ada has added "b" meanwhile. */
  async function reopened() {
    const { cluster, tab, screen } = await farDevice()
    await cluster.ask(tab, peer => notes(peer).entries())
    await cluster.ask(tab, peer => notes(peer).get('today'))
    await cluster.run(3000)
    await cluster.stop(tab)
    await cluster.ask(ada, peer => notes(peer).put('b', 'two'))
    await cluster.restart(tab)
    const peer = await cluster.ask(tab, async each => each)
    /** Types as into a bound field, which adds each letter to what it shows. */
    const type = async (id: string, letters: string, field: () => string | undefined) => {
      const calls: Promise<unknown>[] = []
      for (const letter of letters) {
        const typed = `${field() ?? ''}${letter}`
        const change = vi.fn(() => typed)
        calls.push(notes(peer).update(id, change))
        expect(field()).toBe(typed)
        await cluster.run(70)
        expect(change).toHaveBeenCalledOnce()
      }
      await cluster.ask(tab, () => Promise.all(calls))
      await cluster.run(5000)
      return (await cluster.ask(ada, each => notes(each).get(id))).value
    }
    const listed = (id: string) => {
      const list = notes(peer).live()
      list.subscribe(() => undefined)
      return () => list.snapshot().entries.find(entry => entry.id === id)?.value
    }
    return { cluster, tab, peer, screen, type, listed }
  }

  test('each letter that is typed into a kept value stays', async () => {
    const { screen, type, listed } = await reopened()
    expect(await screen()).toEqual(['one'])
    expect(await type('a', ' green tea', listed('a'))).toBe('one green tea')
  })

  test('each letter that is typed into an entry which is shown as empty stays', async () => {
    const { cluster, peer, screen, type } = await reopened()
    await screen()
    const entry = notes(peer).liveEntry('today')
    entry.subscribe(() => undefined)
    await cluster.runUntil(() => entry.snapshot().isKnown)
    expect(entry.snapshot().from).toBe('kept')
    expect(await type('today', 'Dear diary', () => entry.snapshot().value)).toBe('Dear diary')
  })

  test.each([
    { id: 'c', pauseMs: 0 },
    { id: 'a', pauseMs: 0 },
    { id: 'a', pauseMs: 100 }
  ])('each letter stays that is typed $pauseMs ms after a put of $id', async ({ id, pauseMs }) => {
    const { cluster, peer, screen, type, listed } = await reopened()
    await screen()
    const field = listed(id)
    const puts = [notes(peer).put(id, 'New'), notes(peer).put(id, 'Buy')]
    if (pauseMs > 0) await cluster.run(pauseMs)
    expect(await type(id, ' green tea', field)).toBe('Buy green tea')
    await Promise.all(puts)
  })

  test('an update of an entry that the kept list lacks is made to what the owners have', async () => {
    const { cluster, tab, screen } = await reopened()
    const shown = await screen()
    const change = vi.fn((note?: string) => note && `${note} three`)
    await cluster.ask(tab, peer => notes(peer).update('b', change))
    await cluster.run(5000)
    expect([change.mock.calls, shown.at(-1)]).toEqual([[['two']], 'one,two three'])
  })

  test('an update of a kept value is merged with what others have done to it', async () => {
    const { cluster, tab } = await farDevice()
    const of = record({ title: text(), amount: counter() })
    const items = (peer: Peer) => peer.collection('items', { of })
    await cluster.ask(tab, peer => items(peer).put('a', { title: 'Milk', amount: 3 }))
    await cluster.stop(tab)
    await cluster.ask(ada, peer => items(peer).put('a', { title: 'Oat milk', amount: 4 }))
    await cluster.restart(tab)
    const entry = await cluster.ask(tab, async peer => items(peer).liveEntry('a'))
    entry.subscribe(() => undefined)
    await cluster.runUntil(() => entry.snapshot().isKnown)
    expect(entry.snapshot().value).toEqual({ title: 'Milk', amount: 3 })
    await cluster.ask(tab, peer =>
      items(peer).update('a', old => old && { ...old, amount: old.amount + 1 })
    )
    await cluster.run(5000)
    expect(entry.snapshot().value).toEqual({ title: 'Oat milk', amount: 5 })
  })
})

describe('an update at a start, of a kept value that Ada has changed meanwhile,', () => {
  const trip = record({ hotel: text(), visits: counter(), stops: map(record({ note: text() })) })
  const rome = { hotel: 'Aurora', visits: 0, stops: { forum: { note: '' } } }
  type Trip = ValueOf<typeof trip>
  const key = { id: 'key', key: new Uint8Array(32).fill(7) }
  const kinds = {
    plain: (peer: Peer) => peer.collection('trips', { of: trip }),
    encrypted: (peer: Peer) => peer.collection('trips', { of: encrypted(trip, [key]) }),
    codec: (peer: Peer) =>
      peer.collection('trips', { codec: json<Trip>(), merge: 'last-write-wins' })
  }
  const visit = (old?: Trip) => old && { ...old, visits: old.visits + 1 }

  async function started(kind: keyof typeof kinds, changed: Trip | undefined) {
    const { cluster, tab } = await farDevice(1)
    const trips = kinds[kind]
    await cluster.ask(tab, peer => trips(peer).update('rome', () => rome))
    await cluster.stop(tab)
    await cluster.ask<unknown>(ada, peer =>
      changed === undefined ? trips(peer).clear() : trips(peer).update('rome', () => changed)
    )
    await cluster.restart(tab)
    const peer = await cluster.ask(tab, async each => each)
    const entry = trips(peer).liveEntry('rome')
    entry.subscribe(() => undefined)
    await cluster.runUntil(() => entry.snapshot().isKnown)
    expect(entry.snapshot()).toMatchObject({ value: rome, from: 'kept' })
    const end = async (...calls: Promise<unknown>[]) => {
      await cluster.ask(tab, () => Promise.all(calls))
      await cluster.run(5000)
      const { value } = await cluster.ask(ada, each => trips(each).get('rome'))
      expect(entry.snapshot().value).toEqual(value)
      return value
    }
    return { cluster, tab, peer, trips: trips(peer), entry, end }
  }

  describe.each(['plain', 'encrypted', 'codec'] as const)('in a %s collection,', kind => {
    test('does not bring a deleted entry back', async () => {
      const { trips, end } = await started(kind, undefined)
      expect(await end(trips.update('rome', visit), trips.update('rome', visit))).toBeUndefined()
    })

    test('does not bring a removed key back, and counts once', async () => {
      const { trips, end } = await started(kind, { ...rome, stops: {} })
      const noted = trips.update(
        'rome',
        old =>
          old && { ...old, visits: 1, stops: old.stops['forum'] ? { forum: { note: 'Hot' } } : {} }
      )
      expect(await end(noted, trips.update('rome', visit))).toEqual({
        ...rome,
        visits: 2,
        stops: {}
      })
    })

    test('replaces her text in a field, and builds on it in a value of one piece', async () => {
      const { trips, end } = await started(kind, { ...rome, hotel: 'Bellavista' })
      const starred = trips.update('rome', old => old && { ...old, hotel: `${old.hotel} *` })
      expect((await end(starred))?.hotel).toBe(kind === 'codec' ? 'Bellavista *' : 'Aurora *')
    })

    test('waits for her value in a batch too', async () => {
      const { peer, trips, end } = await started(kind, undefined)
      expect(await end(peer.batch(batch => batch.update(trips, 'rome', visit)))).toBeUndefined()
    })
  })

  test('is shown within its call, and runs once if it undoes nothing', async () => {
    const { trips, entry, end } = await started('plain', { ...rome, hotel: 'Bellavista' })
    const change = vi.fn(visit)
    const updated = trips.update('rome', change)
    expect(entry.snapshot().value?.visits).toBe(1)
    expect(await end(updated)).toEqual({ ...rome, hotel: 'Bellavista', visits: 1 })
    expect(change).toHaveBeenCalledOnce()
  })

  test('does not win over a later put when it is made again', async () => {
    const { peer, end } = await started('plain', { ...rome, stops: {} })
    const trips = kinds.plain(peer)
    const calls = [
      trips.update(
        'rome',
        old => old && { ...old, hotel: 'Corso', stops: { forum: { note: 'Hot' } } }
      ),
      trips.put('rome', { ...rome, hotel: 'Diana' }),
      trips.update('rome', visit)
    ]
    expect(await end(...calls)).toEqual({ ...rome, hotel: 'Diana', visits: 1 })
  })

  test('outlives a crash while it waits, with those behind it', async () => {
    const { cluster, tab, trips } = await started('plain', { ...rome, hotel: 'Bellavista' })
    for (let count = 0; count < 3; count++) trips.update('rome', visit).catch(() => undefined)
    await cluster.run(50)
    cluster.crash(tab)
    cluster.start(tab)
    await cluster.run(10_000)
    const { value } = await cluster.ask(ada, peer => kinds.plain(peer).get('rome'))
    expect(value).toEqual({ ...rome, hotel: 'Bellavista', visits: 3 })
  })
})

test('typing into a value of a codec goes on while a lost connection is dialled again', async () => {
  const { cluster, tab } = await farDevice(1)
  const peer = await cluster.ask(tab, async each => each)
  const cart = carts(peer).liveEntry('a')
  cart.subscribe(() => undefined)
  await cluster.run(3000)
  await cluster.ask(tab, () => carts(peer).update('a', () => ['t']))
  await cluster.stop(ada)
  await cluster.run(400)
  const typed = carts(peer).update('a', () => ['te'])
  expect(cart.snapshot().value).toEqual(['te'])
  await cluster.ask(tab, () => typed)
})

test('a put that still waits for the owners leaves the screen when it expires', async () => {
  const { cluster, tab, screen } = await farDevice()
  const shown = await screen()
  await cluster.run(3000)
  const peer = await cluster.ask(tab, async each => each)
  const put = notes(peer).put('a', 'brief', {
    expiresAt: Math.ceil(cluster.peer(tab).clock.wallMs()) + 50,
    r: 1
  })
  await cluster.run(60)
  expect(shown).toEqual(['one', 'brief', ''])
  await cluster.ask(tab, () => put)
  await cluster.run(5000)
  expect(shown).toEqual(['one', 'brief', ''])
})

test('an update that is on its way leaves the screen when the expiry that it keeps has come', async () => {
  const { cluster, tab, screen } = await farDevice()
  const shown = await screen()
  const { clock } = cluster.peer(tab)
  const expiresAt = Math.ceil(clock.wallMs()) + 5000
  const peer = await cluster.ask(tab, async each => each)
  await cluster.ask(tab, () => notes(peer).put('a', 'brief', { expiresAt }))
  await cluster.run(expiresAt - 50 - clock.wallMs())
  const update = notes(peer).update('a', old => `${old}er`)
  await cluster.run(100)
  expect(shown).toEqual(['one', 'brief', 'briefer', ''])
  await cluster.ask(tab, () => update)
})

test('offline an update is made to the kept copy within its call', async () => {
  const { cluster, tab, screen } = await farDevice(1)
  const shown = await screen()
  await cutOff(cluster, tab)
  await cluster.run(60_000)
  const peer = await cluster.ask(tab, async each => each)
  const updated = notes(peer).update('a', note => `${note} two`)
  expect(shown).toEqual(['one', 'one two'])
  await cluster.ask(tab, () => updated)
  cluster.heal()
  await cluster.run(60_000)
  expect(shown).toEqual(['one', 'one two'])
  expect((await cluster.ask(ada, each => notes(each).get('a'))).value).toBe('one two')
})

test('a write that the screen had not shown yet is merged with the edit, not replaced by it', async () => {
  const { cluster, tab } = await farDevice()
  await cluster.ask(ada, peer => carts(peer).put('a', null, ['milk']))
  const [peer, cart] = await cluster.ask(
    tab,
    async each => [each, carts(each).liveEntry('a')] as const
  )
  cart.subscribe(() => undefined)
  await cluster.run(3000)
  const change = vi.fn((items: string[] = []) => [...items, 'tea'])
  // A strict quorum makes the running peer read, and that read has the other write.
  const updated = carts(peer).update('a', change, { sloppy: false })
  await cluster.ask(ada, each => carts(each).update('a', (items = []) => [...items, 'jam']))
  await cluster.ask(tab, () => updated)
  await cluster.run(3000)
  expect(change.mock.calls).toEqual([[['milk']]])
  expect(cart.snapshot().value).toEqual(['jam', 'milk', 'tea'])
  expect((await cluster.ask(ada, each => carts(each).get('a'))).values).toEqual([
    ['jam', 'milk', 'tea']
  ])
})

test('an edit does not take on the expiry of a write that the screen had not shown yet', async () => {
  const { cluster, tab } = await farDevice()
  const peer = await cluster.ask(tab, async each => each)
  carts(peer)
    .liveEntry('a')
    .subscribe(() => undefined)
  await cluster.run(3000)
  const updated = carts(peer).update('a', (items = []) => [...items, 'tea'], { sloppy: false })
  const expiresAt = cluster.peer(ada).clock.wallMs() + 10_000
  await cluster.ask(ada, each => carts(each).put('a', null, ['jam'], { expiresAt }))
  await cluster.ask(tab, () => updated)
  await cluster.run(20_000)
  expect((await cluster.ask(ada, each => carts(each).get('a'))).values).toEqual([['jam', 'tea']])
})

test('typing goes on while a lost connection is dialled again, and each letter is stored without waiting for it', async () => {
  const { cluster, tab, screen } = await farDevice(1)
  const shown = await screen()
  await cluster.run(3000)
  const peer = await cluster.ask(tab, async each => each)
  await cluster.ask(tab, () => notes(peer).update('a', note => `${note} t`))
  await cluster.stop(ada)
  await cluster.run(400)
  const typed = notes(peer).update('a', note => `${note}w`)
  expect(shown).toEqual(['one', 'one t', 'one tw'])
  await cluster.run(50)
  expect(await cluster.ask(tab, () => peer.outbox())).toMatchObject([{ item: 'a' }])
  await cluster.ask(tab, () => typed)
})

test('an offline edit that is refused later leaves the screen, and is back when the app tries it again', async () => {
  const cluster = await guardedCluster(1)
  let write = true
  const client = await cluster.client(() => ({ grants: [{ prefix: 'notes', read: true, write }] }))
  const peer = await cluster.ask(client, async each => each)
  const refused = peer.refused()
  const grant = async (mayWrite: boolean): Promise<void> => {
    write = mayWrite
    await cluster.ask(client, () => peer.renewTicket())
    await cluster.run(1000)
  }
  await cluster.ask(client, () => notes(peer).put('a', 'one'))
  const shown: (string | undefined)[] = []
  notes(peer)
    .liveEntry('a')
    .subscribe(({ value }) => value !== shown.at(-1) && shown.push(value))
  await cutOff(cluster, client)
  await cluster.ask(client, () => notes(peer).update('a', note => `${note} two`))
  await grant(false)
  cluster.heal()
  await cluster.run(20_000)
  expect(shown).toEqual(['one', 'one two', 'one'])
  await grant(true)
  await cluster.ask(client, async () => refused.snapshot()[0]?.retry())
  await cluster.run(5000)
  expect(shown).toEqual(['one', 'one two', 'one', 'one two'])
})

test('an edit that was made to a failed one is rejected as it leaves the screen, also while timers are throttled', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client({ grants: [{ prefix: 'notes', read: true }] })
  const peer = await cluster.ask(device, async each => each)
  const list = notes(peer).live()
  list.subscribe(() => undefined)
  await cluster.run(1000)
  cluster.peer(device).timerGrainMs = 60_000
  const failures: string[] = []
  for (const word of ['one', 'two', 'three'])
    notes(peer)
      .update('a', (note = '') => note + word)
      .catch((error: unknown) => failures.push(`${word} ${(error as StoreError).code}`))
  expect(list.snapshot().entries.map(({ value }) => value)).toEqual(['onetwothree'])
  await cluster.run(1)
  expect([list.snapshot().entries, failures]).toEqual([
    [],
    ['one ERR_FORBIDDEN', 'two ERR_FORBIDDEN', 'three ERR_FORBIDDEN']
  ])
})

test('the live value of an entry does not lag behind its list, so an edit is made to what both show', async () => {
  const { cluster, tab, screen } = await farDevice()
  const peer = await cluster.ask(tab, async each => each)
  const entry = notes(peer).liveEntry('a')
  entry.subscribe(() => undefined)
  await cluster.run(3000)
  // From now on the entry's own watch waits for a read, so it does not begin to ride on the list.
  cluster.withholds = ({ message }) => message.type === 'fetched' && message.version === 0
  await cluster.ask(ada, each => notes(each).put('a', 'one two'))
  await cluster.run(200)
  const shown = await screen()
  expect(await cluster.runUntil(() => shown.includes('one two'))).toBe(true)
  expect(entry.snapshot()).toMatchObject({ value: 'one two', from: 'owners' })
  const updated = notes(peer).update('a', note => `${note} three`)
  expect(shown.at(-1)).toBe('one two three')
  await cluster.ask(tab, () => updated)
})

test('a retried update counts once on a device whose list is current, after another edit has followed its first attempt', async () => {
  const { cluster, tab, screen } = await farDevice()
  const retried = (peer: Peer) =>
    notes(peer).update('a', note => `${note} two`, { requestId: aRequest(1) })
  await cluster.ask(ada, retried)
  await cluster.ask(ada, peer => notes(peer).update('a', note => `${note} three`))
  const shown = await screen()
  await cluster.run(3000)
  await cluster.ask(tab, retried)
  await cluster.run(3000)
  expect(shown.filter(note => note !== 'one')).toEqual(['one two three'])
})

test('a retried update counts once on such a device also if too few owners answer its read', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 0)
  const retried = (peer: Peer) =>
    notes(peer).update('a', (note = 'one') => `${note} two`, { requestId: aRequest(1) })
  await cluster.ask(ada, retried)
  await cluster.ask(ada, peer => notes(peer).update('a', note => `${note} three`))
  const shown = new Set<string | undefined>()
  await cluster.ask(tab, async peer =>
    notes(peer)
      .live()
      .subscribe(({ entries: [first] }) => first && shown.add(first.value))
  )
  await cluster.run(3000)
  cluster.withholds = ({ message }, from) => from !== ada && message.type === 'fetched'
  await cluster.ask(tab, retried)
  expect([...shown]).toEqual(['one two three'])
})

test.each<UpdateOptions>([{}, { r: 1 }])(
  'an update with %o is made to all that a kept list shows, although the owners that answer lack a part of that',
  async options => {
    const { cluster, tab, screen } = await farDevice()
    const shown = await screen()
    const { storage } = cluster.peer(ada)
    await cluster.run(1000)
    const snapshot = storage.snapshot()
    cluster.withholds = ({ message }) => message.type === 'list-page'
    await cluster.restart(ada)
    await cluster.ask(ada, peer => notes(peer).put('b', 'two'))
    await cluster.run(5000)
    await cluster.ask(tab, peer => notes(peer).get('b'))
    cluster.crash(ada)
    storage.restore(snapshot)
    cluster.start(ada)
    await cluster.run(5000)
    await cluster.ask(tab, peer => notes(peer).update('b', (note = '') => `${note} three`, options))
    expect(shown).toEqual(['one', 'one,two', 'one,two three'])
  }
)

test('a put replaces an entry that its list has not loaded yet, also with an update behind it', async () => {
  const { cluster, tab } = await farDevice()
  const likes = (peer: Peer) => peer.collection('likes', { of: counter() })
  await cluster.ask(ada, peer => likes(peer).put('post', 3))
  await cluster.ask(tab, peer => {
    likes(peer)
      .live()
      .subscribe(() => undefined)
    return Promise.all([likes(peer).put('post', 3), likes(peer).update('post', (n = 0) => n + 1)])
  })
  expect((await cluster.ask(ada, peer => likes(peer).get('post'))).value).toBe(4)
})
