/** What a page shows from its database before the code of the peer has arrived. */
import { expect, test, vi } from 'vitest'
import {
  authorityOf,
  createKey,
  issueTicket,
  memoryStorage,
  text
} from '../../../../src/entry/nodejs.ts'
import { lastRunKey } from '../../../../src/store/engine/disk/last-run-key.ts'
import { Leader } from '../../../../src/store/peer/tabs/leader.ts'
import { addressOf, startPeer } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { origin } from '../origin.ts'

const idOf = (number: number): string => `${number}`.padStart(3, '0')

test('a page shows a long list with its unsent edits before the peer runs, and says what is only a part', async () => {
  const server = await startPeer()
  const ids = Array.from({ length: 300 }, (_, number) => idOf(number))
  const stored = server.collection('notes', { of: text() })
  await Promise.all(ids.map(id => stored.put(id, 'new', { timeoutMs: 60_000 })))
  for (const day of ['mon', 'tue']) await server.put(['days', day], null, 'free')

  const storage = memoryStorage()
  let engine = Promise.withResolvers<void>()
  engine.resolve()
  const open = origin(storage, () => engine.promise)

  const options = {
    cluster: server.cluster,
    partitions: server.ring().partitions,
    weight: 1,
    settleMs: 60_000,
    join: [addressOf(server)]
  }
  const before = await open(options)
  await before.collection('notes', { of: text() }).entries()
  await before.range('days', { limit: 1 })
  before.cutNetwork(true)
  await before.collection('notes', { of: text() }).put('unsent', 'offline')
  await before.stop()

  engine = Promise.withResolvers()
  await storage.open()
  const page = await open(options)
  const states = page.collection('notes', { of: text() }).watch()[Symbol.asyncIterator]()
  const first = await states.next()
  expect(first.value).toMatchObject({
    from: 'kept',
    isWhole: true,
    entries: [...ids, 'unsent'].map(id => ({ id }))
  })
  expect(await page.range('days')).toMatchObject({
    from: 'kept',
    isWhole: false,
    entries: [{ itemText: 'mon' }]
  })

  await storage.close()
  engine.resolve()
  let state = await states.next()
  while (state.done !== true && state.value.from === 'kept') state = await states.next()
  expect(state.value).toMatchObject({
    from: 'owners',
    entries: [...ids, 'unsent'].map(id => ({ id }))
  })
})

test.each(['at once', 'later'])(
  'a page that is reloaded %s does not show what its ticket may no longer read',
  async when => {
    const key = createKey()
    const guarded = { cluster: 'test', authority: authorityOf(key) }
    const server = await startPeer({
      ...guarded,
      ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, role: 'operator' })
    })
    for (const list of ['lost', 'left']) await server.put([list, 'read'], null, 'text')

    const storage = memoryStorage()
    let engine = Promise.withResolvers<void>()
    engine.resolve()
    let asked = (): void => undefined
    const open = origin(storage, () => (asked(), engine.promise))
    let read = true
    const grants = () => [
      { prefix: 'left', read: true },
      { prefix: 'lost', read, write: true },
      // It covers no item of the list, also in the row of the last run.
      { prefix: 'lost', exact: true, read: true }
    ]
    const options = {
      ...guarded,
      partitions: server.ring().partitions,
      join: [addressOf(server)],
      ticket: ({ peerId }: { peerId: string }) =>
        issueTicket(key, { cluster: 'test', peerId, grants: grants() })
    }
    const before = await open(options)
    for (const list of ['lost', 'left']) await before.range(list)
    before.cutNetwork(true)
    await before.put(['lost', 'unsent'], null, 'text')
    const ticks = vi.spyOn(Leader.prototype, 'tick').mockReturnValue()
    read = false
    await before.renewTicket()
    if (when === 'later') ticks.mockRestore()
    if (when === 'later') await until(async () => (await storage.read([lastRunKey]))[0])
    await before.stop()
    ticks.mockRestore()

    engine = Promise.withResolvers()
    await storage.open()
    const loading = new Promise<void>(resolve => (asked = resolve))
    const opening = open(options)
    const calls = opening.then(page =>
      Promise.allSettled([
        page.range('lost'),
        page.get(['lost', 'read']),
        page.get(['lost', 'unsent']),
        page.watch(['lost', 'read'])[Symbol.asyncIterator]().next()
      ])
    )
    await loading
    // Without the row of the last run, a page shows nothing before its peer runs.
    if ((await storage.read([lastRunKey]))[0] !== undefined)
      expect(await (await opening).range('left')).toMatchObject({
        from: 'kept',
        entries: [{ itemText: 'read' }]
      })
    await storage.close()
    engine.resolve()
    for (const result of await calls)
      expect(result).toMatchObject({ reason: { code: 'ERR_FORBIDDEN' } })
    await until(async () => (await server.get(['lost', 'unsent'])).texts.length === 1)
  }
)

test('a put with the context of a starting page that shows no value begins a new one, which keeps no expired edit alive', async () => {
  const server = await startPeer()
  const expiresAt = Date.now() + 3_600_000
  const first = await server.put('cart', null, 'milk', { expiresAt })
  await server.delete('cart', first.context)

  const storage = memoryStorage()
  let engine = Promise.withResolvers<void>()
  engine.resolve()
  const open = origin(storage, () => engine.promise)
  const options = {
    cluster: server.cluster,
    partitions: server.ring().partitions,
    weight: 1,
    settleMs: 60_000,
    join: [addressOf(server)]
  }
  const before = await open(options)
  await before.get('cart')
  await before.stop()

  engine = Promise.withResolvers()
  await storage.open()
  const page = await open(options)
  const early = await page.get('cart')
  expect(early).toMatchObject({ from: 'kept', texts: [] })
  await storage.close()
  engine.resolve()
  await page.put('cart', early.context, 'tea')
  await until(async () => (await server.get('cart')).texts.includes('tea'))

  await server.put('cart', first.context, 'milk and bread', { expiresAt: Date.now() + 200 })
  await until(async () => (await server.get('cart')).texts.join() === 'tea')
})
