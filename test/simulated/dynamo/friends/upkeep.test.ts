/** Tombstones and one-time visitors are collected, although no page stays open for a minute. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Peer } from '../../../../src/entry/public.ts'
import { dayMs, threeFriends } from '../../../setup/groups/visiting-group.ts'

const keys = Array.from({ length: 20 }, (_, number) => `task-${number}`)
const putAll = (peer: Peer) => Promise.all(keys.map(key => peer.put(key, null, 'open')))
const deleteAll = (peer: Peer) =>
  Promise.all(keys.map(async key => peer.delete(key, (await peer.get(key)).context)))
const readAll = async (peer: Peer) =>
  (await Promise.all(keys.map(key => peer.get(key)))).flatMap(({ texts }) => texts)
const membersUp = async (peer: Peer) =>
  peer.members().flatMap(({ peerId, status }) => (status === 'up' ? [peerId] : []))

async function dailyGroup() {
  const friends = threeFriends()
  const { group, cluster, ada, ben, cy } = friends
  group.pauseMs = dayMs
  await group.visit([ada, ben, cy], putAll)
  const storedAt = (friend: PeerId) => keys.filter(key => cluster.copy(friend, key) !== undefined)
  const meetForAWeek = async (): Promise<void> => {
    for (let day = 0; day < 7; day++) await group.meet(ada, ben)
  }
  return { ...friends, storedAt, meetForAWeek }
}

test.each(['alone', 'together'])(
  'deletes that were made %s are reaped in a week, and hold for a friend who was away',
  async how => {
    const { group, ada, ben, cy, storedAt, meetForAWeek } = await dailyGroup()
    await group.visit(how === 'alone' ? [ada] : [ada, ben], deleteAll)
    await meetForAWeek()
    expect([storedAt(ada), storedAt(ben), storedAt(cy)]).toEqual([[], [], keys])
    await group.meet(ben, cy)
    expect(await group.visit([ben], readAll)).toEqual([])
    expect(await group.visit([cy], readAll)).toEqual([])
  }
)

test('friends who only meet in pairs do not pass tombstones around for ever', async () => {
  const { group, ada, ben, cy, storedAt } = await dailyGroup()
  await group.visit([ada], deleteAll)
  for (let round = 0; round < 5; round++) {
    await group.meet(ada, ben)
    await group.meet(ben, cy)
    await group.meet(cy, ada)
  }
  expect([ada, ben, cy].flatMap(storedAt)).toEqual([])
})

test('reaped tombstones that a friend brings back do not age again', async () => {
  const { group, ada, ben, cy, storedAt, meetForAWeek } = await dailyGroup()
  await group.visit([ada], deleteAll)
  await group.meet(ada, cy)
  await meetForAWeek()
  expect([storedAt(ben), storedAt(cy)]).toEqual([[], keys])
  await group.meet(ben, cy)
  expect([ben, cy].flatMap(storedAt)).toEqual([])
})

test('a key that is created again gets no reaped tombstone as a sibling', async () => {
  const { group, ada, cy, storedAt, meetForAWeek } = await dailyGroup()
  await group.visit([ada, cy], deleteAll)
  await meetForAWeek()
  expect(storedAt(ada)).toEqual([])
  await group.visit([ada], putAll)
  const { siblings } = await group.visit([cy, ada], peer => peer.get('task-0'), 5000)
  expect(siblings.map(({ value }) => value !== undefined)).toEqual([true])
})

test('reloads and one wrong date do not use up the grace period', async () => {
  const { group, cluster, ada, ben, storedAt } = await dailyGroup()
  group.pauseMs = 1000
  await group.visit([ada, ben], deleteAll, 5000)
  cluster.peer(ada).clock.wallSkewMs = 365 * dayMs
  for (let reload = 0; reload < 10; reload++) await group.meet(ada, ben)
  expect(storedAt(ada)).toEqual(keys)
})

test('one-time visitors are evicted, and one who returns after all brings her edit', async () => {
  const { group, ada, ben, cy, meetForAWeek } = await dailyGroup()
  await group.visit([cy], peer => peer.put('late', null, 'of Cy'))
  for (let day = 0; day < 10; day++) await group.meet(ada, ben, group.invite(), group.invite())
  await meetForAWeek()
  await meetForAWeek()
  expect(await group.visit([ada], membersUp)).toEqual([ada, ben])
  expect((await group.visit([ada, cy], peer => peer.get('late'))).texts).toEqual(['of Cy'])
  expect(await group.visit([ada], membersUp)).toEqual([ada, ben, cy])
})

test('a friend of whose visits Ada only hears from Ben stays a member', async () => {
  const { group, ada, ben, cy } = await dailyGroup()
  for (let round = 0; round < 10; round++) {
    await group.meet(ben, cy)
    expect(await group.visit([ada, ben], membersUp, 10_000)).toContain(cy)
  }
})
