/** Files and actions as parts of their peer: one order, and one sign-out. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { PageActions } from '../../../../src/app/actions/page.ts'
import { actionsOf, defineAction, refuse, serveActions } from '../../../../src/entry/actions.ts'
import { openFiles, type FileReference } from '../../../../src/entry/nodejs-files.ts'
import { encrypted, text } from '../../../../src/entry/public.ts'
import { collectionsOf, defineModel } from '../../../../src/entry/teams.ts'
import { testCluster } from '../../../../src/entry/testing.ts'
import { senderOf } from '../../../../src/app/keys/action-keys.ts'
import { realEnvironment } from '../../../../src/store/support/environment.ts'
import { until } from '../../../setup/until.ts'
import { areEqual, blobOf, code, refusal, sent, serve } from './file-server.ts'

const grants = [{ prefix: 'board', read: true, write: true }]

async function phone() {
  const [site, testing] = await Promise.all([serve(), testCluster()])
  onTestFinished(() => testing.stop())
  const isStored = ({ path }: Pick<FileReference, 'path'>) =>
    site.stored().some(file => file.endsWith(path.slice(-32)))
  const runs: string[] = []
  serveActions(testing.server, {
    submit: defineAction({
      input: z.object({ path: z.string() }),
      decide: file => isStored(file),
      apply: hasFile => void runs.push(hasFile ? 'with its file' : 'without its file')
    }),
    like: defineAction({ input: z.null(), decide: () => 1, apply: () => void runs.push('like') }),
    cheat: defineAction({ input: z.null(), decide: () => refuse('No.'), apply() {} })
  })
  const peer = await testing.device({ user: 'ada', grants })
  const actions = actionsOf(peer, 'ada')
  const files = await site.open('ada', { peer })
  const restore = (...lost: FileReference[]) => {
    for (const { path } of lost)
      for (const folder of ['server', 'server/.arrived']) rmSync(join(site.root, folder, path))
  }
  return { ...site, testing, peer, actions, files, runs, isStored, restore }
}

test('open files keep their user and headers when the caller changes its options', async () => {
  const { root, url } = await serve()
  const optionsOf = (user: string) => ({
    storage: join(root, user),
    url,
    user,
    headers: vi.fn(() => ({ 'x-user': user }))
  })
  const [options, ofBen] = [optionsOf('ada'), optionsOf('ben')]
  const opening = openFiles(options)
  Object.assign(options, ofBen)
  const files = await opening
  onTestFinished(() => files.close())
  expect((await files.add('board:1', blobOf(10))).path).toMatch(/^ada\//)
  await sent(files)
  expect(ofBen.headers).not.toHaveBeenCalled()
})

test('a file for a wrong group is refused before it is read', async () => {
  const files = await (await serve()).open('ada')
  const video = blobOf(10)
  const reads = (['slice', 'stream', 'arrayBuffer'] as const).map(name => vi.spyOn(video, name))
  await expect(files.add('', video)).rejects.toMatchObject(code('ERR_OPTIONS'))
  for (const read of reads) expect(read).not.toHaveBeenCalled()
})

test('the file of an encrypted collection is encrypted, unless the call says otherwise', async () => {
  const { peer, files, stored } = await phone()
  const keys = [{ id: 'a', key: new Uint8Array(32).fill(1) }]
  const { list } = peer.collection('board', { of: encrypted(text(), keys) }).in('1')
  const scan = new Blob(['a broken rib'])
  // No scope but the first has been opened.
  const secrets = [await files.add(list, scan), await files.add('board:2', scan)]
  await sent(files)
  expect(stored().map(file => readFileSync(file).includes('rib'))).toEqual([false, false])
  for (const secret of secrets) expect(await (await files.get(secret)).text()).toBe('a broken rib')

  expect(await files.add(list, scan, { encrypt: false })).not.toHaveProperty('key')
  const open = peer.collection('boards', { of: text() })
  expect(await files.add(open.list, scan)).not.toHaveProperty('key')
})

test('a model says which files are encrypted, before their collection has its keys', async () => {
  const { peer, files } = await phone()
  const collections = { scans: { of: text(), encrypted }, logos: { of: text() } }
  collectionsOf(peer, defineModel({ collections, roles: { boss: { members: 'manage' } } }))
  expect(await files.add('scans:firm', blobOf(10))).toHaveProperty('key')
  expect(await files.add('logos:firm', blobOf(10))).not.toHaveProperty('key')
})

test('an action waits for the file before it, and one that waits for no file does not', async () => {
  const { state, actions, files, runs } = await phone()
  state.away.add('ada')
  const receipt = await files.add('board:1', blobOf(1000))
  await actions.answer(await actions.send('like', null, { waitForFiles: false }))
  const id = await actions.send('submit', receipt)
  state.away.clear()
  await actions.answer(id)
  expect(runs).toEqual(['like', 'with its file'])
})

test('a like is not held up by the video of the action behind it', async () => {
  const { state, peer, actions, files, runs } = await phone()
  state.away.add('ada')
  peer.cutNetwork(true)
  const like = await actions.send('like', null)
  await actions.send('submit', await files.add('board:1', blobOf(1000)))
  peer.cutNetwork(false)
  await actions.answer(like)
  expect(runs).toEqual(['like'])
})

test('a refused action whose file has arrived makes no later one wait for other files', async () => {
  const { state, peer, actions, files, runs } = await phone()
  state.away.add('ada')
  await files.add('board:1', blobOf(1000))
  const id = await actions.send('cheat', null)
  state.away.clear()
  await Promise.all([actions.answer(id), peer.sent()])
  state.away.add('ada')
  await files.add('board:1', blobOf(1000))
  await actions.answer(await actions.send('like', null, { waitForFiles: false }))
  expect(runs).toEqual(['like'])
})

test.for(['a device', 'a server'])(
  'an action of %s is sent after its file, and then needs its sender no more',
  async kind => {
    const { state, testing, peer: device, open, runs } = await phone()
    const peer = kind === 'a device' ? device : testing.server
    const files = await open('bob', { peer })
    state.away.add('bob')
    await actionsOf(peer, 'ada').send('submit', await files.add('board:1', blobOf(1000)))
    expect(peer.sync().snapshot()).toBe('saved here')
    state.away.clear()
    await sent(files)
    await files.close()
    await peer.sent()
    device.cutNetwork(true)
    await until(() => runs.length > 0)
    expect(runs).toEqual(['with its file'])
  }
)

/** Ada copies a photo that Bob has yet to upload, and sends an action that needs the copy. */
async function actionBehindCopy() {
  const device = await phone()
  const { state, actions, files, open } = device
  state.away.add('bob')
  const photo = await (await open('bob')).add('board:1', blobOf(1000))
  const id = await actions.send('submit', await files.copy(photo, 'board:2'))
  const failures = new Set<unknown>()
  onTestFinished(files.uploads().subscribe(({ error }) => error && failures.add(error)))
  await until(() => failures.size > 3)
  return { ...device, id }
}

