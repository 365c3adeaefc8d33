/**
 * A reader that applies all pages of a list's feed ends with the owners' state. It is resumed at
 * any owner, or else reset.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { logRowsMin } from '../../../../src/dynamo/core/limits.ts'
import { prefixes, rowKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { spawn } from '../../../../src/dynamo/protocol/machine/task.ts'
import type { Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import type { Cluster, ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import { text } from '../../../../src/store/crdt/data-types.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'
import { bytesOf } from '../../../setup/dynamo/message-arbitraries.ts'
import { guardedCluster, own } from '../../authority.ts'
import { FeedReader, keyOf, list, manyItems, peersOf, write } from './feed-reader.ts'

const graceMs = 60_000

/** Four peers, of which the one that owns nothing of the list reads it. */
async function followed(
  items: Record<string, string> = { a: '1', b: '2' },
  options: ClusterOptions = {}
) {
  const cluster = await clusterOf(4, options)
  const { owners, other } = peersOf(cluster)
  await write(cluster, owners[0], items)
  const reader = await new FeedReader(cluster).start(other)
  expect(reader.copy).toEqual(items)
  return { cluster, owners, other, reader }
}

async function firstOf<Page>(pages: AsyncIterable<Page>): Promise<Page | undefined> {
  for await (const page of pages) return page
  return undefined
}

/** The messages of feeds that are sent from now on. */
function feedMessages(cluster: Cluster): Message[] {
  const sent: Message[] = []
  cluster.observer = {
    sent: (_from, _to, message) => /^(follow-)?list/.test(message.type) && sent.push(message)
  }
  return sent
}

test('a feed begins with the whole list without its tombstones, and then has only what changes', async () => {
  const { cluster, owners, other } = await followed()
  await write(cluster, owners[0], { b: undefined })
  const reader = await new FeedReader(cluster).start(other)
  expect(reader.pages).toMatchObject([
    { reset: true, isCurrent: true, changes: [{ itemText: 'a', texts: ['1'] }] }
  ])
  await write(cluster, owners[1], { a: undefined, c: '3' })
  expect(reader.copy).toEqual({ c: '3' })
  expect(reader.named.toSorted()).toEqual(['a', 'a', 'c'])
})

test('the context of a change can be written with', async () => {
  const { cluster, other, reader } = await followed({ a: '1' })
  await write(cluster, other, { a: '2' })
  const context = reader.pages.at(-1)?.changes[0]?.context ?? null
  await cluster.ask(other, peer => peer.put([list, 'a'], context, '3'))
  await cluster.run(1000)
  expect(reader.copy).toEqual({ a: '3' })
})

test("the cursor 'now' skips the list, and gives a cursor to resume from", async () => {
  const { cluster, other } = await followed()
  const reader = await new FeedReader(cluster, 'now').start(other)
  expect(reader.pages).toMatchObject([{ reset: false, isCurrent: true, changes: [] }])
  reader.stop()
  await write(cluster, other, { c: '3' })
  expect((await reader.start(other)).copy).toEqual({ c: '3' })
})

test('a lone peer, an owner and a tab each follow a list', async () => {
  const lone = await clusterOf(1)
  const three = await clusterOf(3)
  for (const [cluster, peer] of [
    [lone, ada] as const,
    [three, ada] as const,
    [three, await addTab(three, 1)] as const
  ]) {
    const reader = await new FeedReader(cluster).start(peer)
    await write(cluster, peer, { a: peer })
    expect([reader.copy, reader.isCurrent, reader.resets]).toEqual([{ a: peer }, true, 1])
  }
})

test('a collection gets decoded values, and an entry that it cannot read is no delete', async () => {
  const cluster = await clusterOf(1)
  const page = await cluster.ask(ada, async peer => {
    const notes = peer.collection(list, { of: text() })
    await notes.put('gone', 'soon')
    const first = await firstOf(notes.changes())
    await notes.put('tea', 'green')
    await notes.delete('gone')
    await peer.put([list, 'odd'], null, Uint8Array.of(0xff))
    return firstOf(notes.changes({ cursor: first?.cursor }))
  })
  expect(page?.changes).toEqual([
    { id: 'tea', value: 'green' },
    { id: 'gone', value: undefined }
  ])
  expect(page?.unreadable).toMatchObject([{ id: 'odd', error: { code: 'ERR_VALUE_MALFORMED' } }])
})

