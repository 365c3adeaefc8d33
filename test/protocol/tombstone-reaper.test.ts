/** Reaping at one owner: what it remembers of a tombstone that it dropped, and how it counts one without a time. */
import { describe, expect, test } from 'vitest'
import { equalBytes } from '../../src/core/bytes.ts'
import { encodeUtf8 } from '../../src/core/codec.ts'
import type { PeerId } from '../../src/core/identifiers.ts'
import { replicaWorkMax } from '../../src/core/limits.ts'
import { recordHash } from '../../src/core/versions/record.ts'
import { createRing } from '../../src/core/ring/ring.ts'
import { AdmissionControl } from '../../src/protocol/machine/admission-control.ts'
import { ClusterTime } from '../../src/protocol/membership/cluster-time.ts'
import type { Effect } from '../../src/protocol/machine/effect.ts'
import { HintedHandoff } from '../../src/protocol/handoff/hinted-handoff.ts'
import { KeyIndex } from '../../src/protocol/partition/key-index.ts'
import { Replica } from '../../src/protocol/replica/replica.ts'
import type { RowOperation } from '../../src/protocol/replica/row-operation.ts'
import { partitionOfKey } from '../../src/protocol/partition/routing.ts'
import { encodeNumber, encodeRow } from '../../src/protocol/machine/storage-layout.ts'
import { ReapedKeys } from '../../src/protocol/replica/reaped-keys.ts'
import { tombstoneKey } from '../../src/protocol/replica/tombstone-index.ts'
import { TombstoneReaper } from '../../src/protocol/anti-entropy/tombstone-reaper.ts'
import { ReplyTimes } from '../../src/protocol/membership/reply-times.ts'
import { Tokens } from '../../src/protocol/machine/tokens.ts'
import { peers } from '../core/ring-fixtures.ts'
import { nothingStored, rowOf } from './index-harness.ts'
import { routingOf } from './routing-of.ts'

const now = { ms: 1000, wallMs: 1_800_000_000_000 }
const ring = createRing(peers(3), { cluster: 'reaping', partitions: 8, replicas: 3 })
const key = encodeUtf8('k')
const [teller, self] = ring.owners(partitionOfKey(ring, key)) as [PeerId, PeerId]
const routing = routingOf(self, ring)
const row = rowOf(1)

/** An owner that reaps, its replica and what it remembers. */
function owner(): { readonly reaper: TombstoneReaper; readonly replica: Replica; readonly reaped: ReapedKeys } {
  const tokens = new Tokens(1)
  const reaped = new ReapedKeys()
  const replica = new Replica(new KeyIndex(8, nothingStored), { written: () => undefined, changed: () => undefined })
  const hints = new HintedHandoff({
    routing,
    tokens,
    replica,
    admission: new AdmissionControl(),
    isMoving: () => false,
    detector: { times: new ReplyTimes() }
  })
  const time = new ClusterTime(undefined, 1000)
  time.follow(1_000_000)
  return { reaper: new TombstoneReaper({ routing, tokens, replica, hints, reaped, time, mayReap: () => true }), replica, reaped }
}

function effectOf<Kind extends Effect['kind']>(effects: readonly Effect[], kind: Kind): Extract<Effect, { kind: Kind }> {
  return effects.find(effect => effect.kind === kind) as Extract<Effect, { kind: Kind }>
}

describe('an owner that has reaped a tombstone', () => {
  test('remembers it, even if a duplicate reap order is refused because the queue is full', () => {
    const { reaper, replica, reaped } = owner()
    const told = (): Effect[] => {
      const effects: Effect[] = []
      const entries = [{ key, hash: recordHash(row.record) }]
      reaper.receive(now, teller, { type: 'reap', id: 1, ring: ring.digest, entries, isOrder: true }, effects)
      return effects
    }

    const dropped: Effect[] = []
    effectOf(told(), 'read').done(now, [encodeRow(row)], dropped)
    effectOf(dropped, 'write').done?.(now, [])
    expect(reaped.holds(now, key, recordHash(row.record))).toBe(true)

    for (let other = 0; other < replicaWorkMax; other++) {
      const idle: RowOperation = { from: teller, apply: () => 'wait', fail: () => undefined }
      replica.change(now, encodeUtf8(`other ${other}`), idle, [])
    }
    expect(told()).toContainEqual(
      expect.objectContaining({ message: expect.objectContaining({ type: 'reaped', entries: [], isOrder: true }) })
    )
    expect(reaped.holds(now, key, recordHash(row.record))).toBe(true)
  })
})

describe('a delete without a time', () => {
  const found = { key: tombstoneKey(0, key), value: encodeNumber(0) }
  const { siblings, context } = row.record
  const deleted = { ...row, record: { context, siblings: siblings.map(sibling => ({ ...sibling, clusterMs: 0 })) } }
  const written = { ...row, record: { context, siblings: siblings.map(sibling => ({ ...sibling, value: encodeUtf8('v') })) } }

  test.each([
    ['is counted from the first look on', deleted, 'put'],
    ['that a write has superseded since it was found leaves no row behind', written, 'delete']
  ])('%s', (_what, current, type) => {
    const { reaper } = owner()
    const [looked, settled]: [Effect[], Effect[]] = [[], []]
    reaper.start(now)
    reaper.wake({ ...now, ms: reaper.deadline() }, looked)
    effectOf(looked, 'scan').done(now, [found], looked)
    expect(looked.filter(({ kind }) => kind === 'write')).toEqual([])
    effectOf(looked, 'read').done(now, [encodeRow(current)], settled)
    const batches = settled.flatMap(effect => (effect.kind === 'write' ? effect.batch : []))
    expect(batches.filter(operation => equalBytes(operation.key, found.key))).toEqual([expect.objectContaining({ type })])
  })
})
