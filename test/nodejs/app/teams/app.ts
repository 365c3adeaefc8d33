/** The rules and helpers that the tests of teams share. */
import { onTestFinished } from 'vitest'
import { isStoreError, text, type Peer } from '../../../../src/entry/nodejs.ts'
import { defineTeams, type Team, type TeamRules, type Teams } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { until, type Live } from '../../../../src/store/support/live.ts'

export const rules = defineTeams({
  roles: {
    admin: { notes: 'write', books: 'read', members: 'manage' },
    editor: { notes: 'write' },
    member: { notes: 'own', books: 'read' },
    viewer: { notes: 'read' }
  },
  private: { drafts: 'write', notices: 'read' },
  public: { news: 'read', feedback: 'own' }
})
export type Rules = typeof rules

export const notesOf = ({ peer }: { peer: Peer }, team: string) =>
  peer.collection('notes', { of: text() }).in(team)

export async function started<const Given extends TeamRules = Rules>(teams?: Given) {
  const app = await testApp({ teams: (teams ?? rules) as Given })
  onTestFinished(app.stop)
  return app
}

export async function when<Value>(live: Live<Value>, holds: (value: Value) => unknown) {
  await until(live, value => Boolean(holds(value)), new AbortController().signal)
  return live.snapshot()
}

/** Waits until the user's page shows the team, with this role if one is named. */
export async function teamOf<Given extends TeamRules>(
  { teams }: { teams: Teams<Given> },
  id: string,
  role?: string
): Promise<Team<Given>> {
  const isIt = (team: Team<Given>) => team.id === id && (role ?? team.role) === team.role
  return (await when(teams.live(), state => state.teams.some(isIt))).teams.find(isIt) as Team<Given>
}

export const without = <Given extends TeamRules>({ teams }: { teams: Teams<Given> }, id: string) =>
  when(teams.live(), state => state.teams.every(team => team.id !== id))

/** `'done'`, or the refusal or the code of the error. */
export const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'done',
    (error: unknown) => (isStoreError(error) ? (error.details['refusal'] ?? error.code) : error)
  )

/** Ada has founded a team, and the others have joined it by links. */
export async function flat(
  roles: Readonly<Record<string, keyof Rules['roles']>> = { ben: 'member' }
) {
  const app = await started()
  const ada = await app.logIn('ada')
  const id = await ada.teams.found('Flat')
  const team = await teamOf(ada, id)
  const guests = []
  for (const [user, role] of Object.entries(roles)) {
    const guest = await app.logIn(user)
    await guest.teams.join((await team.invite(role)).code)
    guests.push(guest)
  }
  const members = async () =>
    (await app.teams.members(id)).map(({ user, role }) => `${user}:${role}`)
  return { app, ada, ben: guests[0] ?? ada, guests, id, team, members }
}
