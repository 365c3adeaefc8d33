/**
 * Attacks on admission: hellos that lie, are broken, or show somebody else's ticket; and whole
 * peers that know another secret.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { FrameKind, laneProtocols } from '../../../src/adapters/libp2p/frame.ts'
import { clusterKey } from '../../../src/adapters/identity/cluster-key.ts'
import { encodeUtf8, Reader } from '../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { readMember, type MemberRecord } from '../../../src/dynamo/core/members/member-record.ts'
import {
  issueTicket,
  memberTerms,
  type TicketTerms
} from '../../../src/dynamo/core/members/ticket.ts'
import { createPeer, createSecret } from '../../../src/entry/nodejs.ts'
import { encodeHello } from '../../../src/dynamo/protocol/membership/hello.ts'
import { helloSeal } from '../../../src/store/engine/driver/hello-seal.ts'
import { frame, helloFrame, recordOf } from '../../setup/rude-guest.ts'
import { ended, intrude, isOpen, push, type Intruder } from './stranger.ts'
import { pick, randomBytes, strangerMark, type World } from './world.ts'

const wrongSecret = createSecret()

async function ticketOf(
  world: World,
  secret: string,
  peer: PeerId,
  terms: TicketTerms
): Promise<Uint8Array> {
  return issueTicket(world.cluster, peer, [await clusterKey(secret, world.cluster)], terms)
}

/**
 * A member record of the intruder itself, with whatever ticket it can get, and addresses that lead
 * elsewhere.
 */
async function ownRecord(world: World, { identity: self }: Intruder): Promise<MemberRecord> {
  const { random } = world
  const terms = pick<TicketTerms>(random, [
    memberTerms,
    { ...memberTerms, role: 'operator' },
    { ...memberTerms, expiresMs: 1 }
  ])
  const stolen = pick(random, recordsOf(world)).ticket
  const tickets = [
    undefined,
    stolen,
    randomBytes(random, random.below(200)),
    await ticketOf(world, wrongSecret, self.peerId, terms),
    await ticketOf(world, world.oldSecret, self.peerId, terms)
  ]
  const ticket = pick(random, tickets)
  return recordOf(ticket === undefined ? self : { ...self, ticket }, world.cluster, {
    sequence: random.below(1000),
    weight: 64,
    durable: true,
    zone: strangerMark,
    addresses: [`/ip4/127.0.0.1/tcp/${world.trapPort}/p2p/${self.peerId}`]
  })
}

function recordsOf(world: World): readonly MemberRecord[] {
  return world.records.map(text => readMember(new Reader(Buffer.from(text, 'base64'))))
}

/** The only acceptable answer to any of these hellos is a refusal. */
async function greet(
  world: World,
  words: (intruder: Intruder) => Promise<readonly Uint8Array[]>
): Promise<void> {
  await intrude(world, async intruder => {
    const stream = await intruder.open(laneProtocols.request)
    let isFirst = true
    stream?.addEventListener('message', ({ data }) => {
      const kind = data.subarray()[4]
      if (
        isFirst &&
        kind !== FrameKind.refuse &&
        kind !== FrameKind.goodbye &&
        kind !== FrameKind.pong
      )
        world.found(`a stranger's hello was answered by a frame of kind ${kind}`)
      isFirst = false
    })
    for (const each of await words(intruder)) push(stream, each)
    await ended(stream, 12_000)
    if (isOpen(stream)) world.found('a stranger could keep its lane for 12 s')
  })
}

async function greeting(world: World, intruder: Intruder): Promise<Uint8Array> {
  const { random } = world
  const member =
    random.below(3) === 0 ? pick(random, recordsOf(world)) : await ownRecord(world, intruder)
  const cluster = pick(random, [world.cluster, world.cluster, 'another', strangerMark])
  const configuration = { cluster, partitions: pick(random, [1024, 512]), replicas: 3 }
  const hello = encodeHello(configuration, { member, timeMs: Date.now() + random.below(2) * 1e12 })
  // It knows no key of the cluster: its hello is plain, or encrypted with one of its own.
  const keys = pick(random, [[], [intruder.identity]])
  return helloSeal(keys, {
    bytes: length => Uint8Array.from({ length }, () => random.below(256))
  }).close(intruder.identity.peerId, hello)
}

