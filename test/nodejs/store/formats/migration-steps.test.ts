/**
 * The migration below the peer: what it leaves on the disk when a write fails, the disk is full, or
 * rows are damaged.
 */
import { describe, expect, test } from 'vitest'
import { memoryStorage } from '../../../../src/adapters/memory/memory-storage.ts'
import { systemRandom } from '../../../../src/adapters/system/system-random.ts'
import { StoreError } from '../../../../src/dynamo/core/errors.ts'
import type { Logger } from '../../../../src/dynamo/ports/logger.ts'
import type { Storage, StorageRow } from '../../../../src/dynamo/ports/storage.ts'
import { storedFormat } from '../../../../src/dynamo/core/stored-format.ts'
import { formatKey } from '../../../../src/dynamo/protocol/machine/meta-rows.ts'
import { encodeNumber } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { rowMigration } from '../../../../src/store/engine/disk/earlier-releases/row-migration.ts'
import { derivedRowsOf } from '../../../../src/store/engine/disk/derived-rows.ts'
import {
  loadStorageState,
  type StorageState
} from '../../../../src/store/engine/disk/storage-state.ts'
import { changedStorage } from '../../../setup/storage/changed-storage.ts'
import { rowsOnDisk } from '../../../setup/storage/disk-rows.ts'
import {
  clusterName,
  filled,
  readFixture,
  rowsOf,
  withMany
} from '../../../setup/first-format/fixture.ts'
import { bytes, errorOf } from '../../../setup/peers.ts'
import { rottingStorage } from '../../../setup/storage/rotting-storage.ts'

rowMigration.provide(
  () => import('../../../../src/store/engine/disk/earlier-releases/migration/migration.ts')
)

const fixture = readFixture()
const configuration = { cluster: clusterName, partitions: 1024, replicas: 3 }
const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1')
const small = (rows: Iterable<StorageRow>): readonly StorageRow[] =>
  [...rows].filter(({ key }) => !textOf(key).includes('large'))
/** Rows as text, which is compared much faster than bytes. */
const comparable = (rows: readonly StorageRow[]): readonly string[] =>
  rows.map(({ key, value }) => `${textOf(key)} = ${textOf(value)}`)
const contents = async (storage: Storage): Promise<readonly string[]> =>
  comparable(await rowsOnDisk(storage))

async function load(
  storage: Storage,
  { cluster = clusterName, logger }: { cluster?: string; logger?: Logger } = {}
): Promise<StorageState> {
  await storage.open()
  try {
    return await loadStorageState(storage, { ...configuration, cluster }, systemRandom(), {
      loadDerivedRows: async () => derivedRowsOf,
      ...(logger && { logger })
    })
  } finally {
    await storage.close()
  }
}

/** A disk whose process dies at a write: that one may still be stored, and no later one is. */
function dying(storage: Storage, atWrite: number, isStored: boolean): Storage {
  let writes = 0
  return changedStorage(storage, {
    write: async batch => {
      writes += 1
      if (writes < atWrite || (writes === atWrite && isStored)) await storage.write(batch)
      if (writes >= atWrite) throw new StoreError('ERR_IO', 'The process has died.')
    }
  })
}

async function migrated(rows: readonly StorageRow[]): Promise<readonly string[]> {
  const storage = await filled(memoryStorage(), rows)
  await load(storage)
  return contents(storage)
}

describe.each([
  ['a peer alone', small(withMany(fixture, 260))],
  ['a member with hints', rowsOf(fixture.cluster[0]?.rows ?? [])],
  ['a storage with rows of both formats', small(rowsOf(fixture.mixed.rows))]
])('the migration of %s', (_name, rows) => {
  test('ends with the same rows after a crash at any write, and another at the same write of the next start', async () => {
    const whole = await migrated(rows)
    const dies = (storage: Storage): Promise<boolean> =>
      load(storage).then(
        () => false,
        () => true
      )
    let [atWrite, hasDied] = [0, true]
    while (hasDied) {
      atWrite += 1
      for (const isStored of [false, true]) {
        const storage = await filled(memoryStorage(), rows)
        hasDied = await dies(dying(storage, atWrite, isStored))
        const left = await contents(storage)
        // The first release finds all its rows, or refuses a cluster that is not its own, or the
        // migration has ended.
        const isAsBefore = new Set([...left, ...comparable(rows)]).size === left.length
        const isClosed = left.some(row => row.startsWith('mcluster = ["(none'))
        expect(isAsBefore || isClosed || !left.some(row => row.startsWith('mseed-again'))).toBe(
          true
        )
        await dies(dying(storage, atWrite, isStored))
        await load(storage)
        expect(await contents(storage)).toEqual(whole)
      }
    }
    expect(atWrite).toBeGreaterThan(6)
  })

  test('happens once, and a later start writes nothing', async () => {
    const storage = await filled(memoryStorage(), rows)
    const { replica, epochLease, seed } = await load(storage)
    const again = await load(dying(storage, 1, false))
    expect(again).toMatchObject({ replica, epochLease, seed, isNew: false, mintingId: undefined })
    expect(comparable(rows)).toContain(`mreplica = ${replica}`)
  })
})

