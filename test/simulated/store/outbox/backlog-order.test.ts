/** Offline, a driver awaits a line in each of two lists for every parcel. Then the link is back. */
import { expect, test } from 'vitest'
import { toMapKey } from '../../../../src/dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { text } from '../../../../src/store/crdt/data-types.ts'
import { guardedCluster, own } from '../../authority.ts'

const roundTripMs = 400

async function backlog(servers: number, writes: number) {
  const cluster = await guardedCluster(servers)
  const device = await cluster.client(own('u'))
  cluster.network.lines.set(device, { bytesPerMs: Infinity, distanceMs: roundTripMs / 2 })
  const sync = await cluster.ask(device, async peer => {
    peer.cutNetwork(true)
    for (let line = 0; line < writes; line++) {
      const list = peer.collection('u', { of: text() }).in(line % 2 === 0 ? 'scans' : 'audit')
      await list.put(`${line}`, `<line ${line}>`)
    }
    return peer.sync()
  })
  /** The lines in the order in which they first reached any server's disk, and when. */
  const arrived = new Map<number, number>()
  const sent: { readonly to: PeerId; readonly isEarly: boolean }[] = []
  cluster.observer = {
    sent: (from, to, message) => {
      if (from === device && message.type === 'forward-put')
        sent.push({ to, isEarly: message.after.length > 0 })
    },
    becameDurable: (peer, batch) => {
      const rows = batch.map(each => (each.type === 'put' ? toMapKey(each.value) : '')).join()
      for (const [, line] of peer === device ? [] : rows.matchAll(/<line (\d+)>/g))
        if (!arrived.has(Number(line))) arrived.set(Number(line), cluster.time.nowMs)
    }
  }
  await cluster.ask(device, async peer => peer.cutNetwork(false))
  /** Returns the round trips that the backlog has taken. */
  const deliveredInOrder = async (): Promise<number> => {
    expect(await cluster.runUntil(() => sync.snapshot() === 'on the server')).toBe(true)
    expect([...arrived.keys()]).toEqual(Array.from({ length: writes }, (_, line) => line))
    // Two lines that share a commit were not one after the other.
    expect(new Set(arrived.values()).size).toBe(writes)
    return (cluster.time.nowMs - (arrived.get(0) ?? 0)) / roundTripMs
  }
  return { cluster, device, sent, arrived, deliveredInOrder }
}

test('400 writes arrive in order within 20 round trips, and each is sent once', async () => {
  const { sent, deliveredInOrder } = await backlog(3, 400)
  expect(await deliveredInOrder()).toBeLessThanOrEqual(20)
  expect(sent).toHaveLength(400)
})

test('with six servers, the writes go to one that owns both lists', async () => {
  const { cluster, sent, deliveredInOrder } = await backlog(6, 60)
  const [scans, audit] = [cluster.owners('u:scans/0'), cluster.owners('u:audit/1')]
  expect(await deliveredInOrder()).toBeLessThanOrEqual(10)
  const shared = scans.filter(owner => audit.includes(owner))
  expect(shared).toEqual(expect.arrayContaining([...new Set(sent.slice(5).map(({ to }) => to))]))
})

test.each(['crashes', 'has a failing disk', 'misses a write'] as const)(
  'the order holds if the coordinator %s halfway',
  async fault => {
    const { cluster, device, sent, arrived, deliveredInOrder } = await backlog(3, 60)
    let puts = 0
    if (fault === 'misses a write')
      cluster.withholds = ({ message }, from) =>
        from === device && message.type === 'forward-put' && ++puts === 20
    while (arrived.size < 15) await cluster.run(5)
    const coordinator = cluster.peer(sent[0]?.to as PeerId)
    if (fault === 'crashes') coordinator.crash()
    if (fault === 'has a failing disk') coordinator.storage.failuresLeft = 3
    // A write for each round trip would take 45.
    expect(await deliveredInOrder()).toBeLessThan(35)
  }
)
