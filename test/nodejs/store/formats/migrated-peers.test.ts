/** Real peers on storages that the first release wrote. */
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  asContext,
  filesystemStorage,
  json,
  memoryStorage,
  type Peer,
  type PeerOptions,
  type Storage
} from '../../../../src/entry/nodejs.ts'
import { repairData } from '../../../../src/platforms/nodejs/nodejs-repair.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { changedStorage } from '../../../setup/storage/changed-storage.ts'
import {
  clusterEntries,
  clusterName,
  filled,
  readFixture,
  requestIds,
  rowsOf,
  withMany,
  type DumpedPeer
} from '../../../setup/first-format/fixture.ts'
import { oddKeys } from '../../../setup/first-format/odd-keys.ts'
import {
  addressOf,
  errorOf,
  keyTexts,
  reachableMembers,
  startPeer,
  temporaryFolder
} from '../../../setup/peers.ts'
import { long } from '../../../setup/sample.ts'
import { eventually, until } from '../../../setup/until.ts'

const fixture = readFixture()
const secret = 'a secret that the first release did not have'
const diskOf = ({ rows }: DumpedPeer): Promise<Storage> => filled(memoryStorage(), rowsOf(rows))
const start = (storage: Storage | string, options: Partial<PeerOptions> = {}): Promise<Peer> =>
  startPeer({ cluster: clusterName, storage, ...options })
const textsOf = async (
  peer: Peer,
  key: Parameters<Peer['get']>[0]
): Promise<readonly (string | undefined)[]> => (await peer.get(key)).texts.toSorted()

async function folderOf({ rows }: DumpedPeer): Promise<string> {
  const folder = await temporaryFolder()
  await filled(filesystemStorage(folder), rowsOf(rows))
  return folder
}

describe('a peer alone', () => {
  test('finds odd keys, and those that were entries also through their collection', async () => {
    const peer = await start(await diskOf(fixture.single))
    expect(peer.peerId).toBe(fixture.single.peerId)
    for (const [index, { key, entry }] of oddKeys.entries()) {
      expect(await textsOf(peer, key)).toEqual([String(index)])
      if (entry === undefined) continue
      const collection = peer.collection(entry[0], {
        codec: json<number>(),
        merge: 'last-write-wins'
      })
      expect((await collection.get(entry[1])).values).toEqual([index])
    }
  })

  test('has siblings, deletes and large values under both keys, and a write to one leaves the other', async () => {
    const peer = await start(await diskOf(fixture.single))
    for (const keyOf of [
      (name: string, id: string) => `${name}:${id}`,
      (name: string, id: string) => [name, id] as const
    ]) {
      expect(await textsOf(peer, keyOf('cart', '42'))).toEqual(['["milk"]', '["tea"]'])
      expect(await textsOf(peer, keyOf('loose', '1'))).toEqual(['1', '3'])
      expect((await peer.get(keyOf('cart', 'gone'))).siblings.map(({ value }) => value)).toEqual([
        undefined
      ])
      expect(await textsOf(peer, keyOf('large', '1'))).toEqual(
        ['a', 'b'].map(fill => fill.repeat(600_000))
      )
      await peer.put(keyOf('large', '1'), (await peer.get(keyOf('large', '1'))).context, 'small')
      expect(await textsOf(peer, keyOf('large', '1'))).toEqual(['small'])
    }
    // A binary key and an entry that are one key now both keep their values.
    expect(await textsOf(peer, ['both', 'x'])).toEqual(['["binary"]', '["old"]'])
  })

  test('lists each key once, until its entry is written through the collection', async () => {
    const peer = await start(await diskOf(fixture.single))
    const count = rowsOf(fixture.single.rows).filter(
      ({ key }) => key[0] === 'r'.charCodeAt(0)
    ).length
    expect(await keyTexts(peer)).toHaveLength(count)
    let listed = 0
    for await (const _key of peer.keys({ limit: count - 1 })) listed += 1
    expect(listed).toBe(count - 1)
    await peer.put(['cart', '1'], null, '["new"]')
    expect(await keyTexts(peer)).toHaveLength(count + 1)
  })

  test('takes an old context for either key of its entry, and for no other', async () => {
    const peer = await start(await diskOf(fixture.single))
    const [halfSeen, empty] = [asContext(fixture.tokens.halfSeen), asContext(fixture.tokens.empty)]
    for (const key of ['cart:42', ['cart', '42']] as const) {
      await peer.put(key, halfSeen, '["new"]')
      expect(await textsOf(peer, key)).toEqual(['["new"]', '["tea"]'])
    }
    await peer.put(['cart', 'unwritten'], empty, '["first"]')
    const foreign = { code: 'ERR_CONTEXT_FOREIGN' }
    expect(await errorOf(() => peer.put(['cart', '1'], halfSeen, 'x'))).toMatchObject(foreign)
    // The two keys have gone separate ways, so a context that is read now holds for one of them
    // only.
    expect(
      await errorOf(async () => peer.put(['cart', '42'], (await peer.get('cart:42')).context, 'x'))
    ).toMatchObject(foreign)
  })

  test('refuses an old context once it has a secret, because anybody could have made it', async () => {
    const peer = await start(await diskOf(fixture.single), { secret })
    expect(
      await errorOf(() => peer.put('cart:42', asContext(fixture.tokens.halfSeen), 'x'))
    ).toMatchObject({
      code: 'ERR_CONTEXT_FOREIGN',
      message: expect.stringContaining('without its secret. Read again') as string
    })
  })

  test('keeps writes apart whose ids differ in the last digit, and counts a retry of one once', async () => {
    const peer = await start(await diskOf(fixture.single))
    await peer.put('ids', null, 'same', { requestId: requestIds[1] })
    expect(await textsOf(peer, 'ids')).toEqual(['same', 'same'])
  })

  test('keeps what the second release wrote, beside what that could not read', async () => {
    const peer = await start(await diskOf(fixture.mixed))
    for (const key of ['plain', 'cart:1', 'new:key'])
      expect(await textsOf(peer, key)).toEqual(['["later"]'])
    expect(await textsOf(peer, 'cart:42')).toEqual(['["milk"]', '["tea"]'])
    expect(await textsOf(peer, ['cart', '42'])).toEqual(['["later"]', '["milk"]', '["tea"]'])
    expect(await textsOf(peer, ['new', 'key'])).toEqual([])
  })
})

