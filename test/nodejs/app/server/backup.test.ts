/** `dynamesh backup` and `restore` on the folder of an app. */
import { execFile } from 'node:child_process'
import {
  chmod,
  chown,
  mkdir,
  readdir,
  readFile,
  rm,
  stat,
  symlink,
  writeFile
} from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { DatabaseSync } from 'node:sqlite'
import { promisify } from 'node:util'
import { gunzipSync, gzipSync } from 'node:zlib'
import { packTar, unpackTar } from 'modern-tar'
import { expect, onTestFinished, test, vi } from 'vitest'
import { folderStorage } from '../../../../src/app/files/server/folder-storage.ts'
import { createKey } from '../../../../src/entry/server.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { runProcess } from '../../../setup/processes/program-process.ts'
import { runCommand, withSecret } from '../../../setup/processes/test-terminal.ts'
import { addOne, backEnd, browserAt, countOf, countsOf, delivered, listening } from './app.ts'

test('one command saves an app while users write, and one restores it from the file alone', async () => {
  const [{ mesh, data }, { server, url }] = [await backEnd(), await listening()]
  mesh.attach(server)
  const session = await (await browserAt(url))()
  await addOne(session.peer)
  const photo = await session.files.add('photos', new Blob(['SQLite format 3\0, says this photo']))
  await delivered(session)
  // The account is only in the log of the database, and another one is half made.
  const accounts = new DatabaseSync(join(data, 'accounts.sqlite'))
  accounts.exec(
    "pragma journal_mode = wal; create table users (name); insert into users values ('ada')"
  )
  // Only the app has the function that this index needs.
  accounts.function('folded', { deterministic: true }, name => String(name).toLowerCase())
  accounts.exec('create index by_name on users (folded(name))')
  accounts.exec("begin; insert into users values ('half')")
  await mkdir(join(data, 'notes'))
  await writeFile(join(data, 'notes', `${'ü'.repeat(100)}.txt`), '')
  const file = join(await temporaryFolder(), 'app.tar.gz')

  const isSaved = new AbortController()
  let edits = 0
  const editing = (async () => {
    for (; !isSaved.signal.aborted; edits++) await addOne(session.peer, 'busy')
  })()
  const saved = await runCommand(['backup', file, '--data', data])
  isSaved.abort()
  await editing
  expect(saved).toMatchObject({
    code: 0,
    text: expect.stringMatching(/\nkey +in the backup/)
  })
  expect((await stat(file)).mode & 0o077).toBe(0)
  accounts.close()
  await mesh.stop()
  await rm(data, { recursive: true })
  await countsOf(session.peer).update('a', (count = 0) => count + 1, { until: 'saved here' })

  expect(await runCommand(['restore', file, '--data', data])).toMatchObject({ code: 0 })
  const next = await backEnd({ data })
  expect(await countOf(next.mesh.peer)).toBe(1)
  expect(await readFile(join(data, 'uploads', photo.path), 'utf8')).toMatch(/this photo$/)
  expect(await readdir(join(data, 'notes'))).toHaveLength(1)
  const restored = new DatabaseSync(join(data, 'accounts.sqlite'))
  onTestFinished(() => restored.close())
  expect(restored.prepare('select name from users').all()).toEqual([{ name: 'ada' }])
  expect(restored.prepare('pragma journal_mode').get()).toEqual({ journal_mode: 'wal' })

  next.mesh.attach(server)
  await delivered(session)
  expect(await countOf(next.mesh.peer)).toBe(2)
  expect((await countOf(next.mesh.peer, 'busy')) ?? 0).toBeLessThanOrEqual(edits)
  expect(await readdir(data)).not.toContain('server.backup')
  // The device came with its ticket from before the restore, and has fetched a new one.
  expect(next.mesh.peer.metrics()['hello.refused']).toBeGreaterThan(0)
  expect(next.warnings).toEqual([])
})

