import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { PutAnswer } from '../../../../src/simulation/cluster/client-call.ts'
import { long } from '../../../setup/sample.ts'
import { simulatedInFlightMax } from '../../../../src/simulation/cluster/peer-dependencies.ts'
import {
  ada,
  aRequest,
  ben,
  clusterOf,
  cyd,
  dee,
  eve,
  hintsLeft,
  keyOwnedBy
} from '../../../setup/dynamo/cast.ts'

describe('a put that is forwarded twice', () => {
  test('because the reply of the first coordinator was lost counts once and shows one value', async () => {
    const cluster = await clusterOf(5, { profile: index => ({ weight: index === 0 ? 0 : 1 }) })
    const key = 'k'
    const coordinators: string[] = []
    cluster.observer = {
      sent: (from, to, message) => {
        if (message.type === 'forward-put') coordinators.push(to)
        if (message.type === 'put-result' && coordinators.length === 1)
          cluster.network.block(from, to)
      }
    }
    const written = await cluster.put(ada, key, 'once', { quorum: 2, timeoutMs: 10_000 })
    expect(written.status).toBe('ok')
    expect(new Set(coordinators).size).toBe(2)
    expect(written.coordinator).toBe(coordinators[1])
    cluster.heal()
    await cluster.settle()
    for (const peer of cluster.peers)
      expect((await cluster.get(peer, key, { quorum: 3 })).values).toEqual(['once'])
    expect(divergences(cluster, [key])).toEqual([])
  })

  test('because the first coordinator is slow is answered once, and the late answer changes nothing', async () => {
    const cluster = await clusterOf(5)
    const key = cluster.keyWhere(owners => !owners.includes(ada))
    const [first = ben] = cluster.owners(key)
    cluster.peer(first).storage.slowness = 1500
    expect((await cluster.put(ada, key, 'once', { quorum: 2, timeoutMs: 10_000 })).status).toBe(
      'ok'
    )
    await cluster.run(20_000)
    cluster.peer(first).storage.slowness = 1
    await cluster.settle()
    expect((await cluster.get(ada, key, { quorum: 3 })).values).toEqual(['once'])
  })

  test('is reported as indeterminate when no coordinator answers, and a retry settles it', async () => {
    const cluster = await clusterOf(4)
    const key = cluster.keyWhere(owners => !owners.includes(dee))
    const request = aRequest(7)
    for (const peer of [ada, ben, cyd]) cluster.network.block(peer, dee)
    const lost = await cluster.put(dee, key, 'v', { quorum: 2, timeoutMs: 3000, request })
    expect(lost).toMatchObject({ status: 'quorum', mayHaveHappened: true })
    cluster.heal()
    await cluster.settle()
    expect((await cluster.put(dee, key, 'v', { quorum: 2, request })).status).toBe('ok')
    expect((await cluster.get(ada, key, { quorum: 3 })).values).toEqual(['v'])
  })
})

describe('a forward that the network duplicates', () => {
  test('is not carried out by the next run of its coordinator', async () => {
    const cluster = await clusterOf(2, {
      replicas: 1,
      network: { duplicatePerMille: 1000, tailMs: 20_000 }
    })
    const key = cluster.keyWhere(owners => owners.includes(ben))
    for (const peer of [ada, ben]) cluster.peer(peer).storage.isFull = true
    // From now on ada replicates a write only after it is on her disk.
    await cluster.put(ada, key, 'v', { quorum: 1 })
    for (let round = 0; round < 20; round++) {
      cluster.peer(ben).storage.isFull = true
      expect(await cluster.put(ada, key, `v${round}`, { quorum: 1 })).toMatchObject({
        status: 'full',
        mayHaveHappened: false
      })
      await cluster.restart(ben)
      cluster.peer(ben).storage.isFull = false
      await cluster.settle()
    }
    await cluster.run(30_000)
    expect(cluster.copyValues(ben, key)).toEqual([])
  })

  test('is not carried out after its sender was told that it failed', async () => {
    const cluster = await clusterOf(2, {
      replicas: 1,
      network: { duplicatePerMille: 1000, delayMaxMs: 200 }
    })
    const key = cluster.keyWhere(owners => owners.includes(ben))
    cluster.peer(ada).storage.isFull = true
    for (let round = 0; round < 20; round++) {
      cluster.peer(ben).storage.failuresLeft = 1
      const written = await cluster.put(ada, key, `v${round}`, { quorum: 1 })
      cluster.peer(ben).storage.failuresLeft = 0
      await cluster.run(1000)
      if (!written.mayHaveHappened) expect(cluster.copyValues(ben, key)).not.toContain(`v${round}`)
    }
  })
})

