/** Lists that are read in order, with one quorum, while peers and members change. */
import { describe, expect, test } from 'vitest'
import { keyBytesMax } from '../../../../src/dynamo/core/limits.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { rowKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { bytesOfKey } from '../../../../src/simulation/cluster/client-keys.ts'
import type { RangeOptions, RangeResult } from '../../../../src/store/api/requests.ts'
import { long } from '../../../setup/sample.ts'
import { ada, addTab, ben, clusterOf, cyd, dee } from '../../../setup/dynamo/cast.ts'

const numbered = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, index) => String(index).padStart(4, '0'))

async function fill(cluster: Cluster, items: readonly string[], at: PeerId = ada): Promise<void> {
  await cluster.ask(at, peer =>
    Promise.all(items.map(item => peer.put(['list', item], null, `<${item}>`, { w: 2 })))
  )
}

const range = (cluster: Cluster, at: PeerId, options?: RangeOptions): Promise<RangeResult> =>
  cluster.ask(at, peer => peer.range('list', options))

const itemsOf = ({ entries }: RangeResult): readonly (string | undefined)[] =>
  entries.map(({ itemText }) => itemText)

describe('a range', () => {
  test('has the items of its list in order, whoever stores them, and nothing else', async () => {
    const cluster = await clusterOf(5)
    const items = numbered(50)
    await fill(cluster, items.toReversed())
    await cluster.ask(ada, async peer => {
      await peer.put('list', null, 'an ordinary key')
      return peer.put(['lists', 'x'], null, 'of another list')
    })
    for (const peer of cluster.peers) {
      const found = await range(cluster, peer)
      expect(itemsOf(found)).toEqual(items)
      expect(found).toMatchObject({ next: undefined, from: 'owners' })
      expect(found.entries[7]?.texts).toEqual(['<0007>'])
    }
  })

  test('comes page by page, forwards and backwards, from and to any item', async () => {
    const cluster = await clusterOf(4)
    const items = numbered(25)
    await fill(cluster, items)
    const pages = async (reverse: boolean): Promise<readonly (string | undefined)[]> => {
      const found: (string | undefined)[] = []
      let next: Uint8Array | undefined
      do {
        const from = next === undefined ? {} : reverse ? { to: next } : { from: next }
        const page = await range(cluster, dee, { limit: 7, reverse, ...from })
        expect(page.entries.length).toBeLessThanOrEqual(7)
        found.push(...itemsOf(page))
        ;({ next } = page)
      } while (next !== undefined)
      return found
    }
    expect(await pages(false)).toEqual(items)
    expect(await pages(true)).toEqual(items.toReversed())
    expect(itemsOf(await range(cluster, ben, { from: '0003', to: '0006' }))).toEqual([
      '0003',
      '0004',
      '0005'
    ])
    expect(itemsOf(await range(cluster, ben, { from: '0003', to: '0006', reverse: true }))).toEqual(
      ['0005', '0004', '0003']
    )
  })

  test('ends with the item that brings it to bytesMax, also when it is read from kept copies', async () => {
    const cluster = await clusterOf(3)
    const items = numbered(6)
    await cluster.ask(ada, peer =>
      Promise.all(items.map(item => peer.put(['list', item], null, 'x'.repeat(400), { w: 3 })))
    )
    for (const from of ['owners', 'kept']) {
      const first = await range(cluster, ada, { bytesMax: 1000 })
      expect([first.from, itemsOf(first)]).toEqual([from, items.slice(0, 3)])
      expect(itemsOf(await range(cluster, ada, { bytesMax: 1, from: first.next }))).toEqual([
        '0003'
      ])
      expect(itemsOf(await range(cluster, ada, { bytesMax: 800, reverse: true }))).toEqual([
        '0005',
        '0004'
      ])
      cluster.partition([ada], [ben, cyd])
    }
  })

  test('shows siblings, merges what the owners have of each item, and skips deletes', async () => {
    const cluster = await clusterOf(5)
    await fill(cluster, numbered(30))
    await cluster.ask(ben, peer => peer.put(['list', '0001'], null, 'another'))
    for (const item of numbered(20).slice(2))
      await cluster.ask(cyd, peer => peer.delete(['list', item], null, { force: true }))
    const found = await range(cluster, ada, { limit: 5 })
    expect(itemsOf(found)).toEqual(['0000', '0001', '0020', '0021', '0022'])
    expect(found.entries[1]?.texts.toSorted()).toEqual(['<0001>', 'another'])
    const merged = await cluster.ask(ada, peer =>
      peer.put(found.entries[1]?.key ?? '', found.entries[1]?.context, 'merged')
    )
    expect(merged.siblings).toBe(1)
  })

  test('fails rather than show a partial item when the owners become unreachable before its large values are read', async () => {
    const cluster = await clusterOf(3, { partBytesMax: 100 })
    for (const value of ['a', 'b'])
      await cluster.ask(ada, peer => peer.put(['list', 'item'], null, value.repeat(90), { w: 3 }))
    cluster.observer = {
      sent: (_from, _to, { type }) =>
        type === 'fetch' ? cluster.partition([ada], [ben, cyd]) : undefined
    }
    await expect(range(cluster, ada, { r: 2 })).rejects.toMatchObject({ code: 'ERR_READ_QUORUM' })
    cluster.observer = {}
    cluster.heal()
    await cluster.settle()
    expect((await range(cluster, ada, { r: 2 })).entries[0]?.values).toHaveLength(2)
  })

  test('ends where the owners stopped answering, and goes on from there', async () => {
    const cluster = await clusterOf(3, { partBytesMax: 100 })
    const items = numbered(6)
    await cluster.ask(ada, peer =>
      Promise.all(items.map(item => peer.put(['list', item], null, item.repeat(20), { w: 3 })))
    )
    let answers = 0
    cluster.observer = {
      sent: (_from, _to, { type }) => {
        if (type === 'fetched-range' && ++answers === 8) cluster.partition([ada], [ben, cyd])
      }
    }
    const cut = await range(cluster, ada, { r: 2, timeoutMs: 3000 })
    const found = itemsOf(cut)
    expect(found).toEqual(items.slice(0, found.length))
    expect([found.length > 0 && found.length < items.length, cut.from]).toEqual([true, 'owners'])
    cluster.observer = {}
    cluster.heal()
    await cluster.settle()
    expect(itemsOf(await range(cluster, ada, { from: cut.next }))).toEqual(
      items.slice(found.length)
    )
  })

  test('misses no acknowledged write while an owner is away, and while members join', async () => {
    const cluster = await clusterOf(4)
    const items = numbered(40)
    await fill(cluster, items.slice(0, 20))
    cluster.crash(ben)
    await cluster.run(5000)
    await fill(cluster, items.slice(20), cyd)
    expect(itemsOf(await range(cluster, ada))).toEqual(items)
    cluster.start(ben)
    for (let joiner = 0; joiner < 3; joiner++) {
      cluster.add()
      for (const peer of [ada, ben, cyd])
        expect(itemsOf(await range(cluster, peer, { r: 2, timeoutMs: 20_000 }))).toEqual(items)
      await cluster.run(500)
    }
    await cluster.settle()
    for (const peer of cluster.peers) expect(itemsOf(await range(cluster, peer))).toEqual(items)
  })

  test('comes from kept copies while the owners are unreachable, and is an error if the device never read it', async () => {
    const cluster = await clusterOf(5, {
      profile: index => (index < 3 ? {} : { weight: 0, durable: false })
    })
    await fill(cluster, numbered(10))
    await range(cluster, dee)
    cluster.partition([dee], [ada, ben, cyd])
    await cluster.run(20_000)
    const kept = await range(cluster, dee)
    expect([itemsOf(kept), kept.from]).toEqual([numbered(10), 'kept'])
    await expect(cluster.ask(dee, peer => peer.range('never read'))).rejects.toMatchObject({
      code: 'ERR_NOT_KNOWN_YET'
    })
  })

  test('says that there is no next page when there is none', async () => {
    const cluster = await clusterOf(3)
    await fill(cluster, numbered(4))
    for (const options of [{}, { reverse: true }])
      expect((await range(cluster, ada, { limit: 4, ...options })).next).toBeUndefined()
    expect((await range(cluster, ada, { limit: 3 })).next).toBeDefined()
  })

  test('asks only for its missing items after a reply that its bytes have cut short, and still sees the end behind deleted ones', async () => {
    const cluster = await clusterOf(3, { partBytesMax: 2000 })
    const items = numbered(22)
    await cluster.ask(ada, peer =>
      Promise.all(items.map(item => peer.put(['list', item], null, 'x'.repeat(100), { w: 3 })))
    )
    const limits = new Set<number>()
    cluster.observer = {
      sent: (_from, _to, message) => {
        if (message.type === 'fetch-range') limits.add(message.limit)
      }
    }
    const page = await range(cluster, ben, { limit: 20, r: 3 })
    expect(itemsOf(page)).toEqual(items.slice(0, 20))
    expect(page.next).toBeDefined()
    const lowestLimit = Math.min(...limits)
    for (const item of items.slice(20))
      await cluster.ask(ada, peer => peer.delete(['list', item], null, { force: true, w: 3 }))
    const last = await range(cluster, cyd, { limit: 20, r: 3 })
    expect([itemsOf(last), last.next]).toEqual([items.slice(0, 20), undefined])
    expect(lowestLimit).toBeLessThan(page.entries.length)
  })

  test('continues after an item of any length, and from bounds that no item can have', async () => {
    const cluster = await clusterOf(3)
    const longest = 'x'.repeat(keyBytesMax - 3 - 'list'.length)
    await fill(cluster, [longest, 'y'])
    const { next } = await range(cluster, ada, { limit: 1 })
    for (const from of [next, 'x'.repeat(keyBytesMax)]) {
      const rest = await range(cluster, ada, { ...(from === undefined ? {} : { from }) })
      expect([itemsOf(rest), rest.from]).toEqual([['y'], 'owners'])
    }
    expect((await cluster.ask(ada, peer => peer.range('l'.repeat(keyBytesMax)))).entries).toEqual(
      []
    )
  })

  test('finds the first job of a queue from which very many were taken', long, async () => {
    const cluster = await clusterOf(3)
    const items = numbered(1000)
    await fill(cluster, items)
    const taken = items.slice(0, -2)
    await cluster.ask(ada, peer =>
      Promise.all(taken.map(item => peer.delete(['list', item], null, { force: true })))
    )
    let questions = 0
    cluster.observer = {
      sent: (_from, _to, { type }) => void (questions += type === 'fetch-range' ? 1 : 0)
    }
    expect(itemsOf(await range(cluster, ben, { limit: 1 }))).toEqual(['0998'])
    expect(questions).toBeLessThan(50)
  })

  test('is never reported as empty or complete by a peer that cannot reach the owners', async () => {
    const cluster = await clusterOf(5, {
      profile: index => (index < 3 ? {} : { weight: 0, durable: false })
    })
    await fill(cluster, numbered(10))
    const { next } = await range(cluster, dee, { limit: 5 })
    const rest = next === undefined ? {} : { from: next }
    cluster.network.isolate(dee)
    await expect(range(cluster, dee, rest)).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
    await cluster.run(20_000)
    await expect(range(cluster, dee, rest)).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
    await expect(range(cluster, dee, { r: 2 })).rejects.toMatchObject({ code: 'ERR_READ_QUORUM' })
    expect(itemsOf(await range(cluster, dee))).toEqual(numbered(5))
  })

  test('of a peer that has met nobody yet is not known', async () => {
    const cluster = await clusterOf(3)
    await fill(cluster, numbered(3))
    const newcomer = cluster.add()
    cluster.network.isolate(newcomer)
    await expect(range(cluster, newcomer)).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
    await expect(range(cluster, newcomer, { r: 2 })).rejects.toMatchObject({
      code: 'ERR_READ_QUORUM'
    })
  })

  test('of a peer that is the whole cluster is known, even when it is empty', async () => {
    const cluster = await clusterOf(1)
    await cluster.run(5000)
    expect(await range(cluster, ada)).toMatchObject({
      entries: [],
      next: undefined,
      from: 'owners'
    })
  })
})

