/** A member of 0.7.0 stores only 65 actors of a context. Its own sources run beside today's here. */
import { expect, test } from 'vitest'
import { contextActorsMax } from '../../../../src/dynamo/core/limits.ts'
import type { Peer } from '../../../../src/entry/public.ts'
import type * as work from '../../../../src/simulation/cluster/shared-work.ts'
import type * as simulated from '../../../../src/simulation/cluster/simulated-peer.ts'
import { entryOfRelease } from '../../../setup/release-sources.ts'
import { threeFriends } from '../../../setup/groups/visiting-group.ts'

const overwrite = (key: string, text: string) => async (peer: Peer) =>
  peer.put(key, (await peer.get(key)).context, text)
const read = async (peer: Peer) => [(await peer.get('kept')).texts, (await peer.get('gone')).texts]

/** Ben has the first values. Ada has edited them in many visits, and has deleted one. */
async function afterManyVisits() {
  const friends = threeFriends()
  const { group, cluster, ada, ben } = friends
  const editBoth = (text: string) => (peer: Peer) =>
    Promise.all(['kept', 'gone'].map(key => overwrite(key, text)(peer)))
  await group.visit([ada, ben], editBoth('first'))
  for (let visit = 0; visit < 100; visit++) await group.visit([ada], editBoth('last'))
  await group.visit([ada], async peer => peer.delete('gone', (await peer.get('gone')).context))

  const ofRelease = <Module>(name: string) =>
    entryOfRelease<Module>('983afb33', `../simulation/cluster/${name}`)
  const { SimulatedPeer } = await ofRelease<typeof simulated>('simulated-peer')
  const { sharedWork } = await ofRelease<typeof work>('shared-work')
  /** Opens the page of 0.7.0 on this friend's storage. Returns a function that makes a call. */
  const openOldPage = (friend: typeof ada) => {
    const old = new SimulatedPeer({ ...cluster.peer(friend).parts, shared: sharedWork() }, () => [])
    old.start()
    return async <Answer>(call: (peer: Peer) => Promise<Answer>) => {
      const answer = old.call(call)
      await cluster.run(1000)
      return answer
    }
  }
  /** The messages about data that are still sent a minute from now. */
  const repairsAtRest = async (): Promise<string[]> => {
    cluster.network.introduce(cluster.peers)
    await cluster.run(60_000)
    const types: string[] = []
    cluster.observer.sent = (_from, _to, { type }) => void types.push(type)
    await cluster.run(300_000)
    expect(types).toContain('compare')
    return types.filter(type => /handoff|replicate|graves|transfer|clock/.test(type))
  }
  return { ...friends, openOldPage, repairsAtRest }
}

test('a group with a member of 0.7.0 converges, and becomes quiet', async () => {
  const { cluster, ada, ben, openOldPage, repairsAtRest } = await afterManyVisits()
  const askBen = openOldPage(ben)
  cluster.start(ada)
  expect(await repairsAtRest()).toEqual([])
  expect(await askBen(read)).toEqual([['last'], []])
  expect(cluster.copy(ben, 'kept')?.context.vector.size).toBe(contextActorsMax)

  await askBen(overwrite('kept', 'of Ben'))
  expect(await repairsAtRest()).toEqual([])
  expect(await cluster.ask(ada, read)).toEqual([['of Ben'], []])
  expect(cluster.copy(ada, 'kept')?.context.vector.size).toBeGreaterThan(100)
})

test('a member of 0.7.0 takes the graves of long contexts, and becomes quiet', async () => {
  const { group, cluster, ada, ben, cy, openOldPage, repairsAtRest } = await afterManyVisits()
  for (let visit = 0; visit < 7; visit++) await group.meet(ada, cy)
  expect(cluster.copy(ada, 'gone')).toBeUndefined()
  const askBen = openOldPage(ben)
  cluster.start(ada)
  expect(await repairsAtRest()).toEqual([])
  expect(await askBen(read)).toEqual([['last'], []])
})

test('a page that is rolled back to 0.7.0 reads, writes and shares long contexts', async () => {
  const { cluster, ada, cy, openOldPage } = await afterManyVisits()
  const askAda = openOldPage(ada)
  expect(await askAda(read)).toEqual([['last'], []])
  await askAda(overwrite('kept', 'rolled back'))
  cluster.start(cy)
  cluster.network.introduce(cluster.peers)
  await cluster.run(10_000)
  expect(await cluster.ask(cy, read)).toEqual([['rolled back'], []])
})