describe('a folder', () => {
  test('that has reached its limit is migrated all the same, and keeps the label that the second release accepts', async () => {
    const folder = await folderOf(fixture.single)
    const peer = await start(folder, { storageBytesMax: 1_300_000 })
    expect(await textsOf(peer, ['cart', '1'])).toEqual(['["old"]'])
    expect(await errorOf(() => peer.put('more', null, 'x'))).toMatchObject({ code: 'ERR_QUOTA' })
    expect(await readFile(join(folder, 'FORMAT'), 'utf8')).toMatch(/^dynamesh storage format 1\n/)
  })

  test('is described and salvaged as it is, and migrated afterwards', async () => {
    const folder = await folderOf(fixture.single)
    await rm(join(folder, 'FORMAT'))
    const repair = await repairData(folder)
    expect(repair).toMatchObject({
      peerId: fixture.single.peerId,
      cluster: clusterName,
      isWhole: true,
      keys: 21
    })
    await repair.apply()
    await repair.end()
    const peer = await start(folder)
    expect([peer.peerId, await textsOf(peer, ['cart', '1'])]).toEqual([
      fixture.single.peerId,
      ['["old"]']
    ])
  })
})

describe('five peers, one of which had missed writes and deletes', () => {
  const ids = Array.from({ length: clusterEntries }, (_, id) => id)
  const keys = ids.flatMap(id =>
    [`cart:${id}`, ['cart', String(id)] as const].map(key => ({ id, key }))
  )
  const valueOf = (id: number): string | undefined => ['["first"]', '["second"]', undefined][id % 3]

  async function expectAgreement(
    peers: readonly Peer[],
    expected: (id: number, isPlain: boolean) => string | undefined
  ): Promise<void> {
    await until(() => peers.every(peer => reachableMembers(peer) === peers.length))
    await eventually(() => {
      expect(peers.flatMap(peer => peer.status().hints)).toEqual([])
      // Each key is on its three owners, and nowhere else.
      expect(peers.reduce((sum, peer) => sum + peer.status().keys, 0)).toBe(3 * keys.length)
    }, 200)
    for (const { id, key } of keys) {
      const { siblings } = await (peers[id % peers.length] as Peer).get(key, { r: 3 })
      expect([key, siblings.map(({ value }) => value && Buffer.from(value).toString())]).toEqual([
        key,
        [expected(id, typeof key === 'string')]
      ])
    }
    expect(peers.flatMap(peer => peer.status().misconduct)).toEqual([])
  }

  test('form their cluster again when all start at once, now with a secret', async () => {
    const peers = await Promise.all(
      fixture.cluster.map(async dumped => start(await diskOf(dumped), { secret }))
    )
    for (const peer of peers.slice(1)) peer.join([addressOf(peers[0] as Peer)])
    await expectAgreement(peers, valueOf)
  })

  test(
    'do not call an entry absent that is still on its way to the owners of its new key',
    long,
    async () => {
      // As in a larger cluster, no owner of the new key has the plain one: only the last peer has
      // `many:0` to `many:19`.
      const [others, last] = [fixture.cluster.slice(0, -1), fixture.cluster.at(-1) as DumpedPeer]
      const disk = await filled(await diskOf(last), [...withMany(fixture, 20)].slice(-20))
      const handoff = Promise.withResolvers<void>()
      const slow = changedStorage(disk, {
        write: async batch => {
          if (
            batch.some(
              ({ type, key }) =>
                type === 'put' && key[0] === prefixes.hint[0] && Buffer.from(key).includes('many')
            )
          )
            await handoff.promise
          await disk.write(batch)
        }
      })
      const holder = await start(slow)
      const peers = await Promise.all(
        others.map(async dumped => start(await diskOf(dumped), { join: [addressOf(holder)] }))
      )
      const reader = peers[0] as Peer
      const id = String(
        ids
          .slice(0, 20)
          .find(each => !holder.place(['many', String(each)]).owners.includes(holder.peerId))
      )
      try {
        await until(() =>
          peers.every(
            peer =>
              reachableMembers(peer) === 5 &&
              peer.status().hints.every(({ target }) => target === holder.peerId)
          )
        )
        for (const peer of peers) {
          // The read either reaches the last peer as a fallback, or says that it does not know.
          const read = await peer.get(['many', id], { timeoutMs: 500 }).catch(() => undefined)
          expect(read?.texts).not.toEqual([])
        }
      } finally {
        handoff.resolve()
      }
      await eventually(async () => expect(await textsOf(reader, ['many', id])).toEqual(['["old"]']))
      await eventually(async () => expect(await textsOf(reader, ['many', 'unwritten'])).toEqual([]))
    }
  )

  test('upgraded one by one, bring back nothing that was replaced or deleted meanwhile', async () => {
    const peers: Peer[] = []
    const upgrade = async (dumped: DumpedPeer): Promise<void> =>
      void peers.push(await start(await diskOf(dumped), { join: peers.slice(0, 1).map(addressOf) }))
    for (const dumped of fixture.cluster.slice(0, -1)) await upgrade(dumped)
    const [first] = peers as [Peer]
    await until(() => peers.every(peer => reachableMembers(peer) === peers.length))
    await eventually(async () => expect(await textsOf(first, ['cart', '0'])).toEqual(['["first"]']))
    await eventually(async () =>
      expect(await textsOf(first, ['cart', '1'])).toEqual(['["second"]'])
    )
    await first.delete(['cart', '0'], (await first.get(['cart', '0'])).context)
    await first.put(['cart', '1'], (await first.get(['cart', '1'])).context, '["third"]')
    await upgrade(fixture.cluster.at(-1) as DumpedPeer)
    await expectAgreement(peers, (id, isPlain) =>
      isPlain || id > 1 ? valueOf(id) : [undefined, '["third"]'][id]
    )
  })

  // It waits for the shortest grace period that there is.
  test(
    'of which one is upgraded later than the grace period bring back nothing either',
    { ...long, timeout: 240_000 },
    async () => {
      const peers: Peer[] = []
      const upgrade = async (dumped: DumpedPeer): Promise<void> =>
        void peers.push(
          await start(await diskOf(dumped), {
            join: peers.slice(0, 1).map(addressOf),
            tombstoneGraceMs: 60_000
          })
        )
      const late = fixture.cluster.at(-1) as DumpedPeer
      for (const dumped of fixture.cluster.slice(0, -1)) await upgrade(dumped)
      const [first] = peers as [Peer]
      await until(() => peers.every(peer => reachableMembers(peer) === peers.length))
      await first.evict(late.peerId, { force: true })
      const written = keys.flatMap(({ id, key }) => (valueOf(id) === undefined ? [] : [key]))
      for (const key of written)
        await eventually(async () => expect(await textsOf(first, key)).not.toEqual([]))
      for (const key of written) await first.delete(key, (await first.get(key)).context)
      const siblingsAt = async (peer: Peer): Promise<number> =>
        (await Promise.all(written.map(key => peer.get(key)))).flatMap(({ siblings }) => siblings)
          .length
      // Reaping takes longer than `until` waits.
      await expect
        .poll(() => peers.every(peer => peer.status().keys === 0), {
          timeout: 300_000,
          interval: 500
        })
        .toBe(true)
      await upgrade(late)
      await until(() =>
        peers.every(
          peer =>
            reachableMembers(peer) === peers.length &&
            peer.members().every(({ status }) => status === 'up')
        )
      )
      await until(() => peers.every(peer => peer.status().keys === 0))
      expect(await Promise.all(peers.map(siblingsAt))).toEqual(peers.map(() => 0))
    }
  )
})