test('an action waits for a copy whose source another device is still uploading', async () => {
  const { state, actions, runs, id } = await actionBehindCopy()
  state.away.clear()
  await actions.answer(id)
  expect(runs).toEqual(['with its file'])
})

test('a copy whose source does not come is listed after a minute, and its action fails', async () => {
  const { actions, files, runs, id } = await actionBehindCopy()
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 61_000, shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  expect((await actions.answer(id)).refusal).toMatchObject(code('failed'))
  expect(files.uploads().snapshot().unsent[0]?.refusal).toMatchObject(code('ERR_NOT_FOUND'))
  expect(runs).toEqual([])
})

test('an action stays unsent while the files are closed, and goes on when they open', async () => {
  const { state, peer, actions, files, open, runs } = await phone()
  state.away.add('ada')
  const id = await actions.send('submit', await files.add('board:1', blobOf(1000)))
  await files.close()
  state.away.clear()
  expect(actions.live().snapshot().error).toMatchObject(code('ERR_USAGE'))
  await peer.sent({ exceptActions: true })
  expect(peer.sync().snapshot()).toBe('saved here')
  await open('ada', { peer })
  await actions.answer(id)
  expect(runs).toEqual(['with its file'])
})

test('an action is saving until it is stored, and two tabs that retry it make one', async () => {
  const { peer, actions } = await phone()
  const sending = actions.send('cheat', null)
  const workOfTabs = () =>
    peer
      .parts()
      .snapshot()
      .filter(({ kind }) => kind === 'action')
      .map(({ work }) => work.snapshot())
  expect(workOfTabs()[0]?.state).toBe('saving')
  await actions.answer(await sending)
  const other = new PageActions(realEnvironment, peer, senderOf('ada', peer.peerId))
  await until(() => workOfTabs().every(({ refused }) => refused === 1))
  peer.cutNetwork(true)
  const retries = workOfTabs().map(async ({ problems }) => problems[0]?.retry())
  const ids = [actions, other].map(tab =>
    tab
      .live()
      .snapshot()
      .waiting.map(({ id }) => id)
  )
  await Promise.all(retries)
  expect([ids[0]?.length, ids[1]]).toEqual([1, ids[0]])
})

