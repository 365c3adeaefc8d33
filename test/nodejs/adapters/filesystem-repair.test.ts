/**
 * Damaged, incomplete or foreign folders are repaired if that loses nothing. Otherwise they are
 * refused and left unchanged.
 */
import {
  copyFile,
  cp,
  mkdir,
  readFile,
  readdir,
  rename,
  rm,
  truncate,
  writeFile
} from 'node:fs/promises'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { filesystemStorage } from '../../../src/adapters/filesystem/filesystem-storage.ts'
import { collect, put } from '../../../src/conformance/storage-tools.ts'
import type { Storage } from '../../../src/dynamo/ports/storage.ts'
import { newFolder } from '../../setup/folders.ts'

const ALL = { prefix: new Uint8Array() }
const KEYS = Array.from({ length: 90 }, (_, index) => `row/${String(index).padStart(2, '0')}`)
let place: string
let copies = 0

/** A storage with several tables and a log, whose first keys were written twice. */
beforeAll(async () => {
  place = newFolder('repair')
  const storage = await opened(join(place, 'whole'))
  for (const key of KEYS.slice(0, 10)) await storage.write([put(key, 'older'.repeat(20_000))])
  for (const key of KEYS) await storage.write([put(key, key.repeat(20_000))])
  await storage.close()
  const again = await opened(join(place, 'whole'))
  // An interrupted compaction leaves tables with duplicate rows, which could make up for a damaged
  // table.
  await again.reclaim?.(undefined, 1000)
  await again.write([put('last', 'in the log')])
  await again.close()
})

afterAll(async () => rm(place, { recursive: true }))

async function opened(path: string): Promise<Storage> {
  const storage = filesystemStorage(path)
  await storage.open()
  return storage
}

async function copyOf(name: string): Promise<string> {
  const copy = join(place, `copy-${copies++}`)
  await cp(join(place, name), copy, { recursive: true })
  return copy
}

async function filesOf(folder: string, pattern: RegExp): Promise<string[]> {
  const names = (await readdir(join(folder, 'rows'))).filter(name => pattern.test(name)).toSorted()
  expect(names.length).toBeGreaterThan(0)
  return names.map(name => join(folder, 'rows', name))
}

/** The first file of a kind, or the last one. */
async function oneOf(folder: string, pattern: RegExp, which: 0 | -1 = 0): Promise<string> {
  return (await filesOf(folder, pattern)).at(which) as string
}

async function contents(path: string): Promise<Map<string, string>> {
  const entries = await readdir(path, { recursive: true, withFileTypes: true })
  const files = entries
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name))
  return new Map(
    await Promise.all(
      files.toSorted().map(async file => [file, (await readFile(file)).toString('latin1')] as const)
    )
  )
}

const TABLE = /\.ldb$/
const LOG = /\.log$/
const MANIFEST = /^MANIFEST/

interface Harm {
  readonly what: string
  harm(folder: string): Promise<unknown>
  /** The expected message. */
  readonly problem: RegExp | undefined
}

const harmless: readonly Harm[] = [
  {
    what: 'CURRENT is missing',
    harm: folder => rm(join(folder, 'rows', 'CURRENT')),
    problem: /CURRENT is missing/
  },
  {
    what: 'CURRENT is empty',
    harm: folder => writeFile(join(folder, 'rows', 'CURRENT'), ''),
    problem: /CURRENT is damaged/
  },
  {
    what: 'CURRENT is garbage',
    harm: folder => writeFile(join(folder, 'rows', 'CURRENT'), 'x'.repeat(16)),
    problem: /CURRENT is damaged/
  },
  {
    what: 'CURRENT names a file that is not there',
    harm: folder => writeFile(join(folder, 'rows', 'CURRENT'), 'MANIFEST-000999\n'),
    problem: /MANIFEST-000999 is missing/
  },
  {
    what: 'the manifest is missing',
    harm: async folder => rm(await oneOf(folder, MANIFEST)),
    problem: /MANIFEST-\d+ is missing/
  },
  {
    what: 'the manifest is empty',
    harm: async folder => writeFile(await oneOf(folder, MANIFEST), ''),
    problem: /MANIFEST-\d+ is damaged/
  },
  {
    what: 'the manifest has a flipped bit',
    harm: async folder => flip(await oneOf(folder, MANIFEST), 30),
    problem: /MANIFEST-\d+ is damaged/
  },
  {
    what: 'the manifest is cut',
    harm: async folder => truncate(await oneOf(folder, MANIFEST), 60),
    problem: /MANIFEST-\d+ is damaged/
  },
  {
    what: 'CURRENT and the manifest are missing',
    harm: async folder => {
      await rm(await oneOf(folder, MANIFEST))
      await rm(join(folder, 'rows', 'CURRENT'))
    },
    problem: /CURRENT is missing/
  },
  {
    what: 'LOCK and the diaries are missing',
    harm: async folder => Promise.all((await filesOf(folder, /^LO/)).map(file => rm(file))),
    problem: undefined
  },
  {
    what: 'the log ends in half a record',
    harm: async folder =>
      writeFile(await oneOf(folder, LOG), Uint8Array.of(1, 2, 3, 4, 9, 0, 1, 5), { flag: 'a' }),
    problem: undefined
  }
]

