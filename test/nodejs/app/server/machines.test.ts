/** One app on three equal machines, with real sockets, folders, accounts and a bucket. */
import { cp, readdir, readFile } from 'node:fs/promises'
import { createServer, type RequestListener } from 'node:http'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { betterAuth } from 'better-auth'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { filesIn } from '../../../../src/app/files/server/folder-tree.ts'
import { filesBucketOf } from '../../../../src/app/server/files-bucket.ts'
import { defineAction } from '../../../../src/entry/actions.ts'
import { dynameshAdapter } from '../../../../src/entry/better-auth.ts'
import { nodejsListener } from '../../../../src/entry/http.ts'
import { counter, createKey, startServer } from '../../../../src/entry/server.ts'
import { collectionsOf, defineModel } from '../../../../src/entry/teams.ts'
import { cookiesOf, password, quickOptions } from '../../../setup/app/accounts.ts'
import { errorOf } from '../../../setup/peers.ts'
import { long } from '../../../setup/sample.ts'
import { smallS3 } from '../../../setup/buckets/small-s3.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { eventually } from '../../../setup/until.ts'
import { inFolder, newFolder, quick, unreachable } from '../../store/backup/machines.ts'
import { addOne, backEnd, browserAt, cluster, countOf, countsOf } from './app.ts'
import { delivered, listening, smallRing } from './app.ts'

const key = createKey()
const model = defineModel({
  collections: { visits: { of: counter() } },
  roles: { admin: { visits: 'write', members: 'manage' } }
})

async function useBucket(serve = smallS3()): Promise<string> {
  const { url } = await listening(createServer(serve))
  vi.stubEnv('DYNAMESH_FILES', `${url}/files/uploads`)
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'id')
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'key')
  onTestFinished(() => void vi.unstubAllEnvs())
  return `${url}/files`
}

async function serving(options: Parameters<typeof backEnd>[0], page?: RequestListener) {
  const [app, { server, url }] = [await backEnd(options), await listening(createServer(page))]
  app.mesh.attach(server)
  return { ...app, url }
}

test(
  'three machines lose the first, then the second, and then all',
  { timeout: 240_000 },
  async () => {
    const backup = { ...quick, to: `${await useBucket()}/backup` }
    const ports = await Promise.all([listening(), listening(), listening()])
    const [urls, balancer] = [ports.map(({ url }) => url), await listening()]
    const hooked = new Set<number | undefined>()
    let headers = new Headers()

    async function machine(index: 0 | 1 | 2, machines = urls, startAnew = false) {
      const data = await newFolder()
      const mesh = await startServer({
        cluster,
        data,
        key,
        machines,
        startAnew,
        backup,
        model,
        peer: { ...smallRing, logger: { debug() {}, info() {}, warn() {} } },
        login: async (): Promise<{ user: string } | null> => {
          const found = await api.getSession({ headers })
          return found && { user: found.user.name }
        },
        actions: peer => ({
          count: defineAction({
            input: z.object({}),
            decide: () => ({}),
            apply: (_, { update }) => update(countsOf(peer), 'a', (n = 0) => n + 1)
          })
        }),
        onChange: { visits: ({ after }) => void hooked.add(after) }
      })
      // Without a last word to the others, or time for running work.
      const lose = () => (mesh.peer.cutNetwork(true), mesh.peer.stop().then(mesh.stop))
      onTestFinished(() => mesh.peer.stop().then(mesh.stop))
      const { api } = betterAuth({ ...quickOptions, database: dynameshAdapter(mesh) })
      mesh.attach(ports[index].server)
      return { mesh, data, api, lose }
    }
    const bodyOf = (name: string) => ({ name, email: `${name}@tasks.example`, password })
    const first = await machine(0, [], true)
    const [second, third] = await Promise.all([machine(1), machine(2)])
    const all = [first, second, third]
    headers = cookiesOf(await first.api.signUpEmail({ body: bodyOf('ada'), returnHeaders: true }))
    await first.mesh.teams.found('ada', 'Firm', { id: 'firm' })
    first.mesh.attach(balancer.server)
    const session = await (await browserAt(balancer.url))()
    const { visits } = collectionsOf(session.peer, model).team('firm')
    expect((await runCommand(['evict', '--dead', '--data', first.data])).code).toBe(64)

    for (const [index, lost, next] of [
      [0, first, second],
      [1, second, third]
    ] as const) {
      await eventually(() =>
        expect(
          next.mesh.peer.members().filter(one => one.reachability === 'reachable')
        ).toHaveLength(2)
      )
      await lost.lose()
      next.mesh.attach(balancer.server)
      await next.api.signUpEmail({ body: bodyOf(`user${index}`) })
      // The page has no copy of this entry at first, so it can edit it only once it has reconnected.
      await eventually(() => visits.get('door'))
      await visits.update('door', (count = 0) => count + 1)
      await session.actions.send('count', {})
      await delivered(session)
      await eventually(() => expect(hooked).toContain(index + 1))
      await eventually(async () => expect(await countOf(next.mesh.peer)).toBe(index + 1))
      expect((await runCommand(['evict', '--dead', '--data', next.data])).text).toMatch(/^evicted/)
      all[index] = await machine(index)
    }

    await session.close()
    await Promise.all(all.map(({ lose }) => lose()))
    const { mesh, api } = await machine(0, [])
    for (const name of ['ada', 'user0', 'user1'])
      expect((await api.signInEmail({ body: bodyOf(name) })).user.name).toBe(name)
    expect((await collectionsOf(mesh.peer, model).team('firm').visits.get('door'))?.value).toBe(2)
    expect(await countOf(mesh.peer)).toBe(2)
    expect([...hooked]).toEqual([1, 2])
  }
)

