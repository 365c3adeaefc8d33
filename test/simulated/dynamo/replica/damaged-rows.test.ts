/**
 * Corrupt rows on disk are detected on access or by the scrub, and restored from memory or from the
 * other owners.
 */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { contactKey } from '../../../../src/dynamo/protocol/membership/contact-checkpoint.ts'
import { indexOperation } from '../../../../src/dynamo/protocol/partition/index-rows.ts'
import { replicaIdKey } from '../../../../src/dynamo/protocol/membership/membership.ts'
import {
  epochLeaseKey,
  spareKey,
  settledRingKey,
  indexedKey
} from '../../../../src/dynamo/protocol/machine/meta-rows.ts'
import {
  metaKey,
  prefixes,
  rowKey
} from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { memberKey } from '../../../../src/dynamo/protocol/membership/member-writer.ts'
import { hintKey } from '../../../../src/dynamo/protocol/handoff/hint-keys.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { ada, ben, clusterOf, cyd, dee, hintsLeft, holders } from '../../../setup/dynamo/cast.ts'
import { inTurn } from '../../../setup/in-turn.ts'

const EVERYTHING = new Uint8Array()
/**
 * Enough time to scrub the few rows of these clusters, and for anti-entropy to repair the damage
 * found.
 */
const aWhileMs = 120_000

/** Counts the damaged rows that peers report. */
function watch(cluster: Cluster): { readonly told: Map<PeerId, number> } {
  const told = new Map<PeerId, number>()
  cluster.observer = {
    reported: (peer, event) => {
      if (event.type === 'row-damaged') told.set(peer, (told.get(peer) ?? 0) + 1)
    }
  }
  return { told }
}

function flip(cluster: Cluster, peer: PeerId, storageKey: Uint8Array): void {
  expect(cluster.peer(peer).storage.flip(storageKey)).toBe(true)
}

/** Stops a peer, damages the row, starts the peer: nothing of the row is left in memory. */
async function flipUnseen(
  cluster: Cluster,
  peer: PeerId,
  ...storageKeys: readonly Uint8Array[]
): Promise<void> {
  await cluster.stop(peer)
  for (const storageKey of storageKeys) flip(cluster, peer, storageKey)
  cluster.start(peer)
}

/** Stops a peer, takes the row away, starts the peer. */
async function loseUnseen(cluster: Cluster, peer: PeerId, storageKey: Uint8Array): Promise<void> {
  await cluster.stop(peer)
  cluster.peer(peer).storage.tamper({ type: 'delete', key: storageKey })
  cluster.start(peer)
}

function damagedAt(cluster: Cluster, peer: PeerId): number {
  return cluster.peer(peer).storage.damagedKeys(EVERYTHING).length
}

function indexKey(key: string): Uint8Array {
  return indexOperation(encodeUtf8(key), undefined).key
}

const copy = rowKey(encodeUtf8('k'))

function replicaId(cluster: Cluster, peer: PeerId): string | undefined {
  return cluster.peer(peer).ringPeer?.membership.record?.replica
}