const harmful: readonly Harm[] = [
  {
    what: 'a table is missing',
    harm: async folder => rm(await oneOf(folder, TABLE)),
    problem: /\d+\.ldb is missing/
  },
  {
    what: 'a table is empty',
    harm: async folder => truncate(await oneOf(folder, TABLE), 0),
    problem: /\d+\.ldb has 0 bytes instead of \d+/
  },
  {
    what: 'a table was cut short',
    harm: async folder => truncate(await oneOf(folder, TABLE), 1_000_000),
    problem: /\d+\.ldb has 1000000 bytes instead of \d+/
  },
  {
    what: 'the index of a table has a flipped bit',
    harm: async folder => flip(await oneOf(folder, TABLE), -100),
    problem: /\d+\.ldb is damaged/
  },
  {
    what: 'the log is missing',
    harm: async folder => rm(await oneOf(folder, LOG)),
    problem: /\d+\.log is missing/
  },
  {
    what: 'the log is missing, and there is a table that a compaction left which was cut short',
    harm: async folder => {
      await copyFile(await oneOf(folder, TABLE), join(folder, 'rows', '000999.ldb'))
      await rm(await oneOf(folder, LOG))
    },
    problem: /\d+\.log is missing/
  },
  {
    what: 'a table and the manifest are missing',
    harm: async folder => {
      for (const kind of [TABLE, MANIFEST]) await rm(await oneOf(folder, kind))
    },
    problem: /MANIFEST-\d+ is missing/
  },
  {
    what: 'all tables and logs are missing',
    harm: async folder => Promise.all((await filesOf(folder, /ldb$|log$/)).map(file => rm(file))),
    problem: /ldb is missing/
  },
  {
    what: 'the folder of the rows is missing',
    harm: folder => rm(join(folder, 'rows'), { recursive: true }),
    problem: /CURRENT is missing/
  },
  {
    what: 'the folder of the rows is empty',
    harm: async folder => Promise.all((await filesOf(folder, /./)).map(file => rm(file))),
    problem: /CURRENT is missing/
  },
  {
    what: 'FORMAT is missing',
    harm: folder => rm(join(folder, 'FORMAT')),
    problem: /FORMAT is missing/
  },
  {
    what: 'FORMAT is empty',
    harm: folder => writeFile(join(folder, 'FORMAT'), ''),
    problem: /FORMAT is damaged/
  }
]

/** Flips a bit of one byte. A negative `at` counts from the end. */
async function flip(file: string, at: number): Promise<void> {
  const bytes = await readFile(file)
  const offset = at < 0 ? bytes.length + at : at
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset)
  await writeFile(file, bytes)
}

