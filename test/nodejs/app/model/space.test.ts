/** The bounds on the space of teams and users, on real sockets and disks. */
import { join } from 'node:path'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { expect, onTestFinished, test } from 'vitest'
import { reserveTeamSlot } from '../../../../src/app/quota/founding.ts'
import { listOf, newTeamId } from '../../../../src/app/model/ids.ts'
import { aboutId, teamListOf } from '../../../../src/app/members/stored.ts'
import type { InnerTeamServer } from '../../../../src/app/teams/team-server.ts'
import type { CheckedWrite } from '../../../../src/dynamo/core/write-check.ts'
import { openFiles } from '../../../../src/entry/nodejs-files.ts'
import { httpHandler } from '../../../../src/entry/http.ts'
import { text, type Peer } from '../../../../src/entry/nodejs.ts'
import { startServer, type ServerOptions } from '../../../../src/entry/server.ts'
import { useSpace } from '../../../../src/entry/teams-react.ts'
import { defineModel, defineTeams, teamsOf, type SpaceBounds } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { utf8 } from '../../../../src/store/support/text.ts'
import { errorOf, startPeer, temporaryFolder } from '../../../setup/peers.ts'
import { eventually, until } from '../../../setup/until.ts'
import { commands } from '../../cli/operator/book.ts'
import { listening, smallRing } from '../server/app.ts'
import { outcomeOf } from './plumbers.ts'

const cluster = 'notes'
const roles = {
  admin: { notes: 'write', pads: 'write', members: 'manage' },
  member: { notes: 'own' }
} as const
const modelOf = (space?: SpaceBounds) =>
  defineModel({
    collections: {
      notes: { of: text() },
      pads: { sharedText: true },
      drafts: { of: text() },
      posts: { of: text() }
    },
    roles,
    private: { drafts: 'write' },
    public: { posts: 'write' },
    space
  })
type Model = ReturnType<typeof modelOf>
const teamIsFull = expect.stringContaining('This team has no room') as unknown
const notesOf = (peer: Peer, group: string, name = 'notes') =>
  peer.collection(name, { of: text() }).in(group)
const letters = (count: number): string => 'x'.repeat(count)

/** Resolves to the number of writes that were taken, and to the reason of the next. */
async function fill(write: (at: number) => Promise<unknown>) {
  for (let taken = 0; taken < 2000; taken++) {
    const reason = await outcomeOf(write(taken))
    if (reason !== 'taken') return { taken, reason }
  }
  throw new Error('Nothing was refused.')
}

async function appOf(space?: SpaceBounds, more: Partial<ServerOptions<unknown, Model>> = {}) {
  const [{ server, url }, model] = [await listening(), modelOf(space)]
  const errors: unknown[] = []
  onTestFinished(() => expect(errors).toEqual([]))
  const options = {
    cluster,
    data: join(await temporaryFolder(), 'data'),
    startAnew: true,
    login: ({ headers }: Request) => ({ user: headers.get('dynamesh-user') ?? '' }),
    onError: (error: unknown) => void errors.push(error),
    ...(more.teams === undefined && { model }),
    ...more,
    peer: { ...smallRing, ...more.peer }
  }
  const start = async (changed = {}) => {
    const mesh = await startServer<unknown, Model>({ ...options, ...changed })
    onTestFinished(mesh.stop)
    mesh.attach(server)
    return mesh
  }
  const mesh = await start()
  await mesh.teams.found('ada', 'Flat', { id: 'flat' })
  await mesh.teams.found('ben', 'Home', { id: 'home' })

  async function logIn(user: string) {
    const ask = async (path: string, method: string) => {
      const init = { method, headers: { 'dynamesh-user': user } }
      const answer = await fetch(`${url}/mesh/session${path}`, init)
      return (await answer.json()) as { authority: string; ticket: string }
    }
    const peer = await startPeer({
      ...smallRing,
      cluster,
      listen: [],
      durable: false,
      join: `${url}/mesh`,
      authority: (await ask('', 'GET')).authority,
      ticket: async ({ peerId }) => (await ask(`/tickets/${peerId}`, 'POST')).ticket
    })
    // Its model has no bounds, so the server alone refuses.
    const changed = teamsOf({ peer, user }, modelOf())
    const teams = teamsOf({ peer, user }, model)
    await until(() => teams.live().snapshot().isKnown)
    return { peer, teams, changed }
  }

  async function filesOf(user: string) {
    const headers = () => ({ 'dynamesh-user': user })
    const storage = await temporaryFolder()
    const files = await openFiles({ url: `${url}/mesh/files`, user, storage, headers })
    onTestFinished(() => files.close())
    async function add(group: string, bytes: number) {
      const file = await files.add(group, new Blob([new Uint8Array(bytes)]))
      await until(() =>
        files
          .uploads()
          .snapshot()
          .unsent.every(({ refusal }) => refusal)
      )
      const refusal = files.uploads().snapshot().unsent[0]?.refusal
      if (refusal !== undefined) await files.discard(file)
      return { file, outcome: refusal?.message ?? 'taken' }
    }
    return { add, files }
  }
  return { mesh, model, data: options.data, start, logIn, filesOf }
}

