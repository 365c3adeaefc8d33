/** What the console of `dynamesh browse` reads and writes, through its port and a control socket. */
import { request } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { controlClient } from '../../../src/cli/access/control/client.ts'
import type { Questions } from '../../../src/cli/console/questions.ts'
import { consoleAnswer, type Change } from '../../../src/cli/console/routes.ts'
import { pageServer } from '../../../src/cli/dev/demo/page-server.ts'
import { requireToken } from '../../../src/cli/console/bearer-token.ts'
import { listedIn } from '../../../src/cli/data/model/declarations.ts'
import { Model } from '../../../src/cli/data/model/model.ts'
import { moveEntry, number, record } from '../../../src/entry/public.ts'
import { serveTeams } from '../../../src/entry/teams-server.ts'
import { defineModel, historyOf } from '../../../src/entry/teams.ts'
import { ringTools } from '../../../src/platforms/nodejs/control/ring-tools.ts'
import { controlServer } from '../../../src/platforms/nodejs/control/server.ts'
import * as exports from '../../setup/app/console-model.ts'
import { editApart } from '../../setup/conflicts.ts'
import { startPeer, temporaryFolder } from '../../setup/peers.ts'
import { until } from '../../setup/until.ts'

const { expensesOf, settingsOf, paint } = exports
const list = 'expenses:home'

async function openConsole(mayEdit = true) {
  const [folder, peer] = [await temporaryFolder(), await startPeer({ listen: [], partitions: 64 })]
  const control = await controlServer(Object.assign(peer, ringTools(peer)), folder)
  onTestFinished(() => control.close(async () => {}))
  const changes: Change[] = []
  const answer = consoleAnswer({
    access: await controlClient(folder),
    cluster: peer.cluster,
    model: new Model('model.ts', listedIn(exports)),
    mayEdit,
    onChange: change => changes.push(change)
  })
  const server = await pageServer(folder, 0, { routes: requireToken('pass', answer) })
  onTestFinished(() => server.close())
  const post = (name: string, body: string, more = {}) =>
    new Promise<{ status: number; text: string }>((resolve, reject) => {
      const headers = { authorization: 'Bearer pass', ...more }
      request(`http://127.0.0.1:${server.port}/browse/${name}`, { method: 'POST', headers })
        .on('response', response => {
          const status = response.statusCode ?? 0
          response
            .toArray()
            .then(all => resolve({ status, text: Buffer.concat(all).toString() }), reject)
        })
        .on('error', reject)
        .end(body)
    })
  async function ask<Name extends keyof Questions>(name: Name, question: Questions[Name][0]) {
    const { status, text } = await post(name, JSON.stringify(question))
    if (status !== 200) throw Object.assign(new Error(), JSON.parse(text))
    return JSON.parse(text) as Questions[Name][1]
  }
  const open = async (id: string) => {
    const [found] = (await ask('find', { id, showsInternal: true })).rows
    return ask('entry', { key: found?.key ?? '' })
  }
  const expenses = expensesOf(peer, 'home')
  await expenses.put('paint', paint)
  const stored = async (): Promise<unknown> => (await expenses.get('paint')).value
  return { peer, expenses, changes, post, ask, open, stored }
}

test('an edit keeps what a user has changed since the form was opened', async () => {
  const { expenses, ask, open, stored, changes } = await openConsole()
  const { key } = await open('paint')
  const ofUser = { paid: true, likes: 4, tags: ['diy', 'urgent'], shares: { ada: 1 } }
  await expenses.update('paint', () => ({ ...paint, ...ofUser }))
  const after = { ...paint, euros: 80, likes: 5, tags: ['hall'], shares: { ben: 2 } }
  await ask('edit', { key, before: paint, after })
  const merged = { paid: true, likes: 6, tags: ['hall', 'urgent'], shares: { ada: 1, ben: 2 } }
  expect(await stored()).toEqual({ title: 'Paint', euros: 80, ...merged })
  await expect(ask('edit', { key, before: paint, after: { euros: 8 } })).rejects.toThrow(
    'changed the field euros'
  )
  expect(changes).toEqual([{ event: 'edit', list, id: 'paint' }])
})

test('a value that does not fit, a taken id and a list without a type write nothing', async () => {
  const { peer, ask, open, post, stored, changes } = await openConsole()
  const { key } = await open('paint')
  for (const after of [{ likes: 1.5 }, { euros: '80' }, { cost: 1 }, { tags: 'diy' }, 7])
    await expect(ask('edit', { key, before: paint, after })).rejects.toThrow('does not fit')
  await expect(ask('add', { list, id: 'paint', value: {} })).rejects.toThrow('another id')
  await peer.put(['carts', 'ada'], null, 'eggs')
  await expect(ask('delete', await open('ada'))).rejects.toThrow('collections of the model')
  await expect(ask('add', { list: '@actions:stuck', id: 'a', value: 1 })).rejects.toThrow('model')
  for (const body of ['{', 'null', '{"key":"!"}'])
    expect((await post('edit', body)).status).toBe(400)
  expect((await post('constructor', '{}')).status).toBe(404)
  expect([await stored(), changes]).toEqual([paint, []])
})

test('a delete takes only what the operator has seen, and an edit brings nothing back', async () => {
  const { expenses, ask, open, stored } = await openConsole()
  const seen = await open('paint')
  await expenses.update('paint', () => ({ ...paint, paid: true }))
  expect((await ask('delete', seen)).remark).toContain('so it stays')
  expect((await ask('delete', await open('paint'))).remark).toBeUndefined()
  const edit = ask('edit', { key: seen.key, before: paint, after: { euros: 1 } })
  await expect(edit).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
  expect(await stored()).toBeUndefined()
})

