/** What a stream asks of its bucket over days, with a real peer and the stream's clock in our hand. */
import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { systemClock } from '../../../../src/adapters/system/system-clock.ts'
import { streamUnsentBytesMax, streamWaitMs } from '../../../../src/dynamo/core/limits.ts'
import { nodejsPlatform } from '../../../../src/platforms/nodejs/platform.ts'
import type { Clock } from '../../../../src/dynamo/ports/clock.ts'
import { hooksOf } from '../../../../src/store/extension/hooks.ts'
import { loadReunion } from '../../../../src/store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../../src/store/peer/peer.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { startPeer as startOn } from '../../../../src/store/peer/service/start.ts'
import { segmentName } from '../../../../src/store/backup/format.ts'
import { readCheckpoint, writeCheckpoint } from '../../../../src/store/backup/checkpoint.ts'
import { SealedBucket } from '../../../../src/store/backup/sealed-bucket.ts'
import type { StreamTimes } from '../../../../src/store/support/bucket.ts'
import { addressOf, startPeer } from '../../../setup/peers.ts'
import { long } from '../../../setup/sample.ts'
import { until } from '../../../setup/until.ts'
import { set, site, textsOf } from './site.ts'

const [hourMs, dayMs] = [3_600_000, 86_400_000]

test('an edit is there in two seconds, a waiter at once, and many waiters share a piece a second', async () => {
  const [{ clock, streamOf, requests, has }, peer] = [site(), await startPeer()]
  const stream = await streamOf(peer)
  await stream.backedUp()
  expect(requests).toEqual([])
  await set(peer, 'a', 'plain edit')
  await clock.advance(1999)
  expect(has('plain edit')).toBe(true)
  await set(peer, 'a', 'invoice')
  await stream.backedUp()
  expect(has('invoice')).toBe(true)

  requests.length = 0
  const waitsMs: number[] = []
  for (let tenth = 0; tenth < 1000; tenth++) {
    await set(peer, 'a', `number ${tenth}`)
    const startMs = clock.wallMs()
    void stream.backedUp().then(() => waitsMs.push(clock.wallMs() - startMs))
    await clock.advance(100)
  }
  // The quiet time before has saved up 20.
  expect(requests.filter(request => request === 'create').length).toBeLessThanOrEqual(100 + 20)
  expect([waitsMs.length > 985, Math.max(...waitsMs) <= 1000]).toEqual([true, true])
})

test('a backlog is not held back, and leaves the others their burst', async () => {
  const { streamOf, has } = site()
  const peer = await startPeer()
  const stream = await streamOf(peer)
  const endBacklog = hooksOf(peer).beginBackupBacklog?.()
  // The clock stands still, so a segment that is held back would never be sent.
  for (let number = 1; number <= 60; number++) {
    if (number === 50) endBacklog?.()
    await set(peer, 'a', `number ${number}`)
    await stream.backedUp()
    expect(has(`number ${number}`)).toBe(true)
  }
})

test.each([1500, 600_000])('background work hurries no segment, with delayMs %i', async delayMs => {
  const { clock, streamOf, requests, has } = site({ delayMs })
  const peer = await startPeer()
  const stream = await streamOf(peer)
  const waits: Promise<boolean>[] = []
  for (let number = 0; number < 10; number++) {
    await set(peer, `key ${number}`, `change ${number}`)
    waits.push(stream.backedUp('background').then(() => has(`change ${number}`)))
    await clock.advance(100)
  }
  expect(requests).toEqual([])
  await clock.advance(500)
  expect(await Promise.all(waits)).not.toContain(false)
  expect(requests).toEqual(['create'])
})

test('an idle server only holds its stream, and sends no base', async () => {
  const { clock, streamOf, requests, objects } = site()
  await streamOf(await startPeer())
  await clock.advance(2 * dayMs)
  // In an hour: the heartbeats, their merges, a verification each minute, and the pruning.
  expect(requests.length / 48).toBeLessThanOrEqual(240 + 16 + 60 + 2)
  expect([...objects.keys()].filter(name => name.includes('base'))).toHaveLength(1)
})

test('a daily base that finds its peer stopped warns of nothing, and loses nothing', async () => {
  const [{ clock, streamOf, restored, warnings }, peer] = [
    site({ retentionMs: hourMs }),
    await startPeer()
  ]
  const stream = await streamOf(peer)
  await set(peer, 'a', 'last')
  await stream.drain()
  await peer.stop()
  await clock.advance(2 * hourMs)
  await stream.stop()
  expect([await textsOf(await restored(), 'a'), warnings]).toEqual([['last'], []])
})

