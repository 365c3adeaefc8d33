/**
 * An owner notifies the watchers of a key of changes. Watchers do not poll while nothing changes.
 */
import { describe, expect, test } from 'vitest'
import { decodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { WatchRangeOptions } from '../../../../src/store/api/requests.ts'
import {
  ada,
  addTab,
  ben,
  clusterOf,
  cutOff,
  cyd,
  dee,
  eve,
  holders
} from '../../../setup/dynamo/cast.ts'

interface Seen {
  readonly values: string[]
  /** When each was shown, in virtual time. */
  readonly atMs: number[]
}

/** Watches a key at a peer from now on. */
function watchAt(cluster: Cluster, peer: PeerId, key: string): Seen {
  const seen: Seen = { values: [], atMs: [] }
  void cluster.peer(peer).call(async asked => {
    for await (const { values } of asked.watch(key)) {
      seen.values.push(values.map(value => decodeUtf8(value) ?? '').join())
      seen.atMs.push(cluster.time.nowMs)
    }
  })
  return seen
}

/** A cluster and a key that `eve` does not own. */
async function watched(): Promise<{
  readonly cluster: Cluster
  readonly key: string
  readonly seen: Seen
}> {
  const cluster = await clusterOf(5)
  const key = cluster.keyWhere(owners => !owners.includes(eve))
  await cluster.put(ada, key, 'one', { quorum: 3 })
  const seen = watchAt(cluster, eve, key)
  await cluster.run(5000)
  expect(seen.values).toEqual(['one'])
  return { cluster, key, seen }
}

async function write(cluster: Cluster, peer: PeerId, key: string, value: string): Promise<number> {
  const { context } = await cluster.get(peer, key)
  expect((await cluster.put(peer, key, value, { context, quorum: 2 })).status).toBe('ok')
  return cluster.time.nowMs
}

test('a change is shown within the time of a few messages', async () => {
  const { cluster, key, seen } = await watched()
  const writtenMs = await write(cluster, ada, key, 'two')
  await cluster.run(5000)
  expect(seen.values).toEqual(['one', 'two'])
  expect((seen.atMs[1] ?? Number.POSITIVE_INFINITY) - writtenMs).toBeLessThan(100)
})

test('while nothing changes, a watched key costs less than one request every ten seconds', async () => {
  const { cluster, key } = await watched()
  let asked = 0
  cluster.observer = {
    sent: (from, _to, message) => from === eve && message.type === 'fetch' && (asked += 1)
  }
  await cluster.run(300_000)
  expect(asked).toBeLessThan(30)
  expect(asked).toBeGreaterThan(0)
  expect(key).not.toBe('')
})

test('a watch moves to another owner when its own is cut off from the other owners', async () => {
  const { cluster, key, seen } = await watched()
  const [first = ada, , third = cyd] = cluster.owners(key)
  for (const other of [ada, ben, cyd, dee].filter(peer => peer !== first)) {
    cluster.network.block(first, other)
    cluster.network.block(other, first)
  }
  await cluster.run(20_000)
  // Only the owners get the write: no fallback tells the watcher.
  cluster.network.block(third, eve)
  await write(cluster, third, key, 'two')
  await cluster.run(1000)
  expect(seen.values).toEqual(['one', 'two'])
})

test('a watch continues when the notifying owner is gone, and when the ring changes', async () => {
  const { cluster, key, seen } = await watched()
  const [first = ada] = cluster.owners(key)
  cluster.crash(first)
  await cluster.run(20_000)
  const writer = [ada, ben, cyd, dee].find(peer => peer !== first) ?? ben
  await write(cluster, writer, key, 'two')
  await cluster.run(3000)
  expect(seen.values.at(-1)).toBe('two')
  for (let newcomer = 0; newcomer < 4; newcomer++) cluster.add()
  await cluster.run(20_000)
  const writtenMs = await write(cluster, writer, key, 'three')
  await cluster.run(3000)
  expect(seen.values.at(-1)).toBe('three')
  expect((seen.atMs.at(-1) ?? Number.POSITIVE_INFINITY) - writtenMs).toBeLessThan(100)
})

test('a key that changes all the time is read ten times a second, and its last value is shown', async () => {
  const { cluster, key, seen } = await watched()
  const shownBefore = seen.values.length
  for (let number = 0; number < 400; number++) await write(cluster, ada, key, `${number}`)
  await cluster.run(1000)
  expect(seen.values.at(-1)).toBe('399')
  const seconds = ((seen.atMs.at(-1) ?? 0) - (seen.atMs[shownBefore] ?? 0)) / 1000
  expect(seen.values.length - shownBefore).toBeLessThan(seconds * 12 + 3)
})

test('a notification lost in a network partition is sent again', async () => {
  const { cluster, key, seen } = await watched()
  let isTold = false
  cluster.observer = {
    sent: (_from, to, message) => (isTold ||= to === eve && message.type === 'fetched')
  }
  cluster.partition([eve], [ada, ben, cyd, dee])
  cluster.startPut(ada, key, 'two', { quorum: 2 }, () => undefined)
  await cluster.runUntil(() => isTold)
  await cluster.run(20)
  cluster.heal()
  await cluster.run(3000)
  expect(seen.values.at(-1)).toContain('two')
})

test('a stale replica does not revert a value already shown', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 0)
  await cluster.put(ada, 'key', 'old', { quorum: 3 })
  cluster.withholds = ({ to, message }) =>
    to !== ada && (message.type === 'replicate' || message.type === 'handoff')
  await cluster.put(ada, 'key', 'new', {
    quorum: 1,
    context: (await cluster.get(ada, 'key')).context
  })
  cluster.peer(ben).pause(1000)
  const shown: (string | undefined)[] = []
  void cluster.peer(tab).call(async peer => {
    for await (const { texts } of peer.watch('key')) shown.push(...texts)
  })
  await cluster.run(2000)
  cluster.crash(ada)
  await cluster.run(90_000)
  expect(shown).toEqual(['new'])
})