test('a database without a log takes every write during a backup, and is saved whole', async () => {
  const [{ data }, folder] = [await backEnd(), await temporaryFolder()]
  using orders = new DatabaseSync(join(data, 'orders.db'))
  orders.exec(`pragma synchronous = off; create table orders (what); create table total (count);
    with recursive n(i) as (select 1 union all select i + 1 from n where i < 5000)
    insert into orders select randomblob(1000) from n; insert into total values (5000)`)
  // A database that is closed must not get a log of another user beside it.
  const closed = new DatabaseSync(join(data, 'closed.db'))
  closed.exec('pragma journal_mode = wal; create table notes (text)')
  closed.close()
  const failures: unknown[] = []
  const ordering = setInterval(() => {
    try {
      orders.exec(
        "begin; insert into orders values ('tea'); update total set count = count + 1; commit"
      )
    } catch (error) {
      failures.push(error)
    }
  }, 2)
  const [file, again] = [join(folder, 'file'), join(folder, 'data')]
  vi.stubEnv('DYNAMESH_BACKUP_SECRET', withSecret.DYNAMESH_BACKUP_SECRET)
  onTestFinished(() => void vi.unstubAllEnvs())
  const saved = await runProcess(['backup', file, '--data', data]).finally(() =>
    clearInterval(ordering)
  )
  expect([saved.code, failures], saved.stderr).toEqual([0, []])
  expect((await readdir(data)).filter(name => name.includes('.db-'))).toEqual([])

  await runCommand(['restore', file, '--data', again])
  using restored = new DatabaseSync(join(again, 'orders.db'))
  expect(restored.prepare('pragma integrity_check').get()).toEqual({ integrity_check: 'ok' })
  const missing = restored.prepare('select count - (select count(*) from orders) as n from total')
  expect(missing.get()).toEqual({ n: 0 })
})

test('a backup without the key says so, and so does the start after its restore', async () => {
  const key = createKey()
  const { mesh, data } = await backEnd({ key, startAnew: true })
  await addOne(mesh.peer)
  const folder = await temporaryFolder()
  const [file, again] = [join(folder, 'file'), join(folder, 'data')]
  await writeFile(file, (await runCommand(['backup', '-', '--data', data])).stdout)

  expect((await runCommand(['restore', file, '--data', again])).text).toMatch(
    /needs the same DYNAMESH_KEY/
  )
  await expect(backEnd({ data: again })).rejects.toThrow(/DYNAMESH_KEY is not set/)
  expect(await countOf((await backEnd({ data: again, key })).mesh.peer)).toBe(1)
})

test('a damaged backup, and a folder that has anything, are refused before any change', async () => {
  const [{ data }, folder] = [await backEnd(), await temporaryFolder()]
  const [file, target] = [join(folder, 'file'), join(folder, 'data')]
  const { stdout: whole } = await runCommand(['backup', '-', '--data', data])
  const label = await readFile(join(data, 'app.json'))
  const escaping = await packTar([
    { header: { name: 'app.json', size: label.length }, body: label },
    { header: { name: '../outside', size: 1 }, body: 'x' }
  ])
  const flipped = Buffer.from(whole)
  flipped.writeUInt8(flipped.readUInt8(whole.length - 6) ^ 1, whole.length - 6)

  for (const bytes of [
    whole.subarray(0, -4),
    whole.subarray(0, -100),
    flipped,
    // Without gzip, and cut off between two files.
    gunzipSync(whole).subarray(0, 1024),
    gzipSync(escaping)
  ]) {
    await writeFile(file, bytes)
    const { code, stderr } = await runCommand(['restore', file, '--data', target])
    expect(code, stderr).not.toBe(0)
    expect(await readdir(folder)).toEqual(['file'])
  }
  await writeFile(file, whole)
  expect((await runCommand(['restore', file, '--check'])).text).toMatch(/^intact/)
  expect((await runCommand(['restore', file, '--data', data])).stderr).toMatch(/empty folder/)
  expect((await runCommand(['backup', join(data, 'b'), '--data', data])).stderr).toMatch(
    /lost with it/
  )
})

