/** A peer in memory ends well only if others have its writes. */
import { spawnSync } from 'node:child_process'
import { expect, test, vi } from 'vitest'
import type { Peer, PeerOptions } from '../../../../src/entry/nodejs.ts'
import { testCluster } from '../../../../src/platforms/testing/test-cluster.ts'
import { addressOf, errorOf, startPeer, temporaryFolder } from '../../../setup/peers.ts'

const script = (options: Partial<PeerOptions>): Promise<Peer> =>
  startPeer({ durable: false, weight: 1, ...options })
const unsent = { code: 'ERR_UNSENT_WRITES', outcome: 'indeterminate' }

/** Returns the address of a server that has stopped, and a function that starts it again. */
async function serverThatIsDown(): Promise<readonly [string, () => Promise<Peer>]> {
  const storage = await temporaryFolder()
  const server = await startPeer({ storage })
  const address = addressOf(server)
  await server.stop()
  return [address, () => startPeer({ storage, listen: [address.split('/p2p/')[0] as string] })]
}

test('stop waits for a server that comes back, and delivers the writes', async () => {
  const [join, restart] = await serverThatIsDown()
  const peer = await script({ join, timeoutMs: 200 })
  await peer.put('order', null, 'tea')
  const stopping = peer.stop({ timeoutMs: 50_000 })
  const server = await restart()
  await stopping
  expect((await server.get('order')).texts).toEqual(['tea'])
})

test('with the server down, the end of a block rejects once, and the peer has stopped', async () => {
  const [join] = await serverThatIsDown()
  const peer = await script({ join, timeoutMs: 200 })
  const error = await errorOf(async () => {
    await using used = peer
    await used.put('order', null, 'tea')
  })
  expect(error).toMatchObject({ ...unsent, details: { total: 1, refused: 0 } })
  expect(peer.status().state).toBe('stopped')
  await peer.stop()
})

test('a signal ends the wait, and a peer with a folder or with discard does not wait', async () => {
  const [join] = await serverThatIsDown()
  const writer = async (storage: string): Promise<Peer> => {
    const peer = await script({ join, storage, timeoutMs: 200 })
    await peer.put('order', null, 'tea')
    return peer
  }
  const timeoutMs = 600_000
  await (await writer(await temporaryFolder())).stop({ timeoutMs })
  await (await writer('memory')).stop({ timeoutMs, discard: true })
  const impatient = new AbortController()
  const stopping = (await writer('memory')).stop({ timeoutMs, signal: impatient.signal })
  impatient.abort()
  await expect(stopping).rejects.toMatchObject(unsent)
})

test('a lone peer has promised nothing, until it is told to join', async () => {
  const [join] = await serverThatIsDown()
  const [lone, joining] = [await script({}), await script({})]
  for (const peer of [lone, joining]) await peer.put('order', null, 'tea')
  await lone.stop()
  joining.join(join)
  await expect(joining.stop({ timeoutMs: 0 })).rejects.toMatchObject(unsent)
})

test('in a group, stop ends a cut, and rejects unless another member gets the writes', async () => {
  const group = { replicas: 'all' } as const
  const ada = await script(group)
  const [ben, cleo] = [
    await script({ ...group, join: addressOf(ada) }),
    await script({ ...group, join: addressOf(ada) })
  ]
  for (const peer of [ben, cleo]) {
    await expect.poll(() => peer.group().snapshot().online.length).toBeGreaterThan(0)
    peer.cutNetwork(true)
    await peer.put(peer.peerId, null, 'tea')
  }
  await ben.stop({ timeoutMs: 50_000 })
  expect((await ada.get(ben.peerId)).texts).toEqual(['tea'])
  await ada.stop({ discard: true })
  await expect(cleo.stop({ timeoutMs: 200 })).rejects.toMatchObject(unsent)
})

test.for([false, true])(
  'stop rejects for a refused write, which is an error in the console unless the app listens (%s)',
  async isListening => {
    const warned = vi.spyOn(console, 'warn').mockReturnValue()
    const failed = vi.spyOn(console, 'error').mockReturnValue()
    const testing = await testCluster()
    const peer = await testing.device()
    if (isListening) peer.refused().subscribe(() => undefined)
    peer.cutNetwork(true)
    await peer.put('order', null, 'tea')
    await testing.setGrants(peer, [{ prefix: [], read: true }])
    peer.cutNetwork(false)
    await expect.poll(async () => (await peer.outbox())[0]?.state).toBe('refused')
    const refusals = [warned, failed].map(
      ({ mock }) => mock.calls.filter(([line]) => String(line).includes('was refused')).length
    )
    expect(refusals).toEqual(isListening ? [0, 0] : [0, 1])
    await expect(peer.stop({ discard: false })).rejects.toMatchObject({ details: { refused: 1 } })
    await testing.stop()
  }
)

test.each([
  "await peer.put('order', null, 'tea')",
  "peer.put('order', null, 'tea')",
  "peer.collection('orders', { of: text() }).put('1', 'tea')"
])('a script that exits without a stop fails for its unsent write: %s', async write => {
  const [join] = await serverThatIsDown()
  const entry = new URL('../../../../src/entry/nodejs.ts', import.meta.url).href
  const program = `
    import { createPeer, text } from ${JSON.stringify(entry)}
    const peer = await createPeer({ cluster: 'test', storage: 'memory', join: '${join}', timeoutMs: 200 })
    ${write}
    process.exit()`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program])
  expect([status, String(stderr)]).toEqual([1, expect.stringContaining('ERR_UNSENT_WRITES')])
})
