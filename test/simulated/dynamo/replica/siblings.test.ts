import { describe, expect, test } from 'vitest'
import { emptyContext, withDots } from '../../../../src/dynamo/core/versions/causal-context.ts'
import type { Seen } from '../../../../src/dynamo/core/versions/record.ts'
import type { Actor, PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import {
  contextActorsMax,
  counterMax,
  siblingsMax,
  valueBytesMax
} from '../../../../src/dynamo/core/limits.ts'
import { counter } from '../../../../src/entry/nodejs.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { ada, ben, clusterOf, cyd, dee } from '../../../setup/dynamo/cast.ts'
import { inTurn } from '../../../setup/in-turn.ts'
import { guardedCluster, own } from '../../authority.ts'

describe('two peers that wrote the same key while partitioned', () => {
  test('show two siblings after they meet, and one after a merge with the context', async () => {
    const cluster = await clusterOf(2)
    await cluster.put(ada, 'cart', 'milk')
    const before = await cluster.get(ada, 'cart')
    cluster.partition([ada], [ben])
    await cluster.run(20_000)
    expect(
      (await cluster.put(ada, 'cart', 'milk, bread', { quorum: 1, context: before.context })).status
    ).toBe('ok')
    expect(
      (await cluster.put(ben, 'cart', 'milk, eggs', { quorum: 1, context: before.context })).status
    ).toBe('ok')
    cluster.heal()
    await cluster.settle()
    for (const peer of [ada, ben])
      expect((await cluster.get(peer, 'cart')).values).toEqual(['milk, bread', 'milk, eggs'])
    await cluster.put(ben, 'cart', 'milk, bread, eggs', {
      context: (await cluster.get(ben, 'cart')).context
    })
    await cluster.settle()
    await cluster.run(100)
    for (const peer of [ada, ben])
      expect((await cluster.get(peer, 'cart')).values).toEqual(['milk, bread, eggs'])
    expect(divergences(cluster, ['cart'])).toEqual([])
  })

  test('a delete on one side and an edit on the other leave the edit and the delete as siblings', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'note', 'draft')
    const read = await cluster.get(ada, 'note')
    cluster.partition([ada], [ben, cyd])
    await cluster.run(20_000)
    await cluster.delete(ada, 'note', read.context, { quorum: 1 })
    await cluster.put(ben, 'note', 'draft, edited', { context: read.context })
    cluster.heal()
    await cluster.settle()
    const met = await cluster.get(cyd, 'note', { quorum: 3 })
    expect(met.values).toEqual(['draft, edited'])
    await cluster.put(cyd, 'note', 'final', { context: met.context, quorum: 3 })
    expect(cluster.copyValues(cyd, 'note')).toEqual(['final'])
  })
})

describe('two clients that interleave', () => {
  test('100 writes, each with what its own client knows, leave exactly 2 siblings', async () => {
    const cluster = await clusterOf(3)
    let [left, right] = [
      (await cluster.put(ada, 'k', 'left 0')).context,
      (await cluster.put(ben, 'k', 'right 0')).context
    ]
    for (let round = 1; round <= 50; round++) {
      left = (await cluster.put(ada, 'k', `left ${round}`, { context: left })).context
      right = (await cluster.put(ben, 'k', `right ${round}`, { context: right })).context
    }
    for (const peer of [ada, ben, cyd])
      expect((await cluster.get(peer, 'k', { quorum: 3 })).values).toEqual(['left 50', 'right 50'])
  })

  test('a client that always writes what it has read never sees a sibling, through whichever peer', async () => {
    const cluster = await clusterOf(5)
    for (let round = 0; round < 40; round++) {
      const { values, context } = await cluster.get(cluster.peers[round % 5] ?? ada, 'k')
      expect(values.length).toBeLessThanOrEqual(1)
      await cluster.put(cluster.peers[(round * 2) % 5] ?? ada, 'k', `v${round}`, { context })
    }
    await cluster.run(100)
    expect((await cluster.get(dee, 'k', { quorum: 3 })).values).toEqual(['v39'])
  })
})