describe('a damaged copy', () => {
  test('that nobody reads is found by the scrub, reported, and refilled from the other owners', async () => {
    const cluster = await clusterOf(3)
    const { told } = watch(cluster)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await flipUnseen(cluster, ben, copy)
    expect(cluster.copyValues(ben, 'k')).toEqual([])
    expect(await cluster.runUntil(() => divergences(cluster, ['k']).length === 0, aWhileMs)).toBe(
      true
    )
    expect(cluster.copyValues(ben, 'k')).toEqual(['v'])
    expect(told).toEqual(new Map([[ben, 1]]))
    expect(damagedAt(cluster, ben)).toBe(0)
  })

  test('that is read counts as absent: the caller gets the value of the others, and the copy is refilled', async () => {
    const cluster = await clusterOf(3)
    const { told } = watch(cluster)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await flipUnseen(cluster, ben, copy)
    await cluster.settle()
    expect((await cluster.get(ben, 'k', { quorum: 2 })).values).toEqual(['v'])
    await cluster.run(1000)
    expect(cluster.copyValues(ben, 'k')).toEqual(['v'])
    expect(told).toEqual(new Map([[ben, 1]]))
  })

  test('is recreated under a new epoch: its old dots are never minted twice, and writes through it lose nothing', async () => {
    const cluster = await clusterOf(3)
    const [first = ben] = cluster.owners('k')
    const before = (await cluster.put(first, 'k', 'v1', { quorum: 3 })).dot
    await flipUnseen(cluster, first, copy)
    await cluster.settle()
    const after = await cluster.put(first, 'k', 'v2', { quorum: 1 })
    expect(after.coordinator).toBe(first)
    expect(after.dot?.actor).not.toBe(before?.actor)
    expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(['v1', 'v2'])
  })

  test('that is still known in memory is written again as it was', async () => {
    const cluster = await clusterOf(1)
    const before = (await cluster.put(ada, 'k', 'v1')).dot
    flip(cluster, ada, copy)
    expect(await cluster.runUntil(() => damagedAt(cluster, ada) === 0, aWhileMs)).toBe(true)
    expect(cluster.copyValues(ada, 'k')).toEqual(['v1'])
    await cluster.stop(ada)
    cluster.start(ada)
    expect((await cluster.put(ada, 'k', 'v2')).dot).toEqual({ actor: before?.actor, counter: 2 })
  })

  test('with no other replica is durably removed, and the key accepts writes as a new key', async () => {
    const cluster = await clusterOf(1)
    const before = (await cluster.put(ada, 'k', 'v1')).dot
    await flipUnseen(cluster, ada, copy)
    expect((await cluster.get(ada, 'k')).values).toEqual([])
    await cluster.run(1000)
    expect(damagedAt(cluster, ada)).toBe(0)
    expect(cluster.peer(ada).storage.rows(prefixes.index)).toEqual([])
    expect((await cluster.put(ada, 'k', 'v2')).dot?.actor).not.toBe(before?.actor)
  })

  test('does not keep other copies from moving when a peer joins, and reaches the new owner from an intact one', async () => {
    const cluster = await clusterOf(3)
    const keys = Array.from({ length: 12 }, (_, index) => `key-${index}`)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
    for (const key of keys.slice(0, 6)) flip(cluster, ada, rowKey(encodeUtf8(key)))
    await flipUnseen(cluster, ben, rowKey(encodeUtf8('key-7')))
    cluster.add()
    await cluster.settle()
    expect(await cluster.runUntil(() => divergences(cluster, keys).length === 0, aWhileMs)).toBe(
      true
    )
    for (const key of keys)
      expect((await cluster.get(dee, key, { quorum: 3 })).values).toEqual([key])
  })
})

describe('a copy that is gone without a trace, while its index row stays', () => {
  test('is found by the scrub, reported, and refilled from the other owners', async () => {
    const cluster = await clusterOf(3)
    const { told } = watch(cluster)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await loseUnseen(cluster, ben, copy)
    expect(cluster.copyValues(ben, 'k')).toEqual([])
    expect(await cluster.runUntil(() => divergences(cluster, ['k']).length === 0, aWhileMs)).toBe(
      true
    )
    expect(cluster.copyValues(ben, 'k')).toEqual(['v'])
    expect(told).toEqual(new Map([[ben, 1]]))
  })

  test('is lost if there is no other replica, and its key accepts writes as a new key', async () => {
    const cluster = await clusterOf(1)
    const before = (await cluster.put(ada, 'k', 'v1')).dot
    await loseUnseen(cluster, ada, copy)
    expect(
      await cluster.runUntil(
        () => cluster.peer(ada).storage.rows(prefixes.index).length === 0,
        aWhileMs
      )
    ).toBe(true)
    expect((await cluster.put(ada, 'k', 'v2')).dot?.actor).not.toBe(before?.actor)
  })

  test('an existing copy is never reported as lost while keys are added and removed', async () => {
    const cluster = await clusterOf(3)
    const { told } = watch(cluster)
    for (let round = 0; round < 40; round++) {
      const written = await cluster.put(ada, `key-${round % 7}`, 'v')
      if (round % 3 === 0) await cluster.delete(ada, `key-${round % 7}`, written.context)
      await cluster.run(3000)
    }
    expect(told.size).toBe(0)
  })
})

describe('a damaged index row', () => {
  test('is rebuilt from its copy at the next start', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await flipUnseen(cluster, ben, indexKey('k'))
    await cluster.run(1000)
    expect(damagedAt(cluster, ben)).toBe(0)
    expect(cluster.peer(ben).storage.rows(prefixes.index)).toHaveLength(1)
    expect(cluster.peer(ben).ringPeer?.member?.index.keys).toBe(1)
  })

  test('and a damaged copy of the same key count as absent together, and are refilled', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await flipUnseen(cluster, ben, indexKey('k'), copy)
    expect(await cluster.runUntil(() => divergences(cluster, ['k']).length === 0, aWhileMs)).toBe(
      true
    )
    expect(cluster.peer(ben).storage.rows(prefixes.index)).toHaveLength(1)
  })
})

