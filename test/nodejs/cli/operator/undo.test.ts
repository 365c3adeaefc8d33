/** `dynamesh undo`, from the archive of an app and from the backups of a ring. */
import { cp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { decisionKey, pausedBy, pauseKey } from '../../../../src/app/keys/action-keys.ts'
import { Doc } from 'yjs'
import type { FileReference } from '../../../../src/entry/nodejs-files.ts'
import { deleteDoc, syncDoc } from '../../../../src/entry/yjs.ts'
import { eventually } from '../../../setup/until.ts'
import { delivered } from '../../app/server/app.ts'
import { book, bookWithDevice, contentsOf, ring, withModel } from './book.ts'
import { collections, expensesOf, paint, secretsOf } from './model.ts'

const undo = ['undo', 'night', '--list', 'expenses']
const nothing = { broughtBack: 0, changed: 0, deleted: 0, files: 0 }

test('it shows what would change, asks, and changes nothing else', async () => {
  const { peer, run, ok, answering } = await book()
  const [expenses, home] = [expensesOf(peer), expensesOf(peer).in('home')]
  for (const id of ['gone', 'kept', 'wrong']) await expenses.put(id, paint)
  await home.put('gone', paint)
  await ok('backup', 'night')
  await Promise.all([expenses.delete('gone'), home.delete('gone'), expenses.put('new', paint)])
  await expenses.put('wrong', { ...paint, euros: 800 })
  const before = await contentsOf(expenses)

  expect(await run(undo)).toMatchObject({ code: 64, stderr: expect.stringContaining('--yes') })
  expect((await run([...undo, '--dry-run'])).code).toBe(0)
  const { code, text } = await answering('n\n', undo)
  expect([code, ...text.trimEnd().split('\n')]).toEqual([
    64,
    expect.stringMatching(/^\+ \["expenses","gone"\] {2}\{.*"euros":80/),
    '~ ["expenses","wrong"]  euros: 800 -> 80',
    expect.stringMatching(/^- \["expenses","new"\]/),
    expect.stringMatching(/: 1 to bring back, 1 to change, 1 to delete, 1 unchanged$/)
  ])
  expect(await contentsOf(expenses)).toEqual(before)

  await ok(...undo, '--only-deleted', '--yes')
  expect(await contentsOf(expenses)).toEqual({ ...before, gone: paint })
  await ok('undo', 'night', '--key', '["expenses","new"]', '--yes')
  expect(await expenses.keys()).toEqual(['gone', 'kept', 'wrong'])
  expect((await answering('y\n', undo)).code).toBe(0)
  expect(await contentsOf(expenses)).toEqual({ gone: paint, kept: paint, wrong: paint })
  expect(await home.keys()).toEqual([])
  expect(await ok(...undo)).toMatchObject({ ...nothing, unchanged: 3 })
})

test.for([[[]], [withModel]])(
  'it reaches a device that was offline, and merges with its edits (%#)',
  async ([flags = []]) => {
    const { peer: first, ben, goOffline, ok } = await bookWithDevice()
    const wrong = { ...paint, euros: 800, likes: 9, tags: ['x'], shares: { x: paint.shares.ada } }
    for (const id of ['gone', 'wrong']) await expensesOf(ben.peer).put(id, paint)
    await delivered(ben)
    await ok('backup', 'night')
    await expensesOf(ben.peer).put('wrong', wrong)
    await delivered(ben)
    await expensesOf(first).get('wrong')
    const { peer, comeBack } = await goOffline()
    for (const id of ['gone', 'wrong'])
      await expensesOf(ben.peer).update(
        id,
        one => one && { ...one, paid: true, likes: one.likes + 1 },
        {
          until: 'saved here'
        }
      )
    await expensesOf(peer).delete('gone')
    expect(await ok(...undo, '--yes', ...flags)).toMatchObject({ broughtBack: 1, changed: 1 })
    await comeBack()
    const merged = { ...paint, paid: true, likes: 4 }
    await eventually(async () =>
      expect(await contentsOf(expensesOf(ben.peer))).toEqual({ gone: merged, wrong: merged })
    )
  }
)

test('a deleted photo comes back, also to the device that has deleted it', async () => {
  const { peer, ben, data, folder, ok } = await bookWithDevice()
  const add = async (id: string): Promise<FileReference> => {
    const photo = await ben.files.add('photos', new Blob([`photo of ${id}`]))
    await expensesOf(ben.peer).put(id, { ...paint, photo })
    return photo
  }
  const [deleted, lost] = [await add('deleted'), await add('lost')]
  await delivered(ben)
  await ok('backup', 'night')
  await cp(join(data, 'uploads'), join(folder, 'copy'), { recursive: true })
  await writeFile(join(folder, 'store'), peer.export())
  await Promise.all([expensesOf(ben.peer).delete('deleted'), ben.files.delete(deleted)])
  await delivered(ben)
  await rm(join(data, 'uploads', lost.path))

  const fromStore = ['undo', 'store', '--list', 'expenses', '--dry-run']
  expect(await ok(...fromStore)).toMatchObject({ files: 0, filesNotFound: { length: 2 } })
  expect(await ok(...undo, '--yes')).toMatchObject({ ...nothing, broughtBack: 1, files: 2 })
  const photo = (await expensesOf(peer).get('deleted')).value?.photo as FileReference
  expect(await (await ben.files.get(photo)).text()).toBe('photo of deleted')
  expect(await ok(...undo)).toMatchObject(nothing)

  await rm(join(data, 'uploads', lost.path))
  await ok('undo', 'store', '--list', 'expenses', '--saved-uploads', 'copy', '--yes')
  expect(await readFile(join(data, 'uploads', lost.path), 'utf8')).toBe('photo of lost')
})

test('wrecked entries, plain values, deleted documents and deleted secrets need no model', async () => {
  const { peer, ok } = await book()
  const textOf = async (id: string, typed = ''): Promise<string> => {
    const doc = new Doc()
    const note = syncDoc(peer, ['secrets:notes', id], doc)
    await note.caughtUp()
    doc.getText().insert(0, typed)
    await note.stop()
    return doc.getText().toJSON()
  }
  const expiresAt = Date.now() + 3_600_000
  await Promise.all([textOf('gone', 'Soup'), textOf('edited', 'Tea')])
  await secretsOf(peer).put('door', { pin: '1' })
  await expensesOf(peer).put('paint', paint)
  for (const value of ['a', 'b']) await peer.put('plain', null, value, { expiresAt })
  await ok('backup', 'night')
  await Promise.all([deleteDoc(peer, ['secrets:notes', 'gone']), textOf('edited', 'Green ')])
  await secretsOf(peer).delete('door')
  await ok('put', '["expenses","paint"]', '--raw', '--value', 'oops')
  await peer.delete('plain', null, { force: true })

  expect(await ok('undo', 'night', '--collection', 'secrets', '--yes')).toMatchObject({
    broughtBack: 2,
    changed: 0,
    documentsLeft: 1
  })
  await ok(...undo, '--yes')
  await ok('undo', 'night', '--key', 'plain', '--yes')
  expect([await textOf('gone'), await textOf('edited')]).toEqual(['Soup', 'Green Tea'])
  expect(await contentsOf(secretsOf(peer))).toEqual({ door: { pin: '1' } })
  expect(await contentsOf(expensesOf(peer))).toEqual({ paint })
  const { texts, siblings } = await peer.get('plain')
  expect([texts.toSorted(), siblings]).toMatchObject([
    ['a', 'b'],
    [{ expiresAt }, { expiresAt }]
  ])
})

test('an encrypted or upgraded entry is changed only with the model, so that the undo lasts', async () => {
  const { peer, run, ok } = await book()
  await secretsOf(peer).put('door', { pin: '1' })
  await expensesOf(peer).put('paint', paint)
  await ok('backup', 'night')
  await secretsOf(peer).put('door', { pin: '2' })
  const upgraded = peer.collection('expenses', {
    ...collections.expenses,
    version: 2,
    upgrade: () => paint
  })
  await upgraded.put('paint', { ...paint, euros: 800 })
  const mistake = (await peer.get(['secrets', 'door'])).values[0] ?? ''

  for (const list of ['secrets', 'expenses'])
    expect(await run(['undo', 'night', '--list', list, '--yes'])).toMatchObject({
      code: 64,
      stderr: expect.stringContaining('--model')
    })
  expect(await contentsOf(secretsOf(peer))).toEqual({ door: { pin: '2' } })
  await ok('undo', 'night', '--list', 'secrets', '--yes', ...withModel)
  // A device that was offline sends a state that still has the mistake.
  await peer.put(['secrets', 'door'], null, mistake)
  expect(await contentsOf(secretsOf(peer))).toEqual({ door: { pin: '1' } })
})

test('in a ring, the backup of one server deletes nothing that the other has', async () => {
  const { peer, servers, run, ok } = await ring()
  const ownerOf = (group: string) => peer.place([`expenses:${group}`, 'a']).owners[0]
  const names = Array.from({ length: 200 }, (_, at) => `${at}`)
  const groups = servers.map(({ peerId }) => names.find(name => ownerOf(name) === peerId) ?? '')
  const lists = groups.map(group => expensesOf(peer).in(group))
  for (const list of lists) for (const id of ['a', 'b']) await list.put(id, paint)
  for (const [index, server] of servers.entries())
    await server.ok('backup', `${index}`, '--without', 'partitions')
  expect(await servers[0]?.run(['backup', '0'])).toMatchObject({
    code: 65,
    stderr: expect.stringMatching(/of \d+ partitions: back up every server/)
  })
  for (const list of lists) await list.delete('a')
  const keys = () => Promise.all(lists.map(list => list.keys()))

  expect(await servers[0]?.ok('restore', '0', '--without', 'deleted')).toMatchObject({ keptOut: 1 })
  expect(await servers[0]?.run(['restore', '1'])).toMatchObject({
    code: 65,
    stderr: expect.stringMatching(/kept out 1 value.*undo 1 /)
  })
  expect((await run(['undo', '0', '--list', `expenses:${groups[1]}`, '--yes'])).code).toBe(1)
  await servers[1]?.ok('undo', '0', '--collection', 'expenses', '--yes')
  expect(await keys()).toEqual([['a', 'b'], ['b']])
  await ok('undo', '0', '1', '--collection', 'expenses', '--yes')
  expect((await keys()).flat()).toEqual(['a', 'b', 'a', 'b'])
})

test('a backup that is cut short, or of another cluster, changes nothing', async () => {
  const [{ peer, folder, run, ok }, { servers }] = [await book(), await ring()]
  await expensesOf(peer).put('paint', paint)
  await ok('backup', 'night')
  await expensesOf(peer).delete('paint')
  await writeFile(join(folder, 'cut'), (await readFile(join(folder, 'night'))).subarray(0, -4))
  await servers[0]?.ok('backup', join(folder, 'other'), '--without', 'partitions')
  for (const [file, code] of [
    ['cut', 'ERR_BACKUP_CORRUPT'],
    ['other', 'ERR_STORE_CLUSTER'],
    ['missing', 'ERR_IO']
  ] as const)
    expect((await run(['undo', file, '--list', 'expenses', '--yes'])).stderr).toContain(code)
  expect(await expensesOf(peer).keys()).toEqual([])
})

test('in a ring, the restore of one share keeps the actions paused for the next', async () => {
  const { peer, servers } = await ring()
  const key = decisionKey('ada:phone:1')
  await peer.put(key, null, 'done')
  const owner = servers.find(({ peerId }) => peer.place(key).owners.includes(peerId))
  await owner?.ok('backup', 'share', '--without', 'partitions')
  expect((await owner?.run(['restore', 'share']))?.stderr).toContain('dynamesh actions resume')
  expect((await peer.get(pauseKey)).texts).toEqual([pausedBy.operator])
})
