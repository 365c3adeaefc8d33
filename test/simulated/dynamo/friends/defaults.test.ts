/** Rings of browsers with three replicas, around a member that stores nothing. */
import { describe, expect, test } from 'vitest'
import { simulateCluster, type Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { Friend, listOf } from './friend.ts'

const minuteMs = 60_000

async function arrive(cluster: Cluster) {
  const friend = await new Friend(cluster).open()
  await cluster.run(5000)
  return friend
}

/** Six friends have seen a list, and three of them own it. */
async function room(seed: number, tombstoneGraceMs = minuteMs) {
  const cluster = await simulateCluster({
    seed,
    peers: 1,
    trace: false,
    evictAfterMs: minuteMs,
    tombstoneGraceMs,
    profile: () => ({ weight: 0, durable: false })
  })
  const ada = await arrive(cluster)
  await ada.edit('add', 'tent')
  const friends = [ada]
  while (friends.length < 6) friends.push(await arrive(cluster))
  const { owners: ids } = await ada.ask(async peer => peer.place(['packing', 'tent']))
  const owners = friends.filter(({ id }) => ids.includes(id)) as [Friend, Friend, Friend]
  const readers = friends.filter(({ id }) => !ids.includes(id)) as [Friend, Friend, Friend]
  return { cluster, friends, owners, readers }
}

async function expectList(friend: Friend, ids: readonly string[], isWhole: boolean) {
  const read = await friend.ask(peer => listOf(peer).entries())
  expect([read.entries.map(({ id }) => id), read.isWhole]).toEqual([ids, isWhole])
  expect([friend.shownIds, friend.screen?.isWhole]).toEqual([ids, isWhole])
}

describe.each([1, 2])('in seed %i', seed => {
  test('a browser owns its share at once', async () => {
    const { cluster, friends } = await room(seed)
    for (const friend of friends) {
      expect(await friend.ask(async peer => peer.status())).toMatchObject({
        state: 'up',
        settling: false
      })
      await expectList(friend, ['tent'], true)
    }
    expect(cluster.time.nowMs).toBeLessThan(minuteMs)
  })

  test('a list stays whole while its owners go one after the other', async () => {
    const { cluster, friends } = await room(seed)
    for (const friend of friends) {
      friend.close()
      await cluster.run(3 * minuteMs)
      await expectList(await arrive(cluster), ['tent'], true)
    }
  })

  test('cached copies outlive all owners, and the list is not whole until an owner is back', async () => {
    const { cluster, owners, readers } = await room(seed)
    for (const owner of owners) owner.close()
    await cluster.run(4 * minuteMs)
    for (const reader of readers) await expectList(reader, ['tent'], false)

    for (const reader of readers) reader.close()
    for (const reader of readers) await reader.open()
    const newcomer = await arrive(cluster)
    await readers[0].edit('add', 'map')
    await cluster.run(5000)
    await expectList(newcomer, ['map', 'tent'], false)

    await owners[0].open()
    await cluster.run(minuteMs)
    await expectList(newcomer, ['map', 'tent'], true)
  })

  test('a newcomer to a deserted ring does not call the empty list whole', async () => {
    const { cluster, friends, readers } = await room(seed)
    for (const friend of friends) friend.close()
    const newcomer = await arrive(cluster)
    await cluster.run(4 * minuteMs)
    await expectList(newcomer, [], false)
    await expectList(await arrive(cluster), [], false)

    await readers[0].open()
    await cluster.run(minuteMs)
    expect([readers[0].shownIds, newcomer.shownIds]).toEqual([['tent'], ['tent']])
  })

  test('a cached delete outlives all owners, and beats a cached value', async () => {
    const { cluster, owners, readers } = await room(seed, 60 * minuteMs)
    readers[0].close()
    await owners[0].edit('delete', 'tent')
    await cluster.run(5000)
    for (const owner of owners) owner.close()
    await cluster.run(4 * minuteMs)
    await readers[0].open()
    await cluster.run(minuteMs)
    for (const reader of readers) await expectList(reader, [], false)
  })

  test('a cached copy does not bring back what was deleted and reaped', async () => {
    const { cluster, owners, readers } = await room(seed)
    readers[0].close()
    await owners[0].edit('delete', 'tent')
    readers[1].close()
    await cluster.run(6 * minuteMs)
    expect(cluster.keys(owners[0].id)).toEqual([])
    await readers[0].open()
    await cluster.run(20_000)
    for (const friend of [readers[0], ...owners]) await expectList(friend, [], true)
  })
})

test('the last member is up, and not isolated, after all others have left', async () => {
  const cluster = await simulateCluster({ peers: 2 })
  const others = cluster.peers
  const last = cluster.add()
  await cluster.settle()
  for (const peer of others)
    await cluster.ask(peer, leaving => leaving.leave()).catch(() => undefined)
  await cluster.run(minuteMs)
  expect(await cluster.ask(last, async peer => peer.status())).toMatchObject({
    state: 'up',
    members: 1
  })
})
