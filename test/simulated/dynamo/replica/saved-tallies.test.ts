/** A start takes the tally of a long list from the disk, and never a stale one. */
import { expect, test } from 'vitest'
import { savedItemsMin } from '../../../../src/dynamo/protocol/feed/saved-tallies.ts'
import { prefixes, rowKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { indexOperation } from '../../../../src/dynamo/protocol/partition/index-rows.ts'
import { quietMs, visitQuietMs } from '../../../../src/dynamo/protocol/partition/partition-sums.ts'
import { savedTalliesOf, wrongHashes } from '../../../../src/simulation/checks/stored-hashes.ts'
import { distrustIndex } from '../../../../src/store/engine/disk/stored-index.ts'
import { ada, clusterOf } from '../../../setup/dynamo/cast.ts'
import { FeedReader, keyOf, list, manyItems, write } from '../feed/feed-reader.ts'

const items = savedItemsMin + 10

/** Ada has stopped. Her list was quiet already when its first reader came. */
async function stoppedWithTally(replicas: number | 'all' = 3) {
  const cluster = await clusterOf(1, { replicas })
  await write(cluster, ada, manyItems(items), 2 * quietMs)
  const reader = await new FeedReader(cluster).start(ada)
  reader.stop()
  await cluster.stop(ada)
  const { storage } = cluster.peer(ada)
  expect(savedTalliesOf(storage)).toMatchObject([{ items }])
  const start = async (): Promise<void> => {
    cluster.start(ada)
    await cluster.settle()
  }
  const expectRightTally = async (count: number): Promise<void> => {
    await reader.start(ada, 3 * quietMs)
    expect(Object.keys(reader.copy)).toHaveLength(count)
    expect(savedTalliesOf(storage)).toMatchObject([{ itemsWithValue: count }])
    expect(wrongHashes(cluster)).toEqual([])
  }
  return { cluster, reader, storage, start, expectRightTally }
}

test('a reader resumes without a scan of the list, also after a run that had no reader', async () => {
  const { cluster, reader, storage, start, expectRightTally } = await stoppedWithTally()
  let scans = 0
  const scan = storage.scan.bind(storage)
  storage.scan = range => {
    if (range.prefix[0] === prefixes.row[0] && range.prefix.length > 1) scans += 1
    return scan(range)
  }
  await start()
  await write(cluster, ada, { item0: undefined })
  await cluster.stop(ada)
  await start()
  await expectRightTally(items - 1)
  expect([reader.named, reader.resets, scans]).toEqual([['item0'], 0, 0])
})

test('a full replica that is closed soon after an edit has saved its tally', async () => {
  const { cluster, storage, start } = await stoppedWithTally('all')
  await start()
  await write(cluster, ada, { item0: undefined }, 2 * visitQuietMs)
  cluster.crash(ada)
  expect(savedTalliesOf(storage)).toMatchObject([{ itemsWithValue: items - 1 }])
  expect(wrongHashes(cluster)).toEqual([])
})

test.each([
  [3, quietMs],
  ['all', visitQuietMs]
] as const)(
  'a crash in a write or a save leaves no stale tally, with N = %s',
  async (n, saveMs) => {
    const { cluster, reader, storage, start, expectRightTally } = await stoppedWithTally(n)
    await start()
    const saved = new Set<number>()
    for (const waitMs of [0, 1, 2, 4, 8, 16, 1000].flatMap(ms => [ms, saveMs + ms])) {
      void cluster
        .peer(ada)
        .call(peer => peer.update([list, 'item0'], () => `after ${waitMs}`))
        .catch(() => undefined)
      await cluster.run(waitMs)
      cluster.crash(ada)
      saved.add(savedTalliesOf(storage).length)
      expect(wrongHashes(cluster)).toEqual([])
      await start()
      await expectRightTally(items)
      expect(reader.resets).toBe(0)
    }
    expect(saved).toEqual(new Set([0, 1]))
  }
)

test('a write before the logs are loaded outdates the tally', async () => {
  const { cluster, storage, start, expectRightTally } = await stoppedWithTally()
  const written = Promise.withResolvers<void>()
  const scan = storage.scan.bind(storage)
  storage.scan = async function* (range) {
    if (range.prefix[0] === prefixes.log[0]) await written.promise
    yield* scan(range)
  }
  await start()
  await write(cluster, ada, { early: '1' })
  written.resolve()
  await expectRightTally(items + 1)
})

test('a disk that is restored has the tally of its own rows', async () => {
  const { cluster, storage, start, expectRightTally } = await stoppedWithTally()
  const before = storage.snapshot()
  await start()
  await write(cluster, ada, { later: '1' })
  await expectRightTally(items + 1)
  await cluster.stop(ada)
  storage.restore(before)
  await start()
  await expectRightTally(items)
})

test.each([
  ['a salvage', distrustIndex],
  ['the verification of the sums', [indexOperation(keyOf('item0'), undefined)]]
])('a list is counted again after %s has found a loss', async (_, operations) => {
  const { storage, start, expectRightTally } = await stoppedWithTally()
  storage.tamper({ type: 'delete', key: rowKey(keyOf('item0')) })
  for (const operation of operations) storage.tamper(operation)
  await start()
  await expectRightTally(items - 1)
})

test('a list is counted again after a read has found a damaged row', async () => {
  const { cluster, storage, start, expectRightTally } = await stoppedWithTally()
  storage.flip(rowKey(keyOf('item0')))
  await start()
  await cluster.ask(ada, peer => peer.range(list))
  await expectRightTally(items - 1)
})
