import { describe, expect, test } from 'vitest'
import { ReplyTimes } from '../../../../src/dynamo/protocol/membership/reply-times.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { Uplink } from '../../../../src/simulation/cluster/uplinks.ts'
import { ada, addTab, ben, clusterOf, cutOff, cyd, hintsLeft } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

const megabyte = 'm'.repeat(1024 * 1024)
/** In the order in which they answered. */
const bothOf: unknown = expect.arrayContaining([ada, ben])
const patient = { quorum: 2, timeoutMs: 60_000 }

/** A link with the given Mbit/s and round-trip time, such as a home uplink or a satellite link. */
function lineOf(megabits: number, roundTripMs = 0): Uplink {
  return { bytesPerMs: megabits * 125, distanceMs: roundTripMs / 2 }
}

async function clusterWith(peers: number, line: Uplink): Promise<Cluster> {
  const cluster = await clusterOf(peers)
  cluster.network.lines.set(ada, line)
  return cluster
}

describe.each([4, 1])('over a link of %i Mbit/s', megabits => {
  test('1 MiB is written, read and updated by callers with a long enough timeout', async () => {
    const cluster = await clusterWith(2, lineOf(megabits))
    for (const peer of [ada, ben]) {
      expect(await cluster.put(peer, `photo of ${peer}`, megabyte, patient)).toMatchObject({
        status: 'ok',
        acknowledged: bothOf
      })
      const { status, context } = await cluster.get(ben, `photo of ${peer}`, patient)
      expect(status).toBe('ok')
      expect(
        (await cluster.put(ada, `photo of ${peer}`, 'smaller', { ...patient, context })).siblings
      ).toBe(1)
    }
  })

  test('hints of 1 MiB are delivered', async () => {
    const cluster = await clusterWith(3, lineOf(megabits))
    cluster.crash(ada)
    for (const name of ['one', 'two', 'three']) await cluster.put(ben, name, megabyte)
    cluster.start(ada)
    await cluster.settle()
    expect(hintsLeft(cluster)).toBe(0)
    expect(cluster.copyValues(ada, 'three')).toEqual([megabyte])
  })
})

describe('over a round trip of 1.5 s', () => {
  test('a small value is written, read and updated from both ends', async () => {
    const cluster = await clusterWith(2, lineOf(100, 1500))
    for (const peer of [ada, ben]) {
      expect(await cluster.put(peer, 'word', peer, patient)).toMatchObject({
        status: 'ok',
        acknowledged: bothOf
      })
      expect((await cluster.get(peer, 'word', patient)).status).toBe('ok')
      const updated = await cluster.ask(peer, asked =>
        asked.update('word', () => 'one', { timeoutMs: 60_000 })
      )
      expect(updated.siblings).toBe(1)
    }
  })
})

test('a large value crosses the link to its writer once, even when another peer coordinates', async () => {
  const cluster = await clusterWith(2, lineOf(4))
  let bytes = 0
  cluster.observer = { framed: (_from, _message, length) => void (bytes += length) }
  for (const name of ['one', 'two', 'three', 'four'])
    expect((await cluster.put(ada, name, megabyte, patient)).status).toBe('ok')
  expect(bytes).toBeLessThan(4.5 * megabyte.length)
})

test('peers near each other serve their callers in the usual time while a third one is slow and far', async () => {
  const cluster = await clusterWith(3, lineOf(1, 1500))
  for (let number = 0; number < 20; number++) {
    expect((await cluster.put(ben, `key-${number}`, 'x'.repeat(50_000))).status).toBe('ok')
    expect((await cluster.get(cyd, `key-${number}`)).status).toBe('ok')
  }
})

describe('a device that owns nothing', () => {
  test('reads 1 MiB over 4 Mbit/s again and again with the default options: one owner sends it', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    for (const list of ['a', 'b', 'c'])
      await cluster.ask(ada, peer => peer.put([list, 'photo'], null, megabyte))
    cluster.network.lines.set(tab, lineOf(4, 40))
    for (const list of ['a', 'b', 'c']) {
      expect((await cluster.ask(tab, peer => peer.get([list, 'photo']))).from).toBe('owners')
      expect((await cluster.ask(tab, peer => peer.range(list))).from).toBe('owners')
    }
  })

  test.each([
    ['1 MiB over 1 Mbit/s', megabyte, lineOf(1)],
    ['a word over a round trip of 2.5 s', 'word', lineOf(100, 2500)]
  ])('watches %s', async (_what, value, line) => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    await cluster.put(ada, 'key', value)
    cluster.network.lines.set(tab, line)
    const lengths: number[] = []
    void cluster.peer(tab).call(async peer => {
      for await (const { values } of peer.watch('key'))
        lengths.push(...values.map(({ length }) => length))
    })
    await cluster.run(90_000)
    expect(lengths[0]).toBe(value.length)
  })
})