describe('a reader is resumed without a reset', () => {
  test('at each other owner, after its own has died', async () => {
    const { cluster, owners, other, reader } = await followed()
    cluster.crash(owners[0])
    await write(cluster, other, { a: undefined, c: '3' }, 10_000)
    expect([reader.copy, reader.resets, reader.isCurrent]).toEqual([{ b: '2', c: '3' }, 1, true])
    reader.stop()
    await write(cluster, other, { d: '4' })
    await reader.start(owners[2])
    expect([reader.named, reader.resets]).toEqual([['d'], 0])
  })

  test('after all owners have restarted, with the changes from before and after that', async () => {
    const { cluster, owners, other, reader } = await followed()
    reader.stop()
    await write(cluster, other, { c: '3' })
    for (const owner of owners) await cluster.restart(owner)
    await cluster.settle()
    await write(cluster, other, { a: undefined })
    await reader.start(other)
    expect([reader.named, reader.resets, reader.copy]).toEqual([['c', 'a'], 0, { b: '2', c: '3' }])
  })

  test('while every owner leaves, one after the other', async () => {
    const { cluster, owners, other, reader } = await followed()
    for (const owner of owners) {
      cluster.add()
      await cluster.settle()
      cluster.peer(owner).leave()
      await write(cluster, other, { [owner]: 'left' }, 20_000)
    }
    expect([Object.keys(reader.copy).length, reader.resets, reader.isCurrent]).toEqual([5, 1, true])
  })

  test('when the tombstone that it has missed is long reaped', async () => {
    const { cluster, owners, other, reader } = await followed(undefined, {
      tombstoneGraceMs: graceMs
    })
    reader.stop()
    await write(cluster, other, { a: undefined }, 3 * graceMs)
    expect(cluster.keys(owners[0])).toHaveLength(1)
    await reader.start(other)
    expect([reader.copy, reader.resets]).toEqual([{ b: '2' }, 0])
  })

  test.each([100, 300, 500])(
    'while writes go on during every look at the disk, %i ms after they began',
    async laterMs => {
      const { cluster, owners, other, reader } = await followed(undefined, {
        disks: { readMs: 40, writeMs: 10 }
      })
      reader.stop()
      for (const owner of owners) await cluster.restart(owner)
      await cluster.settle()
      // The writes outlast the owner's comparison with another, which comes before its look at the
      // log.
      for (let index = 0; index < 120; index++)
        cluster.time.after(15 * index, () =>
          cluster.startPut(owners[0], `${list}/item${index}`, `${index}`, {}, () => undefined)
        )
      await cluster.run(laterMs)
      await reader.start(other)
      expect([reader.resets, reader.copy]).toEqual([0, { a: '1', b: '2', ...manyItems(120) }])
    }
  )

  test('when a live page was lost on its way', async () => {
    const { cluster, other, reader } = await followed()
    cluster.withholds = ({ message }) => message.type === 'list-changed'
    await write(cluster, other, { c: '3' })
    cluster.withholds = () => false
    await write(cluster, other, { d: '4' })
    expect([reader.named, reader.resets]).toEqual([['a', 'b', 'c', 'd'], 1])
  })

  test('after its own storage was lost and has been opened again', async () => {
    const { cluster, owners, other, reader } = await followed()
    cluster.peer(other).storage.unplug(true)
    await cluster.ask(other, peer => peer.put('any', null, 'key').catch(() => undefined))
    await write(cluster, owners[0], { c: '3' }, 30_000)
    expect(reader.isCurrent).toBe(false)
    cluster.peer(other).storage.plugIn()
    await cluster.run(20_000)
    expect([reader.named, reader.resets, reader.isCurrent]).toEqual([['a', 'b', 'c'], 1, true])
  })

  test('by owners that its peer is not connected to', async () => {
    const cluster = await clusterOf(10, { neighboursMax: 2, network: { gossip: 'mesh' } })
    const { owners } = peersOf(cluster)
    const far =
      cluster.peers.find(
        peer => owners.some(owner => cluster.peer(peer).isDistant(owner)) && !owners.includes(peer)
      ) ?? ada
    await cluster.run(70_000)
    const reader = await new FeedReader(cluster).start(far)
    await cluster.run(200_000)
    await write(cluster, owners[0], { a: '1' })
    expect([reader.copy, reader.resets, owners.includes(far)]).toEqual([{ a: '1' }, 1, false])
  })
})

