/**
 * The starter as `npm start` runs it, under the policy of the shipped Caddyfile. The tests share one
 * account, so each needs those before it.
 */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium, type Browser, type BrowserContextOptions } from 'playwright'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Tables } from '../../../src/integrations/better-auth/tables.ts'
import { accountsStore } from '../../../src/cli/access/accounts-store.ts'
import { controlClient } from '../../../src/cli/access/control/client.ts'
import { BuiltStarter } from '../../setup/app/built-starter.ts'
import { Shell } from '../../setup/followed-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { replaced } from '../../setup/links/local-proxies.ts'
import { getAs } from '../../setup/app/page-requests.ts'
import { poll } from '../../setup/poll.ts'
import { installed } from '../../setup/buckets/s3-server.ts'
import { long } from '../../setup/sample.ts'
import { deployFile } from '../../setup/scrape.ts'
import { behindProxy, expectCompressedScripts } from '../../setup/app/sent-scripts.ts'
import { TaskWindow } from '../../setup/app/task-window.ts'

const starter = await BuiltStarter.copy()
const { folder: app, url } = starter
const account = { email: 'ada@tasks.example', password: 'green tea' }
const dayMs = 86_400_000
let server: Shell
let browser: Browser
let ada: TaskWindow
let ben: TaskWindow
let link: string

function edit(file: string, from: string, to: string): void {
  writeFileSync(join(app, file), replaced(readFileSync(join(app, file), 'utf8'), [[from, to]]))
}

async function start(): Promise<void> {
  server = await starter.start('volume')
}

async function visit(path: string, options: BrowserContextOptions = {}): Promise<TaskWindow> {
  const window = new TaskWindow(await starter.newDevice(browser, options))
  await window.page.goto(url + path)
  return window
}

const teamsIn = ({ page }: TaskWindow): Promise<string[]> =>
  page.getByLabel('Team').locator('option').allTextContents()

async function post(path: string, headers: Record<string, string>, body: string): Promise<number> {
  const type = path.startsWith('/api/') ? 'json' : 'x-www-form-urlencoded'
  const response = await fetch(url + path, {
    method: 'POST',
    redirect: 'manual',
    headers: { origin: url, 'content-type': `application/${type}`, ...headers },
    body
  })
  await response.arrayBuffer()
  return response.status
}

beforeAll(async () => {
  const policy = /Content-Security-Policy (".*")/.exec(deployFile('Caddyfile'))?.[1] ?? ''
  const setPolicy = `response.set('content-security-policy', ${policy}) && next()`
  edit('server/main.ts', 'express()', `express().use((_, response, next) => ${setPolicy})`)
  // An action runs until the process is told to stop, and then has a write left.
  const stopping = "await new Promise(resolve => process.once('SIGTERM', resolve))"
  const write = 'await update(collections.team(team).takers, id, () => user)'
  edit(
    'server/rules.ts',
    write,
    `console.log('begun'); ${stopping}; ${write}; console.log('ended')`
  )
  await starter.build()
  await start()
  // The pages of `startBrowser` report no requests, and cannot go offline.
  browser = await chromium.launch(launchOptions())
}, 600_000)

afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(server.output)
})

afterAll(async () => {
  await Promise.all([browser?.close(), server?.stop('SIGKILL')])
  rmSync(app, { recursive: true, force: true })
})

test('a stranger signs up by keyboard, and is shown by name', async () => {
  ada = await visit('/signup')
  await ada.enter(account.email, account.password, 'Ada <L>')
  await ada.add('Buy tea')
  await ada.attachPhoto('Buy tea')
  await ada.seesPhoto()
  await ada.sees('on the server')
  await ada.page.getByRole('link', { name: 'Ada <L>' }).waitFor()
  await ada.task('Buy tea').getByText('History').click()
  await ada.task('Buy tea').getByText('Ada <L> added it').waitFor()
  await ada.task('Buy tea').getByText('History').click()
  await ada.isInstalled()
  expect(ada.complaints).toEqual([])
  expect(globSync('volume/*accounts*', { cwd: app })).toEqual([])
})