test('a full team takes no more, and its members still read, shrink, delete and leave', async () => {
  const { mesh, logIn } = await appOf({ teamBytesMax: 50_000 })
  await mesh.teams.add('home', 'ada', 'admin')
  const [ada, ben] = [await logIn('ada'), await logIn('ben')]
  const [home] = ben.teams.live().snapshot().teams
  onTestFinished(home?.space().subscribe(() => undefined) ?? (() => undefined))
  const noteAt = (at: number) => notesOf(ben.peer, 'home').in(`${at}`)
  const bigOnes = await fill(at => noteAt(at).put('a', letters(4000)))
  expect(bigOnes).toEqual({ taken: 11, reason: teamIsFull })
  // An empty entry takes room too.
  expect((await fill(at => noteAt(0).put(`${at}`, ''))).taken).toBeLessThan(10)
  const { bytes } = await mesh.teams.spaceOf('home')
  expect(bytes).toBeGreaterThan(49_500)
  const shown = { bytes, bytesMax: 50_000, isKnown: true }
  await eventually(() => expect(home?.space().snapshot()).toEqual(shown))
  await notesOf(ada.peer, 'flat').put('tea', letters(4000))

  await mesh.teams.setSpace('home', 10_000)
  expect((await noteAt(1).get('a')).value).toBe(letters(4000))
  expect(await outcomeOf(noteAt(1).put('a', letters(4500)))).toEqual(teamIsFull)
  // Ada reads first. If the server is slow, a put keeps a text that she has not seen as a conflict.
  await notesOf(ada.peer, 'home').in('1').get('a')
  // Her device is new to the entry, which so grows by a few bytes.
  await notesOf(ada.peer, 'home').in('1').put('a', letters(3999))
  await noteAt(2).put('a', 'short')
  await noteAt(3).delete('a')
  expect((await mesh.teams.spaceOf('home')).bytes).toBeLessThan(bytes - 8000)
  await eventually(() => expect(home?.space().snapshot().bytesMax).toBe(10_000))
  await mesh.teams.setSpace('home', undefined)
  await noteAt(3).put('a', letters(4000))
  await home?.leave()
})

test('a write that was made offline is listed with the reason, and can be retried', async () => {
  const { mesh, logIn } = await appOf({})
  await mesh.teams.setSpace('home', 1000)
  const { peer } = await logIn('ben')
  peer.cutNetwork(true)
  await notesOf(peer, 'home').put('a', letters(4000), { until: 'saved here' })
  const refused = peer.refused()
  onTestFinished(refused.subscribe(() => undefined))
  peer.cutNetwork(false)
  const write = await until(() => refused.snapshot()[0])
  expect(write.error.details['reason']).toEqual(teamIsFull)
  await mesh.teams.setSpace('home', 10_000)
  await write.retry()
  await until(async () => (await notesOf(mesh.peer, 'home').get('a')).value)
})

