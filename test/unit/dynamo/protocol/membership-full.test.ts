/**
 * Membership at its bound: a full view takes no newcomer, and no peer fails or is penalized because
 * of one.
 */
import { describe, expect, test } from 'vitest'
import type { ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import { goneMembersMax, membersMax } from '../../../../src/dynamo/core/limits.ts'
import {
  encodeMember,
  signMember,
  type MemberRecord
} from '../../../../src/dynamo/core/members/member-record.ts'
import { viewOf, type MembershipView } from '../../../../src/dynamo/core/members/membership-view.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { Io } from '../../../../src/dynamo/protocol/machine/io.ts'
import { memberKey } from '../../../../src/dynamo/protocol/membership/member-writer.ts'
import {
  peerName,
  simulatedSigner,
  simulatedVerifier
} from '../../../../src/simulation/cluster/simulated-identity.ts'
import { loneMembership, now } from '../../../setup/dynamo/peer-of.ts'

const io = new Io(1)
const own = {
  incarnation: 1,
  status: 'up',
  weight: 1,
  durable: true,
  zone: undefined,
  replica: 'a'.repeat(16) as ReplicaId
} as const
const recordOf = (index: number, sequence = 0): MemberRecord => {
  const signer = simulatedSigner(peerName(index))
  return signMember(
    { ...own, sequence, peerId: signer.peerId, addresses: [], ending: 0 },
    'full',
    signer
  )
}

/** Members that left in index order, each with a self-signed record. */
const leftOf = (index: number): MemberRecord => {
  const signer = simulatedSigner(peerName(index))
  const said = {
    ...own,
    sequence: 5,
    status: 'left',
    durable: false,
    peerId: signer.peerId,
    addresses: [],
    ending: index
  } as const
  return signMember(said, 'full', signer)
}

function membershipOf(view: MembershipView) {
  io.begin(now)
  return loneMembership(io, {
    configuration: { cluster: 'full', partitions: 16, replicas: 3 },
    signer: simulatedSigner(peerName(0)),
    verifier: simulatedVerifier,
    random: prng(1),
    own: { ...own, sequence: 0 },
    view,
    evictAfterMs: 600_000
  })
}

describe('a view at its limit of departed members', () => {
  const view = viewOf([
    recordOf(0),
    ...Array.from({ length: goneMembersMax }, (_, index) => leftOf(index + 1))
  ])
  const stranger = peerName(goneMembersMax + 2)

  test('deletes the oldest from disk too, in the batch that stores the next', () => {
    const member = membershipOf(view)
    const effects = io.begin(now)
    member.gossip.receive(peerName(1), encodeMember(leftOf(goneMembersMax + 1)))
    const writes = effects.filter(effect => effect.kind === 'write')
    expect(writes).toHaveLength(1)
    expect(writes[0]?.batch.map(({ type, key }) => ({ type, key }))).toEqual([
      { type: 'put', key: memberKey(peerName(goneMembersMax + 1)) },
      { type: 'delete', key: memberKey(peerName(1)) }
    ])
  })

  test('makes an unknown peer rejoin if it claims an earlier run: it may have been evicted and forgotten', () => {
    const member = membershipOf(view)
    const effects = io.begin(now)
    member.connected(stranger, recordOf(goneMembersMax + 2, 0x10_0000))
    expect(member.view.get(stranger)?.status).toBe('evicted')
    expect(effects.filter(({ kind }) => kind === 'write')).toHaveLength(2)
  })

  test('admits an unknown peer on its first run', () => {
    const member = membershipOf(view)
    member.connected(stranger, recordOf(goneMembersMax + 2, 3))
    expect(member.view.get(stranger)?.status).toBe('up')
  })

  test('numbers a new departure after all those that it knows', () => {
    const member = membershipOf(view)
    member.setStatus('left')
    expect(member.record?.ending).toBe(goneMembersMax + 1)
  })
})

describe('a full view', () => {
  const view = viewOf(Array.from({ length: membersMax }, (_, index) => recordOf(index)))
  const newcomer = recordOf(membersMax)
  const news = recordOf(1, 5)
  const membership = () => membershipOf(view)

  test('ignores gossip about a newcomer without blaming the sender', () => {
    expect(membership().gossip.receive(peerName(1), encodeMember(newcomer))).toBe('ignore')
  })

  test('survives the hello of a newcomer', () => {
    const member = membership()
    const effects = io.begin(now)
    member.connected(newcomer.peerId, newcomer)
    expect(member.view.get(newcomer.peerId)).toBeUndefined()
    expect(effects).toContainEqual({
      kind: 'report',
      event: { type: 'counted', name: 'refused.ERR_MEMBERS_FULL' }
    })
  })

  test('keeps the other records in a message that includes a newcomer', () => {
    const member = membership()
    const effects = io.begin(now)
    member.receive(peerName(2), { type: 'view-records', records: [news, newcomer], wanted: [] })
    io.wake()
    expect(member.view.get(news.peerId)).toBe(news)
    expect(effects.filter(({ kind }) => kind === 'write')).toHaveLength(1)
  })
})