describe('a watched range', () => {
  function watchListAt(
    cluster: Cluster,
    peer: PeerId,
    options?: WatchRangeOptions
  ): readonly string[] {
    const shown: string[] = []
    void cluster.peer(peer).call(async asked => {
      for await (const { entries, from } of asked.watchRange('list', options))
        shown.push(`${from}: ${entries.flatMap(({ texts }) => texts).join()}`)
    })
    return shown
  }

  const remove = async (cluster: Cluster, key: string): Promise<unknown> =>
    cluster.ask(ada, peer => peer.delete(['list', key], null, { force: true, w: 1 }))

  test.each([0, 1])(
    'shows added, changed and deleted items within a few messages, at a peer of weight %i',
    async weight => {
      const cluster = await clusterOf(2)
      const shown = watchListAt(cluster, await addTab(cluster, weight))
      const changes = [
        [() => write(cluster, ada, 'list/b', 'bread'), 'bread'],
        [() => write(cluster, ben, 'list/a', 'milk'), 'milk,bread'],
        [() => write(cluster, ada, 'list/b', 'rolls'), 'milk,rolls'],
        [() => remove(cluster, 'a'), 'rolls']
      ] as const
      for (const [change, expected] of changes) {
        await cluster.run(5000)
        await change()
        await cluster.run(100)
        expect(shown.at(-1)).toBe(`owners: ${expected}`)
      }
      expect(shown).toHaveLength(changes.length + 1)
    }
  )

  test('keeps to its bounds, and fills its limit again after a delete', async () => {
    const cluster = await clusterOf(3)
    for (const item of 'abc') await write(cluster, ada, `list/${item}`, item)
    const shown = watchListAt(cluster, await addTab(cluster, 0), {
      to: 'x',
      reverse: true,
      limit: 2
    })
    await cluster.run(2000)
    await write(cluster, ada, 'list/z', 'z')
    await cluster.run(2000)
    await remove(cluster, 'c')
    await cluster.run(2000)
    expect(shown).toEqual(['owners: c,b', 'owners: b,a'])
  })

  test('costs less than one request every ten seconds while only other keys change', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    watchListAt(cluster, tab)
    await cluster.run(5000)
    let asked = 0
    cluster.observer = {
      sent: (from, _to, { type }) => from === tab && type.startsWith('fetch') && (asked += 1)
    }
    for (let round = 0; round < 100; round++) {
      await write(cluster, ada, 'list', `${round}`)
      await cluster.run(3000)
    }
    expect(asked).toBeLessThan(30)
  })

  test('goes on after restarts of all owners, a ring change and a time offline', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    const shown = watchListAt(cluster, tab)
    await cluster.run(2000)
    for (const peer of [ada, ben, cyd]) await cluster.restart(peer)
    for (let newcomer = 0; newcomer < 3; newcomer++) cluster.add()
    await cluster.run(20_000)
    await write(cluster, ada, 'list/a', 'a')
    await cluster.run(100)
    expect(shown.at(-1)).toBe('owners: a')
    await cutOff(cluster, tab)
    await write(cluster, ada, 'list/b', 'b')
    cluster.heal()
    await cluster.run(20_000)
    expect(shown.at(-1)).toBe('owners: a,b')
  })

  test('does not carry unchanged values again', async () => {
    const cluster = await clusterOf(3)
    for (const item of 'abcde') await write(cluster, ada, `list/${item}`, 'v'.repeat(20_000))
    const shown = watchListAt(cluster, await addTab(cluster, 0))
    await cluster.run(5000)
    let bytes = 0
    cluster.observer = {
      framed: (_from, { type }, length) => void (bytes += type.startsWith('fetched') ? length : 0)
    }
    await write(cluster, ada, 'list/f', 'new')
    await cluster.run(5000)
    expect(shown).toHaveLength(2)
    expect(bytes).toBeLessThan(20_000)
  })

  test('that changes all the time is shown ten times a second, at an owner too', async () => {
    const cluster = await clusterOf(3)
    const shown = watchListAt(cluster, ben)
    // The first hundred pages may come early.
    for (let number = 0; number < 150; number++)
      await write(cluster, ada, 'list/a', `early ${number}`)
    const [early, startMs] = [shown.length, cluster.time.nowMs]
    for (let number = 0; number < 100; number++) await write(cluster, ada, 'list/a', `${number}`)
    expect(shown.length - early).toBeLessThan((cluster.time.nowMs - startMs) / 100 + 3)
  })

  test('is never shown in part because a slow link ran out of time', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    for (const item of 'abcd') await write(cluster, ada, `list/${item}`, 'x'.repeat(1_000_000))
    cluster.network.lines.set(tab, { bytesPerMs: 125, distanceMs: 25 })
    const shown = watchListAt(cluster, tab)
    await cluster.run(300_000)
    const before = shown.length
    await write(cluster, ada, 'list/a', 'y'.repeat(1_000_000))
    await cluster.run(300_000)
    expect(new Set(shown.slice(before).map(state => state.split(',').length))).toEqual(new Set([4]))
  })

  test.each(['was busy', 'slept'])(
    'drops an item whose tombstone was reaped while its reader %s',
    async how => {
      const cluster = await clusterOf(3, { tombstoneGraceMs: 60_000 })
      const tab = await addTab(cluster, 0)
      await write(cluster, ada, 'list/a', 'a')
      const counts: number[] = []
      void cluster.peer(tab).call(async peer => {
        for await (const { entries } of peer.watchRange('list'))
          if (counts.push(entries.length) === 1 && how === 'was busy')
            await new Promise<void>(resolve => cluster.time.after(200_000, resolve))
      })
      await cluster.run(3000)
      if (how === 'slept') cluster.peer(tab).pause(200_000, 'asleep')
      await remove(cluster, 'a')
      await cluster.run(215_000)
      expect([counts[0], counts.at(-1)]).toEqual([1, 0])
    }
  )

  test('gives up its feed when the signal aborts, also while nobody waits for a change', async () => {
    const cluster = await clusterOf(3)
    const [tab, ending] = [await addTab(cluster, 0), new AbortController()]
    const changes = await cluster.ask(tab, async peer =>
      peer.watchRange('list', { signal: ending.signal })[Symbol.asyncIterator]()
    )
    void changes.next().then(() => changes.next())
    await cluster.run(3000)
    await write(cluster, ada, 'list/a', 'a')
    await cluster.run(3000)
    let asked = 0
    cluster.observer = {
      sent: (from, _to, { type }) => from === tab && type === 'follow-list' && (asked += 1)
    }
    await cluster.run(60_000)
    expect(asked).toBeGreaterThan(0)
    ending.abort()
    asked = 0
    await cluster.run(120_000)
    expect(asked).toBe(0)
  })

  test('is refused for a list whose name leaves no room for an item', async () => {
    const cluster = await clusterOf(1)
    await expect(
      cluster.ask(ada, async peer => peer.watchRange('x'.repeat(1022)))
    ).rejects.toMatchObject({ code: 'ERR_KEY_TOO_LARGE' })
  })

  test('is not reverted by stale replicas', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    await cluster.put(ada, 'list/a', 'deleted', { quorum: 3 })
    cluster.withholds = ({ to, message }) =>
      to !== ada && (message.type === 'replicate' || message.type === 'handoff')
    await remove(cluster, 'a')
    await cluster.put(ada, 'list/b', 'added', { quorum: 1 })
    cluster.peer(ben).pause(1000)
    const shown = watchListAt(cluster, tab)
    await cluster.run(2000)
    cluster.crash(ada)
    await cluster.run(90_000)
    expect(shown).toEqual(['owners: added'])
  })

  test('keeps in a browser what its replica has just got, and a server has missed', async () => {
    const cluster = await clusterOf(2)
    const tab = await addTab(cluster, 1)
    cluster.withholds = ({ to, message }) =>
      to === ben && (message.type === 'replicate' || message.type === 'handoff')
    await cluster.put(ada, 'list/a', 'added', { quorum: 2 })
    const shown = watchListAt(cluster, tab)
    await cluster.run(2000)
    cluster.crash(ada)
    await cluster.run(90_000)
    expect(shown.at(-1)).toBe('owners: added')
    expect(shown.filter(each => !each.endsWith('added'))).toEqual([])
  })
})