test('scripts are sent as the build has compressed them, and the service worker keeps each once', async () => {
  await expectCompressedScripts(app, { url })
  const kept = await ada.page.evaluate(async () => {
    const cache = await caches.open(String(await caches.keys()))
    return (await cache.keys()).map(request => new URL(request.url).pathname.slice(1))
  })
  const built = globSync('**/*.*', { cwd: join(app, 'dist'), exclude: ['service-worker.js'] })
  expect(kept.toSorted()).toEqual(built.toSorted())
})

test.for([
  ['app/nginx.conf', 'nginx'],
  ['app/Caddyfile', 'caddy'],
  ['nginx.conf', 'nginx'],
  ['Caddyfile', 'caddy']
] as const)('%s passes the compressed scripts on', long, async ([file, program], { skip }) => {
  skip(installed(program) === undefined, `${program} is not on the PATH`)
  await expectCompressedScripts(app, await behindProxy(file, url))
})

test('requests for the server go past the service worker, so they hold up no new version', async () => {
  const page = await ada.page.context().newPage()
  onTestFinished(() => page.close())
  await page.goto(url)
  const sourceOf = (path: string): Promise<unknown> =>
    page.evaluate(name => {
      const [entry] = performance.getEntriesByName(location.origin + name)
      return entry && String(Reflect.get(entry, 'workerMatchedSourceType'))
    }, path)
  for (const path of ['/mesh/health', '/api/auth/ok']) {
    await page.evaluate(name => fetch(name).then(response => response.text()), path)
    await poll(path, async () => (await sourceOf(path)) !== undefined)
    expect(await sourceOf(path)).toBe('network')
  }
})

test('the forms say what is wrong, and lead to the rows without scripts', async () => {
  const visitor = await visit('/signup', { javaScriptEnabled: false })
  const { page } = visitor
  await visitor.enter(account.email, 'black tea', '"><b>Eve')
  await visitor.sees('already exists')
  expect(await page.getByLabel('Name').inputValue()).toBe('"><b>Eve')
  await page.goto(url)
  await page.locator('noscript a').click()
  await visitor.enter(account.email, 'black tea')
  await visitor.sees('Invalid email or password')
  expect((await getAs(page, `${url}/mesh/session`)).status()).toBe(401)
  await visitor.enter(account.email, account.password)
  await visitor.task('Buy tea').waitFor()
  expect(await teamsIn(visitor)).toEqual(["Ada <L>'s team"])
  expect(visitor.complaints).toEqual([])
})

test("another site's form logs nobody in, and a large body is refused", async () => {
  const form = String(new URLSearchParams(account))
  const from = { 'x-forwarded-for': '192.0.2.1' }
  expect(await post('/login', { ...from, origin: 'https://other.example' }, form)).toBe(403)
  expect(await post('/login', from, form)).toBe(303)
  expect(await post('/api/auth/sign-in/email', from, `"${'x'.repeat(200_000)}"`)).toBe(413)
})

test('guesses are limited for each address, whatever address a visitor claims', async () => {
  const wrong = { ...account, password: 'black tea' }
  const guess = (number: number, address: string): Promise<number> => {
    const from = { 'x-forwarded-for': `203.0.113.${number}, ${address}` }
    return number % 2 === 0
      ? post('/login', from, String(new URLSearchParams(wrong)))
      : post('/api/auth/sign-in/email', from, JSON.stringify(wrong))
  }
  const statuses = await Promise.all([1, 2, 3, 4, 5].map(number => guess(number, '192.0.2.2')))
  expect(statuses.toSorted((a, b) => a - b)).toEqual([401, 401, 401, 429, 429])
  expect(await guess(1, '192.0.2.3')).toBe(401)
})

