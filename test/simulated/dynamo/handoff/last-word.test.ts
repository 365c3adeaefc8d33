/** A peer that has left shuts down only once a remaining member has stored its departure. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { encodeUtf8, Writer } from '../../../../src/dynamo/core/bytes/codec.ts'
import { emptyRecord } from '../../../../src/dynamo/core/versions/record.ts'
import { writeMessage } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { departureAckTimeoutMs } from '../../../../src/dynamo/protocol/absence/departure.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, cyd } from '../../../setup/dynamo/cast.ts'

const statusAt = (cluster: Cluster, peer: PeerId, of: PeerId): string | undefined =>
  cluster.peer(peer).ringPeer?.view.get(of)?.status
const hasLeft = (cluster: Cluster, peer: PeerId): boolean =>
  statusAt(cluster, peer, peer) === 'left'

/** Drops all announcements of a peer's departure until the returned function is called. */
function loseLastWords(cluster: Cluster, of: PeerId): () => void {
  const { publish } = cluster.network
  cluster.network.publish = (from, bytes) =>
    from === of && hasLeft(cluster, of) ? undefined : publish.call(cluster.network, from, bytes)
  cluster.withholds = ({ message }) =>
    message.type === 'view-records' &&
    message.records.some(each => each.peerId === of && each.status === 'left')
  return () => {
    cluster.network.publish = publish
    cluster.withholds = () => false
  }
}

describe('a peer that has left', () => {
  test('repeats its announcement until it is heard, so that a lone joining peer does not wait for it forever', async () => {
    const cluster = await clusterOf(1)
    for (const key of ['a', 'b', 'c']) await cluster.put(ada, key, `value of ${key}`, { quorum: 1 })
    const speak = loseLastWords(cluster, ada)
    cluster.add()
    await cluster.runUntil(() => statusAt(cluster, ada, ben) === 'joining')
    cluster.peer(ada).leave()
    expect(await cluster.runUntil(() => hasLeft(cluster, ada))).toBe(true)
    await cluster.run(departureAckTimeoutMs / 2)
    expect(cluster.departed.has(ada)).toBe(false)
    expect(statusAt(cluster, ben, ada)).toBe('leaving')
    speak()
    expect(await cluster.runUntil(() => cluster.departed.has(ada), departureAckTimeoutMs / 2)).toBe(
      true
    )
    expect(cluster.unheard.has(ada)).toBe(false)
    expect(await cluster.settle()).toBe(true)
    expect(statusAt(cluster, ben, ben)).toBe('up')
    expect(cluster.keys(ben).toSorted()).toEqual(['a', 'b', 'c'])
  })

  test('is acknowledged by a member only once that member has stored the departure durably', async () => {
    const cluster = await clusterOf(2)
    cluster.peer(ada).leave()
    await cluster.runUntil(() => hasLeft(cluster, ada))
    const { storage } = cluster.peer(ben)
    storage.slowness = 100_000
    expect(await cluster.runUntil(() => statusAt(cluster, ben, ada) === 'left')).toBe(true)
    await cluster.run(5000)
    cluster.crash(ben, 'lost')
    storage.slowness = 1
    expect(cluster.departed.has(ada)).toBe(false)
    cluster.start(ben)
    expect(await cluster.runUntil(() => cluster.departed.has(ada))).toBe(true)
    expect(cluster.unheard.has(ada)).toBe(false)
    expect(statusAt(cluster, ben, ada)).toBe('left')
  })

  test('accepts nothing more while it waits, and shuts down after a timeout if no member answers', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'before', 'value', { quorum: 3 })
    loseLastWords(cluster, cyd)
    cluster.peer(cyd).leave()
    expect(await cluster.runUntil(() => hasLeft(cluster, cyd))).toBe(true)
    const leftAtMs = cluster.time.nowMs
    const answers: string[] = []
    cluster.observer = {
      sent: (from, _to, message) =>
        from === cyd && message.type === 'replicated' ? answers.push(message.status) : undefined
    }
    const out = new Writer()
    writeMessage(out, {
      type: 'replicate',
      isConditional: false,
      more: [],
      isOwn: false,
      timeoutMs: 0,
      id: 77,
      key: encodeUtf8('late'),
      record: cluster.copy(ada, 'before') ?? emptyRecord,
      hintFor: []
    })
    cluster.peer(cyd).frame(ada, out.finish())
    expect(answers).toEqual(['failed'])
    expect(await cluster.runUntil(() => cluster.departed.has(cyd))).toBe(true)
    expect(cluster.time.nowMs - leftAtMs).toBeGreaterThanOrEqual(departureAckTimeoutMs)
    expect(cluster.unheard.has(cyd)).toBe(true)
    expect(cluster.keys(cyd)).toEqual([])
  })

  test('waits for a remaining member if only another leaving peer has heard it', async () => {
    const cluster = await clusterOf(3)
    const isGone = (peer: PeerId): boolean => cluster.departed.has(peer)
    const { publish } = cluster.network
    cluster.network.publish = (from, bytes) =>
      hasLeft(cluster, ada) ? undefined : publish.call(cluster.network, from, bytes)
    cluster.withholds = ({ to, message }) =>
      to === cyd && message.type === 'view-records' && hasLeft(cluster, ada)
    cluster.peer(ada).leave()
    cluster.peer(ben).leave()
    expect(
      await cluster.runUntil(() => hasLeft(cluster, ada) && statusAt(cluster, ben, ada) === 'left')
    ).toBe(true)
    await cluster.run(departureAckTimeoutMs / 2)
    expect([ada, ben].filter(isGone)).toEqual([])
    cluster.withholds = () => false
    expect(
      await cluster.runUntil(() => isGone(ada) && isGone(ben), departureAckTimeoutMs / 2)
    ).toBe(true)
    expect(cluster.unheard.size).toBe(0)
    expect([ada, ben].map(peer => statusAt(cluster, cyd, peer))).toEqual(['left', 'left'])
  })

  test('shuts down at once if no members remain', async () => {
    const cluster = await clusterOf(1)
    cluster.peer(ada).leave()
    expect(await cluster.runUntil(() => cluster.departed.has(ada), 1000)).toBe(true)
  })
})

test('a peer that has left does not join again when it learns that it was away for long, so it takes no write along', async () => {
  const cluster = await clusterOf(3, { tombstoneGraceMs: 60_000 })
  cluster.withholds = ({ message }) => message.type === 'view-summary'
  cluster.peer(cyd).leave()
  await cluster.runUntil(() => cluster.peer(cyd).ringPeer?.status === 'left')
  const { ringPeer } = cluster.peer(cyd)
  ringPeer?.receive(ada, { type: 'ping', id: 1, timeMs: 3_600_000, missed: [] })
  expect([ringPeer?.status, ringPeer?.isClosed()]).toEqual(['left', false])
})
