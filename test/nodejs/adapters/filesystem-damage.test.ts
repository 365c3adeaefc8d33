/**
 * Corrupt bytes in the files of a folder: no row is silently lost or rolled back, and a repair
 * saves the intact rows.
 */
import { cp, link, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { filesystemStorage } from '../../../src/adapters/filesystem/filesystem-storage.ts'
import { repairFolder } from '../../../src/adapters/filesystem/salvage/repair-folder.ts'
import { bytesOf, del, put, textOf } from '../../../src/conformance/storage-tools.ts'
import type { Storage } from '../../../src/dynamo/ports/storage.ts'
import { newFolder } from '../../setup/folders.ts'

/** Places in each file that the sweep damages. */
const PLACES = Number(process.env['DYNAMESH_DAMAGE_PLACES'] ?? 3)
const TABLE = /\.ldb$/
const LOG = /\.log$/
const written = new Map<string, string | undefined>()
let place: string

type Harm = (bytes: Buffer) => Buffer
type Ending = 'stopped' | 'killed'

/** A table of several blocks, and a log that overwrites and deletes some of its rows. */
beforeAll(async () => {
  place = newFolder('damage')
  const storage = filesystemStorage(join(place, 'stopped'))
  for (const rows of [60, 20]) {
    await storage.open()
    for (let index = 0; index < rows; index++) {
      const [key, value] = [
        `row/${index}`,
        rows === 20 && index % 5 === 0 ? undefined : `<${index} of ${rows}>`.repeat(10)
      ]
      await storage.write([value === undefined ? del(key) : put(key, value)])
      written.set(key, value)
    }
    if (rows === 20) await cp(join(place, 'stopped'), join(place, 'killed'), { recursive: true })
    await storage.close()
  }
})

afterAll(async () => rm(place, { recursive: true }))

function flipped(bytes: Buffer, at: number): Buffer {
  return bytes.fill(bytes.readUInt8(at) ^ 64, at, at + 1)
}

async function harmed(ending: Ending, file: RegExp, harm: Harm): Promise<string> {
  const folder = join(place, 'harmed')
  await rm(folder, { recursive: true, force: true })
  await cp(join(place, ending), folder, { recursive: true })
  const path = join(
    folder,
    'rows',
    (await readdir(join(folder, 'rows'))).find(name => file.test(name)) as string
  )
  await writeFile(path, harm(await readFile(path)))
  return folder
}

async function contents(folder: string): Promise<string[]> {
  const names = await readdir(join(folder, 'rows'))
  return Promise.all(
    names.map(async name => name + (await readFile(join(folder, 'rows', name), 'latin1')))
  )
}

/** Counts the wrong rows and the rows reported as damaged, then closes the storage. */
async function losses(storage: Storage): Promise<{ wrong: number; damaged: number }> {
  const found = { wrong: 0, damaged: 0 }
  await storage.reclaim?.(undefined, 1000)
  for (const [key, value] of written) {
    const read = await storage.read([bytesOf(key)]).catch(() => undefined)
    if (read === undefined) found.damaged++
    else if (textOf(read[0]) !== value) found.wrong++
  }
  await storage.close()
  return found
}

/** Opens a folder, and repairs it first if it is refused. */
async function outcome(
  folder: string
): Promise<{ isRefused: boolean; wrong: number; damaged: number }> {
  const before = await contents(folder)
  const storage = filesystemStorage(folder)
  const refusal = await storage.open().catch((error: unknown) => error)
  if (refusal === undefined) return { isRefused: false, ...(await losses(storage)) }
  expect(refusal).toMatchObject({ code: 'ERR_RECORD_CORRUPT' })
  const repair = await repairFolder(folder)
  expect(await contents(folder)).toEqual(before)
  expect(repair.problems).not.toEqual([])
  expect(repair.saved.isWhole).toBe(false)
  await repair.apply()
  await repair.end()
  await storage.open()
  expect(storage.status()).toMatchObject({ recovered: 1, bytes: repair.saved.bytes })
  return { isRefused: true, ...(await losses(storage)) }
}

test.each<[string, Ending, RegExp, Harm, number]>([
  ['a log with a flipped bit', 'killed', LOG, bytes => flipped(bytes, 20), 1],
  [
    'a log whose first record seems longer than the file',
    'killed',
    LOG,
    bytes => flipped(bytes, 5),
    1
  ],
  ['a log that begins with zeros', 'killed', LOG, bytes => bytes.fill(0, 0, 100), 2],
  [
    'a log whose last record changed after a stop',
    'stopped',
    LOG,
    bytes => flipped(bytes, bytes.length - 1),
    1
  ],
  [
    'a log that was halved after a stop',
    'stopped',
    LOG,
    bytes => bytes.subarray(0, bytes.length / 2),
    9
  ],
  ['a log that was emptied after a stop', 'stopped', LOG, () => Buffer.alloc(0), 20],
  ['a table with zeros among its keys', 'stopped', TABLE, bytes => bytes.fill(0, 500, 600), 0],
  ['a table without its end', 'stopped', TABLE, bytes => bytes.subarray(0, -60), 0]
])('%s is refused, and a repair saves the rest', async (...[, ending, file, harm, wrong]) => {
  expect(await outcome(await harmed(ending, file, harm))).toEqual({
    isRefused: true,
    wrong,
    damaged: 0
  })
})

test.each<[string, Harm, number]>([
  ['half a record', bytes => bytes.subarray(0, -50), 1],
  ['zeros', bytes => Buffer.concat([bytes, Buffer.alloc(40_000)]), 0],
  [
    'half a record and zeros',
    bytes => Buffer.concat([bytes.subarray(0, -50), Buffer.alloc(4096)]),
    1
  ],
  [
    'half a record whose value is a log',
    bytes => Buffer.concat([bytes, Buffer.of(1, 2, 3, 4, 0, 64, 1), bytes]),
    0
  ]
])('a log that ends in %s after a crash is opened', async (_what, harm, wrong) => {
  expect(await outcome(await harmed('killed', LOG, harm))).toEqual({
    isRefused: false,
    wrong,
    damaged: 0
  })
})

test.each([5, -2])(
  'a flipped bit at byte %i of a value in a table costs that row only',
  async at => {
    const folder = await harmed('stopped', TABLE, bytes =>
      flipped(bytes, bytes.indexOf('<33 of') + at)
    )
    expect(await outcome(folder)).toEqual({ isRefused: false, wrong: 0, damaged: 1 })
  }
)

test.each([TABLE, LOG, /^MANIFEST/, /^CURRENT/, /^CLOSED/])(
  'damage anywhere in %s loses no row silently',
  async file => {
    const harms: ((bytes: Buffer, at: number) => Buffer)[] = [
      flipped,
      (bytes, at) => bytes.fill(0, at, Math.min(bytes.length, at + 100)),
      (bytes, at) => bytes.subarray(0, at)
    ]
    for (let index = 0; index < PLACES; index++) {
      const harm = harms[index % harms.length] ?? flipped
      const found = await outcome(
        await harmed('stopped', file, bytes =>
          harm(bytes, Math.floor((bytes.length * (index + 0.5)) / PLACES))
        )
      )
      expect(found.isRefused ? 0 : found.wrong, `place ${index}`).toBe(0)
      expect(found.damaged).toBeLessThanOrEqual(1)
    }
  },
  10_000 + PLACES * 1000
)

test('a snapshot of hard links still opens after its original was used again', async () => {
  const [original, snapshot] = [join(place, 'original'), join(place, 'snapshot')]
  const use = async (folder: string): Promise<void> => {
    const storage = filesystemStorage(folder)
    await storage.open()
    await storage.write([put('key', 'value')])
    await storage.close()
  }
  await use(original)
  await cp(original, snapshot, {
    recursive: true,
    filter: source => !source.includes(join('rows', 'CLOSED'))
  })
  await link(join(original, 'rows', 'CLOSED'), join(snapshot, 'rows', 'CLOSED'))
  await use(original)
  await expect(use(snapshot)).resolves.toBeUndefined()
})
