/** A client is connected to one edge peer, which forwards to the others. */
import { expect, test } from 'vitest'
import { Writer } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { counter } from '../../../../src/entry/public.ts'
import { writeEnvelope, type Envelope } from '../../../../src/dynamo/protocol/wire/envelope.ts'
import { isLong, long } from '../../../setup/sample.ts'
import { guardedCluster, own, type GuardedCluster } from '../../authority.ts'

const edgesOf = (cluster: GuardedCluster): readonly PeerId[] =>
  cluster.peers.filter(peer => cluster.peer(peer).parts.profile.durable !== false)
const gatewayOf = (cluster: GuardedCluster, client: PeerId): PeerId =>
  cluster.network.connectionsOf(client)[0] as PeerId

/** A client that counts in a few lists, and watches them. */
async function counting(cluster: GuardedCluster, lists: number) {
  const client = await cluster.client(own('count'))
  const shown = Array.from({ length: lists }, () => 0)
  const counts = await cluster.ask(client, async peer => {
    const all = shown.map((_, list) => peer.collection('count', { of: counter() }).in(`${list}`))
    for (const [list, each] of all.entries())
      each.live().subscribe(({ entries }) => (shown[list] = entries[0]?.value ?? 0))
    return all
  })
  await cluster.run(2000)
  const add = (list: number) =>
    cluster.ask(client, async () => counts[list]?.update('n', (n = 0) => n + 1))
  return { client, shown, add }
}

async function servesClients(edges: number): Promise<void> {
  const cluster = await guardedCluster(edges)
  const [writer, reader] = [await counting(cluster, 4), await counting(cluster, 4)]
  for (const list of [0, 1, 2, 3])
    expect(await writer.add(list)).toMatchObject({ durable: true, w: 2 })
  await cluster.run(1000)
  expect(reader.shown).toEqual([1, 1, 1, 1])
  for (const { client } of [writer, reader]) {
    expect(cluster.network.connectionsOf(client).length).toBeLessThanOrEqual(2)
    expect(
      edgesOf(cluster).filter(edge => cluster.inside(edge).gate.clients.has(client)).length
    ).toBeLessThanOrEqual(2 + 4 * 3)
  }
}

test('a client of eight edge peers reads, writes and watches over at most two connections', () =>
  servesClients(8))
test(
  'so does a client of a hundred, and only the owners of its lists know of it',
  { ...long, timeout: 600_000 },
  () => servesClients(100)
)

test.each(['crashes', 'falls silent'])(
  'when its gateway %s, a client goes on through another within seconds',
  async how => {
    const cluster = await guardedCluster(6)
    const [writer, reader] = [await counting(cluster, 3), await counting(cluster, 3)]
    const gateways = cluster.network.connectionsOf(reader.client)
    for (const gateway of gateways) {
      if (how === 'crashes') cluster.crash(gateway)
      else cluster.network.isolate(gateway, true)
    }
    const added = Promise.all([0, 1, 2].map(list => reader.add(list)))
    await cluster.run(15_000)
    await added
    for (const list of [0, 1, 2]) await writer.add(list)
    // A feed that was asking the silent gateway waits for that request to time out.
    await cluster.runUntil(() => [...reader.shown, ...writer.shown].every(n => n === 2), 6000)
    expect(
      cluster.network.connectionsOf(reader.client).some(peer => !gateways.includes(peer))
    ).toBe(true)
    expect([reader.shown, writer.shown]).toEqual([Array(3).fill(2), Array(3).fill(2)])
  }
)

test.each(Array.from({ length: isLong ? 100 : 4 }, (_, seed) => seed))(
  'with lost messages, resets and restarts, every edit counts once and every watch shows it (seed %i)',
  async seed => {
    const random = prng(`gateways ${seed}`)
    const cluster = await guardedCluster(5, { seed })
    const users = [await counting(cluster, 2), await counting(cluster, 2)]
    const good = cluster.network.quality
    cluster.network.quality = {
      ...good,
      lossPerMille: 30,
      duplicatePerMille: 30,
      tailPerMille: 30,
      tailMs: 500
    }
    const added = [0, 0]
    for (let step = 0; step < 20; step++) {
      const [user, list, edge] = [
        users[random.below(2)],
        random.below(2),
        edgesOf(cluster)[random.below(5)] as PeerId
      ]
      if (user === undefined) continue
      const gateway = gatewayOf(cluster, user.client) ?? edge
      const faults = [
        () => cluster.restart(edge),
        () => cluster.network.reset(gateway, edge),
        () => cluster.network.reset(gateway, user.client)
      ]
      await Promise.resolve(faults[random.below(6)]?.())
      await user.add(list)
      added[list] = (added[list] ?? 0) + 1
      await cluster.run(random.below(1000))
    }
    cluster.network.quality = good
    await cluster.run(90_000)
    expect(users.map(({ shown }) => shown)).toEqual([added, added])
  }
)

test('an owner forgets a forwarded client that has gone, or has not used it for long', async () => {
  const cluster = await guardedCluster(5)
  const [leaving, idle] = [await cluster.client(own('k')), await cluster.client(own('k'))]
  const sessions = (client: PeerId): number =>
    edgesOf(cluster).filter(edge => cluster.inside(edge).gate.forwarded.has(client)).length
  for (const client of [leaving, idle]) await cluster.texts(client, 'k')
  expect(Math.min(sessions(leaving), sessions(idle))).toBeGreaterThan(0)
  await cluster.stop(leaving)
  await cluster.run(100)
  expect(sessions(leaving)).toBe(0)
  await cluster.run(660_000)
  expect(sessions(idle)).toBe(0)
  expect(await cluster.code(idle, peer => peer.put('k', null, 'x', { w: 2 }))).toBe('ok')
})

test('nobody gets in through a gateway with the hello of another, or as a member', async () => {
  const cluster = await guardedCluster(5)
  const [visitor, user] = [await cluster.client({}), await cluster.client(own('k'))]
  const gateway = gatewayOf(cluster, visitor)
  const connected = [visitor, user].flatMap(client => cluster.network.connectionsOf(client))
  const owner = edgesOf(cluster).find(edge => !connected.includes(edge)) as PeerId
  const send = (
    from: PeerId,
    to: PeerId,
    envelope: Pick<Envelope, 'peer' | 'bytes'> & Partial<Envelope>
  ): void => {
    const out = new Writer()
    writeEnvelope(out, { kind: 'hello', session: 7, isForClient: false, ...envelope })
    cluster.network.send(from, to, out.finish())
  }
  const member = edgesOf(cluster).find(edge => edge !== owner && edge !== gateway) as PeerId
  send(visitor, gateway, { peer: owner, bytes: cluster.peer(user).hello() })
  send(visitor, gateway, { peer: user, bytes: cluster.peer(visitor).hello(), isForClient: true })
  send(gateway, owner, { peer: member, bytes: cluster.peer(member).hello() })
  await cluster.run(500)
  expect([...cluster.inside(owner).gate.forwarded]).toEqual([])
  send(visitor, gateway, { peer: owner, bytes: cluster.peer(visitor).hello() })
  await cluster.run(500)
  expect([...cluster.inside(owner).gate.forwarded]).toEqual([visitor])
})
