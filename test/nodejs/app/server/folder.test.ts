/** The folder of an app: in use, unwritable, with a wrong key, or lost. */
import { rmSync } from 'node:fs'
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { folderStorage } from '../../../../src/app/files/server/folder-storage.ts'
import { authorityOf, createKey, createPeer, issueTicket } from '../../../../src/entry/server.ts'
import { ringTools } from '../../../../src/platforms/nodejs/control/ring-tools.ts'
import { controlServer } from '../../../../src/platforms/nodejs/control/server.ts'
import { errorOf, pullFolder, temporaryFolder } from '../../../setup/peers.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { until } from '../../../setup/until.ts'
import { addOne, backEnd, browserAt, cluster, countOf, countsOf } from './app.ts'
import { delivered, listening, smallRing } from './app.ts'

/** What the starter of 0.4.0 runs in development. */
async function earlierServer(data: string) {
  const key = createKey()
  await writeFile(join(data, 'key'), key)
  const peer = await createPeer({
    ...smallRing,
    cluster,
    storage: join(data, 'server'),
    listen: ['/ip4/127.0.0.1/tcp/0/ws'],
    authority: authorityOf(key),
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
  })
  onTestFinished(() => peer.stop())
  return peer
}

test('the first start makes a private key, and says so without showing it', async () => {
  const { data, warnings } = await backEnd()
  expect(warnings).toEqual([expect.stringMatching(/^First start: .*new key/)])
  expect(warnings.join()).not.toMatch(/lost|no key/)
  expect(warnings.join()).not.toContain(await readFile(join(data, 'key'), 'utf8'))
  for (const name of ['key', 'server', 'control.sock'])
    expect((await stat(join(data, name))).mode & 0o077, name).toBe(0)
})

test('a command that finds no peer leads to the app, and not to a second store', async () => {
  const { mesh, data, warnings } = await backEnd({ startAnew: true })
  expect(warnings.join()).not.toMatch(/volume|First start/)
  const beside = await runCommand(['status'], { folder: dirname(data) })
  expect(beside.stderr).toContain(`add --data ${data}`)
  await mesh.stop()
  expect((await runCommand(['status', '--data', data])).stderr).toContain('start that app')
})

test('the status of an app on one machine names the backups, and its JSON has the warning', async () => {
  const { data } = await backEnd()
  const { text } = await runCommand(['status', '--data', data])
  expect(text).toMatch(/\ncopies +.*Backups are the only other copy.*dynamesh backup/)
  expect(text).not.toMatch(/warning/)
  expect(JSON.parse((await runCommand(['status', '--data', data, '--json'])).text)).toMatchObject({
    warnings: [expect.stringContaining('Only 1 member stores data')],
    warningCodes: ['WARN_FEW_MEMBERS']
  })
})

test('a start waits for a folder that is in use, for a bounded time', async () => {
  const data = await temporaryFolder()
  const old = await earlierServer(data)
  await addOne(old)
  expect(await errorOf(() => backEnd({ data, folderWaitMs: 1 }))).toMatchObject({
    code: 'ERR_STORE_LOCKED',
    message: expect.stringContaining('PM2')
  })

  const logger = { debug() {}, info() {}, warn: () => void old.stop() }
  const { mesh } = await backEnd({ data, peer: { logger } })
  expect(await countOf(mesh.peer)).toBe(1)
})

test('a folder that cannot be written is named', async () => {
  const file = join(await temporaryFolder(), 'file')
  await writeFile(file, '')
  expect(await errorOf(() => backEnd({ data: join(file, 'data') }))).toMatchObject({
    code: 'ERR_IO',
    message: expect.stringMatching(/file.data.*permissions/)
  })
})

test('a missing key, another key and a missing store are refused, and nothing is lost', async () => {
  const { mesh, data } = await backEnd()
  await addOne(mesh.peer)
  await mesh.stop()
  const key = await readFile(join(data, 'key'), 'utf8')
  const refusal = async (options = {}) =>
    (await errorOf(() => backEnd({ data, ...options }))).message

  expect(await refusal({ key: createKey() })).toMatch(/another key/)
  expect(await refusal({ cluster: 'other' })).toMatch(/belongs to the cluster "shop"/)
  await rm(join(data, 'key'))
  expect(await refusal()).toMatch(/key is missing/)
  await rename(join(data, 'server'), join(data, 'moved'))
  expect(await refusal({ key })).toMatch(/has no store.*dynamesh restore/)
  await rename(join(data, 'moved'), join(data, 'server'))

  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('DYNAMESH_KEY', `${key}\n`)
  expect(await countOf((await backEnd({ data })).mesh.peer)).toBe(1)
})