test.each([2500, 6000])(
  'hints are delivered over a round trip of %i ms that no request has measured',
  async roundTripMs => {
    const cluster = await clusterWith(3, lineOf(10, roundTripMs))
    cluster.crash(ada)
    await cluster.put(ben, 'key', 'v')
    cluster.start(ada)
    await cluster.settle(300_000)
    expect(hintsLeft(cluster)).toBe(0)
  }
)

test('a large value is read from the last owner that can be reached, as a small one is', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 0)
  await cluster.put(ada, 'photo', megabyte)
  for (const owner of [ben, cyd]) cluster.crash(owner)
  await cluster.run(30_000)
  expect((await cluster.ask(tab, peer => peer.get('photo'))).values[0]?.length).toBe(
    megabyte.length
  )
})

test('a list is marked as coming from kept copies when a large item does not arrive in time', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 0)
  await cluster.ask(tab, peer => peer.put(['album', 'photo'], null, 'old'))
  await cluster.ask(ada, peer => peer.update(['album', 'photo'], () => megabyte))
  cluster.network.lines.set(tab, lineOf(1))
  expect(await cluster.ask(tab, peer => peer.range('album'))).toMatchObject({
    from: 'kept',
    entries: [{ texts: ['old'] }]
  })
})

test('a transfer ends with its connection, so that its hint does not wait for it', () => {
  const [times, now] = [new ReplyTimes(), { ms: 5000, wallMs: 0 }]
  times.partMoved({ ms: 4000, wallMs: 0 }, ada)
  expect(times.isTransferring(now, ada)).toBe(true)
  times.reconnected(now, ada)
  expect([times.isTransferring(now, ada), times.wasTransferring(ada, 4500)]).toEqual([false, true])
})

test('the replies of a peer that was paused for minutes do not make others wait for minutes', () => {
  const times = new ReplyTimes()
  for (let sentAtMs = 0; sentAtMs < 300_000; sentAtMs += 3000)
    times.replied({ ms: 300_000, wallMs: 0 }, ada, sentAtMs)
  expect(times.dueMs(ada, 0, 0)).toBeLessThan(30_000)
})

test.each([
  [1, 6, 700_000],
  [1, 60, 30_000],
  [10, 12, 1_000_000]
])(
  'over %i Mbit/s, a client sends its %i offline writes of %i bytes once',
  async (megabits, count, valueBytes) => {
    const cluster = await guardedCluster(3)
    const device = await cluster.client(own('u'))
    cluster.network.lines.set(device, lineOf(megabits, 50))
    await cutOff(cluster, device)
    for (let number = 0; number < count; number++)
      await cluster.ask(device, peer => peer.put(`u:${number}`, null, new Uint8Array(valueBytes)))
    let bytes = 0
    cluster.observer = {
      framed: (from, _message, length) => void (bytes += from === device ? length : 0)
    }
    cluster.heal()
    const sync = await cluster.ask(device, async peer => peer.sync())
    const linkMs = (count * valueBytes) / (megabits * 125)
    await cluster.runUntil(() => bytes > 0)
    await cluster.run(1.5 * linkMs + 5000)
    expect(sync.snapshot()).toBe('on the server')
    expect(bytes / (count * valueBytes)).toBeCloseTo(1, 1)
  }
)

test('a small write of a client is acknowledged while its large ones wait for a slow link', async () => {
  const cluster = await guardedCluster(3)
  const device = await cluster.client(own('u'))
  cluster.network.lines.set(device, lineOf(1, 50))
  const { durable } = await cluster.ask(device, peer => {
    for (const name of ['u:one', 'u:two', 'u:three'])
      peer.put(name, null, megabyte).catch(() => undefined)
    return peer.put('u:note', null, 'typed')
  })
  expect(durable).toBe(true)
})

test('a write that outlasts its put on 64 kbit/s is not sent again as a hint', async () => {
  const cluster = await clusterWith(3, lineOf(0.064))
  const photo = 'p'.repeat(200_000)
  let sentBytes = 0
  cluster.observer.framed = (from, _message, bytes) => void (sentBytes += from === ada ? bytes : 0)
  await cluster.put(ada, 'photo', photo, { quorum: 1 })
  await cluster.run(120_000)
  expect(cluster.copyValues(cyd, 'photo')).toEqual([photo])
  expect(hintsLeft(cluster)).toBe(0)
  expect(sentBytes).toBeLessThan(2.2 * photo.length)
})

test('a member on 64 kbit/s gets a photo from its writer, and not from each friend too', async () => {
  const cluster = await clusterOf(5, { replicas: 'all' })
  cluster.network.lines.set(ada, lineOf(0.064))
  const photo = 'p'.repeat(200_000)
  let copies = 0
  cluster.observer.framed = (_from, _message, bytes) =>
    void (copies += Number(bytes > photo.length))
  await cluster.put(ben, 'photo', photo)
  await cluster.run(120_000)
  expect(cluster.copyValues(ada, 'photo')).toEqual([photo])
  expect(copies).toBe(4)
})
