/** Values with `expiresAt`, under wrong clocks, partitions and restarts. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { supersededWritesMax } from '../../../../src/dynamo/core/limits.ts'
import { json, set, type Peer } from '../../../../src/entry/public.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, addTab, clusterOf, cutOff, holders } from '../../../setup/dynamo/cast.ts'

const yearMs = 365 * 86_400_000
const stored = (cluster: Cluster): readonly string[] =>
  cluster.owners('key').map(owner => cluster.copyValues(owner, 'key').join())

async function start() {
  const cluster = await clusterOf(3, { tombstoneGraceMs: 120_000 })
  const [first, second, third] = cluster.owners('key') as [PeerId, PeerId, PeerId]
  const expiresAt = cluster.peer(first).clock.wallMs() + 60_000
  const write = (value: string, at?: number) =>
    cluster.ask(second, peer => peer.update('key', () => value, { expiresAt: at }))
  const runTo = (ms: number) => cluster.run(expiresAt + ms - cluster.peer(first).clock.wallMs())
  return { cluster, first, second, third, expiresAt, write, runTo }
}

test('a value expires on all owners together though two clocks are wrong; watchers are told, and all its rows go', async () => {
  const { cluster, first, second, third, expiresAt, write, runTo } = await start()
  const tab = await addTab(cluster, 0)
  cluster.peer(second).clock.wallSkewMs += yearMs
  cluster.peer(third).clock.wallSkewMs -= yearMs
  await cluster.restart(second)
  await cluster.settle()
  await write('v', expiresAt)
  const shown: string[] = []
  void cluster.peer(tab).call(async peer => {
    for await (const { texts } of peer.watch('key')) shown.push(texts.join())
  })
  await runTo(-100)
  expect(stored(cluster)).toEqual(['v', 'v', 'v'])
  await runTo(500)
  // The watcher may be told twice: when the time has come, and when the delete arrives.
  expect([stored(cluster), [...new Set(shown)]]).toEqual([
    ['', '', ''],
    ['v', '']
  ])
  cluster.peer(first).clock.wallSkewMs -= yearMs
  await cluster.run(200_000)
  expect(shown.join('')).toBe('v')
  expect(holders(cluster, 'key')).toEqual([])
  expect(cluster.peers.flatMap(peer => cluster.peer(peer).storage.rows(prefixes.expiry))).toEqual(
    []
  )
})

test.each(['superseded', 'expired'])(
  'a first owner that was away with the %s value and a slow clock does not bring it back',
  async held => {
    const { cluster, first, expiresAt, write } = await start()
    await write(held, held === 'expired' ? expiresAt : undefined)
    await cluster.run(1000)
    cluster.peer(first).clock.wallSkewMs -= yearMs
    await cutOff(cluster, first)
    if (held === 'superseded') await write('expired', expiresAt)
    await cluster.run(200_000)
    expect(stored(cluster)).toEqual([held, '', ''])
    cluster.heal()
    await cluster.run(60_000)
    expect(stored(cluster)).toEqual(['', '', ''])
  }
)

test('a clock that jumps ahead and is corrected deletes nothing', async () => {
  const { cluster, first, expiresAt, write } = await start()
  await write('v', expiresAt + 3_600_000)
  for (const jumpMs of [yearMs, -yearMs]) {
    cluster.peer(first).clock.wallSkewMs += jumpMs
    await cluster.run(70_000)
  }
  expect(stored(cluster)).toEqual(['v', 'v', 'v'])
})

test.each(['with the others', 'cut off', 'as the only server'])(
  'a server that starts %s and with a wrong date deletes nothing',
  async how => {
    const cluster = await clusterOf(how === 'as the only server' ? 1 : 3)
    const [first] = cluster.owners('key') as [PeerId]
    const { clock } = cluster.peer(first)
    const expiresAt = clock.wallMs() + 3_600_000
    await cluster.ask(first, peer => peer.put('key', null, 'v', { expiresAt }))
    await cluster.run(1000)
    if (how === 'cut off') await cutOff(cluster, first)
    clock.wallSkewMs += yearMs
    await cluster.restart(first)
    await cluster.run(how === 'as the only server' ? 500_000 : 700_000)
    expect(new Set(stored(cluster))).toEqual(new Set(['v']))
  }
)

test('an update by a server whose clock has just jumped ahead keeps the value', async () => {
  const { cluster, second, expiresAt, write } = await start()
  await write('v', expiresAt)
  cluster.peer(second).clock.wallSkewMs += yearMs
  await cluster.ask(second, peer => peer.update('key', values => `${values.length} before`))
  await cluster.run(1000)
  expect(new Set(stored(cluster))).toEqual(new Set(['1 before']))
})

test('the only server deletes what expired before its start, once its clock has stood for ten minutes', async () => {
  const cluster = await clusterOf(1)
  const expiresAt = cluster.peer(ada).clock.wallMs() + 60_000
  await cluster.ask(ada, peer => peer.put('key', null, 'v', { expiresAt }))
  cluster.crash(ada)
  await cluster.run(70_000)
  cluster.start(ada)
  await cluster.run(640_000)
  expect(stored(cluster)).toEqual([''])
})

describe('a job that is the only server, and runs for five seconds at a time,', () => {
  const dayMs = 86_400_000
  async function job(lastsMs: number) {
    const cluster = await clusterOf(1)
    const { clock } = cluster.peer(ada)
    await cluster.ask(ada, peer =>
      peer.put('key', null, 'v', { expiresAt: clock.wallMs() + lastsMs })
    )
    const runAfter = async (pauseMs: number): Promise<string> => {
      await cluster.stop(ada)
      clock.wallSkewMs += pauseMs
      await cluster.restart(ada)
      await cluster.run(5000)
      return stored(cluster).join()
    }
    return runAfter
  }

  test('deletes what has expired since its last run', async () => {
    const runAfter = await job(8000)
    expect(await runAfter(9000)).toBe('')
  })

  test('deletes an old value on its day, if it runs daily', async () => {
    const runAfter = await job(3.5 * dayMs)
    const days = []
    for (let day = 1; day <= 4; day++) days.push(await runAfter(dayMs))
    expect(days).toEqual(['v', 'v', 'v', ''])
  })

  test('deletes it one run later, if it runs monthly', async () => {
    const runAfter = await job(3.5 * dayMs)
    expect([await runAfter(30 * dayMs), await runAfter(30 * dayMs)]).toEqual(['v', ''])
  })

  test('deletes nothing in five starts with a wrong date, nor once that is corrected', async () => {
    const runAfter = await job(30 * dayMs)
    const left = [await runAfter(dayMs), await runAfter(yearMs)]
    for (let start = 0; start < 4; start++) left.push(await runAfter(60_000))
    left.push(await runAfter(-yearMs), await runAfter(dayMs))
    expect(new Set(left)).toEqual(new Set(['v']))
  })
})

test('one of two servers that started with a slow clock holds up no expiry once it is set', async () => {
  const cluster = await clusterOf(2)
  const [first, second] = cluster.owners('key') as [PeerId, PeerId]
  cluster.peer(second).clock.wallSkewMs -= yearMs
  await cluster.restart(second)
  await cluster.settle()
  cluster.peer(second).clock.wallSkewMs = 0
  const expiresAt = cluster.peer(first).clock.wallMs() + 10_000
  await cluster.ask(second, peer => peer.put('key', null, 'v', { expiresAt }))
  await cluster.run(20_000)
  expect(stored(cluster)).toEqual(['', ''])
})

test('a value that expires while all owners are down is deleted after their start', async () => {
  const { cluster, expiresAt, write } = await start()
  await write('v', expiresAt)
  for (const peer of cluster.peers) cluster.crash(peer)
  await cluster.run(70_000)
  for (const peer of cluster.peers) cluster.start(peer)
  await cluster.run(10_000)
  expect(stored(cluster)).toEqual(['', '', ''])
})

test.each([
  ['keeps the expiry', undefined, ''],
  ['can lift the expiry', Infinity, 'new']
])('an update %s', async (_what, next, left) => {
  const { cluster, expiresAt, write, runTo } = await start()
  await write('old', expiresAt)
  await write('new', next)
  await runTo(1000)
  expect(stored(cluster)).toEqual([left, left, left])
})

test('concurrent values expire together, so the loser of last-write-wins never comes back', async () => {
  const { cluster, expiresAt, runTo } = await start()
  const notes = await cluster.ask(ada, async peer =>
    peer.collection('notes', { codec: json<string>(), merge: 'last-write-wins' })
  )
  await cluster.ask(ada, () => notes.put('a', null, 'lasting', { expiresAt: expiresAt + 20_000 }))
  await cluster.ask(ada, () => notes.put('a', null, 'brief', { expiresAt }))
  await runTo(5000)
  expect(await cluster.ask(ada, () => notes.get('a'))).toMatchObject({ value: 'brief' })
  await runTo(25_000)
  expect((await cluster.ask(ada, () => notes.get('a'))).values).toEqual([])
})

describe('a cart that expires', () => {
  const carts = (peer: Peer) => peer.collection('carts', { of: set() })

  async function withCart(skewMs = 0) {
    const cluster = await clusterOf(1)
    const phone = await addTab(cluster, 1)
    cluster.peer(phone).clock.wallSkewMs += skewMs
    await cluster.run(5000)
    const expiresAt = cluster.peer(ada).clock.wallMs() + 60_000
    await cluster.ask(phone, peer => carts(peer).put('mine', ['milk'], { expiresAt }))
    const add = (at: PeerId, item: string) =>
      cluster.ask(at, peer => carts(peer).update('mine', (cart = []) => [...cart, item]))
    const cartAt = async (at: PeerId) =>
      (await cluster.ask(at, peer => carts(peer).get('mine'))).value
    const heal = async (): Promise<void> => {
      cluster.heal()
      await cluster.run(30_000)
    }
    return { cluster, phone, add, cartAt, heal }
  }

  test.each([0, yearMs])(
    'is gone for every reader of an offline phone, and an edit begins a new one (clock ahead by %i ms)',
    async skewMs => {
      const { cluster, phone, add, cartAt, heal } = await withCart(skewMs)
      const [list, entry] = await cluster.ask(
        phone,
        async peer => [carts(peer).live(), carts(peer).liveEntry('mine')] as const
      )
      for (const live of [list, entry]) live.subscribe(() => undefined)
      const readers = async () => [
        await cartAt(phone),
        (await cluster.ask(phone, peer => carts(peer).entries())).entries[0]?.value,
        list.snapshot().entries[0]?.value,
        entry.snapshot().value
      ]
      await cluster.run(2000)
      await cutOff(cluster, phone)
      await cluster.run(20_000)
      expect(await readers()).toEqual([['milk'], ['milk'], ['milk'], ['milk']])
      await cluster.run(45_000)
      expect(await readers()).toEqual([undefined, undefined, undefined, undefined])
      await add(phone, 'bread')
      await heal()
      expect(await cartAt(ada)).toEqual(['bread'])
    }
  )

  test('is kept by a phone whose date is wrong, also after a reload without a network', async () => {
    const { cluster, phone, add, cartAt, heal } = await withCart(yearMs)
    await add(phone, 'tea')
    await cutOff(cluster, phone)
    await cluster.restart(phone)
    await add(phone, 'bread')
    cluster.heal()
    await cluster.run(15_000)
    expect(await cartAt(ada)).toEqual(['bread', 'milk', 'tea'])
    await heal()
    await cluster.run(15_000)
    expect(await cartAt(ada)).toBeUndefined()
  })

  test('is overdue on a phone that wakes up without a network', async () => {
    const { cluster, phone, add, cartAt, heal } = await withCart()
    await cluster.ask(phone, async peer =>
      carts(peer)
        .liveEntry('mine')
        .subscribe(() => undefined)
    )
    await cluster.run(2000)
    cluster.peer(phone).pause(100_000, 'asleep')
    await cutOff(cluster, phone)
    await cluster.run(100_000)
    await add(phone, 'bread')
    await heal()
    expect(await cartAt(ada)).toEqual(['bread'])
  })

  test('is overdue in time on a phone that has heard its server after a sleep', async () => {
    const { cluster, phone, add, cartAt } = await withCart()
    await cluster.ask(phone, async peer =>
      carts(peer)
        .live()
        .subscribe(() => undefined)
    )
    await cluster.run(40_000)
    cluster.peer(phone).pause(8000, 'asleep')
    await add(ada, 'tea')
    await cluster.run(8000)
    const expiresAt =
      (await cluster.ask(ada, peer => peer.get(['carts', 'mine']))).siblings[0]?.expiresAt ?? 0
    await cluster.ask(phone, async peer => peer.cutNetwork(true))
    await cluster.run(expiresAt - cluster.peer(ada).clock.wallMs() + 1000)
    expect(await cartAt(phone)).toBeUndefined()
  })

  test('is overdue in time on a phone that was frozen while it connected, and has heard nothing since', async () => {
    const { cluster, phone, cartAt } = await withCart()
    cluster.peer(phone).pause(20_000)
    await cluster.restart(ada)
    cluster.withholds = (_effect, from) => from === phone
    await cluster.run(21_000)
    await cutOff(cluster, phone)
    expect(await cartAt(phone)).toEqual(['milk'])
    await cluster.run(10_000)
    expect(await cartAt(phone)).toBeUndefined()
  })

  test('is kept by a phone whose clock was set ahead a little while it was away for longer', async () => {
    const { cluster, phone, cartAt } = await withCart()
    await cutOff(cluster, phone)
    cluster.peer(phone).clock.wallSkewMs += 20_000
    cluster.heal()
    await cluster.run(20_000)
    expect(await cartAt(phone)).toEqual(['milk'])
  })

  test.each([
    ['expires with it', undefined],
    ['does not bring it back into a new cart', ['tea']]
  ])(
    'takes an offline edit that was made in time and arrives late, which %s',
    async (_what, newCart) => {
      const { cluster, phone, add, cartAt, heal } = await withCart()
      await cutOff(cluster, phone)
      await add(phone, 'bread')
      await cluster.run(70_000)
      if (newCart !== undefined) await add(ada, 'tea')
      await heal()
      expect([await cartAt(ada), await cartAt(phone)]).toEqual([newCart, newCart])
    }
  )

  test('keeps an offline edit that arrives late, if its time was extended', async () => {
    const { cluster, phone, add, cartAt, heal } = await withCart()
    await cutOff(cluster, phone)
    await add(phone, 'bread')
    await cluster.ask(ada, peer =>
      carts(peer).update('mine', cart => cart, { expiresAt: Infinity })
    )
    await cluster.run(70_000)
    await heal()
    expect(await cartAt(ada)).toEqual(['bread', 'milk'])
  })

  /**
   * The phone has added bread, and stays offline. A tablet shows the cart, so it edits what a feed
   * has told it.
   */
  async function withLateBread(breadLastsMs?: number, isTabletOnline = true) {
    const { cluster, phone, add, cartAt, heal } = await withCart()
    // Only a peer that stores copies can write offline.
    const tablet = await addTab(cluster, isTabletOnline ? 0 : 1)
    await cluster.ask(tablet, async peer =>
      carts(peer)
        .live()
        .subscribe(() => undefined)
    )
    await cluster.run(2000)
    const addFor = (at: PeerId, item: string, lastsMs?: number) => {
      const expiresAt = lastsMs && cluster.peer(ada).clock.wallMs() + lastsMs
      return cluster.ask(at, peer =>
        carts(peer).update('mine', (cart = []) => [...cart, item], { expiresAt })
      )
    }
    await cutOff(cluster, phone)
    await addFor(phone, 'bread', breadLastsMs)
    const setOnline = (isOnline: boolean) =>
      cluster.ask(tablet, async peer => peer.cutNetwork(!isOnline))
    const endsWith = async (cart: readonly string[]): Promise<void> => {
      await setOnline(true)
      await heal()
      expect([await cartAt(ada), await cartAt(phone), await cartAt(tablet)]).toEqual([
        cart,
        cart,
        cart
      ])
    }
    return { cluster, tablet, add, addFor, setOnline, endsWith }
  }

  /** More edits than a sibling names. */
  const many = Array.from({ length: supersededWritesMax + 8 }, (_, index) => `item ${10 + index}`)

  test.each([
    ['lifted', Infinity, true],
    ['extended', 600_000, true],
    ['lifted', Infinity, false]
  ])(
    'keeps a late edit if its time was %s (by %d ms), and it was edited often since (online: %s)',
    async (_how, lastsMs, isOnline) => {
      const { cluster, tablet, add, addFor, setOnline, endsWith } = await withLateBread(
        undefined,
        isOnline
      )
      await addFor(tablet, 'eggs', lastsMs)
      await cluster.run(70_000)
      await setOnline(isOnline)
      for (const item of many) await add(tablet, item)
      await endsWith(['bread', 'eggs', ...many, 'milk'])
    }
  )

  test('keeps a late edit if each use has renewed it', async () => {
    const { cluster, tablet, addFor, endsWith } = await withLateBread(60_000)
    const items = many.slice(0, 5)
    for (const [index, item] of items.entries()) {
      await cluster.run(25_000)
      await addFor(index % 2 === 0 ? tablet : ada, item, 60_000)
    }
    await endsWith(['bread', ...items, 'milk'])
  })

  test.each([true, false])(
    'does not come back into a new cart if it was renewed and then expired (online: %s)',
    async isOnline => {
      const { cluster, tablet, add, addFor, setOnline, endsWith } = await withLateBread(
        90_000,
        isOnline
      )
      await addFor(tablet, 'eggs', 60_000)
      await setOnline(isOnline)
      for (const item of many.slice(0, 10)) await add(tablet, `old ${item}`)
      await cluster.run(100_000)
      for (const item of many) await add(tablet, item)
      await endsWith(many)
    }
  )

  test.each([
    ['online', true, undefined],
    ['offline', false, undefined],
    ['online, though the late edit has extended it', true, 65_000]
  ])(
    'does not come back into a cart that was begun after its delete and before its time (%s)',
    async (_how, isOnline, breadLastsMs) => {
      const { cluster, tablet, add, setOnline, endsWith } = await withLateBread(
        breadLastsMs,
        isOnline
      )
      await setOnline(isOnline)
      await cluster.ask(tablet, peer => carts(peer).delete('mine'))
      await cluster.ask(tablet, peer => carts(peer).put('mine', ['tea']))
      for (const item of many) await add(tablet, item)
      await cluster.run(70_000)
      await endsWith([...many, 'tea'])
    }
  )

  test('does not come back into a new cart if it was extended offline, and that time is over too', async () => {
    const { cluster, add, endsWith } = await withLateBread(90_000)
    await cluster.run(70_000)
    await add(ada, 'tea')
    await cluster.run(30_000)
    await endsWith(['tea'])
  })

  test('expires together with a cart that was begun at the same time, after the same delete', async () => {
    const { cluster, phone, cartAt, heal } = await withCart()
    const put = (at: PeerId, item: string, lastsMs: number) =>
      cluster.ask(at, peer =>
        carts(peer).put('mine', [item], { expiresAt: cluster.peer(ada).clock.wallMs() + lastsMs })
      )
    await cluster.ask(phone, peer => carts(peer).delete('mine'))
    await cutOff(cluster, phone)
    await put(phone, 'bread', 10_000)
    await cluster.run(1000)
    await put(ada, 'tea', 600_000)
    await heal()
    expect(await cartAt(ada)).toEqual(['bread', 'tea'])
  })

  test.each([false, true])(
    'keeps a late edit if it was renewed, though an offline tablet began anew (merged: %s)',
    async isMerged => {
      const { cluster, tablet, add, addFor, setOnline, endsWith } = await withLateBread(
        undefined,
        false
      )
      await setOnline(false)
      await addFor(ada, 'eggs', Infinity)
      await cluster.run(70_000)
      await add(tablet, 'tea')
      await setOnline(true)
      await cluster.run(30_000)
      if (isMerged) await add(ada, 'eggs')
      await endsWith(['bread', 'eggs', 'milk', 'tea'])
    }
  )

  test('does not come back into a new cart if it was renewed and then deleted', async () => {
    const { cluster, tablet, add, addFor, endsWith } = await withLateBread()
    await addFor(tablet, 'eggs', Infinity)
    await cluster.ask(tablet, peer => carts(peer).delete('mine'))
    await cluster.run(70_000)
    await add(tablet, 'tea')
    await endsWith(['tea'])
  })
})