test('an action fails with its refused upload, also after a reload, and a retry runs it', async () => {
  const { state, peer, actions, files, open, runs } = await phone()
  state.away.add('ada')
  const receipt = await files.add('board:1', blobOf(1000))
  await actions.send('like', null, { waitForFiles: false })
  const id = await actions.send('submit', receipt)
  await files.close()
  state.mayWrite = false
  state.away.clear()
  // The refusal is on the disk before the peer can ask for it.
  const alone = await open('ada')
  await refusal(alone)
  await alone.close()
  await open('ada', { peer })
  expect((await actions.answer(id)).refusal).toEqual({
    code: 'failed',
    reason: expect.stringContaining('a file of the list "board:1"')
  })
  expect(runs).toEqual(['like'])

  const work = peer.parts().snapshot()[0]?.work
  await (await until(() => work?.snapshot().problems[0])).retry()
  await until(() => runs.length > 1)
  expect(runs).toEqual(['like', 'without its file'])
})

test('an action fails if its refused upload is discarded, but not for a later file', async () => {
  const { state, actions, files, runs } = await phone()
  files.uploads().subscribe(({ unsent }) => {
    for (const file of unsent) if (file.refusal) void files.discard(file).catch(() => undefined)
  })
  state.away.add('ada')
  await actions.send('submit', await files.add('board:1', blobOf(1000)))
  const receipt = await files.add('forbidden', blobOf(1000))
  await files.add('board:1', blobOf(1000))
  const id = await actions.send('submit', receipt)
  state.away.clear()
  expect((await actions.answer(id)).refusal).toMatchObject(code('failed'))
  expect(runs).toEqual(['with its file'])
})

test('a refused file holds no later action back, and is sent when a new ticket comes', async () => {
  const { state, testing, peer, actions, files, runs, isStored } = await phone()
  state.mayWrite = false
  const receipt = await files.add('board:1', blobOf(1000))
  expect(await refusal(files)).toMatchObject(code('ERR_FORBIDDEN'))
  await actions.answer(await actions.send('submit', receipt))
  expect(runs).toEqual(['without its file'])
  state.mayWrite = true
  await testing.setGrants(peer, [...grants, { prefix: 'news', read: true }])
  await sent(files)
  expect(isStored(receipt)).toBe(true)
})

