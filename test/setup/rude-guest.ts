/** A peer with a hand-written wire protocol. It follows every rule except the one under test. */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { FrameDecoder } from '../../src/adapters/libp2p/sessions/frame-decoder.ts'
import { FrameKind, laneProtocols } from '../../src/adapters/libp2p/frame.ts'
import { writeHello } from '../../src/adapters/libp2p/sessions/hello.ts'
import { ed25519Identity } from '../../src/adapters/identity/ed25519-identity.ts'
import { Writer } from '../../src/dynamo/core/bytes/codec.ts'
import type { ReplicaId } from '../../src/dynamo/core/identifiers.ts'
import {
  signMember,
  type MemberRecord,
  type MemberSigner,
  type UnsignedMember
} from '../../src/dynamo/core/members/member-record.ts'
import type { Identity } from '../../src/dynamo/ports/identity.ts'
import { encodeHello } from '../../src/dynamo/protocol/membership/hello.ts'
import { readMessage, writeMessage, type Message } from '../../src/dynamo/protocol/wire/messages.ts'

/** A frame whose declared length is off by `lie` bytes. */
export function frame(kind: number, body: (out: Writer) => void = () => {}, lie = 0): Uint8Array {
  const out = new Writer()
  out.uint32(0)
  out.varint(kind)
  body(out)
  out.patchUint32(0, Math.max(0, out.length - 4 + lie))
  return out.finish()
}

/** The first frame of a connection, with the store's greeting in it. */
export function helloFrame(greeting: Uint8Array, lie = 0): Uint8Array {
  return frame(
    FrameKind.hello,
    out => writeHello(out, { startedMs: Date.now(), session: 'ab'.repeat(8), greeting }),
    lie
  )
}

/** A greeting that is right for a cluster with the usual configuration. */
export function greetingOf(member: MemberRecord, cluster: string, replicas = 3): Uint8Array {
  return encodeHello({ cluster, partitions: 1024, replicas }, { member, timeMs: Date.now() })
}

export function messageFrame(message: Message): Uint8Array {
  return frame(FrameKind.message, out => writeMessage(out, message))
}

/** The member record of a peer that stores nothing. */
export function recordOf(
  signer: MemberSigner,
  cluster: string,
  said: Partial<UnsignedMember> = {}
): MemberRecord {
  const member = {
    peerId: signer.peerId,
    incarnation: 1,
    sequence: 0,
    status: 'up',
    weight: 0,
    durable: false,
    zone: undefined,
    replica: '0123456789abcdef' as ReplicaId,
    addresses: [],
    ending: 0
  } as const
  return signMember({ ...member, ...said }, cluster, signer)
}

export interface RudeGuest {
  readonly identity: Identity
  /** Sends bytes on the request lane, which is opened on connecting. */
  say(...frames: readonly Uint8Array[]): void
  /** Messages received from the store. */
  readonly heard: readonly Message[]
  /** True until either end closes the lane. */
  isHeard(): boolean
  leave(): Promise<void>
}

/** Connects to a peer, and says nothing yet. */
export async function rudeGuest(
  address: string,
  seed: Uint8Array = crypto.getRandomValues(new Uint8Array(32))
): Promise<RudeGuest> {
  const host = await createLibp2p({
    privateKey: await generateKeyPairFromSeed('Ed25519', seed),
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionMonitor: { enabled: false }
  })
  const stream = await host.dialProtocol(multiaddr(address), laneProtocols.request)
  const heard: Message[] = []
  const decoder = new FrameDecoder(([kind, ...body]) => {
    if (kind === FrameKind.message) heard.push(readMessage(Uint8Array.from(body)))
  })
  stream.addEventListener('message', ({ data }) => decoder.push(data.subarray()))
  return {
    heard,
    identity: ed25519Identity(seed),
    say: (...frames) => void stream.send(Buffer.concat(frames)),
    isHeard: () => stream.status === 'open',
    leave: async () => host.stop()
  }
}
