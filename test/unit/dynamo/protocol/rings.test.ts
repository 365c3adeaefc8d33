/** The two rings that follow from a view. */
import { expect, test } from 'vitest'
import type { PeerId, ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import type { MemberRecord } from '../../../../src/dynamo/core/members/member-record.ts'
import type { MemberStatus } from '../../../../src/dynamo/core/members/member-status.ts'
import { viewOf, type MembershipView } from '../../../../src/dynamo/core/members/membership-view.ts'
import { createRing, type Ring, type RingMember } from '../../../../src/dynamo/core/ring/ring.ts'
import { ownersInBoth, ringsOf } from '../../../../src/dynamo/protocol/membership/rings.ts'
import { partitionsOf } from '../../../setup/dynamo/ring-fixtures.ts'

const ringOf = (members: readonly RingMember[]): Ring =>
  createRing(members, { cluster: 'rings', partitions: 64, replicas: 3 })

function record(name: string, status: MemberStatus, sequence: number): MemberRecord {
  const peerId = name as PeerId
  const said = {
    incarnation: 1,
    weight: 1,
    durable: true,
    zone: undefined,
    addresses: [],
    ending: 0,
    ticket: undefined
  } as const
  return {
    ...said,
    peerId,
    status,
    sequence,
    issuer: peerId,
    replica: '00000000000000aa' as ReplicaId,
    signature: Uint8Array.of(1)
  }
}

function view(statuses: Readonly<Record<string, MemberStatus>>, sequence = 1): MembershipView {
  return viewOf(Object.entries(statuses).map(([name, status]) => record(name, status, sequence)))
}

const names = (ring: Ring): string => ring.members.map(({ peerId }) => peerId).join()
const stable = { ada: 'up', ben: 'up', cyd: 'up', dee: 'up' } as const

test('the rings are the same while nobody joins or leaves', () => {
  const { serving, next } = ringsOf(view({ ...stable, eve: 'left', fay: 'evicted' }), ringOf)
  expect(serving).toBe(next)
  expect(names(next)).toBe('ada,ben,cyd,dee')
})

test('a peer that joins is in the next ring alone, and one that leaves in the serving ring alone', () => {
  const { serving, next } = ringsOf(view({ ...stable, dee: 'leaving', eve: 'joining' }), ringOf)
  expect(names(serving)).toBe('ada,ben,cyd,dee')
  expect(names(next)).toBe('ada,ben,cyd,eve')
})

test('joining peers serve if no other peer does yet', () => {
  const { serving, next } = ringsOf(view({ ada: 'joining' }), ringOf)
  expect(serving).toBe(next)
  expect(names(next)).toBe('ada')
})

test('a ring is computed once for all views with its members, whatever else they say', () => {
  let computed = 0
  const counted = (members: readonly RingMember[]): Ring => {
    computed += 1
    return ringOf(members)
  }
  const before = ringsOf(view(stable), counted)
  const joining = ringsOf(view({ ...stable, eve: 'joining' }, 2), counted, before)
  const after = ringsOf(view({ ...stable, eve: 'up' }, 3), counted, joining)
  expect(computed).toBe(2)
  expect(joining.serving).toBe(before.next)
  expect(after.serving).toBe(joining.next)
  expect(after.next).toBe(joining.next)
})

test('the combined owners list those of the next ring first, then the outgoing owners', () => {
  const rings = ringsOf(view({ ...stable, eve: 'joining' }), ringOf)
  const displaced = partitionsOf(rings.next).filter(partition =>
    rings.next.isOwner('eve' as PeerId, partition)
  )
  expect(displaced.length).toBeGreaterThan(10)
  for (const partition of displaced) {
    const owners = ownersInBoth(rings, partition)
    expect(owners.slice(0, 3)).toEqual(rings.next.owners(partition))
    expect(owners.slice(3)).toEqual(
      rings.serving.owners(partition).filter(owner => !rings.next.isOwner(owner, partition))
    )
    expect(owners.length).toBeGreaterThan(3)
  }
})