test('an invitation outlasts the sign-up, waits for a yes, and is in no request', async () => {
  link = await ada.invite()
  ben = await visit('/login')
  const { page } = ben
  const sent: string[] = []
  page.context().on('request', request => {
    sent.push(JSON.stringify([request.url(), request.headers(), request.postData()]))
  })
  await page.goto(link, { waitUntil: 'commit' })
  await page.getByRole('link', { name: 'Sign up' }).click()
  await page.waitForURL('**/signup')
  await ben.enter('ben@tasks.example', 'black tea', 'Ben')
  await ben.button('Join').waitFor()
  expect(await teamsIn(ben)).toEqual(["Ben's team"])
  // The id of a team is no secret.
  const adasTeam = await ada.page.getByLabel('Team').inputValue()
  expect(await (await getAs(page, `${url}/?team=${adasTeam}`)).text()).not.toMatch(/Ada|Buy tea/)

  await ben.join()
  await ben.seesPhoto()
  expect(await page.evaluate(() => localStorage.getItem('invitation'))).toBeNull()
  expect(sent.join()).toContain('/signup')
  expect(sent.join() + server.output).not.toContain(link.slice(-32))
})

test('a comment has the name of its author, who alone can edit it', async () => {
  await ben.comment('Buy tea', 'Green')
  await ben.answer(ben.button('Edit'), 'Black')
  await ada.unfold('Comments', 'Buy tea')
  await ada.sees('Ben Black')
  expect(await ada.button('Edit').count()).toBe(0)
  await ben.unfold('Members')
  await ben.sees(/^0\.[1-9] of 200\.0 MB are used/)
  expect(await ben.page.locator('.members').getByRole('button').allInnerTexts()).toEqual(['Leave'])
})

test('two concurrent renames are both on both screens, until one person chooses', async () => {
  await ben.goOffline()
  await ben.task('Buy tea').getByLabel('Title').fill('Buy chai')
  await ben.sees('waiting for the network')
  await ada.task('Buy tea').getByLabel('Title').fill('Buy mate')
  await ben.page.context().setOffline(false)
  for (const user of [ada, ben]) {
    await user.sees('on the server · edits to review')
    await user.button('Keep Buy mate').waitFor()
    await user.button('Use instead Buy chai').waitFor()
  }
  await ben.button('Use instead Buy chai').click()
  for (const user of [ada, ben]) {
    await user.task('Buy chai').waitFor()
    await user.page.getByText('to review').first().waitFor({ state: 'detached' })
  }
  await ada.task('Buy chai').getByLabel('Title').fill('Buy tea')
  await ben.task('Buy tea').waitFor()
})

test('offline, a user founds and fills a team, and learns later that he has lost another', async () => {
  const { page } = ben
  await ben.goOffline()
  await ben.add('Buy coffee')
  await ada.answer(ada.page.locator('.members').getByRole('button', { name: 'Remove' }))
  await ada.sees('Members (1)')
  await ben.answer(ben.button('New team'), 'Trip')
  await ben.task('Buy tea').waitFor({ state: 'detached' })
  await ben.add('Pack')
  await ben.attachPhoto('Pack')
  await ben.seesPhoto()
  await ben.sees('waiting for the network')
  await page.reload()
  await ben.task('Pack').waitFor()
  expect(await page.locator('p', { hasText: 'Loading' }).count()).toBe(0)

  await page.context().setOffline(false)
  await page.getByRole('alert').getByText('Buy coffee').waitFor()
  await ben.button('Dismiss').click()
  await ben.sees('on the server')
  expect(await teamsIn(ben)).toEqual(["Ben's team", 'Trip'])
  expect(await (await getAs(page, page.url())).text()).toContain('>Pack</textarea>')
  expect(await ada.task('Buy coffee').count()).toBe(0)
})

test('a link that is pasted into an open tab leaves the address bar, and lets no removed member in', async () => {
  const { page } = ben
  onTestFinished(() => page.context().close())
  await page.goto(url)
  await page.goto(link)
  await ben.button('Join').click()
  expect(page.url()).toBe(`${url}/`)
  await ben.sees('An admin has removed you from this team')
  await ben.button('Decline').click()
  await ben.button('Join').waitFor({ state: 'detached' })
})

