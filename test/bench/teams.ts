/**
 * `npm run bench -- teams`: what a ticket costs a user with more and more teams, and what a change
 * costs a team with more and more members. The back end is `startServer`, on a real folder.
 */
import { rm } from 'node:fs/promises'
import { authorityOf, createKey, startServer } from '../../src/entry/server.ts'
import { defineTeams } from '../../src/entry/teams.ts'
import { newFolder } from '../setup/folders.ts'
import { median } from '../setup/table.ts'

const names = ['cards', 'comments', 'labels', 'votes', 'pages', 'events', 'expenses', 'messages']
const all = (access: 'own' | 'write') => Object.fromEntries(names.map(name => [name, access]))
const folder = newFolder('teams')
const mesh = await startServer({
  cluster: 'teams',
  data: folder,
  startAnew: true,
  login: ({ headers }) => ({ user: headers.get('dynamesh-user') ?? '' }),
  teams: defineTeams({
    roles: { admin: { ...all('write'), members: 'manage' }, member: all('own') }
  })
})
const peerId = authorityOf(createKey())

/** The median of the time that passes, and the mean of the process's CPU time. */
async function timed(rounds: number, work: (round: number) => Promise<unknown>): Promise<string[]> {
  await work(rounds)
  const [times, before] = [[] as number[], process.cpuUsage()]
  for (let round = 0; round < rounds; round++) {
    const beganMs = performance.now()
    await work(round)
    times.push(performance.now() - beganMs)
  }
  const { user, system } = process.cpuUsage(before)
  return [median(times), (user + system) / 1000 / rounds].map(ms => ms.toFixed(1))
}

async function ask(path: string, method: string, status: number): Promise<string> {
  const headers = { 'dynamesh-user': 'ada' }
  const response = await mesh.handle(
    new Request(`http://localhost/mesh${path}`, { method, headers })
  )
  if (response.status !== status) throw new Error(`${path}: ${await response.text()}`)
  return response.text()
}

const row = (...cells: (string | number)[]) => console.log(`| ${cells.join(' | ')} |`)
const ticket = () => ask(`/session/tickets/${peerId}`, 'POST', 200)
const photo = () => ask(`/files/ada/cards_3ateam-0/${'0'.repeat(32)}?state`, 'POST', 200)

row(
  'teams of eight collections',
  'ms for a ticket',
  'CPU ms',
  'kB',
  'ms for the state of a file',
  'CPU ms'
)
let teams = 0
for (const count of [1, 10, 100]) {
  for (; teams < count; teams++) {
    const id = teams === 0 ? 'team-0' : `team-${teams}`.padEnd(30, 'x')
    await mesh.teams.found(`founder ${teams}`, 'Team', { id })
    await mesh.teams.add(id, 'ada', 'member')
  }
  await timed(50, ticket)
  row(
    count,
    ...(await timed(50, ticket)),
    ((await ticket()).length / 1000).toFixed(1),
    ...(await timed(50, photo))
  )
}

row('members', 'ms to add them all', 'ms to change a role', 'CPU ms')
for (const count of [10, 100, 1000, 2000]) {
  const team = await mesh.teams.found('boss', 'Team')
  const beganMs = performance.now()
  await mesh.teams.add(
    team,
    Array.from({ length: count - 1 }, (_, at) => `${team} user ${at}`),
    'member'
  )
  const addedMs = Math.round(performance.now() - beganMs)
  const change = (round: number) =>
    mesh.teams.add(team, `${team} user 0`, round % 2 === 0 ? 'admin' : 'member')
  row(count, addedMs, ...(await timed(10, change)))
}
await mesh.stop()
await rm(folder, { recursive: true })