test('the files that a restore has lost are sent again after the next upload or start', async () => {
  const { files, open, isStored, restore } = await phone()
  const photos = []
  for (let at = 0; at < 4; at++) photos.push(await files.add('board:1', blobOf(100)))
  await sent(files)
  restore(...photos.slice(1))
  const all = [...photos, await files.add('board:1', blobOf(100))]
  await until(() => all.every(isStored))
  await sent(files)
  await files.close()
  restore(...all.slice(1))
  await open('ada')
  await until(() => all.every(isStored))
})

test('a file whose answer was lost does not hide the files that a restore has lost behind it', async () => {
  const { root, state, files, open, isStored, restore } = await phone()
  state.away.add('ada')
  const lost = await files.add('board:1', blobOf(100))
  const early = await files.add('board:1', new Blob(['arrived']))
  mkdirSync(dirname(join(root, 'server', early.path)), { recursive: true })
  writeFileSync(join(root, 'server', early.path), 'arrived')
  state.away.clear()
  await sent(files)
  await files.close()
  restore(lost)
  await open('ada')
  expect(await until(() => isStored(lost))).toBe(true)
})

test('a sign-out sends again what a restore has lost, and then deletes the files too', async () => {
  const { peer, files, open, state, isStored, restore } = await phone()
  const [first, second] = [
    await files.add('board:1', blobOf(9)),
    await files.add('board:1', blobOf(9))
  ]
  await sent(files)
  restore(first)
  expect(await peer.forget()).toEqual({ givenUp: 0 })
  expect(isStored(first)).toBe(true)
  await files.forget()
  state.away.add('ada')
  await expect((await open('ada')).get(second)).rejects.toMatchObject(code('ERR_NETWORK'))
})

test('a sign-out counts each kind, and one that is stopped has changed nothing', async () => {
  const { state, peer, actions, files } = await phone()
  const blob = blobOf(100)
  const plan = await files.add('board:1', blob)
  await actions.answer(await actions.send('cheat', null))
  await sent(files)
  state.away.add('ada')
  peer.cutNetwork(true)
  await peer.collection('board', { of: text() }).put('1', 'Valve changed')
  await Promise.all(Array.from({ length: 40 }, () => actions.send('like', null)))
  const details = { total: 42, keys: 42, refused: 1, writes: 1, actions: 41 }
  await expect(peer.forget({ timeoutMs: 0 })).rejects.toMatchObject({ details })
  await files.add('board:1', blobOf(10))
  await expect(peer.forget({ timeoutMs: 0, checkOnly: true })).rejects.toMatchObject({
    code: 'ERR_UNSENT_WRITES',
    details: { total: 43, files: 1 }
  })
  expect(await areEqual(await files.get(plan), blob)).toBe(true)
  expect(await peer.forget({ force: true, timeoutMs: 0 })).toEqual({ givenUp: 43 })
  await expect(files.get(plan)).rejects.toMatchObject(code('ERR_CLOSED'))
})

test('forget of the files asks the peer first, and leaves the peer running', async () => {
  const { peer, actions, files } = await phone()
  const plan = await files.add('board:1', blobOf(100))
  const id = await actions.send('cheat', null)
  await expect(files.forget()).rejects.toMatchObject({ details: { actions: 1, refused: 1 } })
  expect((await files.get(plan)).size).toBe(100)
  await actions.dismiss(id)
  await files.forget()
  expect(peer.stopped().snapshot()).toBeUndefined()
  expect(await peer.forget()).toEqual({ givenUp: 0 })
  expect(peer.stopped().snapshot()?.details).toEqual({ isForgotten: true })
})

test("a storage that cannot be reached names the page's policy beside CORS", async () => {
  const { open, state } = await serve()
  state.away.add('ada')
  const files = await open('ada')
  await files.add('board:1', blobOf(10))
  const { message } = await until(() => files.uploads().snapshot().error)
  expect(message).toMatch(/CORS.*connect-src/)
})
