/** An erased entry stays erased, and takes its files and its bytes on the disk along. */
import { randomBytes } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Doc } from 'yjs'
import { EntryLocks } from '../../../../src/app/erasure/entry-locks.ts'
import { logOf } from '../../../../src/dynamo/core/log-name.ts'
import { openFiles } from '../../../../src/entry/nodejs-files.ts'
import { flag, moveEntry, record, register, text } from '../../../../src/entry/public.ts'
import { eraseEntry, type Peer } from '../../../../src/entry/server.ts'
import { collectionsOf, defineModel, historyOf } from '../../../../src/entry/teams.ts'
import { testApp, testCluster } from '../../../../src/entry/testing.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { hooksOf, type EngineView } from '../../../../src/store/extension/hooks.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { backEnd, listening } from '../server/app.ts'

const customer = record({ name: text(), isCalled: flag(), photo: register<unknown>(null) })
const model = defineModel({
  collections: {
    customers: { of: customer, history: true },
    plain: { of: customer },
    notes: { sharedText: true }
  },
  roles: { admin: { customers: 'write', plain: 'write', notes: 'write', members: 'manage' } }
})
const firmOf = (peer: Peer) => collectionsOf(peer, model).team('firm')
const cara = { name: 'Cara', isCalled: false, photo: null }
const tick = <Value extends object>(old: Value | undefined) => old && { ...old, isCalled: true }

async function firm() {
  const app = await testApp({ model })
  onTestFinished(app.stop)
  await app.teams.found('ben', 'Plumbers', { id: 'firm' })
  const { peer } = await app.logIn('ben')
  /** Brings Ben's phone back, and resolves to the reason for which his first write is refused. */
  const refusal = async () => {
    peer.cutNetwork(false)
    const refused = peer.refused()
    onTestFinished(refused.subscribe(() => undefined))
    await until(() => refused.snapshot().length > 0)
    await app.settled()
    return refused.snapshot()[0]?.error.message
  }
  return { app, phone: peer, stored: firmOf(app.peer), his: firmOf(peer), refusal }
}

async function serverWith(options: Parameters<typeof backEnd>[0] = {}) {
  const { mesh, data } = await backEnd({ model, ...options } as never)
  return { mesh, data, ...firmOf(mesh.peer) }
}

test.each([false, true])(
  'an offline edit is refused (the id has a new entry: %s)',
  async isReused => {
    const { app, phone, stored, his, refusal } = await firm()
    await stored.customers.put('1', cara)
    await his.customers.entries()
    phone.cutNetwork(true)
    await eraseEntry(app.peer, stored.customers, '1')
    if (isReused) await stored.customers.put('1', { ...cara, name: 'Dan' })
    await his.customers.update('1', tick)
    expect(await refusal()).toContain('has been erased')
    const left = [await stored.customers.entries(), await historyOf(stored.customers, '1').lines()]
    expect(JSON.stringify(left)).not.toContain('Cara')
  }
)

test('a device may create and edit a new entry under an erased id', async () => {
  const { app, phone, stored, his } = await firm()
  await his.customers.put('1', cara)
  await phone.sent()
  await eraseEntry(app.peer, stored.customers, '1')
  await his.customers.put('1', { ...cara, name: 'Dan' })
  await his.customers.update('1', tick)
  await app.settled()
  expect((await stored.customers.get('1')).value).toMatchObject({ name: 'Dan', isCalled: true })
})

test('an edit that has missed a move is refused too, and the earlier history goes', async () => {
  const { app, phone, stored, his, refusal } = await firm()
  const archive = stored.customers.in('2026')
  await stored.customers.put('1', cara)
  await his.customers.entries()
  phone.cutNetwork(true)
  await moveEntry(stored.customers, '1', { to: archive })
  await eraseEntry(app.peer, archive, '1')
  await his.customers.update('1', tick)
  expect(await refusal()).toContain('has been erased')
  expect([await stored.customers.keys(), await archive.keys()]).toEqual([[], []])
  expect(await historyOf(stored.customers, '1').lines()).toEqual([])
})

test('an offline move brings the entry back nowhere, and a new entry of its id may move', async () => {
  const { app, phone, stored, his, refusal } = await firm()
  await stored.plain.put('1', cara)
  await his.plain.entries()
  phone.cutNetwork(true)
  await stored.plain.update('1', tick)
  await moveEntry(his.plain, '1', { newId: '2', change: old => ({ ...old, name: 'Cara Lee' }) })
  await moveEntry(his.plain, '2', { to: his.plain.in('2026') })
  await eraseEntry(app.peer, stored.plain, '1')
  expect(await refusal()).toContain('has been erased')
  expect([await stored.plain.keys(), await stored.plain.in('2026').keys()]).toEqual([[], []])

  await stored.plain.put('1', { ...cara, name: 'Dan' })
  await until(async () => (await his.plain.get('1')).value?.name === 'Dan')
  await moveEntry(his.plain, '1', { newId: '3' })
  await phone.sent()
  expect(await stored.plain.keys()).toEqual(['3'])
})

