/** Erasing a user, by the call and by the command, and when the bytes leave a real folder. */
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Doc } from 'yjs'
import { z } from 'zod'
import { ordersList, type Order } from '../../../../src/app/members/erasure-orders.ts'
import { partsOf } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { defineAction, operateActions } from '../../../../src/entry/actions.ts'
import { filesHandler, folderStorage } from '../../../../src/entry/files-server.ts'
import {
  authorityOf,
  createKey,
  eraseEntry,
  issueTicket,
  json,
  record,
  resolveConflicts,
  serveUsers,
  text
} from '../../../../src/entry/server.ts'
import type { Peer, ServerOptions } from '../../../../src/entry/server.ts'
import { sessionHandler } from '../../../../src/entry/session-server.ts'
import { serveTeams } from '../../../../src/entry/teams-server.ts'
import { ownId, teamsOf, userGroup } from '../../../../src/entry/teams.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { addressOf, startPeer, temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { backEnd, browserAt, delivered, listening, smallRing } from '../../app/server/app.ts'
import { notesOf, rules, teamOf, when, type Rules } from '../../app/teams/app.ts'
import { commands, contentsOf } from './book.ts'

const user = 'benedikt'
const draftsOf = (peer: Peer, of = user) =>
  peer.collection('drafts', { of: text() }).in(userGroup(of))
const feedbackOf = (peer: Peer) => peer.collection('feedback', { of: text() })

/** Its login goes on saying that the user is logged in. */
async function app(options: Partial<ServerOptions<unknown, Rules>> = {}) {
  const all = { teams: rules, login: () => ({ user }), ...options }
  const { mesh, data } = await backEnd(all as unknown as ServerOptions<unknown>)
  const teams = mesh.teams as unknown as ReturnType<typeof serveTeams<Rules>>
  return { mesh, teams, data, ...commands(await temporaryFolder(), ['--data', data]) }
}

/** The marked words that any file of the folder has. */
async function wordsIn(folder: string): Promise<readonly string[]> {
  const words = new Set<string>()
  for (const file of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const bytes = file.isFile() ? await readFile(join(file.parentPath, file.name), 'latin1') : ''
    for (const [, word = ''] of bytes.matchAll(/<<([a-z ]+)>>/g)) words.add(word)
  }
  return [...words].toSorted()
}

/** How the keys begin that have the user's name, or whose values have it. */
async function kindsNamingUser(peer: Peer): Promise<readonly string[]> {
  const kinds = new Set<string>()
  for await (const { key } of peer.keys()) {
    const { values } = await peer.get(key)
    const name = Buffer.from(partsOf(key)?.[0] ?? key).toString()
    if (values.length > 0 && Buffer.concat([key, ...values]).includes(user))
      kinds.add(/^(@actions:)?[^:]+/.exec(name)?.[0] ?? name)
  }
  return [...kinds].toSorted()
}

test('the command erases a user down to the bytes, and his offline device brings nothing back', async () => {
  const book = defineAction({
    input: z.string(),
    decide: async (input, { claim }) => ((await claim('seat')) ? input : ''),
    apply: (plan, { step }) => step('mail', () => plan)
  })
  const options = { actions: () => ({ book }) }
  const [first, { server, url }] = [await app(options), await listening()]
  first.mesh.attach(server)
  const ben = await (await browserAt(url))()
  const page = { teams: teamsOf(ben, rules) }
  const [flat, diary] = [await page.teams.found('Flat'), await page.teams.found('<<diary>>')]
  await (await teamOf(page, flat)).invite('member')
  await first.teams.add(flat, 'cyd', 'viewer')
  await first.teams.add(flat, ['dan', 'ada'], 'editor')
  const drafts = draftsOf(ben.peer)
  await drafts.put('a', '<<first draft>>')
  await drafts.put('a', '<<draft>>')
  await drafts.in('old').put('a', '<<old draft>>')
  await notesOf(ben, diary).put('a', '<<diary page>>')
  await notesOf(ben, flat).put(ownId(user), '<<note>>')
  // A team whose action has never arrived.
  await notesOf(ben, `${diary.slice(0, -8)}00000000`).put('a', '<<unfounded>>')
  await ben.files.add(drafts.list, new Blob(['<<passport>>']))
  await ben.files.add(notesOf(ben, flat).list, new Blob(['<<receipt>>']))
  await ben.actions.send('book', '<<booking>>')
  await delivered(ben)
  await draftsOf(first.mesh.peer, `${user}a`).put('a', '<<of another>>')

  await first.mesh.stop()
  await drafts.put('b', '<<offline>>', { until: 'saved here' })
  await ben.files.add(drafts.list, new Blob(['<<offline photo>>']))
  await ben.actions.send('book', '<<offline booking>>')
  const { mesh, teams, data, run, ok, answering } = await app({ ...options, data: first.data })
  expect(await run(['erase', user])).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('add --yes')
  })
  const byAddress = await run(['erase', `${user}@example.com`, '--dry-run'])
  expect(byAddress.text).toMatch(/^This name has no entry, file or team/)
  const asked = await answering('n\n', ['erase', user])
  expect(asked.stderr).toMatch(/"Flat".*new admin is "dan"[^]*This stays:[^]*Backups[^]*y\/N/)
  expect(await mesh.users.isErased(user)).toBe(false)

  const erasure = await ok('erase', user, '--yes')
  expect(erasure).toMatchObject({ privateEntries: 2, ownEntries: 0, files: 1, keptFiles: 1 })
  expect(erasure).toHaveProperty(
    'teams',
    expect.arrayContaining([
      { id: flat, name: 'Flat', isDeleted: false, newAdmin: 'dan' },
      { id: diary, name: '<<diary>>', isDeleted: true }
    ])
  )
  expect((await teams.members(flat)).map(each => `${each.user} ${each.role}`)).toEqual([
    'ada editor',
    'cyd viewer',
    'dan admin'
  ])

  mesh.attach(server)
  await when(ben.login(), login => login === 'ended')
  // The command's report names the team, and leaves the disk with the next compaction.
  const words = (await wordsIn(data)).filter(word => word !== 'diary')
  expect(words).toEqual(['note', 'of another', 'receipt'])
  await ok('compact')
  expect(await wordsIn(data)).toEqual(['note', 'of another', 'receipt'])
  await draftsOf(mesh.peer, `${user}a`).clear()
  expect(await kindsNamingUser(mesh.peer)).toEqual([
    '@actions:claim',
    '@actions:kept',
    ordersList,
    'notes'
  ])
})

