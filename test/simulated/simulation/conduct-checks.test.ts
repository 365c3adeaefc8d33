/** Each conduct check is shown a misbehaving peer that it must detect. */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { emptyRecord } from '../../../src/dynamo/core/versions/record.ts'
import { rowKey } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { AskedCall } from '../../../src/simulation/cluster/client-call.ts'
import { type Cluster, simulateCluster } from '../../../src/simulation/cluster/cluster.ts'
import { ConductChecks, type CalmRun } from '../../../src/simulation/checks/conduct-checks.ts'

interface Scene {
  readonly cluster: Cluster
  readonly checks: ConductChecks
  readonly problems: string[]
  readonly key: string
  readonly owner: PeerId
  readonly stranger: PeerId
}

/** Four peers that have known each other for a while, and a key that one of them does not own. */
async function setUp(run: CalmRun = { isCalm: true, lines: [], kinds: [] }): Promise<Scene> {
  const cluster = await simulateCluster({ peers: 4 })
  const problems: string[] = []
  const checks = new ConductChecks(cluster, run, problem => problems.push(problem))
  await cluster.run(15_000)
  const key = 'cart'
  const owner = cluster.owners(key)[0] ?? cluster.add()
  const stranger = cluster.peers.find(peer => !cluster.owners(key).includes(peer)) ?? cluster.add()
  return { cluster, checks, problems, key, owner, stranger }
}

function asked({ cluster, key, owner }: Scene, kind: 'get' | 'put', quorum: number): AskedCall {
  return { kind, peer: owner, key, quorum, sloppy: true, askedAtMs: cluster.time.nowMs - 1000 }
}

/**
 * Fakes a read at the owner in which another owner replies without the value. Returns that stale
 * owner.
 */
async function showStale(scene: Scene): Promise<PeerId> {
  const { cluster, checks, key, owner } = scene
  const other = cluster.owners(key).find(peer => peer !== owner)
  const record = cluster.copy(owner, key)
  if (other === undefined || record === undefined) throw new Error('the key has several owners')
  cluster.observer = {
    sent: (from, to, message) =>
      from === owner && to === owner ? checks.sent(from, to, message) : undefined
  }
  checks.got(
    asked(scene, 'get', 2),
    { ...(await cluster.get(owner, key)), replied: [owner, other] },
    record
  )
  return other
}

describe('the checks of conduct', () => {
  test('find a repair sent to a peer that does not own the key', async () => {
    const { checks, problems, key, owner, stranger } = await setUp()
    checks.reported(owner, { type: 'repair-sent', target: stranger, key: encodeUtf8(key) })
    expect(problems).toEqual([expect.stringContaining('which does not own it')])
  })

  test('accept a repair of an owner', async () => {
    const { checks, problems, key, owner, stranger } = await setUp()
    checks.reported(stranger, { type: 'repair-sent', target: owner, key: encodeUtf8(key) })
    expect(problems).toEqual([])
  })

  test('find a read that leaves an owner stale', async () => {
    const scene = await setUp()
    const { cluster, problems, key, owner } = scene
    await cluster.put(owner, key, 'v', { quorum: 3 })
    await showStale(scene)
    await cluster.run(15_000)
    expect(problems).toEqual([expect.stringContaining('did not repair it')])
  })

  test('accept a read that skips repair because the ring changed while it waited for replies', async () => {
    const scene = await setUp()
    const { cluster, problems, key, owner } = scene
    await cluster.put(owner, key, 'v', { quorum: 3 })
    const other = await showStale(scene)
    cluster.observer = { reported: (peer, event) => scene.checks.reported(peer, event) }
    cluster.peer(other).leave()
    await cluster.run(15_000)
    expect(cluster.owners(key)).not.toContain(other)
    expect(problems.filter(problem => problem.includes('repair'))).toEqual([])
  })

  test('find "not found" as the answer of fallbacks alone', async () => {
    const scene = await setUp()
    const answer = await scene.cluster.get(scene.owner, scene.key)
    scene.checks.got(asked(scene, 'get', 1), { ...answer, replied: [scene.stranger] }, emptyRecord)
    expect(scene.problems).toEqual([expect.stringContaining('of which none owns it')])
  })

  test('accept "not found" from an owner', async () => {
    const scene = await setUp()
    scene.checks.got(
      asked(scene, 'get', 1),
      await scene.cluster.get(scene.owner, scene.key),
      emptyRecord
    )
    expect(scene.problems).toEqual([])
  })

  test('find a write without a quorum while enough peers were there', async () => {
    const scene = await setUp()
    const answer = await scene.cluster.put(scene.owner, scene.key, 'milk')
    scene.checks.wrote(asked(scene, 'put', 2), { ...answer, status: 'quorum' })
    expect(scene.problems).toEqual([expect.stringContaining('found no quorum of 2')])
  })

  test('accept a write without a quorum where too few were there, or in a run that is not calm', async () => {
    const few = await setUp()
    const answer = await few.cluster.put(few.owner, few.key, 'milk')
    for (const peer of few.cluster.peers) if (peer !== few.owner) few.cluster.crash(peer)
    few.checks.wrote(asked(few, 'put', 2), { ...answer, status: 'quorum' })
    const wild = await setUp({ isCalm: false, lines: [], kinds: ['partition-one'] })
    wild.checks.wrote(asked(wild, 'put', 2), { ...answer, status: 'quorum' })
    expect([...few.problems, ...wild.problems]).toEqual([])
  })

  test('find a peer that has joined and lacks what it owns', async () => {
    const { cluster, checks, problems } = await setUp({ isCalm: true, lines: [], kinds: ['join'] })
    const keys = Array.from({ length: 20 }, (_, number) => `key-${number}`)
    cluster.observer = {
      wrote: (call, answer) => checks.wrote(call, answer),
      reported: (peer, event) => {
        if (cluster.peer(peer).ringPeer?.status === 'joining') checks.reported(peer, event)
      }
    }
    for (const key of keys) await cluster.put(cluster.owners(key)[0] ?? cluster.add(), key, 'milk')
    await cluster.run(10_000)
    const joiner = cluster.add()
    await cluster.settle()
    const lost = keys.find(key => cluster.owners(key).includes(joiner)) ?? ''
    cluster.peer(joiner).storage.tamper({ type: 'delete', key: rowKey(encodeUtf8(lost)) })
    checks.reported(joiner, { type: 'members-changed', peers: [joiner] })
    expect(problems).toEqual([`${joiner} has joined, and lacks a write of ${lost} that it owns`])
  })

  test('find a difference that a comparison finds though nothing failed', async () => {
    const { checks, problems, owner, stranger } = await setUp()
    checks.reported(owner, { type: 'difference-found', peer: stranger, partition: 0, copies: 1 })
    expect(problems).toEqual([expect.stringContaining('though nothing had failed')])
  })
})