test('an edit keeps an expiry, and what it could spoil is only shown', async () => {
  const { peer, expenses, ask, open } = await openConsole()
  const expiresAt = Date.now() + 86_400_000
  await expenses.put('paint', paint, { expiresAt })
  await ask('edit', { key: (await open('paint')).key, before: paint, after: { paid: true } })
  expect((await open('paint')).writes[0]?.expiresAtMs).toBeGreaterThanOrEqual(expiresAt)
  await settingsOf(peer).put('theme', null, { dark: true })
  await ask('edit', { key: (await open('theme')).key, before: { dark: true }, after: { dark: 0 } })
  expect((await settingsOf(peer).get('theme')).value).toEqual({ dark: 0 })
  await peer.put(['settings', 'long'], null, '{"id":1234567890123456789}')
  await peer.put([list, 'wrecked'], null, '{"euros":80}')
  for (const id of ['long', 'wrecked']) {
    const { key, typed, remark } = await open(id)
    expect([typed, remark]).toEqual([undefined, expect.any(String)])
    await expect(ask('edit', { key, before: {}, after: { a: 1 } })).rejects.toThrow('Nothing was')
  }
})

test('pages have each row once in both orders, and internal keys come only when asked for', async () => {
  const { peer, expenses, ask } = await openConsole()
  const ids = Array.from({ length: 101 }, (_, at) => `é${100 + at}`)
  await Promise.all(ids.map(id => expenses.put(id, paint)))
  const paged = async (isReversed: boolean, cursor?: string): Promise<string[]> => {
    const { rows, next } = await ask('table', { list, prefix: 'é', isReversed, cursor })
    return [...rows.map(({ id }) => id), ...(next ? await paged(isReversed, next) : [])]
  }
  expect([await paged(false), await paged(true)]).toEqual([ids, ids.toReversed()])
  for (const key of ['@own', 'greeting', ['@actions:begun', 'a']] as const)
    await peer.put(key, null, 'x')
  expect(await ask('overview', {})).toMatchObject({
    lists: [list, 'settings'],
    internalLists: ['@actions:begun']
  })
  const keys = async (showsInternal: boolean) => (await ask('table', { showsInternal })).rows
  expect(await keys(false)).toMatchObject([{ id: 'greeting' }])
  expect(await keys(true)).toMatchObject([{ id: '@own' }, { id: 'greeting' }])
  expect((await ask('find', { id: 'a', showsInternal: false })).rows).toEqual([])
})

test('nothing is written without --edit', async () => {
  const { ask, open, stored } = await openConsole(false)
  const seen = await open('paint')
  const question = { ...seen, before: paint, after: { euros: 1 }, list, value: {}, user: 'ada' }
  for (const name of ['add', 'edit', 'delete', 'retry', 'abandon'] as const)
    await expect(ask(name, question)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  expect(await stored()).toEqual(paint)
})

test('nothing is written without the pass, or for another site or host name', async () => {
  const { post, open, stored } = await openConsole()
  const body = JSON.stringify(await open('paint'))
  const strangers = [
    { authorization: '' },
    { authorization: 'Bearer other' },
    { origin: 'https://other.example' },
    { origin: 'null' },
    { origin: 'http://localhost:1' },
    { host: 'rebound.example' },
    { 'sec-fetch-site': 'cross-site' },
    { 'x-forwarded-for': '192.0.2.1' }
  ]
  const answers = await Promise.all(strangers.map(headers => post('delete', body, headers)))
  expect(answers.map(({ status }) => status)).toEqual([401, 401, 403, 403, 403, 403, 403, 403])
  expect(await stored()).toEqual(paint)
})

test('a history says that the console has made a change', async () => {
  const { peer, expenses, ask, open } = await openConsole()
  const collections = { expenses: { of: record({ euros: number() }), history: true } }
  serveTeams(peer, defineModel({ collections, public: { expenses: 'read' } }), {
    renew: async () => {}
  })
  await ask('edit', {
    key: (await open('paint')).key,
    before: paint,
    after: { ...paint, euros: 80 }
  })
  const line = await until(async () => (await historyOf(expenses, 'paint').lines())[0])
  expect(line).toMatchObject({ via: 'console', before: { euros: 800 }, after: { euros: 80 } })
})

test('a row marks an entry with a conflict, and its sheet has the value, the writer and the time', async () => {
  const { peer, expenses, ask, open } = await openConsole()
  await editApart(expenses, 'paint', { euros: 8 }, { euros: 88 })
  const atMs = (await expenses.get('paint')).conflicts?.euros?.[0]?.wallTimeMs
  const { rows } = await ask('table', { list, isReversed: false, showsInternal: false })
  expect(rows).toMatchObject([{ id: 'paint', remark: '1 conflict' }])
  const { key, conflicts, typed } = await open('paint')
  expect(conflicts).toEqual([{ field: 'euros', text: '8', writer: peer.peerId, atMs }])
  await ask('edit', { key, before: typed?.value, after: { ...paint, euros: 8 } })
  expect((await open('paint')).conflicts).toEqual([])
})

test("a move's forwarding address is neither a list of the app nor a search result", async () => {
  const { expenses, ask } = await openConsole()
  await moveEntry(expenses, 'paint', { to: expenses.in('paid') })
  const { lists } = await ask('overview', {})
  expect(lists.filter(name => name.startsWith('expenses'))).toEqual([`${list}:paid`])
  const { rows } = await ask('find', { id: 'paint', showsInternal: false })
  expect(rows.map(row => row.list)).toEqual([`${list}:paid`])
})
