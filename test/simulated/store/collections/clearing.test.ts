/** Deleting a whole list or collection, and the room that it makes. */
import { expect, test, vi } from 'vitest'
import { counter, moveEntry, text, type Peer } from '../../../../src/entry/public.ts'
import { Requests } from '../../../../src/store/sync/requests/requests.ts'
import { ada, addTab, ben, clusterOf } from '../../../setup/dynamo/cast.ts'

const fill = (peer: Peer, list: string, items: number) =>
  Promise.all(
    Array.from({ length: items }, (_, index) => peer.put([list, `item ${index}`], null, 'x'))
  )
const itemsOf = async (peer: Peer, list: string) =>
  (await peer.range(list, { limit: 1000 })).entries.map(({ itemText }) => itemText)

test('one call deletes a list of several pages, and no other', async () => {
  const cluster = await clusterOf(3)
  await cluster.ask(ada, peer => Promise.all([fill(peer, 'chat', 300), fill(peer, 'chat:2', 1)]))
  expect(await cluster.ask(ben, peer => peer.deleteList('chat'))).toEqual({
    deleted: 300,
    from: 'owners'
  })
  expect(
    await cluster.ask(ada, peer => Promise.all([itemsOf(peer, 'chat'), itemsOf(peer, 'chat:2')]))
  ).toEqual([[], ['item 0']])
  expect(await cluster.ask(ben, peer => peer.deleteList('chat'))).toEqual({
    deleted: 0,
    from: 'owners'
  })
})

test.each(['a server', 'a device'])(
  'at %s, a clear reads only pages, tells its progress, and can be cancelled',
  async where => {
    const cluster = await clusterOf(3)
    const clearer = where === 'a server' ? ben : await addTab(cluster, 0)
    await cluster.ask(ada, peer => fill(peer, 'chat', 900))
    let keyReads = 0
    cluster.observer = {
      sent: (from, _to, message) => {
        const isOfKeys =
          message.type === 'fetch' || (message.type === 'fetch-range' && message.items?.length)
        if (from === clearer && isOfKeys) keyReads++
      }
    }
    const stop = new AbortController()
    await expect(
      cluster.ask(clearer, peer =>
        peer.deleteList('chat', { onProgress: () => stop.abort(), signal: stop.signal })
      )
    ).rejects.toMatchObject({ code: 'ERR_ABORTED', outcome: 'indeterminate' })
    await cluster.run(5000)
    const left = (await cluster.ask(ada, peer => itemsOf(peer, 'chat'))).length
    expect([900 - 256, 900 - 512]).toContain(left)

    const counts: number[] = []
    const onProgress = (deleted: number) => void counts.push(deleted)
    await cluster.ask(clearer, peer => peer.deleteList('chat', { onProgress }))
    expect(counts).toEqual([256, 512].filter(count => count < left).concat(left))
    expect(await cluster.ask(ada, peer => itemsOf(peer, 'chat'))).toEqual([])
    expect(keyReads).toBe(0)
  }
)

test('a collection is cleared with the groups that are named, and bad options delete nothing', async () => {
  const cluster = await clusterOf(3)
  await cluster.ask(ada, async peer => {
    const notes = peer.collection('notes', { of: text() })
    const lists = [notes, notes.in('a:b'), notes.in('c'), notes.in('other')]
    for (const list of lists) await list.put('one', 'x')
    for (const bad of [{ groups: 'c' }, { group: ['c'] }, { groups: [1] }, { w: 9 }])
      await expect(notes.clear(bad as never)).rejects.toMatchObject({ outcome: 'none' })
    expect(await notes.clear({ groups: ['a:b', 'c'] })).toEqual({ deleted: 3, from: 'owners' })
    expect(await Promise.all(lists.map(list => list.keys()))).toEqual([[], [], [], ['one']])
  })
})

