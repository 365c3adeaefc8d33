/** The same model serves HTTP, rendered rows, the commands, and a server of `dynamesh start`. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { httpHandler } from '../../../../src/entry/http.ts'
import { renderedEntries } from '../../../../src/entry/rendered.ts'
import { collectionsOf } from '../../../../src/entry/teams.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { startPeer, temporaryFolder } from '../../../setup/peers.ts'
import { commands } from '../../cli/operator/book.ts'
import { boiler, job, model } from './plumbers.ts'
import { realApp } from './real-app.ts'

async function firm() {
  const data = join(await temporaryFolder(), 'data')
  const { mesh } = await realApp({ data })
  const { jobs, routes } = collectionsOf(mesh.peer, model).team('firm')
  await jobs.put('1', boiler)
  await jobs.put('2', { ...boiler, technician: 'cleo' })
  return { mesh, data, jobs, routes, valueOf: async (id: string) => (await jobs.get(id)).value }
}

test('each limit holds over HTTP, for entries and for bytes', async () => {
  const { mesh, routes, valueOf } = await firm()
  const login = (request: Request) => mesh.login(request, undefined)
  let handle = httpHandler(mesh.peer, { model, login })
  async function ask(user: string, method: string, path: string, value?: unknown) {
    const body = typeof value === 'string' ? value : (JSON.stringify(value) ?? null)
    const headers = { 'dynamesh-user': user }
    const answer = await handle(new Request(`http://localhost/${path}`, { method, headers, body }))
    const { error } = (await answer.json()) as { error?: { message: string } }
    return error === undefined ? 'taken' : `${answer.status} ${error.message}`
  }
  const entry = (id: string, more = '') => `collections/jobs/entries/${id}?group=firm${more}`
  const [bytesOfOther] = (await mesh.peer.get(['jobs:firm', '2'])).texts
  const item = 'lists/jobs:firm/items/1'
  const route = 'collections/routes/entries/monday?group=firm'
  const stories = [
    ['ben', 'PATCH', entry('1'), { notes: 'tap' }, /^taken/],
    ['ben', 'PUT', entry('1'), { ...boiler, notes: 'pipe' }, /^taken/],
    ['ben', 'PATCH', entry('1'), { address: 'Oak 2' }, /^403 .*field address/],
    ['ben', 'PATCH', entry('2'), { notes: 'tap' }, /^403 This is not your job/],
    ['ben', 'PATCH', entry('1', '&expiresAt=4102444800000'), { notes: 'x' }, /^403 .*expire/],
    ['ben', 'PUT', entry('3'), boiler, /^403 .*not add/],
    ['ben', 'DELETE', entry('1'), undefined, /^403 .*not delete/],
    ['eva', 'DELETE', entry('1'), undefined, /^403 .*not delete/],
    ['ada', 'PATCH', entry('1'), { parts: { valve: -2 } }, /^403 .*not negative/],
    ['ada', 'PATCH', entry('1'), { notes: 'x'.repeat(4000) }, /^403 .*may have 4000/],
    ['ada', 'PUT', item, 'hello', /^403 .*not of the type/],
    ['ben', 'PUT', item, bytesOfOther, /^403 .*not change the field/],
    ['ben', 'DELETE', `${item}?force=true`, undefined, /^403 .*not delete/],
    ['ben', 'PUT', route, ['1'], /^403 .*not add/],
    ['ada', 'PUT', route, ['1'], /^taken/],
    ['ben', 'DELETE', route, undefined, /^403 .*not delete/]
  ] as const
  for (const [at, [user, method, path, value, wanted]] of stories.entries())
    expect(await ask(user, method, path, value), `${at}`).toMatch(wanted)
  expect([await valueOf('1'), await valueOf('3')]).toEqual([
    { ...boiler, notes: 'pipe' },
    undefined
  ])
  expect(await routes.keys()).toEqual(['monday'])

  handle = httpHandler(mesh.peer, { collections: { jobs: { of: job } }, login })
  expect(await ask('ben', 'PATCH', entry('1'), { address: 'Oak 2' })).toMatch(/^403/)
  handle = httpHandler(await startPeer(), { model, login })
  expect(await ask('ada', 'PUT', entry('1'), boiler)).toMatch(/^503 .*lacks the app's model/)
})

test('each limit holds for a PUT with a context, and for a resolution', async () => {
  const { mesh, jobs } = await firm()
  const handle = httpHandler(mesh.peer, { model, login: request => mesh.login(request, undefined) })
  const ask = (method: string, route: string, body?: object, context = '') =>
    handle(
      new Request(`http://localhost/collections/jobs/${route}/1?group=firm`, {
        method,
        headers: { 'dynamesh-user': 'ben', 'dynamesh-context': context },
        body: JSON.stringify(body) ?? null
      })
    )
  const context = (await ask('GET', 'entries')).headers.get('dynamesh-context') ?? ''
  await editApart(jobs, '1', { address: 'Oak 2', hours: 2 }, { address: 'Ash 3' })
  const { conflicts } = await jobs.get('1')
  const answers = [
    await ask('PUT', 'entries', { ...boiler, address: 'Fir 4' }, context),
    await ask('PUT', 'entries', { ...boiler, hours: 9 }, context),
    await ask('PATCH', 'conflicts', { conflicts: conflicts?.address }),
    await ask('PUT', 'entries', { ...boiler, notes: 'tap' }, context)
  ]
  expect(answers.map(({ status }) => status)).toEqual([403, 403, 403, 200])
  const current = (await ask('GET', 'entries')).headers.get('dynamesh-context') ?? ''
  expect((await ask('DELETE', 'entries', undefined, current)).status).toBe(403)
  expect(await jobs.get('1')).toMatchObject({
    value: { address: 'Ash 3', hours: 2, notes: 'tap' },
    conflicts
  })
})

test("a server renders a model's rows for a member, and for no stranger", async () => {
  const { mesh, jobs } = await firm()
  const loginOf = async (user: string) => ({ user, grants: await mesh.teams.grantsOf(user) })
  expect((await renderedEntries(jobs, await loginOf('ben'))).entries).toHaveLength(2)
  await expect(renderedEntries(jobs, await loginOf('eve'))).rejects.toMatchObject({
    code: 'ERR_FORBIDDEN'
  })
})

test('put, export, import and undo take the model, and write only what fits it', async () => {
  const { mesh, data, jobs, valueOf } = await firm()
  const { run, ok, folder } = commands(await temporaryFolder(), ['--data', data])
  const withModel = ['--model', join(import.meta.dirname, 'plumbers.ts')]
  const put = (value: object) =>
    run(['put', '["jobs:firm","1"]', '--value', JSON.stringify(value), ...withModel])
  expect((await run(['backup', 'night.tar.gz'])).code).toBe(0)
  await mesh.peer
    .collection('jobs', { of: job })
    .in('firm')
    .put('1', { ...boiler, status: 'lost' })
  expect(await put({ parts: { valve: -2 } })).toMatchObject({
    stderr: expect.stringContaining('not negative')
  })
  expect((await put({ status: 'done' })).code).toBe(0)
  expect(await valueOf('1')).toEqual({ ...boiler, status: 'done' })

  await ok('export', 'firm.jsonl', '--team', 'firm', ...withModel)
  await jobs.clear()
  await ok('import', 'firm.jsonl', ...withModel)
  expect(await valueOf('1')).toEqual({ ...boiler, status: 'done' })
  await writeFile(join(folder, 'rows.json'), JSON.stringify([{ id: '3', status: 'lost' }]))
  const refused = await run(['import', 'rows.json', '--list', 'jobs:firm', ...withModel])
  expect(refused.stderr).toContain('The field status')
  expect(await valueOf('3')).toBeUndefined()

  expect((await run(['undo', 'night.tar.gz', '--list', 'jobs'])).stderr).toContain(
    'lists like jobs:firm. For one team write --team ID --collection jobs'
  )
  await ok('undo', 'night.tar.gz', '--team', 'firm', '--yes', ...withModel)
  expect(await valueOf('1')).toEqual(boiler)
})
