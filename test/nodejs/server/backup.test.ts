/** `dynamesh backup` and `restore` on the folder of an app. */
import { mkdir, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { gzipSync } from 'node:zlib'
import { packTar } from 'modern-tar'
import { expect, onTestFinished, test } from 'vitest'
import { createKey } from '../../../src/entry/server.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { runCommand } from '../../setup/test-terminal.ts'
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

  next.mesh.attach(server)
  await delivered(session)
  expect(await countOf(next.mesh.peer)).toBe(2)
  expect((await countOf(next.mesh.peer, 'busy')) ?? 0).toBeLessThanOrEqual(edits)
  expect(await readdir(data)).not.toContain('server.backup')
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

test('a backup of format 1 opens, and one of a later format is refused', async () => {
  const data = await temporaryFolder()
  const file = join(import.meta.dirname, 'app-of-format-1.tar.gz')
  expect(await runCommand(['restore', file, '--data', data])).toMatchObject({ code: 0 })
  const { mesh } = await backEnd({ data })
  expect(await countOf(mesh.peer)).toBe(7)
  expect((await mesh.files.list('photos')).files).toMatchObject([{ bytes: 7 }])

  await mesh.stop()
  await writeFile(join(data, 'app.json'), '{"format":2}')
  await expect(backEnd({ data })).rejects.toMatchObject({ code: 'ERR_STORE_VERSION' })
})