test('a back end keeps a long list while it is killed, an owner is replaced, and tombstones are reaped', async () => {
  const cluster = await clusterOf(4, { tombstoneGraceMs: graceMs })
  const { owners, other } = peersOf(cluster)
  // Few large items fill as many pages as many small ones.
  const items = (value: string): Record<string, string> =>
    manyItems(12, index => `${value}${index}`.padEnd(60_000, '.'))
  await write(cluster, other, items('first'))
  await new FeedReader(cluster, 'now').start(other)
  const reader = new FeedReader(cluster)
  const done = Promise.withResolvers<void>()
  reader.busy = done.promise
  await reader.start(other)
  cluster.crash(owners[0])
  done.resolve()
  await cluster.run(10_000)
  expect([reader.resets, reader.named.length, reader.pages.length]).toEqual([1, 12, 3])

  reader.crashesAt = () => true
  await write(cluster, other, { passing: 'soon gone' })
  cluster.peer(other).evict(owners[0])
  cluster.add()
  await write(cluster, other, items('second'))
  await write(cluster, other, { passing: undefined, item0: undefined }, 4 * graceMs)
  expect(cluster.keys(owners[1])).toHaveLength(11)
  reader.crashesAt = () => false
  await reader.start(owners[1])
  const { item0: _, ...rest } = items('second')
  expect([reader.resets, reader.pages.map(({ isCurrent }) => isCurrent)]).toEqual([
    0,
    [false, false, true]
  ])
  expect(
    Object.entries(reader.copy).toSorted().join() === Object.entries(rest).toSorted().join()
  ).toBe(true)
})

test('a reap is no change', async () => {
  const { cluster, owners, reader } = await followed(undefined, { tombstoneGraceMs: graceMs })
  await write(cluster, owners[0], { a: undefined }, 3 * graceMs)
  expect([cluster.keys(owners[0]).length, reader.named]).toEqual([1, ['a', 'b', 'a']])
})

test('a copy that an owner has dropped is no delete: a reader keeps it if another owner has it, and is reset if none has', async () => {
  for (const [peers, copy, resets] of [[3, { a: '1' }, 1] as const, [1, {}, 2] as const]) {
    const cluster = await clusterOf(peers)
    await write(cluster, ada, { a: '1' })
    const reader = await new FeedReader(cluster).start(ada)
    await cluster.ask(ada, async peer => {
      const { driver, ringPeer } = runOf(peer)
      if (ringPeer.member === undefined) throw new Error('it is a client')
      driver.step(() => spawn(ringPeer.replica.update(keyOf('a'), () => ({ row: undefined }))))
    })
    await cluster.run(200)
    expect([cluster.keys(ada), reader.copy, reader.resets]).toEqual([[], copy, resets])
  }
})

describe('a reader that crashes before it saves its cursor', () => {
  test.each([0, 3 * graceMs])(
    'loses an item that was deleted meanwhile, %i ms later',
    async awayMs => {
      const { cluster, other, reader } = await followed(undefined, { tombstoneGraceMs: graceMs })
      reader.crashesAt = () => true
      await write(cluster, other, { c: '3' })
      expect(reader.copy).toHaveProperty('c')
      await write(cluster, other, { c: undefined }, awayMs + 1000)
      reader.crashesAt = () => false
      expect((await reader.start(other)).copy).toEqual({ a: '1', b: '2' })
    }
  )

  test('keeps no older value that a lagging owner has shown it', async () => {
    const { cluster, owners, other, reader } = await followed()
    const [first, , lagging] = owners
    cluster.withholds = ({ to, message }) =>
      to === lagging && ['replicate', 'handoff'].includes(message.type)
    await write(cluster, first, { a: 'newer' })
    // The lagging owner alone takes a sibling of the old value.
    cluster.withholds = ({ message }) => ['replicate', 'handoff'].includes(message.type)
    reader.stop()
    await cluster.ask(lagging, peer => peer.put([list, 'a'], null, 'beside', { w: 1 }))
    reader.crashesAt = ({ changes }) => changes.length > 0
    // A reader goes back to an older state only if no owner that answers has its newest.
    const { withholds } = cluster
    cluster.withholds = (effect, from) =>
      withholds(effect, from) || (effect.message.type === 'follow-list' && effect.to !== lagging)
    await reader.start(lagging, 20_000)
    expect(reader.copy['a']).toBe('1,beside')
    cluster.withholds = withholds
    reader.crashesAt = () => false
    expect((await reader.start(other, 500)).copy['a']).toBe('newer')
  })

  test('is reset again if that happens during a reset', async () => {
    const { cluster, other, reader } = await followed()
    const elsewhere = new FeedReader(await clusterOf(1), reader.cursor)
    elsewhere.crashesAt = ({ reset }) => reset
    await elsewhere.start(ada)
    expect((await new FeedReader(cluster, elsewhere.cursor).start(other)).copy).toEqual(reader.copy)
  })

  test('loses an item that came and went while an older release ran, which keeps no log', async () => {
    const cluster = await clusterOf(1, { tombstoneGraceMs: graceMs })
    const { storage } = cluster.peer(ada)
    const reader = await new FeedReader(cluster).start(ada)
    const before = storage.rows(prefixes.log)
    reader.crashesAt = () => true
    await write(cluster, ada, { c: '3' })
    await write(cluster, ada, { c: undefined }, 3 * graceMs)
    await cluster.stop(ada)
    for (const { key } of storage.rows(prefixes.log)) storage.tamper({ type: 'delete', key })
    for (const row of before) storage.tamper({ type: 'put', ...row })
    cluster.start(ada)
    reader.crashesAt = () => false
    expect([cluster.keys(ada), (await reader.start(ada)).copy]).toEqual([[], {}])
  })
})

