/** Dropped rows give their space back to the disk: the folder shrinks. */
import { readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { filesystemStorage } from '../../../src/adapters/filesystem/filesystem-storage.ts'
import type { Storage } from '../../../src/dynamo/ports/storage.ts'
import { GarbageSamples } from '../../../src/adapters/filesystem/garbage-samples.ts'
import { newFolder } from '../../setup/folders.ts'

const rows = 16_000
const keyOf = (row: number): Uint8Array =>
  new TextEncoder().encode(`r${String(row * 7919).padStart(9, '0')}`)
const value = new Uint8Array(500)
const isDropped = (row: number): boolean => row % 3 === 0
const reclaimRows = 2000

let folder = ''
let storage: Storage

beforeEach(async () => {
  folder = newFolder('reclaim')
  storage = filesystemStorage(folder, {})
  await storage.open()
})

afterEach(async () => {
  await storage.close()
  await rm(folder, { recursive: true })
})

async function folderBytes(): Promise<number> {
  const names = await readdir(folder, { recursive: true })
  const sizes = await Promise.all(
    names.map(async name => (await stat(join(folder, name)).catch(() => undefined))?.size ?? 0)
  )
  return sizes.reduce((sum, size) => sum + size, 0)
}

async function each(change: (row: number) => Promise<void> | undefined): Promise<void> {
  const writes: Promise<void>[] = []
  for (let row = 0; row < rows; row++) {
    const write = change(row)
    if (write !== undefined) writes.push(write)
    if (writes.length >= 500) await Promise.all(writes.splice(0))
  }
  await Promise.all(writes)
}

/** Returns the number of ranges compacted. */
async function reclaimAll(): Promise<number> {
  let stretches = 0
  let after: Uint8Array | undefined
  do {
    // Concurrent writes are not blocked.
    const [next] = await Promise.all([
      storage.reclaim?.(after, reclaimRows),
      storage.write([{ type: 'put', key: keyOf(1), value }])
    ])
    after = next
    stretches += 1
  } while (after !== undefined)
  return stretches
}

test('dropping a third of the rows shrinks the folder by a third, compacted in bounded ranges', async () => {
  await each(row => storage.write([{ type: 'put', key: keyOf(row), value }]))
  await reclaimAll()
  const full = await folderBytes()
  await each(row =>
    isDropped(row) ? storage.write([{ type: 'delete', key: keyOf(row) }]) : undefined
  )
  expect(await reclaimAll()).toBeGreaterThanOrEqual(Math.floor((rows * 2) / 3 / reclaimRows))
  expect(await folderBytes()).toBeLessThan(full * 0.75)
  const found = await storage.read(Array.from({ length: rows }, (_, row) => keyOf(row)))
  for (const [row, bytes] of found.entries())
    expect(bytes?.length).toBe(isDropped(row) ? undefined : value.length)
})

const documentBytes = 100_000

async function storeDocuments(count: number): Promise<void> {
  const document = new Uint8Array(documentBytes)
  for (let from = 0; from < count; from += 25)
    await storage.write(
      Array.from({ length: 25 }, (_, row) => ({
        type: 'put',
        key: keyOf(from + row),
        value: document
      }))
    )
  await storage.reclaim?.(undefined, reclaimRows)
}

/** As a peer does it: a small tombstone takes the place of each value. */
const deleteDocuments = (count: number): Promise<void> =>
  storage.write(
    Array.from({ length: count }, (_, row) => ({ type: 'put', key: keyOf(row), value }))
  )

const nextReclaim = (): Promise<void> =>
  new Promise(resolve => storage.reclaimInBackground?.(resolve))

const tables = async (): Promise<readonly string[]> =>
  (await readdir(join(folder, 'rows'))).filter(name => name.endsWith('.ldb'))

test('a few large deletes free their space unasked, and most tables are not rewritten', async () => {
  await storeDocuments(250)
  const [full, before] = [await folderBytes(), await tables()]
  const reclaimed = nextReclaim()
  await deleteDocuments(60)
  await reclaimed
  expect(full - (await folderBytes())).toBeGreaterThan(55 * documentBytes)
  const kept = (await tables()).filter(name => before.includes(name))
  expect(kept.length).toBeGreaterThan(before.length / 2)
})

test('the space of what an earlier run has deleted is freed too', async () => {
  await storeDocuments(150)
  await deleteDocuments(100)
  await storage.close()
  await storage.open()
  await nextReclaim()
  expect(await folderBytes()).toBeLessThan(60 * documentBytes)
})

test('the samples of any number of deletes are bounded, and add up to them', () => {
  const samples = new GarbageSamples()
  for (let row = 0; row < 40_000; row++) samples.add(keyOf(row), documentBytes)
  const taken = samples.take()
  expect(taken.length).toBeLessThan(10_000)
  expect(taken.reduce((sum, { bytes }) => sum + bytes, 0) / documentBytes).toBeCloseTo(40_000, -2)
})
