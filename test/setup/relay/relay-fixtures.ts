/** Relays, networks and bare WebSockets on loopback, which end with their test. */
import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import { nodejsIdentity } from '../../../src/adapters/identity/ed25519-identity.nodejs.ts'
import type { Libp2pNetwork, Libp2pNetworkOptions } from '../../../src/adapters/libp2p/network.ts'
import { Credentials } from '../../../src/adapters/libp2p/rendezvous/credentials.ts'
import {
  chunkBytesMax,
  parseMessage,
  windowBytes,
  type Registration,
  type RelayMessage
} from '../../../src/relay-formats/rendezvous.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { startRelay, type Relay, type RelayOptions } from '../../../src/entry/relay.ts'
import type { Identity } from '../../../src/dynamo/ports/identity.ts'
import type { NetworkHandlers } from '../../../src/dynamo/ports/network.ts'
import { quietHandlers, testNetwork, testRandom } from '../network-peers.ts'
import { samplesOf } from '../scrape.ts'
import { until } from '../until.ts'
import {
  heartbeat,
  parseRelayFrame,
  type MemberFrame,
  type RelayFrame
} from '../../../src/relay-formats/frames.ts'

export const newKey = (): Identity => nodejsIdentity(testRandom.bytes(32))
export const clusterKey: Identity = newKey()

export const portOf = ({ url }: Relay): number => Number(new URL(url).port)

export const sampleOf = (relay: Relay, name: string): number | undefined =>
  samplesOf(relay.metrics())[`relay_${name}`]

export async function testRelay(options: RelayOptions = {}): Promise<Relay> {
  const relay = await startRelay({ port: 0, ...options })
  onTestFinished(() => relay.stop())
  return relay
}

/** It listens nowhere, as behind a NAT. */
export async function networkAt(
  { url }: Pick<Relay, 'url'>,
  options: Partial<Libp2pNetworkOptions> = {},
  handlers: Partial<NetworkHandlers> = {}
): Promise<Libp2pNetwork> {
  const network = testNetwork({ listen: [], relays: [url], clusterKeys: [clusterKey], ...options })
  onTestFinished(() => network.stop())
  await network.start({ ...quietHandlers, ...handlers })
  return network
}

export async function meshed(...networks: readonly Libp2pNetwork[]): Promise<void> {
  await until(() => networks.every(each => each.connections().length === networks.length - 1))
}

export interface BareOptions {
  readonly key?: Identity
  readonly seed?: Uint8Array
  /** For the URL, in place of the topic of `key`. */
  readonly topic?: string
  readonly signedUrl?: string
  readonly headers?: Record<string, string>
  readonly change?: (registration: Registration) => Registration
}

/** Registers, and then says only what its test says. */
export class BarePeer {
  readonly id: PeerId
  readonly topic: string
  readonly socket: WebSocket
  readonly messages: RelayMessage[] = []
  /** Of all circuits. */
  receivedBytes = 0

  constructor({ url }: Pick<Relay, 'url'>, options: BareOptions = {}) {
    const { key = clusterKey, seed = testRandom.bytes(32), signedUrl = url, headers } = options
    this.id = nodejsIdentity(seed).peerId
    const credentials = new Credentials(seed, [key])
    this.topic = options.topic ?? String(credentials.topics[0])
    this.socket = new WebSocket(`${url}/?topic=${this.topic}`, { headers }).on('error', () => {})
    this.socket.on('message', (data: Buffer, isBinary) => {
      if (isBinary) this.receivedBytes += data.length - 4
      const message = isBinary ? undefined : parseMessage(data.toString())
      if (message !== undefined) this.messages.push(message)
      if (message?.type !== 'challenge') return
      const registration = credentials.registration(message.nonce, signedUrl, false)
      this.send(options.change?.(registration) ?? registration)
    })
    onTestFinished(() => this.socket.terminate())
  }

  send(message: RelayMessage): void {
    this.socket.send(JSON.stringify(message))
  }

  sendOn(circuit: number, bytes: number): void {
    const frame = Buffer.alloc(4 + bytes)
    frame.writeUInt32BE(circuit)
    this.socket.send(frame)
  }

  /** The first message of one of these types, past or future. */
  first(...types: readonly RelayMessage['type'][]): Promise<RelayMessage> {
    return until(() => this.messages.find(({ type }) => types.includes(type)))
  }
}

/** Resolves once the relay has registered or refused it. */
export async function barePeer(
  relay: Pick<Relay, 'url'>,
  options?: BareOptions
): Promise<BarePeer> {
  const peer = new BarePeer(relay, options)
  await peer.first('registered', 'refused')
  return peer
}

export const refusal = (words: string): object => ({
  type: 'refused',
  message: expect.stringContaining(words)
})
export const registered = { type: 'registered' }
export const from = (address: string): BareOptions => ({
  headers: { 'x-forwarded-for': address, 'cf-connecting-ip': address }
})
export const answerTo = async (...given: Parameters<typeof barePeer>): Promise<unknown> =>
  (await barePeer(...given)).first('registered', 'refused')

export function fillWindow(sender: BarePeer, receiver: BarePeer, circuit: number): void {
  sender.send({ type: 'open', circuit, peer: receiver.id })
  for (let bytes = 0; bytes < windowBytes; bytes += chunkBytesMax)
    sender.sendOn(circuit, chunkBytesMax)
}

/** A bare socket to a mailbox. Resolves with its first frame, or with its close. */
export async function mailboxSocket(url: string, headers: Record<string, string> = {}) {
  const socket = new WebSocket(url, { headers })
  const frames: (RelayFrame | undefined)[] = []
  socket.on('error', () => {})
  socket.on('message', (data: Buffer) => frames.push(parseRelayFrame(data.toString())))
  onTestFinished(() => socket.terminate())
  const next = () =>
    until(() => frames.shift() ?? (socket.readyState >= socket.CLOSING && 'closed'))
  const send = (frame: MemberFrame) => socket.send(JSON.stringify(frame))
  /** Resolves with the pong, to the frames that have arrived before it and were not taken yet. */
  const ping = () =>
    new Promise<readonly RelayFrame[]>(resolve => {
      const listener = (data: Buffer): void => {
        if (data.toString() !== heartbeat.pong) return
        socket.off('message', listener)
        resolve(frames.splice(0).filter(frame => frame !== undefined))
      }
      socket.on('message', listener).send(heartbeat.ping)
    })
  return { first: await next(), next, send, ping, socket }
}