test('a new key changes no secret until the operator has confirmed that', async () => {
  const [oldKey, key] = [createKey(), createKey()]
  const { mesh, data } = await backEnd({ key: oldKey, startAnew: true })
  const old = mesh.secretFor('accounts')
  await mesh.stop()
  const secretWith = async (options: Parameters<typeof backEnd>[0]): Promise<string> => {
    const { secretFor, stop } = (await backEnd({ data, key, ...options })).mesh
    await stop()
    return secretFor('accounts')
  }
  await expect(secretWith({ peer: { authority: authorityOf(oldKey) } })).rejects.toThrow(/replaced/)
  await expect(secretWith({})).rejects.toThrow(/replaced/)
  const confirmed = await secretWith({ startAnew: true })
  expect(confirmed).not.toBe(old)
  expect(await secretWith({})).toBe(confirmed)
})

test('a given key starts no empty folder, unless the app is said to be new', async () => {
  const [data, key] = [await temporaryFolder(), createKey()]
  expect((await errorOf(() => backEnd({ data, key }))).message).toMatch(/DYNAMESH_START_ANEW=20/)
  await (await backEnd({ data, key, startAnew: true })).mesh.stop()
  await backEnd({ data, key })
  expect(await readdir(data)).not.toContain('key')
})

test('a key in the wrong variable is not shown', async () => {
  const key = createKey()
  const { message } = await errorOf(() => backEnd({ key, join: [key] }))
  expect(message).toMatch(/join has no usable address/)
  expect(message).not.toContain(key.slice(-20))
})

test.each([
  ['only the key is put back', ['server', 'app.json'], []],
  ["the store's folder is there, but empty", ['server'], ['server', 'server/lost+found']]
])('no empty store takes the place of a lost one if %s', async (_, lost, made) => {
  const { mesh, data } = await backEnd()
  await mesh.stop()
  for (const name of lost) await rm(join(data, name), { recursive: true })
  for (const name of made) await mkdir(join(data, name))
  expect((await errorOf(() => backEnd({ data }))).message).toMatch(/has no store/)
})

test('a first start that ends after it has made the key goes on at the next', async () => {
  const data = await temporaryFolder()
  await errorOf(() => backEnd({ data, proxies: ['no address'] }))
  expect(await readdir(data)).toContain('key')
  await expect(backEnd({ data })).resolves.toBeDefined()
})

test('a start that has waited looks at the folder again', async () => {
  const data = await temporaryFolder()
  const old = await earlierServer(data)
  await addOne(old)
  // The other process takes in a restored backup while this one waits.
  await writeFile(join(data, 'server.backup'), old.export())
  const warn = () => {
    rmSync(join(data, 'server.backup'), { force: true })
    void old.stop()
  }
  const { mesh } = await backEnd({ data, peer: { logger: { debug() {}, info() {}, warn } } })
  expect(await countOf(mesh.peer)).toBe(1)
})

test('a process that stops leaves the socket of the next one alone', async () => {
  const [folder, { mesh }] = [await temporaryFolder(), await backEnd()]
  const controlled = Object.assign(mesh.peer, ringTools(mesh.peer))
  const old = await controlServer(controlled, folder)
  await old.close(async () => {
    const next = await controlServer(controlled, folder)
    onTestFinished(() => next.close(async () => {}))
  })
  expect((await runCommand(['status', '--data', folder])).code).toBe(0)
})

/** Ada has synced the count 1, and then the volume is gone, and the app runs on an empty one. */
async function afterLoss() {
  const [first, { server, url }] = [await backEnd(), await listening()]
  first.mesh.attach(server)
  const open = await browserAt(url)
  const before = await open()
  await addOne(before.peer)
  await delivered(before)
  await Promise.all([first.mesh.stop(), before.close()])
  // The accounts are gone too.
  const empty = await backEnd({ login: () => undefined })
  empty.mesh.attach(server)

  const session = await open()
  await countsOf(session.peer).put('b', 5, { until: 'saved here' })
  await session.files.add('photos', new Blob(['a photo']))
  await until(() => empty.warnings.some(text => text.includes('restore a backup. To give')))
  await expect(session.peer.renewTicket()).rejects.toThrow(/has lost the data/)
  return { first, empty, server, session, open }
}

