/** On a full server, a team can lose whatever it has, and gains nothing. */
import { expect, test } from 'vitest'
import { teamsOf } from '../../../../src/entry/teams.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { long } from '../../../setup/sample.ts'
import { commands } from '../../cli/operator/book.ts'
import { listening, smallRing } from '../server/app.ts'
import { notesOf, outcomeOf, rules, teamOf } from './app.ts'
import { deviceAt, serverOn } from './devices.ts'

/** Ben's team has filled the server. */
async function filled(limit: object = { storageBytesMax: 200_000 }) {
  const peer = { ...smallRing, ...limit, logger: { debug() {}, info() {}, warn() {} } }
  const { mesh, data } = await serverOn(undefined, { peer, onError() {} })
  const { teams } = mesh
  await teams.found('ada', 'Flat', { id: 'flat' })
  await teams.add('flat', ['ben', 'cyd', 'dan'], 'editor')
  await teams.found('ben', 'Mine', { id: 'mine' })
  const link = await teams.invite('flat', 'viewer')
  let count = 0
  const put = (size: number) => notesOf(mesh, 'mine').put(`${count++}`, 'x'.repeat(size))
  const fill = async (): Promise<void> => {
    for (const size of [20_000, 1000, 1]) while ((await outcomeOf(put(size))) === 'done');
  }
  await fill()
  const members = async () => (await teams.members('flat')).map(each => each.user + each.role)
  return { mesh, data, teams, link, members, fill }
}

async function filledWithPages() {
  const [app, { server, url }] = [await filled(), await listening()]
  app.mesh.attach(server)
  const pageOf = async (user: string, team = 'flat') => {
    const device = await deviceAt(url, user)
    return { ...device, team: await teamOf({ teams: teamsOf(device, rules) }, team) }
  }
  return { ...app, pageOf }
}

test("an admin's page takes rights away, and deletes a team", async () => {
  const { teams, link, members, fill, pageOf } = await filledWithPages()
  const [ada, dan] = [await pageOf('ada'), await pageOf('dan')]
  expect(await outcomeOf(ada.team.rename('A longer name'))).toBe('ERR_QUOTA')
  const losses = [
    () => ada.team.withdraw(link.id),
    () => ada.team.setRole('cyd', 'viewer'),
    () => ada.team.remove('ben'),
    () => dan.team.leave()
  ]
  for (const loss of losses) await fill().then(loss)
  expect(await members()).toEqual(['adaadmin', 'cydviewer'])
  await (await pageOf('ben', 'mine')).team.delete()
  expect(await teams.teamsOf('ben')).toEqual([])
})

test('a removal overtakes an edit that waits for space, and leaving does not', long, async () => {
  const { mesh, teams, members, pageOf } = await filledWithPages()
  const [ada, dan] = [await pageOf('ada'), await pageOf('dan')]
  for (const page of [ada, dan])
    await notesOf(page, 'flat').put(page.user, 'Milk'.repeat(500), { until: 'saved here' })
  const leaving = dan.team.leave()
  await ada.team.remove('ben')
  await ada.team.remove('cyd')
  expect(await members()).toEqual(['adaadmin', 'daneditor'])
  await teams.delete('mine')
  await leaving
  expect(await notesOf(mesh, 'flat').keys()).toContain('dan')
})

test('a back end takes rights away, and gives none', async () => {
  const { teams, link, members, fill } = await filled()
  const gains = [
    () => teams.found('eve', 'New'),
    () => teams.add('flat', ['cyd', 'eve'], 'viewer'),
    () => teams.invite('flat', 'viewer'),
    () => teams.rename('flat', 'A longer name')
  ]
  // The server frees space in the background, so it is filled again before each change.
  for (const gain of gains) expect(await outcomeOf(fill().then<unknown>(gain))).toBe('ERR_QUOTA')
  const losses = [
    () => teams.withdraw('flat', link.id),
    () => teams.add('flat', 'cyd', 'viewer'),
    () => teams.remove('flat', 'ben'),
    () => teams.delete('mine')
  ]
  for (const loss of losses) await fill().then(loss)
  expect(await members()).toEqual(['adaadmin', 'cydviewer', 'daneditor'])
  expect(await teams.teamsOf('ben')).toEqual([])
})

test('the command erases a user whose deletes have also used up their part of the reserve', async () => {
  const { mesh, data } = await filled()
  const { peer } = mesh
  const { context } = await peer.get('none')
  let count = 0
  const bury = (bytes: number) => {
    const key = ['notes:mine', `${count++}`.padEnd(bytes)] as const
    return outcomeOf(peer.delete(key, context, { force: true }))
  }
  for (const bytes of [900, 1])
    while ((await Promise.all(Array.from({ length: 32 }, () => bury(bytes)))).includes('done'))
      expect(count).toBeLessThan(5000)
  await commands(await temporaryFolder(), ['--data', data]).ok('erase', 'ben', '--yes')
  expect(await notesOf(mesh, 'mine').keys()).toEqual([])
})

test('a server with as many keys as it may have erases a user too', long, async () => {
  const { mesh, teams, members } = await filled({ keysMax: 128 })
  expect(await outcomeOf(teams.found('eve', 'New'))).toBe('ERR_MAX_KEYS')
  await mesh.users.erase('ben')
  expect(await members()).toEqual(['adaadmin', 'cydeditor', 'daneditor'])
  expect(await notesOf(mesh, 'mine').keys()).toEqual([])
})