test('an app that has lost its volume does not replace the backup of its data', async () => {
  const [old, empty, file] = [await backEnd(), await backEnd(), join(await temporaryFolder(), 'f')]
  const backUp = (data: string) => runCommand(['backup', file, '--data', data])
  await backUp(old.data)
  expect(await backUp(old.data)).toMatchObject({ code: 0 })
  const saved = await readFile(file)

  expect((await backUp(empty.data)).stderr).toMatch(/another key.*restore this backup/)
  expect(await readFile(file)).toEqual(saved)
})

const fixture = join(import.meta.dirname, 'app-of-format-1.tar.gz')
const tar = (...words: string[]) => promisify(execFile)('tar', words)

test.each(['-czf', '-cf'])('a backup that was unpacked and packed by tar %s opens', async how => {
  const [unpacked, folder] = [await temporaryFolder(), await temporaryFolder()]
  const [file, data] = [join(folder, 'file'), join(folder, 'data')]
  await tar('-xzf', fixture, '-C', unpacked)
  await writeFile(join(unpacked, '._key'), 'what macOS adds')
  await tar(how, file, '-C', unpacked, '.')

  expect(await runCommand(['restore', file, '--data', data])).toMatchObject({ code: 0 })
  expect(await readdir(data)).not.toContain('._key')
  const { mesh } = await backEnd({ data })
  expect(await countOf(mesh.peer)).toBe(7)

  await mesh.stop()
  await tar(how, file, '-C', data, '.')
  expect((await runCommand(['restore', file, '--check'])).stderr).toMatch(/unpack it with tar/)
})

test("a restore deletes what a killed one has left, and gives the files to the folder's owner", async () => {
  const data = await temporaryFolder()
  await mkdir(join(data, '.restoring-killed'))
  if (process.getuid?.() === 0) await chown(data, 1000, 1000)
  expect(await runCommand(['restore', fixture, '--data', data])).toMatchObject({ code: 0 })

  const names = await readdir(data, { recursive: true })
  expect(names).not.toContain('.restoring-killed')
  const { uid } = await stat(data)
  for (const name of names) expect((await stat(join(data, name))).uid, name).toBe(uid)
})

test('uploads on another disk are saved without its lost+found, and missed if it is away', async () => {
  const [{ data }, disk] = [await backEnd(), join(await temporaryFolder(), 'disk')]
  const backUp = () => runCommand(['backup', '-', '--data', data])
  await symlink(disk, join(data, 'uploads'))
  expect((await backUp()).stderr).toMatch(/cannot be saved.*uploads/)

  await mkdir(join(disk, 'lost+found'), { recursive: true })
  for (const name of ['photo', 'lost+found/rest']) await writeFile(join(disk, name), '')
  await chmod(join(disk, 'lost+found'), 0)
  onTestFinished(() => chmod(join(disk, 'lost+found'), 0o700))
  const saved = await unpackTar(gunzipSync((await backUp()).stdout))
  expect(saved.map(({ header }) => header.name).slice(2)).toEqual([
    'uploads/photo',
    'server.manifest'
  ])
})