describe('too many siblings', () => {
  test('are refused with nothing dropped, and a merge makes room again', async () => {
    const cluster = await clusterOf(3)
    for (let write = 0; write < siblingsMax; write++)
      expect((await cluster.put(ada, 'k', `v${write}`)).status).toBe('ok')
    const refused = await cluster.put(ada, 'k', 'one too many')
    expect(refused).toMatchObject({ status: 'too-many-siblings', mayHaveHappened: false })
    const read = await cluster.get(ben, 'k', { quorum: 3 })
    expect(read.values).toHaveLength(siblingsMax)
    expect(read.values).not.toContain('one too many')
    expect((await cluster.put(ben, 'k', 'merged', { context: read.context })).status).toBe('ok')
    expect((await cluster.get(cyd, 'k')).values).toEqual(['merged'])
  })

  test('that result from healing a partition are all kept', async () => {
    const cluster = await clusterOf(2)
    cluster.partition([ada], [ben])
    await cluster.run(20_000)
    for (let write = 0; write < 50; write++) {
      await cluster.put(ada, 'k', `ada ${write}`, { quorum: 1 })
      await cluster.put(ben, 'k', `ben ${write}`, { quorum: 1 })
    }
    cluster.heal()
    await cluster.settle()
    expect((await cluster.get(ada, 'k', { quorum: 2 })).values).toHaveLength(100)
    expect(divergences(cluster, ['k'])).toEqual([])
  })
})

describe('siblings that many peers acknowledged while they were cut off from each other', () => {
  async function meet(peers: number, limits: { heldSiblingsMax?: number } = {}) {
    const cluster = await clusterOf(peers, { profile: () => limits })
    cluster.partition(...cluster.peers.map(peer => [peer]))
    await cluster.run(10_000)
    const written = cluster.peers.flatMap(peer =>
      Array.from({ length: siblingsMax }, (_, index) => [peer, `${peer} ${index}`] as const)
    )
    for (const [peer, value] of written)
      expect((await cluster.put(peer, 'k', value, { quorum: 1 })).status).toBe('ok')
    cluster.heal()
    return { cluster, values: new Set<string>(written.map(([, value]) => value)) }
  }

  test('converge and are all read, also beyond 1,024', async () => {
    const { cluster, values } = await meet(18)
    expect(await cluster.settle(600_000)).toBe(true)
    const read = await cluster.get(ada, 'k')
    expect([read.status, new Set(read.values)]).toEqual(['ok', values])
    expect(divergences(cluster, ['k'])).toEqual([])
  })

  test('are never read in part without an error, and all arrive as the reader merges them', async () => {
    const { cluster, values } = await meet(6, { heldSiblingsMax: 256 })
    await cluster.run(60_000)
    let read = await cluster.get(ada, 'k', { quorum: 3 })
    expect(read.status).toBe('too-large')
    expect(cluster.copyValues(cluster.owners('k')[0] ?? ada, 'k').length).toBeLessThan(values.size)
    const merged = (): Set<string> => new Set(read.values.flatMap(value => value.split(',')))
    while (read.status === 'too-large') {
      expect(
        (await cluster.put(ada, 'k', [...merged()].join(), { context: read.context })).status
      ).toBe('ok')
      await cluster.run(120_000)
      read = await cluster.get(ada, 'k', { quorum: 3 })
    }
    expect([read.status, merged()]).toEqual(['ok', values])
  })
})

describe('offline edits of clients', () => {
  async function editApart(count: number, edit: (peer: Peer, index: number) => Promise<unknown>) {
    const cluster = await guardedCluster(2)
    const [server] = cluster.peers as [PeerId]
    const clients: PeerId[] = []
    for (let index = 0; index < count; index++) clients.push(await cluster.client(own([])))
    for (const client of clients) await cluster.ask(client, async peer => peer.cutNetwork(true))
    for (const [index, client] of clients.entries())
      await cluster.ask(client, peer => edit(peer, index))
    for (const client of clients) await cluster.ask(client, async peer => peer.cutNetwork(false))
    await cluster.run(60_000)
    return { cluster, server }
  }

  test('all count, also beyond the siblings that a put may leave', async () => {
    const votes = (peer: Peer) => peer.collection('votes', { of: counter() })
    const { cluster, server } = await editApart(siblingsMax + 6, peer => votes(peer).put('soup', 1))
    expect((await cluster.ask(server, peer => votes(peer).get('soup'))).value).toBe(siblingsMax + 6)
  })

  test('all arrive, also beyond the bytes that a put may leave', async () => {
    const { cluster, server } = await editApart(10, (peer, index) =>
      peer.put('k', null, new Uint8Array(valueBytesMax).fill(index))
    )
    expect((await cluster.ask(server, peer => peer.get('k'))).values).toHaveLength(10)
  })
})

