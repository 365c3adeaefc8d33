/**
 * Every call of a peer, over each link: the direct one, that of the leading tab, and the channel of
 * a follower.
 */
import { describe, expect, test, vi } from 'vitest'
import { counter, record, text, type Live, type SyncState } from '../../../../src/entry/nodejs.ts'
import { bytes, errorOf, keyTexts, nextEvent } from '../../../setup/peers.ts'
import { links } from '../origin.ts'
import { any, nothingEscapes } from '../traps.ts'

nothingEscapes()

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = []
  for await (const item of items) found.push(item)
  return found
}

function shown<Value>(value: Live<Value>, holds: (value: Value) => boolean): Promise<() => void> {
  return new Promise(resolve => {
    const unsubscribe = value.subscribe(now => holds(now) && resolve(() => unsubscribe()))
  })
}

describe.each(links)('$link', ({ open }) => {
  test('a context supersedes what it has seen, and a delete needs one', async () => {
    const peer = await open()
    const { context } = await peer.put('k', null, 'one')
    await peer.put('k', null, 'two')
    await peer.put('k', context, 'three')
    const read = await peer.get('k')
    expect(read.texts.toSorted()).toEqual(['three', 'two'])
    expect(await errorOf(() => peer.delete('k', null))).toMatchObject({
      code: 'ERR_CONTEXT_REQUIRED',
      outcome: 'none'
    })
    expect(await peer.delete('k', read.context)).toMatchObject({ existed: true })
    expect((await peer.get('k')).values).toEqual([])
  })

  test('arguments are copied when the call is made', async () => {
    const peer = await open()
    const { context } = await peer.put('k', null, 'old')
    const [key, value, prefix, options] = [
      bytes('k'),
      bytes('new'),
      bytes('k'),
      { expiresAt: 4e12 }
    ]
    const [written, listed] = [peer.put(key, context, value, options), peer.keys({ prefix })]
    for (const buffer of [key, value, prefix, context]) buffer.fill(0)
    options.expiresAt = 5e12
    await written
    expect((await peer.get('k')).siblings).toMatchObject([{ text: 'new', expiresAt: 4e12 }])
    expect(await all(listed)).toMatchObject([{ text: 'k' }])
  })

  test('updates and forced deletes of one key run in the order of their calls', async () => {
    const peer = await open()
    const append = (letter: string): Promise<unknown> =>
      peer.update('k', (_, siblings) => (siblings[0]?.text ?? '') + letter)
    await Promise.all([
      append('a'),
      append('b'),
      peer.delete('k', null, { force: true }),
      append('c'),
      append('d'),
      append('e')
    ])
    expect((await peer.get('k')).texts).toEqual(['cde'])
  })

  test('an update rejects with the very error that its change throws, and a retry of one counts once', async () => {
    const peer = await open()
    const own = new RangeError('mine')
    const change = vi.fn((): string => {
      throw own
    })
    await expect(peer.update('k', change)).rejects.toBe(own)
    change.mockReturnValue('once')
    const requestId = crypto.randomUUID().replaceAll('-', '')
    const { dot } = await peer.update('k', change, { requestId })
    expect(await peer.update('k', change, { requestId })).toMatchObject({ dot })
    expect(change).toHaveBeenCalledTimes(2)
  })

  test('a signal ends an update that waits for its turn', async () => {
    const peer = await open()
    const giveUp = new AbortController()
    const first = peer.update('k', () => {
      giveUp.abort()
      return 'first'
    })
    expect(
      await errorOf(() => peer.update('k', () => 'second', { signal: giveUp.signal }))
    ).toMatchObject({ code: 'ERR_ABORTED' })
    await first
    expect((await peer.get('k')).texts).toEqual(['first'])
  })

  test('a range and a listing keep to their bounds', async () => {
    const peer = await open()
    for (const name of 'abcd')
      await Promise.all([peer.put(['list', name], null, name), peer.put(`key:${name}`, null, name)])
    expect(
      (await peer.range('list', { from: 'b', reverse: true, limit: 2 })).entries
    ).toMatchObject([{ itemText: 'd' }, { itemText: 'c' }])
    expect(await all(peer.keys({ prefix: 'key:', after: 'key:a', limit: 2 }))).toMatchObject([
      { text: 'key:b' },
      { text: 'key:c' }
    ])
  })

  test('watches yield each change, and end with their signal or their peer', async () => {
    const peer = await open()
    const over = new AbortController()
    const key = peer.watch(['list', 'a'], { signal: over.signal })[Symbol.asyncIterator]()
    const list = peer.watchRange('list')[Symbol.asyncIterator]()
    expect([await key.next(), await list.next()]).toMatchObject([
      { value: { texts: [] } },
      { value: { entries: [] } }
    ])
    await peer.put(['list', 'a'], null, 'v')
    expect([await key.next(), await list.next()]).toMatchObject([
      { value: { texts: ['v'] } },
      { value: { entries: [{ texts: ['v'] }] } }
    ])
    const ends = [key.next(), list.next()]
    over.abort()
    expect(await ends[0]).toMatchObject({ done: true })
    await peer.stop()
    expect(await ends[1]).toMatchObject({ done: true })
  })

  test('a collection counts each edit, a room shows its visitor, and the sync state says where the writes are', async () => {
    const peer = await open()
    const items = peer.collection('items', { of: record({ title: text(), count: counter() }) })
    await Promise.all(
      [1, 2, 3].map(more =>
        items.update('a', item => ({ title: 'tea', count: (item?.count ?? 0) + more }))
      )
    )
    expect((await items.get('a')).value).toEqual({ title: 'tea', count: 6 })
    const room = peer.presence('kitchen')
    room.set({ name: 'Ada', state: undefined })
    const ends = [
      await shown(room, visitors => visitors[0]?.name === 'Ada'),
      await shown<SyncState>(items.sync('a'), state => state === 'saved here')
    ]
    for (const end of ends) end()
  })

  test('a backup of one peer fills another, and its source is closed when it turns out to be none', async () => {
    const [first, second] = [await open(), await open()]
    await first.put('k', null, 'v')
    expect(await second.import(await all(first.export()))).toEqual({ copies: 1, skipped: 0 })
    expect(await keyTexts(second)).toEqual(['k'])
    const closed = vi.fn()
    async function* junk(): AsyncGenerator<Uint8Array> {
      try {
        for (let chunk = 0; chunk < 10; chunk++) yield bytes('This is no backup of any kind.')
      } finally {
        closed()
      }
    }
    expect(await errorOf(() => second.import(junk()))).toMatchObject({ code: 'ERR_BACKUP_CORRUPT' })
    expect(closed).toHaveBeenCalledOnce()
  })

  test('the peer describes itself and its ring, and refuses to evict or revoke itself', async () => {
    const peer = await open()
    const { peerId, replicaId, cluster } = peer
    expect(peer.status()).toMatchObject({ peerId, replicaId, cluster, state: 'up' })
    expect(peer.members()).toMatchObject([{ peerId, self: true }])
    expect([peer.ring().owners[0], peer.place('k').owners]).toEqual([[peerId], [peerId]])
    expect(peer.planChange({ join: [{ peerId: 'new' }] }).joining).toEqual(['new'])
    expect(peer.metrics()).toHaveProperty(['background.recordsPerSecond'])
    expect(await errorOf(() => peer.evict(peerId))).toMatchObject({ code: 'ERR_MEMBER_SELF' })
    expect(await errorOf(() => peer.revoke(peerId))).toMatchObject({ code: 'ERR_SECRET_REQUIRED' })
    expect(await errorOf(() => peer.expireTickets(peerId))).toMatchObject({ code: 'ERR_CONFIG' })
    expect(await errorOf(() => peer.eraseMailbox())).toMatchObject({ code: 'ERR_OPTIONS' })
    await expect(peer.renewTicket()).resolves.toBeUndefined()
  })

  test('a cut of the network is an event of this peer, and a dead address to join by makes it isolated', async () => {
    const peer = await open()
    const heard = new Promise<Event>(resolve => peer.addEventListener('network:cut', resolve))
    peer.cutNetwork(true)
    expect((await heard).target).toBe(peer)
    expect(peer.status().networkCut).toBe(true)
    peer.join('/ip4/127.0.0.1/tcp/1')
    await expect.poll(() => peer.status().state, { timeout: 20_000 }).toBe('isolated')
  })

  test('a listener that is removed during a dispatch does not run', async () => {
    const peer = await open()
    const [removed, aborted, over] = [vi.fn(), vi.fn(), new AbortController()]
    peer.addEventListener('key:changed', () => {
      peer.removeEventListener('key:changed', removed)
      over.abort()
    })
    peer.addEventListener('key:changed', removed)
    peer.addEventListener('key:changed', aborted, { signal: over.signal })
    await Promise.all([nextEvent(peer, 'key:changed'), peer.put('k', null, 'v')])
    expect([removed.mock.calls, aborted.mock.calls]).toEqual([[], []])
  })

  test('during a dispatch, a listener that is removed and added again does not run, and one that is added twice does', async () => {
    const peer = await open()
    const [renewed, repeated] = [vi.fn(), vi.fn()]
    peer.addEventListener('mine', () => {
      peer.removeEventListener('mine', renewed)
      for (const listener of [renewed, repeated]) peer.addEventListener('mine', listener)
    })
    for (const listener of [renewed, repeated]) peer.addEventListener('mine', listener)
    peer.dispatchEvent(new Event('mine'))
    expect([renewed.mock.calls.length, repeated.mock.calls.length]).toEqual([0, 1])
  })

  test.each(['ERR_ABORTED', 'ERR_CLOSED'])(
    'an import whose source has stalled ends with %s',
    async code => {
      const [peer, over] = [await open(), new AbortController()]
      const asked = Promise.withResolvers<void>()
      const stalled = new ReadableStream<Uint8Array>(
        { pull: () => asked.resolve() },
        { highWaterMark: 0 }
      )
      const failed = errorOf(() => peer.import(stalled, { signal: over.signal }))
      await asked.promise
      await (code === 'ERR_ABORTED' ? over.abort() : peer.stop())
      expect(await failed).toMatchObject({ code })
    }
  )

  test('a subscriber that is removed while the others are told of a change is not told', async () => {
    const peer = await open()
    const entry = peer.collection('items', { of: record({ title: text() }) }).liveEntry('a')
    const removed = vi.fn()
    const ends = [
      entry.subscribe(({ isKnown }) => isKnown && ends[1]?.()),
      entry.subscribe(removed)
    ]
    ends.push(await shown(entry, ({ isKnown }) => isKnown))
    expect(removed.mock.calls).toMatchObject([[{ isKnown: false }]])
    for (const end of ends) end()
  })

  test('a call that returns a promise rejects, a listing fails its loop, and any other call throws', async () => {
    const peer = await open()
    const bad = any({ nonsense: true })
    const rejecting = [
      peer.get('k', bad),
      peer.range('k', bad),
      peer.put('k', null, 'v', bad),
      peer.delete('k', null, bad),
      peer.update('k', () => 'v', bad),
      peer.evict('k', bad),
      peer.revoke('k', bad),
      peer.expireTickets('k', bad),
      peer.leave(bad),
      peer.import([], bad),
      peer.forget(bad),
      all(peer.keys(bad))
    ]
    expect(await Promise.allSettled(rejecting)).toMatchObject(
      rejecting.map(() => ({ reason: { code: 'ERR_OPTIONS' } }))
    )
    const throwing = [
      () => peer.watch('k', bad),
      () => peer.watchRange('k', bad),
      () => peer.sync(bad),
      () => peer.join(bad),
      () => peer.cutNetwork(bad),
      () => peer.planChange(bad)
    ]
    for (const call of throwing)
      expect(call).toThrow(expect.objectContaining({ code: 'ERR_OPTIONS' }))
  })

  test.each(['stop', 'leave', 'forget'] as const)(
    'after %s every call says that the peer is closed',
    async end => {
      const peer = await open()
      await peer[end]()
      expect(peer.status().state).toBe('stopped')
      const calls = [
        () => peer.get('k'),
        () => peer.update('k', () => 'v'),
        () => peer.watch('k'),
        () => all(peer.keys()),
        () => all(peer.export()),
        () => peer.join([]),
        () => peer.renewTicket()
      ]
      for (const call of calls) expect(await errorOf(call)).toMatchObject({ code: 'ERR_CLOSED' })
    }
  )
})
