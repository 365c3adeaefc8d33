/** Short stories of an app's first afternoon, in which two parts of the library meet. */
import { expect, test } from 'vitest'
import { counter, text, type DataTypeCollection } from '../../../../src/entry/public.ts'
import { ada, ben, clusterOf } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

test("past the ticket's rate, a collection's puts are kept and delivered", async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client({ ...own('notes'), limits: { requestsPerSecond: 5 } })
  await cluster.ask(client, async peer => {
    for (let id = 0; id < 20; id++) await peer.collection('notes', { of: text() }).put(`${id}`, 'x')
  })
  await cluster.run(60_000)
  expect(
    await cluster.ask(ada, peer => peer.collection('notes', { of: text() }).keys())
  ).toHaveLength(20)
})

test('offline, a user deletes one item of a full list and adds another', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client({
    grants: [{ prefix: 'notes', read: true, write: true, itemsMax: 2 }]
  })
  await cluster.ask(client, async peer => {
    const notes = peer.collection('notes', { of: text() })
    for (const id of ['a', 'b']) await notes.put(id, 'x')
    peer.cutNetwork(true)
  })
  await cluster.run(10_000)
  await cluster.ask(client, async peer => {
    const notes = peer.collection('notes', { of: text() })
    await notes.delete('a')
    await notes.put('c', 'x')
    peer.cutNetwork(false)
  })
  await cluster.run(30_000)
  expect(await cluster.ask(ada, peer => peer.collection('notes', { of: text() }).keys())).toEqual([
    'b',
    'c'
  ])
})

test('offline, an id that a list lacked when it was read whole is known to be absent', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client(own('likes'))
  await cluster.ask(client, async peer => [
    await peer.collection('likes', { of: counter() }).entries(),
    peer.cutNetwork(true)
  ])
  await cluster.run(10_000)
  await cluster.ask(client, async peer => {
    const likes = peer.collection('likes', { of: counter() })
    expect(await likes.get('post')).toMatchObject({ value: undefined, from: 'kept' })
    await likes.update('post', (count = 0) => count + 1)
    expect((await likes.get('post')).value).toBe(1)
    await expect(likes.in('unread').get('post')).rejects.toMatchObject({
      code: 'ERR_NOT_KNOWN_YET'
    })
  })
})

test('a back end that restarts on an owner has caught up only with the deletes that it missed', async () => {
  const cluster = await clusterOf(3)
  const catchUp = (saved?: string) =>
    cluster.ask(ada, async peer => {
      const changed: (string | undefined)[] = []
      for await (const { changes, cursor, isCurrent } of peer
        .collection('notes', { of: text() })
        .changes({ cursor: saved })) {
        changed.push(...changes.map(({ id }) => id))
        if (isCurrent) return { cursor, changed }
      }
      throw new Error('the feed ended')
    })
  await cluster.ask(ada, peer => peer.collection('notes', { of: text() }).put('a', 'x'))
  await cluster.run(1000)
  const { cursor } = await catchUp()
  await cluster.run(1000)
  await cluster.stop(ada)
  await cluster.ask(ben, peer => peer.collection('notes', { of: text() }).delete('a'))
  cluster.withholds = ({ message }) => message.type === 'handoff'
  cluster.start(ada)
  await cluster.run(1000)
  expect((await catchUp(cursor)).changed).toEqual(['a'])
})

test('after the only server was restored from an older disk, a back end is told to start again', async () => {
  const cluster = await clusterOf(1, { profile: () => ({ mayRollBack: true }) })
  const copy = new Set<string>()
  let saved: string | undefined
  const step = (edit: (notes: DataTypeCollection<string>) => Promise<unknown>) =>
    cluster.ask(ada, async peer => {
      const notes = peer.collection('notes', { of: text() })
      await edit(notes)
      for await (const { changes, cursor, reset, isCurrent } of notes.changes({ cursor: saved })) {
        if (reset) copy.clear()
        for (const { id, value } of changes) copy[value === undefined ? 'delete' : 'add'](id)
        saved = cursor
        if (isCurrent) return
      }
    })
  await step(notes => notes.put('a', 'x'))
  const { storage } = cluster.peer(ada)
  const snapshot = storage.snapshot()
  await step(async notes => [await notes.put('b', 'x'), await notes.delete('a')])
  expect([...copy]).toEqual(['b'])
  cluster.crash(ada)
  storage.restore(snapshot)
  cluster.start(ada)
  await cluster.run(1000)
  await step(async () => undefined)
  expect([...copy]).toEqual(['a'])
})
