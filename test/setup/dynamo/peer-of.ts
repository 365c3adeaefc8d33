/** A peer that is not started, for tests that step one of its machines by hand. */
import type { PeerId, ReplicaId } from '../../../src/dynamo/core/identifiers.ts'
import { evictAfterMsDefault, tombstoneGraceMsDefault } from '../../../src/dynamo/core/limits.ts'
import { signMember } from '../../../src/dynamo/core/members/member-record.ts'
import { viewOf } from '../../../src/dynamo/core/members/membership-view.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import type { Io } from '../../../src/dynamo/protocol/machine/io.ts'
import { spawn } from '../../../src/dynamo/protocol/machine/task.ts'
import type { ClusterConfiguration } from '../../../src/dynamo/protocol/membership/hello.ts'
import { Evictions } from '../../../src/dynamo/protocol/membership/evictions.ts'
import { Gossip } from '../../../src/dynamo/protocol/membership/gossip.ts'
import {
  Membership,
  type MembershipOptions,
  type MembershipDependencies
} from '../../../src/dynamo/protocol/membership/membership.ts'
import type { Compared } from '../../../src/dynamo/protocol/partition/comparison.ts'
import { MemberPeer } from '../../../src/dynamo/protocol/roles/member-peer.ts'
import type { Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import type { Prefix } from '../../../src/dynamo/protocol/wire/trie-lists.ts'
import {
  peerName,
  simulatedSigner,
  simulatedVerifier
} from '../../../src/simulation/cluster/simulated-identity.ts'
import { Witness } from '../../../src/dynamo/protocol/machine/witness.ts'

export const now = { ms: 1000, wallMs: 1_800_000_000_000 }
const own = {
  incarnation: 1,
  sequence: 0,
  status: 'up',
  weight: 1,
  durable: true,
  zone: undefined,
  replica: 'a'.repeat(16) as ReplicaId
} as const

export function peerNames(count: number): readonly PeerId[] {
  return Array.from({ length: count }, (_, index) => peerName(index))
}

/** Its storage is empty, and all `members` are up. */
export function peerOf(
  self: PeerId,
  members: readonly PeerId[],
  configuration: ClusterConfiguration
): MemberPeer {
  const records = members.map(peerId =>
    signMember(
      { ...own, peerId, addresses: [], ending: 0 },
      configuration.cluster,
      simulatedSigner(peerId)
    )
  )
  const peer = new MemberPeer({
    configuration,
    signer: simulatedSigner(self),
    verifier: simulatedVerifier,
    random: prng(self),
    own,
    view: viewOf(records),
    epochLease: 1,
    settledRing: '',
    hintRows: [],
    hashes: { isComplete: true, rows: [], damaged: [] },
    evictAfterMs: evictAfterMsDefault,
    tombstoneGraceMs: tombstoneGraceMsDefault,
    contactRow: undefined
  })
  peer.io.begin(now)
  return peer
}

/** What a `Membership` needs of a peer without connections. */
function loneParts(io: Io): MembershipDependencies {
  const nothing = (): void => undefined
  const others = {
    detector: { connectedPeers: () => [], ping: nothing },
    neighbourhood: { neighbours: new Set<PeerId>() },
    viewPolling: { takesTurn: () => true },
    member: undefined,
    gate: { isClient: false, clients: new Map(), accepts: () => true, isOperator: () => true }
  }
  return {
    io,
    witness: new Witness({ io }),
    ...others,
    viewsAgreed: nothing,
    membersChanged: nothing,
    rolledBack: nothing
  }
}

/** A view by itself, with the machines that take gossip and evictions into it. */
export function loneMembership(io: Io, options: MembershipOptions) {
  const parts = { ...loneParts(io), recognition: { ignores: () => false } }
  const membership = new Membership(parts, options)
  const evictions = new Evictions({ ...parts, membership }, options)
  parts.member = { evictions, departure: { heard: () => undefined } }
  return Object.assign(membership, { gossip: new Gossip({ ...parts, membership }, options) })
}

/** One peer compares itself with another. `carry` takes each message from one to the other. */
export function compare(
  mine: MemberPeer,
  theirs: MemberPeer,
  prefixes: readonly Prefix[],
  carry: (message: Message) => Message
): Compared {
  const found: Compared[] = []
  const [asked, answered] = [mine.io.begin(now), theirs.io.begin(now)]
  spawn(mine.comparisons.compare(theirs.self, prefixes), compared => found.push(compared))
  for (
    let effect = asked.shift();
    effect !== undefined;
    effect = asked.shift() ?? answered.shift()
  ) {
    if (effect.kind !== 'send') continue
    const [from, to] = effect.to === theirs.self ? [mine, theirs] : [theirs, mine]
    to.receive(from.self, carry(effect.message))
  }
  if (found[0] === undefined) throw new Error('the comparison did not end')
  return found[0]
}