describe('a watch drops a value whose tombstone was reaped', () => {
  const tombstoneGraceMs = 60_000

  test('right after a long partition, in which a stale owner kept confirming the value', async () => {
    const cluster = await clusterOf(5, { tombstoneGraceMs })
    const tab = await addTab(cluster, 0)
    const [first, second, stale, fallback, other] = cluster.preferenceList('list/item') as [
      PeerId,
      PeerId,
      PeerId,
      PeerId,
      PeerId
    ]
    await cluster.put(first, 'list/item', 'one', { quorum: 3 })
    const shown = { key: '', list: '' }
    void cluster.peer(tab).call(async peer => {
      for await (const { texts } of peer.watch(['list', 'item'])) shown.key = texts.join()
    })
    void cluster.peer(tab).call(async peer => {
      for await (const { entries } of peer.watchRange('list'))
        shown.list = entries.flatMap(({ texts }) => texts).join()
    })
    await cluster.run(3000)
    cluster.partition([first, second, other], [stale, fallback, tab])
    await cluster.run(20_000)
    await cluster.ask(first, peer => peer.delete(['list', 'item'], null, { force: true }))
    await cluster.run(1.5 * tombstoneGraceMs)
    cluster.heal()
    cluster.peer(tab).pause(10_000, 'asleep')
    await cluster.run(9000)
    expect([holders(cluster, 'list/item'), shown]).toEqual([[], { key: 'one', list: 'one' }])
    await cluster.run(tombstoneGraceMs)
    expect(shown).toEqual({ key: '', list: '' })
  })

  test('while it reached no owner, on a device that keeps no copies', async () => {
    const cluster = await clusterOf(5, { tombstoneGraceMs, profile: () => ({ keptBytesMax: 0 }) })
    const key = cluster.keyWhere(owners => !owners.includes(eve))
    const owners = cluster.owners(key)
    await cluster.put(ada, key, 'one', { quorum: 3 })
    const seen = watchAt(cluster, eve, key)
    await cluster.run(3000)
    cluster.partition([eve], owners)
    await cluster.ask(owners[0] as PeerId, peer => peer.delete(key, undefined, { force: true }))
    await cluster.run(4 * tombstoneGraceMs)
    expect(holders(cluster, key)).toEqual([])
    cluster.heal()
    await cluster.run(tombstoneGraceMs)
    // The second 'one' says that it is no longer current.
    expect(seen.values).toEqual(['one', 'one', ''])
  })

  test('while its reader was busy with the kept copy, and the first read had ended', async () => {
    const cluster = await clusterOf(5, {
      tombstoneGraceMs,
      network: { delayMinMs: 80, delayMaxMs: 80 }
    })
    const key = cluster.keyWhere(owners => !owners.includes(eve))
    await cluster.put(ada, key, 'one', { quorum: 3 })
    await cluster.ask(eve, peer => peer.get(key))
    await cluster.run(1000)
    const shown: string[] = []
    void cluster.peer(eve).call(async peer => {
      for await (const { texts, from } of peer.watch(key))
        if (shown.push(`${texts.join()} from ${from}`) === 1)
          await new Promise<void>(end => cluster.time.after(4 * tombstoneGraceMs, end))
    })
    await cluster.run(2000)
    await cluster.ask(ada, peer => peer.delete(key, undefined, { force: true }))
    await cluster.run(5 * tombstoneGraceMs)
    expect([shown[0], shown.at(-1)]).toEqual(['one from kept', ' from owners'])
  })
})

