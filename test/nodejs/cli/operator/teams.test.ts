/** `--team` and `--user`. */
import { expect, onTestFinished, test } from 'vitest'
import type { FileReference } from '../../../../src/entry/nodejs-files.ts'
import { startServer } from '../../../../src/entry/server.ts'
import { ownId, teamsOf } from '../../../../src/entry/teams.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { browserAt, cluster, delivered, listening, smallRing } from '../../app/server/app.ts'
import { teamOf, without } from '../../app/teams/app.ts'
import { commands, contentsOf, withModel } from './book.ts'
import { expensesOf, paint, rules, settingsOf } from './model.ts'

async function app() {
  const data = await temporaryFolder()
  const mesh = await startServer({
    cluster,
    data,
    teams: rules,
    login: () => ({ user: 'ben' }),
    peer: { ...smallRing, logger: { debug() {}, info() {}, warn() {} } }
  })
  onTestFinished(mesh.stop)
  return { mesh, ...commands(await temporaryFolder(), ['--data', data]) }
}

test('a team and a user of one name get only their own data', async () => {
  const { mesh, run, ok } = await app()
  const [expenses, mine] = [expensesOf(mesh.peer), ownId('42', 'vote')]
  await mesh.teams.found('ada', 'Office', { id: '42' })
  await mesh.teams.add('42', 'ben', 'member')
  for (const list of [expenses.in('42'), expenses.in('42').in('old'), expenses.in('421')])
    await list.put('a', paint)
  await expenses.in('421').put(mine, paint)
  await settingsOf(mesh.peer).in('42').put('theme', null, 'dark')
  const exported = async (...flags: readonly string[]): Promise<readonly string[]> =>
    (await run(['export', ...flags, ...withModel])).text
      .trim()
      .split('\n')
      .map(line =>
        Object.values(JSON.parse(line) as object)
          .slice(0, 2)
          .join(' ')
      )
  expect(await exported('--team', '42')).toEqual(['expenses:42 a', 'expenses:42:old a'])
  for (const flags of [[], ['--own-entries']])
    expect(await exported('--user', '42', ...flags)).toEqual([
      'settings:42 theme',
      `expenses:421 ${mine}`
    ])
  expect(await exported('--user', '42', '--collection', 'settings')).toEqual(['settings:42 theme'])
  expect((await run(['export', '--team', '42'])).stderr).toContain('rules of defineTeams')

  await ok('backup', 'night')
  await ok('export', 'all', '--collection', 'expenses', ...withModel)
  await mesh.teams.remove('42', 'ben')
  await Promise.all([expenses.in('42').clear({ groups: ['old'] }), expenses.in('421').clear()])
  expect(await ok('import', 'all', '--team', '42', '--dry-run', ...withModel)).toMatchObject({
    added: 2,
    leftOut: 2
  })
  await ok('undo', 'night', '--user', '42', '--own-entries', '--yes', ...withModel)
  await ok('undo', 'night', '--team', '42', '--yes', ...withModel)
  expect(await exported('--collection', 'expenses')).toEqual([
    'expenses:42 a',
    `expenses:421 ${mine}`,
    'expenses:42:old a'
  ])
  expect(await mesh.teams.members('42')).toMatchObject([{ user: 'ada' }])
})

test('a deleted team comes back to its page with members and photos, and lives on', async () => {
  const [{ mesh, run, ok }, { server, url }] = [await app(), await listening()]
  mesh.attach(server)
  const ben = await (await browserAt(url))()
  const page = { teams: teamsOf(ben, rules) }
  const id = await page.teams.found('Our flat')
  const expenses = expensesOf(ben.peer).in(id)
  const photo = await ben.files.add(expenses.list, new Blob(['receipt']))
  await expenses.put('paint', { ...paint, photo })
  await delivered(ben)
  await until(async () => (await mesh.teams.roleOf(id, 'ben')) === 'admin')
  await mesh.teams.add(id, 'ada', 'member')
  for (const list of [`expenses:${id}`, expenses.list]) {
    const mistyped = await run(['put', `["${list}","paint"]`, '--value', '{}', ...withModel])
    expect(mistyped.stderr).toMatch(/backslash.*Nothing was written/)
  }
  await ok('backup', 'night')
  await ok('export', 'all', '--team', id)
  // Each of these names a list that no page reads.
  const importing = async (...flags: string[]) => (await run(['import', 'all', ...flags])).stderr
  expect(await importing('--team', 'Flat', '--collection', 'expenses')).toContain('not its name')
  expect(await importing('--list', `expenses:${id}`)).toContain(`'${expenses.list}'`)
  expect((await run(['list', `expenses:${id}`])).stderr).toContain(`'${expenses.list}'`)
  await mesh.teams.delete(id)
  await without(page, id)

  expect((await run(['undo', 'night', '--team', 'Our flat'])).stderr).toContain(`the ids ${id}.`)
  // Until then it refuses, because the back end would erase what it brings back.
  await until(async () => (await run(['undo', 'night', '--team', id, '--dry-run'])).code === 0)
  expect(await ok('undo', 'night', '--team', id, '--yes')).toMatchObject({
    broughtBack: 1,
    files: 1,
    team: { name: 'Our flat', members: { length: 2 } }
  })
  expect((await mesh.teams.all.entries()).entries).toMatchObject([
    { id, value: { name: 'Our flat', members: { length: 2 } } }
  ])
  const team = await teamOf(page, id, 'admin')
  const back = (await contentsOf(expenses))['paint']?.photo as FileReference
  expect(await (await ben.files.get(back)).text()).toBe('receipt')
  await team.setRole('ada', 'admin')
  expect(await mesh.teams.teamsOf('ada')).toEqual([{ id, name: 'Our flat', role: 'admin' }])
  expect(await ok('undo', 'night', '--team', id)).toMatchObject({ broughtBack: 0, unchanged: 1 })
})

test('an undo and an import bring nothing of an erased user back, and her team gets an admin', async () => {
  const { mesh, run, ok } = await app()
  const [flat, diary] = [
    await mesh.teams.found('cy', 'Flat'),
    await mesh.teams.found('cy', 'Diary')
  ]
  await mesh.teams.add(flat, 'ada', 'member')
  const [expenses, settings] = [expensesOf(mesh.peer).in(flat), settingsOf(mesh.peer).in('cy')]
  const adas = ownId('ada')
  for (const id of [adas, ownId('cy')]) await expenses.put(id, paint)
  await settings.put('theme', null, 'dark')
  await ok('backup', 'night')
  await ok('export', 'hers', '--user', 'cy', '--own-entries', ...withModel)
  await Promise.all([mesh.teams.delete(flat), mesh.users.erase('cy', { entries: true })])

  expect(await ok('import', 'hers', ...withModel)).toMatchObject({ added: 0, ofErasedUsers: 2 })
  expect(await ok('undo', 'night', '--list', 'settings:cy')).toMatchObject({ ofErasedUsers: 1 })
  const undo = (team: string): string[] => ['undo', 'night', '--team', team, '--yes', ...withModel]
  await until(async () => (await run(undo(diary))).stderr.includes('All members of this team are'))
  await until(async () => (await run([...undo(flat), '--dry-run'])).code === 0)
  expect(await ok(...undo(flat))).toMatchObject({ team: { members: [{ user: 'ada' }] } })
  await until(async () => {
    const members = await mesh.teams.members(flat)
    return members.map(({ user, role }) => `${user} ${role}`).join() === 'ada admin'
  })
  expect([await expenses.keys(), await settings.keys()]).toEqual([[adas], []])
})
