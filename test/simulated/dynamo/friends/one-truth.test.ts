/** A full replica reads only its replica and its outbox, and stores no cached copy. */
import { expect, test, vi } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { emptyRecord, type WholeRecord } from '../../../../src/dynamo/core/versions/record.ts'
import {
  decodeRow,
  keptKey,
  keyOfRow,
  prefixes
} from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../../../src/entry/public.ts'
import { SimulatedBrowser } from '../../../stories/browser/simulated-browser.ts'
import { SimulatedTab } from '../../../stories/browser/simulated-tab.ts'
import { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { PeerRun } from '../../../../src/simulation/cluster/peer-run.ts'
import { encodeCached, markedList } from '../../../../src/store/sync/local/cache-row-writing.ts'
import { browser, Friend, listOf } from './friend.ts'

const newGroup = () => new Cluster({ peers: 0, replicas: 'all', trace: false })

async function loneFriend() {
  const cluster = newGroup()
  const ada = await new Friend(cluster).open()
  await ada.edit('add', 'map')
  await cluster.run(1000)
  const disk = cluster.peer(ada.id).storage
  const cachedCopies = () =>
    disk.rows(prefixes.kept).filter(({ key }) => markedList(keyOfRow(key)) === undefined)
  return { cluster, ada, disk, cachedCopies }
}

test('a new entry takes one commit, and a read of a missing key takes none', async () => {
  const { cluster, ada, disk, cachedCopies } = await loneFriend()
  const commits = vi.spyOn(disk, 'write')
  for (let number = 0; number < 20; number++) await ada.edit('add', `item-${number}`)
  expect((await ada.ask(peer => peer.get('missing'))).values).toEqual([])
  await cluster.run(100)
  expect(commits).toHaveBeenCalledTimes(20)
  expect(cachedCopies()).toEqual([])
})

test.each([
  ['absence hides no entry', ['map']],
  ['copy brings no reaped entry back', []]
])('a cached %s, and is deleted at the next start', async (_, ids) => {
  const { cluster, ada, disk, cachedCopies } = await loneFriend()
  const row = disk.rows(prefixes.row)[0] ?? expect.unreachable()
  const record = ids.length > 0 ? emptyRecord : (decodeRow(row.value).record as WholeRecord)
  const [written] = (await ada.ask(peer => peer.get(['packing', 'map']))).siblings
  const value = encodeCached((written?.wallTimeMs ?? NaN) + 3_600_000, record)
  ada.close()
  // Release 0.8.0 has stored such rows.
  disk.tamper({ type: 'put', key: keptKey(keyOfRow(row.key)), value: value as Uint8Array })
  if (ids.length === 0) disk.tamper({ type: 'delete', key: row.key })

  await ada.open()
  await cluster.runUntil(() => ada.screen?.isKnown === true)
  expect(ada.shownIds).toEqual(ids)
  await cluster.run(1000)
  expect(ada.screen).toMatchObject({ from: 'owners', isWhole: true })
  expect(await ada.ask(peer => listOf(peer).keys())).toEqual(ids)
  expect(cachedCopies()).toEqual([])
})

test.each([
  ['a member with entries finds a missing key absent before its engine runs', ['map'], 'kept'],
  ['an empty newcomer leaves a missing key to her engine, which may download it', [], 'owners']
])('%s', async (_, ids, from) => {
  const cluster = newGroup()
  const host = cluster.peer(cluster.add({ ...browser, hasTabs: true }))
  const device = new SimulatedBrowser(host, host.run as PeerRun, prng('browser'))
  const first = new SimulatedTab(device, prng('first'))
  await cluster.run(15_000)
  for (const id of ids) cluster.time.watch(listOf(await first.created).put(id, id))
  await cluster.run(3000)
  first.close('close')
  await cluster.run(3000)

  const engineLoadMs = 5001
  const next = new SimulatedTab(device, prng('next'), engineLoadMs)
  const found = next.created.then(peer => peer.get('missing'))
  await cluster.run(30_000)
  expect(await found).toMatchObject({ values: [], from })
})

test('a watch gives a tombstone up when the replica reaps it', async () => {
  const cluster = new Cluster({ peers: 0, replicas: 'all', trace: false, tombstoneGraceMs: 60_000 })
  const ada = await new Friend(cluster).open()
  await new Friend(cluster).open()
  cluster.network.introduce(cluster.peers)
  const { context } = await ada.ask(peer => peer.put('task', null, 'open'))
  await ada.ask(peer => peer.delete('task', context))
  const siblingCounts: number[] = []
  const follow = async (peer: Peer): Promise<void> => {
    for await (const { siblings } of peer.watch('task')) siblingCounts.push(siblings.length)
  }
  await ada.ask(async peer => void follow(peer))
  expect(await cluster.runUntil(() => cluster.copy(ada.id, 'task') === undefined, 900_000)).toBe(
    true
  )
  await cluster.run(1000)
  expect([siblingCounts[0], siblingCounts.at(-1)]).toEqual([1, 0])
})