async function busyDays(editEveryMs: number, given: Partial<StreamTimes>): Promise<void> {
  const [{ clock, streamOf, requests, restored, has, warnings }, peer] = [
    site(given),
    await startPeer()
  ]
  await set(peer, 'name', 'Lovelace')
  const stream = await streamOf(peer)
  await set(peer, 'name', 'erased')
  const [startMs, edits] = [clock.wallMs(), (9 * dayMs) / editEveryMs]
  for (let edit = 0; edit < edits; edit++) {
    await set(peer, 'count', String(edit))
    void stream.backedUp()
    await clock.advance(editEveryMs)
  }
  for (const share of [2 / 9, 0.41, 0.77, 0.88, 0.999]) {
    const edit = Math.ceil(edits * share)
    requests.length = 0
    const then = await restored(startMs + (edit + 0.5) * editEveryMs)
    expect(await textsOf(then, 'count')).toEqual([String(edit)])
    expect(requests.length).toBeLessThanOrEqual(100)
  }
  await expect(restored(startMs + hourMs)).rejects.toThrow(/goes back to/)
  expect([has('Lovelace'), warnings]).toEqual([false, []])
}

test('each moment of the retention needs few objects, and an older value is gone', () =>
  busyDays(300_000, { takeoverMs: 180_000 }))

test('the same holds with a piece in each of two seconds', { ...long, timeout: 900_000 }, () =>
  busyDays(2000, {})
)

test('after a long outage a base has what memory could not hold, and until then a restore warns', async () => {
  const [{ clock, streamOf, link, restored, warnings, objects }, peer] = [site(), await startPeer()]
  const stream = await streamOf(peer)
  link.fails = /./
  await clock.advance(60_000)
  const [value, count] = [randomBytes(2 ** 20), streamUnsentBytesMax / 2 ** 20 + 5]
  for (let key = 0; key < count; key++) await peer.put(`${key}`, undefined, value)
  await stream.backedUp()
  await clock.advance(hourMs)
  expect(stream.status()).toMatchObject({ state: 'failing', behindMs: hourMs })
  expect(warnings).toHaveLength(7)
  link.fails = /replace/
  await clock.advance(10_000)
  expect(Math.max(...[...objects.values()].map(({ bytes }) => bytes.length))).toBeLessThan(
    6 * 2 ** 20
  )
  await restored()
  expect(warnings.at(-1)).toMatch(/Changes between .* may be missing/)
  link.fails = undefined
  await until(() => clock.advance(60_000).then(() => stream.status().state === 'ok'))
  expect((await restored()).status().keys).toBe(count)
  expect(warnings.at(-1)).toMatch(/works again/)
})

test('a bucket that hangs holds up one waiter, and deletes that fail are told and repeated', async () => {
  const [{ clock, streamOf, link, objects }, peer] = [site(), await startPeer()]
  const [stream, back] = [await streamOf(peer), Promise.withResolvers<void>()]
  link.hangs = back.promise
  await set(peer, 'a', 'first')
  await Promise.all([stream.backedUp(), clock.advance(streamWaitMs)])
  await set(peer, 'a', 'second')
  await stream.backedUp()
  expect(stream.status().problem?.message).toMatch(/has not answered/)
  link.fails = /delete/
  back.resolve()
  await clock.advance(hourMs)
  expect(stream.status().problem?.message).toMatch(/cannot be merged and pruned/)
  link.fails = undefined
  await clock.advance(2 * hourMs)
  expect([stream.status().state, objects.size < 80]).toEqual(['ok', true])
})

test('a server that finds its next piece taken stops, and lets no waiter go on', async () => {
  const [{ clock, streamOf, objects }, peer] = [site(), await startPeer()]
  const [stream, told] = [await streamOf(peer), vi.fn<() => void>()]
  const name = segmentName(1, (stream.tip?.last ?? 0) + 1)
  objects.set(name, { name, bytes: Uint8Array.of(1), storedAtMs: 0 })
  await set(peer, 'invoice', '7')
  void stream.backedUp().then(told)
  await until(() => peer.stopped().snapshot())
  await clock.advance(hourMs)
  expect(told).not.toHaveBeenCalled()
})

test('large siblings come back, from the base and from pieces', async () => {
  const [{ streamOf, restored }, peer] = [site(), await startPeer()]
  const values = ['a', 'b', 'c', 'd'].map(letter => letter.repeat(700_000))
  for (const value of values.slice(0, 3)) await peer.put('key', undefined, value)
  const stream = await streamOf(peer)
  await peer.put('key', undefined, values[3] ?? '')
  await stream.backedUp()
  const texts = await textsOf(await restored(), 'key')
  expect(values.map(value => texts.includes(value))).toEqual([true, true, true, true])
})