test.each(['a server', 'a device'])(
  'at %s, writes that are called after a clear follow it, even if nobody awaits it',
  async where => {
    const cluster = await clusterOf(3)
    await cluster.ask(where === 'a server' ? ada : await addTab(cluster, 1), async peer => {
      const counts = peer.collection('counts', { of: counter() })
      const group = counts.in('group')
      for (const list of [counts, group]) for (const id of ['a', 'b', 'c']) await list.put(id, 5)
      const watch = counts.watch()[Symbol.asyncIterator]()
      await watch.next()
      const clearing = counts.clear({ groups: ['group'] })
      await Promise.all(
        [counts, group].flatMap(list => [
          list.put('a', 7),
          list.update('b', (count = 0) => count + 1),
          list.put('new', 9)
        ])
      )
      expect((await clearing).deleted).toBe(6)
      for (const list of [counts, group])
        expect((await list.entries()).entries.map(({ id, value }) => `${id} ${value}`)).toEqual([
          'a 7',
          'b 1',
          'new 9'
        ])
      await counts.clear()
      await counts.update('a', (count = 0) => count + 1)
      expect((await counts.get('a')).value).toBe(1)
      await watch.return?.()
    })
  }
)

test('a put follows the deletion of its list, and a deletion that fails holds no put back', async () => {
  const cluster = await clusterOf(3)
  await cluster.ask(ada, async peer => {
    await fill(peer, 'chat', 3)
    await Promise.all([peer.deleteList('chat'), peer.put(['chat', 'item 2'], null, 'again')])
    expect((await peer.range('chat')).entries.map(({ texts }) => texts)).toEqual([['again']])
    const calls = [
      peer.deleteList('chat', { signal: AbortSignal.abort() }),
      peer.put(['chat', 'last'], null, 'x')
    ]
    expect((await Promise.allSettled(calls)).map(({ status }) => status)).toEqual([
      'rejected',
      'fulfilled'
    ])
  })
})

test('offline, a device deletes the items that it knows, and says so; what others wrote meanwhile stays', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 1)
  await cluster.ask(ada, peer => fill(peer, 'chat', 2))
  await cluster.ask(tab, peer => itemsOf(peer, 'chat'))
  await cluster.ask(tab, async peer => peer.cutNetwork(true))
  await cluster.run(20_000)
  await cluster.ask(ada, async peer => [
    await peer.put(['chat', 'new'], null, 'x'),
    await peer.update(['chat', 'item 1'], () => 'edited')
  ])
  expect(await cluster.ask(tab, peer => peer.deleteList('chat'))).toEqual({
    deleted: 2,
    from: 'kept'
  })
  await cluster.ask(tab, async peer => peer.cutNetwork(false))
  await cluster.run(60_000)
  expect(await cluster.ask(ben, peer => itemsOf(peer, 'chat'))).toEqual(['item 1', 'new'])
})

test('offline, a group that the device has never read stops a clear before it deletes anything', async () => {
  const cluster = await clusterOf(1)
  const tab = await addTab(cluster, 0)
  const notes = (peer: Peer) => peer.collection('notes', { of: text() })
  await cluster.ask(ada, peer => notes(peer).put('one', 'x'))
  await cluster.ask(tab, async peer => {
    await notes(peer).entries()
    peer.cutNetwork(true)
    const details = { list: 'notes:unread', deleted: 0 }
    await expect(notes(peer).clear({ groups: ['unread'] })).rejects.toMatchObject({
      code: 'ERR_NOT_KNOWN_YET',
      outcome: 'none',
      details
    })
    expect([await notes(peer).keys(), peer.sync().snapshot()]).toEqual([['one'], 'refused'])
  })
})

test.for([3, 300])(
  'offline, a device with only the first %i entries of a list neither lists nor clears them as if they were all',
  async limit => {
    const cluster = await clusterOf(1)
    const tab = await addTab(cluster, 0)
    const chat = (peer: Peer) => peer.collection('chat', { of: text() })
    await cluster.ask(ada, peer =>
      peer.batch(batch => {
        for (let index = 0; index < limit + 5; index++) batch.put(chat(peer), `m${index}`, 'hi')
      })
    )
    await cluster.ask(tab, async peer => {
      await chat(peer).entries({ limit })
      peer.cutNetwork(true)
      await expect(chat(peer).keys()).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
      await expect(chat(peer).clear()).rejects.toMatchObject({
        code: 'ERR_NOT_KNOWN_YET',
        outcome: 'none'
      })
      expect(await chat(peer).keys({ limit: limit - 1 })).toHaveLength(limit - 1)
    })
  }
)

