/** Each page load is a new actor. An entry must remember more of them than a ring of servers does. */
import { expect, test } from 'vitest'
import { contextActorsMax, unretiredBytesMax } from '../../../../src/dynamo/core/limits.ts'
import { counter, map, set, type Peer } from '../../../../src/entry/public.ts'
import { long } from '../../../setup/sample.ts'
import { threeFriends } from '../../../setup/groups/visiting-group.ts'

const manyVisits = 2 * contextActorsMax + 10
const scores = (peer: Peer) => peer.collection('scores', { of: counter() })
const score = (peer: Peer) => scores(peer).update('darts', (points = 0) => points + 1)
const readScore = async (peer: Peer) => (await scores(peer).get('darts')).value
const overwrite = (text: string) => async (peer: Peer) =>
  peer.put('note', (await peer.get('note')).context, text)
const readNote = async (peer: Peer) => (await peer.get('note')).texts

async function deleteHoldsAfter(visits: number): Promise<void> {
  const { group, ada, ben, cy } = threeFriends()
  await group.visit([ada, ben], overwrite('first'))
  for (let visit = 0; visit < visits; visit++) await group.visit([ada], overwrite(`${visit}`), 50)
  await group.visit([ada], async peer => peer.delete('note', (await peer.get('note')).context))
  await group.meet(ada, cy)
  expect(await group.visit([ben], readNote)).toEqual(['first'])
  // Ben never meets the one who has deleted it.
  await group.meet(ben, cy)
  expect(await group.visit([ben], readNote)).toEqual([])
  expect(await group.visit([cy], readNote)).toEqual([])
}

test('a delete holds against a friend who has missed many visits', () =>
  deleteHoldsAfter(manyVisits))

test(
  'a delete holds against a friend who has missed 4,000 visits',
  { ...long, timeout: 600_000 },
  () => deleteHoldsAfter(4000)
)

test('a counter that was deleted and begun again gets no old counts back', async () => {
  const { group, ada, ben } = threeFriends()
  await group.visit([ada, ben], peer => scores(peer).put('darts', 100))
  await group.visit([ada], peer => scores(peer).delete('darts'))
  for (let visit = 0; visit < manyVisits; visit++) await group.visit([ada], score)
  expect(await group.visit([ben, ada], readScore)).toBe(manyVisits)
})

test('a member that gets only the write of a long history also learns that history', async () => {
  const { group, cluster, ada, ben, cy } = threeFriends()
  await group.visit([ada, ben], overwrite('first'))
  for (let visit = 0; visit < manyVisits; visit++) await group.visit([ada], overwrite(`${visit}`))
  cluster.withholds = ({ message }) => message.type === 'handoff'
  await group.visit([ada, cy], overwrite('last'))
  cluster.withholds = () => false
  expect(await group.visit([cy, ben], readNote)).toEqual(['last'])
})

test('an edit from before many visits is a sibling, and a short context replaces it', async () => {
  const { group, ada, ben } = threeFriends()
  await group.visit([ada, ben], overwrite('first'))
  await group.visit([ben], overwrite('of Ben'))
  for (let visit = 0; visit < manyVisits; visit++) await group.visit([ada], overwrite('of Ada'))
  const { texts, context } = await group.visit([ada, ben], peer => peer.get('note'))
  expect(texts.toSorted()).toEqual(['of Ada', 'of Ben'])
  expect(context.length).toBeLessThan(1500)
  await group.visit([ada], peer => peer.put('note', context, 'merged'))
  expect(await group.visit([ben, ada], readNote)).toEqual(['merged'])
})

test('a restored profile keeps the edits that only an absent friend has', async () => {
  const { group, cluster, ada, ben, cy } = threeFriends()
  const books = (peer: Peer) => peer.collection('books', { of: set() })
  const add = (title: string) => async (peer: Peer) => {
    await score(peer)
    await books(peer).update('read', (titles = []) => [...titles, title])
  }
  await group.visit([ada, ben, cy], add('before the backup'))
  const backup = cluster.peer(ada).storage.snapshot()
  await group.visit([ada, ben], add('after the backup'))
  cluster.peer(ada).storage.restore(backup)
  // Cy is no evidence that nothing is missing.
  for (let visit = 0; visit < 70; visit++) await group.visit([ada, cy], add(`${visit}`))
  const { value } = await group.visit([ben, ada], peer => books(peer).get('read'), 5000)
  expect(value).toContain('after the backup')
  expect(await group.visit([ada], readScore)).toBe(72)
})

test('a profile that is restored just after a clean stop gives no dot to two writes', async () => {
  const { group, cluster, ada, ben } = threeFriends()
  group.pauseMs = 1000
  cluster.start(ada)
  await cluster.ask(ada, overwrite('first'))
  await cluster.run(1000)
  await cluster.stop(ada)
  const backup = cluster.peer(ada).storage.snapshot()
  await group.visit([ada, ben], overwrite('before the restore'))
  cluster.peer(ada).storage.restore(backup)
  await group.visit([ada], overwrite('after the restore'))
  const texts = await group.visit([ben, ada], readNote, 5000)
  expect(texts.toSorted()).toEqual(['after the restore', 'before the restore'])
})

test('a count of many visits that is deleted and put anew is not added to a late edit', async () => {
  const { group, ada, ben } = threeFriends()
  for (let visit = 0; visit < manyVisits; visit++) await group.visit([ada], score)
  await group.meet(ada, ben)
  await group.visit([ben], score)
  await group.visit([ada], async peer => {
    await scores(peer).delete('darts')
    await scores(peer).put('darts', 5)
  })
  expect(await group.visit([ada, ben], readScore)).toBe(6)
})

test('an entry with many counters stays writeable, however many visits edit it', long, async () => {
  const { group, ada } = threeFriends()
  const tallies = (peer: Peer) => peer.collection('tallies', { of: map(counter()) })
  const allAt = (count: number) =>
    Object.fromEntries(Array.from({ length: 80 }, (_, habit) => [`habit ${habit}`, count]))
  for (let visit = 1; visit <= 220; visit++)
    await group.visit([ada], peer => tallies(peer).update('year', () => allAt(visit)))
  expect((await group.visit([ada], peer => tallies(peer).get('year'))).value).toEqual(allAt(220))
  const { values } = await group.visit([ada], peer => peer.get(['tallies', 'year']))
  expect(values[0]?.length).toBeLessThanOrEqual(unretiredBytesMax)
})
