/** What a LAN needs, as far as no multicast is sent. `test/e2e/web/lan.test.ts` has a real LAN. */
import { once } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { clusterKey } from '../../../src/adapters/identity/cluster-key.ts'
import { parseAddress } from '../../../src/adapters/libp2p/addresses.ts'
import { certificateOf } from '../../../src/adapters/libp2p/certificate.nodejs.ts'
import { dialObstacle, listedObstacle } from '../../../src/adapters/libp2p/dialling/obstacles.ts'
import { diagnose } from '../../../src/adapters/libp2p/lan/local-network-access.ts'
import { QuerySchedule } from '../../../src/adapters/libp2p/lan/query-schedule.ts'
import { serviceTags } from '../../../src/adapters/libp2p/lan/service-tags.nodejs.ts'
import { freePorts } from '../../../src/cli/start/listen.ts'
import {
  createPeer,
  memoryStorage,
  type Peer,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { nodejsPlatform } from '../../../src/platforms/nodejs/platform.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { checkPeerOptions } from '../../../src/store/engine/input/options.ts'
import { addressCheck } from '../../../src/store/engine/input/usable-addresses.ts'
import { eventually, until } from '../../setup/until.ts'

async function start(options: Partial<PeerOptions>): Promise<Peer> {
  const defaults = { cluster: 'farm', storage: memoryStorage(), partitions: 16, listen: [] }
  const peer = await createPeer({ ...defaults, ...options })
  onTestFinished(() => peer.stop({ discard: true }))
  return peer
}

test('lan is refused without a generated secret, and without multicast', () => {
  const platform = nodejsPlatform()
  const check = (secret?: string, on: Parameters<typeof addressCheck>[0] = platform): unknown =>
    checkPeerOptions(
      platform,
      { cluster: 'farm', storage: 'memory', lan: true, secret },
      addressCheck(on)
    )
  expect(check(createSecret())).toMatchObject({ lan: true })
  expect(() => check()).toThrow(/lan needs a secret/)
  expect(() => check('the cows come home at seven')).toThrow(/lan needs a secret/)
  const { searchLan: _, ...withoutMulticast } = platform
  expect(() => check(createSecret(), withoutMulticast)).toThrow(/lan needs Node.js/)
})

test('peers share a service name only if they share the cluster and a key', async () => {
  const [older, newer] = [await clusterKey('a', 'farm'), await clusterKey('b', 'farm')]
  const open = { cluster: 'farm', clusterKeys: [], authorities: [] }
  const tags = [
    { clusterKeys: [newer] },
    { clusterKeys: [older] },
    { authorities: [older.peerId] },
    { authorities: [older.peerId], cluster: 'shop' },
    {}
  ].flatMap(cluster => serviceTags({ ...open, ...cluster }))
  expect(new Set(tags).size).toBe(5)
  expect(serviceTags({ ...open, clusterKeys: [newer, older] })).toEqual(tags.slice(0, 2))
})

test('mDNS asks once a minute while nothing changes, and at once after a change', () => {
  const schedule = new QuerySchedule()
  const seconds = Array.from({ length: 720 }, (_, review) => 5 * review)
  const asked = seconds.filter(second => schedule.take(second * 1000))
  expect(asked.slice(0, 5)).toEqual([0, 5, 10, 15, 20])
  expect(asked.filter(second => second >= 3000)).toHaveLength(10)
  schedule.changed(3_595_001)
  expect(schedule.take(3_595_001)).toBe(true)
})

test('the certificate of a seed has the hash that 0.7.0 printed, which pages have in their code', () => {
  expect(certificateOf(new Uint8Array(32).fill(7)).certhash).toBe(
    'uEiDW6OIrK-6cd3enLFyh9m0EfkZ2VKl3fTpsgxLKCcyw_Q'
  )
})

test.each([
  ['denied', 'not-dialable'],
  ['prompt', 'no-answer'],
  ['granted', undefined],
  ['unknown to the browser', 'not-https']
])('with a permission that is %s, a failed dial of a box is %s', async (state, reason) => {
  const query = async (): Promise<object> =>
    state.startsWith('unknown') ? Promise.reject(new TypeError('no such name')) : { state }
  vi.stubGlobal('location', { protocol: 'https:' }).stubGlobal('navigator', {
    permissions: { query }
  })
  onTestFinished(() => void vi.unstubAllGlobals())
  const address = parseAddress('/ip4/192.168.1.20/tcp/4302/ws') ?? expect.unreachable()
  expect((await diagnose(address, new Error('failed')))?.reason).toBe(reason)
})

test.each([
  ['denied', /was denied the permission/],
  ['granted', /cannot tell why/]
])(
  'with a permission that is %s, a domain that serves only its list says %s',
  async (state, words) => {
    vi.stubGlobal('navigator', { permissions: { query: async () => ({ state }) } })
    onTestFinished(() => void vi.unstubAllGlobals())
    const text = '/dns4/shop.example/tcp/443/wss'
    const diagnosis = await diagnose(
      parseAddress(text) ?? expect.unreachable(),
      new Error('failed')
    )
    const dialled = dialObstacle(
      [text],
      () => undefined,
      () => diagnosis
    )
    const list = {
      addresses: [text],
      webSocket: { origin: 'wss://shop.example', path: '/' },
      missesUpgrades: false
    }
    expect(dialled.message).toMatch(words)
    expect(listedObstacle(list, dialled).message).toMatch(words)
  }
)

test('in an outage, the addresses of a server are not given as the reason', async () => {
  const [port] = await freePorts('127.0.0.1', 1)
  const join = `http://127.0.0.1:${port}`
  // A cluster without a secret may not dial this name, as an https page may not dial `ws://`.
  const box = await start({
    open: true,
    listen: [`/ip4/127.0.0.1/tcp/${port}/ws`],
    announce: ['/dns4/inner.invalid/tcp/1/ws']
  })
  const withoutAddress = await start({ join })
  const options = { join, storage: memoryStorage(), durable: false, weight: 0, timeoutMs: 100 }
  const tab = await start(options)
  await until(() => tab.status().links.length === 2)
  for (const peer of [tab, withoutAddress, box]) await peer.stop()
  const reloaded = await start(options)
  await eventually(() =>
    expect(reloaded.status().links.map(({ obstacle }) => obstacle?.reason)).toEqual([
      'no-answer',
      'no-answer'
    ])
  )
})

test('a WebSocket that is passed on to another server causes no warning of Node.js', async () => {
  const [port] = await freePorts('127.0.0.1', 1)
  const front = await start({ listen: [`/ip4/127.0.0.1/tcp/${port}/ws`] })
  const behind = await start({
    listen: ['/ip4/127.0.0.1/tcp/0/ws'],
    join: front.status().addresses
  })
  await until(() => front.members().some(({ self, addresses }) => !self && addresses.length > 0))
  const warned = vi.spyOn(process, 'emitWarning')
  onTestFinished(() => warned.mockRestore())
  const socket = new WebSocket(`ws://127.0.0.1:${port}/?to=${behind.peerId}`)
  await once(socket, 'open')
  socket.close()
  expect(warned).not.toHaveBeenCalled()
})
