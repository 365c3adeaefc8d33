/** A collection's put of a new entry needs no read, and still replaces an entry that exists. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { EntryCheck } from '../../../../src/store/api/collections.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter } from '../../../../src/store/crdt/data-types.ts'

const counts = (peer: Peer) => peer.collection('counts', { of: counter() })

/** Three servers, and two callers that own nothing. */
async function ring(older: readonly PeerId[] = []) {
  const cluster = new Cluster({ peers: 3, trace: false })
  for (const peer of older) cluster.olderPeers.add(peer)
  await cluster.comeUp()
  const [writer, other] = [cluster.add({ weight: 0 }), cluster.add({ weight: 0 })]
  await cluster.settle()
  const owners = cluster.owners('counts/n') as [PeerId, PeerId, PeerId]
  const put = (id: string, value: number, at = writer) =>
    cluster.ask(at, peer => counts(peer).put(id, value))
  /** What all three owners have together. A counter whose puts are siblings shows their sum. */
  const stored = (id: string) =>
    cluster.ask(owners[1], async peer => (await counts(peer).get(id, { r: 3 })).value)
  /** The types of the requests that the writer sends for this put. */
  const requestsOf = async (id: string, value: number): Promise<readonly string[]> => {
    const types = new Set<Message['type']>()
    cluster.observer = { sent: (from, _to, { type }) => void (from === writer && types.add(type)) }
    await put(id, value)
    return [...types].filter(type => type === 'fetch' || type === 'forward-put')
  }
  return { cluster, writer, other, owners, put, stored, requestsOf }
}

test('is one request', async () => {
  const { requestsOf, stored } = await ring()
  expect(await requestsOf('n', 5)).toEqual(['forward-put'])
  expect(await stored('n')).toBe(5)
})

test('replaces an entry that exists, and then reads first until an entry is new again', async () => {
  const { other, put, requestsOf, stored } = await ring()
  for (const id of ['a', 'b']) await put(id, 3, other)
  expect(await requestsOf('a', 5)).toEqual(['forward-put', 'fetch'])
  expect(await requestsOf('b', 6)).toEqual(['fetch', 'forward-put'])
  expect(await requestsOf('c', 7)).toEqual(['fetch', 'forward-put'])
  expect(await requestsOf('d', 8)).toEqual(['forward-put'])
  expect([await stored('a'), await stored('b')]).toEqual([5, 6])
})

test('stores nothing over an entry whose expiry it does not name', async () => {
  const { cluster, other, put, stored } = await ring()
  const expiresAt = 4_000_000_000_000
  await cluster.ask(other, peer => counts(peer).put('n', 3, { expiresAt }))
  await expect(put('n', 5)).rejects.toMatchObject({ outcome: 'none' })
  expect(await stored('n')).toBe(3)
})

test('is judged by a check as the edit that it is', async () => {
  const { cluster, writer, other, put, stored } = await ring()
  await put('n', 3, other)
  const check: EntryCheck = ({ siblings }) => {
    if (siblings?.length !== 0) throw new Error('You may only add entries.')
  }
  await expect(
    cluster.ask(writer, peer => peer.collection('counts', { of: counter(), check }).put('n', 5))
  ).rejects.toThrow('You may only add entries.')
  expect(await stored('n')).toBe(3)
})

test('replaces an entry that its coordinator has missed', async () => {
  const { cluster, owners, put, stored } = await ring()
  const [stale, holder] = owners
  cluster.withholds = ({ to, message }) =>
    to === stale && ['replicate', 'handoff', 'compared'].includes(message.type)
  await put('n', 3, holder)
  expect(cluster.copy(stale, 'counts/n')).toBeUndefined()
  await put('n', 5)
  expect(await stored('n')).toBe(5)
})

test('counts once if a silent coordinator has stored it, and the next refuses it', async () => {
  const { cluster, owners, put, stored } = await ring()
  const [stale, holder] = owners
  cluster.withholds = ({ to, message }) =>
    to === stale && ['replicate', 'handoff', 'compared'].includes(message.type)
  await put('n', 3, holder)
  const unheard: string[] = []
  cluster.withholds = ({ to, message }, from) =>
    from === stale && to !== stale && unheard.push(message.type) > 0
  await put('n', 5)
  expect(unheard).toContain('replicate')
  cluster.withholds = () => false
  await cluster.settle()
  expect(await stored('n')).toBe(5)
})

test.each([1, 2, 3, 4])(
  'shows the last put of each entry, whichever owners have missed some (seed %i)',
  async seed => {
    const { cluster, writer, other, owners } = await ring()
    const random = prng(`new entries ${seed}`)
    const callers = [writer, other, ...owners]
    const listOf = (peer: Peer, list: number) => counts(peer).in(`${list}`)
    for (let step = 1; step <= 60; step++) {
      const stale = owners[random.below(4)]
      cluster.withholds = ({ to, message }, from) =>
        message.type === 'handoff' || (message.type === 'replicate' && to === stale && from !== to)
      const [list, id] = [random.below(12), `${random.below(2)}`]
      const caller = callers[random.below(callers.length)] as PeerId
      await cluster.ask(caller, peer => listOf(peer, list).put(id, step))
      const { value } = await cluster.ask(owners[0], peer => listOf(peer, list).get(id, { r: 3 }))
      expect(value).toBe(step)
    }
  }
)

test('reads first while an owner is of the release before, or away', async () => {
  const { cluster, owners, requestsOf } = await ring()
  cluster.crash(owners[2])
  await cluster.run(30_000)
  expect(await requestsOf('n', 5)).toEqual(['fetch', 'forward-put'])
  expect(await (await ring([owners[2]])).requestsOf('n', 5)).toEqual(['fetch', 'forward-put'])
})