test("a dead server's stream brings no deleted value back, and goes with the retention", async () => {
  const { clock, streamOf, restored, objects } = site({ retentionMs: hourMs })
  const [ring, fast] = [{ tombstoneGraceMs: 60_000 }, { sinceMs: Infinity }]
  // From `sinceMs` on this peer's time runs fast, so that it reaps a delete.
  const aheadMs = (): number => Math.max(performance.now() - fast.sinceMs, 0) * 49
  const peerClock: Clock = {
    monotonicMs: () => performance.now() + aheadMs(),
    wallMs: () => Date.now() + Math.floor(aheadMs()),
    schedule: (ms, wake) => systemClock().schedule(aheadMs() > 0 ? ms / 50 : ms, wake)
  }
  const options = {
    ...ring,
    cluster: 'test',
    storage: 'memory',
    durable: true,
    listen: ['/ip4/127.0.0.1/tcp/0']
  }
  const first = new PublicPeer(
    await startOn({ ...nodejsPlatform(), clock: peerClock }, options),
    loadReunion
  )
  onTestFinished(() => first.stop())
  const second = await startPeer({ ...ring, join: [addressOf(first)] })
  const [lasting, dying] = [await streamOf(first), await streamOf(second)]
  await set(first, 'a', 'deleted later')
  await until(() => second.status().keys === 1)
  await dying.backedUp()
  dying.abandon()
  await second.stop()
  await first.evict(second.peerId, { force: true })
  await first.delete('a', (await first.get('a')).context)
  fast.sinceMs = performance.now()
  await until(() => first.status().keys === 0)
  await clock.advance(2000)
  expect(await textsOf(await restored(), 'a')).toEqual([])
  const isThere = (): boolean => [...objects.keys()].some(name => name.startsWith('streams/2/'))
  expect(isThere()).toBe(true)
  await clock.advance(4 * hourMs)
  expect([isThere(), lasting.status().state]).toEqual([false, 'ok'])
})

test('a copy of the folder that lacks a single piece is refused', async () => {
  const [{ streamOf }, peer] = [site(), await startPeer()]
  const [stream, { storage }] = [await streamOf(peer), runOf(peer)]
  const ofCopy = await readCheckpoint(storage)
  await set(peer, 'a', 'invoice')
  await stream.drain()
  await stream.stop()
  await writeCheckpoint(storage, ofCopy)
  await expect(streamOf(peer)).rejects.toThrow('has newer data')
})

test('a stop outlasts a second of refusals, and a start without the bucket counts as a gap', async () => {
  const [{ clock, streamOf, link, has, restored, warnings }, peer] = [site(), await startPeer()]
  const stream = await streamOf(peer)
  await set(peer, 'a', 'last edit')
  link.fails = /./
  const stopping = stream.stop()
  await clock.advance(1000)
  link.fails = undefined
  await Promise.all([clock.advance(1000), stopping])
  expect(has('last edit')).toBe(true)

  link.fails = /./
  await streamOf(peer)
  await set(peer, 'a', 'in no piece')
  link.fails = /replace/
  await clock.advance(10_000)
  await restored()
  expect(warnings.at(-1)).toContain('may be missing')
})

test('a clock that jumps ahead prunes nothing, and a bucket that takes no base is pruned', async () => {
  const [{ clock, streamOf, link, has }, peer] = [
    site({ takeoverMs: 3 * hourMs, retentionMs: 2 * dayMs }),
    await startPeer()
  ]
  await set(peer, 'a', 'oldest value')
  await streamOf(peer)
  await set(peer, 'a', 'second')
  await clock.advance(dayMs + 2 * hourMs)
  const jump = vi.spyOn(clock, 'wallMs').mockReturnValue(Date.now() + 30 * dayMs)
  await clock.advance(2 * hourMs)
  expect(has('oldest value')).toBe(true)
  jump.mockRestore()
  link.fails = /replace/
  await clock.advance(3 * dayMs)
  expect(has('oldest value')).toBe(false)
})

test('without its label, a backup still refuses another secret', async () => {
  const { streamOf, objects, sealed } = site()
  await streamOf(await startPeer())
  objects.delete('label')
  const other = new SealedBucket(sealed.bucket, { ...sealed.cipher, open: async () => undefined })
  await expect(other.readLabel('test')).rejects.toThrow('another secret')
})