test('the count and the bound outlast a restart, and follow the writes of the back end', async () => {
  const { mesh, start, logIn, data } = await appOf({ teamBytesMax: 1_000_000 })
  await mesh.teams.setSpace('home', 10_000)
  await notesOf((await logIn('ben')).peer, 'home').put('a', letters(9000))
  await mesh.stop()
  const next = await start()
  const notes = notesOf((await logIn('ben')).peer, 'home')
  expect(await outcomeOf(notes.put('b', letters(2000)))).toEqual(teamIsFull)
  await notesOf(next.peer, 'home').delete('a')
  await until(async () => (await outcomeOf(notes.put('b', letters(2000)))) === 'taken')
  await notesOf(next.peer, 'flat').put('a', letters(30_000))
  await until(async () => (await next.teams.spaceOf('flat')).bytes > 30_000)

  const { run } = commands(await temporaryFolder(), ['--data', data])
  await eventually(async () =>
    expect((await run(['top'])).text).toMatch(/largest teams\n.*\n.*29\.\d KiB.*flat +Flat\n.*home/)
  )
  await next.teams.delete('flat')
  await until(async () => (await next.peer.get(['@teams-space', 'team:flat'])).values.length === 0)
  expect((await errorOf(() => next.teams.spaceOf('flat'))).code).toBe('ERR_NOT_FOUND')
})

test('shared text, private data, public data and HTTP are bounded', async () => {
  const bounds = { teamBytesMax: 20_000, userBytesMax: 10_000, publicBytesMax: 5000 }
  const { mesh, model, logIn } = await appOf(bounds)
  const { peer, teams } = await logIn('ben')
  const edits = await fill(at => peer.put(['pads:home/plan:@yjs.9', `${at}`], null, letters(5000)))
  expect(edits).toEqual({ taken: 3, reason: teamIsFull })
  expect(await fill(at => teams.mine.drafts.in(`${at}`).put('a', letters(4000)))).toEqual({
    taken: 2,
    reason: expect.stringContaining('Your private data')
  })
  onTestFinished(teams.space().subscribe(() => undefined))
  await until(() => teams.space().snapshot().bytes > 8000)
  expect((await fill(at => teams.everyone.posts.in(`${at}`).put('a', letters(2000)))).taken).toBe(2)

  const handle = httpHandler(mesh.peer, { model, login: request => mesh.login(request, undefined) })
  const request = new Request('http://localhost/collections/notes/entries/a?group=home', {
    method: 'PUT',
    headers: { 'dynamesh-user': 'ben' },
    body: JSON.stringify(letters(9000))
  })
  expect(await (await handle(request)).text()).toEqual(teamIsFull)

  await mesh.users.erase('ben')
  expect((await mesh.peer.get(['@teams-space', 'user:ben'])).values).toEqual([])
})

test('an app that adds the option has its earlier entries and files counted', async () => {
  const { mesh, start, logIn, filesOf } = await appOf()
  await notesOf(mesh.peer, 'home').in('old').put('a', letters(30_000))
  await (await filesOf('ben')).add('notes:home', 100_000)
  await mesh.stop()
  const next = await start({ model: modelOf({ teamBytesMax: 131_000 }) })
  const { peer } = await logIn('ben')
  await notesOf(peer, 'home').put('b', '')
  await until(async () =>
    (await next.peer.get(['@teams-space', 'team:home'])).texts[0]?.includes('count')
  )
  expect(await outcomeOf(notesOf(peer, 'home').put('c', letters(1000)))).toEqual(teamIsFull)
})

