/** What `useTeams` gives in the first draw of a rendered page, before the device knows its teams. */
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { expect, test } from 'vitest'
import { useTeams, type UseTeamsOptions } from '../../../../src/entry/teams-react.ts'
import type { Team, TeamSession } from '../../../../src/entry/teams.ts'
import { flat, outcomeOf, rules, type Rules } from './app.ts'

function firstDraw(session: TeamSession | undefined, options: UseTeamsOptions<Rules>) {
  const drawn: Team<Rules>[] = []
  function Page(): null {
    drawn.push(...useTeams(session, rules, options).teams)
    return null
  }
  renderToString(createElement(Page))
  return drawn
}

test('rendered teams are for their own user, and their calls work once her session is open', async () => {
  const { app, ada, ben, id } = await flat()
  await app.teams.add(id, 'cara', 'viewer')
  const initial = { user: 'ada', teams: await app.teams.teamsOf('ada') }
  const removals = (session?: TeamSession) =>
    Promise.all(firstDraw(session, { initial }).map(team => outcomeOf(team.remove('cara'))))

  expect(await removals()).toEqual(['ERR_USAGE'])
  expect(await removals(ben)).toEqual([])
  expect(await removals(ada)).toEqual(['done'])
  expect(await app.teams.roleOf(id, 'cara')).toBeUndefined()
})
