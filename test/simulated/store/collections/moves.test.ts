/** `moveEntry`, `moveInBatch`, and the warning for a put with a delete. */
import { describe, expect, test, vi } from 'vitest'
import {
  counter,
  encrypted,
  json,
  map,
  moveEntry,
  moveInBatch,
  number,
  record,
  set,
  text,
  type Peer
} from '../../../../src/entry/public.ts'
import { PublicPeer } from '../../../../src/store/peer/peer.ts'
import { ada, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'
import { guardedCluster } from '../../authority.ts'

const fields = { title: text(), hours: counter(), tags: set(), parts: map(counter()) }
const job = { title: 'Boiler', hours: 8, tags: ['gas', 'urgent'], parts: { valve: 2 } }
const jobs = (peer: Peer, group: string) => peer.collection('u', { of: record(fields) }).in(group)
const titles = (peer: Peer, name: string) =>
  peer.collection(name, { of: record({ title: text() }) })
const move = (from: string, to: string) => (peer: Peer) =>
  moveEntry(jobs(peer, from), '7', { to: jobs(peer, to) })
const work = (group: string) => (peer: Peer) =>
  jobs(peer, group).update('7', old => old && { ...old, hours: old.hours + 2, tags: ['gas'] })
const worked = { ...job, hours: 10, tags: ['gas'] }
const occupied = { code: 'ERR_CONFLICT', outcome: 'none', details: { refusal: 'entry exists' } }

/** Ada is the server. Ben has read the open job, and is offline. A list takes one entry of his. */
async function withBenOffline() {
  const cluster = await guardedCluster(1)
  await cluster.ask(ada, peer => jobs(peer, 'open').put('7', job))
  const ben = await cluster.client({
    grants: [{ prefix: 'u', read: true, write: true, itemsMax: 1 }]
  })
  await cluster.ask(ben, peer => jobs(peer, 'open').entries())
  await cutOff(cluster, ben)
  const onceOnline = async (...groups: readonly string[]) => {
    cluster.heal()
    await cluster.run(60_000)
    return cluster.ask(ada, peer =>
      Promise.all(groups.map(async group => (await jobs(peer, group).get('7')).value))
    )
  }
  return { cluster, ben, onceOnline }
}

async function alone(act: (peer: Peer) => Promise<void>): Promise<void> {
  await (await clusterOf(1)).ask(ada, act)
}

describe('an offline move', () => {
  test('counts once with its change, and leaves the edits that followed the same move', async () => {
    const { cluster, ben, onceOnline } = await withBenOffline()
    const close = (title: string) => (peer: Peer) =>
      moveEntry(jobs(peer, 'open'), '7', {
        to: jobs(peer, 'closed'),
        change: old => ({ ...old, title, hours: old.hours + 1, parts: { valve: 3, seal: 1 } })
      })
    await cluster.ask(ada, close('By Ada'))
    await cluster.ask(ada, work('closed'))
    await cluster.run(1000)
    expect(await cluster.ask(ben, close('By Ben'))).toEqual({ isMoved: true, durable: false })
    await cluster.restart(ben)
    expect(await onceOnline('open', 'closed')).toEqual([
      undefined,
      { title: 'By Ben', hours: 11, tags: ['gas'], parts: { valve: 3, seal: 1 } }
    ])
  })

  test('and its way back merge with a concurrent edit', async () => {
    const { cluster, ben, onceOnline } = await withBenOffline()
    for (let round = 0; round < 3; round++) {
      await cluster.ask(ben, move('open', 'trash'))
      await cluster.ask(ben, move('trash', 'open'))
    }
    await cluster.ask(ada, work('open'))
    expect(await onceOnline('open', 'trash')).toEqual([worked, undefined])
  })

  test.each([
    ['open', 'closed'],
    ['closed', 'open']
  ])(
    'that meets an edit is joined with it by a move from %s to %s, before any repair',
    async (from, to) => {
      const { cluster, ben, onceOnline } = await withBenOffline()
      const key = ['u:open', '7'] as const
      const { context, values } = await cluster.ask(ada, peer => peer.get(key))
      await cluster.ask(ben, move('open', 'closed'))
      await onceOnline()
      // Nobody refuses the late write of a server, and no client may forward it.
      await cluster.ask(ada, peer => peer.put(key, context, values[0] ?? ''))
      await cluster.ask(ada, work('open'))
      expect(await onceOnline('open', 'closed')).toEqual([worked, job])
      await cluster.ask(ben, move(from, to))
      expect(await onceOnline(from, to)).toEqual([undefined, worked])
    }
  )

  test.each([
    [['full'], 'open'],
    [['full', 'open'], 'open'],
    [['closed', 'full'], 'closed'],
    [['full', 'closed'], 'closed'],
    [['full', 'open', 'full'], 'open']
  ])(
    'through %j leaves the entry in %s, also once the refusals are discarded',
    async (stops, end) => {
      const { cluster, ben, onceOnline } = await withBenOffline()
      await cluster.ask(ada, peer => jobs(peer, 'full').put('other', job))
      for (const [at, stop] of stops.entries())
        await cluster.ask(ben, move(stops[at - 1] ?? 'open', stop))
      await cluster.ask(ben, async peer => peer.refused().subscribe(() => undefined))
      expect(await onceOnline(end, 'full')).toEqual([job, undefined])
      await cluster.ask(ben, async peer => {
        for (const refused of peer.refused().snapshot()) await refused.discard()
      })
      expect(await onceOnline(end, 'full')).toEqual([job, undefined])
      expect(await cluster.ask(ben, peer => peer.outbox())).toEqual([])
    }
  )

  test('of a record without dots is joined with its edit, and not with the next guest', async () => {
    const { cluster, ben, onceOnline } = await withBenOffline()
    const tables = (peer: Peer, group: string) =>
      peer.collection('u', { of: record({ guest: text(), drink: text() }) }).in(group)
    const pay = (peer: Peer) => moveEntry(tables(peer, 'bar'), '7', { to: tables(peer, 'paid') })
    await cluster.ask(ben, peer => tables(peer, 'bar').put('7', { guest: 'Cara', drink: 'Tea' }))
    await onceOnline()
    await cutOff(cluster, ben)
    await cluster.ask(ben, pay)
    await cluster.ask(ada, peer =>
      tables(peer, 'bar').update('7', old => old && { ...old, drink: 'Chai' })
    )
    await onceOnline()
    await cluster.ask(ada, async peer => {
      await pay(peer)
      await tables(peer, 'bar').put('7', { guest: 'Dan', drink: 'Chai' })
      await expect(pay(peer)).rejects.toMatchObject(occupied)
      expect((await tables(peer, 'paid').get('7')).value).toEqual({ guest: 'Cara', drink: 'Chai' })
    })
  })

  test('of an upgraded entry, through a trash of another version, merges with an edit', async () => {
    const { cluster, ben, onceOnline } = await withBenOffline()
    const inMinutes = (peer: Peer) =>
      peer
        .collection('u', {
          of: record(fields),
          version: 2,
          upgrade: old => ({ ...old, title: `${old.title}!`, hours: 60 * old.hours })
        })
        .in('open')
    await cluster.ask(ada, async peer => {
      const trash = peer.collection('trash', { of: record(fields) })
      await moveEntry(inMinutes(peer), '7', { to: trash })
      expect(await trash.get('7')).not.toHaveProperty('newerVersion')
      await moveEntry(trash, '7', { to: inMinutes(peer) })
    })
    await cluster.ask(ben, peer =>
      inMinutes(peer).update('7', old => old && { ...old, hours: old.hours + 5 })
    )
    expect(await onceOnline('open')).toEqual([{ ...job, title: 'Boiler!', hours: 485 }])
  })
})

describe('a move', () => {
  test('by an old program keeps unknown fields and the version, under another key of encryption', () =>
    alone(async peer => {
      const keysOf = (id: string) => [{ id, key: new Uint8Array(32).fill(id.length) }]
      const old = (name: string) =>
        peer.collection(name, { of: encrypted(record({ title: text() }), keysOf(name)) })
      const current = (name: string) =>
        peer.collection(name, {
          of: encrypted(record(fields), keysOf(name)),
          version: 2,
          upgrade: value => ({ ...value, hours: 0 })
        })
      await current('jobs').put('7', job)
      const third = peer.collection('third', { of: record({ title: text() }), version: 3 })
      await expect(moveEntry(old('jobs'), '7', { to: third })).rejects.toThrow('has version 2')
      await moveEntry(old('jobs'), '7', {
        to: old('archive'),
        newId: '8',
        change: () => ({ title: 'Done' })
      })
      expect((await current('archive').get('8')).value).toEqual({ ...job, title: 'Done' })
      expect(await current('jobs').keys()).toEqual([])
    }))

  test('stores nothing of the fields that its change leaves out', () =>
    alone(async peer => {
      const to = peer.collection('public', { of: record({ hours: number(), by: text() }) })
      await jobs(peer, 'open').put('7', job)
      await moveEntry(jobs(peer, 'open'), '7', {
        to,
        change: ({ hours }) => ({ hours, by: 'Ada' })
      })
      expect((await to.get('7')).value).toEqual({ hours: 8, by: 'Ada' })
      expect((await peer.get(['public', '7'])).texts[0]).not.toMatch(/Boiler|gas|valve|#/)
    }))

  test('counts its change each time that the entry makes it', () =>
    alone(async peer => {
      const laps = peer.collection('laps', { of: counter() })
      await laps.put('a', 0)
      for (let lap = 0; lap < 3; lap++) {
        await moveEntry(laps, 'a', { newId: 'b', change: count => count + 1 })
        await moveEntry(laps, 'b', { newId: 'a' })
      }
      expect((await laps.get('a')).value).toBe(3)
    }))

  test('keeps the expiry, unless it names another', () =>
    alone(async peer => {
      const expiresAt = Date.UTC(2200, 0)
      const expiryOf = async (id: string) => (await peer.get(['notes', id])).siblings[0]?.expiresAt
      await titles(peer, 'notes').put('a', { title: 'Tea' }, { expiresAt })
      await moveEntry(titles(peer, 'notes'), 'a', { newId: 'b' })
      expect(await expiryOf('b')).toBe(expiresAt)
      await moveEntry(titles(peer, 'notes'), 'b', { newId: 'c', expiresAt: Infinity })
      expect(await expiryOf('c')).toBeUndefined()
    }))

  test('is refused by the last entry of that id, though it has the same value', () =>
    alone(async peer => {
      await jobs(peer, 'open').put('7', job)
      await move('open', 'closed')(peer)
      await jobs(peer, 'open').put('7', job)
      await expect(move('open', 'closed')(peer)).rejects.toMatchObject(occupied)
      expect((await jobs(peer, 'open').get('7')).value).toEqual(job)
    }))

  test('takes the value of a codec along, and replaces no other', () =>
    alone(async peer => {
      const notes = peer.collection('notes', { codec: json<string>(), merge: 'last-write-wins' })
      for (const id of ['a', 'b']) await notes.put(id, null, id)
      await expect(moveEntry(notes, 'a', { newId: 'b' })).rejects.toMatchObject(occupied)
      await moveEntry(notes, 'a', { newId: 'c', change: note => `${note}!` })
      expect((await notes.entries()).entries).toEqual([
        { id: 'b', value: 'b' },
        { id: 'c', value: 'a!' }
      ])
    }))

  test('writes nothing if it has nothing to move, or cannot be made', () =>
    alone(async peer => {
      const [from, to] = [jobs(peer, 'open'), jobs(peer, 'closed')]
      await from.put('7', job)
      expect((await moveEntry(from, 'none', { to })).isMoved).toBe(false)
      expect((await moveEntry(from, '7', { to, change: () => undefined })).isMoved).toBe(false)
      const codec = peer.collection('notes', { codec: json(), merge: 'last-write-wins' })
      for (const options of [
        undefined,
        to,
        { to: 'closed' },
        { to: codec },
        { to, change: 1 },
        { id: '8' }
      ])
        await expect(moveEntry(from, '7', options as never)).rejects.toMatchObject({
          code: 'ERR_OPTIONS'
        })
      await expect(moveEntry(from, '7', { to: titles(peer, 'notes') })).rejects.toMatchObject({
        code: 'ERR_VALUE_TYPE'
      })
      await peer.batch(batch => {
        batch.delete(to, '7')
        expect(() => moveInBatch(batch, from, '7', { to })).toThrow('the only write')
      })
      expect([await from.keys(), await to.keys()]).toEqual([['7'], []])
    }))

  test('may span two pages of a batch', () =>
    alone(async peer => {
      const [from, to] = [titles(peer, 'a'), titles(peer, 'b')]
      await from.put('7', { title: 'Tea' })
      await peer.batch(batch => {
        for (let id = 0; id < 255; id++) batch.delete(from, `none ${id}`)
        moveInBatch(batch, from, '7', { to })
      })
      expect([await from.keys(), await to.keys()]).toEqual([[], ['7']])
    }))
})

test.each([
  ['to another collection', 1],
  ['to another id', 1],
  ['after its delete', 1],
  ['in a batch', 1],
  ['to a group', 0],
  ['of a new object', 0],
  ['without a delete', 0]
])('a put of a partly known value %s warns %i times', (how, times) => {
  return alone(async peer => {
    const warn = vi.spyOn(PublicPeer.internalsOf(peer).engineLink.options.logger, 'warn')
    const from = titles(peer, 'u').in('open')
    const to =
      { 'to a group': from.in('late'), 'to another id': from }[how] ?? titles(peer, 'archive')
    for (const id of ['7', '8']) await jobs(peer, 'open').put(id, job)
    for (const { id, value } of (await from.entries()).entries) {
      if (how === 'in a batch') {
        await peer.batch(batch => (batch.put(to, id, value), batch.delete(from, id)))
        continue
      }
      if (how === 'after its delete') await from.delete(id)
      await to.put(
        to === from ? `${id}b` : id,
        how === 'of a new object' ? { title: value.title } : value
      )
      if (!how.endsWith('delete')) await from.delete(id)
    }
    expect(warn.mock.calls).toEqual(
      times === 0 ? [] : [[expect.stringContaining('moveEntry'), expect.anything()]]
    )
  })
})