test('by keyboard alone, the focus is visible, and stays near what was added, deleted or asked', async () => {
  const { page } = ada
  const { keyboard } = page
  await page.setViewportSize({ width: 320, height: 640 })
  const title = `Call ${'a'.repeat(80)}`
  const field = page.getByLabel('New task')
  await ada.tabTo(field)
  for (const each of ['Sweep', title]) {
    await keyboard.type(`${each}\n`)
    await ada.task(each).waitFor()
  }
  await ada.hasFocusOn(field)

  await ada.tabTo(ada.task('Sweep').getByLabel('Done'))
  await keyboard.press('Space')
  await ada.seesDone('Sweep')
  await ada.tabTo(ada.task('Sweep').getByRole('button', { name: 'Delete' }))
  await keyboard.press('Enter')
  await ada.hasFocusOn(ada.task(title))

  const comments = ada.task(title).locator('summary', { hasText: 'Comments' })
  await ada.tabTo(comments)
  await keyboard.press('Enter')
  await ada.tabTo(ada.task(title).getByLabel('New comment'))
  await keyboard.type('Today\n')
  await ada.tabTo(ada.button('Edit'), 'Shift+Tab')
  for (const [key, text] of [
    ['Escape', 'Never'],
    ['Enter', 'Soon']
  ] as const) {
    await keyboard.press('Enter')
    await ada.hasFocusOn(page.getByRole('dialog').getByLabel('Your comment'))
    await keyboard.press('ControlOrMeta+a')
    await keyboard.type(text)
    await keyboard.press(key)
    await page.locator('dialog').waitFor({ state: 'detached' })
    await ada.hasFocusOn(ada.button('Edit'))
    await ada.sees(`Ada <L> ${key === 'Enter' ? text : 'Today'}`)
  }
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(320)
  await ada.tabTo(ada.task(title).getByRole('button', { name: 'Remove' }))
  await keyboard.press('Enter')
  await ada.hasFocusOn(comments)
  await ada.sees('on the server')
  expect(ada.complaints).toEqual([])
})

test('a visit extends the login in the browser too', async () => {
  const context = ada.page.context()
  await ada.page.goto('about:blank')
  const endMs = Date.now() + 2 * dayMs
  const access = await controlClient(join(app, 'volume'), { signal: new AbortController().signal })
  const tables = new Tables(await accountsStore(access, 'main'), new Map())
  const expiresAt = new Date(endMs).toISOString()
  for await (const { id } of tables.find('session', []))
    await tables.update('session', id, [], row => ({ ...row, expiresAt }))
  await access.close()
  const cookies = await context.cookies()
  await context.addCookies(cookies.map(cookie => ({ ...cookie, expires: endMs / 1000 })))

  // This request must not use the extension up, because its answer has no cookie.
  expect((await getAs(ada.page, `${url}/mesh/session`)).status()).toBe(200)
  await ada.page.goto(url)
  await poll('a later end', async () =>
    (await context.cookies()).some(
      ({ name, expires }) => name.endsWith('session_token') && expires * 1000 > endMs + dayMs
    )
  )
})

test('a login that is ended on another device ends in its open page', async () => {
  const laptop = await visit('/login')
  onTestFinished(() => laptop.page.context().close())
  await laptop.enter(account.email, account.password)
  await laptop.sees('on the server')
  const refused = laptop.page.waitForResponse(
    response => response.url().includes('/tickets/') && response.status() === 401
  )
  const cookie = (await ada.page.context().cookies()).map(each => `${each.name}=${each.value}`)
  expect(await post('/api/auth/revoke-other-sessions', { cookie: cookie.join('; ') }, '{}')).toBe(
    200
  )
  await refused
})

test('SIGTERM lets an action end, and the login outlasts the process', async () => {
  await ada.press('Buy tea', 'Take')
  await poll('the action', () => server.hasPrinted('begun'))
  await server.stop('SIGTERM')
  expect(await server.succeeds()).toContain('ended')
  await start()
  expect(await (await getAs(ada.page, url)).text()).toMatch(/taken by.{0,10}Ada &lt;L&gt;/)
  await ada.page.close()
})

test('an address that is no origin ends the start, with what to do', long, async () => {
  const started = new Shell(app, 'node server/main.ts', { APP_URL: 'tasks.example' })
  expect(await started.ended).toBe(1)
  expect(started.output).toContain('Error: Set APP_URL')
})