test('a damaged tombstone row is rebuilt from the copy, and the tombstone is still reaped on time', async () => {
  const cluster = await clusterOf(3, { tombstoneGraceMs: 600_000 })
  const written = await cluster.put(ada, 'k', 'v', { quorum: 3 })
  await cluster.delete(ada, 'k', written.context, { quorum: 3 })
  const first = cluster.owners('k')[0] ?? ada
  await flipUnseen(
    cluster,
    first,
    ...cluster
      .peer(first)
      .storage.rows(prefixes.tombstone)
      .map(row => row.key)
  )
  expect(await cluster.runUntil(() => damagedAt(cluster, first) === 0, aWhileMs)).toBe(true)
  expect(cluster.peer(first).storage.rows(prefixes.tombstone)).toHaveLength(1)
  expect(await cluster.runUntil(() => holders(cluster, 'k').length === 0, 1_200_000)).toBe(true)
})

describe('a damaged hint', () => {
  /** A write that dee holds for ben, who is away; dee is not an owner. */
  async function hinted(): Promise<{ readonly cluster: Cluster; readonly key: string }> {
    const cluster = await clusterOf(4)
    const key = cluster.keyWhere(owners => !owners.includes(dee) && owners.includes(ben))
    await cluster.stop(ben)
    await cluster.run(20_000)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    await cluster.run(1000)
    expect(cluster.copyValues(dee, key)).toEqual(['v'])
    return { cluster, key }
  }

  async function expectHome(cluster: Cluster, key: string): Promise<void> {
    cluster.start(ben)
    expect(await cluster.runUntil(() => divergences(cluster, [key]).length === 0, aWhileMs)).toBe(
      true
    )
    expect(holders(cluster, key)).toEqual(
      cluster.peers.filter(peer => cluster.owners(key).includes(peer))
    )
    expect(hintsLeft(cluster)).toBe(0)
  }

  test('is written again while its peer runs', async () => {
    const { cluster, key } = await hinted()
    flip(cluster, dee, hintKey(ben, encodeUtf8(key)))
    expect(await cluster.runUntil(() => damagedAt(cluster, dee) === 0, aWhileMs)).toBe(true)
    expect(cluster.hintCount(dee)).toBe(1)
    await cluster.restart(dee)
    await expectHome(cluster, key)
  })

  test('that is found at a start is replaced by a hint for each owner: the copy is not left behind', async () => {
    const { cluster, key } = await hinted()
    await flipUnseen(cluster, dee, hintKey(ben, encodeUtf8(key)))
    await expectHome(cluster, key)
  })

  test('whose copy is damaged, too, is forgotten, and the owner gets the write from another one', async () => {
    const { cluster, key } = await hinted()
    await flipUnseen(cluster, dee, hintKey(ben, encodeUtf8(key)), rowKey(encodeUtf8(key)))
    await expectHome(cluster, key)
  })

  test('whose row key is corrupt leaves no copy behind either', async () => {
    const { cluster, key } = await hinted()
    await cluster.stop(dee)
    const { storage } = cluster.peer(dee)
    storage.tamper({ type: 'delete', key: hintKey(ben, encodeUtf8(key)) })
    storage.tamper({
      type: 'put',
      key: hintKey(ben, encodeUtf8('rotten')),
      value: Uint8Array.of(1)
    })
    flip(cluster, dee, hintKey(ben, encodeUtf8('rotten')))
    cluster.start(dee)
    await expectHome(cluster, key)
  })

  test('of a write that only its holder has survives the restart', async () => {
    const cluster = await clusterOf(4)
    const key = cluster.keyWhere(owners => !owners.includes(dee))
    cluster.partition([dee], [ada, ben, cyd])
    await cluster.run(20_000)
    expect((await cluster.put(dee, key, 'alone', { quorum: 1 })).status).toBe('ok')
    const { storage } = cluster.peer(dee)
    await flipUnseen(cluster, dee, ...storage.rows(prefixes.hint).map(row => row.key))
    cluster.heal()
    expect(await cluster.runUntil(() => divergences(cluster, [key]).length === 0, aWhileMs)).toBe(
      true
    )
    expect((await cluster.get(ada, key)).values).toEqual(['alone'])
  })
})

