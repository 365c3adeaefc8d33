import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { metaKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { readBackup } from '../../../../src/store/sync/device/backup-reader.ts'
import type { BackupProgress } from '../../../../src/store/api/device.ts'
import { ada, ben, clusterOf, cutOff, holders } from '../../../setup/dynamo/cast.ts'

async function listed<Item>(items: AsyncIterable<Item>): Promise<readonly Item[]> {
  const list: Item[] = []
  for await (const item of items) list.push(item)
  return list
}

const backupOf = (cluster: Cluster, name: PeerId): Promise<readonly Uint8Array[]> =>
  cluster.ask(name, peer => listed(peer.export()))

async function valuesOf(cluster: Cluster, ...keys: readonly string[]): Promise<readonly string[]> {
  const values: string[] = []
  for (const key of keys) values.push((await cluster.get(ada, key)).values.join())
  return values
}

test('a backup refills a new cluster of another size, with siblings, large copies and progress', async () => {
  const options = { partBytesMax: 300, trace: false }
  const lost = await clusterOf(1, options)
  const keys = Array.from({ length: 150 }, (_, number) => `key${number}`)
  for (const key of keys) await lost.put(ada, key, key)
  for (const letter of 'abcd') await lost.put(ada, 'key0', letter.repeat(200))
  const backup = await backupOf(lost, ada)
  const cluster = await clusterOf(5, { ...options, seed: 2 })
  const progress: BackupProgress[] = []
  const result = await cluster.ask(ben, peer => {
    peer.addEventListener('backup:progress', ({ detail }) => progress.push(detail))
    return peer.import(backup)
  })
  expect(result).toEqual({ copies: 150, skipped: 0 })
  expect(progress.some(({ copiesDone, copies }) => copiesDone > 0 && copiesDone < copies)).toBe(
    true
  )
  expect(progress.at(-1)).toEqual({ direction: 'import', copiesDone: 150, copies: 150 })
  expect(divergences(cluster, keys)).toEqual([])
  for (const key of keys)
    expect(cluster.copy(cluster.owners(key)[0] ?? ada, key)).toEqual(lost.copy(ada, key))
})

test('a restored disk mints no dot twice, and undoes no later write or delete', async () => {
  const cluster = await clusterOf(2)
  const [cart, note] = [
    await cluster.put(ada, 'cart', 'old'),
    await cluster.put(ada, 'note', 'old')
  ]
  const backup = await backupOf(cluster, ada)
  const seeds = cluster.peer(ada).storage.rows(metaKey('seed'))
  expect(seeds.map(({ value }) => Buffer.concat(backup).includes(Buffer.from(value)))).toEqual([
    false
  ])
  await cluster.put(ada, 'cart', 'after the backup', { context: cart.context })
  await cluster.delete(ada, 'note', note.context)
  await cutOff(cluster, ada)
  cluster.crash(ada)
  cluster.peer(ada).storage.wipe()
  cluster.start(ada)
  await cluster.ask(ada, peer => peer.import(backup))
  expect(cluster.copyValues(ada, 'note')).toEqual(['old'])
  await cluster.put(ada, 'cart', 'after the restore', { context: cart.context })
  cluster.heal()
  await cluster.settle()
  await cluster.ask(ada, peer => peer.import(backup))
  expect(await valuesOf(cluster, 'cart', 'note')).toEqual([
    'after the backup,after the restore',
    ''
  ])
})

test('an old backup brings back a reaped delete only on request, and its unsent writes can be taken alone', async () => {
  const cluster = await clusterOf(2, { tombstoneGraceMs: 60_000, trace: false })
  const { context } = await cluster.put(ada, 'deleted', 'old')
  const ofServer = await backupOf(cluster, ada)
  const tab = cluster.add({ durable: false, settleMs: 60_000 })
  await cluster.get(tab, 'deleted')
  await cutOff(cluster, tab)
  await cluster.ask(tab, peer => peer.put('unsent', null, 'draft'))
  const ofTab = await backupOf(cluster, tab)
  await cluster.delete(ada, 'deleted', context)
  expect(await cluster.runUntil(() => holders(cluster, 'deleted').length === 0, 300_000)).toBe(true)
  // Owners remember a reaped key for a while, but not over a restart.
  for (const peer of [ada, ben]) await cluster.restart(peer)
  await expect(cluster.ask(ada, peer => peer.import(ofServer))).rejects.toMatchObject({
    code: 'ERR_BACKUP_STALE',
    outcome: 'none'
  })
  for (const backup of [ofServer, ofTab])
    await cluster.ask(ada, peer => peer.import(backup, { stale: 'skip' }))
  expect(await valuesOf(cluster, 'deleted', 'unsent')).toEqual(['', 'draft'])
  await cluster.ask(ada, peer => peer.import(ofServer, { stale: 'restore' }))
  expect(await valuesOf(cluster, 'deleted')).toEqual(['old'])
})

test('of the kept copies in a fresh backup, only those that no reaped delete can cover are taken', async () => {
  const lost = await clusterOf(1, { tombstoneGraceMs: 60_000 })
  const tab = lost.add({ durable: false, settleMs: 600_000 })
  await lost.ask(tab, peer => peer.put('old', null, 'a'))
  await lost.run(60_000)
  await lost.ask(tab, peer => peer.put('young', null, 'b'))
  const backup = await backupOf(lost, tab)
  const cluster = await clusterOf(1, { tombstoneGraceMs: 60_000, seed: 2 })
  await cluster.run(61_000)
  expect(await cluster.ask(ada, peer => peer.import(backup))).toEqual({ copies: 1, skipped: 1 })
  expect(cluster.keys(ada)).toEqual(['young'])
})

test('every cut, every changed byte, a missing block and a tail are noticed, and no damaged copy is stored', async () => {
  const [cluster, empty] = [await clusterOf(1), await clusterOf(1, { seed: 2 })]
  await cluster.put(ada, 'cart', 'milk')
  const chunks = await backupOf(cluster, ada)
  const bytes = Buffer.concat(chunks)
  const broken = [...bytes].flatMap((byte, at) => [bytes.subarray(0, at), bytes.with(at, byte ^ 1)])
  for (const backup of [...broken, chunks.toSpliced(1, 1), [...chunks, Uint8Array.of(0)]])
    await expect(listed(readBackup(backup))).rejects.toMatchObject({ code: 'ERR_BACKUP_CORRUPT' })
  await expect(
    empty.ask(ada, peer => peer.import(bytes.with(bytes.indexOf('milk'), 0)))
  ).rejects.toMatchObject({ outcome: 'none' })
  await expect(empty.ask(ada, peer => peer.import('a file name' as never))).rejects.toMatchObject({
    code: 'ERR_OPTIONS'
  })
  expect(empty.keys(ada)).toEqual([])
  await expect(empty.ask(ada, peer => peer.import(bytes.subarray(0, -1)))).rejects.toMatchObject({
    outcome: 'indeterminate'
  })
})