describe('an answer to a request of an earlier run of a peer', () => {
  test('is not mistaken for an answer to a request of this run', async () => {
    const cluster = await clusterOf(3)
    cluster.peer(ben).storage.slowness = 180
    for (let write = 0; write < 40; write++)
      cluster.startPut(ada, `before-${write}`, 'v', { quorum: 3 }, () => undefined)
    await cluster.run(100)
    await cluster.restart(ada)
    cluster.crash(cyd)
    await cluster.runUntil(() => cluster.network.isConnected(ada, ben))
    const acknowledged: [string, readonly PeerId[]][] = []
    let answers = 0
    for (let write = 0; write < 40; write++) {
      // Reads between the writes shift the message numbers relative to the earlier run.
      if (write % 4 === 0) cluster.startGet(ada, 'other', {}, () => undefined)
      cluster.startPut(ada, `after-${write}`, 'v', { quorum: 2 }, answer => {
        answers += 1
        if (answer.status === 'ok')
          acknowledged.push([
            `after-${write}`,
            answer.acknowledged.filter(peer => cluster.copy(peer, `after-${write}`) === undefined)
          ])
      })
    }
    await cluster.runUntil(() => answers === 40)
    expect(acknowledged.length).toBeGreaterThan(0)
    for (const [key, without] of acknowledged) expect([key, ...without]).toEqual([key])
  })
})

describe('a coordinator whose disk', () => {
  test('is full hands the write to another coordinator', async () => {
    const cluster = await clusterOf(3)
    cluster.peer(ada).storage.isFull = true
    const written = await cluster.put(ada, 'k', 'v', { quorum: 2 })
    expect(written).toMatchObject({ status: 'ok' })
    expect(written.coordinator).not.toBe(ada)
    expect(written.acknowledged).not.toContain(ada)
    cluster.peer(ada).storage.isFull = false
    await cluster.settle()
    expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(['v'])
  })

  test('is full, like all other disks, reports the first put as indeterminate and the next as not written', async () => {
    const cluster = await clusterOf(3)
    for (const peer of cluster.peers) cluster.peer(peer).storage.isFull = true
    expect(await cluster.put(ada, 'k', 'v')).toMatchObject({
      status: 'full',
      mayHaveHappened: true
    })
    expect(await cluster.put(ada, 'k', 'v')).toMatchObject({
      status: 'full',
      mayHaveHappened: false
    })
    for (const peer of cluster.peers) cluster.peer(peer).storage.isFull = false
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual([])
  })

  test('fails once hands the write to another coordinator', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v0')
    cluster.peer(ada).storage.failuresLeft = 1
    const written = await cluster.put(ada, 'k', 'v1', {
      context: (await cluster.get(ben, 'k')).context
    })
    expect(written.status).toBe('ok')
    expect((await cluster.get(cyd, 'k', { quorum: 3 })).values).toEqual(['v1'])
  })

  test('loses an already replicated write never reuses its dot', async () => {
    const cluster = await clusterOf(3)
    const key = cluster.keyWhere(([first]) => first === ada)
    await cluster.put(ada, key, 'v0', { quorum: 3 })
    cluster.peer(ada).storage.slowness = 1000
    cluster.startPut(ada, key, 'not durable at ada', { quorum: 2 }, () => undefined)
    await cluster.runUntil(() => cluster.copyValues(ben, key).length === 2)
    expect(cluster.copyValues(ada, key)).toEqual(['v0'])
    cluster.crash(ada, 'lost')
    cluster.peer(ada).storage.slowness = 1
    cluster.start(ada)
    await cluster.settle()
    await cluster.put(ada, key, 'another write', { quorum: 3 })
    expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual([
      'another write',
      'not durable at ada',
      'v0'
    ])
  })

  test('fails an already replicated write never reuses its dot, even without a restart', async () => {
    const cluster = await clusterOf(3)
    const key = cluster.keyWhere(([first]) => first === ada)
    await cluster.put(ada, key, 'v0', { quorum: 3 })
    cluster.peer(ada).storage.failuresLeft = 1
    const written = await cluster.put(ada, key, 'v1', { quorum: 3 })
    expect(written).toMatchObject({ status: 'ok' })
    expect(written.coordinator).not.toBe(ada)
    await cluster.put(ada, key, 'v2', { quorum: 3 })
    expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual(['v0', 'v1', 'v2'])
  })

  test('is slow answers only once its own copy is durable, even if other replicas have the write', async () => {
    const cluster = await clusterOf(3)
    cluster.peer(ada).storage.slowness = 30
    expect((await cluster.put(ada, 'k', 'v', { quorum: 2 })).acknowledged).toContain(ada)
  })
})

