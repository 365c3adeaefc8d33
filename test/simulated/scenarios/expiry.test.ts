/** Values with `expiresAt`, under wrong clocks, partitions and restarts. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../src/core/identifiers.ts'
import { json } from '../../../src/entry/public.ts'
import { prefixes } from '../../../src/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { ada, addTab, clusterOf, cutOff, holders } from '../../setup/cast.ts'

const yearMs = 365 * 86_400_000
const stored = (cluster: Cluster): readonly string[] => cluster.owners('key').map(owner => cluster.copyValues(owner, 'key').join())

async function start() {
  const cluster = await clusterOf(3, { tombstoneGraceMs: 120_000 })
  const [first, second, third] = cluster.owners('key') as [PeerId, PeerId, PeerId]
  const expiresAt = cluster.peer(first).clock.wallMs() + 60_000
  const write = (value: string, at?: number) => cluster.ask(second, peer => peer.update('key', () => value, { expiresAt: at }))
  const runTo = (ms: number) => cluster.run(expiresAt + ms - cluster.peer(first).clock.wallMs())
  return { cluster, first, second, third, expiresAt, write, runTo }
}

test('a value expires on all owners together though two clocks are wrong; watchers are told, and all its rows go', async () => {
  const { cluster, first, second, third, expiresAt, write, runTo } = await start()
  const tab = await addTab(cluster, 0)
  cluster.peer(second).clock.wallSkewMs += yearMs
  cluster.peer(third).clock.wallSkewMs -= yearMs
  await cluster.restart(second)
  await cluster.settle()
  await write('v', expiresAt)
  const shown: string[] = []
  void cluster.peer(tab).call(async peer => {
    for await (const { texts } of peer.watch('key')) shown.push(texts.join())
  })
  await runTo(-100)
  expect(stored(cluster)).toEqual(['v', 'v', 'v'])
  await runTo(500)
  expect([stored(cluster), shown]).toEqual([
    ['', '', ''],
    ['v', '']
  ])
  cluster.peer(first).clock.wallSkewMs -= yearMs
  await cluster.run(200_000)
  expect(shown.join('')).toBe('v')
  expect(holders(cluster, 'key')).toEqual([])
  expect(cluster.peers.flatMap(peer => cluster.peer(peer).storage.rows(prefixes.expiry))).toEqual([])
})

test.each(['superseded', 'expired'])(
  'a first owner that was away with the %s value and a slow clock does not bring it back',
  async held => {
    const { cluster, first, expiresAt, write } = await start()
    await write(held, held === 'expired' ? expiresAt : undefined)
    await cluster.run(1000)
    cluster.peer(first).clock.wallSkewMs -= yearMs
    await cutOff(cluster, first)
    if (held === 'superseded') await write('expired', expiresAt)
    await cluster.run(200_000)
    expect(stored(cluster)).toEqual([held, '', ''])
    cluster.heal()
    await cluster.run(60_000)
    expect(stored(cluster)).toEqual(['', '', ''])
  }
)

test('a clock that jumps ahead and is corrected deletes nothing', async () => {
  const { cluster, first, expiresAt, write } = await start()
  await write('v', expiresAt + 3_600_000)
  for (const jumpMs of [yearMs, -yearMs]) {
    cluster.peer(first).clock.wallSkewMs += jumpMs
    await cluster.run(70_000)
  }
  expect(stored(cluster)).toEqual(['v', 'v', 'v'])
})

test('a value that expires while all owners are down is deleted after their start', async () => {
  const { cluster, expiresAt, write } = await start()
  await write('v', expiresAt)
  for (const peer of cluster.peers) cluster.crash(peer)
  await cluster.run(70_000)
  for (const peer of cluster.peers) cluster.start(peer)
  await cluster.run(10_000)
  expect(stored(cluster)).toEqual(['', '', ''])
})

test.each([
  ['keeps the expiry', undefined, ''],
  ['can lift the expiry', Infinity, 'new']
])('an update %s', async (_what, next, left) => {
  const { cluster, expiresAt, write, runTo } = await start()
  await write('old', expiresAt)
  await write('new', next)
  await runTo(1000)
  expect(stored(cluster)).toEqual([left, left, left])
})

test('concurrent values expire together, so the loser of last-write-wins never comes back', async () => {
  const { cluster, expiresAt, runTo } = await start()
  const notes = await cluster.ask(ada, async peer => peer.collection('notes', { codec: json<string>(), merge: 'last-write-wins' }))
  await cluster.ask(ada, () => notes.put('a', null, 'lasting', { expiresAt: expiresAt + 20_000 }))
  await cluster.ask(ada, () => notes.put('a', null, 'brief', { expiresAt }))
  await runTo(5000)
  expect(await cluster.ask(ada, () => notes.get('a'))).toMatchObject({ value: 'brief' })
  await runTo(25_000)
  expect((await cluster.ask(ada, () => notes.get('a'))).values).toEqual([])
})

test('a time in seconds is refused', async () => {
  await expect((await start()).write('v', 1_800_000_000)).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
})