describe('a reader is reset', () => {
  test('when its cursor is damaged, or that of another list', async () => {
    const { cluster, other, reader } = await followed()
    const cursor = reader.cursor ?? ''
    const foreign = (await cluster.ask(other, peer => firstOf(peer.changes('others'))))?.cursor
    for (const bad of [
      '',
      'nonsense',
      cursor.slice(0, -2),
      `${cursor.slice(0, 6)}${cursor[6] === 'A' ? 'B' : 'A'}${cursor.slice(7)}`,
      foreign
    ]) {
      const again = await new FeedReader(cluster, bad).start(other, 200)
      expect([again.resets, again.copy], bad).toEqual([1, reader.copy])
    }
    await expect(
      cluster.ask(other, async peer => peer.changes(list, { cursor: 7 as never }))
    ).rejects.toMatchObject({
      code: 'ERR_OPTIONS'
    })
  })

  test('when it is further behind than the log reaches, which stays bounded', async () => {
    const cluster = await clusterOf(1)
    const reader = await new FeedReader(cluster).start(ada)
    reader.stop()
    for (let round = 0; round < 24; round++)
      await write(
        cluster,
        ada,
        manyItems(100, () => `${round}`),
        10
      )
    expect(cluster.peer(ada).storage.rows(prefixes.log).length).toBeLessThan(1.5 * logRowsMin)
    await reader.start(ada)
    expect([reader.resets, reader.copy]).toEqual([1, manyItems(100, () => '23')])
  })
})

test('a damaged row hides only itself at a lone peer, and nothing where another owner has it', async () => {
  for (const [peers, copy] of [[1, { b: '2' }] as const, [3, { a: '1', b: '2' }] as const]) {
    const cluster = await clusterOf(peers)
    await write(cluster, ada, { a: '1', b: '2' })
    await cluster.restart(ada)
    await new FeedReader(cluster, 'now').start(ada)
    cluster.peer(ada).storage.flip(rowKey(keyOf('a')))
    const reader = await new FeedReader(cluster).start(ada, 10_000)
    expect([reader.copy, reader.isCurrent]).toEqual([copy, true])
  }
})

test('an item with more values than a page or a row holds arrives whole, live and in a reset', async () => {
  const { cluster, owners, other, reader } = await followed({ a: '1' }, { partBytesMax: 100_000 })
  const values = ['x', 'y', 'z', 'zz'].map(letters => letters.repeat(90_000))
  for (const value of values)
    await cluster.ask(owners[0], peer => peer.put([list, 'big'], null, value))
  const late = await new FeedReader(cluster).start(other)
  for (const { copy } of [reader, late]) expect(copy['big'] === values.join()).toBe(true)
})

test('a reader is told when it has lost the owners, and when it has caught up again', async () => {
  const { cluster, owners, other, reader } = await followed()
  await cutOff(cluster, other)
  expect(reader.isCurrent).toBe(false)
  await write(cluster, owners[0], { c: '3' })
  cluster.heal()
  await cluster.run(10_000)
  expect([reader.isCurrent, reader.named]).toEqual([true, ['a', 'b', 'c']])
})

