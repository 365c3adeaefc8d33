/** Calls wait an overload out, unless `retryOnOverload` is false. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { GroupCommit } from '../../../../src/adapters/rows/group-commit.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { LoadShedding } from '../../../../src/dynamo/protocol/requests/load-shedding.ts'
import { json, moveEntry } from '../../../../src/entry/public.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { PeerRun } from '../../../../src/simulation/cluster/peer-run.ts'
import type { BatchOptions } from '../../../../src/store/api/batch.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import type { GetOptions, PutOptions } from '../../../../src/store/api/requests.ts'
import { counter } from '../../../../src/store/crdt/data-types.ts'
import { ada, ben, clusterOf, cyd, dee } from '../../../setup/dynamo/cast.ts'
import { guardedCluster } from '../../authority.ts'
import { adding, twoTabs } from '../two-tabs.ts'

const impatient = { retryOnOverload: false } as const

/** Three servers, and the back end Dee, which stores nothing. */
async function ring(): Promise<{ cluster: Cluster; backEnd: Peer }> {
  const cluster = await clusterOf(4, {
    profile: index => ({ weight: index < 3 ? 4 : 0, keptBytesMax: 0 })
  })
  return { cluster, backEnd: await cluster.ask(dee, peer => Promise.resolve(peer)) }
}

/** The codes of the orders that fail, at 80 % of the disks' capacity and with a pause of the disks. */
async function failedOrders(
  options: PutOptions,
  attemptsMax: number,
  pauseMs: number
): Promise<string[]> {
  const { cluster, backEnd } = await ring()
  const { time } = cluster
  const [pausedAtMs, resumedAtMs] = [time.nowMs + 3000, time.nowMs + 3000 + pauseMs]
  const after = (delayMs: number) => new Promise<void>(resolve => time.after(delayMs, resolve))
  for (const server of [ada, ben, cyd]) {
    const { storage } = cluster.peer(server)
    const write = storage.write.bind(storage)
    const group = new GroupCommit({
      turn: () => Promise.resolve(),
      commit: async batches => {
        const bytes = batches
          .flat()
          .reduce((sum, row) => sum + row.key.length + ('value' in row ? row.value.length : 0), 0)
        await after(4 + bytes / 100)
        if (time.nowMs >= pausedAtMs && time.nowMs < resumedAtMs)
          await after(resumedAtMs - time.nowMs)
        return []
      }
    })
    storage.write = batch => group.write(batch).then(() => write(batch))
  }
  const codes: string[] = []
  const order = (key: string, attempt: number): Promise<unknown> =>
    backEnd.put(key, null, new Uint8Array(5000), options).catch((error: unknown) => {
      if (!isStoreError(error)) throw error
      return attempt < attemptsMax ? order(key, attempt + 1) : codes.push(error.code)
    })
  const orders: Promise<unknown>[] = []
  for (; orders.length <= 150; await cluster.run(66.25)) orders.push(order(`k${orders.length}`, 1))
  await cluster.ask(dee, () => Promise.all(orders))
  return codes
}

test.each([3000, 3500, 4000])(
  'a pause of the disks of %i ms uses up three quick attempts, unless the calls wait',
  async pauseMs => {
    expect(await failedOrders(impatient, 3, pauseMs)).toContain('ERR_OVERLOADED')
    expect(await failedOrders({}, 3, pauseMs)).toEqual([])
    expect(await failedOrders({ timeoutMs: 15_000 }, 1, pauseMs)).toEqual([])
  },
  60_000
)

/**
 * Lets every server shed these kinds of writes until the set is changed. A real backlog would not
 * refuse a chosen attempt of a chosen call.
 */
function shedding(...kinds: readonly ('put' | 'copy')[]): Set<string> {
  const shed = new Set(kinds)
  const spy = vi.spyOn(LoadShedding.prototype, 'takes').mockImplementation(kind => !shed.has(kind))
  onTestFinished(() => spy.mockRestore())
  return shed
}

const countsOf = (peer: Peer) => peer.collection('counts', { of: counter() })
const retriesOf = (peer: Peer): number => peer.metrics()['request.retried'] ?? 0

