/** One browser's clock may hide a value that expires. It takes two clocks to delete it. */
import { expect, test } from 'vitest'
import { isDeleted } from '../../../../src/dynamo/core/versions/record.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { json, type Peer } from '../../../../src/entry/public.ts'
import { PublicPeer } from '../../../../src/store/peer/peer.ts'
import { collected } from '../../../setup/collected.ts'
import { dayMs, threeFriends } from '../../../setup/groups/visiting-group.ts'

/** Enough keys for each friend to be the first owner of one. */
const keys = Array.from({ length: 12 }, (_, number) => `voucher-${number}`)

const backupOf = async (peer: Peer) => Buffer.concat(await collected(peer.export()))

async function countShown(peer: Peer): Promise<number> {
  const results = await Promise.all(keys.map(key => peer.get(key)))
  return results.filter(({ texts }) => texts.length > 0).length
}

async function withVouchers({ areShared = true } = {}) {
  const friends = threeFriends()
  const { group, cluster, ada, ben, cy } = friends
  const expiresAt = cluster.peer(ada).clock.wallMs() + 10 * dayMs
  await group.visit(areShared ? [ada, ben, cy] : [ada], peer =>
    Promise.all(keys.map(key => peer.put(key, null, 'valid', { expiresAt })))
  )
  const deletedAt = (friend: PeerId): string[] =>
    keys.filter(key => {
      const copy = cluster.copy(friend, key)
      return copy === undefined || isDeleted(copy)
    })
  return { ...friends, deletedAt }
}

test('a wrong date deletes nothing: alone or in company, briefly or for an hour', async () => {
  const { group, cluster, ada, ben, cy, deletedAt } = await withVouchers()
  cluster.peer(ben).clock.wallSkewMs = 365 * dayMs
  expect(await group.visit([ben], countShown, 10_000)).toBe(0)
  await group.visit([ben], countShown, 1_800_000)
  expect(await group.visit([ada, ben], countShown, 10_000)).toBe(keys.length)
  await group.meet(ada, ben, cy)
  expect(deletedAt(ben)).toEqual([])
  cluster.peer(ben).clock.wallSkewMs = 0
  expect(await group.visit([ben], countShown)).toBe(keys.length)
})

test('a wrong date deletes nothing at a browser whose friends were all evicted', async () => {
  const { group, cluster, ada, ben, cy, deletedAt } = await withVouchers()
  for (const friend of [ada, cy])
    await group.visit([ben], peer => peer.evict(friend, { force: true }))
  cluster.peer(ben).clock.wallSkewMs = 365 * dayMs
  await group.visit([ben], countShown, 1_800_000)
  expect(deletedAt(ben)).toEqual([])
})

test('two friends delete the values whose time has come for both', async () => {
  const { group, cluster, ada, ben, deletedAt } = await withVouchers()
  await cluster.run(10 * dayMs)
  await group.meet(ada, ben)
  expect(deletedAt(ada)).toEqual(keys)
})

test('a friend whose date is behind does not bring expired values back to the screen', async () => {
  const { group, cluster, ada, ben } = await withVouchers()
  await cluster.run(10 * dayMs)
  cluster.peer(ben).clock.wallSkewMs = -365 * dayMs
  expect(await group.visit([ada, ben], countShown, 10_000)).toBe(0)
})

test('a browser that has met nobody deletes what two of its visits find expired', async () => {
  const { group, cluster, ada, deletedAt } = await withVouchers({ areShared: false })
  await cluster.run(30 * dayMs)
  await group.meet(ada)
  expect(deletedAt(ada)).toEqual([])
  await group.meet(ada)
  expect(deletedAt(ada)).toEqual(keys)
})

test('a backup keeps the values that only a leap of the date makes look expired', async () => {
  const { group, cluster, ben } = await withVouchers()
  cluster.peer(ben).clock.wallSkewMs = 30 * dayMs
  const backup = await group.visit([ben], backupOf)
  const laptop = group.invite()
  await group.visit([laptop], peer => peer.import(backup, { stale: 'merge' }))
  expect(await group.visit([laptop], countShown)).toBe(keys.length)
})