test.each([
  ['was renewed', 600_000, ['late', 'newest']],
  ['has expired', 65_000, ['newest']]
])(
  'a late put meets a key that %s, and that was put with contexts since',
  async (_what, lastsMs, texts) => {
    const cluster = await clusterOf(1)
    const phone = await addTab(cluster, 1)
    const startMs = cluster.peer(ada).clock.wallMs()
    const put = (at: PeerId, text: string, expiresAt?: number) =>
      cluster.ask(at, async peer =>
        peer.put('key', (await peer.get('key')).context, text, { expiresAt })
      )
    await put(phone, 'first', startMs + 60_000)
    await cutOff(cluster, phone)
    await put(phone, 'late', startMs + 60_000)
    await put(ada, 'renewed', startMs + lastsMs)
    await cluster.run(70_000)
    let { context } = await put(ada, 'newer')
    for (let count = 0; count <= supersededWritesMax; count++)
      ({ context } = await cluster.ask(ada, peer => peer.put('key', context, 'newest')))
    cluster.heal()
    await cluster.run(30_000)
    expect((await cluster.ask(ada, peer => peer.get('key'))).texts.toSorted()).toEqual(texts)
  }
)

describe('a writer that never reads, and puts with the context of its last write,', () => {
  async function withLatePut(first: 'put' | 'update') {
    const cluster = await clusterOf(1)
    const phone = await addTab(cluster, 1)
    const options = { expiresAt: cluster.peer(ada).clock.wallMs() + 60_000 }
    const { context } = await cluster.ask(ada, peer =>
      first === 'put'
        ? peer.put('key', null, 'first', options)
        : peer.update('key', () => 'first', options)
    )
    const read = await cluster.ask(phone, peer => peer.get('key'))
    await cutOff(cluster, phone)
    await cluster.ask(phone, peer => peer.put('key', read.context, 'late', options))
    const textsInTheEnd = async () => {
      cluster.heal()
      await cluster.run(30_000)
      return (await cluster.ask(ada, peer => peer.get('key'))).texts.toSorted()
    }
    return { cluster, context, textsInTheEnd }
  }

  test.each(['put', 'update'] as const)('renews the value of its first %s', async first => {
    const { cluster, context, textsInTheEnd } = await withLatePut(first)
    const renewed = await cluster.ask(ada, peer => peer.put('key', context, 'renewed'))
    await cluster.run(70_000)
    await cluster.ask(ada, peer => peer.put('key', renewed.context, 'newest'))
    expect(await textsInTheEnd()).toEqual(['late', 'newest'])
  })

  test.each([false, true])('begins a new value after its delete (forced: %s)', async force => {
    const { cluster, context, textsInTheEnd } = await withLatePut('put')
    const deleted = await cluster.ask(ada, peer =>
      peer.delete('key', force ? null : context, { force })
    )
    await cluster.ask(ada, peer => peer.put('key', deleted.context, 'new'))
    await cluster.run(70_000)
    expect(await textsInTheEnd()).toEqual(['new'])
  })
})

test('a value that expires is not kept alive by one that a blind put begins after its time', async () => {
  const cluster = await clusterOf(1)
  const phone = await addTab(cluster, 1)
  await cutOff(cluster, phone)
  await cluster.ask(phone, peer =>
    peer.put('key', null, 'late', { expiresAt: cluster.peer(ada).clock.wallMs() + 30_000 })
  )
  await cluster.run(40_000)
  await cluster.ask(ada, peer => peer.put('key', null, 'new'))
  cluster.heal()
  await cluster.run(30_000)
  expect((await cluster.ask(ada, peer => peer.get('key'))).texts).toEqual(['new'])
})

test('a time in seconds is refused', async () => {
  await expect((await start()).write('v', 1_800_000_000)).rejects.toMatchObject({
    code: 'ERR_OPTIONS'
  })
})