describe('the quorum of a range', () => {
  test('that is strict does not count an owner that lacks copies, and neither does that of a get', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'list/a', 'x', { quorum: 3 })
    cluster.withholds = ({ to, message: { type } }) =>
      type === 'handoff' || type === 'compare' || (to === ada && type === 'replicate')
    expect((await cluster.put(ben, 'list/b', 'y', { sloppy: false })).status).toBe('ok')
    await cluster.run(100)
    cluster.crash(cyd)
    cluster.peer(ben).storage.flip(rowKey(bytesOfKey('list/b')))
    await cluster.restart(ben)
    await cluster.run(1000)
    await cluster.get(ben, 'list/b', { quorum: 1 })
    await cluster.run(3000)
    await expect(range(cluster, ada, { sloppy: false })).rejects.toMatchObject({
      code: 'ERR_READ_QUORUM'
    })
    expect((await cluster.get(ada, 'list/b', { sloppy: false })).status).toBe('quorum')
  })

  test('may be missed, and what one owner replied still adds to what the device keeps', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    await fill(cluster, ['a'])
    await range(cluster, tab)
    for (const owner of [ben, cyd]) cluster.crash(owner)
    await cluster.put(ada, 'list/b', 'b', { quorum: 1 })
    await cluster.ask(ada, peer => peer.delete(['list', 'a'], null, { force: true, w: 1 }))
    expect(await range(cluster, tab)).toMatchObject({ from: 'kept', entries: [{ itemText: 'b' }] })
  })

  test('gives entries whose context a program may replace', async () => {
    const cluster = await clusterOf(1)
    await fill(cluster, ['a', 'b'])
    const [a, b] = (await range(cluster, ada)).entries
    expect(Object.assign(a ?? {}, { context: b?.context }).context).toBe(b?.context)
  })

  test('waits for a slow disk of its own peer', async () => {
    const cluster = await clusterOf(1)
    await fill(cluster, ['a'])
    cluster.peer(ada).storage.deliver = answer => cluster.time.after(1200, answer)
    expect((await range(cluster, ada)).from).toBe('owners')
  })

  test('asks an owner again whose disk failed once', async () => {
    const cluster = await clusterOf(2)
    await fill(cluster, ['a'])
    await cluster.run(8000)
    cluster.peer(ben).storage.failuresLeft = 1
    expect(itemsOf(await range(cluster, ada, { sloppy: false }))).toEqual(['a'])
  })
})