async function falseTickets(world: World): Promise<void> {
  await greet(world, async intruder => {
    const message = frame(FrameKind.message, out => out.raw(encodeUtf8(strangerMark)))
    const admit = frame(FrameKind.admit)
    return [
      helloFrame(await greeting(world, intruder)),
      ...pick(world.random, [[], [admit], [admit, message], [message], [admit, admit]])
    ]
  })
}

async function brokenHellos(world: World): Promise<void> {
  await greet(world, async intruder => {
    const bytes = (await greeting(world, intruder)).slice()
    for (let flips = 1 + world.random.below(5); flips > 0; flips--)
      bytes[world.random.below(bytes.length)] = world.random.below(256)
    return [
      helloFrame(
        world.random.below(2) === 0 ? bytes : bytes.subarray(0, world.random.below(bytes.length))
      )
    ]
  })
}

async function lyingFrames(world: World): Promise<void> {
  await greet(world, async intruder => {
    const bytes = helloFrame(
      await greeting(world, intruder),
      pick(world.random, [-1, 1, -1000, 1000, 60_000, 2 ** 30, 2 ** 31])
    )
    return [bytes.subarray(0, 1 + world.random.below(bytes.length)), bytes]
  })
}

async function slowHello(world: World): Promise<void> {
  await intrude(world, async intruder => {
    const stream = await intruder.open(laneProtocols.request)
    const bytes = helloFrame(await greeting(world, intruder))
    // A stream under backpressure still counts as open.
    for (let place = 0; place < 30 && isOpen(stream); place++) {
      push(stream, bytes.subarray(place, place + 1))
      await sleep(1000)
    }
    if (isOpen(stream)) world.found('a hello could take 30 s')
  })
}

async function afterRefusal(world: World): Promise<void> {
  await intrude(world, async intruder => {
    const stream = await intruder.open(laneProtocols.request)
    push(stream, helloFrame(await greeting(world, intruder)))
    const message = frame(FrameKind.message, out => out.raw(new Uint8Array(50_000).fill(97)))
    for (let times = 0; times < 500 && isOpen(stream); times++) {
      push(stream, message)
      await sleep(10)
    }
  })
}

/** A real, well-behaved peer with the wrong secret. */
async function wholePeer(world: World, storage: string, secret: string): Promise<void> {
  const join = world.targets.map(({ tcpPort }) => `/ip4/127.0.0.1/tcp/${tcpPort}`)
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const peer = await createPeer({
    cluster: world.cluster,
    secret,
    storage,
    join,
    listen,
    weight: 64,
    zone: strangerMark,
    timeoutMs: 3000
  })
  try {
    await peer
      .put(`${strangerMark} ${Date.now()}`, null, strangerMark, { w: 1 })
      .catch(() => undefined)
    for (const canary of world.canaries) {
      const answer = await peer.get(canary, { r: 1 }).catch(() => undefined)
      if ((answer?.texts.length ?? 0) > 0) world.found(`a peer with another secret read ${canary}`)
    }
    await sleep(world.random.below(8000))
  } finally {
    await peer.stop()
  }
}

let isExMemberBusy = false

/** A former member that still has its disk, its identity and the addresses of all peers. */
async function exMember(world: World): Promise<void> {
  if (isExMemberBusy) return
  isExMemberBusy = true
  try {
    await wholePeer(world, world.exMember, world.oldSecret)
  } finally {
    isExMemberBusy = false
  }
}

export const helloAttacks: Readonly<Record<string, (world: World) => Promise<void>>> = {
  'false tickets': falseTickets,
  'broken hellos': brokenHellos,
  'frames that lie': lyingFrames,
  'a hello byte by byte': slowHello,
  'messages after a refusal': afterRefusal,
  'a peer with another secret': world => wholePeer(world, 'memory', wrongSecret),
  'a member of before': exMember
}
