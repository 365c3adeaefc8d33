/** What operators and providers do to the backup of a real app. */
import { cp, mkdir, readdir, readFile, rm, symlink, utimes, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { folderStorage } from '../../../../src/app/files/server/folder-storage.ts'
import { pausedBy, pauseKey } from '../../../../src/app/keys/action-keys.ts'
import { smallS3 } from '../../../setup/buckets/small-s3.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { addOne, backEnd, countOf, listening } from '../../app/server/app.ts'
import { inBucket, inFolder, newFolder, secret } from './machines.ts'

/** A server verifies its backup once after its start. With this, no later verification is due. */
const backup = { takeoverMs: 3_600_000 }
const objectsIn = async (folder: string, kind: RegExp): Promise<readonly string[]> =>
  (await readdir(folder, { recursive: true }))
    .filter(name => kind.test(name))
    .map(name => join(folder, name))

test.for([/^\w+$/, /^files$/])(
  'a clean stop sends again what the backup has lost: %s',
  async kind => {
    const { machine, to } = await inFolder()
    const first = await machine({ backup })
    await addOne(first.mesh.peer)
    await runCommand(['restore', '--check', '--data', first.data])
    for (const path of await objectsIn(to, kind)) await rm(path, { recursive: true })
    await first.mesh.stop()
    expect(await countOf((await machine()).mesh.peer)).toBe(1)
  }
)

test.for([/blocks-/, /1.o/])(
  'a check that finds damaged bytes has them sent again: %s',
  async kind => {
    const { machine, to } = await inFolder()
    const check = ['restore', '--check', '--data', (await machine({ backup })).data]
    // Without `r+` the object is empty for a moment. The verification after the start can see that
    // in its listing, and then repairs the object before the check reads it.
    await writeFile((await objectsIn(to, kind))[0] ?? '', 'damaged', { flag: 'r+' })
    expect((await runCommand(check)).stderr).toMatch(/sends a new copy[^]*is damaged or missing/)
    expect((await runCommand(check)).code).toBe(0)
  }
)

test('an archived file is named and can be left out, and its server sends it again', async () => {
  const [archived, written] = [new Set<string>(), [] as string[]]
  const serve = smallS3(archived)
  const { url } = await listening(
    createServer((request, answer) => {
      if (request.url?.includes('/1/o') === true) written.push(request.url.slice('/files/'.length))
      serve(request, answer)
    })
  )
  const [{ machine }, to] = [inBucket(), `${url}/files/app`]
  const first = await machine({ backup: { to } })
  await writeFile(join(first.data, 'old.txt'), 'old')
  await first.mesh.stop()
  archived.add(written.at(-1) ?? '')
  await expect(machine({ backup: { to } })).rejects.toThrow(/The file old\.txt .*--skip-damaged/)
  const data = await newFolder()
  const { stderr } = await runCommand(
    ['restore', '--at', 'now', '--skip-damaged', '--data', data],
    {
      environment: {
        DYNAMESH_BACKUP: to,
        DYNAMESH_BACKUP_SECRET: secret,
        AWS_ACCESS_KEY_ID: 'id',
        AWS_SECRET_ACCESS_KEY: 'key'
      }
    }
  )
  expect(stderr).toMatch(/is archived[^]*old\.txt .* left out/)
  expect(await readdir(data)).toContain('key')
  await (await machine({ data: first.data, backup: { to } })).mesh.stop()
  expect(archived.size).toBe(0)
})

test('a restore that was killed downloads no whole upload again', async () => {
  const { machine, to } = await inFolder()
  const [first, data] = [await machine(), await newFolder()]
  const photo = join('uploads', 'ada', 'photo')
  await mkdir(join(first.data, 'uploads', 'ada'), { recursive: true })
  await writeFile(join(first.data, photo), 'photo')
  await utimes(join(first.data, photo), 1e9, 1e9)
  await runCommand(['restore', '--check', '--data', first.data])
  await first.mesh.stop()
  for (const path of await objectsIn(to, /1.u/)) await rm(path)
  await cp(join(first.data, photo), join(data, '.restoring-a', photo))
  await expect(machine({ data })).rejects.toThrow(/photo .* missing/)
  await utimes(join(data, '.restoring-a', photo), 1e9, 1e9)
  await machine({ data })
  expect(await readFile(join(data, photo), 'utf8')).toBe('photo')
})

test('a database that SQLite cannot read keeps its log, for as long as it has one', async () => {
  const { machine } = await inFolder()
  const first = await machine()
  for (const name of ['wages.db', 'wages.db-wal']) await writeFile(join(first.data, name), name)
  await first.mesh.stop()
  const second = await machine()
  expect(await readFile(join(second.data, 'wages.db-wal'), 'utf8')).toBe('wages.db-wal')
  await rm(join(second.data, 'wages.db-wal'))
  await second.mesh.stop()
  expect(await objectsIn((await machine()).data, /wages/)).toHaveLength(1)
})

test.for(['moment', 'file'])(
  'the rehearsed restore of a %s never replaces production',
  async kind => {
    const { machine, environment } = await inFolder()
    const production = await machine({ backup: { takeoverMs: 6000 } })
    const [file, data] = [await newFolder(), await newFolder()]
    await runCommand(['backup', file, '--data', production.data])
    const source = kind === 'file' ? [file] : ['--at', new Date().toISOString()]
    await runCommand(['restore', ...source, '--data', data], { environment })
    if (kind === 'file')
      await expect(machine({ data, folderWaitMs: 0 })).rejects.toMatchObject({
        code: 'ERR_STORE_LOCKED'
      })
    await addOne(production.mesh.peer)
    await production.mesh.stop()
    await expect(machine({ data })).rejects.toThrow(/since this folder was restored/)
    expect(await countOf((await machine({ data: production.data })).mesh.peer)).toBe(1)
  }
)

test('a run without the backup warns, and no undo goes back into its time', async () => {
  const { machine } = await inFolder()
  const { mesh, data } = await machine()
  await addOne(mesh.peer, 'monday')
  await mesh.stop()
  const [without, at] = [await backEnd({ data }), new Date().toISOString()]
  expect(without.warnings.join()).toMatch(/now runs without it/)
  await addOne(without.mesh.peer, 'tuesday')
  await without.mesh.stop()
  const { peer } = (await machine({ data })).mesh
  const { stderr } = await runCommand(['restore', '--check', '--at', at, '--data', data])
  expect(stderr).toMatch(/has no moment between/)
  const undo = await runCommand(['undo', '--at', at, '--list', 'counts', '--yes', '--data', data])
  expect([undo.code, await countOf(peer, 'tuesday')]).toEqual([74, 1])
})

test.for(['variable', 'option'])(
  'in production, a backup is dropped only with a consent by the %s',
  async consent => {
    const { mesh, data } = await (await inFolder()).machine()
    await addOne(mesh.peer)
    await mesh.stop()
    vi.stubEnv('NODE_ENV', 'production')
    onTestFinished(() => void vi.unstubAllEnvs())
    // A supervisor tries again, and must not get through by that.
    for (let attempt = 0; attempt < 2; attempt++)
      await expect(backEnd({ data })).rejects.toThrow(/had a continuous backup/)
    const today = new Date().toISOString().slice(0, 10)
    if (consent === 'variable') vi.stubEnv('DYNAMESH_START_ANEW', today)
    await (await backEnd(consent === 'option' ? { data, backup: false } : { data })).mesh.stop()
    vi.stubEnv('DYNAMESH_START_ANEW', undefined)
    expect(await countOf((await backEnd({ data })).mesh.peer)).toBe(1)
  }
)

test.for(['folder', 'bucket'])(
  'a path that is too high in a %s starts no empty app',
  async kind => {
    const { machine } = inBucket()
    const root =
      kind === 'folder'
        ? await newFolder()
        : `${(await listening(createServer(smallS3()))).url}/files`
    const to = `${root}/apps/firm`
    if (kind === 'folder') await mkdir(to, { recursive: true })
    await (await machine({ backup: { to } })).mesh.stop()
    await expect(machine({ backup: { to: root } })).rejects.toThrow(`has one in ${to}.`)
  }
)

test('a restored copy that starts without its backup is paused', async () => {
  const { machine, environment } = await inFolder()
  await (await machine()).mesh.stop()
  const data = await newFolder()
  await runCommand(['restore', '--at', 'now', '--data', data], { environment })
  // A rehearsal needs no consent to run without the backup, also in production.
  vi.stubEnv('NODE_ENV', 'production')
  onTestFinished(() => void vi.unstubAllEnvs())
  const { mesh, warnings } = await backEnd({ data })
  expect(warnings.join()).toContain('dynamesh actions resume')
  expect((await mesh.peer.get(pauseKey)).texts).toEqual([pausedBy.rehearsal])
})

test('a check and a restore fail for uploads that are elsewhere, and a stop for a link that leads nowhere', async () => {
  const { machine, environment } = await inFolder()
  const { mesh, data } = await machine({ files: { storage: folderStorage(await newFolder()) } })
  const check = ['restore', '--check', '--data', data]
  expect((await runCommand(check)).code).toBe(65)
  expect((await runCommand([...check, '--without', 'uploads'])).code).toBe(0)
  const restore = async (...flags: string[]) =>
    runCommand(['restore', '--at', 'now', '--data', await newFolder(), ...flags], { environment })
  expect([(await restore()).code, (await restore('--without', 'uploads')).code]).toEqual([65, 0])
  await symlink(await newFolder(), join(data, 'scans'))
  await expect(mesh.stop()).rejects.toThrow(/scans leads nowhere/)
})
