/** The option `relays` of `createPeer`. */
import { expect, onTestFinished, test } from 'vitest'
import { createPeer, createSecret, type Peer, type PeerOptions } from '../../../src/entry/nodejs.ts'
import { testRandom } from '../../setup/network-peers.ts'
import { testRelay } from '../../setup/relay/relay-fixtures.ts'
import { eventually, until } from '../../setup/until.ts'

const secret = createSecret()

async function friend(options: Partial<PeerOptions>): Promise<Peer> {
  const peer = await createPeer({
    cluster: 'friends',
    secret,
    replicas: 'all',
    storage: 'memory',
    listen: [],
    ...options
  })
  onTestFinished(() => peer.stop())
  return peer
}

test('a newcomer gets a list of 1 MB through the relay, which is no member', async () => {
  const { url } = await testRelay()
  const ada = await friend({ relays: url })
  for (let item = 0; item < 100; item++)
    await ada.put(['list', `${item}`], undefined, testRandom.bytes(10_000))
  const ben = await friend({ relays: [url, `${url}/`] })
  await until(() => ben.status().keys === 100)
  const { peerId: peer } = ada.status()
  expect(ben.status()).toMatchObject({
    members: 2,
    relays: [{ connected: true, obstacle: undefined }],
    connections: [{ peer }],
    links: [{ peer, way: 'relayed' }]
  })
  ada.cutNetwork(true)
  await eventually(() =>
    expect(ben.status().links).toMatchObject([
      { way: 'none', obstacle: { message: expect.stringContaining('closed, or is offline') } }
    ])
  )
})

test.each(['all', 3] as const)(
  'with %s replicas, the first read of a newcomer has the data',
  async replicas => {
    // The founder, who meets nobody, would outlast the test if she waited for that time.
    const options = { relays: (await testRelay()).url, replicas, timeoutMs: 600_000 }
    await (await friend(options)).put('plan', null, 'north')
    expect((await (await friend(options)).get('plan')).texts).toEqual(['north'])
  }
)

test('newcomers who arrive together do not take each other for the whole group', async () => {
  const options = { relays: (await testRelay()).url, timeoutMs: 600_000 }
  const ada = await friend(options)
  for (let item = 0; item < 10; item++)
    await ada.put(['list', `${item}`], undefined, testRandom.bytes(60_000))
  const keysAtStart = async () => (await friend(options)).status().keys
  expect(await Promise.all([keysAtStart(), keysAtStart(), keysAtStart()])).toEqual([10, 10, 10])
})

test('peers that can dial each other leave the circuit', async () => {
  const options = { relays: (await testRelay()).url, listen: ['/ip4/127.0.0.1/tcp/0'] }
  const [ada] = [await friend(options), await friend(options)]
  await eventually(() => expect(ada.status().connections).toMatchObject([{ transport: 'tcp' }]))
})

test('bad relays and secrets are refused, and not quoted', async () => {
  const { url } = await testRelay()
  const invented = 'seven plain words that somebody might just pick'
  const cases: readonly (readonly [Partial<PeerOptions>, string])[] = [
    [{ relays: new URL(url).host }, 'ERR_OPTIONS'],
    [{ relays: `${url} ` }, 'ERR_OPTIONS'],
    [{ relays: `${url}/#${secret}` }, 'ERR_OPTIONS'],
    [{ relays: Array<string>(9).fill(url) }, 'ERR_OPTIONS'],
    [{ relays: url, secret: undefined }, 'ERR_SECRET_REQUIRED'],
    [{ relays: url, secret: [secret, invented] }, 'ERR_SECRET_REQUIRED']
  ]
  for (const [options, code] of cases)
    await expect(friend(options)).rejects.toMatchObject({
      code,
      message: expect.not.stringContaining(secret)
    })
})
