/** A window on a list that grows before the code of the peer has arrived. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { memoryStorage, type Peer } from '../../../../src/entry/nodejs.ts'
import { checkRange } from '../../../../src/store/engine/input/options.ts'
import { carrier } from '../../../../src/store/peer/tabs/carrier.ts'
import { EarlyReads } from '../../../../src/store/peer/tabs/early-reads.ts'
import type { Push } from '../../../../src/store/peer/tabs/pulled.ts'
import type { Tab } from '../../../../src/store/peer/tabs/tab.ts'
import { until as shows } from '../../../../src/store/support/live.ts'
import { textOf, utf8 } from '../../../../src/store/support/text.ts'
import { settled } from '../../../setup/virtual-clock.ts'
import { origin } from '../origin.ts'

/** More than one patch holds. */
const ids = Array.from({ length: 300 }, (_, number) => `${number}`.padStart(3, '0'))

/** A page whose engine is held back, on a device that has a list of `ids`. */
async function reopened() {
  const storage = memoryStorage()
  let engine = Promise.withResolvers<void>()
  engine.resolve()
  const open = origin(storage, () => engine.promise)
  const decode = vi.fn((bytes: Uint8Array): string => textOf(bytes) ?? '')
  const listOf = (peer: Peer) =>
    peer.collection('notes', { codec: { encode: utf8, decode }, merge: 'last-write-wins' })
  const before = await open()
  await Promise.all(ids.map(id => before.put(['notes', id], null, id, { timeoutMs: 60_000 })))
  await before.stop()
  engine = Promise.withResolvers()
  await storage.open()
  const reads = vi.spyOn(EarlyReads.prototype, 'rangePatches')
  const ended = new AbortController()
  onTestFinished(() => (ended.abort(), reads.mockRestore()))
  const list = listOf(await open())
  const draw = (limit: number) => {
    const live = list.live({ limit })
    const close = live.subscribe(() => undefined)
    ended.signal.addEventListener('abort', close)
    const count = Math.min(limit, ids.length)
    return {
      live,
      close,
      drawn: shows(live, ({ entries }) => entries.length === count, ended.signal)
    }
  }
  const startEngine = async (): Promise<void> => {
    await storage.close()
    engine.resolve()
  }
  return { draw, decode, reads, startEngine, signal: ended.signal }
}

test('a window grows without the engine, and each entry is decoded once, when it is first shown', async () => {
  const { draw, decode, startEngine, signal } = await reopened()
  await draw(50).drawn
  expect(decode).toHaveBeenCalledTimes(50)
  const all = draw(1000)
  await all.drawn
  expect(all.live.snapshot()).toMatchObject({
    from: 'kept',
    next: undefined,
    entries: ids.map(id => ({ id, value: id }))
  })
  await startEngine()
  await shows(all.live, ({ from }) => from === 'owners', signal)
  expect(all.live.snapshot().entries).toHaveLength(ids.length)
  expect(decode).toHaveBeenCalledTimes(ids.length)
})

test('the database is read again only for a limit that no read has had', async () => {
  const { draw, reads, startEngine } = await reopened()
  await draw(10).drawn
  const wider = [20, 30, 40].map(limit => draw(limit))
  await Promise.all(wider.map(({ drawn }) => drawn))
  expect(reads).toHaveBeenCalledTimes(2)
  for (const { close } of wider) close()
  await settled()
  await draw(40).drawn
  await settled()
  expect(reads).toHaveBeenCalledTimes(2)
  await startEngine()
})

test('no patch from the database follows the first one of the leader', async () => {
  const listings = [['first rows'], ['more rows', 'the last rows']]
  let attempt = (): Push<string> => expect.unreachable()
  const tab = {
    id: 'tab',
    platform: { random: { bytes: (length: number) => new Uint8Array(length) } },
    readEarly: async () => listings.shift(),
    unawaited: () => undefined,
    calls: {
      run: (_name: string, _input: unknown, options?: { attempt: typeof attempt }) => {
        attempt = options?.attempt ?? attempt
        return new Promise(() => undefined)
      }
    }
  }
  const call = carrier(tab as unknown as Tab)
  const stream = call('watchList', {}, checkRange('notes', { limit: 50 }), 'watch')
  const patches = stream[Symbol.asyncIterator]()
  expect((await patches.next()).value).toBe('first rows')
  call('resizeWatch', {}, 'watch', 1000)
  expect((await patches.next()).value).toBe('more rows')
  void attempt()('first of the leader')
  expect((await patches.next()).value).toBe('first of the leader')
  expect(await Promise.race([patches.next(), settled()])).toBeUndefined()
})
