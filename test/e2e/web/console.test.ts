/** The console of `dynamesh browse` in Chromium, on an app in one process and on a ring. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Browser, Page } from 'playwright'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { actionsOf, defineAction } from '../../../src/entry/actions.ts'
import { createSecret, startServer } from '../../../src/entry/server.ts'
import { defineTeams } from '../../../src/entry/teams.ts'
import { expensesOf, paint } from '../../setup/app/console-model.ts'
import { editApart } from '../../setup/conflicts.ts'
import { startBrowser } from '../../setup/launch.ts'
import { patienceMs } from '../../setup/patience.ts'
import { addressOf, startCluster, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { long } from '../../setup/sample.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { until } from '../../setup/until.ts'
import { buildPage, openTab, type Tab } from './page-demo.ts'

const model = fileURLToPath(new URL('../../setup/app/console-model.ts', import.meta.url))
let browser: Browser

beforeAll(async () => {
  await buildPage()
  browser = await startBrowser()
})
afterAll(() => browser.close())

async function browse(...flags: readonly string[]): Promise<Tab & { readonly lines: string[] }> {
  const [ended, ready, lines] = [
    new AbortController(),
    Promise.withResolvers<string>(),
    [] as string[]
  ]
  const running = runCommand(['browse', '--json', ...flags], {
    interrupted: ended.signal,
    onPrint: line => (lines.push(line), ready.resolve(line))
  })
  onTestFinished(async () => void (ended.abort(), await running))
  void running.then(({ stderr }) => ready.resolve(stderr))
  const { url } = JSON.parse(await ready.promise) as { url: string }
  const context = await browser.newContext()
  onTestFinished(() => context.close())
  return { ...(await openTab(context, url, 'Collections')), lines }
}

const press = (page: Page, name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).last().click()
const fill = (page: Page, name: string, text: string): Promise<void> =>
  page.getByLabel(name, { exact: true }).fill(text)
const cell = (page: Page, name: string) => page.getByRole('cell', { name, exact: true })

test('an operator corrects, adds, finds and deletes entries, sees a team, and ends a stuck action', async () => {
  const data = join(await temporaryFolder(), 'data')
  const apply = () => Promise.reject(new Error('550 <b>no mailbox</b>'))
  const mesh = await startServer({
    cluster: 'shop',
    data,
    startAnew: true,
    login: () => undefined,
    actions: () => ({ invite: defineAction({ input: z.null(), decide: () => null, apply }) }),
    teams: defineTeams({ roles: { admin: { members: 'manage' }, guest: { expenses: 'read' } } }),
    onError() {},
    peer: { partitions: 64, timeoutMs: patienceMs }
  })
  onTestFinished(mesh.stop)
  const actions = actionsOf(mesh.peer, 'ada')
  const stuck = await actions.send('invite', null)
  const team = await mesh.teams.found('ada', '<b>Flat</b>')
  await mesh.teams.add(team, ['ben', 'cy'], 'guest')
  await mesh.teams.remove(team, 'cy')
  await mesh.teams.delete(await mesh.teams.found('ben', 'Gone'))
  const expenses = expensesOf(mesh.peer, team)
  const markup = '<img src=x onerror=alert(1)>'
  await expenses.put('paint', { ...paint, title: markup })
  await editApart(expenses, 'paint', { euros: 11 }, { euros: 12 })
  const { page, complaints, lines } = await browse('--data', data, '--model', model, '--edit')

  await cell(page, markup).click()
  const conflicts = await page.getByRole('region', { name: 'Conflicts' }).innerText()
  expect(conflicts).toMatch(new RegExp(`euros\\s+11\\s+Written .+ by ${mesh.peer.peerId}`))
  await fill(page, 'euros', '80.5')
  await fill(page, 'New element of tags', 'hall')
  await page.keyboard.press('Enter')
  await fill(page, 'New key of shares', 'ben')
  await page.keyboard.press('Enter')
  await fill(page, 'ben', '2')
  await press(page, 'Save')
  await cell(page, '80.5').waitFor()
  const edited = { title: markup, euros: 80.5, tags: ['diy', 'hall'], shares: { ben: 2 } }
  expect((await expenses.get('paint')).value).toEqual({ ...paint, ...edited })

  await press(page, 'New entry')
  await fill(page, 'id', 'brush')
  await page.getByLabel('paid').check()
  await press(page, 'Add')
  await cell(page, 'true').waitFor()
  expect((await expenses.get('brush')).value).toMatchObject({ paid: true, likes: 0 })

  await fill(page, 'Find a list, an id or a user', 'brush')
  await page.keyboard.press('Enter')
  await press(page, 'expenses:<b>Flat</b>')
  await press(page, 'Delete')
  await page.getByRole('dialog', { name: 'Delete this entry?' }).waitFor()
  await press(page, 'Delete')
  await page.getByText('No entry has this id.').waitFor()
  expect(await expenses.keys()).toEqual(['paint'])

  await press(page, 'Teams 1')
  await page.getByRole('main').getByRole('button', { name: '<b>Flat</b>' }).click()
  const members = page.getByRole('region', { name: 'Members' }).getByRole('button')
  await expect.poll(() => members.allTextContents()).toEqual(['adaadmin', 'benguest'])
  await members.last().click()
  await page.getByRole('region', { name: 'Teams of this user' }).getByText('guest').waitFor()

  await page.getByRole('button', { name: 'Stuck actions' }).click()
  await page.getByText('550 <b>no mailbox</b>').waitFor()
  expect(await page.getByRole('navigation').innerText()).not.toContain('@actions')
  await press(page, 'Abandon')
  await page.getByRole('dialog').getByRole('button', { name: 'Abandon' }).click()
  expect((await actions.answer(stuck)).refusal?.code).toBe('abandoned')
  await page.getByText('The action is abandoned').waitFor()
  const events = lines.map(line => (JSON.parse(line) as { event: string }).event)
  expect(events).toEqual(['ready', 'edit', 'add', 'delete', 'abandon'])
  expect(await page.locator('img, b').count()).toBe(0)
  expect(complaints).toEqual([])
})

test("on a ring, an edit merges with an offline user's, and only --edit writes", long, async () => {
  const [secret, file] = [createSecret(), join(await temporaryFolder(), 'secret')]
  await writeFile(file, secret, { mode: 0o600 })
  const options = { secret, timeoutMs: patienceMs }
  const [server = expect.unreachable()] = await startCluster(3, options)
  const device = await startPeer({
    ...options,
    durable: false,
    settleMs: Number.MAX_SAFE_INTEGER,
    join: [addressOf(server)]
  })
  await until(() => device.members().filter(({ durable }) => durable).length === 3)
  const ofUser = expensesOf(device, 'home')
  await ofUser.put('paint', paint)
  await ofUser.get('paint')
  device.cutNetwork(true)
  await ofUser.update('paint', () => ({ ...paint, title: 'White paint', likes: 4 }))
  const flags = ['--cluster', 'test', '--join', addressOf(server), '--secret-file', file]

  const reading = await browse(...flags, '--model', model)
  await cell(reading.page, 'Paint').click()
  await reading.page.getByText('"euros": 800').waitFor()
  expect(await reading.page.getByRole('button', { name: /Save|Delete|New entry/ }).count()).toBe(0)

  const { page, complaints } = await browse(...flags, '--model', model, '--edit')
  await cell(page, 'Paint').click()
  await fill(page, 'euros', '80')
  await fill(page, 'likes', '5')
  await press(page, 'Save')
  await cell(page, '80').waitFor()
  device.cutNetwork(false)
  await cell(page, 'White paint').waitFor()
  const merged = { ...paint, title: 'White paint', euros: 80, likes: 6 }
  await expect.poll(async () => (await ofUser.get('paint')).value).toEqual(merged)
  expect(complaints).toEqual([])
})
