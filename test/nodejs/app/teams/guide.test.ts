/** The back ends of the guides work: `startServer` with teams, and handlers of the app's own. */
import { createServer, type RequestListener } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { nodejsListener } from '../../../../src/entry/http.ts'
import { openFiles } from '../../../../src/entry/nodejs-files.ts'
import type { FilesHandler } from '../../../../src/entry/files-server.ts'
import {
  authorityOf,
  createKey,
  issueTicket,
  startServer,
  type Peer
} from '../../../../src/entry/server.ts'
import type { SessionHandler } from '../../../../src/entry/session-server.ts'
import type { TeamServer } from '../../../../src/entry/teams-server.ts'
import { ownId, teamsOf, type TeamRules } from '../../../../src/entry/teams.ts'
import { addressOf, startPeer, temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { listening } from '../server/app.ts'
import { notesOf, rules, teamOf, when, without } from './app.ts'
import { headersOf, userOf } from './devices.ts'
import { printed } from './printed.ts'

interface BackEnd {
  readonly sessions: SessionHandler
  readonly files: FilesHandler
  readonly teams: TeamServer
}

test('startServer gives a user the grants of the rules', async () => {
  const { model } = await printed<{ model: TeamRules }>('expense-model.mjs')
  const data = join(await temporaryFolder(), 'data')
  const login = () => ({ user: 'ada' })
  const mesh = await startServer({ cluster: 'expenses', data, startAnew: true, login, model })
  onTestFinished(mesh.stop)
  await mesh.teams.found('boss', 'Flat', { id: 'flat' })
  await mesh.teams.add('flat', 'ada', 'member')
  expect((await mesh.login(new Request('http://localhost/')))?.grants).toEqual(
    expect.arrayContaining([
      { prefix: 'expenses:flat', read: true, write: true, author: 'ada' },
      { prefix: 'drafts:ada', read: true, write: true },
      { prefix: 'currencies', read: true }
    ])
  )
})

test('a guest joins and attaches a photo, and the delete of the team erases it', async () => {
  const [key, folder] = [createKey(), await temporaryFolder()]
  const authority = authorityOf(key)
  const peer = await startPeer({
    authority,
    durable: true,
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, role: 'operator' })
  })
  const uploads = join(folder, 'uploads')
  const { backEnd } = await printed<{ backEnd: (options: object) => BackEnd }>('own-teams.js')
  const { sessions, files } = backEnd({ peer, key, rules, userOf, uploads })
  const { url } = await listening(createServer(nodejsListener(files)))
  const logIn = async (user: string) => {
    const ticket = async ({ peerId }: { peerId: string }) => {
      const asking = { method: 'POST', headers: headersOf(user) }
      const answer = await sessions(new Request(`http://localhost/tickets/${peerId}`, asking))
      return ((await answer.json()) as { ticket: string }).ticket
    }
    const device = await startPeer({
      authority,
      ticket,
      listen: [],
      durable: false,
      join: [addressOf(peer)]
    })
    return { peer: device, teams: teamsOf({ peer: device, user }, rules) }
  }
  const [ada, ben] = [await logIn('ada'), await logIn('ben')]
  const team = await teamOf(ada, await ada.teams.found('Flat'))
  await ben.teams.join((await team.invite('member')).code)
  const notes = notesOf(ben, team.id)
  await notes.put(ownId('ben'), 'Milk')
  const his = await openFiles({
    url,
    user: 'ben',
    headers: () => headersOf('ben'),
    storage: join(folder, 'ben')
  })
  onTestFinished(() => his.close())
  await his.add(notes.in('a').list, new Blob(['receipt']))
  await when(his.uploads(), ({ unsent }) => unsent.length === 0)
  const stored = async () => (await files.list(notes.list, { subgroups: true })).files.length
  expect(await stored()).toBe(1)

  await team.delete()
  await without(ben, team.id)
  await until(async () => (await stored()) === 0)
  expect(await notesOf({ peer }, team.id).keys()).toEqual([])
})

test('a back end that joins a server signs tickets, and serves files, by its own grants', async () => {
  const key = createKey()
  const authority = authorityOf(key)
  const server = await startPeer({
    authority,
    durable: true,
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, role: 'replica' })
  })
  const { startBackEnd } = await printed<{
    startBackEnd: (options: object) => Promise<{ peer: Peer; routes: RequestListener }>
  }>('own-handlers.js')
  const uploads = await temporaryFolder()
  const { peer, routes } = await startBackEnd({
    cluster: 'test',
    key,
    join: [addressOf(server)],
    uploads,
    userOf
  })
  onTestFinished(() => peer.stop())
  const { url } = await listening(createServer(routes))
  const headers = headersOf('ada')
  const ticket = async ({ peerId }: { peerId: string }) => {
    const answer = await fetch(`${url}/api/mesh/tickets/${peerId}`, { method: 'POST', headers })
    return ((await answer.json()) as { ticket: string }).ticket
  }
  const device = await startPeer({
    authority,
    ticket,
    listen: [],
    durable: false,
    join: [addressOf(server)]
  })

  await notesOf({ peer: device }, 'ada').put('1', 'Tea')
  await expect(notesOf({ peer: device }, 'ben').put('1', 'Tea')).rejects.toMatchObject({
    code: 'ERR_FORBIDDEN'
  })
  const files = await openFiles({
    url: `${url}/files`,
    user: 'ada',
    headers: () => headers,
    storage: await temporaryFolder()
  })
  onTestFinished(() => files.close())
  const { path } = await files.add('notes:ada', new Blob(['receipt']))
  await when(files.uploads(), ({ unsent }) => unsent.length === 0)
  expect(await (await fetch(`${url}/files/${path}`, { headers })).text()).toBe('receipt')
})