test.each([1, 3])(
  'a watch that begins while an owner of %i joins shows a write that has not reached that owner',
  async replicas => {
    const cluster = await clusterOf(3, { replicas })
    const device = await addTab(cluster, 0)
    const joining = cluster.add()
    cluster.withholds = ({ to, message }) =>
      to === joining && /^(compare|replicate|handoff|transfer)/.test(message.type)
    await cluster.run(3000)
    const key = cluster.keyWhere(([first]) => first === joining)
    expect(cluster.peer(device).ringPeer?.isJoining(joining)).toBe(true)
    const seen = watchAt(cluster, device, key)
    await cluster.run(3000)
    const coordinator = cluster.preferenceList(key).find(peer => peer !== joining) ?? ada
    await cluster.put(coordinator, key, 'one', { quorum: 1 })
    await cluster.run(3000)
    expect(seen.values).toEqual(['', 'one'])
  }
)

test("an owner's watch keeps its own write while the notification of it is lost", async () => {
  const cluster = await clusterOf(3)
  const shown: number[] = []
  void cluster.peer(ada).call(async peer => {
    for await (const { entries } of peer.watchRange('carts')) shown.push(entries.length)
  })
  await cluster.run(5000)
  // Without the renewal of its lease, the watch hears nothing for longer than own writes are kept.
  cluster.withholds = ({ message }) => ['list-changed', 'list-page'].includes(message.type)
  await cluster.ask(ada, peer => peer.put(['carts', 'ann'], null, 'milk'))
  cluster.peer(ada).pause(70_000)
  await cluster.run(80_000)
  expect(shown.join('')).toMatch(/^0+1+$/)
})
