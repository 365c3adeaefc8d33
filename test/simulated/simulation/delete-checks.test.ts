/** Each delete check is shown a delete that does not last, which it must detect. */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId, RequestId } from '../../../src/dynamo/core/identifiers.ts'
import { withDots } from '../../../src/dynamo/core/versions/causal-context.ts'
import type { StoredRecord, WholeRecord } from '../../../src/dynamo/core/versions/record.ts'
import { recordHash } from '../../../src/dynamo/core/versions/record-hash.ts'
import { rowKey } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../src/dynamo/protocol/replica/value-row-writes.ts'
import { tombstoneKey } from '../../../src/dynamo/protocol/replica/tombstone-index.ts'
import { CausalHistory } from '../../../src/simulation/checks/causal-history.ts'
import { type Cluster, simulateCluster } from '../../../src/simulation/cluster/cluster.ts'
import { DeleteChecks } from '../../../src/simulation/checks/delete-checks.ts'
import { SafetyChecks } from '../../../src/simulation/checks/safety-checks.ts'

const key = 'cart'
const graceMs = 60_000

interface Scene {
  readonly cluster: Cluster
  readonly checks: DeleteChecks
  readonly problems: string[]
  readonly forgotten: StoredRecord[]
  readonly ada: PeerId
  readonly cyd: PeerId
  /** Of a key that all three peers own: its value, and the tombstone that deleted it. */
  readonly value: WholeRecord
  readonly tombstone: WholeRecord
}

async function setUp(ageMs = graceMs): Promise<Scene> {
  const cluster = await simulateCluster({ peers: 3 })
  const problems: string[] = []
  const forgotten: StoredRecord[] = []
  const safety = new SafetyChecks(new CausalHistory())
  const checks = new DeleteChecks({
    cluster,
    graceMs,
    everHeld: (peer, bytes) => safety.everHeld(peer, bytes),
    forgotten: record => forgotten.push(record),
    found: problem => problems.push(problem)
  })
  cluster.observer = {
    becameDurable: (peer, batch) => {
      safety.becameDurable(peer, batch)
      checks.becameDurable(peer, batch)
    }
  }
  const [ada = cluster.add(), , cyd = cluster.add()] = cluster.peers
  const { context } = await cluster.put(ada, key, 'milk', { quorum: 3 })
  const value = copyOf(cluster, cyd)
  await cluster.delete(ada, key, context, { quorum: 3 })
  await cluster.run(ageMs)
  return { cluster, checks, problems, forgotten, ada, cyd, value, tombstone: copyOf(cluster, cyd) }
}

function copyOf(cluster: Cluster, peer: PeerId): WholeRecord {
  const copy = cluster.copy(peer, key)
  if (copy === undefined) throw new Error(`${peer} holds no copy`)
  return copy
}

/** Replaces a peer's copy without the peer knowing. */
function replaceCopy({ cluster }: Scene, peer: PeerId, record: WholeRecord | undefined): void {
  const row = rowKey(encodeUtf8(key))
  cluster
    .peer(peer)
    .storage.tamper(
      record === undefined
        ? { type: 'delete', key: row }
        : { type: 'put', key: row, value: encodeRow({ epoch: 1, minted: 1, record }) }
    )
}

function order({ checks, ada, cyd, tombstone }: Scene): void {
  const entries = [{ key: encodeUtf8(key), hash: recordHash(tombstone) }]
  checks.sent(ada, cyd, { type: 'reap', id: 1, ring: '', entries, isOrder: true })
}

function reap(scene: Scene): void {
  const { checks, ada, tombstone } = scene
  order(scene)
  checks.reported(ada, { type: 'tombstone-reaped', key: encodeUtf8(key), record: tombstone })
}

function requestsOf({ siblings }: StoredRecord): readonly RequestId[] {
  return siblings.map(({ request }) => request)
}