const writes: Record<string, (peer: Peer, options: BatchOptions) => Promise<unknown>> = {
  put: (peer, options) => peer.put('note', null, 'x', options),
  update: (peer, options) => peer.update('note', () => 'x', options),
  delete: (peer, options) => peer.delete(['notes', 'old'], null, { ...options, force: true }),
  deleteList: (peer, options) => peer.deleteList('notes', options),
  batch: (peer, options) => peer.batch(batch => batch.put(countsOf(peer), 'new', 1), options),
  moveEntry: (peer, options) =>
    moveEntry(countsOf(peer), 'old', { ...options, to: countsOf(peer).in('done') }),
  'put of an entry': (peer, options) => countsOf(peer).put('new', 1, options),
  'delete of an entry': (peer, options) => countsOf(peer).delete('old', options),
  clear: (peer, options) => countsOf(peer).clear(options)
}

test.each(Object.entries(writes))('%s fails in an overload, or waits it out', async (_, write) => {
  const { cluster } = await ring()
  await cluster.ask(dee, async peer => {
    await peer.put(['notes', 'old'], null, 'x')
    await countsOf(peer).put('old', 1)
  })
  const shed = shedding('put')
  await expect(cluster.ask(dee, peer => write(peer, impatient))).rejects.toMatchObject({
    code: 'ERR_OVERLOADED'
  })
  cluster.time.after(2000, () => shed.clear())
  await cluster.ask(dee, peer => write(peer, {}))
  expect(shed.size).toBe(0)
})

test("reads wait until their ticket's rate allows them", async () => {
  const cluster = await guardedCluster(3)
  const grants = [{ prefix: 'k/', read: true, write: true }]
  const client = await cluster.client({ grants, limits: { requestsPerSecond: 5 } })
  const failures = async (options: GetOptions): Promise<unknown[]> => {
    const all = await cluster.ask(client, peer =>
      Promise.allSettled(
        Array.from({ length: 100 }, (_, index) =>
          index % 2 === 0 ? peer.get(`k/${index}`, options) : peer.range(`k/${index}`, options)
        )
      )
    )
    return all.flatMap(each => (each.status === 'rejected' ? [each.reason as unknown] : []))
  }
  expect(await failures({ r: 2, timeoutMs: 60_000, ...impatient })).toContainEqual(
    expect.objectContaining({ code: 'ERR_OVERLOADED' })
  )
  expect(await failures({ r: 2, timeoutMs: 60_000 })).toEqual([])
})

test("the peer's option is the default of its calls", async () => {
  const usualOptions = Reflect.get(PeerRun.prototype, 'options')
  const spy = vi.spyOn(PeerRun.prototype, 'options').mockImplementation(function (this: PeerRun) {
    return { ...usualOptions.call(this), ...impatient }
  })
  onTestFinished(() => spy.mockRestore())
  const { cluster, backEnd } = await ring()
  const shed = shedding('put')
  const put = (options?: PutOptions) => cluster.ask(dee, peer => peer.put('a', null, 'x', options))
  await expect(put()).rejects.toMatchObject({ code: 'ERR_OVERLOADED' })
  expect(retriesOf(backEnd)).toBe(0)
  cluster.time.after(2000, () => shed.clear())
  expect(await put({ retryOnOverload: true })).toMatchObject({ durable: true })
})

test('an update that its coordinator has stored counts once, and its function runs once', async () => {
  const { cluster, backEnd } = await ring()
  const shed = shedding('copy')
  cluster.time.after(12_000, () => shed.clear())
  const add = vi.fn<(count?: number) => number>((count = 0) => count + 1)
  await cluster.ask(dee, peer => countsOf(peer).update('a', add, { timeoutMs: 30_000 }))
  expect(retriesOf(backEnd)).toBeGreaterThan(0)
  expect(add).toHaveBeenCalledOnce()
  await cluster.run(10_000)
  const read = await cluster.ask(dee, peer => countsOf(peer).get('a', { r: 3 }))
  expect(read.value).toBe(1)
})

