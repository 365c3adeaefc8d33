/**
 * How long a peer with a large storage waits until it can compare itself with others, and what it
 * reads meanwhile.
 */
import { rm } from 'node:fs/promises'
import { filesystemStorage } from '../../../src/adapters/filesystem/filesystem-storage.ts'
import { position } from '../../../src/dynamo/core/ring/position.ts'
import { recordHashBytes } from '../../../src/dynamo/core/versions/record-hash.ts'
import type { Storage, StorageOperation, StorageRow } from '../../../src/dynamo/ports/storage.ts'
import type { Effect } from '../../../src/dynamo/protocol/machine/effect.ts'
import { Io } from '../../../src/dynamo/protocol/machine/io.ts'
import { spawn } from '../../../src/dynamo/protocol/machine/task.ts'
import { indexOperation } from '../../../src/dynamo/protocol/partition/index-rows.ts'
import { KeyIndex } from '../../../src/dynamo/protocol/partition/key-index.ts'
import { prefixes, rowKey } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../src/dynamo/protocol/replica/value-row-writes.ts'
import { storedHashes } from '../../../src/store/engine/disk/stored-index.ts'
import { newFolder } from '../../setup/folders.ts'
import { cpuUs, keyOf, partitions, rowOf } from './sample.ts'

const now = { ms: 0, wallMs: 0 }

export async function printStart(keys: number): Promise<void> {
  const folder = newFolder('bench')
  const storage = filesystemStorage(folder, { reserveBytes: 0 })
  try {
    await storage.open()
    for (let from = 0; from < keys; from += 1000)
      await storage.write(pageOf(from, Math.min(from + 1000, keys)))
    console.log(`\n## Start with ${keys.toLocaleString('en')} keys on disk, values of 100 bytes\n`)
    console.log('until all partitions can be compared | ms | processor ms | rows read | bytes read')
    console.log('--- | --- | --- | --- | ---')
    await reopen(storage)
    await printOne('after a repair, without sums: index rows', storage)
    await reopen(storage)
    await printOne(
      'after a stop in good order, or a crash while nothing was written: sums',
      storage
    )
    await writeToEveryPartition(storage, keys)
    await reopen(storage)
    await printOne('after a crash with writes to every partition: marks and index rows', storage)
    await printValues(storage)
  } finally {
    await storage.close()
    await rm(folder, { recursive: true, force: true })
  }
}

/**
 * Rewrites keys until every partition is dirty, like a peer that is killed before it saves any sum.
 */
async function writeToEveryPartition(storage: Storage, keys: number): Promise<void> {
  const index = new KeyIndex(new Io(0), partitions, await storedHashes(storage))
  const written = new Set<number>()
  for (let each = 0; each < keys && written.size < partitions; each++) {
    const [key, row] = [keyOf(each), rowOf(each, 1)]
    const { operations } = index.change(key, row, row)
    const partition = index.trie.partitionOf(position(key))
    if (written.has(partition)) continue
    written.add(partition)
    await storage.write([{ type: 'put', key: rowKey(key), value: encodeRow(row) }, ...operations])
  }
}

async function reopen(storage: Storage): Promise<void> {
  await storage.close()
  await storage.open()
}

/** Starts an index, lets it find all sums, and stops it cleanly. */
async function printOne(how: string, storage: Storage): Promise<void> {
  const [startMs, startUs] = [performance.now(), cpuUs()]
  const sums = await storedHashes(storage)
  const read = { rows: sums.rows.length, bytes: bytesOf(sums.rows) }
  const io = new Io(0)
  const index = new KeyIndex(io, partitions, sums)
  let effects = io.begin(now)
  spawn(index.run())
  while (!index.isComplete) {
    const scans = effects.filter(effect => effect.kind === 'scan')
    effects = io.begin(now)
    for (const scan of scans) {
      const rows = await scanned(storage, scan)
      read.rows += rows.length
      read.bytes += bytesOf(rows)
      scan.done(rows)
    }
  }
  const [ms, us] = [performance.now() - startMs, cpuUs() - startUs]
  console.log(
    `${how} | ${ms.toFixed(0)} | ${(us / 1000).toFixed(0)} | ${read.rows.toLocaleString('en')} | ${(read.bytes / 1e6).toFixed(2)} MB`
  )
  const rest = io.begin(now)
  index.hashes.flush()
  for (let effect = rest.shift(); effect !== undefined; effect = rest.shift()) {
    if (effect.kind !== 'write') continue
    await storage.write(effect.batch)
    effect.done?.()
  }
}

async function printValues(storage: Storage): Promise<void> {
  await reopen(storage)
  const [startMs, startUs] = [performance.now(), cpuUs()]
  let [rows, bytes] = [0, 0]
  for await (const { key, value } of storage.scan({ prefix: prefixes.row })) {
    rows += 1
    bytes += key.length + value.length
  }
  const [ms, us] = [performance.now() - startMs, cpuUs() - startUs]
  console.log(
    `for comparison, only reading all values | ${ms.toFixed(0)} | ${(us / 1000).toFixed(0)} | ${rows.toLocaleString('en')} | ${(bytes / 1e6).toFixed(2)} MB`
  )
}

async function scanned(
  storage: Storage,
  { prefix, after, before, limit }: Extract<Effect, { kind: 'scan' }>
): Promise<readonly StorageRow[]> {
  const rows: StorageRow[] = []
  for await (const row of storage.scan({
    prefix,
    limit,
    ...(after === undefined ? {} : { after }),
    ...(before === undefined ? {} : { before })
  }))
    rows.push(row)
  return rows
}

function bytesOf(rows: readonly StorageRow[]): number {
  return rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
}

function pageOf(from: number, to: number): readonly StorageOperation[] {
  return Array.from({ length: to - from }, (_, offset) => from + offset).flatMap(index => {
    const key = keyOf(index)
    const row = rowOf(index, 1)
    return [
      { type: 'put' as const, key: rowKey(key), value: encodeRow(row) },
      indexOperation(key, recordHashBytes(row.record))
    ]
  })
}
