/**
 * Offline, a device shows a list as it last saw it. It shows an empty list only if it knows that
 * the list is empty.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { simulateCluster, type Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, addTab, clusterOf, cutOff, cyd } from '../../../setup/dynamo/cast.ts'

async function itemsAt(
  cluster: Cluster,
  at: PeerId,
  list = 'list'
): Promise<readonly (string | undefined)[]> {
  const { entries } = await cluster.ask(at, peer => peer.range(list))
  return entries.map(({ itemText }) => itemText)
}

const add = (cluster: Cluster, at: PeerId, item: string, list = 'list'): Promise<unknown> =>
  cluster.ask(at, peer => peer.put([list, item], null, 'v'))

describe('offline', () => {
  test('a list that was read as empty is empty, after a restart too', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    expect(await itemsAt(cluster, tab)).toEqual([])
    await cutOff(cluster, tab)
    await cluster.restart(tab)
    expect(await itemsAt(cluster, tab)).toEqual([])
  })

  test('a list of which only a missing item was read is not known yet', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    await add(cluster, ada, 'a')
    await cluster.ask(tab, peer => peer.get(['list', 'z']))
    await cutOff(cluster, tab)
    await expect(itemsAt(cluster, tab)).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
  })

  test('an item whose tombstone the owners have reaped stays deleted', async () => {
    const cluster = await simulateCluster({ tombstoneGraceMs: 60_000 })
    const tab = await addTab(cluster, 0)
    for (const item of ['a', 'b']) await add(cluster, ada, item)
    await itemsAt(cluster, tab)
    await cluster.ask(ada, peer => peer.delete(['list', 'a'], null, { force: true }))
    await cluster.run(200_000)
    expect(await itemsAt(cluster, tab)).toEqual(['b'])
    await cutOff(cluster, tab)
    expect(await itemsAt(cluster, tab)).toEqual(['b'])
  })

  test('an owner with a stale replica shows what it has read from the others', async () => {
    const cluster = await clusterOf(2)
    const tab = await addTab(cluster, 1)
    cluster.withholds = ({ to, message }) =>
      to === tab && (message.type === 'replicate' || message.type === 'handoff')
    await add(cluster, ada, 'a')
    await cluster.put(ada, 'key', 'v')
    await itemsAt(cluster, tab)
    await cluster.ask(tab, peer => peer.get('key'))
    await cutOff(cluster, tab)
    expect(await itemsAt(cluster, tab)).toEqual(['a'])
    expect((await cluster.ask(tab, peer => peer.get('key'))).texts).toEqual(['v'])
  })
})

test('back online, a list has the items that were added offline and have not reached their owners yet', async () => {
  const cluster = await clusterOf(5)
  const tab = await addTab(cluster, 1)
  const lists = Array.from({ length: 12 }, (_, number) => `list ${number}`)
  for (const list of lists) await add(cluster, ada, 'a', list)
  await cutOff(cluster, tab)
  for (const list of lists) await add(cluster, tab, 'b', list)
  cluster.withholds = ({ message }) => message.type === 'handoff'
  cluster.peer(tab).storage.slowness = 50
  cluster.heal()
  await cluster.run(60_000)
  for (const list of lists) expect(await itemsAt(cluster, tab, list)).toEqual(['a', 'b'])
})

test('while an owner is away, a short page costs few disk reads, however many hints are pending', async () => {
  const cluster = await clusterOf(3)
  cluster.crash(cyd)
  await cluster.run(30_000)
  for (let item = 100; item < 300; item++) await add(cluster, ada, `${item}`)
  let reads = 0
  cluster.peer(ada).storage.onAsked = ({ kind }) => void (reads += Number(kind === 'read'))
  const { entries } = await cluster.ask(ada, peer =>
    peer.range('list', { limit: 2, reverse: true })
  )
  expect(entries.map(({ itemText }) => itemText)).toEqual(['299', '298'])
  expect(reads).toBeLessThan(20)
})