test('without force, the call opens no closed list, and deletes no team that nobody could found again', async () => {
  const ofFirm = { ...rules, space: { foundedMax: 0 } }
  const { mesh, teams } = await app({ teams: ofFirm })
  const team = await teams.found(user, 'Firm')
  const refusal = { code: 'ERR_CONFLICT', details: { refusal: 'last admin', team } }
  await expect(mesh.users.erase(user)).rejects.toMatchObject(refusal)
  await expect(mesh.users.erase(user)).rejects.toThrow(/only member.*force: true/)
  await teams.add(team, 'rita', 'viewer')
  await expect(mesh.users.erase(user)).rejects.toMatchObject(refusal)
  expect([await mesh.users.isErased(user), await teams.roleOf(team, 'rita')]).toEqual([
    false,
    'viewer'
  ])
  await mesh.users.erase(user, { force: true })
  expect(await teams.roleOf(team, 'rita')).toBe('admin')
})

test.each([[[]], [['rita']]])(
  'of two last admins who erase themselves at once beside %j, one stays',
  async others => {
    const { mesh, teams } = await app()
    const team = await teams.found('ada', 'Firm')
    await teams.add(team, 'ben', 'admin')
    for (const other of others) await teams.add(team, other, 'member')
    const erasures = ['ada', 'ben'].map(admin =>
      mesh.users.erase(admin).then(
        () => undefined,
        (error: unknown) => ({ admin, error })
      )
    )
    const { admin, error } = (await Promise.race(erasures)) ?? expect.unreachable()
    const refusal = { code: 'ERR_CONFLICT', details: { refusal: 'last admin' } }
    expect(error).toMatchObject(refusal)
    await expect(teams.remove(team, admin)).rejects.toMatchObject(refusal)
    await Promise.all(erasures)
    expect(await mesh.users.isErased(admin)).toBe(false)
    expect(await teams.members(team)).toMatchObject([
      { user: admin, role: 'admin' },
      ...others.map(other => ({ user: other, role: 'member' }))
    ])
  }
)

test('a refused erasure holds nobody back, and an admin and a member can go at once', async () => {
  const { mesh, teams } = await app()
  await teams.found('ada', 'Flat', { id: 'flat' })
  await teams.add('flat', 'ben', 'admin')
  await teams.add('flat', 'cleo', 'member')
  await teams.found('ada', 'Shop', { id: 'shop' })
  await teams.add('shop', 'rita', 'viewer')
  await expect(mesh.users.erase('ada')).rejects.toMatchObject({ details: { team: 'shop' } })
  await Promise.all([mesh.users.erase('ben'), mesh.users.erase('cleo')])
  expect(await teams.members('flat')).toMatchObject([{ user: 'ada', role: 'admin' }])
})