test('offline typing brings no shared text back, and a new text may have the id', async () => {
  const { app, phone, refusal } = await firm()
  const key = ['notes:firm', '1'] as const
  const typeInto = async (peer: Peer, letters: string) => {
    const doc = new Doc()
    const synced = syncDoc(peer, key, doc, { onError() {} })
    onTestFinished(async () => void (await Promise.allSettled([synced.stop()])))
    await synced.loaded
    doc.getText().insert(0, letters)
    return doc
  }
  const log = async () => {
    const { entries } = await app.peer.range(logOf(keyBytes(key)))
    return Buffer.concat(entries.flatMap(({ values }) => values)).toString()
  }
  const doc = await typeInto(phone, 'Cara')
  await until(async () => (await log()).includes('Cara'))
  phone.cutNetwork(true)
  await eraseEntry(app.peer, { list: key[0] }, key[1])
  doc.getText().insert(4, ' has called')
  expect(await refusal()).toContain('has been erased')
  expect(await log()).toBe('')
  await typeInto((await app.logIn('ben')).peer, 'Dan')
  await until(async () => (await log()).includes('Dan'))
})

test('the lock of a deleted entry outlasts a restart, and holds for a back end too', async () => {
  const first = await serverWith()
  const key = [first.plain.list, '1'] as const
  await first.plain.put('1', cara)
  const { context, values } = await first.mesh.peer.get(key)
  await first.plain.delete('1')
  await eraseEntry(first.mesh.peer, first.plain, '1')
  await first.mesh.stop()
  const { mesh, plain } = await serverWith({ data: first.data })
  await expect(mesh.peer.put(key, context, values[0] ?? '')).rejects.toMatchObject({
    code: 'ERR_REJECTED'
  })
  await plain.put('1', { ...cara, name: 'Dan' })
  await plain.update('1', tick)
})

test('the files of its value, conflicts and history go, but no shared or foreign one', async () => {
  const { mesh, customers } = await serverWith({
    login: () => ({ user: 'ada', grants: [{ prefix: 'customers', read: true, write: true }] })
  })
  const { server, url } = await listening()
  mesh.attach(server)
  const files = await openFiles({
    storage: await temporaryFolder(),
    url: `${url}/mesh/files`,
    user: 'ada'
  })
  onTestFinished(() => files.close())
  const add = (name: string, group = customers.list) => files.add(group, new Blob([name]))
  const storedIn = async (group: string) =>
    (await mesh.files.list(group)).files.map(({ path }) => path)
  const [logo, foreign] = [await add('logo'), await add('foreign', 'customers:rival')]
  const [old, lost, shown] = [await add('old'), await add('lost'), await add('shown')]
  await until(
    async () =>
      (await storedIn(customers.list)).length === 4 &&
      (await storedIn('customers:rival')).length === 1
  )
  const { plain } = firmOf(mesh.peer)
  await customers.in('2026').put('2', { ...cara, photo: logo })
  // The model refuses a foreign reference, but an entry of an earlier release may have one.
  const unchecked = mesh.peer.collection('customers', { of: customer }).in('firm')
  for (const photo of [old, logo, foreign, null]) await unchecked.put('1', { ...cara, photo })
  await plain.put('1', cara)
  await editApart(plain, '1', { photo: lost }, { photo: shown })
  for (const collection of [customers, plain]) await eraseEntry(mesh.peer, collection, '1')
  expect([await storedIn(customers.list), await storedIn('customers:rival')]).toEqual([
    [logo.path],
    [foreign.path]
  ])
})

test("the store's files no longer have its bytes", async () => {
  const { mesh, data, customers } = await serverWith()
  const name = randomBytes(24).toString('base64url')
  const isOnDisk = async () => {
    const all = await readdir(data, { recursive: true, withFileTypes: true })
    const paths = all.filter(each => each.isFile()).map(each => join(each.parentPath, each.name))
    const contents = await Promise.all(paths.map(path => readFile(path).catch(() => '')))
    return contents.some(bytes => bytes.includes(name))
  }
  await customers.put('1', { ...cara, name })
  expect(await isOnDisk()).toBe(true)
  await eraseEntry(mesh.peer, customers, '1')
  expect(await isOnDisk()).toBe(false)
})

test('an erasure compacts its server once, so a stop right after it warns of nothing', async () => {
  const { mesh, warnings } = await backEnd({ model } as never)
  const { plain } = firmOf(mesh.peer)
  const compact = vi.spyOn(hooksOf(mesh.peer).engine as EngineView, 'compact')
  await plain.put('1', cara)
  await eraseEntry(mesh.peer, plain, '1')
  await mesh.stop()
  expect(warnings.filter(text => text.includes('Erased data'))).toEqual([])
  expect(compact).toHaveBeenCalledOnce()
})

test("a server compacts at another peer's order", async () => {
  const { server, device, stop } = await testCluster()
  onTestFinished(stop)
  await EntryLocks.of(server).loaded
  const compact = vi.spyOn(hooksOf(server).engine as EngineView, 'compact')
  await EntryLocks.of(await device()).purgeDisks()
  await until(() => compact.mock.calls.length > 0)
  expect(compact).toHaveBeenCalledOnce()
})
