/** Outdated gossip is reported as a replay only if its sender repeats it. */
import { expect, test } from 'vitest'
import { gossipPerSecondMax } from '../../../../src/dynamo/core/limits.ts'
import type { MemberRecord } from '../../../../src/dynamo/core/members/member-record.ts'
import { Io } from '../../../../src/dynamo/protocol/machine/io.ts'
import { Witness } from '../../../../src/dynamo/protocol/machine/witness.ts'
import { GossipBudget } from '../../../../src/dynamo/protocol/membership/gossip-budget.ts'
import { peerName } from '../../../../src/simulation/cluster/simulated-identity.ts'
import { now } from '../../../setup/dynamo/peer-of.ts'

test.each([
  { what: 'the backlog of a peer that has slept', versions: gossipPerSecondMax, kinds: [] },
  { what: 'one record again and again', versions: 1, kinds: ['replayed-gossip'] },
  { what: 'fifty records in turn', versions: 50, kinds: ['replayed-gossip'] }
])('$what', ({ versions, kinds }) => {
  const io = new Io(1)
  io.begin(now)
  const witness = new Witness({ io })
  const budget = new GossipBudget({ io, witness })
  for (let sent = 0; sent < gossipPerSecondMax; sent++) {
    expect(budget.take(peerName(1))).toBe(true)
    const record = { peerId: peerName(2), incarnation: 1, sequence: sent % versions }
    budget.outdated(peerName(1), record as MemberRecord)
  }
  expect(witness.reports.map(({ kind }) => kind)).toEqual(kinds)
})
