/** What goes wrong around a change of a team: mangled links, races and half a backup. */
import { expect, test } from 'vitest'
import { newTeamId } from '../../../src/bindings/teams/ids.ts'
import { newInvitation, proofOf } from '../../../src/bindings/teams/invitations.ts'

test.each([newTeamId('ada', 0), 'office'])('a link still counts inside another link', team => {
  const { id, code } = newInvitation(team)
  const link = `https://app.example/#${code}`
  const atLogin = `https://app.example/login?${new URLSearchParams({ next: link })}`
  const inMail = `https://filter.example/?url=${encodeURIComponent(atLogin)}&data=05%7C01`
  for (const text of [atLogin, inMail, `_${link}_`, `(${link}).`])
    expect(proofOf(text, 'ben')).toMatchObject({ team, id })
})