describe('a storage of the first format', () => {
  const rows = rowsOf(fixture.single.rows)

  test('is left as it was when the disk is too full, and is migrated once there is room', async () => {
    const many = [...withMany(fixture, 1000)]
    const storage = await filled(memoryStorage(), many)
    const before = await contents(storage)
    const bytesMax = storage.status().bytes * 2.95
    const full = changedStorage(storage, {
      write: async batch => {
        if (storage.status().bytes > bytesMax && batch.some(({ type }) => type === 'put'))
          throw new StoreError('ERR_QUOTA', 'It is full.')
        await storage.write(batch)
      }
    })
    expect(await errorOf(() => load(full))).toMatchObject({
      code: 'ERR_QUOTA',
      message: expect.stringMatching(/no room to migrate/) as string
    })
    expect(await contents(storage)).toEqual(before)
    await load(storage)
    expect(await contents(storage)).toEqual(await migrated(many))
  })

  test('is left as it was by a peer of another cluster', async () => {
    const storage = await filled(memoryStorage(), rows)
    expect(await errorOf(() => load(storage, { cluster: 'other' }))).toMatchObject({
      code: 'ERR_STORE_CLUSTER'
    })
    expect(await contents(storage)).toEqual(comparable(rows))
  })

  test('tells its progress in rising steps, and then its end', async () => {
    const told: unknown[] = []
    const quiet = (): void => undefined
    const logger: Logger = {
      debug: quiet,
      info: quiet,
      warn: (message, details) => void told.push(details?.['percent'] ?? message)
    }
    await load(await filled(memoryStorage(), small(withMany(fixture, 3000))), { logger })
    expect(told).toEqual([0, 10, 20, 30, 40, 50, 60, 70, 80, 90, 'the storage was migrated'])
  })

  test('gets its key pair from the spare row, and a damaged copy costs no other', async () => {
    const storage = await filled(rottingStorage(), rows)
    for (const key of ['mseed', 'mcluster', 'rplain']) storage.rot(bytes(key))
    await load(storage)
    expect(storage.rotten).toBe(1)
    const isOther = (row: string): boolean => !/^(r|t.*)plain = /s.test(row)
    await filled(storage, [{ key: bytes('rplain'), value: bytes('lost') }])
    expect((await contents(storage)).filter(isOther)).toEqual(
      (await migrated(rows)).filter(isOther)
    )
  })

  test('drafts a row again that was damaged before it had replaced the old one', async () => {
    const storage = await filled(rottingStorage(), rows)
    let isRotted = false
    const rotting = changedStorage(storage, {
      write: async batch => {
        await storage.write(batch)
        if (isRotted || !batch.some(({ key }) => textOf(key) === 'nrplain')) return
        isRotted = true
        storage.rot(bytes('nrplain'))
      }
    })
    await load(rotting)
    expect(isRotted).toBe(true)
    expect(await contents(storage)).toEqual(await migrated(rows))
  })

  test('is known by its copies when a repair has lost all meta rows, also after a crash', async () => {
    const isCopy = (row: string): boolean => row.startsWith('r')
    const storage = await filled(
      memoryStorage(),
      rows.filter(({ key }) => !textOf(key).startsWith('m'))
    )
    const repaired = changedStorage(storage, {
      status: () => ({ ...storage.status(), recovered: 1 })
    })
    await errorOf(() => load(dying(repaired, 2, false)))
    await load(storage)
    expect((await contents(storage)).filter(isCopy)).toEqual((await migrated(rows)).filter(isCopy))
  })
})

test('rows of a later format are refused by its number, and nothing is written', async () => {
  const storage = await filled(memoryStorage(), [
    { key: formatKey, value: encodeNumber(storedFormat + 1) }
  ])
  const before = await contents(storage)
  expect(await errorOf(() => load(storage))).toMatchObject({
    code: 'ERR_STORE_VERSION',
    message: expect.stringContaining(`has format ${storedFormat + 1}`) as string
  })
  expect(await contents(storage)).toEqual(before)
})
