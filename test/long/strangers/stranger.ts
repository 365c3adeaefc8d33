/**
 * A libp2p host that keeps no rules: any protocol, any frame of yamux, a new identity each time.
 */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import { yamux } from '@libp2p/yamux'
import type { Connection, MessageStream, Stream, StreamMuxerFactory } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2p } from 'libp2p'
import { setTimeout as sleep } from 'node:timers/promises'
import { ed25519Identity } from '../../../src/adapters/identity/ed25519-identity.ts'
import type { Identity } from '../../../src/dynamo/ports/identity.ts'
import { pick, randomBytes, type Target, type World } from './world.ts'

const dialMs = 15_000
/** Protocols that libp2p services open to any peer that connects, unless prevented. */
const talkative = [
  '/ipfs/id/1.0.0',
  '/ipfs/id/push/1.0.0',
  '/meshsub/1.2.0',
  '/meshsub/1.1.0',
  '/libp2p/circuit/relay/0.2.0/hop'
]

export interface Intruder {
  readonly host: Libp2p
  readonly identity: Identity
  readonly connection: Connection
  readonly target: Target
  /** Sends bytes through the encryption, under the muxer. */
  raw(bytes: Uint8Array): void
  /**
   * Opens a stream; `undefined` where the other end does not speak the protocol. Replies are
   * checked for leaks.
   */
  open(protocol: string): Promise<Stream | undefined>
}

/** Connects to some peer with a new identity, runs `act`, and disconnects. */
export async function intrude(
  world: World,
  act: (intruder: Intruder) => Promise<void>
): Promise<void> {
  let under: MessageStream | undefined
  const muxer = (): StreamMuxerFactory => {
    const factory = yamux()()
    return {
      protocol: factory.protocol,
      createStreamMuxer: connection => factory.createStreamMuxer((under = connection))
    }
  }
  const seed = randomBytes(world.random, 32)
  const host = await createLibp2p({
    privateKey: await generateKeyPairFromSeed('Ed25519', seed),
    transports: [tcp(), webSockets()],
    connectionEncrypters: [noise()],
    streamMuxers: [muxer],
    connectionMonitor: { enabled: false }
  })
  try {
    const target = pick(world.random, world.targets)
    const place =
      world.random.below(2) === 0
        ? `/ip4/127.0.0.1/tcp/${target.tcpPort}`
        : `/ip4/127.0.0.1/tcp/${target.webSocketPort}/ws`
    for (const protocol of talkative)
      await host.handle(protocol, () =>
        world.found(`a peer began to speak ${protocol} with a stranger`)
      )
    const connection = await host.dial(multiaddr(place), { signal: AbortSignal.timeout(dialMs) })
    const open = async (protocol: string): Promise<Stream | undefined> => {
      try {
        const stream = await connection.newStream(protocol, {
          signal: AbortSignal.timeout(dialMs),
          maxOutboundStreams: 10_000
        })
        stream.addEventListener('message', ({ data }) => world.heard(protocol, data.subarray()))
        return stream
      } catch {
        return undefined
      }
    }
    await act({
      host,
      identity: ed25519Identity(seed),
      connection,
      target,
      raw: bytes => void under?.send(bytes),
      open
    })
  } finally {
    await host.stop()
  }
}

export function isOpen(stream: Stream | undefined): stream is Stream {
  return stream?.status === 'open'
}

/** Waits until the stream ends, but not forever. */
export async function ended(stream: Stream | undefined, waitMs: number): Promise<void> {
  for (let waited = 0; isOpen(stream) && waited < waitMs; waited += 100) await sleep(100)
}

/** Sends if the stream is still writable. */
export function push(stream: Stream | undefined, bytes: Uint8Array): boolean {
  try {
    return isOpen(stream) && stream.send(bytes)
  } catch {
    return false
  }
}
