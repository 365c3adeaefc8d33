/** `startServer`: what one call gives, a further call, and the stop. */
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { isUserGone } from '../../../../src/app/rendered/page-logins.ts'
import { defineAction, refuse } from '../../../../src/entry/actions.ts'
import { renderedEntries } from '../../../../src/entry/rendered.ts'
import { startServer } from '../../../../src/entry/server.ts'
import type { RenderedRows } from '../../../../src/store/api/rendered.ts'
import { errorOf, temporaryFolder } from '../../../setup/peers.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { addOne, backEnd, browserAt, cluster, countOf, countsOf } from './app.ts'
import { delivered, listening } from './app.ts'

const refusing = (reason: string) => () => ({
  ask: defineAction({ input: z.null(), decide: () => refuse(reason), apply: () => {} })
})

test('one call serves edits, files, actions, rendered rows and commands, beside the app', async () => {
  const [{ mesh, data }, { server, url }] = [
    await backEnd({ actions: refusing('No.') }),
    await listening()
  ]
  mesh.attach(server)
  const session = await (await browserAt(url))()

  await addOne(session.peer)
  const photo = await session.files.add('photos', new Blob(['a photo']))
  const asked = await session.actions.send('ask', null)
  expect(await session.actions.answer(asked)).toMatchObject({ refusal: { reason: 'No.' } })
  await session.actions.dismiss(asked)
  await delivered(session)

  expect((await mesh.files.list('photos')).files).toMatchObject([{ path: photo.path }])
  const login = await mesh.login(new Request(url), undefined)
  const rows = login && (await renderedEntries(countsOf(mesh.peer), login))
  expect(rows?.entries).toMatchObject([{ value: 1 }])
  expect(await (await fetch(`${url}/mesh/health`)).text()).toBe('ok\n')
  expect(await (await fetch(`${url}/meshes`)).text()).toBe('page')
  expect((await runCommand(['status', '--data', data])).text).toMatch(/cluster +shop/)
  expect((await runCommand(['list', 'counts', '--data', data])).text).toMatch(/^a\b/m)
})

test('devices learn no address but that of the app, and come back after a deploy', async () => {
  const [{ mesh, data }, { server, url, port }] = [await backEnd(), await listening()]
  mesh.attach(server)
  const session = await (await browserAt(url))()
  await addOne(session.peer)
  await delivered(session)
  await mesh.stop()
  expect((await fetch(`${url}/mesh/session`)).status).toBe(503)
  await countsOf(session.peer).update('a', (count = 0) => count + 1, { until: 'saved here' })

  const next = await backEnd({ data })
  next.mesh.attach(server)
  await delivered(session)

  expect(await countOf(next.mesh.peer)).toBe(2)
  expect(next.warnings.join()).not.toMatch(/new key/)
  expect(session.peer.members().flatMap(member => member.addresses)).toEqual([])
  expect(session.peer.status().connections).toMatchObject([
    { address: expect.stringContaining(`/tcp/${port}/`) }
  ])
})

test('calls for one folder share one server, and the last rules that are valid win', async () => {
  const [data, { server, url }] = [await temporaryFolder(), await listening()]
  const [first, second] = await Promise.all([
    backEnd({ data, actions: refusing('old') }),
    backEnd({ data: join(data, '.'), actions: refusing('new') })
  ])
  const broken = await errorOf(() => backEnd({ data, files: { fileBytesMax: -1 } }))
  const other = await errorOf(() => backEnd({ data, cluster: 'other' }))
  first.mesh.attach(server)
  const session = await (await browserAt(url))()

  expect(second.mesh).toBe(first.mesh)
  expect([broken.code, other.code]).toEqual(['ERR_OPTIONS', 'ERR_STORE_CLUSTER'])
  for (let count = 0; count < 8; count++)
    expect(await session.actions.answer(await session.actions.send('ask', null))).toMatchObject({
      refusal: { reason: 'new' }
    })
})

test('a stop lets a running action end, and says meanwhile that the server is going', async () => {
  const [begun, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const apply = vi.fn(() => (begun.resolve(), mayEnd.promise))
  const actions = () => ({ slow: defineAction({ input: z.null(), decide: () => null, apply }) })
  const [{ mesh, data }, { server, url }] = [await backEnd({ actions }), await listening()]
  mesh.attach(server)
  const session = await (await browserAt(url))()
  const sent = await session.actions.send('slow', null)
  await begun.promise

  const stopping = mesh.stop()
  expect((await fetch(`${url}/mesh/health`)).status).toBe(503)
  mayEnd.resolve()
  await stopping
  ;(await backEnd({ data, actions })).mesh.attach(server)

  expect(await session.actions.answer(sent)).toEqual({ refusal: undefined })
  expect(apply).toHaveBeenCalledOnce()
})

test('a page that names no cluster keeps rendered rows from a user who signs out offline', async () => {
  const [{ mesh }, { server, url }] = [await backEnd(), await listening()]
  mesh.attach(server)
  const open = await browserAt(url)
  const page = { cookie: '' }
  const document = Object.defineProperty({}, 'cookie', {
    set(line: string) {
      if (line.includes('signing-out')) page.cookie = line.split(';', 1).join()
    }
  })
  const session = await open(() => Promise.reject(new Error('offline')))
  const login = () => mesh.login(new Request(url, { headers: page }), undefined)
  const rows = { cluster, user: 'ada' } as RenderedRows
  expect([isUserGone(rows), await login()]).toMatchObject([false, { user: 'ada' }])

  vi.stubGlobal('document', document)
  await session.signOut()
  expect([isUserGone(rows), await login()]).toEqual([true, undefined])
})

test('an app of 0.4.0 keeps the paths of its open tabs', async () => {
  const paths = { session: { path: '/api/mesh' }, files: { path: '/files' } }
  const [{ mesh }, { server, url }] = [await backEnd(paths), await listening()]
  mesh.attach(server)
  expect(await (await fetch(`${url}/api/mesh`)).json()).toMatchObject({ user: 'ada' })
  expect(await (await fetch(`${url}/files/x`)).json()).toHaveProperty('error')
})

test.each([
  [{ data: undefined }, /data must be a text/],
  [{ cluster: '' }, /cluster must be a text/],
  [{ login: undefined }, /login must be a function/],
  [{ actions: {} }, /actions must be a function/],
  [{ file: {} }, /did you mean files/],
  [{ peer: { storage: 'memory' } }, /peer\.storage is set by startServer/],
  [
    { key: 'my password', startAnew: true },
    /^DYNAMESH_KEY, or the option key: This is not the key of a cluster(?!.*password)/
  ]
])('%o is refused, and says why', async (options, message) => {
  const valid = { cluster: 'shop', data: await temporaryFolder(), login: () => undefined }
  const error = await errorOf(() => startServer({ ...valid, ...options } as never))
  expect(error).toMatchObject({ code: 'ERR_OPTIONS', message: expect.stringMatching(message) })
})

test('a start whose rules throw frees the folder', async () => {
  const data = await temporaryFolder()
  const actions = () => {
    throw new Error('a typing error')
  }
  await expect(backEnd({ data, actions })).rejects.toThrow('a typing error')
  expect((await backEnd({ data, folderWaitMs: 0 })).mesh.peer.status().state).toBe('up')
})
