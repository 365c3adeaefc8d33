/** An app that backs itself up, loses its machine, and restores itself. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, test } from 'vitest'
import { restoredAtMs } from '../../../../src/store/support/restore-mark.ts'
import { smallS3 } from '../../../setup/buckets/small-s3.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { until } from '../../../setup/until.ts'
import { addOne, browserAt, countOf, countsOf, delivered, listening } from '../../app/server/app.ts'
import { inBucket, inFolder, newFolder, secret, unreachable } from './machines.ts'

test('a new machine has the entries, the key and an upload that was acknowledged just before', async () => {
  const { machine } = inBucket()
  const [first, { server, url }] = [await machine(), await listening()]
  first.mesh.attach(server)
  const session = await (await browserAt(url))()
  for (const id of ['a', 'a', 'gone']) await addOne(session.peer, id)
  await countsOf(session.peer).delete('gone')
  const deleted = await session.files.add('photos', new Blob(['old']))
  await delivered(session)
  await first.mesh.files.delete(deleted)
  const bytes = randomBytes(5 * 2 ** 20)
  const photo = await session.files.add('photos', new Blob([bytes]))
  await delivered(session)
  await first.lose()
  await session.close()

  const { mesh, data, warnings } = await machine()
  expect([await countOf(mesh.peer), await countOf(mesh.peer, 'gone')]).toEqual([2, undefined])
  expect((await mesh.files.list('photos')).files.map(({ path }) => path)).toEqual([photo.path])
  expect(bytes.equals(await readFile(join(data, 'uploads', photo.path)))).toBe(true)
  expect(await readFile(join(data, 'key'))).toEqual(await readFile(join(first.data, 'key')))
  expect(await restoredAtMs(mesh.peer)).toBeGreaterThan(0)
  expect(warnings.join('\n')).toMatch(/had no store\. Restored from http.* as of 20/)
})

test("a host without a volume keeps an app's databases, and the backup shows nothing of them", async () => {
  const { machine, to } = await inFolder()
  const first = await machine()
  const modes = ['wal', 'delete']
  const databases = modes.map(mode => new DatabaseSync(join(first.data, `${mode}.db`)))
  for (const [at, database] of databases.entries())
    database.exec(`pragma journal_mode = ${modes[at]}; create table users (name);
      insert into users values ('Lovelace'); begin; insert into users values ('half')`)
  await addOne(first.mesh.peer, 'Lovelace')
  await first.mesh.stop()
  for (const database of databases) database.close()
  for (const entry of await readdir(to, { recursive: true, withFileTypes: true }))
    if (entry.isFile())
      expect(
        entry.name + (await readFile(join(entry.parentPath, entry.name), 'latin1'))
      ).not.toMatch(/Lovelace|dynamesh-key|wal\.db/)

  const data = await newFolder()
  await mkdir(data)
  await writeFile(join(data, 'wal.db'), '')
  await expect(machine({ data })).rejects.toThrow(/only after "await startServer"/)
  await rm(join(data, 'wal.db'))
  const { warnings } = await machine({ data })
  for (const mode of modes) {
    using database = new DatabaseSync(join(data, `${mode}.db`))
    expect(database.prepare('select name from users').all()).toEqual([{ name: 'Lovelace' }])
  }
  // The first machine had let go, so nobody was waited for.
  const withoutProgress = warnings.filter(line => !line.endsWith('so far)'))
  expect(withoutProgress).toEqual([expect.stringContaining('Restored from')])
})

test('while the bucket is away the app goes on and says so, and catches up afterwards', async () => {
  const { machine } = inBucket()
  const [first, { server, url }] = [await machine(), await listening()]
  first.mesh.attach(server)
  const session = await (await browserAt(url))()
  first.way.fault = (_, answer) =>
    answer.writeHead(404).end('<Error><Code>NoSuchBucket</Code></Error>')
  await addOne(first.mesh.peer)
  await first.sent()
  const photo = await session.files.add('photos', new Blob(['photo']))
  await delivered(session)
  const health = await fetch(`${url}/mesh/health/backup`)
  expect([health.status, await health.json()]).toEqual([
    503,
    { state: 'failing', behindMs: expect.any(Number), code: 'ERR_IO' }
  ])
  expect((await fetch(`${url}/mesh/health`)).status).toBe(200)
  expect(first.warnings.join('\n')).toMatch(/backup is behind.*does not exist\. Create it/)
  expect(first.mesh.backup?.metrics()).toMatch(/^dynamesh_backup_failing 1$/m)
  const { text } = await runCommand(['status', '--data', first.data])
  expect(text).toMatch(/backup +failing, [\d.]+ s behind.*\n.*Create it/)

  first.way.fault = undefined
  await until(() => first.status()?.behindMs === 0 && first.status()?.state === 'ok')
  expect((await fetch(`${url}/mesh/health/backup`)).status).toBe(200)
  await first.lose()
  const { mesh, data } = await machine()
  expect(await countOf(mesh.peer)).toBe(1)
  expect(await readFile(join(data, 'uploads', photo.path), 'utf8')).toBe('photo')
})

test('commits that are only on the disk are sent after a start, also one without the bucket', async () => {
  const { machine } = inBucket()
  const first = await machine()
  first.way.fault = unreachable
  await addOne(first.mesh.peer)
  await expect(first.mesh.stop()).rejects.toMatchObject({ code: 'ERR_BACKUP_INCOMPLETE' })
  await expect(machine({}, unreachable)).rejects.toThrow(/cannot be reached/)
  const again = await machine({ data: first.data }, unreachable)
  await addOne(again.mesh.peer)
  again.way.fault = undefined
  await until(() => again.status()?.state === 'ok')
  await again.lose()
  expect(await countOf((await machine()).mesh.peer)).toBe(2)
})

test('a restore outlasts connections that break', async () => {
  const { machine, bucket } = inBucket()
  const first = await machine()
  await addOne(first.mesh.peer)
  await first.mesh.stop()
  const seen = new Set<string | undefined>()
  const { mesh } = await machine({}, (request, answer) => {
    const listener =
      seen.has(request.url) || request.url?.includes('?') ? bucket.serve : unreachable
    seen.add(request.url)
    listener(request, answer)
  })
  expect(await countOf(mesh.peer)).toBe(1)
})

test('a bucket that comes back empty is filled again', async () => {
  const { machine, bucket } = inBucket()
  const first = await machine()
  await addOne(first.mesh.peer)
  await first.sent()
  // A proxy's page has the status 200 too.
  first.way.fault = (_, answer) => answer.end('<html>Maintenance</html>')
  await until(() => first.status()?.state === 'failing')
  bucket.serve = smallS3()
  first.way.fault = undefined
  await until(() => first.warnings.some(text => text.includes('Objects have gone')))
  await until(() => first.status()?.state === 'ok')
  await first.mesh.stop()
  expect(await countOf((await machine()).mesh.peer)).toBe(1)
})

test('a second copy of the app is refused: empty, with a copied folder, and with other data', async () => {
  const { machine } = await inFolder()
  const [first, stranger] = [await machine(), await (await inFolder()).machine()]
  for (const { mesh } of [first, stranger]) await mesh.stop()
  const copy = await newFolder()
  await cp(first.data, copy, { recursive: true })
  const running = await machine({ data: first.data, backup: { takeoverMs: 6000 } })
  const refusal = (text: RegExp) => ({
    code: 'ERR_STORE_LOCKED',
    message: expect.stringMatching(text)
  })
  await expect(machine({ folderWaitMs: 0 })).rejects.toMatchObject(refusal(/is running.*laptop/))
  await expect(machine({ data: copy })).rejects.toMatchObject(refusal(/has newer data/))
  await expect(machine({ data: stranger.data })).rejects.toMatchObject(refusal(/has not joined/))
  await addOne(running.mesh.peer)
  await running.sent()
  expect(running.status()).toMatchObject({ state: 'ok' })
})

test('of two new machines one takes over, and the one that was only cut off stops', async () => {
  const { machine } = inBucket()
  const first = await machine()
  first.way.fault = unreachable
  const rival = { folderWaitMs: 0, backup: { takeoverMs: 6000 } }
  const starts = await Promise.allSettled([machine(rival), machine(rival)])
  expect(starts.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
  first.way.fault = undefined
  await until(() => first.mesh.peer.stopped().snapshot())
  expect(first.warnings.join()).toMatch(/has taken over the backup/)
  await expect(machine({ data: first.data })).rejects.toMatchObject({ code: 'ERR_STORE_LOCKED' })
})

test('a backup of format 1 opens, and one of a later format is refused', async () => {
  const { machine, to } = await inFolder()
  execFileSync('tar', ['-xzf', join(import.meta.dirname, 'stream-of-format-1.tar.gz'), '-C', to])
  const { mesh, data } = await machine()
  expect([await countOf(mesh.peer, 'in the base'), await countOf(mesh.peer)]).toEqual([1, 35])
  expect(await readFile(join(data, 'notes.txt'), 'utf8')).toBe('a file of the app')
  await mesh.stop()
  await writeFile(join(to, 'label'), 'dynamesh stream 2\n')
  await expect(machine()).rejects.toMatchObject({ code: 'ERR_STORE_VERSION' })
})

test('a wrong setting starts no empty app, and its error says what to do', async () => {
  const { machine, to } = await inFolder()
  await (await machine()).mesh.stop()
  const data = await newFolder()
  for (const [options, advice] of [
    [{ backup: { secret: `${secret}!` } }, /another secret\. Check DYNAMESH_BACKUP_SECRET/],
    [{ backup: { secret: 'short' } }, /"dynamesh secret" makes one/],
    [{ backup: { to: join(to, 'disk') } }, /is not there\. Mount its disk/],
    [{ backup: { to: join(data, 'backup') } }, /would be lost with it/],
    [{ backup: { to: 'http://me:hunter2@127.0.0.1/b' } }, /^(?!.*hunter2).*without a password/s],
    [{ backup: { retentionDays: 0 } }, /DYNAMESH_BACKUP_RETENTION_DAYS, must be a number/],
    [{ cluster: 'other' }, /its own place/]
  ] as const)
    await expect(machine({ ...options, data })).rejects.toThrow(advice)
  await expect(readdir(data)).rejects.toThrow('ENOENT')
})
