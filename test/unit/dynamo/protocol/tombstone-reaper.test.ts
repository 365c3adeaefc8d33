/**
 * Reaping at one owner: what it remembers of a tombstone that it dropped, and how it counts one
 * without a time.
 */
import { describe, expect, test } from 'vitest'
import { equalBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { replicaWorkMax } from '../../../../src/dynamo/core/limits.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { spawn } from '../../../../src/dynamo/protocol/machine/task.ts'
import type { Effect } from '../../../../src/dynamo/protocol/machine/effect.ts'
import type { RowOperation } from '../../../../src/dynamo/protocol/replica/row-operation.ts'
import { partitionOfKey } from '../../../../src/dynamo/protocol/partition/routing.ts'
import { encodeNumber } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../../src/dynamo/protocol/replica/value-row-writes.ts'
import { tombstoneKey } from '../../../../src/dynamo/protocol/replica/tombstone-index.ts'
import { TombstoneReaper } from '../../../../src/dynamo/protocol/anti-entropy/tombstone-reaper.ts'
import type { MemberPeer } from '../../../../src/dynamo/protocol/roles/member-peer.ts'
import { rowOf } from './index-harness.ts'
import { now, peerNames, peerOf } from '../../../setup/dynamo/peer-of.ts'

const configuration = { cluster: 'reaping', partitions: 8, replicas: 3 }
const members = peerNames(3)
const ring = peerOf(members[0] as PeerId, members, configuration).ring()
const key = encodeUtf8('k')
const [teller, self] = ring.owners(partitionOfKey(ring, key)) as [PeerId, PeerId]

const row = rowOf(1)

/** An owner that reaps, its replica and what it remembers. */
function owner(): Pick<MemberPeer, 'io' | 'replica' | 'reaped'> & {
  readonly reaper: TombstoneReaper
} {
  const peer = peerOf(self, members, configuration)
  const { io, replica, reaped, time } = peer
  time.follow(2 * time.graceMs)
  return { reaper: new TombstoneReaper(peer), io, replica, reaped }
}

function effectOf<Kind extends Effect['kind']>(
  effects: readonly Effect[],
  kind: Kind
): Extract<Effect, { kind: Kind }> {
  return effects.find(effect => effect.kind === kind) as Extract<Effect, { kind: Kind }>
}

describe('an owner that has reaped a tombstone', () => {
  test('remembers it, even if a duplicate reap order is refused because the queue is full', () => {
    const { reaper, io, replica, reaped } = owner()
    const told = (): Effect[] => {
      const effects = io.begin(now)
      const entries = [{ key, hash: recordHash(row.record) }]
      spawn(
        reaper.answer(teller, { type: 'reap', id: 1, ring: ring.digest, entries, isOrder: true })
      )
      return effects
    }

    const dropped = told()
    effectOf(dropped, 'read').done([encodeRow(row)])
    // The grave is looked for and written. The write that drops the record stays under way.
    dropped.findLast(effect => effect.kind === 'read')?.done([undefined])
    for (const effect of dropped.filter(({ kind }) => kind === 'write'))
      if (effect.kind === 'write') effect.done?.()
    expect(reaped.holds(key, recordHash(row.record))).toBe(true)

    for (let other = 0; other < replicaWorkMax; other++) {
      const idle: RowOperation = { from: teller, apply: () => 'wait', fail: () => undefined }
      replica.change(encodeUtf8(`other ${other}`), idle)
    }
    const again = told()
    effectOf(again, 'read').done([encodeRow(row)])
    expect(again).toContainEqual(
      expect.objectContaining({
        message: expect.objectContaining({ type: 'reaped', entries: [], isOrder: true })
      })
    )
    expect(reaped.holds(key, recordHash(row.record))).toBe(true)
  })
})

describe('a delete without a time', () => {
  const found = { key: tombstoneKey(0, key), value: encodeNumber(0) }
  const { siblings, context } = row.record
  const deleted = {
    ...row,
    record: { context, siblings: siblings.map(sibling => ({ ...sibling, clusterMs: 0 })) }
  }
  const written = {
    ...row,
    record: { context, siblings: siblings.map(sibling => ({ ...sibling, value: encodeUtf8('v') })) }
  }

  test.each([
    ['is counted from the first look on', deleted, 'put'],
    ['that a write has superseded since it was found leaves no row behind', written, 'delete']
  ])('%s', (_what, current, type) => {
    const { reaper, io } = owner()
    spawn(reaper.run())
    const looked = io.begin({ ...now, ms: io.deadline() })
    io.wake()
    effectOf(looked, 'scan').done([found])
    expect(looked.filter(({ kind }) => kind === 'write')).toEqual([])
    effectOf(looked, 'read').done([encodeRow(current)])
    const batches = looked.flatMap(effect => (effect.kind === 'write' ? effect.batch : []))
    expect(batches.filter(operation => equalBytes(operation.key, found.key))).toEqual([
      expect.objectContaining({ type })
    ])
  })
})