test('a reader leaves an owner that is cut off from the others, and one that misses writes', async () => {
  const { cluster, owners, reader } = await followed()
  cluster.partition([owners[0]], owners.slice(1))
  await write(cluster, owners[1], { c: '3' }, 15_000)
  expect(reader.copy).toHaveProperty('c')
  cluster.heal()
  await cluster.settle()
  cluster.withholds = ({ to, message }) =>
    to === owners[1] && ['replicate', 'handoff'].includes(message.type)
  await write(cluster, owners[0], { d: '4' }, 125_000)
  expect([reader.copy['d'], reader.resets]).toEqual(['4', 1])
})

describe('what a feed costs', () => {
  test('an edit of a much-edited item is one small message for each peer, however many readers it has', async () => {
    const { cluster, owners, other, reader } = await followed(manyItems(100))
    const second = await new FeedReader(cluster).start(other)
    for (let edit = 0; edit < 40; edit++) await write(cluster, owners[0], { item7: `${edit}` }, 0)
    await cluster.run(1000)
    const sent = feedMessages(cluster)
    await write(cluster, owners[0], { item7: 'last' })
    expect(sent.map(message => [message.type, bytesOf(message).length < 200])).toEqual([
      ['list-changed', true]
    ])
    expect([reader.copy['item7'], second.copy['item7']]).toEqual(['last', 'last'])
  })

  test('an idle reader gets no pages, and causes less than 20 bytes a second', async () => {
    const { cluster, reader } = await followed()
    const sent = feedMessages(cluster)
    await cluster.run(600_000)
    expect(reader.pages).toHaveLength(1)
    expect(sent.reduce((bytes, message) => bytes + bytesOf(message).length, 0) / 600).toBeLessThan(
      20
    )
  })

  test('a reader that is busy gets no queue, and then only the latest states', async () => {
    const { cluster, owners, reader } = await followed({ a: '1' })
    const done = Promise.withResolvers<void>()
    reader.busy = done.promise
    for (let edit = 0; edit < 20; edit++) await write(cluster, owners[0], { a: `${edit}` }, 200)
    done.resolve()
    await cluster.run(1000)
    expect(reader.pages.map(({ changes }) => changes[0]?.texts[0])).toEqual(['1', '0', '19'])
  })

  test('a list that nobody follows has no log, and an owner stops sending to a reader that has ended', async () => {
    const { cluster, owners, reader } = await followed()
    const logRows = (): number => cluster.peer(owners[0]).storage.rows(prefixes.log).length
    const before = logRows()
    await cluster.ask(ada, peer => peer.put(['others', 'a'], null, 'unseen'))
    expect(logRows()).toBe(before)
    reader.stop()
    await write(cluster, owners[0], { a: 'first' })
    const sent = feedMessages(cluster)
    await write(cluster, owners[0], { a: 'second' })
    expect(sent).toEqual([])
  })
})

test('a client follows its gateway, and the other owners keep a log without being connected to it', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client(own(list))
  await write(cluster, ada, { a: '1' }, 120_000)
  const asked = new Set<PeerId>()
  cluster.observer = {
    sent: (from, to, { type }) => from === client && type === 'follow-list' && asked.add(to)
  }
  const reader = await new FeedReader(cluster).start(client)
  const [gateway = ada, ...others] = asked
  expect([cluster.inside(client).neighbourhood.isBehindGateway(gateway), others]).toEqual([
    false,
    []
  ])
  reader.stop()
  await write(cluster, ada, { b: '2' })
  cluster.crash(gateway)
  await reader.start(client, 15_000)
  expect([reader.named, reader.resets, reader.isCurrent]).toEqual([['b'], 0, true])
})

test('a client follows a list under its grant, and gets nothing more once its ticket has shrunk', async () => {
  const cluster = await guardedCluster()
  let terms = own(list)
  const client = await cluster.client(() => terms)
  const reader = await new FeedReader(cluster).start(client)
  await write(cluster, ada, { a: '1' })
  expect(reader.copy).toEqual({ a: '1' })
  terms = own([list, 'a'])
  await cluster.code(client, peer => peer.renewTicket())
  await cluster.run(1000)
  const sent = feedMessages(cluster)
  await write(cluster, ada, { a: 'secret', b: 'secret' })
  expect(sent.filter(message => 'items' in message && message.items.length > 0)).toEqual([])
  expect(reader.error).toMatchObject({ code: 'ERR_FORBIDDEN' })
  const asked = {
    type: 'follow-list',
    id: 1,
    list: keyOf('a').subarray(0, -1),
    task: 'read',
    cursor: [],
    after: undefined
  } as const
  expect(await cluster.raw(client, ada, asked)).toMatchObject([{ status: 'forbidden' }])
})