test('two devices do not both take the last place, and founding and deleting has an end', async () => {
  const app = await testApp({ model: modelOf({ foundedMax: 1 }) })
  onTestFinished(app.stop)
  const { memberships } = app.teams as unknown as InnerTeamServer
  const take = (team: string) => reserveTeamSlot(memberships, 'ada', team)
  const refusals = await Promise.all(['t0', 't0b'].map(take))
  expect(new Set(refusals)).toEqual(new Set([undefined, 'too many founded']))
  let team = refusals[0] === undefined ? 't0' : 't0b'
  for (let round = 1; round <= 11; round++) {
    await teamListOf(app.peer, team).put(aboutId, null, { version: 1 })
    team = `t${round}`
    expect(await take(team)).toBe(round <= 10 ? undefined : 'founded too often')
  }
})

test('deleted keys are bounded too', async () => {
  const { peer } = await (await appOf({ teamBytesMax: 22_000 })).logIn('ben')
  const notes = notesOf(peer, 'home')
  await notes.put('kept', 'tea')
  const { taken, reason } = await fill(async round => {
    const ids = Array.from({ length: 15 }, (_, at) => `${letters(900)}${round}.${at}`)
    await Promise.all(ids.map(id => notes.put(id, '')))
    await Promise.all(ids.map(id => notes.delete(id)))
  })
  expect([taken, reason]).toEqual([15, expect.stringContaining('added and deleted')])
  await notes.put('kept', 'coffee')
  await notes.delete('kept')
})

test('a recount that meets entries on their way out refuses no later write', async () => {
  const { mesh, logIn } = await appOf({ teamBytesMax: 20_000 })
  const notes = notesOf((await logIn('ben')).peer, 'home')
  const counts =
    (mesh.teams as unknown as InnerTeamServer).enforcement.counts ?? expect.unreachable()
  const over = new AbortController()
  const recounting = (async () => {
    while (!over.signal.aborted) await counts.recount('team:home')
  })()
  const outcomes = new Set<unknown>()
  for (let round = 0; round < 60; round++) {
    outcomes.add(await outcomeOf(notes.put(`${round}`, letters(15_000))))
    await notes.delete(`${round}`)
  }
  over.abort()
  await recounting
  expect([...outcomes]).toEqual(['taken'])
})

/** A recount runs between the check of a write of 4,000 bytes and its commit. */
async function recountedAfterCheck() {
  const { mesh } = await appOf({ teamBytesMax: 20_000 })
  const counts =
    (mesh.teams as unknown as InnerTeamServer).enforcement.counts ?? expect.unreachable()
  await counts.recount('team:home')
  counts.add('team:home', { key: utf8('notes:home/a'), client: 'ben' } as CheckedWrite, 4000)
  await counts.recount('team:home')
  return () => counts.ledger.get('team:home')?.bytes
}

test('a recount keeps a write that is checked and not yet stored', async () => {
  const counted = await recountedAfterCheck()
  expect(counted()).toBe(4000)
})

test('a write that is checked and never stored leaves the count', async () => {
  const counted = await recountedAfterCheck()
  await eventually(() => expect(counted()).toBe(0))
})

test('a user founds only so many teams, and ids that are no team share one bound', async () => {
  const { mesh, logIn } = await appOf({ teamBytesMax: 20_000, foundedMax: 1 })
  const { peer, teams, changed } = await logIn('cleo')
  const id = await teams.found('Club')
  await notesOf(peer, id).put('a', letters(15_000))
  await until(async () => (await mesh.teams.teamsOf('cleo')).length === 1)
  await until(async () => (await mesh.teams.spaceOf(id)).bytes > 15_000)
  expect((await errorOf(() => teams.found('More'))).details['refusal']).toBe('too many founded')

  const stray = (at: number) =>
    at % 2 === 0
      ? notesOf(peer, newTeamId('cleo', 0)).put('a', letters(4000))
      : peer
          .collection('notes', { of: text() })
          .in(newTeamId('cleo', 0).slice(0, -7))
          .put('a', letters(4000))
  await until(async () => {
    const { siblings } = await mesh.peer.get(['@teams-space', `founder:${id.slice(0, 19)}`])
    return siblings.every(({ value }) => value === undefined)
  })
  const { taken, reason } = await fill(stray)
  expect([taken <= 4, reason]).toEqual([true, expect.stringContaining('not founded yet')])

  await mesh.teams.add(id, 'ada', 'admin')
  await mesh.teams.remove(id, 'cleo')
  await until(() => teams.live().snapshot().teams.length === 0)
  await changed.found('Second')
  await until(() => changed.live().snapshot().teams.length === 0)
  expect(await mesh.teams.teamsOf('cleo')).toEqual([])
  await mesh.teams.delete(id)
  await teams.found('Third')
  await until(async () => (await mesh.teams.teamsOf('cleo'))[0]?.name === 'Third')
})

