/** What a device still gives after a lost grant, an ended login and a sign-out. */
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { FileReference, Files } from '../../../../src/entry/nodejs-files.ts'
import { testCluster } from '../../../../src/entry/testing.ts'
import { until } from '../../../setup/until.ts'
import { blobOf, code, sent, serve } from './file-server.ts'

const grant = (prefix: string, read = true) => ({ prefix, read, write: true })

/** Ben has read a receipt and a photo of Ada's, keeps a contract, and has sent a file himself. */
async function household() {
  const logins = { ada: [grant('board')], ben: [grant('board')], isBenIn: true }
  const site = await serve({
    login: ({ headers }) => {
      const user = headers.get('x-user') === 'ada' ? 'ada' : 'ben'
      if (user === 'ben' && !logins.isBenIn) return { user: 'visitor', grants: [] }
      return { user, grants: logins[user] }
    }
  })
  const [ada, ben] = [await site.open('ada'), await site.open('ben')]
  const add = (files: Files, group: string) => files.add(group, blobOf(100))
  const [receipt, contract] = [await add(ada, 'board:1'), await add(ada, 'board:1')]
  const [photo, own] = [await add(ada, 'board:2'), await add(ben, 'board:1')]
  await Promise.all([sent(ada), sent(ben)])
  await Promise.all([ben.get(receipt), ben.keep(contract), ben.get(photo)])
  await ben.close()
  const onDisk = () => readdirSync(join(site.root, 'ben', 'blobs')).length
  return { ...site, logins, receipt, contract, photo, own, onDisk }
}

function shown(files: Files, file: FileReference) {
  const view = files.live(file)
  onTestFinished(view.subscribe(() => {}))
  return view
}

test('a new ticket without the grant takes its files off the screen and the disk', async () => {
  const { logins, open, state, receipt, contract, photo, own, onDisk } = await household()
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const peer = await testing.device({ grants: logins.ben })
  const ben = await open('ben', { peer })
  const view = shown(ben, receipt)
  await until(() => view.snapshot().state === 'ready')

  const given = await ben.get(contract)

  state.away.add('ben')
  const unsent = await ben.add('board:1', blobOf(100))
  logins.ben = [grant('board:2')]
  state.away.clear()
  await testing.setGrants(peer, logins.ben)
  await until(() => onDisk() === 2 && view.snapshot().state === 'failed')
  expect(view.snapshot()).toEqual({
    state: 'failed',
    error: expect.objectContaining(code('ERR_FORBIDDEN')) as Error
  })
  expect((await given.arrayBuffer()).byteLength).toBe(100)
  for (const file of [receipt, contract, own]) {
    await expect(ben.get(file)).rejects.toMatchObject(code('ERR_FORBIDDEN'))
    await expect(ben.keep(file)).rejects.toMatchObject(code('ERR_FORBIDDEN'))
  }
  state.away.add('ben')
  for (const file of [photo, unsent]) expect((await ben.get(file)).size).toBe(100)
})

test('a user who may only write keeps his own files, and loses those of others', async () => {
  const { logins, open, own, onDisk } = await household()
  logins.ben = [grant('board', false)]
  const ben = await open('ben')
  await until(() => onDisk() === 1)
  expect((await ben.get(own)).size).toBe(100)
})

test('a lost grant does not take the only copy of a file that a restore has lost', async () => {
  const { root, logins, open, own, photo, onDisk } = await household()
  rmSync(join(root, 'server'), { recursive: true })
  logins.ben = []
  const ben = await open('ben')
  await until(() => onDisk() === 1)
  await expect(ben.get(photo)).rejects.toMatchObject(code('ERR_FORBIDDEN'))
  await ben.close()
  logins.ben = [grant('board')]
  await open('ben')
  const ada = await open('ada')
  await until(() => ada.get(own).catch(() => false))
})

test.each([
  ['an ended login', 401],
  ["a proxy's refusal", 403],
  ['the login of a visitor', undefined]
])('%s drops no file', async (_what, status) => {
  const { logins, open, state, receipt, contract, photo, onDisk } = await household()
  logins.isBenIn = false
  const asked = new Set<string>()
  state.before = ({ url = '' }, response, next) => {
    asked.add(url.slice(1).split('?state')[0] ?? '')
    return status === undefined ? next() : response.writeHead(status).end()
  }
  const ben = await open('ben')
  // Such questions are asked one after another, so the last tells that the others are answered.
  for (const file of [receipt, contract, photo]) await ben.get(file)
  await until(() => [receipt, contract, photo].every(({ path }) => asked.has(path)))
  await ben.close()
  expect(onDisk()).toBe(4)
})

test('a sign-out takes a file off the screen', async () => {
  const { open, receipt } = await household()
  const ben = await open('ben')
  const view = shown(ben, receipt)
  await until(() => view.snapshot().state === 'ready')
  await ben.forget()
  await until(() => view.snapshot().error?.code === 'ERR_CLOSED')
  expect(view.snapshot().blob).toBeUndefined()
})

test('no browser may store a private file, whatever its login', async () => {
  const { url, handle, receipt } = await household()
  const cachingFor = async (headers: Record<string, string>) => {
    const request = new Request(`${url}/${receipt.path}?type=image/png`, {
      method: 'HEAD',
      headers
    })
    return (await handle(request)).headers.get('cache-control')
  }
  const authorization = 'Basic YmVuOg=='
  for (const headers of [
    {},
    { authorization, cookie: 'a=1' },
    { authorization, 'sec-fetch-mode': 'navigate' }
  ])
    expect(await cachingFor(headers)).toBe('private, no-store, no-transform')
  expect(await cachingFor({ authorization })).toBe('private, no-cache, no-transform')
})

test("a grant for Ada's files does not open those of the user ada/work", async () => {
  const site = await serve({
    login: ({ headers }) =>
      headers.get('x-user') === 'ada'
        ? { user: 'ada', grants: [grant('notes:ada')] }
        : { user: 'work', grants: [grant('notes:ada/work')] }
  })
  const [ada, work] = [await site.open('ada'), await site.open('work')]
  const scan = await work.add('notes:ada/work', blobOf(100))
  await sent(work)
  await expect(ada.get(scan)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
})
