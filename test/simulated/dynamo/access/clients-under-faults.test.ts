/**
 * Clients share keys while the cluster fails around them. Each value is the list of the writes that
 * led to it. So a write is lost if it is in no final value, unless a delete had read it.
 */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { sample } from '../../../setup/sample.ts'
import { guardedCluster, own, type GuardedCluster } from '../../authority.ts'
import { hintsLeft } from '../../../setup/dynamo/cast.ts'

const keys = ['k:a', 'k:b', 'k:c']

function pick<Item>(random: Prng, items: readonly Item[]): Item {
  return items[random.below(items.length)] as Item
}

function writesIn(texts: readonly (string | undefined)[]): readonly string[] {
  return [...new Set(texts.flatMap(text => text?.split(' ') ?? []))]
}

class History {
  readonly acknowledged: string[] = []
  /** Writes that a delete had read, whatever its outcome. */
  readonly deleted = new Set<string>()
  /** Values that an acknowledged write replaced. */
  readonly replaced = new Set<string | undefined>()

  async edit(cluster: GuardedCluster, client: PeerId, random: Prng, name: string): Promise<void> {
    const [key, kind] = [
      pick(random, keys),
      pick(random, ['update', 'update', 'update', 'put', 'put', 'delete'])
    ]
    let read: readonly (string | undefined)[] = []
    const next = (): string => [...writesIn(read), name].join(' ')
    const code = await cluster.code(client, async peer => {
      if (kind === 'update')
        return peer.update(key, values => {
          read = values.map(value => new TextDecoder().decode(value))
          return next()
        })
      const { texts, context } = await peer.get(key)
      read = texts
      if (kind === 'put') return peer.put(key, context, next())
      for (const write of writesIn(read)) this.deleted.add(write)
      return peer.delete(key, context)
    })
    if (code !== 'ok') return
    if (kind !== 'delete') this.acknowledged.push(name)
    for (const text of read) this.replaced.add(text)
  }
}

test.each(Array.from({ length: sample(12) }, (_, seed) => seed))(
  'clients lose no write and converge across partitions, crashes, expired tickets and ring changes (seed %i)',
  async seed => {
    const random = prng(seed)
    const cluster = await guardedCluster(3, { seed, partBytesMax: pick(random, [64, 4096]) })
    const [servers, clients, signedOut] = [[...cluster.peers], [] as PeerId[], new Set<number>()]
    for (const user of [0, 1, 2]) {
      const login = () => {
        if (signedOut.has(user)) throw new Error('signed out')
        return { ...own('k'), lifetimeMs: 6000 }
      }
      clients.push(await cluster.client(login))
    }
    const present = (): readonly PeerId[] =>
      cluster.peers.filter(peer => !cluster.departed.has(peer))
    const recover = (): void => {
      cluster.heal()
      signedOut.clear()
      for (const peer of present()) if (!cluster.peer(peer).isRunning) cluster.start(peer)
    }
    const faults: readonly (() => unknown)[] = [
      recover,
      recover,
      () => {
        const side = cluster.peers.filter(() => random.fraction() < 0.5)
        cluster.partition(
          side,
          cluster.peers.filter(peer => !side.includes(peer))
        )
      },
      () => cluster.partition([pick(random, clients)], servers),
      () => cluster.crash(pick(random, servers)),
      () => cluster.restart(pick(random, clients)),
      () => signedOut.add(pick(random, [0, 1, 2])),
      () => servers.length < 5 && servers.push(cluster.admit(() => ({ role: 'replica' }))),
      () =>
        servers.length > 3 &&
        void cluster
          .peer(servers[2] as PeerId)
          .call(peer => peer.leave())
          .catch(() => undefined)
    ]
    const history = new History()
    const { quality } = cluster.network
    cluster.network.quality = { ...quality, lossPerMille: 20, duplicatePerMille: 20 }
    for (let step = 0; step < 60; step++) {
      if (step % 3 === 0) await pick(random, faults)()
      await history.edit(cluster, pick(random, clients), random, `w${step}`)
      await cluster.run(pick(random, [0, 10, 300, 3000]))
    }
    cluster.network.quality = quality
    recover()
    await cluster.run(60_000)
    expect(hintsLeft(cluster)).toBe(0)
    const final: (string | undefined)[] = []
    for (const key of keys) {
      const owners = cluster.owners(key)
      expect(
        new Set(owners.map(owner => cluster.copy(owner, key)).map(copy => copy && recordHash(copy)))
          .size
      ).toBe(1)
      const values = cluster.copyValues(owners[0] as PeerId, key)
      for (const client of clients) expect(await cluster.texts(client, key)).toEqual(values)
      final.push(...values)
    }
    const kept = new Set([...writesIn(final), ...history.deleted])
    expect(
      history.acknowledged.filter(write => !kept.has(write)),
      'lost'
    ).toEqual([])
    expect(
      final.filter(value => history.replaced.has(value)),
      'came back'
    ).toEqual([])
    expect(history.acknowledged.length).toBeGreaterThan(10)
    expect(clients.flatMap(client => cluster.keys(client))).toEqual([])
  }
)
