/** Follows `docs/guides/logins.md`: its app runs with Better Auth, in Chromium, in two tabs. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium, type Browser, type Page } from 'playwright'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../../setup/folders.ts'
import { Shell, stepsOf } from '../../setup/followed-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { getAs } from '../../setup/app/page-requests.ts'
import { poll } from '../../setup/poll.ts'

const folder = newFolder('sessions')
const [site] = await freePorts('127.0.0.1', 1)
const appServer = /\/(api|mesh)\//
const url = `http://localhost:${site}`
let server: Shell | undefined
let browser: Browser
let first: Page
let second: Page

const sees = (page: Page, text: string) => page.getByText(text).waitFor()
const databases = () => first.evaluate(async () => (await indexedDB.databases()).length)

async function logIn(name: string): Promise<void> {
  await first.getByLabel('Email').fill(`${name}@example.com`)
  await first.getByLabel('Password').fill(`the password of ${name}`)
  await first.getByRole('button', { name: 'Log in or sign up' }).click()
  await sees(first, 'on the server')
}

async function note(page: Page, text: string): Promise<void> {
  await page.getByLabel('New note').fill(text)
  await page.getByLabel('New note').press('Enter')
}

beforeAll(async () => {
  linkPackages(folder)
  let commands = ''
  const steps = stepsOf('docs/guides/logins.md')
  for (const { file, text } of steps.filter(({ heading }) => heading.startsWith('A whole app'))) {
    const withPort = text.replaceAll('3000', String(site))
    if (file === '') commands = withPort
    else writeFileSync(join(folder, file), withPort)
  }
  const started = (server = new Shell(folder, commands))
  await poll('the app server', () => started.hasPrinted(`Open ${url}`), 300_000)
  // `page.route` needs the traffic that `startBrowser` ignores.
  browser = await chromium.launch(launchOptions())
  const context = await browser.newContext()
  context.setDefaultTimeout(90_000)
  ;[first, second] = [await context.newPage(), await context.newPage()]
  for (const page of [first, second]) await page.goto(url)
}, 400_000)

afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(server?.output)
})

afterAll(async () => {
  await Promise.all([browser?.close(), server?.stop('SIGKILL')])
  rmSync(folder, { recursive: true, force: true })
})

test('a login in one tab opens the app in both', async () => {
  await second.getByLabel('Email').waitFor()
  await logIn('ada')
  await note(second, 'See the doctor')
  await sees(first, 'See the doctor')
  await sees(second, 'on the server')
})

test('without the app server, the app opens as the last user', async () => {
  await first.route(appServer, route => route.fulfill({ body: '<h1>Hotel login</h1>' }))
  await first.reload()
  await sees(first, 'See the doctor')
  await first.unrouteAll()
})

test('a login that has ended shuts all tabs, also when the app server is away again', async () => {
  await first.context().clearCookies()
  await first.reload()
  for (const page of [first, second]) await page.getByLabel('Email').waitFor()
  await first.route(appServer, route => route.abort())
  await first.reload()
  await first.getByLabel('Email').waitFor()
  await first.unrouteAll()
  expect(await second.getByText('See the doctor').count()).toBe(0)
})

test('another user sees other notes, and a sign-out deletes only the data of that user', async () => {
  const ofAda = await databases()
  await logIn('ben')
  await note(first, 'Buy tea')
  await sees(second, 'Buy tea')
  expect(await first.getByText('See the doctor').count()).toBe(0)
  await second.getByRole('button', { name: 'Sign out' }).click()
  for (const page of [first, second]) await page.getByLabel('Email').waitFor()
  await expect.poll(async () => (await getAs(first, `${url}/mesh/session`)).status()).toBe(401)
  expect(await databases()).toBe(ofAda)
  await logIn('ada')
  await sees(second, 'See the doctor')
})

test('a sign-out whose logOut fails keeps the app shut, until it has succeeded', async () => {
  await first.context().route('**/api/auth/sign-out', route => route.fulfill({ status: 502 }))
  await first.getByRole('button', { name: 'Sign out' }).click()
  await sees(first, 'Signed out.')
  await first.reload()
  for (const page of [first, second]) await sees(page, 'Signed out.')
  await first.context().unrouteAll()
  for (const page of [first, second]) await page.getByLabel('Email').waitFor()
  expect((await getAs(first, `${url}/mesh/session`)).status()).toBe(401)
})
