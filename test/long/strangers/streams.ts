/**
 * Attacks through an encrypted connection: every protocol before the ticket, too many streams,
 * broken frames of the muxer.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { peerIdFromString } from '@libp2p/peer-id'
import { gossipTopic } from '../../../src/adapters/libp2p/gossip.ts'
import { encodeUtf8, Writer } from '../../../src/dynamo/core/bytes/codec.ts'
import { ended, intrude, push, type Intruder } from './stranger.ts'
import { pick, randomBytes, strangerMark, type World } from './world.ts'

const hop = '/libp2p/circuit/relay/0.2.0/hop'
const stop = '/libp2p/circuit/relay/0.2.0/stop'
const identifyPush = '/ipfs/id/push/1.0.0'
const gossip = ['/meshsub/1.2.0', '/meshsub/1.1.0', '/meshsub/1.0.0', '/floodsub/1.0.0']
const protocols = [
  ...gossip,
  hop,
  stop,
  identifyPush,
  '/ipfs/id/1.0.0',
  '/webrtc-signaling/0.0.1',
  '/ipfs/ping/1.0.0',
  '/libp2p/autonat/1.0.0',
  '/libp2p/dcutr',
  '/ipfs/kad/1.0.0',
  '/dynamesh/bulk/1',
  '/dynamesh/request/2'
]

/** A message as most protocols of libp2p frame it. */
function framed(body: (out: Writer) => void): Uint8Array {
  const [inner, out] = [new Writer(), new Writer()]
  body(inner)
  out.varint(inner.length)
  out.raw(inner.view())
  return out.finish()
}

/** A peer as relays name it. */
function party(peerId: string, address: string): (out: Writer) => void {
  return out => {
    out.bytes(1, peerIdFromString(peerId).toMultihash().bytes)
    out.bytes(2, multiaddr(address).bytes, true)
  }
}

/** What a stranger would say in each protocol. */
function words(protocol: string, world: World, { host, target }: Intruder): Uint8Array {
  const trap = `/ip4/127.0.0.1/tcp/${world.trapPort}`
  const topic = gossipTopic(world.cluster)
  if (gossip.includes(protocol))
    return framed(out => {
      out.message(1, each => (each.bool(1, true), each.string(2, topic)))
      out.message(2, each => (each.bytes(2, encodeUtf8(strangerMark)), each.string(4, topic)))
      out.message(3, control => control.message(3, graft => graft.string(1, topic)))
    })
  if (protocol === hop && world.random.below(2) === 0) return Uint8Array.of(2, 8, 0)
  const other = pick(world.random, [
    ...world.targets.map(({ peerId }) => peerId),
    host.peerId.toString()
  ])
  if (protocol === hop || protocol === stop)
    return framed(
      out => (
        out.uint(1, protocol === hop ? 1 : 0),
        out.message(2, party(other, `${trap}/p2p/${target.peerId}`))
      )
    )
  if (protocol === identifyPush)
    return framed(
      out => (
        out.bytes(2, multiaddr(trap).bytes),
        out.string(3, '/dynamesh/request/1'),
        out.string(3, hop, true)
      )
    )
  return framed(out => (out.uint(1, 1), out.string(2, strangerMark)))
}

/** Nothing but the names of protocols may come back. */
async function tooEarly(world: World): Promise<void> {
  await intrude(world, async intruder => {
    for (const protocol of protocols) {
      const stream = await intruder.open(protocol)
      stream?.addEventListener('message', () =>
        world.found(`a stranger was answered in ${protocol}`)
      )
      push(stream, words(protocol, world, intruder))
    }
    await sleep(world.random.below(12_000))
  })
}

async function manyStreams(world: World): Promise<void> {
  await intrude(world, async ({ open }) => {
    const chosen = pick(world.random, protocols)
    const bytes = new Uint8Array(world.random.below(2) === 0 ? 10 : 200_000).fill(97)
    const rounds = 5 + world.random.below(30)
    for (let round = 0; round < rounds; round++) {
      const streams = await Promise.all(Array.from({ length: 30 }, () => open(chosen)))
      for (const stream of streams) for (let part = 0; part < 10; part++) push(stream, bytes)
    }
    await sleep(2000)
  })
}

/**
 * Streams that never say which protocol they want, each with as many bytes as the other end takes.
 */
