/**
 * In a cluster with a secret, a member record without a valid ticket is ignored, no matter which
 * peer forwards it.
 */
import { describe, expect, test } from 'vitest'
import type { ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import { gossipPerSecondMax } from '../../../../src/dynamo/core/limits.ts'
import {
  encodeMember,
  signMember,
  type MemberRecord
} from '../../../../src/dynamo/core/members/member-record.ts'
import { emptyView } from '../../../../src/dynamo/core/members/membership-view.ts'
import { issueTicket } from '../../../../src/dynamo/core/members/ticket.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { Io } from '../../../../src/dynamo/protocol/machine/io.ts'
import {
  peerName,
  simulatedSigner,
  simulatedVerifier
} from '../../../../src/simulation/cluster/simulated-identity.ts'
import { loneMembership, now } from '../../../setup/dynamo/peer-of.ts'

const io = new Io(1)
const clusterKey = simulatedSigner(peerName(90))
const otherKey = simulatedSigner(peerName(91))
const own = {
  incarnation: 1,
  sequence: 0,
  status: 'up',
  weight: 1,
  durable: true,
  zone: undefined,
  replica: 'a'.repeat(16) as ReplicaId
} as const

function recordOf(index: number, issuer: typeof clusterKey | undefined): MemberRecord {
  const signer = simulatedSigner(peerName(index))
  const ticket =
    issuer === undefined ? {} : { ticket: issueTicket('shop', signer.peerId, [issuer]) }
  return signMember({ ...own, peerId: signer.peerId, addresses: [], ending: 0 }, 'shop', {
    ...signer,
    ...ticket
  })
}

function membership() {
  io.begin(now)
  return loneMembership(io, {
    configuration: { cluster: 'shop', partitions: 16, replicas: 3, keys: [clusterKey.peerId] },
    signer: simulatedSigner(peerName(0)),
    verifier: simulatedVerifier,
    random: prng(1),
    own,
    view: emptyView,
    evictAfterMs: 600_000
  })
}

const invited = recordOf(1, clusterKey)
const invented = [recordOf(2, undefined), recordOf(3, otherKey)]

describe('a member record without a ticket of the cluster', () => {
  test('in gossip is not stored, forwarded or blamed on the sender', () => {
    const member = membership()
    for (const record of invented)
      expect(member.gossip.receive(peerName(1), encodeMember(record))).toBe('ignore')
    expect(member.gossip.receive(peerName(1), encodeMember(invited))).toBe('accept')
    expect(member.view.all().map(({ peerId }) => peerId)).toEqual([invited.peerId])
  })

  test('is skipped among the records that a member sends, and the others are accepted', () => {
    const member = membership()
    const effects = io.begin(now)
    member.receive(invited.peerId, {
      type: 'view-records',
      records: [...invented, invited],
      wanted: []
    })
    io.wake()
    expect(member.view.all().map(({ peerId }) => peerId)).toEqual([invited.peerId])
    expect(
      effects.filter(effect => effect.kind === 'report' && effect.event.type === 'counted')
    ).toHaveLength(invented.length)
  })
})

test.each([
  { kind: 'forged', record: { ...invited, weight: 2 }, verdict: 'reject', members: 0 },
  { kind: 'true', record: invited, verdict: 'accept', members: 1 }
])(
  'only a few of 10,000 $kind records in one second are checked, and a new record is accepted in the next second',
  ({ record, verdict, members }) => {
    const [member, bytes] = [membership(), encodeMember(record)]
    const verdicts = Array.from({ length: 10_000 }, () => member.gossip.receive(peerName(1), bytes))
    expect(verdicts.filter(each => each !== 'ignore')).toEqual(
      Array<string>(gossipPerSecondMax).fill(verdict)
    )
    expect(member.view.all()).toHaveLength(members)
    io.begin({ ...now, ms: now.ms + 1000 })
    expect(member.gossip.receive(peerName(1), encodeMember(recordOf(4, clusterKey)))).toBe('accept')
  }
)
