/** A stream whose bucket is silent, loses objects, ignores conditions, or has another time. */
import { expect, test, vi } from 'vitest'
import { StoreError } from '../../../../src/dynamo/core/errors.ts'
import { names } from '../../../../src/store/backup/format.ts'
import { awaitLeaseExpiry } from '../../../../src/store/backup/lease.ts'
import { withRetryingReads } from '../../../../src/store/backup/retrying-reads.ts'
import { addressOf, startPeer } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import type { VirtualClock } from '../../../setup/virtual-clock.ts'
import { set, site, textsOf } from './site.ts'

const dayMs = 86_400_000

/** Lets virtual time pass until the work has ended. */
async function passing<Result>(clock: VirtualClock, work: Promise<Result>): Promise<Result> {
  const ended = vi.fn<() => void>()
  work.then(ended, ended)
  while (ended.mock.calls.length === 0) await clock.advance(100)
  return work
}

test('a silent bucket is not "ok", although nobody waits for it', async () => {
  const { clock, streamOf, link } = site()
  const stream = await streamOf(await startPeer())
  link.hangs = new Promise(() => {})
  await clock.advance(30_000)
  expect(stream.status().problem?.message).toMatch(/has not answered/)
})

test('a start says that it waits for a silent bucket, and then goes on without it', async () => {
  const { clock, streamOf, link, warnings } = site()
  link.hangs = new Promise(() => {})
  const stream = await passing(clock, streamOf(await startPeer()))
  expect(warnings[0]).toMatch(/The start waits for memory to answer/)
  expect(stream.status().state).toBe('failing')
})

test.for(['pieces', 'blocks', 'base'])('lost %s are sent again after a minute', async kind => {
  const [{ clock, streamOf, objects, restored, warnings }, peer] = [site(), await startPeer()]
  const stream = await streamOf(peer)
  await set(peer, 'a', 'kept')
  await stream.backedUp()
  for (const name of objects.keys()) if (name.includes(kind)) objects.delete(name)
  await clock.advance(61_000)
  expect(warnings[0]).toMatch(/Objects have gone/)
  await until(() => stream.status().state === 'ok')
  expect(await textsOf(await restored(), 'a')).toEqual(['kept'])
})

test('a backup is not "ok" while the stream of a stopped server is broken', async () => {
  const [{ clock, streamOf, objects }, peer] = [site(), await startPeer()]
  const stream = await streamOf(peer)
  await (await streamOf(await startPeer({ join: [addressOf(peer)] }))).stop()
  for (const name of objects.keys()) if (name.includes('2/blocks')) objects.delete(name)
  await clock.advance(61_000)
  expect(stream.status().problem?.message).toMatch(/gone from memory\/streams\/2/)
})

test.for([
  ['the machine', 365],
  ['the machine', -365],
  ['the machine and its folder', 365],
  ['the machine and its folder', -365]
] as const)('starts with the clock of %s off by %i days prune nothing', async ([whose, days]) => {
  const [{ clock, streamOf, restored }, peer] = [site(), await startPeer()]
  async function run(value: string, aheadMs = 0): Promise<void> {
    await set(peer, 'a', value)
    const stream = await streamOf(peer, aheadMs)
    await clock.advance(120_000)
    await stream.stop()
  }
  await run('first')
  const atMs = clock.wallMs() - 60_000
  await run('second')
  const wallMs = vi.spyOn(clock, 'wallMs')
  if (whose !== 'the machine') wallMs.mockImplementation(() => clock.monotonicMs() + days * dayMs)
  for (const value of ['third', 'fourth'])
    await run(value, whose === 'the machine' ? days * dayMs : 0)
  wallMs.mockRestore()
  await run('fifth')
  expect(await textsOf(await restored(atMs), 'a')).toEqual(['first'])
})

test.for(['read', 'replace'] as const)(
  'without conditional writes, a machine that was frozen in a %s stops, and loses nothing of its successor',
  async call => {
    const [{ clock, streamOf, restored, link, sealed }, peer] = [site(), await startPeer()]
    link.ignoresConditions = true
    const [old, thaw] = [await passing(clock, streamOf(peer)), Promise.withResolvers<void>()]
    const real = { ...sealed.bucket }
    vi.spyOn(sealed.bucket, call).mockImplementationOnce(
      (name: string, bytes: Uint8Array) =>
        thaw.promise.then<unknown>(() => real[call](name, bytes)) as never
    )
    await clock.advance(16_000)
    const successor = await passing(clock, streamOf(peer))
    await set(peer, 'a', 'paid')
    await successor.backedUp()
    thaw.resolve()
    await until(() => old.status().problem?.code === 'ERR_STORE_LOCKED')
    expect(await textsOf(await restored(), 'a')).toEqual(['paid'])
  }
)

test('a bucket that refuses each conditional write is asked at a slow pace, and stops no server', async () => {
  const [{ clock, streamOf, sealed }, peer] = [site(), await startPeer()]
  const create = vi.spyOn(sealed.bucket, 'create').mockResolvedValue(false)
  const stream = await streamOf(peer)
  await clock.advance(30_000)
  expect(create.mock.calls.length).toBeLessThan(40)
  expect(stream.status().problem?.message).toMatch(/handles If-None-Match/)
  create.mockRestore()
  await until(() => clock.advance(3000).then(() => stream.status().state === 'ok'))
})

test("a takeover writes the bucket's clock once, and takes no slow answer for silence", async () => {
  const { clock, streamOf, sealed } = site()
  await streamOf(await startPeer())
  const real = { ...sealed.bucket }
  const replace = vi.spyOn(sealed.bucket, 'replace')
  vi.spyOn(sealed.bucket, 'list').mockImplementationOnce(
    prefix => new Promise(resolve => clock.schedule(50_000, () => resolve(real.list(prefix))))
  )
  const waiting = awaitLeaseExpiry({ sealed, clock, waitMs: 0, warn: () => {} })
  await expect(passing(clock, waiting)).rejects.toThrow(/Another server is running/)
  expect(replace.mock.calls.filter(([name]) => name === names.clock)).toHaveLength(1)
})

test('a restore waits for a bucket that is away, and calls no object missing for that', async () => {
  const { clock, sealed, link } = site()
  const warn = vi.fn<() => void>()
  const { bucket } = withRetryingReads(sealed, { clock, warn })
  await bucket.replace('photo', Uint8Array.of(1))
  link.fails = /./
  await expect(passing(clock, bucket.read('photo'))).rejects.toThrow('It is refused')
  clock.schedule(300_000, () => (link.fails = undefined))
  expect(await passing(clock, bucket.read('photo'))).toEqual(Uint8Array.of(1))
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('The restore waits'))
})

test('a restore calls no object missing that is throttled for a minute', async () => {
  const { clock, sealed } = site()
  const slowDown = new StoreError('ERR_IO', 'SlowDown', { details: { status: 503 } })
  const endMs = clock.monotonicMs() + 60_000
  vi.spyOn(sealed.bucket, 'read').mockImplementation(async name => {
    if (name === 'photo' && clock.monotonicMs() < endMs) throw slowDown
    return Uint8Array.of(1)
  })
  const { bucket } = withRetryingReads(sealed, { clock, warn: () => {} })
  expect(await passing(clock, bucket.read('photo'))).toEqual(Uint8Array.of(1))
})