test('with entries it takes what he has written in all teams, and a crash only delays it', async () => {
  const { promise: isCalled, resolve: called } = Promise.withResolvers<void>()
  const first = await app({ onErase: () => new Promise(() => called()) })
  const { peer } = first.mesh
  const [flat, past] = [
    await first.teams.found('ada', 'Flat'),
    await first.teams.found(user, 'Past')
  ]
  await first.teams.add(flat, user, 'member')
  await first.teams.add(past, 'ada', 'admin')
  await first.teams.remove(past, user)
  const others = [ownId('ada'), ownId(`x~${user}`), 'plain'].toSorted()
  const lists = (peer: Peer) => [
    notesOf({ peer }, flat),
    notesOf({ peer }, past).in('replies'),
    feedbackOf(peer)
  ]
  for (const list of lists(peer))
    for (const id of [...others, ownId(user)])
      await list.put(id, others.includes(id) ? '' : '<<his>>')
  for (const author of [user, 'ada']) {
    const doc = new Doc()
    const synced = syncDoc(peer, [notesOf({ peer }, flat).in('texts').list, ownId(author)], doc)
    doc.getText().insert(0, `<<text of ${author}>>`)
    await synced.saved()
    await synced.stop()
  }
  await peer.collection('cart', { of: text() }).in(user).in('later').put('a', '<<cart>>')

  const erasing = first.mesh.users.erase(user, { entries: true }).catch(() => undefined)
  await isCalled
  await expect(first.mesh.users.readmit(user)).rejects.toMatchObject({ code: 'ERR_CONFLICT' })
  await first.mesh.stop()
  void erasing

  const { mesh, teams, data, ok } = await app({
    data: first.data,
    onErase: async (name, { eraseGroup }) => {
      await expect(eraseGroup('cart:')).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
      await eraseGroup(`cart:${name.repeat(20)}`)
      await eraseGroup(`cart:${name}`)
    }
  })
  await until(async () => {
    const { entries } = await mesh.peer.range(ordersList)
    return entries.every(({ texts }) => texts[0]?.includes('"sweep"'))
  })
  for (const list of lists(mesh.peer)) expect(await list.keys()).toEqual(others)
  expect(await teams.roleOf(flat, user)).toBeUndefined()
  await ok('compact')
  expect(await wordsIn(data)).toEqual(['text of ada'])

  const request = new Request('http://localhost/')
  expect(await mesh.login(request, undefined)).toBeUndefined()
  await ok('erase', user, '--readmit')
  expect(await mesh.login(request, undefined)).toMatchObject({ user })
  expect(await mesh.peer.range(ordersList)).toMatchObject({ entries: [] })
})

test('a stuck action holds no erasure up, and the sweep takes what has come late', async () => {
  const pay = defineAction({
    input: z.string(),
    decide: input => input,
    apply: () => Promise.reject(new Error('The bank is closed.'))
  })
  const { mesh } = await app({ actions: () => ({ pay }), onError: () => {} })
  const { server, url } = await listening()
  mesh.attach(server)
  await (await (await browserAt(url))()).actions.send('pay', 'rent')
  await until(async () => (await operateActions(mesh.peer).stuck()).length > 0)
  expect(await mesh.users.erase(user)).toMatchObject({ stuckActions: 1 })
  await until(() => mesh.actions?.metrics()['actions.waiting'] === 0)

  await draftsOf(mesh.peer).put('a', 'late')
  const orders = mesh.peer.collection(ordersList, {
    codec: json<Order>(),
    merge: 'last-write-wins'
  })
  const [sweep = ''] = await orders.keys()
  await orders.update(sweep, order => order && { ...order, dueAt: 0 })
  await until(async () => (await mesh.peer.range(ordersList)).entries.length === 0)
  expect(await kindsNamingUser(mesh.peer)).toEqual([])
})

test('on a ring, the command reaches a back end with handlers of its own', async () => {
  const [key, cluster] = [createKey(), 'test']
  const access = {
    ...smallRing,
    cluster,
    replicas: 1,
    secret: undefined,
    authority: authorityOf(key),
    ticket: ({ peerId }: { peerId: string }) =>
      issueTicket(key, { cluster, peerId, role: 'operator' })
  }
  const first = await startPeer(access)
  const peer = await startPeer({ ...access, join: [addressOf(first)] })
  const sessions = sessionHandler({ peer, key, login: () => ({ user, grants: [] }) })
  const files = filesHandler({
    storage: folderStorage(await temporaryFolder()),
    login: sessions.login
  })
  const teams = serveTeams(peer, rules, { renew: sessions.renew, files })
  const flat = await teams.found(user, 'Flat')
  await teams.add(flat, 'ada', 'member')
  await draftsOf(peer).put('a', 'draft')

  const flags = ['--cluster', cluster, '--partitions', '64', '--replicas', '1']
  const { run, folder } = commands(await temporaryFolder(), [
    '--join',
    addressOf(first),
    ...flags,
    '--key-file',
    'key'
  ])
  await writeFile(join(folder, 'key'), key, { mode: 0o600 })

  const forgetful = serveUsers(peer, { sessions, files, onError: () => {} })
  expect((await run(['erase', user, '--yes'])).stderr).toMatch(/option teams\. Nothing was changed/)
  await expect(forgetful.erase(user)).rejects.toThrow('needs the option teams')
  forgetful.stop()
  const users = serveUsers(peer, { sessions, files, teams })
  onTestFinished(users.stop)
  await expect(users.erase(user, { dryrun: true } as object)).rejects.toThrow('dryRun')
  expect(await users.erase(user, { dryRun: true })).toMatchObject({ privateEntries: 1 })

  const { code, text: shown } = await run(['erase', user, '--yes'])
  expect([code, shown]).toEqual([0, expect.stringContaining('1 entry in private collections')])
  expect(await contentsOf(draftsOf(first))).toEqual({})
  expect(await teams.members(flat)).toMatchObject([{ user: 'ada', role: 'admin' }])
  expect((await sessions(new Request('http://localhost/'))).status).toBe(401)

  // His first generation would open the teams that his page has founded.
  const before = await teams.grantsOf(user)
  await users.readmit(user)
  expect(await teams.grantsOf(user)).not.toEqual(before)
})

