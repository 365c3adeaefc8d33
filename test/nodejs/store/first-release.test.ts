/**
 * A peer of release ab2b810 is met on the wire. Its part is played with the frames that the real
 * release sent.
 */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { describe, expect, onTestFinished, test } from 'vitest'
import { laneProtocols } from '../../../src/adapters/libp2p/frame.ts'
import {
  authorityOf,
  createKey,
  createSecret,
  issueTicket,
  type Logger,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { addressOf, errorOf, nextEvent, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { rudeGuest } from '../../setup/rude-guest.ts'
import { until } from '../../setup/until.ts'

/**
 * The recorded peer had this seed, and its cluster was called `test`. So nothing but its release is
 * wrong with it.
 */
const seed = new Uint8Array(32).fill(7)
const hello = Buffer.from(
  'AAAAsQEI34ydjqs0EgjSqVHkNYsG9xqcAQgBEAEaBHRlc3QggAgoAzKKAQo0MTJEM0tvb1dSYXdQYnhQdFAxZVphSnB1bUdueVdYMkRjVXlkM1JRbnlkcjNlQXRvNEF6NxAB' +
    'IAIoBDABQgizedYNuStg02JABSrWfIOfCQQ69C1HqkaT8XRpGFH2U1BmuXv560coLK/eBpkfoCFowl1FPNnyGH6Id1rx2x7DF/6tGzpEGic7Dg==',
  'base64'
)
/** Its answer to a hello of today, which it takes for malformed. */
const refusal = Buffer.from(
  'AAAAUgMKEkVSUl9XSVJFX01BTEZPUk1FRBI7VGhlIGJ5dGVzIGFyZSBub3QgYSB2YWxpZCBtZXNzYWdlOiBmaWVsZCAwIGlzIG91dCBvZiBvcmRlci4=',
  'base64'
)
const named = expect.stringMatching(
  /^(?!.*secret).*release ab2b810.*upgrade it.*docs\/upgrading\.md/
)
const namedRefusal = { code: 'ERR_WIRE_UNSUPPORTED', message: named }

/**
 * Listens as that release does: it says hello at once, refuses the answer, and is the first to hang
 * up. Returns its address.
 */
async function listeningOldPeer(): Promise<string> {
  const host = await createLibp2p({
    privateKey: await generateKeyPairFromSeed('Ed25519', seed),
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()]
  })
  onTestFinished(async () => host.stop())
  await host.handle(laneProtocols.request, (stream, connection) => {
    stream.send(Buffer.concat([hello, refusal]))
    stream.addEventListener('message', ({ data }) => {
      if (Buffer.from(data.subarray()).includes('ERR_'))
        connection.abort(new Error('Both ends have refused.'))
    })
  })
  return String(host.getMultiaddrs()[0])
}

function recordingLogger(warnings: unknown[]): Logger {
  return { debug: () => {}, info: () => {}, warn: (_text, details) => void warnings.push(details) }
}

const key = createKey()
const clusters: readonly (readonly [string, Partial<PeerOptions>])[] = [
  ['no secret', {}],
  ['a secret', { secret: createSecret() }],
  [
    'an authority',
    {
      authority: authorityOf(key),
      ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, role: 'operator' })
    }
  ]
]

describe.each(clusters)('in a cluster with %s', (_kind, options) => {
  test('a new peer that joins a peer of ab2b810 fails with the name of that release', async () => {
    const join = [await listeningOldPeer()]
    expect(await errorOf(() => startPeer({ ...options, join }))).toMatchObject(namedRefusal)
  })

  test('a peer with data that joins a peer of ab2b810 names that release in its log and its status', async () => {
    const [storage, warnings] = [await temporaryFolder(), []]
    const before = await startPeer({ ...options, storage })
    await before.put('cart', null, 'milk')
    await before.stop()
    const peer = await startPeer({
      ...options,
      storage,
      join: [await listeningOldPeer()],
      logger: recordingLogger(warnings)
    })
    await until(() => peer.status().joinFailures.length > 0)
    expect(peer.status()).toMatchObject({
      refusal: namedRefusal,
      joinFailures: [{ reason: 'refused', message: named }],
      connections: []
    })
    expect(warnings).toContainEqual(expect.objectContaining(namedRefusal))
  })

  test('a peer of ab2b810 that dials is named in the log, and is not let in', async () => {
    const warnings: unknown[] = []
    const peer = await startPeer({ ...options, logger: recordingLogger(warnings) })
    const refused = nextEvent(peer, 'peer:refused')
    const guest = await rudeGuest(addressOf(peer), seed)
    onTestFinished(() => guest.leave())
    guest.say(hello)
    expect(await refused).toEqual({ ...namedRefusal, peer: guest.identity.peerId })
    expect(warnings).toContainEqual(expect.objectContaining(namedRefusal))
    expect(peer.members().map(({ peerId }) => peerId)).toEqual([peer.peerId])
    expect(peer.status().connections).toEqual([])
  })
})

test('a wrong secret is still named as a wrong secret', async () => {
  const join = [addressOf(await startPeer({ secret: createSecret() }))]
  const error = await errorOf(() => startPeer({ secret: createSecret(), join }))
  expect(error).toMatchObject({
    code: 'ERR_NOT_ADMITTED',
    message: expect.stringMatching(/^(?!.*ab2b810).*does not know the secret/)
  })
})
