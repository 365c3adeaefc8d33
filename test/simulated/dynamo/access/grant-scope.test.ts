/** How far a grant for a room and an exact grant reach, at the device and at the servers. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import type { KeyInput } from '../../../../src/store/api/keys.ts'
import { ada } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own, type GuardedCluster } from '../../authority.ts'
import { enter, names } from '../presence/rooms.ts'

/** The rooms in which the client sees a member. */
async function roomsOpenTo(
  cluster: GuardedCluster,
  client: PeerId,
  rooms: readonly string[]
): Promise<readonly string[]> {
  const guests = []
  for (const room of rooms) {
    await enter(cluster, ada, 'A', room)
    guests.push(await enter(cluster, client, room, room))
  }
  await cluster.run(1000)
  return guests.filter(guest => names(guest).split(',').includes('A')).map(({ name }) => name)
}

describe('a grant for rooms', () => {
  const rooms = [
    'hall',
    'hall:staff',
    'hall/staff',
    'hall/staff:2',
    'hall:@yjs',
    'hall:@yjs:staff',
    ':presence:hall',
    'cellar'
  ]

  test.each([
    [':presence:hall', ['hall', 'hall:@yjs']],
    [':presence:hall/', ['hall/staff', 'hall/staff:2']],
    [':presence', rooms]
  ])('%s opens the rooms that it names, and no key or list', async (prefix, opened) => {
    const cluster = await guardedCluster(1)
    const client = await cluster.client(own(prefix))
    expect(await roomsOpenTo(cluster, client, rooms)).toEqual(opened)
    const keys: readonly KeyInput[] = [
      prefix,
      `${prefix}/file`,
      `${prefix}:file`,
      [prefix, 'file'],
      ':presence:hall'
    ]
    const calls = keys.flatMap(key => [
      (peer: Peer) => peer.put(key, null, 'data'),
      (peer: Peer) => peer.get(key)
    ])
    for (const call of [...calls, (peer: Peer) => peer.range(prefix)])
      expect(await cluster.code(client, call)).toBe('ERR_FORBIDDEN')
    expect(cluster.keys(ada)).toEqual([])
  })
})

describe('an exact grant', () => {
  test('covers its item, and no other key with that path or below it', async () => {
    const cluster = await guardedCluster(1)
    const client = await cluster.client({
      grants: [{ prefix: ['cart', '4/a'], exact: true, read: true, write: true }]
    })
    await cluster.ask(client, peer => peer.update(['cart', '4/a'], () => 'milk'))
    expect((await cluster.ask(ada, peer => peer.get(['cart', '4/a']))).texts).toEqual(['milk'])
    const others: readonly KeyInput[] = [
      ['cart', '4/a:b'],
      ['cart', '4/a/b'],
      ['cart/4', 'a'],
      ['cart/4/a', 'b'],
      'cart/4/a'
    ]
    for (const key of others)
      expect(await cluster.code(client, peer => peer.put(key, null, 'x'))).toBe('ERR_FORBIDDEN')
    for (const list of ['cart', 'cart/4/a'])
      expect(await cluster.code(client, peer => peer.range(list))).toBe('ERR_FORBIDDEN')
  })

  test('opens the room of its name alone', async () => {
    const cluster = await guardedCluster(1)
    const client = await cluster.client({
      grants: [{ prefix: 'hall', exact: true, read: true, write: true }]
    })
    expect(await roomsOpenTo(cluster, client, ['hall', 'hall:staff', 'hall/staff'])).toEqual([
      'hall'
    ])
  })

  test('keeps the bound on its list', async () => {
    const cluster = await guardedCluster(1)
    await cluster.ask(ada, peer => peer.put(['seats', '1'], null, 'taken'))
    const client = await cluster.client({
      grants: [{ prefix: ['seats', '2'], exact: true, write: true, itemsMax: 1 }]
    })
    expect(await cluster.code(client, peer => peer.put(['seats', '2'], null, 'mine'))).toBe(
      'ERR_LIST_FULL'
    )
  })
})