describe('a coordinator that crashes before any of its effects', () => {
  const lastEffect = 40

  test.each(['lost', 'kept'] as const)(
    'loses no acknowledged write and shows no false sibling (unsynced writes %s)',
    async unsynced => {
      let crashes = 0
      for (let effect = 0; effect <= lastEffect; effect++) {
        const cluster = await clusterOf(4, { seed: effect })
        const key = keyOwnedBy(cluster, ada, ben, cyd)
        const before = await cluster.put(ada, key, 'before', { quorum: 3 })
        let crashed = false
        cluster.peer(ada).crashBeforeEffect(effect, () => {
          crashed = true
        })
        const written = await cluster.put(ada, key, 'during', {
          quorum: 2,
          context: before.context
        })
        crashes += crashed ? 1 : 0
        if (!crashed) cluster.crash(ada, unsynced)
        cluster.start(ada)
        await cluster.settle()
        const { values } = await cluster.get(dee, key, { quorum: 3 })
        const allowed = written.status === 'ok' ? [['during']] : [['during'], ['before']]
        expect(allowed).toContainEqual(values)
        expect(
          (
            await cluster.put(dee, key, 'after', {
              context: (await cluster.get(dee, key, { quorum: 3 })).context
            })
          ).status
        ).toBe('ok')
        await cluster.settle()
        expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual(['after'])
        await cluster.run(1000)
        expect(divergences(cluster, [key])).toEqual([])
      }
      expect(crashes).toBeGreaterThan(5)
    }
  )

  test('is replaced by another one when the put came from elsewhere', async () => {
    for (let effect = 0; effect <= lastEffect; effect++) {
      const cluster = await clusterOf(5, { seed: effect })
      const key = cluster.keyWhere(owners => !owners.includes(eve))
      const [first = ada] = cluster.owners(key)
      cluster.peer(first).crashBeforeEffect(effect)
      const written = await cluster.put(eve, key, 'v', { quorum: 2, timeoutMs: 10_000 })
      expect(written.status).toBe('ok')
      cluster.crash(first)
      cluster.start(first)
      await cluster.settle()
      await cluster.get(eve, key, { quorum: 3 })
      await cluster.settle()
      await cluster.run(1000)
      expect((await cluster.get(eve, key, { quorum: 3 })).values).toEqual(['v'])
      expect(divergences(cluster, [key])).toEqual([])
      expect(hintsLeft(cluster)).toBe(0)
    }
  })
})

describe('a peer with more callers than its bound', () => {
  test('tells some callers at once that it is overloaded, and the cluster goes on', async () => {
    const cluster = await clusterOf(1)
    const statuses: string[] = []
    const writes = simulatedInFlightMax + 100
    for (let write = 0; write < writes; write++)
      cluster.startPut(
        ada,
        'hot',
        `v${write % 10}`,
        { quorum: 1, timeoutMs: 60_000 },
        ({ status }) => statuses.push(status)
      )
    await cluster.runUntil(() => statuses.length === writes)
    expect(statuses.filter(status => status === 'overloaded').length).toBeGreaterThan(0)
    expect(statuses.filter(status => status === 'ok').length).toBeGreaterThan(0)
    const { context } = await cluster.get(ada, 'hot')
    expect((await cluster.put(ada, 'hot', 'calm', { context })).status).toBe('ok')
  })
})

test('a retry that joins a put in flight gets at least the W copies that its answer reports, though the ring has shrunk meanwhile', async () => {
  const cluster = await clusterOf(3)
  const request = aRequest(1)
  const answers: PutAnswer[] = []
  cluster.partition([ada, ben], [cyd])
  cluster.peer(ben).storage.slowness = 100
  cluster.startPut(ada, 'k', 'v', { quorum: 2, request }, answer => answers.push(answer))
  await cluster.run(10)
  cluster.peer(ada).evict(cyd)
  await cluster.run(10)
  expect(answers).toEqual([])
  expect(cluster.owners('k', ada)).toHaveLength(2)
  cluster.startPut(ada, 'k', 'v', { quorum: 3, request }, answer => answers.push(answer))
  cluster.heal()
  expect(await cluster.runUntil(() => answers.length === 2)).toBe(true)
  for (const { status, acknowledged, w } of answers)
    if (status === 'ok') expect(acknowledged.length).toBeGreaterThanOrEqual(w)
  expect(answers.map(({ status }) => status)).toEqual(['ok', 'ok'])
})

test(
  'at least a third of 12,000 concurrent puts through three peers succeed, none is indeterminate, and a separate put stays fast',
  long,
  async () => {
    const cluster = await clusterOf(3)
    const answers: PutAnswer[] = []
    for (let number = 0; number < 4000; number++)
      for (const peer of [ada, ben, cyd])
        cluster.startPut(peer, `${peer} ${number}`, 'v', { quorum: 2 }, answer =>
          answers.push(answer)
        )
    const startMs = cluster.time.nowMs
    expect((await cluster.put(ada, 'single', 'v', { quorum: 2 })).status).toBe('ok')
    expect(cluster.time.nowMs - startMs).toBeLessThan(1000)
    expect(await cluster.runUntil(() => answers.length === 12_000)).toBe(true)
    expect(answers.filter(({ status }) => status === 'ok').length).toBeGreaterThan(4000)
    expect(
      answers
        .filter(({ status }) => status !== 'ok')
        .every(answer => answer.status === 'overloaded' && !answer.mayHaveHappened)
    ).toBe(true)
    expect((await cluster.put(ada, 'single', 'again', { quorum: 2 })).status).toBe('ok')
  }
)