/** A date is believed once two visits have had it, more than ten minutes apart. */
async function withWrongDate({ group, cluster }: ReturnType<typeof threeFriends>, friend: PeerId) {
  cluster.peer(friend).clock.wallSkewMs = 365 * dayMs
  await group.visit([friend], countShown, 10_000)
  await cluster.run(dayMs / 24)
}

test('hidden values are not listed or exported, and that backup deletes nothing', async () => {
  const friends = await withVouchers()
  const { group, ada, ben } = friends
  await withWrongDate(friends, ben)
  const backup = await group.visit([ben], backupOf)
  const listed = await group.visit([ben], peer => collected(peer.keys()))
  expect(listed.map(({ deleted }) => deleted)).toEqual(keys.map(() => true))
  expect(backup.includes('valid')).toBe(false)
  await group.visit([ada], peer => peer.import(backup, { stale: 'restore' }))
  expect(await group.visit([ada], countShown)).toBe(keys.length)

  // `moveGroup` deletes a frozen storage after its export, which must therefore have everything.
  await group.visit([ben], peer => PublicPeer.internalsOf(peer).engineLink.call('freeze', {}))
  expect((await group.visit([ben], backupOf)).includes('valid')).toBe(true)
})

test('a backup without an expired value still replaces what that value had replaced', async () => {
  const { group, cluster, ada, ben, cy } = threeFriends()
  const codeAt = async (peer: Peer) => (await peer.get('door')).texts
  await group.visit([ada, ben], peer => peer.put('door', null, '1234'))
  const expiresAt = cluster.peer(ada).clock.wallMs() + 60_000
  await group.visit([ada], async peer =>
    peer.put('door', (await peer.get('door')).context, 'guest 5678', { expiresAt })
  )
  await cluster.run(120_000)
  const backup = await group.visit([ada], backupOf)
  expect(backup.includes('guest')).toBe(false)
  await group.visit([cy], peer => peer.import(backup))
  await group.meet(ben, cy)
  expect(await group.visit([ben], codeAt)).toEqual([])
  expect(await group.visit([cy], codeAt)).toEqual([])
})

test('a backup made with a wrong date counts what it leaves out, and deletes no replacement', async () => {
  const friends = threeFriends()
  const { group, cluster, ada, ben, cy } = friends
  await group.visit([ada, ben, cy], peer => peer.put('door', null, '1234'))
  const expiresAt = cluster.peer(ada).clock.wallMs() + 10 * dayMs
  await group.visit([ada, ben], async peer =>
    peer.put('door', (await peer.get('door')).context, 'guest 5678', { expiresAt })
  )
  await withWrongDate(friends, ben)
  let expired: number | undefined
  const backup = await group.visit([ben], peer => {
    peer.addEventListener('backup:progress', ({ detail }) => (expired = detail.expired))
    return backupOf(peer)
  })
  expect(expired).toBe(1)
  await group.visit([cy], peer => peer.import(backup, { stale: 'merge' }))
  await group.meet(ada, cy)
  for (const friend of [ada, cy])
    expect((await group.visit([friend], peer => peer.get('door'))).texts).toEqual(['guest 5678'])
})

test('a backup made with a wrong date hides no valid value under last-write-wins', async () => {
  const friends = threeFriends()
  const { group, cluster, ada, ben, cy } = friends
  const codesOf = (peer: Peer) =>
    peer.collection('codes', { codec: json<string>(), merge: 'last-write-wins' })
  const write = (code: string, expiresAt?: number) => (peer: Peer) =>
    Promise.all(keys.map(key => codesOf(peer).update(key, () => code, { expiresAt })))
  await group.visit([ada, ben, cy], write('1234'))
  await group.visit([ada, ben], write('5678', cluster.peer(ada).clock.wallMs() + 10 * dayMs))
  await withWrongDate(friends, ben)
  const backup = await group.visit([ben], backupOf)
  await group.visit([cy], peer => peer.import(backup, { stale: 'merge' }))
  await group.meet(ada, cy)
  const shown = await group.visit([ada], peer =>
    Promise.all(keys.map(async key => (await codesOf(peer).get(key)).value))
  )
  expect(shown).toEqual(keys.map(() => '5678'))
})
