/**
 * A retried request counts once, whichever peer coordinates the retry and whatever has happened to
 * its write since.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { supersededWritesMax } from '../../../../src/dynamo/core/limits.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { UpdateOptions } from '../../../../src/store/api/requests.ts'
import {
  ada,
  aRequest,
  ben,
  clusterOf,
  cyd,
  dee,
  eve,
  keyOwnedBy
} from '../../../setup/dynamo/cast.ts'

const request = aRequest(1)

/** Somebody reads the key through `peer` and writes `value`, or deletes it. */
async function supersede(
  cluster: Cluster,
  peer: PeerId,
  key: string,
  value: string | undefined
): Promise<void> {
  expect(
    (await cluster.put(peer, key, value, { context: (await cluster.get(peer, key)).context }))
      .status
  ).toBe('ok')
}

async function expectValues(
  cluster: Cluster,
  key: string,
  values: readonly string[]
): Promise<void> {
  await cluster.settle()
  for (const { peer } of cluster.running())
    expect((await cluster.get(peer, key, { quorum: 1 })).values).toEqual(values)
}

describe('a request executed by two coordinators that could not reach each other', () => {
  /** Once through the first owner, and once through the second, whose answer its caller gets. */
  async function writtenTwice(seed: number): Promise<{
    readonly cluster: Cluster
    readonly key: string
    readonly third: PeerId
    readonly second: PeerId
  }> {
    const cluster = await clusterOf(6, { seed })
    const key = 'k'
    const [first = ada, second = ben, third = cyd, ...others] = cluster.preferenceList(key)
    cluster.partition([first], [second, ...others.slice(0, 1)], [third, ...others.slice(1)])
    await cluster.run(5000)
    await cluster.put(first, key, 'v1', { request, quorum: 1 })
    return { cluster, key, second, third }
  }

  test.each(['v2', undefined])(
    'is gone once its writer has replaced it by %s through a third coordinator that has neither copy',
    async value => {
      const { cluster, key, second, third } = await writtenTwice(1)
      const { context } = await cluster.put(second, key, 'v1', { request })
      expect((await cluster.put(third, key, value, { context })).status).toBe('ok')
      cluster.heal()
      await expectValues(cluster, key, value === undefined ? [] : [value])
    }
  )

  test('is gone even when somebody else had read it, and after more writes', async () => {
    const { cluster, key, second, third } = await writtenTwice(2)
    await cluster.put(second, key, 'v1', { request })
    let { context } = await cluster.get(second, key)
    for (const value of ['v2', 'v3'])
      ({ context } = await cluster.put(second, key, value, { context }))
    expect((await cluster.put(third, key, 'v4', { context })).status).toBe('ok')
    cluster.heal()
    await expectValues(cluster, key, ['v4'])
  })
})

