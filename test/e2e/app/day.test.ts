/** The day of `test/simulated/app/day` once in a real Chromium, with two tabs and a real server. */
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { cp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Page } from 'playwright'
import { expect, onTestFinished, test } from 'vitest'
import { Doc } from 'yjs'
import { z } from 'zod'
import { defineAction, serveActions } from '../../../src/entry/actions.ts'
import { filesHandler, folderStorage } from '../../../src/entry/files-server.ts'
import { nodejsListener } from '../../../src/entry/http.ts'
import { authorityOf, createKey, issueTicket, type Peer } from '../../../src/entry/nodejs.ts'
import { sessionHandler } from '../../../src/entry/session-server.ts'
import { syncDoc } from '../../../src/entry/yjs.ts'
import { DeviceLink } from '../../setup/links/device-link.ts'
import { startBrowser } from '../../setup/launch.ts'
import { startPeer, temporaryFolder } from '../../setup/peers.ts'
import { bundle } from '../../setup/tab-page.ts'
import { eventually } from '../../setup/until.ts'
import { cluster, jobsOf } from './day/model.ts'

const grants = ['jobs', 'minutes'].map(prefix => ({ prefix, read: true, write: true }))

const shows = (page: Page, label: string, value: string): Promise<void> =>
  eventually(async () =>
    expect(await page.getByLabel(label, { exact: true }).textContent()).toBe(value)
  )

async function press(page: Page, ...labels: readonly string[]): Promise<void> {
  for (const label of labels) {
    await page.getByLabel(label).click()
    await shows(page, 'Done', label)
  }
}

async function minutesAt(server: Peer): Promise<string> {
  const doc = new Doc()
  const synced = syncDoc(server, 'minutes', doc)
  await synced.caughtUp()
  await synced.stop()
  return doc.getText().toJSON()
}

/** A server, and an app server whose one login a test can end. */
async function startApp() {
  const key = createKey()
  const server = await startPeer({
    cluster,
    authority: authorityOf(key),
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }),
    storage: await temporaryFolder(),
    listen: ['/ip4/127.0.0.1/tcp/0/ws']
  })
  const uploads = await temporaryFolder()
  const login = { isValid: true }
  const session = sessionHandler({
    peer: server,
    key,
    path: '/api/mesh',
    login: async () => (login.isValid ? { user: 'ada', grants } : undefined)
  })
  const files = filesHandler({
    path: '/files',
    storage: folderStorage(uploads),
    login: session.login
  })
  const stored = async () => {
    const { value } = await jobsOf(server).get('boiler')
    const hasPhoto = existsSync(join(uploads, value?.photo?.path ?? 'none'))
    return { hours: value?.hours, minutes: await minutesAt(server), hasPhoto }
  }
  /** What the back end has found, for each action that it has carried out. */
  const bills = new Map<string, unknown>()
  const submit = defineAction({
    input: z.string(),
    decide: stored,
    apply: (found, { id }) => bills.set(id, found)
  })
  const backEnd = serveActions(server, { submit })
  onTestFinished(() => backEnd.stop())

  const script = await bundle(fileURLToPath(new URL('day/app.ts', import.meta.url)))
  // The browser's cache stands in for a service worker, so that the page loads offline.
  const cached = (type: string, body: string): Response =>
    new Response(body, { headers: { 'content-type': type, 'cache-control': 'max-age=3600' } })
  const route = async (request: Request): Promise<Response> => {
    const [, first] = new URL(request.url).pathname.split('/')
    if (first === 'api') return session(request)
    if (first === 'files') return files(request)
    if (first === 'app.js') return cached('text/javascript', script)
    if (first === 'logout') login.isValid = false
    return cached(
      'text/html',
      '<!doctype html><meta charset="utf-8"><body><script type="module" src="/app.js"></script>'
    )
  }
  const site = createServer(nodejsListener(route)).listen(0, '127.0.0.1')
  onTestFinished(() => void site.close())
  await once(site, 'listening')
  const query = new URLSearchParams({ join: server.status().addresses[0] ?? '' })
  const url = `http://127.0.0.1:${(site.address() as AddressInfo).port}/?${query.toString()}`
  return { url, server, session, login, uploads, stored, bills }
}

test('a day of offline work in two tabs outlasts a reload, an ended login, a restore and two sign-outs', async () => {
  const { url, server, session, login, uploads, stored, bills } = await startApp()
  await jobsOf(server).put('boiler', { title: 'Boiler', hours: 0, photo: null })
  const backup = await temporaryFolder()
  await cp(uploads, backup, { recursive: true })
  const [browser, link] = [await startBrowser(), new DeviceLink()]
  onTestFinished(() => browser.close())
  onTestFinished(() => link.close())
  const context = await browser.newContext({
    proxy: { server: await link.open(), bypass: '<-loopback>' }
  })
  const errors: unknown[] = []
  context.on('weberror', error => errors.push(error.error()))
  const [first, second] = [await context.newPage(), await context.newPage()]
  const bothShow = (label: string, value: string) =>
    Promise.all([shows(first, label, value), shows(second, label, value)])
  const load = async (page: Page): Promise<void> => {
    await page.goto('about:blank')
    await page.goto(url)
  }
  for (const page of [first, second]) await load(page)
  await bothShow('Job', 'Boiler, 0 hours')
  await bothShow('State', 'on the server')

  // In the cellar, Ada works in both tabs, and corrects the job after she has submitted it.
  link.cut(true)
  await press(first, 'Add an hour', 'Take a photo')
  await press(second, 'Type', 'Submit', 'Add an hour')
  await load(first)
  await bothShow('Job', 'Boiler, 2 hours')
  await bothShow('Minutes', 'Valve changed. ')
  await bothShow('State', 'waiting for the network')

  // She taps "Sign out", is warned of every kind of work, and cancels.
  const cancelled = first.waitForEvent('dialog')
  const signingOut = press(first, 'Sign out')
  const warning = await cancelled
  expect(JSON.parse(warning.message())).toMatchObject({
    actions: 1,
    files: 1,
    writes: expect.toSatisfy((count: number) => count >= 2) as unknown
  })
  await warning.dismiss()
  await signingOut
  await press(first, 'Add an hour')

  // When she is back, her login has ended. The work waits for her next login.
  login.isValid = false
  await session.renew('ada')
  link.cut(false)
  await bothShow('Login', 'ended')
  expect([bills.size, (await stored()).hasPhoto]).toEqual([0, false])
  login.isValid = true
  await load(first)
  await bothShow('Login', 'active')
  await bothShow('State', 'on the server')
  const everything = { hours: 3, minutes: 'Valve changed. ', hasPhoto: true }
  expect(await stored()).toEqual(everything)
  expect([...bills.values()]).toEqual([everything])

  // The files are put back to the morning's backup. Her sign-out sends the photo again first.
  await rm(uploads, { recursive: true })
  await cp(backup, uploads, { recursive: true })
  expect((await stored()).hasPhoto).toBe(false)
  await press(second, 'Sign out')
  expect(await stored()).toEqual(everything)
  await bothShow('Login', 'signed out')
  expect(login.isValid).toBe(false)
  expect(await first.evaluate(() => indexedDB.databases())).toEqual([])
  await load(first)
  await shows(first, 'Login', 'nobody')
  expect([bills.size, errors]).toEqual([1, []])
})
