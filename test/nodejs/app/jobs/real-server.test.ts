/** Histories, hooks and derived lists of `startServer`, with the commands, HTTP and a further server. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { indexEntriesOf } from '../../../../src/app/derive/index-entries.ts'
import { hookedKey } from '../../../../src/app/keys/hooked-names.ts'
import { reservedKeys } from '../../../../src/app/keys/reserved-keys.ts'
import { derive } from '../../../../src/entry/derive.ts'
import { httpHandler } from '../../../../src/entry/http.ts'
import {
  authorityOf,
  createKey,
  issueTicket,
  startServer,
  text,
  type ServerOptions
} from '../../../../src/entry/server.ts'
import { serveTeams } from '../../../../src/entry/teams-server.ts'
import { collectionsOf, historyOf, ownId } from '../../../../src/entry/teams.ts'
import { startPeer, temporaryFolder } from '../../../setup/peers.ts'
import { RunningPeer, runProcess } from '../../../setup/processes/program-process.ts'
import { eventually, until } from '../../../setup/until.ts'
import { commands } from '../../cli/operator/book.ts'
import { smallRing } from '../server/app.ts'
import { boiler, model } from './firm.ts'

type Options = Partial<ServerOptions<void, typeof model>>
const cluster = 'firm'
const withModel = ['--model', join(import.meta.dirname, 'firm.ts')]

async function firm(options: Options = {}) {
  const data = join(await temporaryFolder(), 'data')
  const all = {
    cluster,
    data,
    model,
    startAnew: true,
    peer: smallRing,
    login: () => ({ user: 'ben' })
  }
  const reload = (changed: Options) => startServer({ ...all, ...changed })
  const mesh = await reload(options)
  onTestFinished(mesh.stop)
  await mesh.teams.found('ada', 'Plumbers', { id: 'firm' })
  await mesh.teams.add('firm', 'ben', 'technician')
  const { team, user } = collectionsOf(mesh.peer, model)
  return { mesh, data, reload, ...team('firm'), ...user('ben') }
}

test('an import, HTTP, a put and an undo each have their name, and the undo keeps the history', async () => {
  const { mesh, data, jobs } = await firm()
  const { run, ok, folder } = commands(await temporaryFolder(), ['--data', data])
  await writeFile(join(folder, 'rows.json'), JSON.stringify([{ id: '1', ...boiler }]))
  await ok('import', 'rows.json', '--list', jobs.list, ...withModel)
  await run(['backup', 'night.tar.gz'])
  const url = 'http://localhost/collections/jobs/entries/1?group=firm'
  const handle = httpHandler(mesh.peer, { model, login: request => mesh.login(request) })
  await handle(new Request(url, { method: 'PATCH', body: '{"status":"done"}' }))
  await run(['put', '["jobs:firm","1"]', '--value', '{"status":"lost"}', ...withModel])
  await ok('undo', 'night.tar.gz', '--team', 'firm', '--yes', ...withModel)
  await eventually(async () =>
    expect(await historyOf(jobs, '1').lines()).toMatchObject([
      { via: 'undo', after: { status: 'open' } },
      { via: 'command' },
      { via: 'http', user: 'ben' },
      { via: 'import' }
    ])
  )
})

test('an import and an undo ask before they run a hook, and --no-hooks keeps only the history', async () => {
  const calls: string[] = []
  const { mesh, data, jobs } = await firm({
    onChange: { jobs: ({ id, via }) => void calls.push(`${via} ${id}`) }
  })
  await until(async () => (await mesh.peer.get(hookedKey)).values.length > 0)
  const { run, ok, folder } = commands(await temporaryFolder(), ['--data', data])
  const importing = async (id: string): Promise<readonly string[]> => {
    await writeFile(join(folder, id), JSON.stringify([{ id, ...boiler }]))
    return ['import', id, '--list', jobs.list, ...withModel]
  }
  const asked = { code: 64, stderr: expect.stringContaining('hook will run for 1 entry of jobs') }
  expect(await run(await importing('old'))).toMatchObject(asked)
  expect(await jobs.keys()).toEqual([])
  await ok(...(await importing('old')), '--no-hooks')
  await ok('backup', 'night')
  await ok(...(await importing('new')), '--yes')
  const undo = ['undo', 'night', '--list', jobs.list]
  expect(await run(undo)).toMatchObject(asked)
  await ok(...undo, '--no-hooks', '--yes')

  // The calls for one entry come in order, so none can follow those for these writes.
  for (const id of ['old', 'new']) await jobs.put(id, { ...boiler, status: 'done' })
  await until(() => calls.includes('server old') && calls.includes('server new'))
  expect([...new Set(calls)].toSorted()).toEqual(['import new', 'server new', 'server old'])
  expect(await historyOf(jobs, 'old').lines()).toMatchObject([{ via: 'server' }, { via: 'import' }])
})

test('--yes runs a hook for no more than 100 entries, unless --hooks-max allows it', async () => {
  const called = new Set<string>()
  const { mesh, data, jobs } = await firm({ onChange: { jobs: ({ id }) => void called.add(id) } })
  await until(async () => (await mesh.peer.get(hookedKey)).values.length > 0)
  const { run, ok, folder } = commands(await temporaryFolder(), ['--data', data])
  await jobs.put('first', boiler)
  await ok('backup', 'night')
  const rows = Array.from({ length: 101 }, (_, id) => ({ id: `${id}`, ...boiler }))
  await writeFile(join(folder, 'rows'), JSON.stringify(rows))
  const importing = ['import', 'rows', '--list', jobs.list, '--yes', ...withModel]
  const refused = { code: 64, stderr: expect.stringMatching(/--no-hooks.*--hooks-max 101/s) }
  expect(await run(importing)).toMatchObject(refused)
  expect(await jobs.keys()).toEqual(['first'])
  await ok(...importing, '--hooks-max', '101')
  await until(() => called.size === 102)

  const undo = ['undo', 'night', '--list', jobs.list, '--yes']
  expect(await run(undo)).toMatchObject(refused)
  await ok(...undo, '--no-hooks')
  expect(await jobs.keys()).toEqual(['first'])
})

test('erasing a user takes the histories of his private and his own entries', async () => {
  const { mesh, jobs, drafts } = await firm()
  const own = ownId('ben')
  await Promise.all([jobs.put('1', boiler), jobs.put(own, boiler), drafts.put('1', 'Dear Ada')])
  const histories = [historyOf(jobs, '1'), historyOf(jobs, own), historyOf(drafts, '1')]
  const counts = () => Promise.all(histories.map(async each => (await each.lines()).length))
  await eventually(async () => expect(await counts()).toEqual([1, 1, 1]))
  expect(await mesh.users.erase('ben', { entries: true })).toMatchObject({
    privateEntries: 1,
    ownEntries: 1
  })
  await until(() => mesh.jobs.metrics()['jobs.waiting'] === 0)
  expect(await counts()).toEqual([1, 0, 0])
})

test('an erased user leaves the index of a list that is no longer derived', async () => {
  const rows = (value: string) => value.split(' ').map(user => ({ user, value }))
  const { mesh, prices, reload } = await firm({ derived: { myJobs: { from: 'prices', rows } } })
  await Promise.all([prices.put('1', 'ben'), prices.put('2', 'ada ben')])
  const index = indexEntriesOf(mesh.peer, 'myJobs')
  const users = async () => (await index.entries()).entries.map(({ value }) => value)
  await eventually(async () => expect(await users()).toEqual([['ben'], ['ada', 'ben']]))
  await reload({ derived: {} })
  await mesh.users.erase('ben')
  expect(await users()).toEqual([['ada']])
})

test('a reload replaces hooks and derived lists, and clears the list of a user without rows', async () => {
  const calls: string[] = []
  const version = (user: string): Options => ({
    onChange: { jobs: ({ id }) => calls.push(`${user} ${id}`) },
    derived: { myJobs: { from: 'jobs', rows: ({ status }) => [{ user, value: status }] } }
  })
  const { mesh, jobs, myJobs, reload } = await firm(version('ben'))
  await jobs.put('1', boiler)
  await until(async () => calls.length === 1 && (await myJobs.keys()).length === 1)
  await reload(version('ada'))
  await jobs.put('2', boiler)
  await until(async () => calls.length > 1 && (await myJobs.keys()).length === 0)
  expect(calls).toEqual(['ben 1', 'ada 2'])

  const lists = { from: jobs, into: mesh.peer.collection('copies', { of: text() }) }
  const old = derive(mesh.peer, { ...lists, rows: () => [{ value: 'old' }] })
  await derive(mesh.peer, { ...lists, rows: () => [{ value: 'new' }] }).settled()
  await expect(old.settled()).rejects.toMatchObject({ code: 'ERR_CLOSED' })
})

test('a server of dynamesh start notes the changes for an app server that stores nothing', async () => {
  const [folder, key] = [await temporaryFolder(), createKey()]
  const [data, ticket] = [join(folder, 'data'), join(folder, 'ticket')]
  const peerId = (await runProcess(['id', '--data', data])).text.trim()
  await writeFile(ticket, issueTicket(key, { cluster, peerId, role: 'operator' }))
  const access = ['--cluster', cluster, '--authority', authorityOf(key), '--ticket-file', ticket]
  const server = new RunningPeer(data, [...access, '--partitions', '64', ...withModel])
  onTestFinished(async () => void (await server.stop()))
  const { prices, jobs } = await firm({
    key,
    join: (await server.addresses()).slice(0, 1),
    peer: { ...smallRing, listen: ['/ip4/127.0.0.1/tcp/0'] },
    onChange: { prices: ({ collections, team }) => collections.team(team).jobs.put('1', boiler) }
  })
  await prices.put('valve', '3')
  await eventually(async () =>
    expect(await historyOf(jobs, '1').lines()).toMatchObject([{ via: 'hook', name: 'prices' }])
  )
})

test('a back end with handlers of its own keeps histories too', async () => {
  const peer = await startPeer()
  serveTeams(peer, model, { renew: async () => {} })
  const { drafts } = collectionsOf(peer, model).user('ada')
  await drafts.put('1', 'Dear Ben')
  await eventually(async () =>
    expect(await historyOf(drafts, '1').lines()).toMatchObject([
      { type: 'added', after: 'Dear Ben' }
    ])
  )
})

test("a script without the option onChange leaves the app's hooks on, also for its own writes", async () => {
  const told: unknown[] = []
  const onChange = { prices: ({ after }: { after: unknown }) => void told.push(after) }
  const { mesh, reload } = await firm({ onChange })
  await until(
    async () => (await mesh.peer.range(reservedKeys.hookedCollections)).entries.length > 0
  )
  await mesh.stop()
  const script = await reload({ onError() {} })
  await collectionsOf(script.peer, model).team('firm').prices.put('tap', '20')
  await script.stop()
  onTestFinished((await reload({ onChange })).stop)
  await until(() => told.length > 0)
  expect(told).toEqual(['20'])
})