describe('a request retried through another peer', () => {
  test('after its write was superseded leaves the newer value alone', async () => {
    const cluster = await clusterOf(3)
    const first = await cluster.put(ada, 'k', 'v1', { request })
    for (let write = 2; write <= supersededWritesMax; write++)
      await supersede(cluster, ben, 'k', `v${write}`)
    const again = await cluster.put(cyd, 'k', 'v1', { request })
    expect(again).toMatchObject({ status: 'ok', dot: first.dot, siblings: 1 })
    await expectValues(cluster, 'k', [`v${supersededWritesMax}`])
  })

  test('after more writes than a sibling remembers, at another coordinator, leaves the newest alone', async () => {
    const cluster = await clusterOf(3)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    const first = await cluster.put(ada, key, 'v1', { request })
    for (let write = 2; write <= 2 * supersededWritesMax; write++)
      await supersede(cluster, ada, key, `v${write}`)
    await cluster.settle()
    cluster.crash(ada)
    await cluster.run(5000)
    expect(await cluster.put(ben, key, 'v1', { request })).toMatchObject({
      status: 'ok',
      dot: first.dot,
      siblings: 1
    })
    await expectValues(cluster, key, [`v${2 * supersededWritesMax}`])
  })

  test('after its value was deleted does not bring it back', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v1', { request })
    await supersede(cluster, ben, 'k', undefined)
    expect((await cluster.put(cyd, 'k', 'v1', { request })).status).toBe('ok')
    await expectValues(cluster, 'k', [])
  })

  test('after all owners restarted', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v1', { request })
    await supersede(cluster, ben, 'k', 'v2')
    await cluster.settle()
    for (const peer of cluster.peers) await cluster.restart(peer)
    await cluster.settle()
    expect((await cluster.put(cyd, 'k', 'v1', { request })).status).toBe('ok')
    await expectValues(cluster, 'k', ['v2'])
  })

  test('after the owners gave the key to others and left', async () => {
    const cluster = await clusterOf(5)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    await cluster.put(ada, key, 'v1', { request })
    await supersede(cluster, ben, key, 'v2')
    for (const peer of [ada, ben]) {
      cluster.peer(peer).leave()
      await cluster.runUntil(() => cluster.departed.has(peer))
      await cluster.settle()
    }
    cluster.crash(cyd)
    await cluster.run(5000)
    expect((await cluster.put(dee, key, 'v1', { request })).status).toBe('ok')
    cluster.start(cyd)
    await expectValues(cluster, key, ['v2'])
  })

  test('where only fallbacks can be reached', async () => {
    const cluster = await clusterOf(5, { replicas: 2 })
    const key = keyOwnedBy(cluster, ada, ben)
    cluster.partition([ada, ben], [cyd, dee, eve])
    await cluster.run(5000)
    await cluster.put(cyd, key, 'v1', { request })
    await supersede(cluster, dee, key, 'v2')
    expect((await cluster.put(eve, key, 'v1', { request })).status).toBe('ok')
    cluster.heal()
    await cluster.settle()
    expect((await cluster.put(ada, key, 'v1', { request })).status).toBe('ok')
    await expectValues(cluster, key, ['v2'])
  })

  test('while the first attempt is still in flight at a coordinator that cannot be reached', async () => {
    const cluster = await clusterOf(3)
    cluster.partition([ada], [ben, cyd])
    await cluster.run(5000)
    cluster.startPut(ada, 'k', 'v1', { request, quorum: 2 }, () => undefined)
    const second = await cluster.put(ben, 'k', 'v1', { request })
    await cluster.put(ben, 'k', 'v2', { context: second.context })
    cluster.heal()
    await expectValues(cluster, 'k', ['v2'])
  })

  test('with the context of a later read drops nothing that this read had shown', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'mine', { request })
    await cluster.put(ben, 'k', 'theirs')
    const { context } = await cluster.get(cyd, 'k')
    expect((await cluster.put(cyd, 'k', 'mine', { request, context })).status).toBe('ok')
    await expectValues(cluster, 'k', ['mine', 'theirs'])
  })

  test('with another value is another write, which supersedes what its caller has read', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'mine', { request })
    await cluster.put(ben, 'k', 'theirs')
    const { context } = await cluster.get(cyd, 'k')
    expect(
      (await cluster.put(cyd, 'k', 'mine and theirs', { request, context, quorum: 3 })).status
    ).toBe('ok')
    await expectValues(cluster, 'k', ['mine and theirs'])
  })
})

test('one request id for several keys writes each of them', async () => {
  const cluster = await clusterOf(3)
  const keys = ['order', 'stock', 'invoice', 'parcel']
  for (const key of keys)
    expect((await cluster.put(ada, key, `new ${key}`, { request })).status).toBe('ok')
  for (const key of keys) await expectValues(cluster, key, [`new ${key}`])
})

test('a retried update replaces no concurrent value, even through a coordinator that has not seen the first attempt', async () => {
  const cluster = await clusterOf(3)
  const key = cluster.keyWhere(([first]) => first === cyd)
  const add = (at: PeerId, item: string, options: UpdateOptions = {}): Promise<unknown> =>
    cluster.ask(at, peer =>
      peer.update(
        key,
        (_values, siblings) => siblings.map(({ text }) => text).join('+') + item,
        options
      )
    )
  const requestId = 'ab'.repeat(16)
  await add(ada, 'base')
  await cluster.run(5000)
  cluster.partition([cyd], [ada, ben])
  await cluster.run(20_000)
  await add(ada, ' one', { requestId, w: 2 })
  await cluster.put(cyd, key, 'concurrent', { quorum: 1 })
  cluster.heal()
  await cluster.runUntil(() => cluster.network.isConnected(ben, cyd))
  cluster.partition([ada], [ben, cyd])
  await add(ben, ' one', { requestId })
  cluster.heal()
  await cluster.settle()
  expect((await cluster.get(ben, key, { quorum: 3 })).values.join()).toContain('concurrent')
})
