/** Each parting check is shown a peer that drops a copy that others lack, which it must detect. */
import { describe, expect, test } from 'vitest'
import {
  emptyContext,
  type CausalContext
} from '../../../src/dynamo/core/versions/causal-context.ts'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import type { Dot } from '../../../src/dynamo/core/versions/dot.ts'
import type { Actor, PeerId, RequestId } from '../../../src/dynamo/core/identifiers.ts'
import { emptyRecord, type WholeRecord } from '../../../src/dynamo/core/versions/record.ts'
import { putSibling } from '../../../src/dynamo/core/versions/puts.ts'
import { withDot } from '../../../src/dynamo/core/versions/coordinated-puts.ts'
import { rowKey } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../src/dynamo/protocol/replica/value-row-writes.ts'
import { type Cluster, simulateCluster } from '../../../src/simulation/cluster/cluster.ts'
import { HandoffChecks } from '../../../src/simulation/checks/handoff-checks.ts'

const key = encodeUtf8('cart')
const dot: Dot = { actor: 'a'.repeat(24) as Actor, counter: 1 }
const record: WholeRecord = putSibling(emptyRecord, emptyContext, {
  dot,
  request: 'b'.repeat(32) as RequestId,
  wallTime: 1,
  clusterMs: 1,
  value: encodeUtf8('milk')
})

interface Scene {
  readonly cluster: Cluster
  readonly checks: HandoffChecks
  readonly problems: string[]
  readonly owners: readonly PeerId[]
  /** Holds a copy, and does not own it. */
  readonly stranger: PeerId
}

/**
 * Four peers, one of which holds a copy that it does not own. `has` selects the owners that have
 * had the copy.
 */
async function setUp(
  has: (owner: PeerId, place: number) => boolean,
  damaged?: (owners: readonly PeerId[]) => PeerId | undefined
): Promise<Scene> {
  const cluster = await simulateCluster({ peers: 4 })
  const problems: string[] = []
  const owners = cluster.owners('cart')
  const held = (peer: PeerId): CausalContext =>
    has(peer, owners.indexOf(peer)) ? withDot(emptyContext, dot) : emptyContext
  const checks = new HandoffChecks({
    cluster,
    everHeld: held,
    damaged: () => damaged?.(owners),
    found: problem => problems.push(problem)
  })
  const stranger = cluster.peers.find(peer => !owners.includes(peer)) ?? cluster.add()
  holdCopy(cluster, stranger)
  return { cluster, checks, problems, owners, stranger }
}

function holdCopy(cluster: Cluster, peer: PeerId): void {
  cluster.peer(peer).storage.tamper({
    type: 'put',
    key: rowKey(key),
    value: encodeRow({ epoch: 1, minted: 1, record })
  })
}

function drop({ checks }: Scene, peer: PeerId): void {
  checks.asked(peer, { kind: 'write', batch: [{ type: 'delete', key: rowKey(key) }] })
  checks.reported(peer, { type: 'key-dropped', key, record })
}

describe('the checks of parting', () => {
  test('find a copy that is dropped while one of its owners never had it', async () => {
    const scene = await setUp((_owner, place) => place < 2)
    drop(scene, scene.stranger)
    expect(scene.problems).toEqual([
      expect.stringContaining(`its owner ${scene.owners[2]} never had all of`)
    ])
  })

  test('accept a copy that is dropped once all owners had it, and one that only an owner with a damaged disk lacks', async () => {
    const all = await setUp(() => true)
    drop(all, all.stranger)
    const damaged = await setUp(
      (_owner, place) => place < 2,
      ([, , last]) => last
    )
    drop(damaged, damaged.stranger)
    expect([...all.problems, ...damaged.problems]).toEqual([])
  })

  test('find an owner that drops its own copy, and accept one that says why', async () => {
    const scene = await setUp(() => true)
    const [owner = scene.stranger] = scene.owners
    holdCopy(scene.cluster, owner)
    drop(scene, owner)
    expect(scene.problems).toEqual([expect.stringContaining('it owns it')])
    scene.checks.asked(owner, { kind: 'write', batch: [{ type: 'delete', key: rowKey(key) }] })
    scene.checks.reported(owner, { type: 'key-discarded', key, record })
    scene.checks.reported(owner, { type: 'key-dropped', key, record })
    expect(scene.problems.length).toBe(1)
  })

  test('find a peer that has left with a copy that the new owners lack', async () => {
    const scene = await setUp(() => false)
    const { cluster, checks, stranger } = scene
    cluster.observer = {
      reported: (peer, event) => {
        if (event.type === 'left') holdCopy(cluster, peer)
        checks.reported(peer, event)
      }
    }
    cluster.peer(stranger).storage.tamper({ type: 'delete', key: rowKey(key) })
    cluster.peer(stranger).leave()
    expect(await cluster.runUntil(() => cluster.departed.has(stranger))).toBe(true)
    expect(scene.problems).toEqual([
      expect.stringContaining(`${stranger} has left with a copy of cart`)
    ])
  })
})