describe('the checks of deletes', () => {
  test('accept a tombstone that is reaped while all owners hold it, or have forgotten it', async () => {
    const scene = await setUp()
    reap(scene)
    replaceCopy(scene, scene.ada, undefined)
    reap(scene)
    expect(scene.problems).toEqual([])
    expect(scene.checks.counts.reaped).toBe(2)
  })

  test('find a tombstone that is reaped before the grace period is over', async () => {
    const scene = await setUp(graceMs / 2)
    reap(scene)
    expect(scene.problems).toEqual([expect.stringContaining('forgot a delete of cart after')])
  })

  test('accept early reaping if the writers had never met the other peers, whose cluster time was that far ahead', async () => {
    const found = async (aheadMs: number, haveMet: boolean): Promise<readonly string[]> => {
      const { cluster, checks, ada, cyd, problems, tombstone } = await setUp()
      const older = haveMet ? cyd : cluster.add()
      if (!haveMet) cluster.partition([older], [ada])
      await cluster.run(100)
      cluster
        .peer(older)
        .ringPeer?.time.follow((cluster.peer(ada).ringPeer?.time.latestMs ?? 0) + aheadMs)
      const siblings = tombstone.siblings.map(sibling => ({
        ...sibling,
        dot: { ...sibling.dot, counter: 99 }
      }))
      const record = {
        context: withDots(
          tombstone.context,
          siblings.map(({ dot }) => dot)
        ),
        siblings
      }
      problems.length = 0
      checks.becameDurable(ada, [
        {
          type: 'put',
          key: rowKey(encodeUtf8(key)),
          value: encodeRow({ epoch: 2, minted: 1, record })
        }
      ])
      checks.reported(ada, { type: 'tombstone-reaped', key: encodeUtf8(key), record })
      return problems.filter(problem => problem.includes('forgot a delete'))
    }
    expect(await found(graceMs, false)).toEqual([])
    expect(await found(graceMs / 2, false)).toHaveLength(1)
    expect(await found(graceMs, true)).toHaveLength(1)
  })

  test('find a tombstone that is reaped while an owner holds the deleted value', async () => {
    const scene = await setUp()
    replaceCopy(scene, scene.cyd, scene.value)
    reap(scene)
    expect(scene.problems).toEqual([expect.stringContaining('its owner cyd holds')])
  })

  test('find a reaped tombstone that differs from the one that the owners agreed on', async () => {
    const scene = await setUp()
    order(scene)
    scene.checks.reported(scene.ada, {
      type: 'tombstone-reaped',
      key: encodeUtf8(key),
      record: scene.value
    })
    expect(scene.problems).toEqual([expect.stringContaining('which nobody ordered')])
  })

  test('find a tombstone that is reaped though an owner never had it', async () => {
    const scene = await setUp()
    const dee = scene.cluster.add()
    await scene.cluster.settle()
    const known = scene.cluster.keyWhere(
      owners => owners.includes(scene.ada) && owners.includes(dee)
    )
    scene.checks.reported(scene.ada, {
      type: 'tombstone-reaped',
      key: encodeUtf8(known),
      record: scene.tombstone
    })
    expect(scene.problems).toContainEqual(expect.stringContaining('its owner dee holds nothing'))
  })

  test('find a peer that takes back what it has just reaped', async () => {
    const scene = await setUp()
    const { checks, ada, problems, tombstone, value } = scene
    reap(scene)
    for (const record of [tombstone, value])
      checks.becameDurable(ada, [
        {
          type: 'put',
          key: rowKey(encodeUtf8(key)),
          value: encodeRow({ epoch: 2, minted: 1, record })
        }
      ])
    expect(problems).toEqual([
      expect.stringContaining('takes back'),
      expect.stringContaining('takes back')
    ])
  })

  test('accept that a peer stores a record that it reaped before a restart, or a newer write', async () => {
    const scene = await setUp()
    const { cluster, checks, ada, problems } = scene
    reap(scene)
    await cluster.put(ada, key, 'bread')
    expect(problems).toEqual([])
    reap(scene)
    await cluster.restart(ada)
    checks.becameDurable(ada, [
      {
        type: 'put',
        key: rowKey(encodeUtf8(key)),
        value: encodeRow({ epoch: 2, minted: 1, record: scene.tombstone })
      }
    ])
    expect(problems).toEqual([])
  })

  test('treat an old tombstone as reaped even if its peer goes down before reporting it', async () => {
    const scene = await setUp(0)
    const { cluster, checks, ada, forgotten, tombstone } = scene
    const [sibling] = tombstone.siblings
    const mark = tombstoneKey(sibling?.clusterMs ?? 0, encodeUtf8(key))
    replaceCopy(scene, ada, undefined)
    checks.becameDurable(ada, [{ type: 'delete', key: mark }])
    expect(forgotten).toEqual([])
    await cluster.run(graceMs)
    // The others may have given it back meanwhile.
    replaceCopy(scene, ada, undefined)
    checks.becameDurable(ada, [{ type: 'delete', key: mark }])
    expect(forgotten.flatMap(requestsOf)).toEqual([sibling?.request])
  })

  test('find tombstones that are left', async () => {
    const scene = await setUp()
    expect(scene.checks.remainingTombstones()).toHaveLength(3)
    expect(scene.checks.remainingTombstones()[0]).toContain('ada still holds 1 tombstones')
  })
})
