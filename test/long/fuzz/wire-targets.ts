/** Decoders of what comes over the network. */
import assert from 'node:assert/strict'
import type * as fc from 'fast-check'
import { checkAddress, parseAddress } from '../../../src/adapters/libp2p/addresses.ts'
import { FrameDecoder } from '../../../src/adapters/libp2p/sessions/frame-decoder.ts'
import {
  readCredit,
  readHello,
  readRefusal,
  writeCredit,
  writeHello,
  writeRefusal
} from '../../../src/adapters/libp2p/sessions/hello.ts'
import { addressesIn, ownPeerList } from '../../../src/adapters/libp2p/peer-list.ts'
import { ed25519Identity } from '../../../src/adapters/identity/ed25519-identity.ts'
import { decodeUtf8, encodeUtf8, Reader } from '../../../src/dynamo/core/bytes/codec.ts'
import { decodeMember, encodeMember } from '../../../src/dynamo/core/members/member-record.ts'
import { checkTicket, issueTicket, readTicket } from '../../../src/dynamo/core/members/ticket.ts'
import { unpackItems } from '../../../src/dynamo/protocol/feed/page-items.ts'
import { noItems, packItems } from '../../../src/dynamo/protocol/feed/page-packer.ts'
import { encodeHello, helloCodec } from '../../../src/dynamo/protocol/membership/hello.ts'
import { readMessage, type Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import { simulatedVerifier } from '../../../src/simulation/cluster/simulated-identity.ts'
import { helloSeal } from '../../../src/store/engine/driver/hello-seal.ts'
import { bytesOf, messagesByType } from '../../setup/dynamo/message-arbitraries.ts'
import { written, type Target } from './fuzz.ts'
import { clientTicket, fixedRandom, key, replicaTicket, signer, some } from './samples.ts'
import { peerListBytesMax } from '../../../src/dynamo/core/limits.ts'

const members = (await some(messagesByType['view-records'])).flatMap(({ records }) => records)
const identity = ed25519Identity(fixedRandom.bytes(32))
const seal = helloSeal([identity], fixedRandom)
const { peerId } = identity
const addresses = [
  '/dns4/edge.example/tcp/443/wss',
  '/ip6/::1/tcp/4001',
  `/ip4/127.0.0.1/tcp/1/ws/p2p/${peerId}/p2p-circuit/webrtc/p2p/${peerId}`
]

const messageTargets = await Promise.all(
  Object.entries<fc.Arbitrary<Message>>(messagesByType).map(
    async ([type, messages]): Promise<Target> => ({
      name: `wire: message ${type}`,
      seeds: (await some(messages)).map(bytesOf),
      read: bytes => bytesOf(readMessage(bytes))
    })
  )
)

export const targets: readonly Target[] = [
  ...messageTargets,
  {
    name: "wire: items of a feed's page",
    form: 'stable',
    seeds: (await some(messagesByType.handoff)).map(({ entries }) => packItems(noItems, entries)),
    read: bytes => packItems(noItems, unpackItems(noItems, bytes))
  },
  {
    name: 'wire: member record',
    seeds: members.map(encodeMember),
    read: bytes => encodeMember(decodeMember(bytes))
  },
  {
    name: 'wire: greeting',
    seeds: members.map(member =>
      encodeHello({ cluster: 'shop', partitions: 1024, replicas: 3 }, { member, timeMs: 5 })
    ),
    read: bytes => written(out => helloCodec.write(out, helloCodec.read(new Reader(bytes))))
  },
  {
    name: 'wire: sealed greeting',
    form: 'sealed',
    seeds: [seal.close(peerId, key)],
    read: bytes => seal.open(peerId, bytes)
  },
  {
    name: 'wire: frames',
    seeds: [Uint8Array.of(0, 0, 0, 1, 5, 0, 0, 0, 8, 0, ...key)],
    read: bytes =>
      written(out => {
        const decoder = new FrameDecoder(frame => {
          out.uint32(frame.length)
          out.raw(frame)
        })
        const chunkBytes = 1 + (bytes.length % 11)
        for (let at = 0; at < bytes.length; at += chunkBytes)
          decoder.push(bytes.subarray(at, at + chunkBytes))
        out.raw(bytes.subarray(bytes.length - decoder.pendingBytes))
      })
  },
  {
    name: 'wire: hello frame',
    seeds: [
      written(out => writeHello(out, { startedMs: 1e12, session: 'ab'.repeat(8), greeting: key }))
    ],
    read: bytes => written(out => writeHello(out, readHello(bytes)))
  },
  {
    name: 'wire: refusal frame',
    seeds: [
      written(out => writeRefusal(out, { code: 'ERR_NOT_ADMITTED', message: 'Not admitted: é.' }))
    ],
    read: bytes => written(out => writeRefusal(out, readRefusal(bytes)))
  },
  {
    name: 'wire: credit frame',
    seeds: [written(out => writeCredit(out, 65_536))],
    read: bytes => written(out => writeCredit(out, readCredit(bytes)))
  },
  {
    name: 'wire: address',
    form: 'stable',
    seeds: addresses.map(encodeUtf8),
    read: bytes => {
      const text = decodeUtf8(bytes) ?? ''
      const parsed = parseAddress(text)
      return checkAddress(text) === undefined && parsed !== undefined
        ? encodeUtf8(parsed.text)
        : undefined
    }
  },
  {
    name: 'wire: join document',
    form: 'stable',
    seeds: [encodeUtf8(ownPeerList(peerId, addresses, true))],
    read: bytes => {
      const join = addressesIn(
        Buffer.from(bytes).toString('utf8', 0, peerListBytesMax),
        'https://shop.example'
      )
      return join.length === 0 ? undefined : encodeUtf8(JSON.stringify({ join }))
    }
  },
  {
    name: 'ticket: bytes',
    seeds: [clientTicket, replicaTicket],
    read: bytes => {
      const { terms, signatures } = readTicket(bytes)
      return issueTicket(
        'shop',
        signer.peerId,
        signatures.map(signature => ({ sign: () => signature })),
        terms
      )
    }
  },
  {
    // A ticket may carry further signatures, for other keys. Its terms cannot change.
    name: 'ticket: signed terms',
    form: 'stable',
    seeds: [clientTicket],
    read: bytes => {
      const terms = checkTicket(
        bytes,
        signer.peerId,
        { cluster: 'shop', keys: [signer.peerId] },
        simulatedVerifier
      )
      assert.deepEqual(terms, readTicket(clientTicket).terms)
      return clientTicket
    }
  }
]