test('with foundedMax 0, a page founds nothing, and has no grant for that', async () => {
  const { mesh, logIn } = await appOf({ foundedMax: 0 })
  const { peer, teams, changed } = await logIn('cleo')
  expect((await errorOf(() => teams.found('Club'))).code).toBe('ERR_FORBIDDEN')
  expect(await outcomeOf(notesOf(peer, newTeamId('cleo', 0)).put('a', ''))).toBe('ERR_FORBIDDEN')
  await changed.found('Club')
  await until(() => changed.live().snapshot().teams.length === 0)
  expect(await mesh.teams.teamsOf('cleo')).toEqual([])
})

test("files count for their team beside its entries, and not against the user's bound", async () => {
  const { mesh, logIn, filesOf } = await appOf(
    { teamBytesMax: 300_000 },
    { files: { userBytesMax: 100_000 } }
  )
  await mesh.teams.add('flat', 'ben', 'member')
  const [ada, ben, { peer }] = [await filesOf('ada'), await filesOf('ben'), await logIn('ada')]
  const photo = await ben.add('notes:flat:2026', 200_000)
  expect(photo.outcome).toBe('taken')
  await mesh.teams.remove('flat', 'ben')
  expect((await ben.add('notes:home', 200_000)).outcome).toBe('taken')
  await notesOf(peer, 'flat').put('a', letters(50_000))
  expect((await ada.add('notes:flat', 70_000)).outcome).toEqual(teamIsFull)
  expect(await outcomeOf(notesOf(peer, 'flat').put('b', letters(60_000)))).toEqual(teamIsFull)
  await mesh.files.delete(photo.file)
  expect((await ada.add('notes:flat', 70_000)).outcome).toBe('taken')

  const stray = () => ben.add(listOf('notes', newTeamId('ben', 0)), 200_000)
  expect((await stray()).outcome).toBe('taken')
  expect((await stray()).outcome).toContain('not founded yet')
})

test('without a bound, the files in past teams leave a user room, but not without end', async () => {
  const { mesh, filesOf } = await appOf(undefined, { files: { userBytesMax: 100_000 } })
  const ben = await filesOf('ben')
  const outcomes: string[] = []
  for (const id of ['a', 'b', 'c', 'd', 'e']) {
    await mesh.teams.found('ada', id, { id })
    await mesh.teams.add(id, 'ben', 'member')
    outcomes.push((await ben.add(`notes:${id}`, 100_000)).outcome)
    if (id === 'a') expect((await ben.add('notes:home', 1)).outcome).toContain('files of a user')
    await mesh.teams.remove(id, 'ben')
  }
  expect(outcomes.map(outcome => outcome === 'taken')).toEqual([true, true, true, true, false])
  expect((await errorOf(() => mesh.teams.spaceOf('home'))).code).toBe('ERR_USAGE')
  expect((await mesh.peer.range('@teams-space')).entries).toEqual([])
})

test('the hook knows nothing without a team, and a wrong bound is refused', () => {
  const Meter = () => JSON.stringify(useSpace(undefined).isKnown)
  expect(renderToString(createElement(Meter))).toBe('false')
  expect(() => modelOf({ teamBytesMax: -1 })).toThrow('teamBytesMax must be an integer')
  expect(() => defineTeams({ roles, space: { bytes: 1 } as SpaceBounds })).toThrow('bytes')
})
