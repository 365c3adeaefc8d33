/** A deadline counts from the last progress. What really hangs is reported as soon as ever. */
import { describe, expect, test } from 'vitest'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { SimulatedPeer } from '../../../../src/simulation/cluster/simulated-peer.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import type { WriteOptions } from '../../../../src/store/api/requests.ts'
import { text } from '../../../../src/store/crdt/data-types.ts'
import { ada } from '../../../setup/dynamo/cast.ts'
import { kinds, type Scene } from '../device-scenes.ts'
import { adding, twoTabs } from '../two-tabs.ts'

const client = kinds['a client'] as () => Promise<Scene>
const contactsOf = (peer: Peer) => peer.collection('u', { of: text() })
const told = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'resolved',
    (error: unknown) => (error as { code: string }).code
  )

function importing(peer: Peer, options?: Pick<WriteOptions, 'timeoutMs'>): Promise<unknown> {
  const contacts = contactsOf(peer)
  const batch = peer.batch(
    batch => {
      for (let index = 0; index < 600; index++) batch.put(contacts, `${index}`, 'Ada')
    },
    { until: 'saved here', ...options }
  )
  return told(batch)
}

/** The commit of such an import takes this long. */
function slowImports({ time }: Cluster, { storage }: SimulatedPeer, ms: number): void {
  const write = storage.write.bind(storage)
  storage.write = async batch => {
    if (batch.length >= 600) await new Promise<void>(resolve => time.after(ms, resolve))
    return write(batch)
  }
}

describe('an import whose commit takes longer than the timeout', () => {
  test.each([
    { disk: 'is slow', ms: 6500, options: undefined, outcome: 'resolved' },
    { disk: 'is slow', ms: 6500, options: { timeoutMs: 5000 }, outcome: 'ERR_IO' },
    { disk: 'hangs', ms: 60_000, options: undefined, outcome: 'ERR_IO' }
  ])('on a disk that $disk, with $options: $outcome', async ({ ms, options, outcome }) => {
    const { cluster, device } = await client()
    slowImports(cluster, cluster.peer(device), ms)
    expect(await cluster.ask(device, peer => importing(peer, options))).toBe(outcome)
  })
})

test.each(['leader', 'follower'] as const)('a %s that stops waits for its import', async role => {
  const { cluster, host, tabs } = await twoTabs()
  const peer = await tabs[role].tab.created
  slowImports(cluster, host, 4000)
  const call = importing(peer)
  cluster.time.watch(peer.stop())
  await cluster.run(10_000)
  expect(await call).toBe('resolved')
})

test('a peer without tabs that stops waits for its import', async () => {
  const { cluster, device } = await client()
  slowImports(cluster, cluster.peer(device), 4000)
  const calls = cluster.ask(device, peer => Promise.all([importing(peer), peer.stop()]))
  expect((await calls)[0]).toBe('resolved')
})

test.each([
  { options: undefined, outcomes: ['resolved'] },
  { options: { timeoutMs: 5000 }, outcomes: ['ERR_OVERLOADED', 'resolved'] }
])('reads with $options wait their turn: $outcomes', async ({ options, outcomes }) => {
  const { cluster, device } = await client()
  cluster.network.lines.set(ada, { bytesPerMs: Infinity, distanceMs: 400 })
  const reads = await cluster.ask(device, peer =>
    Promise.all(
      Array.from({ length: 700 }, (_, id) => told(contactsOf(peer).get(`${id}`, options)))
    )
  )
  expect(new Set(reads)).toEqual(new Set(outcomes))
})

test('a leader that works without a pause for its timers is not replaced', async () => {
  const { cluster, tabs } = await twoTabs()
  const { tab, carts } = tabs.leader
  tab.suspend('hangs')
  // No task of the tab runs meanwhile, and only the app's own long task uses the library.
  for (let second = 0; second < 15; second++) {
    cluster.time.watch(carts.update('ours', adding(`${second}`)))
    await cluster.run(1000)
  }
  expect(tabs.follower.tab.isLeading).toBe(false)
})

test('a call waits for a leader whose start takes long, and goes on', async () => {
  const { cluster, host, tabs } = await twoTabs()
  cluster.network.isolate(host.peer)
  const { carts } = tabs.follower
  for (let id = 0; id < 50; id++) cluster.time.watch(carts.put(`${id}`, ['tea']))
  await cluster.run(10_000)
  const scan = host.storage.scan.bind(host.storage)
  host.storage.scan = async function* (range) {
    for await (const row of scan(range)) {
      if (range.prefix[0] === prefixes.outbox[0])
        await new Promise<void>(resolve => cluster.time.after(1000, resolve))
      yield row
    }
  }
  tabs.leader.tab.close('crash')
  await cluster.run(100)
  const call = told(carts.put('late', ['jam']))
  await cluster.run(70_000)
  expect(await call).toBe('resolved')
})