test('after a lost volume, a device keeps its data and its work until the volume is back', async () => {
  const { first, empty, server, session } = await afterLoss()
  expect(session.login().snapshot()).toBe('active')
  expect(session.problems().snapshot()).toMatchObject([
    { kind: 'server', error: { code: 'ERR_STORE_CLUSTER' } }
  ])
  const shown = countsOf(session.peer).liveEntry('a')
  onTestFinished(shown.subscribe(() => {}))
  await until(() => shown.snapshot().isKnown)
  expect(shown.snapshot().value).toBe(1)
  expect(await countOf(empty.mesh.peer, 'b')).toBeUndefined()

  await empty.mesh.stop()
  const { mesh } = await backEnd({ data: first.data })
  mesh.attach(server)
  await delivered(session)
  expect([await countOf(mesh.peer, 'a'), await countOf(mesh.peer, 'b')]).toEqual([1, 5])
  expect((await mesh.files.list('photos')).files).toHaveLength(1)
  await session.peer.renewTicket()
  expect(session.problems().snapshot()).toEqual([])
})

test.each([false, true])(
  'a browser that has met only the empty folder gets in once the volume is back (of 0.5.0: %s)',
  async isOld => {
    const [first, { server, url }] = [await backEnd(), await listening()]
    await addOne(first.mesh.peer)
    await first.mesh.stop()
    const label = join(first.data, 'app.json')
    if (isOld)
      await writeFile(label, (await readFile(label, 'utf8')).replace(/,"keyMadeAtMs":\d+/, ''))
    const [empty, open] = [await backEnd(), await browserAt(url)]
    empty.mesh.attach(server)
    const before = await open()
    await countOf(before.peer)
    await Promise.all([empty.mesh.stop(), before.close()])

    const { mesh, warnings } = await backEnd({ data: first.data })
    mesh.attach(server)
    const session = await open()
    await countsOf(session.peer).put('b', 5)
    await delivered(session)
    expect([await countOf(session.peer), await countOf(mesh.peer, 'b'), warnings]).toEqual([
      1,
      5,
      []
    ])
  }
)

test('once the earlier data is given up, devices bring their unsent work', async () => {
  const { empty, server, session, open } = await afterLoss()
  await Promise.all([empty.mesh.stop(), session.close()])
  await (await backEnd({ data: empty.data, startAnew: true })).mesh.stop()
  const { mesh } = await backEnd({ data: empty.data })
  mesh.attach(server)

  await delivered(await open())
  expect(await countOf(mesh.peer, 'b')).toBe(5)
})

test('a folder that goes while the app runs stops it, and no empty store takes its place', async () => {
  const { mesh, data, warnings } = await backEnd()
  pullFolder(data)
  await mkdir(data)
  await addOne(mesh.peer).catch(() => {})
  await until(() => mesh.peer.stopped().snapshot())
  await mesh.stop()

  expect(warnings.join()).toMatch(/deleted or unmounted/)
  expect((await mesh.handle(new Request('http://app.test/mesh/health'), undefined)).status).toBe(
    503
  )
  expect(await readdir(data)).toEqual([])
})

test('in production, a consent that was left in a variable or the code starts no empty folder', async () => {
  const [data, key] = [await temporaryFolder(), createKey()]
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('NODE_ENV', 'production')
  for (const leftover of ['1', '2026-01-01']) {
    vi.stubEnv('DYNAMESH_START_ANEW', leftover)
    await expect(backEnd({ data, key })).rejects.toThrow(/has no store/)
  }
  await expect(backEnd({ data, key, startAnew: true })).rejects.toThrow(/has no store/)
  const { message } = await errorOf(() => backEnd({ data, key }))
  vi.stubEnv('DYNAMESH_START_ANEW', /ANEW=([\d-]+)/.exec(message)?.[1])
  await backEnd({ data, key })
})

test('a start is refused if it would look for the uploads where they are not', async () => {
  const { mesh, data } = await backEnd()
  await mesh.stop()
  await mkdir(join(data, 'uploads/ada'), { recursive: true })
  await writeFile(join(data, 'uploads/ada/photo'), 'photo')
  const elsewhere = join(await temporaryFolder(), 'uploads')
  const files = { storage: folderStorage(elsewhere) }
  await expect(backEnd({ data, files })).rejects.toThrow(/files\.storage would hide/)
  await rename(join(data, 'uploads'), elsewhere)
  await (await backEnd({ data, files })).mesh.stop()
  await expect(backEnd({ data })).rejects.toThrow(/no longer set/)
  await rename(elsewhere, join(data, 'uploads'))
  await backEnd({ data })
})