test('an old backup is not dropped for servers that do not answer', async () => {
  const [data, { url }] = [await temporaryFolder(), await listening()]
  await runCommand(['restore', fixture, '--data', data])
  // The fixture is old, whatever the clock of this machine says.
  const { text } = await runCommand(['restore', fixture, '--check', '--json'])
  const takenMs = Date.parse((JSON.parse(text) as { takenAt: string }).takenAt)
  vi.useFakeTimers({ toFake: ['Date'], now: takenMs + 2 * 86_400_000, shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())

  // The start waits that long for the servers.
  const peer = { timeoutMs: 1000 }
  await expect(backEnd({ data, join: [url], peer })).rejects.toThrow(/once without DYNAMESH_JOIN/)
  expect(await countOf((await backEnd({ data })).mesh.peer)).toBe(7)
})

test('a backup of format 1 opens, and one of a later format is refused', async () => {
  const data = await temporaryFolder()
  expect(await runCommand(['restore', fixture, '--data', data], { environment: {} })).toMatchObject(
    { code: 0 }
  )
  const { mesh } = await backEnd({ data })
  expect(await countOf(mesh.peer)).toBe(7)
  expect((await mesh.files.list('photos')).files).toMatchObject([{ bytes: 7 }])

  await mesh.stop()
  await writeFile(join(data, 'app.json'), '{"format":2}')
  await expect(backEnd({ data })).rejects.toMatchObject({ code: 'ERR_STORE_VERSION' })
})

test('the key is saved encrypted, and comes back only with its secret', async () => {
  const [{ data }, folder] = [await backEnd(), await temporaryFolder()]
  const [file, again] = [join(folder, 'file'), join(folder, 'data')]
  const key = await readFile(join(data, 'key'), 'utf8')
  expect((await runCommand(['backup', file, '--data', data])).code).toBe(0)
  expect(gunzipSync(await readFile(file)).includes(key.trim().slice(-20))).toBe(false)

  const restore = ['restore', file, '--data', again]
  for (const environment of [{}, { DYNAMESH_BACKUP_SECRET: 'another' }])
    expect((await runCommand(restore, { environment })).stderr).toMatch(
      /is encrypted.*--without key/
    )
  expect(await readdir(folder)).toEqual(['file'])
  await runCommand(restore)
  expect(await readFile(join(again, 'key'), 'utf8')).toBe(key)

  await rm(again, { recursive: true })
  await runCommand([...restore, '--without', 'key'], { environment: {} })
  expect(await readdir(again)).toEqual(['app.json', 'server.backup'])
})

test('without a secret the key is left out, and the backup, its check and its restore fail', async () => {
  const [{ mesh, data }, folder] = [await backEnd(), await temporaryFolder()]
  const [file, again] = [join(folder, 'file'), join(folder, 'data')]
  await addOne(mesh.peer)
  const run = (...words: string[]) => runCommand(words, { environment: {} })
  const failure = { code: 65, stderr: expect.stringContaining('set DYNAMESH_BACKUP_SECRET') }
  expect(await run('backup', file, '--data', data)).toMatchObject(failure)
  expect(await run('restore', file, '--check')).toMatchObject(failure)
  expect((await run('backup', file, '--data', data, '--without', 'key')).code).toBe(0)

  expect(
    await run('restore', file, '--data', join(folder, 'other'), '--without', 'key')
  ).toMatchObject({ code: 0, stderr: expect.stringContaining('made without: key') })
  expect(await run('restore', file, '--data', again)).toMatchObject(failure)
  await expect(backEnd({ data: again })).rejects.toThrow(/key is missing/)
  expect(await countOf((await backEnd({ data: again, startAnew: true })).mesh.peer)).toBe(1)
})

test('a backup fails for uploads outside the folder, and not for a storage within it', async () => {
  const [inside, elsewhere] = [await temporaryFolder(), await temporaryFolder()]
  await backEnd({ data: inside, files: { storage: folderStorage(join(inside, 'photos')) } })
  expect((await runCommand(['backup', '-', '--data', inside])).code).toBe(0)
  const { data } = await backEnd({ files: { storage: folderStorage(elsewhere) } })
  const backUp = (part: string) => runCommand(['backup', '-', '--data', data, '--without', part])
  expect(await backUp('key')).toMatchObject({
    code: 65,
    stderr: expect.stringMatching(/files\.storage/)
  })
  expect([(await backUp('uploads')).code, (await backUp('photos')).code]).toEqual([0, 64])
})

test('an archive of format 2 opens, and one of a later format is refused', async () => {
  const [data, unpacked] = [await temporaryFolder(), await temporaryFolder()]
  const second = join(import.meta.dirname, 'app-of-format-2.tar.gz')
  expect(await runCommand(['restore', second, '--data', data])).toMatchObject({ code: 0 })
  expect(await countOf((await backEnd({ data })).mesh.peer)).toBe(7)

  await tar('-xzf', second, '-C', unpacked)
  await writeFile(join(unpacked, 'server.manifest'), '{"format":3}')
  const file = join(await temporaryFolder(), 'file')
  await tar('-cf', file, '-C', unpacked, '.')
  expect((await runCommand(['restore', file, '--check'])).stderr).toContain('ERR_STORE_VERSION')
})
