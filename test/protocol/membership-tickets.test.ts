/** In a cluster with a secret, a member record without a valid ticket is ignored, no matter which peer forwards it. */
import { describe, expect, test } from 'vitest'
import type { ReplicaId } from '../../src/core/identifiers.ts'
import { gossipPerSecondMax } from '../../src/core/limits.ts'
import { encodeMember, signMember, type MemberRecord } from '../../src/core/members/member-record.ts'
import { emptyView } from '../../src/core/members/membership-view.ts'
import { issueTicket } from '../../src/core/members/ticket.ts'
import { prng } from '../../src/core/prng.ts'
import type { Effect } from '../../src/protocol/machine/effect.ts'
import { Membership } from '../../src/protocol/membership/membership.ts'
import { Tokens } from '../../src/protocol/machine/tokens.ts'
import { peerName, simulatedSigner, simulatedVerifier } from '../../src/simulation/cluster/simulated-identity.ts'

const now = { ms: 1000, wallMs: 1_800_000_000_000 }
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
  const ticket = issuer === undefined ? {} : { ticket: issueTicket('shop', signer.peerId, [issuer]) }
  return signMember({ ...own, peerId: signer.peerId, addresses: [], ending: 0 }, 'shop', { ...signer, ...ticket })
}

function membership(): Membership {
  return new Membership({
    configuration: { cluster: 'shop', keys: [clusterKey.peerId] },
    signer: simulatedSigner(peerName(0)),
    verifier: simulatedVerifier,
    random: prng(1),
    tokens: new Tokens(1),
    own,
    view: emptyView,
    evictAfterMs: 600_000,
    connectedPeers: () => [],
    neighbours: () => new Set(),
    met: () => undefined,
    changed: () => undefined,
    heard: () => undefined,
    rolledBack: () => undefined
  })
}

const invited = recordOf(1, clusterKey)
const invented = [recordOf(2, undefined), recordOf(3, otherKey)]

describe('a member record without a ticket of the cluster', () => {
  test('in gossip is not stored, forwarded or blamed on the sender', () => {
    const member = membership()
    const effects: Effect[] = []
    for (const record of invented) expect(member.gossip(now, encodeMember(record), effects)).toBe('ignore')
    expect(member.gossip(now, encodeMember(invited), effects)).toBe('accept')
    expect(member.view.all().map(({ peerId }) => peerId)).toEqual([invited.peerId])
  })

  test('is skipped among the records that a member sends, and the others are accepted', () => {
    const member = membership()
    const effects: Effect[] = []
    member.receive(now, invited.peerId, { type: 'view-records', records: [...invented, invited], wanted: [] }, effects)
    expect(member.view.all().map(({ peerId }) => peerId)).toEqual([invited.peerId])
    expect(effects.filter(effect => effect.kind === 'report' && effect.event.type === 'counted')).toHaveLength(invented.length)
  })
})

test.each([
  { kind: 'forged', record: { ...invited, weight: 2 }, verdict: 'reject', members: 0 },
  { kind: 'true', record: invited, verdict: 'accept', members: 1 }
])(
  'B067: only a few of 10,000 $kind records in one second are checked, and a new record is accepted in the next second',
  ({ record, verdict, members }) => {
    const [member, bytes] = [membership(), encodeMember(record)]
    const verdicts = Array.from({ length: 10_000 }, () => member.gossip(now, bytes, []))
    expect(verdicts.filter(each => each !== 'ignore')).toEqual(Array<string>(gossipPerSecondMax).fill(verdict))
    expect(member.view.all()).toHaveLength(members)
    expect(member.gossip({ ...now, ms: now.ms + 1000 }, encodeMember(recordOf(4, clusterKey)), [])).toBe('accept')
  }
)
