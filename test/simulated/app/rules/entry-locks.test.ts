/** The lock of an erased entry holds at each of several servers, also long after the delete. */
import { expect, test } from 'vitest'
import { EntryLocks } from '../../../../src/app/erasure/entry-locks.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { Stage } from './stage.ts'
import { limitOf } from './storage-limit.ts'

const key = ['customers', '1'] as const

test('full servers lock an entry whose tombstone is reaped, and each refuses its late edit', async () => {
  const stage = new Stage({ partitions: 8, tombstoneGraceMs: 60_000 })
  const { cluster } = stage
  const add = (): PeerId => stage.addBackEnd(({ peer }) => EntryLocks.of(peer), {})
  const servers = [add(), add(), add()] as const
  await cluster.comeUp()
  const { context } = await cluster.ask(servers[0], peer => peer.put(key, null, 'Cara'))
  await cluster.ask(servers[0], peer => peer.delete(key, context))
  await cluster.run(90_000)
  expect((await cluster.ask(servers[0], peer => peer.get(key))).siblings).toEqual([])

  const storages = servers.map(server => cluster.peer(server).storage)
  for (const storage of storages) storage.limit = limitOf(storage, storage.status().bytes)
  await cluster.ask(servers[0], peer => EntryLocks.of(peer).lock(keyBytes(key), []))
  for (const storage of storages) storage.limit = undefined
  await cluster.run(2000)

  for (const server of servers)
    await expect(cluster.ask(server, peer => peer.put(key, context, 'Cara'))).rejects.toMatchObject(
      {
        code: 'ERR_REJECTED'
      }
    )
  const created = await cluster.ask(servers[1], peer => peer.put(key, null, 'Dan'))
  await cluster.ask(servers[2], peer => peer.put(key, created.context, 'Dan Lee'))
})