describe('an owner that is asked again, and is slow to answer', () => {
  /**
   * The owner answers pings as ever, but its disk takes seconds for the change that the reader has
   * missed.
   */
  async function waiting() {
    const { cluster, owners, reader } = await followed()
    const { storage } = cluster.peer(owners[0])
    const sent = (_from: PeerId, _to: PeerId, { type }: Message): void => {
      if (type === 'follow-list') storage.slowness = 20_000
    }
    cluster.observer = { sent }
    const large = 'x'.repeat(300_000)
    await write(cluster, owners[0], { c: large }, 0)
    expect(await cluster.runUntil(() => storage.slowness > 1)).toBe(true)
    const recover = async (): Promise<void> => {
      cluster.observer = {}
      storage.slowness = 1
      await cluster.run(60_000)
    }
    return { cluster, reader, large, recover }
  }

  test('leaves the reader not current until the answer comes', async () => {
    const { cluster, reader, large, recover } = await waiting()
    await cluster.run(1000)
    expect(reader.isCurrent).toBe(true)
    await cluster.run(1500)
    expect(reader.isCurrent).toBe(false)
    await recover()
    expect(reader.isCurrent).toBe(true)
    expect(reader.copy).toEqual({ a: '1', b: '2', c: large })
  })

  test('loses no page if the reader is still busy with that news', async () => {
    const { cluster, reader, large, recover } = await waiting()
    const { promise, resolve } = Promise.withResolvers<void>()
    reader.busy = promise
    await cluster.run(2500)
    expect(reader.isCurrent).toBe(false)
    await recover()
    resolve()
    await cluster.run(1000)
    expect(reader.isCurrent).toBe(true)
    expect(reader.copy).toEqual({ a: '1', b: '2', c: large })
  })
})

test('a peer that has crashed while it joined does not serve its empty copy of a list', async () => {
  const cluster = await clusterOf(1)
  await write(cluster, ada, { a: '1' })
  const pages: Message[] = []
  const { storage } = cluster.peer(ada)
  // The only source is slow to hand over, so the newcomer is still joining when it is asked.
  storage.slowness = 5000
  const newcomer = cluster.add()
  await cluster.run(1000)
  await cluster.restart(newcomer)
  await cluster.run(1000)
  expect(cluster.peer(newcomer).ringPeer?.status).toBe('joining')
  cluster.observer = {
    sent: (from, _to, message) =>
      from === newcomer && message.type === 'list-page' && pages.push(message)
  }
  const reader = await new FeedReader(cluster).start(newcomer, 10_000)
  expect(pages).not.toEqual([])
  expect(reader.pages.filter(({ reset, changes }) => reset && changes.length === 0)).toEqual([])
  storage.slowness = 1
  await cluster.run(60_000)
  expect(reader.copy).toEqual({ a: '1' })
})

test('a new server that restarts while another joins serves no list that it never got', async () => {
  const cluster = await clusterOf(2)
  const lists = Array.from({ length: 24 }, (_, index) => `list ${index}`)
  for (const each of lists) await cluster.ask(ada, peer => peer.put([each, 'a'], null, '1'))
  const [quick, slow] = [cluster.add(), cluster.add()]
  // The second newcomer has no room for its copies, so it goes on joining.
  cluster.observer = {
    sent: (_from, to, { type }) =>
      to === slow && type === 'handoff' && (cluster.peer(slow).storage.isFull = true)
  }
  await cluster.run(10_000)
  expect(cluster.peer(quick).ringPeer?.status).toBe('up')
  await cluster.restart(quick)
  await cluster.run(2000)
  expect(cluster.peer(slow).ringPeer?.status).toBe('joining')
  for (const each of lists) {
    const page = await cluster.ask(quick, peer => firstOf(peer.changes(each)))
    expect(page?.changes.map(({ texts }) => texts)).toEqual([['1']])
    const read = await cluster.ask(quick, peer => peer.range(each))
    expect(read.entries.map(({ texts }) => texts)).toEqual([['1']])
  }
})
