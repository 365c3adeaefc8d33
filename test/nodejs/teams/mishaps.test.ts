/** What goes wrong around a change of a team: mangled links, races and half a backup. */
import { expect, test } from 'vitest'
import { newTeamId } from '../../../src/bindings/teams/ids.ts'
import { newInvitation, proofOf } from '../../../src/bindings/teams/invitations.ts'
import { outcomeOf, started, teamOf } from './app.ts'

async function office() {
  const app = await started()
  const id = await app.teams.found('ada', 'Office')
  await app.teams.add(id, 'ben', 'member')
  return { app, id }
}

test.each([newTeamId('ada', 0), 'office'])('a link still counts inside another link', team => {
  const { id, code } = newInvitation(team)
  const link = `https://app.example/#${code}`
  const atLogin = `https://app.example/login?${new URLSearchParams({ next: link })}`
  const inMail = `https://filter.example/?url=${encodeURIComponent(atLogin)}&data=05%7C01`
  for (const text of [atLogin, inMail, `_${link}_`, `(${link}).`])
    expect(proofOf(text, 'ben')).toMatchObject({ team, id })
})

test('a member who has left just before his removal needs a new link', async () => {
  const { app, id } = await office()
  const [ben, { code }] = [await app.logIn('ben'), await app.teams.invite(id, 'member')]
  await (await teamOf(ben, id)).leave()
  await app.teams.remove(id, 'ben')
  expect(await outcomeOf(ben.teams.join(code))).toBe('no invitation')
  expect(await outcomeOf(ben.teams.join((await app.teams.invite(id, 'member')).code))).toBe('done')
})
