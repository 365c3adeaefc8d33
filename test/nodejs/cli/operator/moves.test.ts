/** A move's forwarding address is no entry for any tool. A backup keeps it, and an erasure takes it. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { isAddressList } from '../../../../src/dynamo/core/forwarding-address.ts'
import { partsOf } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { moveEntry, type Peer } from '../../../../src/entry/nodejs.ts'
import { eraseEntry, startServer } from '../../../../src/entry/server.ts'
import { ownId } from '../../../../src/entry/teams.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { everything, serve } from '../../app/http/served.ts'
import { cluster, smallRing } from '../../app/server/app.ts'
import { commands, withModel } from './book.ts'
import { collections, expensesOf, paint, rules, settingsOf } from './model.ts'

async function serverOn(data: string) {
  const mesh = await startServer({
    cluster,
    data,
    teams: rules,
    login: () => ({ user: 'ben' }),
    peer: { ...smallRing, logger: { debug() {}, info() {}, warn() {} } }
  })
  onTestFinished(mesh.stop)
  return mesh
}

/** The team's paint has moved, and so have Ben's own entry and his private setting. */
async function afterMoves() {
  const data = await temporaryFolder()
  const mesh = await serverOn(data)
  await mesh.teams.found('ada', 'Office', { id: '42' })
  const [open, settings] = [expensesOf(mesh.peer).in('42'), settingsOf(mesh.peer).in('ben')]
  for (const id of ['paint', ownId('ben', 'tea')]) {
    await open.put(id, paint)
    await moveEntry(open, id, { to: open.in('paid') })
  }
  await settings.put('theme', null, 'dark')
  await moveEntry(settings, 'theme', { to: settings.in('old') })
  expect(await addressesIn(mesh.peer)).toEqual(['paint', ownId('ben', 'tea'), 'theme'].toSorted())
  return { mesh, open, ...commands(await temporaryFolder(), ['--data', data]) }
}

async function addressesIn(peer: Peer): Promise<readonly string[]> {
  const ids: string[] = []
  for await (const { key, deleted } of peer.keys()) {
    const [list = '', id = ''] = partsOf(key)?.map(part => new TextDecoder().decode(part)) ?? []
    if (!deleted && isAddressList(list)) ids.push(id)
  }
  return ids.toSorted()
}

test('exports, HTTP listings and the count of a user have only the entries', async () => {
  const { mesh, run } = await afterMoves()
  const exported = async (...flags: readonly string[]) =>
    (await run(['export', ...flags, ...withModel])).text
      .trim()
      .split('\n')
      .map(line => (JSON.parse(line) as { list: string }).list)
  const paid = ['expenses:42:paid', 'expenses:42:paid']
  expect(await exported('--team', '42')).toEqual(paid)
  expect(await exported('--collection', 'expenses')).toEqual(paid)
  expect((await exported('--user', 'ben')).toSorted()).toEqual([
    'expenses:42:paid',
    'settings:ben:old'
  ])

  const { send } = await serve({ login: () => everything, collections }, mesh.peer)
  for (const groups of ['group=42', `group=42&group=${encodeURIComponent(String.raw`\@moved.1`)}`])
    expect((await send('GET', `/collections/expenses/entries?${groups}`)).json).toMatchObject({
      entries: []
    })
  expect(await mesh.users.erase('ben', { entries: true, dryRun: true })).toMatchObject({
    privateEntries: 1,
    ownEntries: 1
  })
})

test('a backup keeps the addresses', async () => {
  const { mesh, ok, folder } = await afterMoves()
  await ok('backup', 'night')
  const data = join(await temporaryFolder(), 'restored')
  expect(await commands(folder, ['--data', data]).run(['restore', 'night'])).toMatchObject({
    code: 0
  })
  expect(await addressesIn((await serverOn(data)).peer)).toEqual(await addressesIn(mesh.peer))
})

test('the erasure of a user, an entry or a team takes their addresses along', async () => {
  const { mesh, open } = await afterMoves()
  await mesh.users.erase('ben', { entries: true })
  expect(await addressesIn(mesh.peer)).toEqual(['paint'])
  await moveEntry(open.in('paid'), 'paint', { to: open.in('filed') })
  await eraseEntry(mesh.peer, open.in('filed'), 'paint')
  expect(await addressesIn(mesh.peer)).toEqual([])

  await open.put('brush', paint)
  await moveEntry(open, 'brush', { to: open.in('paid') })
  await mesh.teams.delete('42')
  await until(async () => (await addressesIn(mesh.peer)).length === 0)
})