test('no write makes an entry that a clear would miss, but an old one is read and deleted', async () => {
  const cluster = await clusterOf(1)
  await cluster.ask(ada, async peer => {
    const tags = peer.collection('tags', { of: text() })
    await tags.put('red', 'x')
    const codes = { '': 'ERR_KEY_EMPTY', ['x'.repeat(1019)]: 'ERR_KEY_TOO_LARGE' }
    for (const [id, code] of Object.entries(codes))
      for (const write of [
        () => tags.put(id, 'x'),
        () => tags.update(id, () => 'x'),
        () => peer.batch(batch => batch.put(tags, id, 'x')),
        () => moveEntry(tags, 'red', { newId: id })
      ])
        await expect(write()).rejects.toMatchObject({ code })
    await peer.put('tags:', null, (await peer.get(['tags', 'red'])).values[0] as Uint8Array)
    expect((await tags.get('')).value).toBe('x')
    expect(await tags.delete('')).toMatchObject({ existed: true })
  })
})

test('a clear that waits on a silent link is said to be saving, and so are the writes behind it', async () => {
  const cluster = await clusterOf(1)
  const tab = await addTab(cluster, 1)
  const notes = (peer: Peer) => peer.collection('notes', { of: text() })
  await cluster.ask(tab, async peer => [
    await notes(peer).put('old', 'x'),
    await notes(peer).entries()
  ])
  cluster.partition([tab], [ada])
  await cluster.ask(tab, async peer => {
    const calls = [notes(peer).clear(), notes(peer).put('new', 'y')]
    const states = () =>
      [peer.sync(), notes(peer).sync(), notes(peer).sync('new'), peer.sync({ list: 'other' })].map(
        state => state.snapshot()
      )
    expect(states()).toEqual(['saving', 'saving', 'saving', 'on the server'])
    await Promise.all(calls)
    expect(states().slice(0, 3)).not.toContain('on the server')
  })
  cluster.heal()
  await cluster.run(60_000)
  expect(
    await cluster.ask(tab, async peer => [await notes(peer).keys(), peer.sync().snapshot()])
  ).toEqual([['new'], 'on the server'])
})

test('a clear that fails after it has deleted something does not say that nothing happened', async () => {
  const cluster = await clusterOf(1)
  await cluster.ask(ada, async peer => {
    const notes = peer.collection('notes', { of: text() })
    for (const list of [notes, notes.in('group')]) await list.put('one', 'x')
    const stop = new AbortController()
    const range = Reflect.get(Requests.prototype, 'range')
    vi.spyOn(Requests.prototype, 'range').mockImplementation(function (
      this: Requests,
      asked,
      request
    ) {
      if (asked.limit !== 1 && asked.list.length > 'notes'.length) stop.abort()
      return range.call(this, asked, request)
    })
    const clearing = notes.clear({ groups: ['group'], signal: stop.signal })
    await expect(clearing).rejects.toMatchObject({
      code: 'ERR_ABORTED',
      outcome: 'indeterminate',
      details: { deleted: 1 }
    })
  })
})

test('a full cluster gives no advice that does not help at once, and has room again when the deletes are forgotten', async () => {
  const cluster = await clusterOf(1, {
    tombstoneGraceMs: 120_000,
    profile: () => ({ keysMax: 32 })
  })
  const addOne = () =>
    cluster.ask(ada, peer => peer.put('one more', null, 'x').then(() => 'ok', String))
  await cluster.ask(ada, peer => fill(peer, 'chat', 32))
  expect(await addOne()).toMatch(
    /as many keys as they may\. Existing keys can still be written\. Add a server, or raise keysMax\.$/
  )
  await cluster.ask(ada, peer => peer.deleteList('chat'))
  await cluster.run(300_000)
  expect(await addOne()).toBe('ok')
})

test('a server warns before it has as many keys as it may', async () => {
  const cluster = await clusterOf(1, { profile: () => ({ keysMax: 10 }) })
  const codesAfter = (list: string, items: number) =>
    cluster.ask(ada, peer => fill(peer, list, items).then(() => peer.status().warningCodes))
  expect(await codesAfter('chat', 7)).not.toContain('WARN_MANY_KEYS')
  expect(await codesAfter('more', 1)).toContain('WARN_MANY_KEYS')
})
