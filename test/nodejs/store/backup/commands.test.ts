/** `undo`, `restore` and `start` with a continuous backup. */
import { once } from 'node:events'
import { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import { betterAuth } from 'better-auth'
import { expect, onTestFinished, test } from 'vitest'
import { timeIn } from '../../../../src/cli/recovery/stream/time.ts'
import { dynameshAdapter, type AccountsServer } from '../../../../src/entry/better-auth.ts'
import { createPeer, json } from '../../../../src/entry/server.ts'
import { cookiesOf, password, quickOptions } from '../../../setup/app/accounts.ts'
import { smallS3 } from '../../../setup/buckets/small-s3.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { until } from '../../../setup/until.ts'
import { addOne, browserAt, countOf, delivered, listening } from '../../app/server/app.ts'
import { inFolder, newFolder, refusing, secret } from './machines.ts'

/** Proves the backup of the running app, and gives its last moment. */
async function checked(data: string): Promise<string> {
  const { text, code, stderr } = await runCommand(['restore', '--check', '--json', '--data', data])
  expect(code, stderr).toBe(0)
  return (JSON.parse(text) as { takenAt: string }).takenAt
}

test('undo brings an entry and its deleted photo back to a moment, while the app runs', async () => {
  const [{ mesh, data }, { server, url }] = [await (await inFolder()).machine(), await listening()]
  mesh.attach(server)
  const session = await (await browserAt(url))()
  const photo = await session.files.add('photos', new Blob(['photo']))
  await delivered(session)
  const notes = mesh.peer.collection('notes', {
    codec: json<{ photo: { path: string } }>(),
    merge: 'last-write-wins'
  })
  await notes.update('a', () => ({ photo }))
  const at = await checked(data)
  await notes.delete('a', (await notes.get('a')).context)
  await mesh.files.delete(photo)
  const undone = await runCommand(['undo', '--at', at, '--list', 'notes', '--yes', '--data', data])
  expect(undone.text, undone.stderr).toContain(`Back to ${at}`)
  const path = (await notes.get('a')).value?.photo.path ?? ''
  expect(await readFile(join(data, 'uploads', path), 'utf8')).toBe('photo')
})

test('an app goes on from an earlier moment, and who was erased since stays locked out', async () => {
  const { machine, environment } = await inFolder()
  const first = await machine()
  await addOne(first.mesh.peer)
  const at = await checked(first.data)
  await addOne(first.mesh.peer)
  await first.mesh.users.erase('ada')
  await first.mesh.stop()
  const data = await newFolder()
  const restore = (time: string) =>
    runCommand(['restore', '--at', time, '--data', data], { environment })
  expect((await restore('2 days ago')).stderr).toMatch(/goes back to 20/)
  expect((await restore(at)).text).toContain(at)
  await (await machine({ data })).mesh.stop()
  const { mesh } = await machine()
  expect(await countOf(mesh.peer)).toBe(1)
  expect(await mesh.login(new Request('http://localhost/'), undefined)).toBeUndefined()
})

test.each([false, true])(
  'an earlier moment has its old logins and passwords only on demand: %s',
  async isDemanded => {
    const apiOn = (mesh: AccountsServer) =>
      betterAuth({ ...quickOptions, database: dynameshAdapter(mesh) }).api
    const { machine, environment } = await inFolder()
    const [first, data] = [await machine(), await newFolder()]
    const body = { name: 'Ada', email: 'ada@tasks.example', password }
    const headers = cookiesOf(await apiOn(first.mesh).signUpEmail({ body, returnHeaders: true }))
    const at = await checked(first.data)
    const change = {
      currentPassword: password,
      newPassword: 'black tea',
      revokeOtherSessions: true
    }
    await apiOn(first.mesh).changePassword({ body: change, headers })
    await first.mesh.stop()
    const flags = isDemanded ? ['--old-accounts'] : []
    await runCommand(['restore', '--at', at, '--data', data, ...flags], { environment })
    const api = apiOn((await machine({ data })).mesh)
    expect((await api.getSession({ headers })) !== null).toBe(isDemanded)
    const { user } = await api.signInEmail({
      body: { ...body, password: isDemanded ? password : change.newPassword }
    })
    expect(user.name).toBe('Ada')
  }
)

test('a backup file takes the place of the stream, whose later moments stay', async () => {
  const { machine, environment } = await inFolder()
  const [first, file, data] = [await machine(), await newFolder(), await newFolder()]
  await runCommand(['backup', file, '--data', first.data])
  await addOne(first.mesh.peer)
  const at = await checked(first.data)
  await first.mesh.stop()
  await runCommand(['restore', file, '--data', data])
  const { mesh } = await machine({ data })
  expect(await countOf(mesh.peer)).toBeUndefined()
  await runCommand(['undo', '--at', at, '--list', 'counts', '--yes', '--data', data], {
    environment
  })
  expect(await countOf(mesh.peer)).toBe(1)
})

const harms = {
  missing: (file: string) => rm(file),
  damaged: async (file: string) => writeFile(file, (await readFile(file)).fill(0, 40, 48))
}

test.for(Object.entries(harms))(
  'a %s piece stops a restore, which names the ways on',
  async ([, harm]) => {
    const { machine, environment, to } = await inFolder()
    const first = await machine({ backup: { takeoverMs: 3_600_000 } })
    const pieces: string[] = []
    for (const id of ['before', 'lost', 'after']) {
      await addOne(first.mesh.peer, id)
      await first.sent()
      pieces.push((await readdir(join(to, 'streams/1'))).sort().at(-1) ?? '')
    }
    await first.mesh.stop()
    await harm(join(to, 'streams/1', pieces[1] ?? ''))
    const { stderr, code } = await runCommand(['restore', '--check'], { environment })
    expect([code > 0, stderr]).toEqual([true, expect.stringContaining(pieces[1] ?? '')])
    await expect(machine()).rejects.toMatchObject({ code: 'ERR_BACKUP_CORRUPT' })

    const [, good = ''] = /--at (20\S+)/.exec(stderr) ?? []
    expect((await runCommand(['restore', '--check', '--at', good], { environment })).code).toBe(0)
    const data = await newFolder()
    const words = ['restore', '--at', 'now', '--skip-damaged', '--data', data]
    expect((await runCommand(words, { environment })).stderr).toMatch(/piece \d+ .* left out/)
    const { peer } = (await machine({ data })).mesh
    const counts = await Promise.all(['before', 'lost', 'after'].map(id => countOf(peer, id)))
    expect(counts).toEqual([1, undefined, 1])
    await checked(data)
  }
)

test.for(['blocks-', 'base-', '/o'])(
  'a restore notices that the objects %s are lost',
  async kind => {
    const { machine, to } = await inFolder()
    await (await machine()).mesh.stop()
    const names = (await readdir(to, { recursive: true })).filter(name => name.includes(kind))
    for (const harm of [(file: string) => writeFile(file, 'x'), harms.missing]) {
      for (const name of names) await harm(join(to, name))
      await expect(machine()).rejects.toMatchObject({ code: 'ERR_BACKUP_CORRUPT' })
    }
  }
)

test('the bytes of a deleted file go with the retention, and the others stay', async () => {
  const { machine, to } = await inFolder()
  const { data } = await machine({ backup: { retentionDays: 1e-5 } })
  const objects = async () => (await readdir(join(to, 'files/1'))).filter(name => name !== 'unused')
  const before = await objects()
  await writeFile(join(data, 'list.txt'), 'Ada')
  await until(async () => (await objects()).length > before.length)
  await rm(join(data, 'list.txt'))
  await until(async () => (await objects()).length === before.length)
  expect(await objects()).toEqual(before)
})

test('servers of dynamesh start share a bucket, and one restores the keys of all', async () => {
  const { environment } = await inFolder()
  async function server(variables: Record<string, string>, ...flags: string[]) {
    const [data, over, ready] = [
      await newFolder(),
      new AbortController(),
      Promise.withResolvers<string>()
    ]
    const words =
      'start --cluster ring --port 0 --ws-port 0 --partitions 64 --replicas 1 --r 1 --w 1 --json'
    const ended = runCommand([...words.split(' '), '--data', data, ...flags], {
      environment: variables,
      interrupted: over.signal,
      onPrint: text => void (text.includes('"ready"') && ready.resolve(text))
    })
    void ended.then(({ stderr }) => ready.reject(new Error(stderr)))
    const stop = async (): Promise<void> => void (over.abort(), await ended)
    onTestFinished(stop)
    const [address = ''] = /\/ip4[^"]+/.exec(await ready.promise) ?? []
    const run = async (...all: string[]) =>
      (await runCommand([...all, '--data', data], { environment })).text
    return { address, stop, run }
  }
  const first = await server(environment)
  const second = await server(environment, '--join', first.address)
  await second.run('status', '--watch')
  const keys = Array.from({ length: 30 }, (_, at) => `key-${at}`)
  for (const key of keys) await first.run('put', key, '--value', 'a')
  const keysOn = async ({ run }: typeof first) => (await run('keys')).match(/key-\d+/g)?.length
  expect(await keysOn(first)).toBeLessThan(keys.length)
  await Promise.all([first.stop(), second.stop()])

  const byHand = await server({})
  expect(await byHand.run('restore', '--at', 'now')).toMatch(/servers +2/)
  expect(await keysOn(byHand)).toBe(keys.length)
  const restored = await server(environment)
  expect(await keysOn(restored)).toBe(keys.length)
  await until(async () => /servers +1/.test(await restored.run('restore', '--check')))
})

test('--at takes the times that people write, and guesses at no other', () => {
  const nowMs = Date.parse('2027-03-05T12:00Z')
  for (const text of ['60 minutes ago', 'an hour ago', '1h ago', '2027-03-05 12:00+01:00'])
    expect(timeIn(text, nowMs)).toBe(nowMs - 3_600_000)
  for (const text of [
    '',
    '10',
    '1 month ago',
    '2027-02-30T10:00Z',
    '2027-03-04',
    '2027-03-05T13:00Z'
  ])
    expect(() => timeIn(text, nowMs)).toThrow('--at')
})

test('dynamesh start opens no port before its restore has ended, also after a failed one', async () => {
  const [serve, data, port] = [smallS3(), await newFolder(), await listening()]
  await once(port.server.close(), 'close')
  const isOpen = () =>
    once(connect(port.port, '127.0.0.1').end(), 'connect').then(
      () => true,
      () => false
    )
  const wasOpen: boolean[] = []
  let isBroken = false
  const { url } = await listening(
    createServer((request, answer) => {
      const readsData = request.method === 'GET' && request.url?.includes('/blocks-') === true
      if (!readsData) return serve(request, answer)
      const respond = isBroken ? refusing(404, 'NoSuchKey') : serve
      void isOpen().then(isNow => (wasOpen.push(isNow), respond(request, answer)))
    })
  )
  const environment = {
    DYNAMESH_BACKUP: `${url}/files/ring`,
    DYNAMESH_BACKUP_SECRET: secret,
    AWS_ACCESS_KEY_ID: 'id',
    AWS_SECRET_ACCESS_KEY: 'key'
  }
  const words = `start --cluster ring --port ${port.port} --ws-port 0 --partitions 64 --json --data`
  async function start(folder: string) {
    const over = new AbortController()
    const onPrint = (text: string) => void (text.includes('"ready"') && over.abort())
    return runCommand([...words.split(' '), folder], {
      environment,
      interrupted: over.signal,
      onPrint
    })
  }
  const first = await newFolder()
  const peer = await createPeer({ cluster: 'ring', storage: first, partitions: 64, listen: [] })
  await peer.put('settings', null, 'of Ada')
  await peer.stop()
  expect((await start(first)).code).toBe(0)

  isBroken = true
  expect((await start(data)).stderr).toContain('ERR_BACKUP_CORRUPT')
  isBroken = false
  expect((await start(data)).code).toBe(0)
  expect(new Set(wasOpen)).toEqual(new Set([false]))
  await using restored = await createPeer({
    cluster: 'ring',
    storage: data,
    partitions: 64,
    listen: []
  })
  expect((await restored.get('settings')).texts).toEqual(['of Ada'])
})