describe('a damaged metadata row', () => {
  test('the epoch lease: a recreated copy never reuses an epoch', async () => {
    const cluster = await clusterOf(3)
    for (const key of ['a', 'b', 'c']) await cluster.put(ben, key, 'before', { quorum: 3 })
    await flipUnseen(cluster, ben, epochLeaseKey)
    await cluster.settle()
    const old = await inTurn(
      ['a', 'b', 'c'],
      async key => (await cluster.put(ben, key, 'after', { quorum: 3 })).dot?.actor
    )
    const born = await inTurn(
      ['d', 'e', 'f'],
      async key => (await cluster.put(ben, key, 'new', { quorum: 3 })).dot?.actor
    )
    expect(new Set([...old, ...born]).size).toBe(6)
  })

  test.each([
    ['the replica id', replicaIdKey],
    ['the epoch lease', epochLeaseKey],
    ['the settled ring', settledRingKey]
  ])(
    '%s: the peer goes on under a new replica id, and loses nothing',
    async (_what, storageKey) => {
      const cluster = await clusterOf(3)
      const [first = ben] = cluster.owners('k')
      const before = await cluster.put(first, 'k', 'v1', { quorum: 3 })
      const replica = replicaId(cluster, first)
      await flipUnseen(cluster, first, storageKey)
      expect(replicaId(cluster, first)).not.toBe(replica)
      await cluster.settle()
      const after = await cluster.put(first, 'k', 'v2', { quorum: 3, context: before.context })
      expect(after.dot?.actor).not.toBe(before.dot?.actor)
      expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(['v2'])
      expect(damagedAt(cluster, first)).toBe(0)
    }
  )

  test.each([
    ['the replica id', replicaIdKey],
    ['the epoch lease', epochLeaseKey],
    ['the settled ring', settledRingKey],
    ['the mark of a complete index', indexedKey],
    ['the note of contacts', contactKey],
    ['its own member record', memberKey(ben)],
    ["another's member record", memberKey(ada)]
  ])(
    '%s is written again while the peer runs, which keeps its replica id',
    async (_what, storageKey) => {
      const cluster = await clusterOf(3)
      await cluster.put(ben, 'k', 'v', { quorum: 3 })
      const replica = replicaId(cluster, ben)
      flip(cluster, ben, storageKey)
      expect(await cluster.runUntil(() => damagedAt(cluster, ben) === 0, aWhileMs)).toBe(true)
      await cluster.restart(ben)
      expect(replicaId(cluster, ben)).toBe(replica)
      expect(await cluster.settle()).toBe(true)
    }
  )

  test('its own member record and all others: it joins again and has its place back', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ben, 'k', 'v', { quorum: 3 })
    const ring = cluster.peer(ben).ringPeer?.ring().digest
    await flipUnseen(cluster, ben, ...cluster.peers.map(memberKey))
    expect(await cluster.settle()).toBe(true)
    expect(cluster.peer(ben).ringPeer?.ring().digest).toBe(ring)
    expect(cluster.peer(ben).ringPeer?.view.all()).toHaveLength(3)
    expect(damagedAt(cluster, ben)).toBe(0)
  })

  test('all identity rows, on a disk that is unplugged and comes back: the peer keeps its identity and continues', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const before = replicaId(cluster, ben)
    const { storage } = cluster.peer(ben)
    for (const name of ['seed', 'cluster'])
      for (const key of [metaKey(name), spareKey(name)]) flip(cluster, ben, key)
    storage.unplug(true)
    await cluster.put(ben, 'k', 'late')
    storage.plugIn()
    expect(
      await cluster.runUntil(() => cluster.isSettled() && damagedAt(cluster, ben) === 0, aWhileMs)
    ).toBe(true)
    expect(divergences(cluster, ['k'])).toEqual([])
    expect(replicaId(cluster, ben)).toBe(before)
  })

  test('the mark of a complete index: the index is rebuilt from the copies', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ben, 'k', 'v', { quorum: 3 })
    await flipUnseen(cluster, ben, indexedKey, indexKey('k'))
    await cluster.run(1000)
    expect(cluster.peer(ben).storage.rows(prefixes.index)).toHaveLength(1)
    expect(damagedAt(cluster, ben)).toBe(0)
  })
})

test('a disk with half its rows corrupt is repaired and refilled', async () => {
  const cluster = await clusterOf(3)
  const keys = Array.from({ length: 100 }, (_, index) => `key-${index}`)
  for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
  await cluster.stop(ben)
  const { storage } = cluster.peer(ben)
  for (const [index, { key }] of storage.rows(EVERYTHING).entries())
    if (index % 2 === 0) storage.flip(key)
  cluster.start(ben)
  for (
    let look = 0;
    look < 200 && damagedAt(cluster, ben) + divergences(cluster, keys).length > 0;
    look++
  )
    await cluster.run(1000)
  expect([damagedAt(cluster, ben), divergences(cluster, keys)]).toEqual([0, []])
  expect(storage.rows(prefixes.index)).toHaveLength(keys.length)
})