test('compact also takes a value whose delete is in the same file', async () => {
  const { mesh, data, ok } = await app()
  await draftsOf(mesh.peer).put('a', '<<draft>>')
  await draftsOf(mesh.peer).delete('a')
  expect(await wordsIn(data)).toEqual(['draft'])
  await ok('compact')
  expect(await wordsIn(data)).toEqual([])
})

test('an erasure, an expiry, a delete and a dismissal leave no byte of a losing value', async () => {
  const { mesh, data, ok } = await app()
  const [of, ids] = [
    record({ title: text() }),
    ['erased', 'expired', 'deleted', 'dismissed', 'kept']
  ]
  const cards = mesh.peer.collection('cards', { of })
  const drafts = mesh.peer.collection('drafts', { of }).in(userGroup(user))
  for (const [list, id] of [...ids.map(each => [cards, each] as const), [drafts, 'own'] as const]) {
    await list.put(id, { title: '' })
    await editApart(list, id, { title: `<<${id}>>` }, { title: 'shown' })
  }
  expect(await wordsIn(data)).toEqual([...ids, 'own'].toSorted())

  await eraseEntry(mesh.peer, cards, 'erased')
  await cards.update('expired', same => same, { expiresAt: Date.now() + 50 })
  await cards.delete('deleted')
  await resolveConflicts(cards, 'dismissed', (await cards.get('dismissed')).conflicts?.title)
  await ok('erase', user, '--yes')
  await until(async () => (await cards.get('expired')).value === undefined)
  await until(async () => {
    await ok('compact')
    return !(await wordsIn(data)).includes('expired')
  })
  expect(await wordsIn(data)).toEqual(['kept'])
  // An entry of the same id begins anew.
  await cards.put('erased', { title: 'new' })
  expect((await cards.get('erased')).conflicts).toBeUndefined()
})

test('an import and an undo leave an erased entry out, but not a new one with its id', async () => {
  const { mesh, run, ok, folder } = await app()
  const customers = mesh.peer.collection('customers', {
    codec: json<string>(),
    merge: 'last-write-wins'
  })
  const names = async () => (await customers.entries()).entries.map(({ value }) => value)
  const undo = (file: string) => ok('undo', file, '--list', 'customers', '--yes')
  await customers.update('1', () => 'Ada')
  await customers.update('2', () => 'Ben')
  await run(['backup', 'before.tar.gz'])
  await writeFile(join(folder, 'old.jsonl'), (await run(['export', '--list', 'customers'])).text)
  await eraseEntry(mesh.peer, customers, '1')
  await customers.clear()
  expect(await ok('import', 'old.jsonl')).toMatchObject({ added: 1, ofErasedUsers: 1 })
  expect(await undo('before.tar.gz')).toMatchObject({ ofErasedUsers: 1 })
  expect(await names()).toEqual(['Ben'])

  await customers.update('1', () => 'Cleo')
  await undo('before.tar.gz')
  await run(['backup', 'after.tar.gz'])
  await customers.clear()
  await undo('after.tar.gz')
  expect(await names()).toEqual(['Cleo', 'Ben'])
})

test('a restore does not miss the entry that an erasure keeps out', async () => {
  const { mesh, ok, folder } = await app()
  const customers = mesh.peer.collection('customers', { of: text() })
  await customers.put('1', 'Ada')
  await writeFile(join(folder, 'before.backup'), mesh.peer.export())
  await eraseEntry(mesh.peer, customers, '1')
  expect(await ok('restore', 'before.backup', '--stale', 'restore')).toMatchObject({ keptOut: 0 })
  expect(await customers.keys()).toEqual([])
})