test('the status counts the calls that wait', async () => {
  const { cluster, backEnd } = await ring()
  const shed = shedding('put')
  const put = backEnd.put('note', null, 'x')
  expect(await cluster.runUntil(() => backEnd.status().pausedCalls === 1)).toBe(true)
  shed.clear()
  await cluster.ask(dee, () => put)
  expect(backEnd.status()).not.toHaveProperty('pausedCalls')
})

test.each(['leader', 'follower'] as const)('a call of the %s tab waits', async name => {
  const { cluster, tabs } = await twoTabs()
  const { carts, shown } = tabs[name]
  const shed = shedding('put')
  const add = async (good: string, options: BatchOptions): Promise<unknown> => {
    const update = carts.update('ours', adding(good), { sloppy: false, ...options })
    const ended = update.catch((error: unknown) => error)
    await cluster.run(6000)
    return ended
  }
  expect(await add('eggs', impatient)).toMatchObject({ code: 'ERR_OVERLOADED' })
  cluster.time.after(2000, () => shed.clear())
  expect(await add('tea', {})).toMatchObject({ durable: true })
  expect(shown.at(-1)).toBe('milk,tea')
})

describe.each([
  ['none', 'put'],
  ['indeterminate', 'copy']
] as const)(
  'the outcome is %s if the first attempt meets servers that shed a %s',
  (outcome, kind) => {
    test.each([
      ['its timeout', 'ERR_OVERLOADED'],
      ['its signal', 'ERR_ABORTED'],
      ['a stop', 'ERR_CLOSED']
    ] as const)('and %s ends the wait', async (end, code) => {
      const { cluster, backEnd } = await ring()
      const shed = shedding(kind)
      const controller = new AbortController()
      const options = { timeoutMs: 60_000, signal: controller.signal }
      const put = backEnd.put('note', null, 'x', options).catch((error: unknown) => error)
      await cluster.runUntil(() => retriesOf(backEnd) > 0, 60_000)
      shed.add('put')
      await cluster.run(2000)
      if (end === 'its signal') controller.abort()
      else if (end === 'a stop') await cluster.stop(dee)
      else await cluster.run(60_000)
      expect(await put).toMatchObject({ code, outcome })
      const copies = [ada, ben, cyd].filter(server => cluster.copy(server, 'note') !== undefined)
      expect(copies.length > 0).toBe(outcome === 'indeterminate')
    })
  }
)

test.each([0, 1000, 4000])(
  'saves of one key that are %i ms apart keep their order, so the last one wins',
  async gapMs => {
    const { cluster, backEnd } = await ring()
    const drafts = backEnd.collection('drafts', { codec: json<number>(), merge: 'last-write-wins' })
    const shed = shedding('put')
    const saved: number[] = []
    const save = (version: number) =>
      drafts.put('a', null, version, { timeoutMs: 30_000 }).then(() => saved.push(version))
    const saves: Promise<unknown>[] = []
    for (const version of [1, 2, 3, 4]) {
      saves.push(save(version))
      await cluster.run(gapMs)
    }
    await cluster.run(2000)
    shed.clear()
    await cluster.ask(dee, () => Promise.all([...saves, save(5)]))
    expect(saved).toEqual([1, 2, 3, 4, 5])
    expect((await cluster.ask(dee, () => drafts.get('a'))).value).toBe(5)
  }
)

test('a write behind a refused write keeps its own signal and timeout', async () => {
  const { cluster, backEnd } = await ring()
  shedding('put')
  const codes: unknown[] = []
  const put = (options: PutOptions) =>
    void backEnd
      .put('note', null, 'x', options)
      .catch((error: unknown) => codes.push(isStoreError(error) && error.code))
  put({ timeoutMs: 60_000 })
  await cluster.run(1000)
  const controller = new AbortController()
  put({ timeoutMs: 60_000, signal: controller.signal })
  put({ timeoutMs: 5000 })
  controller.abort()
  await cluster.run(5000)
  expect(codes).toEqual(['ERR_ABORTED', 'ERR_OVERLOADED'])
})
