/**
 * `npm run bench -- pauses [--members 60] [--joining 5]`: how long a peer blocks its thread. As in
 * a browser tab, signatures are checked in JavaScript.
 *
 * A new peer meets a cluster, learns its members, serves and sends requests; then others join. Each
 * call into the protocol is one step. Unlike in the simulator, peers share no caches. A page that
 * is to stay smooth has 50 ms for a step.
 */
import { parseArgs } from 'node:util'
import { ed25519Identity, ed25519Verifier } from '../../src/adapters/identity/ed25519-identity.ts'
import { encodeUtf8 } from '../../src/dynamo/core/bytes/codec.ts'
import type { PeerId, ReplicaId, RequestId } from '../../src/dynamo/core/identifiers.ts'
import { evictAfterMsDefault, tombstoneGraceMsDefault } from '../../src/dynamo/core/limits.ts'
import {
  encodeMember,
  signMember,
  type MemberRecord
} from '../../src/dynamo/core/members/member-record.ts'
import type { MemberStatus } from '../../src/dynamo/core/members/member-status.ts'
import { emptyView } from '../../src/dynamo/core/members/membership-view.ts'
import { issueTicket, memberTerms } from '../../src/dynamo/core/members/ticket.ts'
import { prng } from '../../src/dynamo/core/prng.ts'
import { emptyContext } from '../../src/dynamo/core/versions/causal-context.ts'
import { MemberPeer } from '../../src/dynamo/protocol/roles/member-peer.ts'

const { values } = parseArgs({
  options: { members: { type: 'string', default: '60' }, joining: { type: 'string', default: '5' } }
})
const [memberCount, joiningCount] = [Number(values.members), Number(values.joining)]

const identityOf = (number: number): ReturnType<typeof ed25519Identity> => {
  const seed = new Uint8Array(32).fill(7)
  new DataView(seed.buffer).setUint32(0, number)
  return ed25519Identity(seed)
}
const issuer = identityOf(999_999)
const configuration = { cluster: 'pauses', partitions: 1024, replicas: 3, keys: [issuer.peerId] }

function recordOf(number: number, status: MemberStatus, sequence = 1): MemberRecord {
  const identity = identityOf(number)
  const ticket = issueTicket(configuration.cluster, identity.peerId, [issuer], memberTerms)
  const said = {
    peerId: identity.peerId,
    incarnation: 1,
    sequence,
    status,
    weight: number % 5 === 0 ? 4 : 1,
    durable: number % 5 === 0,
    zone: undefined,
    replica: number.toString(16).padStart(16, '0') as ReplicaId,
    addresses: [],
    ending: 0
  }
  return signMember(said, configuration.cluster, { ...identity, ticket })
}

const self = identityOf(0)
const peer = new MemberPeer({
  configuration,
  signer: {
    ...self,
    ticket: issueTicket(configuration.cluster, self.peerId, [issuer], memberTerms)
  },
  verifier: ed25519Verifier,
  random: prng('pauses'),
  own: {
    incarnation: 1,
    sequence: 1,
    status: 'joining',
    weight: 1,
    durable: false,
    zone: undefined,
    replica: '00'.repeat(8) as ReplicaId
  },
  view: emptyView,
  epochLease: 1,
  settledRing: '',
  hintRows: [],
  hashes: { isComplete: true, rows: [], damaged: [] },
  evictAfterMs: evictAfterMsDefault,
  tombstoneGraceMs: tombstoneGraceMsDefault,
  contactRow: undefined
})

const longestMs = new Map<string, number>()
let nowMs = 1000

/** Runs one action and all the storage callbacks that follow. Each call is a separate step. */
function step(name: string, act: () => void): void {
  const effects = peer.io.begin({ ms: (nowMs += 1), wallMs: 1_800_000_000_000 + nowMs })
  timed(name, act)
  for (const effect of effects) {
    if (effect.kind === 'write') {
      effects.push(...(effect.then ?? []))
      timed(`${name}: written`, () => {
        effect.done?.()
        peer.written()
      })
    } else if (effect.kind === 'read')
      timed(`${name}: read`, () => effect.done(effect.keys.map(() => undefined)))
    else if (effect.kind === 'scan') timed(`${name}: scanned`, () => effect.done([]))
    else if (effect.kind === 'send' && effect.to === peer.self)
      timed(name, () => peer.receive(peer.self, effect.message))
  }
}

function timed(name: string, act: () => void): void {
  const startMs = performance.now()
  act()
  longestMs.set(name, Math.max(longestMs.get(name) ?? 0, performance.now() - startMs))
}

const members = Array.from({ length: memberCount }, (_, index) => recordOf(index + 1, 'up'))
const newcomers = Array.from({ length: joiningCount }, (_, index) =>
  recordOf(memberCount + index + 1, 'joining')
)
const first = members[0]?.peerId ?? ('' as PeerId)

step('start', () => peer.start())
step('the first member says hello', () =>
  peer.connected(first, members[0] === undefined ? undefined : { member: members[0], timeMs: 5 })
)
step('all members are told', () =>
  peer.receive(first, { type: 'view-records', records: members, wanted: [] })
)
while (peer.view.size <= memberCount) step('their records are checked', () => peer.wake())
step('the first request', () =>
  peer.reads.start(1, { key: encodeUtf8('cart'), r: 2, sloppy: true, timeoutMs: 5000 })
)
step('the first write', () => {
  const request = '00112233445566778899aabbccddeeff' as RequestId
  const put = {
    key: encodeUtf8('cart'),
    seen: { context: emptyContext, writes: [] },
    value: encodeUtf8('milk'),
    request,
    w: 2,
    sloppy: true,
    isUpdate: false,
    madeAtMs: 0,
    series: [],
    expiresAtMs: 0
  }
  peer.put(2, { ...put, timeoutMs: 5000 })
})
for (const newcomer of newcomers) {
  step('another one joins', () => void peer.gossip.receive(newcomer.peerId, encodeMember(newcomer)))
  step('a timer', () => peer.wake())
}
for (const [index, newcomer] of newcomers.entries())
  step(
    'one that joined is up',
    () =>
      void peer.gossip.receive(
        newcomer.peerId,
        encodeMember(recordOf(memberCount + index + 1, 'up', 2))
      )
  )

console.log(
  `a peer that meets ${memberCount} members, of which ${joiningCount} more join; longest steps of each kind, in ms`
)
console.table(
  [...longestMs]
    .sort(([, a], [, b]) => b - a)
    .slice(0, 10)
    .map(([what, ms]) => ({ step: what, ms: ms.toFixed(1) }))
)
const longest = Math.max(...longestMs.values())
console.log(`longest: ${longest.toFixed(1)} ms; a page has 50`)