describe('a later page of a long list', () => {
  const items = numbered(300)

  /** Reads the first of three pages. `asked` has the owners that are asked for the other two. */
  async function afterFirstPage() {
    const cluster = await clusterOf(3)
    await fill(cluster, items)
    await cluster.run(500)
    const first = await range(cluster, ada, { limit: 100 })
    await cluster.run(100)
    const asked: PeerId[] = []
    cluster.observer = {
      sent: (_from, to, { type }) => void (type === 'fetch-range' && to !== ada && asked.push(to))
    }
    const readRest = async (options?: RangeOptions): Promise<readonly unknown[]> => {
      const second = await range(cluster, ada, { limit: 100, from: first.next, ...options })
      const third = await range(cluster, ada, { limit: 100, from: second.next, ...options })
      expect([second.from, third.from]).toEqual(['owners', 'owners'])
      return [first, second, third].flatMap(itemsOf)
    }
    const quick = first.replied.find(peer => peer !== ada) as PeerId
    return { cluster, asked, readRest, quick, other: quick === ben ? cyd : ben }
  }

  test('is asked only of the owners that made the quorum of the page before', async () => {
    const { asked, readRest, quick } = await afterFirstPage()
    expect(await readRest()).toEqual(items)
    expect(asked).toEqual([quick, quick])
  })

  test('is asked of all owners if its quorum is larger', async () => {
    const { asked, readRest } = await afterFirstPage()
    expect(await readRest({ r: 3 })).toEqual(items)
    expect(asked.toSorted()).toEqual([ben, ben, cyd, cyd].toSorted())
  })

  test('comes from another owner within a short timeout if one of those falls silent', async () => {
    const { cluster, asked, readRest, quick, other } = await afterFirstPage()
    cluster.withholds = ({ message }, from) => from === quick && message.type === 'fetched-range'
    expect(await readRest({ r: 2, timeoutMs: 300 })).toEqual(items)
    expect(asked).toEqual([quick, other, other])
  })
})