const actor = (index: number): Actor => `ffff${index.toString(16).padStart(20, '0')}` as Actor

describe('a key that many peers have written', () => {
  test("gets no false sibling when a client's second write goes to a peer that has not seen the first", async () => {
    const cluster = await clusterOf(3)
    const writers = Array.from({ length: contextActorsMax }, (_, index) => ({
      actor: actor(index),
      counter: 1
    }))
    await cluster.put(ada, 'k', 'of all', {
      context: { context: withDots(emptyContext, writers, 9), writes: [] },
      quorum: 3
    })
    cluster.partition([ada], [ben, cyd])
    await cluster.run(20_000)
    const { context } = await cluster.put(ada, 'k', 'first', { quorum: 1 })
    await cluster.put(ben, 'k', 'second', { context })
    cluster.heal()
    await cluster.settle()
    expect((await cluster.get(cyd, 'k', { quorum: 3 })).values).toEqual(['of all', 'second'])
  })
})

describe('a forged context', () => {
  test('with any number of actors is accepted, and eventually forgotten', async () => {
    const cluster = await clusterOf(3)
    const forged = (from: number): Seen => {
      const dots = Array.from({ length: 1000 }, (_, index) => ({
        actor: actor(from + index),
        counter: 1
      }))
      return { context: withDots(emptyContext, dots), writes: [] }
    }
    expect((await cluster.put(ada, 'k', 'v1', { context: forged(0), quorum: 3 })).status).toBe('ok')
    expect((await cluster.put(ada, 'k', 'v2', { context: forged(1000), quorum: 3 })).status).toBe(
      'ok'
    )
    const { values, context } = await cluster.get(ben, 'k', { quorum: 3 })
    expect(values).toEqual(['v1', 'v2'])
    expect(context.context.vector.size).toBeLessThanOrEqual(contextActorsMax + 2)
    expect((await cluster.put(cyd, 'k', 'v3', { context })).status).toBe('ok')
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual(['v3'])
  })

  test('with a counter or a stamp at the end of its range leaves a key that everybody can write, each value superseding the one before', async () => {
    const cluster = await clusterOf(3)
    const written = await inTurn(cluster.peers, peer =>
      cluster.put(peer, 'k', `first of ${peer}`, { quorum: 3 })
    )
    const last = withDots(
      emptyContext,
      [actor(1), ...written.map(({ dot }) => dot?.actor ?? actor(2))].map(each => ({
        actor: each,
        counter: counterMax
      })),
      counterMax
    )
    // Every actor's entry is at its maximum, as a caller or another peer could forge it.
    const vector = new Map(
      [...last.vector.keys()].map(each => [each, { counter: counterMax, stamp: counterMax }])
    )
    expect(
      (
        await cluster.put(ada, 'k', 'with the forged context', {
          context: { context: { vector, loose: [] }, writes: [] },
          quorum: 3
        })
      ).status
    ).toBe('ok')
    for (let write = 0; write < 100; write++) {
      const peer = cluster.peers[write % 3] ?? ada
      const { context } = await cluster.get(peer, 'k', { quorum: 2 })
      expect((await cluster.put(peer, 'k', `v${write}`, { context, quorum: 2 })).status).toBe('ok')
      expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual([`v${write}`])
    }
    expect(await cluster.settle()).toBe(true)
    expect(divergences(cluster, ['k'])).toEqual([])
  })
})
