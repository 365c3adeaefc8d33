/** Dynamo (SOSP 2007), section 4.4 Data Versioning: one test per claim. */
import { describe, expect, test } from 'vitest'
import { emptyContext, withDots } from '../../../../src/dynamo/core/versions/causal-context.ts'
import { decodeUtf8, encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { formatDot } from '../../../../src/dynamo/core/versions/dot.ts'
import type { Actor, PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { contextActorsMax } from '../../../../src/dynamo/core/limits.ts'
import {
  mergeRecords,
  nothingSeen,
  type Seen,
  type WholeRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { compareRecords } from '../../../../src/dynamo/core/versions/order.ts'
import { toldWhole } from '../../../../src/dynamo/core/versions/record-values.ts'
import { decodeRow, prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { valuesOf } from '../../../../src/simulation/cluster/client-call.ts'
import { goodNetwork } from '../../../../src/simulation/cluster/simulated-network.ts'
import { ada, aRequest, ben, clusterOf, cyd } from '../../../setup/dynamo/cast.ts'

/** A shopping cart as the paper's application keeps it: merged by union. */
async function addToCart(
  cluster: Cluster,
  peer: typeof ada,
  item: string,
  quorum: number
): Promise<void> {
  const { values, context } = await cluster.get(peer, 'cart', { quorum })
  const items = new Set([...values.flatMap(value => value.split(',')), item])
  const written = await cluster.put(peer, 'cart', [...items].sort().join(), { context, quorum })
  expect(written.status).toBe('ok')
}

/** Writes down what happens in the paper's words: who wrote which version under which clock. */
class Figure {
  readonly lines: string[] = []
  readonly #cluster: Cluster
  readonly #names: ReadonlyMap<string, string>

  constructor(cluster: Cluster, names: Readonly<Record<string, PeerId>>) {
    this.#cluster = cluster
    this.#names = new Map(
      Object.entries(names).map(([name, peer]) => [
        cluster.peer(peer).ringPeer?.member?.operations.mintingId ?? '',
        name
      ])
    )
  }

  async write(version: string, at: PeerId, context: Seen, quorum: number): Promise<Seen> {
    const written = await this.#cluster.put(at, 'k', version, { context, quorum })
    expect(written.coordinator).toBe(at)
    this.lines.push(
      `${this.#nameOf(written.dot?.actor ?? '')} writes ${version} ${this.#clock(written.context)}`
    )
    return written.context
  }

  async read(at: PeerId): Promise<Seen> {
    const { values, context } = await this.#cluster.get(at, 'k', { quorum: 3 })
    this.lines.push(`a read sees ${values.join()} ${this.#clock(context)}`)
    return context
  }

  #clock({ context: { vector, loose } }: Seen): string {
    expect(loose).toEqual([])
    const entries = [...vector].map(([actor, { counter }]) => `(${this.#nameOf(actor)},${counter})`)
    return `[${entries.toSorted().join()}]`
  }

  /** An actor's name begins with that of its replica. */
  #nameOf(actor: string): string {
    return this.#names.get(actor.slice(0, 16)) ?? actor
  }
}

/** The longest that a write takes on the simulated disks, from message to acknowledgement. */
const slowestWriteMs = 20

describe('4.4 Data Versioning', () => {
  test('a put may return before the update has reached all replicas, and a get may then miss it', async () => {
    const cluster = await clusterOf(3)
    const [first = ada, , last = cyd] = cluster.owners('k')
    cluster.network.block(first, last)
    expect((await cluster.put(first, 'k', 'v', { quorum: 2 })).status).toBe('ok')
    expect(cluster.copy(last, 'k')).toBeUndefined()
    expect((await cluster.get(last, 'k', { quorum: 1 })).values).toEqual([])
    await cluster.run(5000)
    cluster.heal()
    await cluster.settle()
    expect((await cluster.get(last, 'k', { quorum: 1 })).values).toEqual(['v'])
  })

  test('without failures there is a bound on the time until all replicas have an update', async () => {
    const cluster = await clusterOf(3)
    for (let write = 0; write < 50; write++) {
      await cluster.put(cluster.peers[write % 3] ?? ada, `k${write}`, 'v', { quorum: 1 })
      await cluster.run(goodNetwork.delayMaxMs + slowestWriteMs)
      for (const peer of cluster.peers) expect(cluster.copyValues(peer, `k${write}`)).toEqual(['v'])
    }
  })

  test('under certain failures an update does not arrive at all replicas for an extended period', async () => {
    const cluster = await clusterOf(3)
    cluster.partition([ada, ben], [cyd])
    await cluster.put(ada, 'k', 'v', { quorum: 2 })
    await cluster.run(3600_000)
    expect(cluster.copy(cyd, 'k')).toBeUndefined()
    cluster.heal()
    await cluster.settle()
    expect(cluster.copyValues(cyd, 'k')).toEqual(['v'])
  })

  test('a change made to an older version is preserved, and does not supersede the state that was not available', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'cart', 'book', { quorum: 3 })
    cluster.partition([ada], [ben, cyd])
    await cluster.run(20_000)
    await addToCart(cluster, ben, 'lamp', 2)
    await addToCart(cluster, ada, 'pen', 1)
    cluster.heal()
    await cluster.settle()
    expect((await cluster.get(cyd, 'cart', { quorum: 3 })).values).toEqual([
      'book,lamp',
      'book,pen'
    ])
  })

  test('the result of each modification is a new and immutable version: it has the same value at every replica', async () => {
    const cluster = await clusterOf(4)
    const versions = new Map<string, string>()
    let changed = 0
    cluster.observer = {
      becameDurable: (_peer, batch) => {
        for (const operation of batch) {
          if (operation.type !== 'put' || operation.key[0] !== prefixes.row[0]) continue
          for (const { dot, value } of toldWhole(decodeRow(operation.value).record).siblings) {
            const text = value === undefined ? 'deleted' : (decodeUtf8(value) ?? '')
            if ((versions.get(formatDot(dot)) ?? text) !== text) changed += 1
            versions.set(formatDot(dot), text)
          }
        }
      }
    }
    let context: Seen | undefined
    for (let write = 0; write < 40; write++) {
      const peer = cluster.peers[write % 4] ?? ada
      if (write % 7 === 0) await cluster.restart(cluster.peers[(write + 1) % 4] ?? ben)
      ;({ context } = await cluster.put(peer, 'k', `v${write}`, {
        quorum: 2,
        ...(context === undefined || write % 5 === 0 ? {} : { context })
      }))
    }
    await cluster.settle()
    expect(changed).toBe(0)
    // A write that met a restart may have been coordinated twice, and is two versions with the same
    // value.
    expect(new Set(versions.values())).toEqual(
      new Set(Array.from({ length: 40 }, (_, write) => `v${write}`))
    )
  })

  test('there may be not just two but several versions of the same data', async () => {
    const cluster = await clusterOf(5)
    await cluster.put(ada, 'k', 'trunk', { quorum: 3 })
    const { context } = await cluster.get(ada, 'k', { quorum: 3 })
    cluster.partition(...cluster.peers.map(peer => [peer]))
    await cluster.run(20_000)
    for (const peer of cluster.peers)
      await cluster.put(peer, 'k', `of ${peer}`, { context, quorum: 1 })
    cluster.heal()
    await cluster.settle()
    expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(
      cluster.peers.map(peer => `of ${peer}`).sort()
    )
  })

  test('counters that are less than or equal in all entries make a version an ancestor, which can be forgotten; else both are kept', () => {
    const version = (
      name: string,
      ...counters: readonly [actor: string, counter: number][]
    ): WholeRecord => {
      const dots = counters.map(([actor, counter]) => ({
        actor: actor.padStart(24, '0') as Actor,
        counter
      }))
      const all = dots.flatMap(({ actor, counter }) =>
        Array.from({ length: counter }, (_, index) => ({ actor, counter: index + 1 }))
      )
      const [dot] = dots
      if (dot === undefined) throw new Error('a version has a writer')
      return {
        context: withDots(emptyContext, all),
        siblings: [
          {
            dot,
            request: aRequest(Number(name.slice(1))),
            wallTime: 0,
            clusterMs: 1,
            value: encodeUtf8(name),
            superseded: []
          }
        ]
      }
    }
    const d2 = version('D2', ['aa', 2])
    const d3 = version('D3', ['bb', 1], ['aa', 2])
    const d4 = version('D4', ['cc', 1], ['aa', 2])
    expect(compareRecords(d2, d3)).toBe('older')
    expect(valuesOf(mergeRecords(d2, d4))).toEqual(['D4'])
    expect(compareRecords(d3, d4)).toBe('concurrent')
    expect(valuesOf(mergeRecords(d3, d4))).toEqual(['D3', 'D4'])
  })

  test('under failures an "add to cart" can neither be forgotten nor rejected', async () => {
    const cluster = await clusterOf(3)
    await addToCart(cluster, ada, 'book', 2)
    cluster.partition([ada], [ben, cyd])
    await cluster.run(20_000)
    await addToCart(cluster, ada, 'pen', 1)
    await addToCart(cluster, ben, 'lamp', 2)
    await addToCart(cluster, ada, 'ink', 1)
    cluster.heal()
    await cluster.settle()
    await addToCart(cluster, cyd, 'desk', 3)
    expect((await cluster.get(ben, 'cart', { quorum: 3 })).values).toEqual([
      'book,desk,ink,lamp,pen'
    ])
  })

  test('deleted items can resurface when divergent carts are merged', async () => {
    const cluster = await clusterOf(2)
    await cluster.put(ada, 'cart', 'book,pen', { quorum: 2 })
    const read = await cluster.get(ada, 'cart')
    cluster.partition([ada], [ben])
    await cluster.run(20_000)
    await cluster.put(ada, 'cart', 'book', { context: read.context, quorum: 1 })
    await cluster.put(ben, 'cart', 'book,ink,pen', { context: read.context, quorum: 1 })
    cluster.heal()
    await cluster.settle()
    await addToCart(cluster, ada, 'desk', 2)
    expect((await cluster.get(ben, 'cart', { quorum: 2 })).values).toEqual(['book,desk,ink,pen'])
  })

  test('most of the time a new version subsumes the one before, and the system decides by itself (syntactic reconciliation)', async () => {
    const cluster = await clusterOf(3)
    let context: Seen | undefined
    for (let version = 1; version <= 20; version++)
      context = (
        await cluster.put(
          cluster.peers[version % 3] ?? ada,
          'k',
          `v${version}`,
          context === undefined ? {} : { context }
        )
      ).context
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual(['v20'])
  })

  test('versions branch by failures with concurrent updates; the client reconciles them, and its write collapses the branches', async () => {
    const cluster = await clusterOf(2)
    await cluster.put(ada, 'k', 'trunk', { quorum: 2 })
    const { context } = await cluster.get(ada, 'k')
    cluster.partition([ada], [ben])
    await cluster.run(20_000)
    await cluster.put(ada, 'k', 'left', { context, quorum: 1 })
    await cluster.put(ben, 'k', 'right', { context, quorum: 1 })
    cluster.heal()
    await cluster.settle()
    const branches = await cluster.get(ada, 'k', { quorum: 2 })
    expect(branches.values).toEqual(['left', 'right'])
    await cluster.put(ada, 'k', 'joined', { context: branches.context, quorum: 2 })
    expect((await cluster.get(ben, 'k', { quorum: 2 })).values).toEqual(['joined'])
    expect(divergences(cluster, ['k'])).toEqual([])
  })

  test('Figure 3: the version evolution of an object, as a transcript', async () => {
    const cluster = await clusterOf(3)
    const [sx = ada, sy = ben, sz = cyd] = cluster.owners('k')
    const figure = new Figure(cluster, { Sx: sx, Sy: sy, Sz: sz })
    const d1 = await figure.write('D1', sx, nothingSeen, 3)
    const d2 = await figure.write('D2', sx, d1, 3)
    cluster.partition([sx], [sy], [sz])
    await cluster.run(20_000)
    await figure.write('D3', sy, d2, 1)
    await figure.write('D4', sz, d2, 1)
    cluster.heal()
    await cluster.settle()
    const context = await figure.read(sx)
    await figure.write('D5', sx, context, 3)
    await figure.read(sy)
    expect(figure.lines).toEqual([
      'Sx writes D1 [(Sx,1)]',
      'Sx writes D2 [(Sx,2)]',
      'Sy writes D3 [(Sx,2),(Sy,1)]',
      'Sz writes D4 [(Sx,2),(Sz,1)]',
      'a read sees D3,D4 [(Sx,2),(Sy,1),(Sz,1)]',
      'Sx writes D5 [(Sx,3),(Sy,1),(Sz,1)]',
      'a read sees D5 [(Sx,3),(Sy,1),(Sz,1)]'
    ])
  })

  test('the clock stays small where the first N nodes handle the writes: not one entry more than N, whoever calls', async () => {
    const cluster = await clusterOf(6)
    let context: Seen = nothingSeen
    for (let write = 0; write < 200; write++)
      ({ context } = await cluster.put(cluster.peers[write % 6] ?? ada, 'k', `v${write}`, {
        quorum: 3,
        context
      }))
    expect(context.context.vector.size).toBeLessThanOrEqual(3)
  })

  test('the clock grows when nodes that are not in the top N handle writes during failures', async () => {
    const cluster = await clusterOf(6)
    const owners = cluster.owners('k')
    let context: Seen = (await cluster.put(ada, 'k', 'v', { quorum: 3 })).context
    for (const fallback of cluster.peers.filter(peer => !owners.includes(peer))) {
      cluster.partition(
        [fallback],
        cluster.peers.filter(peer => peer !== fallback)
      )
      await cluster.run(20_000)
      ;({ context } = await cluster.put(fallback, 'k', `of ${fallback}`, { quorum: 1, context }))
      cluster.heal()
      await cluster.settle()
    }
    expect(context.context.vector.size).toBe(4)
    expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toHaveLength(1)
  })

  test('the size of the clock is limited: at the limit the oldest entry is forgotten, by the order of writes instead of a wall clock', async () => {
    const cluster = await clusterOf(3)
    let context: Seen = nothingSeen
    for (let write = 1; write <= 3; write++) {
      const strangers = Array.from({ length: contextActorsMax - 1 }, (_, index) => ({
        actor: `ffff${(write * contextActorsMax + index).toString(16).padStart(20, '0')}` as Actor,
        counter: 1
      }))
      await cluster.put(ada, 'k', `v${write}`, {
        context: { ...context, context: withDots(context.context, strangers) },
        quorum: 3
      })
      ;({ context } = await cluster.get(ben, 'k', { quorum: 3 }))
      expect(context.context.vector.size).toBe(contextActorsMax)
    }
    expect((await cluster.get(cyd, 'k', { quorum: 3 })).values).toEqual(['v3'])
  })

  test('a client that wishes to update must say which version it updates: without a context a put is concurrent with all there is', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'one')
    await cluster.put(ada, 'k', 'two')
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual(['one', 'two'])
  })

  test('a put with an old context keeps what came after it', async () => {
    const cluster = await clusterOf(3)
    const first = await cluster.put(ada, 'k', 'one')
    await cluster.put(ada, 'k', 'two', { context: first.context })
    await cluster.put(ben, 'k', 'late', { context: first.context })
    expect((await cluster.get(cyd, 'k', { quorum: 3 })).values).toEqual(['late', 'two'])
  })
})
