/** Programs of 0.5.0 that name the exported types of teams. The compiler checks this file. */
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { startServer, type ServerOptions } from '../../../../src/entry/server.ts'
import {
  defineTeams,
  ownId,
  type Team,
  type TeamCalls,
  type TeamRules,
  type Verb,
  type TeamsState
} from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'

const rules = defineTeams({
  roles: { admin: { tasks: 'write', members: 'manage' } },
  public: { news: 'own' }
})

function only<Rules extends TeamRules>(
  state: TeamsState<Rules>,
  team: Team<Rules>
): TeamsState<Rules> {
  return { ...state, teams: state.teams.includes(team) ? [team] : [] }
}

const start = (common: Omit<ServerOptions, 'teams' | 'actions'>) =>
  startServer({ ...common, teams: rules })

test('a generic hook, shared options and a bound can keep their types', async () => {
  expectTypeOf(only<typeof rules>).returns.toEqualTypeOf<TeamsState<typeof rules>>()
  expectTypeOf(start).returns.resolves.toHaveProperty('teams').toHaveProperty('members')
  const app = await testApp({ teams: rules })
  onTestFinished(app.stop)
  const { teams } = await app.logIn('ada')
  const [hers, his] = [ownId('ada'), ownId('ben')]
  expect([hers, his].filter(teams.can.bind(undefined, 'edit', 'news'))).toEqual([hers])
})

const placeOf = <Rules extends TeamRules>(
  { teams }: TeamsState<Rules>,
  team: Team<Rules>
): number => teams.indexOf(team)

test("indexOf, a wrapped can and a team's can as a callback keep their types", async () => {
  const app = await testApp({ teams: rules })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Flat')
  const { teams } = await app.logIn('ada')
  const state = teams.live().snapshot()
  const team = state.teams[0] ?? expect.unreachable()
  const can: (verb: Verb, collection: 'tasks', id: string, index: number) => boolean = team.can
  const wrapped: TeamCalls<typeof rules>['can'] = (verb: Verb, name: 'news', id?: string) =>
    teams.can(verb, name, id?.trim())
  expect(placeOf(state, team)).toBe(0)
  expect(['tea'].filter(can.bind(undefined, 'edit', 'tasks'))).toEqual(['tea'])
  expect(wrapped('edit', 'news', ownId('ben'))).toBe(false)
})