test('an empty machine that reaches nobody does not start, and its folder stays empty', async () => {
  await useBucket()
  const [data, { url }] = [await newFolder(), await listening(createServer(unreachable))]
  await expect(backEnd({ data, key, machines: [url], folderWaitMs: 0 })).rejects.toThrow(
    /No other machine answers.*Check DYNAMESH_MACHINES/
  )
  expect(await readdir(data)).toEqual([])
})

test('a store without data does not start before the other machines, and one with data does', async () => {
  await useBucket()
  const silent = await Promise.all([1, 2].map(() => listening(createServer(unreachable))))
  const machines = silent.map(({ url }) => url)
  const [blank, real] = [
    await backEnd({ key, startAnew: true }),
    await backEnd({ key, startAnew: true })
  ]
  await addOne(real.mesh.peer)
  await Promise.all([blank.mesh.stop(), real.mesh.stop()])
  await expect(backEnd({ data: blank.data, key, machines })).rejects.toThrow(/lacks the app's data/)
  const { mesh } = await backEnd({ data: real.data, key, machines })
  expect(await countOf(mesh.peer)).toBe(1)
})

test('a machine with another key starts neither with the others nor alone', async () => {
  await useBucket()
  const [first, data] = [await serving({ key, startAnew: true }), await newFolder()]
  await addOne(first.mesh.peer)
  const machines = [first.url]
  await expect(backEnd({ data, machines })).rejects.toThrow(/Put it into DYNAMESH_KEY/)
  await expect(backEnd({ data, machines, key: createKey() })).rejects.toThrow(/same DYNAMESH_KEY/)
  await expect(backEnd({ data, key })).rejects.toThrow(/has not got all data/)

  const second = await serving({ data, machines, key })
  expect(await countOf(second.mesh.peer)).toBe(1)
  expect((await fetch(`${second.url}/mesh/health/ready`)).status).toBe(200)
  await first.mesh.stop()
  await second.mesh.stop()
  const alone = await serving({ data, machines, key })
  expect(alone.warnings.join()).toMatch(/No other machine answers/)
  expect((await fetch(`${alone.url}/mesh/health/ready`)).status).toBe(503)
  const back = await backEnd({ data: first.data, machines: [alone.url], key })
  expect(await countOf(back.mesh.peer)).toBe(1)
})

test("another cluster's folder is refused, also with the same name and key, and so is a copy", async () => {
  await useBucket()
  const [staging, copy] = [await backEnd({ key, startAnew: true }), await newFolder()]
  await addOne(staging.mesh.peer)
  await staging.mesh.stop()
  const { mesh, url } = await serving({ key, startAnew: true })
  const foreign = await errorOf(() => backEnd({ data: staging.data, key, machines: [url] }))
  expect(foreign.message).toMatch(/is of another cluster.*move the folder away/)
  expect([mesh.peer.members().length, await countOf(mesh.peer)]).toEqual([1, undefined])

  await cp(staging.data, copy, { recursive: true })
  const machines = [(await serving({ data: staging.data, key })).url]
  await expect(backEnd({ data: copy, key, machines })).rejects.toThrow(/is a copy/)
})

test('machines need URLs, and a bucket for files that is not that of the backup', async () => {
  await expect(backEnd({ key, machines: ['127.0.0.1'] })).rejects.toThrow(
    /must have URLs[^]*DYNAMESH_FILES/
  )
  const backup = { ...quick, to: await useBucket() }
  await expect(backEnd({ backup })).rejects.toThrow(/a folder of their own/)
})

test('uploads move into the bucket at the start, and stay if it refuses them', async () => {
  const { mesh, data, url } = await serving({})
  const session = await (await browserAt(url))()
  const add = (text: string) => session.files.add('photos', new Blob([text]))
  const [kept, deleted] = [await add('kept'), await add('deleted')]
  await delivered(session)
  await mesh.files.delete(deleted)
  await session.close()
  await mesh.stop()

  const [serve, uploads] = [smallS3(), join(data, 'uploads')]
  let refuses = true
  const bucket = await useBucket((request, response) =>
    refuses && request.method === 'PUT' && request.url?.includes(kept.path)
      ? void response.end('maintenance')
      : serve(request, response)
  )
  await expect(backEnd({ data })).rejects.toThrow(/does not take the files/)
  expect(await readFile(join(uploads, kept.path), 'utf8')).toBe('kept')
  refuses = false
  const later = await (await browserAt((await serving({ data })).url))()
  expect(await (await later.files.get(kept)).text()).toBe('kept')
  expect((await fetch(`${bucket}/uploads/.deleted/${deleted.path}`)).status).toBe(200)
  expect((await filesIn(uploads, {}).next()).done).toBe(true)
})

test('a file of another version comes from the machine that has it, without the cookie', async () => {
  await useBucket()
  const first = await serving({ key, startAnew: true }, ({ url, headers }, response) =>
    response
      .writeHead(url === '/new.js?v=2' ? 200 : 404, { 'content-type': 'text/javascript' })
      .end(headers.cookie ?? 'new')
  )
  const own = await listening(createServer(unreachable))
  const { mesh } = await backEnd({ key, machines: [own.url, first.url] })
  own.server.removeAllListeners('request').on('request', nodejsListener(mesh.fromOtherMachines))
  mesh.attach(own.server)
  const found = await fetch(`${own.url}/new.js?v=2`, { headers: { cookie: 'login' } })
  expect([await found.text(), found.headers.get('content-type')]).toEqual([
    'new',
    'text/javascript'
  ])
  expect((await fetch(`${own.url}/none.js`)).status).toBe(404)
})

test('a file that is deleted from the bucket comes back with an undo, until its user is erased', async () => {
  const bucket = await useBucket()
  const { mesh, data, url } = await serving({ backup: { ...quick, to: `${bucket}/backup` } })
  const session = await (await browserAt(url))()
  let photo = await session.files.add('photos', new Blob(['Boiler']))
  await delivered(session)
  await mesh.peer.put(['jobs', '7'], null, JSON.stringify(photo))
  const undo = ['undo', '--at', 'now', '--list', 'jobs', '--yes', '--data', data]
  await mesh.files.delete(photo)
  await expect(mesh.files.get(photo)).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
  expect(await runCommand(undo)).toMatchObject({ code: 0 })
  photo = JSON.parse((await mesh.peer.get(['jobs', '7'])).texts.join()) as typeof photo
  expect(await (await mesh.files.get(photo)).text()).toBe('Boiler')
  await mesh.users.erase('ada')
  expect(await (await fetch(`${bucket}?prefix=uploads/.trash`)).text()).not.toContain('<Key>')
})

test("a rehearsed restore deletes nothing in production's bucket until it is resumed", async () => {
  await useBucket()
  const { machine, environment } = await inFolder()
  const [production, { server, url }] = [await machine(), await listening()]
  production.mesh.attach(server)
  const session = await (await browserAt(url))()
  const photo = await session.files.add('photos', new Blob(['Boiler']))
  await delivered(session)
  await production.mesh.stop()
  const data = await newFolder()
  await runCommand(['restore', '--at', 'now', '--data', data], { environment })
  await (await backEnd({ data })).mesh.stop()
  const { files } = (await backEnd({ data })).mesh
  await runCommand(['actions', 'pause', '--data', data])
  await expect(files.delete(photo)).rejects.toThrow(/actions resume/)
  expect(await (await files.get(photo)).text()).toBe('Boiler')
  await runCommand(['actions', 'resume', '--data', data])
  await files.delete(photo)
  await expect(files.get(photo)).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
})

test("a deleted file leaves the bucket after the retention, by the bucket's clock too", async () => {
  const [url, path] = [await useBucket(), `ada/photos/${'0'.repeat(32)}`]
  const bucket = filesBucketOf(name => process.env[name], 'a backup')
  const { signal } = new AbortController()
  await fetch(`${url}/uploads/${path}`, { method: 'PUT', body: 'Boiler' })
  await bucket?.extended?.delete(path)
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 365 * 86_400_000)
  await bucket?.trash.prune(86_400_000, signal).finally(() => clock.mockRestore())
  expect(await bucket?.trash.has(path)).toBe(true)
  await bucket?.trash.prune(0, signal)
  expect(await bucket?.trash.has(path)).toBe(false)
})

test("behind a balancer, an idle connection outlasts the balancer's own limit", async () => {
  const { url } = await serving({ proxies: ['10.0.0.0/8'] })
  expect((await fetch(`${url}/mesh/health`)).headers.get('keep-alive')).toBe('timeout=620')
})

test(
  'a machine that stops serves until two checks, five seconds apart, have failed',
  long,
  async () => {
    await useBucket()
    const first = await serving({ key, startAnew: true })
    const { mesh, url } = await serving({ key, machines: [first.url] })
    await fetch(`${url}/mesh/health/ready`)
    const stopped = mesh.stop().then(() => 'stopped')
    // Timers of one process fire in order, however busy it is.
    expect(await Promise.race([stopped, setTimeout(10_000, 'serving')])).toBe('serving')
  }
)