describe('a folder from which nothing is missing is repaired, and says so', () => {
  test.each(harmless)('$what', async ({ what, harm, problem }) => {
    const folder = await copyOf('whole')
    await harm(folder)
    for (const round of [1, 2]) {
      const storage = await opened(folder)
      const isRebuilt = round === 1 && /the manifest (?:is|are|has)/.test(what)
      expect(storage.status().recovered).toBe(isRebuilt ? 1 : 0)
      if (problem === undefined || round === 2) expect(storage.status().repaired).toBeUndefined()
      else expect(storage.status().repaired).toMatch(problem)
      const rows = await collect(storage, ALL)
      expect(rows).toEqual(['last=in the log', ...KEYS.map(key => `${key}=${key.repeat(20_000)}`)])
      expect(
        (await storage.read(KEYS.map(key => new TextEncoder().encode(key)))).map(
          value => value?.length
        )
      ).toEqual(KEYS.map(() => 120_000))
      expect(storage.status().bytes).toBe(rows.join('').length - rows.length)
      await storage.write([put('last', 'in the log')])
      await storage.close()
    }
    expect(await readdir(folder)).toEqual(['FORMAT', 'rows'])
  })
})

describe('a folder from which rows are missing is refused, and not changed by a byte', () => {
  test.each(harmful)('$what', async ({ harm, problem }) => {
    const folder = await copyOf('whole')
    await harm(folder)
    const before = await contents(folder)
    for (let round = 0; round < 2; round++) {
      await expect(opened(folder)).rejects.toMatchObject({
        code: 'ERR_RECORD_CORRUPT',
        message: expect.stringMatching(problem as RegExp) as string
      })
      expect(await contents(folder)).toEqual(before)
    }
  })

  test('restoring the missing file restores all rows', async () => {
    const folder = await copyOf('whole')
    const table = await oneOf(folder, TABLE)
    await rename(table, `${table}.away`)
    await expect(opened(folder)).rejects.toMatchObject({ code: 'ERR_RECORD_CORRUPT' })
    await rename(`${table}.away`, table)
    const storage = await opened(folder)
    expect(await collect(storage, ALL)).toHaveLength(91)
    await storage.close()
  })

  test('a file in the place of the folder, and one in the place of the rows', async () => {
    await writeFile(join(place, 'file'), 'a thesis')
    await expect(opened(join(place, 'file'))).rejects.toMatchObject({
      code: 'ERR_CONFIG',
      message: expect.stringMatching(/is a file/) as string
    })
    expect(await readFile(join(place, 'file'), 'utf8')).toBe('a thesis')
    const folder = await copyOf('whole')
    await rm(join(folder, 'rows'), { recursive: true })
    await writeFile(join(folder, 'rows'), 'a thesis')
    await expect(opened(folder)).rejects.toMatchObject({ code: 'ERR_IO' })
    expect(await readFile(join(folder, 'rows'), 'utf8')).toBe('a thesis')
  })

  test("a folder with somebody else's database in it", async () => {
    const folder = join(place, 'foreign')
    await mkdir(folder)
    await cp(join(place, 'whole', 'rows'), folder, { recursive: true })
    const before = await contents(folder)
    await expect(opened(folder)).rejects.toMatchObject({ code: 'ERR_CONFIG' })
    expect(await contents(folder)).toEqual(before)
  })
})

test('a repair does without the info log, which LevelDB does not write on Windows below a path that is not ASCII', async () => {
  const folder = await copyOf('whole')
  await rm(await oneOf(folder, MANIFEST))
  const { repair } = ClassicLevel
  const spy = vi.spyOn(ClassicLevel, 'repair').mockImplementation(async path => {
    await repair(path)
    await rm(join(path, 'LOG'))
  })
  onTestFinished(() => spy.mockRestore())
  const storage = await opened(folder)
  expect(await collect(storage, ALL)).toHaveLength(KEYS.length + 1)
  await storage.close()
  expect(spy).toHaveBeenCalledOnce()
})

test('a scan fails while a table cannot be read, and does not leave its rows out', async () => {
  const folder = await copyOf('whole')
  const storage = await opened(folder)
  onTestFinished(() => storage.close())
  const table = (await filesOf(folder, /\.ldb$/)).at(-3) as string
  await rename(table, `${table}.away`)
  const count = async () => (await collect(storage, ALL)).length
  await expect(count()).rejects.toMatchObject({ code: 'ERR_IO' })
  await rename(`${table}.away`, table)
  expect(await count()).toBe(KEYS.length + 1)
})