async function namelessStreams(world: World): Promise<void> {
  await intrude(world, async ({ raw }) => {
    const part = new Uint8Array(60_000).fill(97)
    // A length prefix, so that the peer waits for a protocol name of that length.
    part.set([0xff, 0x07])
    for (let id = 1001; id < 1801; id += 2) {
      raw(yamuxFrame(1, 1, id, 0))
      for (let i = 0; i < 4; i++) raw(Buffer.concat([yamuxFrame(0, 0, id, part.length), part]))
      if (id % 50 === 1) await sleep(10)
    }
    await sleep(3000)
  })
}

function yamuxFrame(
  type: number,
  flags: number,
  stream: number,
  length: number,
  version = 0
): Uint8Array {
  const frame = Buffer.alloc(12)
  frame[0] = version
  frame[1] = type
  frame.writeUInt16BE(flags, 2)
  frame.writeUInt32BE(stream, 4)
  frame.writeUInt32BE(length, 8)
  return frame
}

const broken: readonly ((world: World) => readonly Uint8Array[])[] = [
  () => [yamuxFrame(9, 0, 0, 0)],
  () => [yamuxFrame(0, 0, 0, 0, 7)],
  () => [yamuxFrame(0, 1, 5, 0xffffffff), new Uint8Array(100_000)],
  () => [
    yamuxFrame(1, 1, 5, 0xffffffff),
    yamuxFrame(1, 0, 5, 0xffffffff),
    yamuxFrame(1, 0, 5, 0xffffffff)
  ],
  () => [yamuxFrame(0, 1, 5, 300_000), new Uint8Array(300_000)],
  () => [yamuxFrame(1, 1, 4, 0)],
  () => [yamuxFrame(1, 0, 0, 5)],
  () => [yamuxFrame(2, 2, 0, 12345)],
  () => [yamuxFrame(2, 15, 0, 1)],
  () => [yamuxFrame(3, 0, 0, 0), yamuxFrame(1, 1, 7, 0)],
  () => [yamuxFrame(3, 0, 0, 99), yamuxFrame(1, 1, 7, 0)],
  () => [
    yamuxFrame(1, 1, 5, 0),
    yamuxFrame(1, 1, 5, 0),
    yamuxFrame(1, 8, 5, 0),
    yamuxFrame(0, 0, 5, 3),
    Uint8Array.of(1, 2, 3)
  ],
  () => [yamuxFrame(1, 1 | 4 | 8, 5, 0), yamuxFrame(0, 4, 5, 1), Uint8Array.of(1)],
  () => Array.from({ length: 20_000 }, (_, id) => yamuxFrame(2, 1, 0, id)),
  () => Array.from({ length: 20_000 }, (_, id) => yamuxFrame(1, 1, 2 * id + 1, 0)),
  () =>
    Array.from({ length: 20_000 }, (_, id) =>
      yamuxFrame(1, id % 2 === 0 ? 1 : 8, 2 * (id >> 1) + 1, 0)
    ),
  ({ random }) =>
    Array.from({ length: 50 }, () =>
      yamuxFrame(random.below(4), random.below(16), random.below(8), random.below(20))
    ),
  ({ random }) => [randomBytes(random, 2000)]
]

async function brokenFrames(world: World): Promise<void> {
  await intrude(world, async ({ raw }) => {
    for (const frame of pick(world.random, broken)(world)) raw(frame)
    await sleep(1000)
  })
}

async function longNames(world: World): Promise<void> {
  await intrude(world, async ({ open }) => {
    for (const length of [100, 1000, 1023, 5000, 100_000]) await open(`/${'x'.repeat(length)}`)
  })
}

/** Sends no request, and only occupies a connection slot. */
async function idle(world: World): Promise<void> {
  await intrude(world, async ({ connection }) => {
    for (let waited = 0; connection.status === 'open' && waited < 30; waited++) await sleep(1000)
    if (connection.status === 'open') world.found('a stranger was kept for 30 s without a word')
  })
}

async function churn(world: World): Promise<void> {
  for (let times = 10 + world.random.below(60); times > 0; times--)
    await intrude(world, async ({ open }) => {
      if (world.random.below(2) === 0) await open(pick(world.random, protocols))
    })
}

/** Opens a member's control lane without sending a hello. */
async function silentLane(world: World): Promise<void> {
  await intrude(world, async ({ open }) => ended(await open('/dynamesh/request/1'), 15_000))
}

export const streamAttacks: Readonly<Record<string, (world: World) => Promise<void>>> = {
  'protocols before the hello': tooEarly,
  'many streams': manyStreams,
  'streams without a protocol': namelessStreams,
  'broken frames of yamux': brokenFrames,
  'long protocol names': longNames,
  'an idle connection': idle,
  'ever new peers': churn,
  'a silent lane': silentLane
}
