/** The lock of an erased entry holds at each of several servers, also long after the delete. */
import { expect, test } from 'vitest'
import { EntryLocks } from '../../../../src/app/erasure/entry-locks.ts'
import { eraseEntryOn } from '../../../../src/app/erasure/erase-entry.ts'
import { boundsOf } from '../../../../src/app/history/stored.ts'
import { historyOfName } from '../../../../src/app/keys/history-names.ts'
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

test('a restore that brings deleted values back leaves an erased entry and its history out', async () => {
  const stage = new Stage({ partitions: 8, tombstoneGraceMs: 60_000 })
  const { cluster } = stage
  const server = stage.addBackEnd(({ peer }) => EntryLocks.of(peer), {})
  await cluster.comeUp()
  const recordOf = (id: string) =>
    [historyOfName('customers'), `${boundsOf('customers', id).from}1`] as const
  const keys = [key, recordOf('1'), ['customers', '2'], recordOf('2')] as const
  const backup = await cluster.ask(server, async peer => {
    for (const each of keys) await peer.put(each, null, 'old')
    const chunks: Uint8Array[] = []
    for await (const chunk of peer.export()) chunks.push(chunk)
    for (const each of keys.slice(2)) await peer.delete(each, (await peer.get(each)).context)
    await eraseEntryOn(async function* () {}, peer, { list: key[0] }, key[1])
    return Buffer.concat(chunks)
  })
  await cluster.run(200_000)
  const texts = await cluster.ask(server, async peer => {
    await peer.import(backup, { stale: 'restore' })
    return Promise.all(keys.map(async each => (await peer.get(each)).texts))
  })
  expect(texts).toEqual([[], [], ['old'], ['old']])
})
