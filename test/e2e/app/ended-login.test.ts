/** What Chromium lets a page see of guards, hotels and proxies, and what a session makes of it. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import { stripTypeScriptTypes } from 'node:module'
import type { AddressInfo } from 'node:net'
import { chromium, type Browser, type Page } from 'playwright'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launchOptions } from '../../setup/launch.ts'

const passwordForm = '<form><input name="secret" type="password"></form>'
const page =
  (status: number, text = '<h1>Sorry</h1>', headers = {}): RequestListener =>
  (_request, response) =>
    response.writeHead(status, { 'content-type': 'text/html', ...headers }).end(text)
const rewritten = (status: number, to: string, header = 'x-middleware-rewrite'): RequestListener =>
  page(status, undefined, { [header]: to })
const json =
  (status: number, fields: object | null): RequestListener =>
  (_request, response) =>
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(fields))
const redirect =
  (to: () => string): RequestListener =>
  (_request, response) =>
    response.writeHead(302, { location: to() }).end()
const ada = json(200, { user: 'ada', authority: 'key' })
const cut: RequestListener = (_request, response) => response.destroy()
const withSlash =
  (there: RequestListener): RequestListener =>
  (request, response) =>
    (request.url?.endsWith('/') === true ? there : redirect(() => '/api/mesh/'))(request, response)

const servers: Server[] = []
let [site, otherSite] = ['', '']
let browser: Browser
let tab: Page
let answer: RequestListener

const sourceOf = (path: string): string =>
  stripTypeScriptTypes(readFileSync(new URL(`../../..${path}`, import.meta.url), 'utf8'))

async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  servers.push(server)
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

beforeAll(async () => {
  otherSite = await listen(page(200, passwordForm))
  site = await listen((request, response) => {
    const { url = '' } = request
    if (url.startsWith('/src/'))
      response.writeHead(200, { 'content-type': 'text/javascript' }).end(sourceOf(url))
    else (url.startsWith('/api/') ? answer : page(url === '/down' ? 503 : 200))(request, response)
  })
  browser = await chromium.launch(launchOptions())
  tab = await browser.newPage()
  await tab.goto(site)
})

afterAll(async () => {
  await browser.close()
  for (const server of servers) server.close().closeAllConnections()
})

/** What the page makes of the answer to the question who is logged in. */
function verdictOf(tab: Page): Promise<unknown> {
  return tab.evaluate(`import('/src/app/session/app-server.ts').then(({ AppServer }) =>
    new AppServer({ cluster: 'shop', url: '/api/mesh' }, () => ({})).account(50_000).then(
      account => account?.user ?? 'ended',
      error => (error.code === 'ERR_NETWORK' ? 'offline' : error.message)
    )
  )`)
}

test.each<[string, string, RequestListener]>([
  ['a 401 with a page', 'ended', page(401)],
  ['a 403 with a page', 'ended', page(403)],
  ['a 419 with a page', 'ended', page(419)],
  ["a 403 with an app's own JSON", 'ended', json(403, { detail: 'Log in.' })],
  ['a redirect to the login', 'ended', redirect(() => '/login?next=/api/mesh')],
  ['a redirect to the home page', 'ended', redirect(() => '/')],
  ['a redirect to another origin', 'ended', redirect(() => otherSite)],
  ['a last slash, and then a redirect to the login', 'ended', withSlash(redirect(() => '/login'))],
  [
    'a guard that says 401 only to who asks for JSON',
    'ended',
    (request, response) =>
      page(request.headers.accept === 'application/json' ? 401 : 200)(request, response)
  ],
  ["Clerk's 404", 'ended', rewritten(404, 'protect-rewrite, no-session', 'x-clerk-auth-reason')],
  ['a rewrite to the login', 'ended', rewritten(200, '/welcome?next=/api/mesh')],
  ['a rewrite on Vercel', 'ended', rewritten(200, '/welcome', 'x-matched-path')],
  ['a 200 with a code of 401', 'ended', json(200, { code: 401, msg: '请登录' })],
  ['a 200 with null', 'ended', json(200, null)],
  ['a 200 without a user', 'ended', json(200, { user: null })],
  ['a 200 with a flag', 'ended', json(200, { isLoggedIn: false })],
  ['a 200 with an error', 'ended', json(200, { success: false, error: 'Unauthorized' })],
  ['a 400 with an error', 'ended', json(400, { message: 'Please sign in.' })],
  ["a deploy's 404", 'offline', page(404)],
  ["a deploy's 404 in JSON", 'offline', json(404, { statusCode: 404, error: 'Not Found' })],
  ["a deploy's 404 on Vercel", 'offline', rewritten(404, '/_not-found', 'x-matched-path')],
  ['a rewrite to a back end that is away', 'offline', rewritten(404, 'https://api.test/mesh')],
  ['a rewrite to a page about maintenance', 'offline', rewritten(200, '/maintenance')],
  ["a service worker's JSON", 'offline', json(200, { error: 'You are offline.' })],
  ['a 503 of the login itself', 'offline', json(503, { error: 'Login is unavailable.' })],
  ['a last slash, and then the handler', 'ada', withSlash(ada)],
  ['a last slash, and then a page about maintenance', 'offline', withSlash(page(200))],
  ["the handler's own 403", 'offline', json(403, { error: { code: 'ERR_FORBIDDEN' } })],
  ["a hotel's page that asks for a password", 'offline', page(200, passwordForm)],
  ["a hotel's 511", 'offline', page(511, passwordForm)],
  ["a proxy's 503", 'offline', page(503)],
  ['a redirect to a 503', 'offline', redirect(() => '/down')],
  ['a redirect to a page about maintenance', 'offline', redirect(() => '/maintenance.html')],
  ['a link that breaks', 'offline', cut]
])('%s counts as %s', async (_what, verdict, listener) => {
  answer = listener
  expect(await verdictOf(tab)).toBe(verdict)
})

test('a link that breaks once behind a harmless redirect ends no login', async () => {
  let redirects = 0
  answer = (request, response) => {
    if (request.url === '/api/mesh') redirects += 1
    withSlash(redirects > 1 ? ada : cut)(request, response)
  }
  expect(await verdictOf(tab)).toBe('ada')
})

test.each([
  ['that asks for a password', 'ended', passwordForm],
  ['that is titled as a login', 'ended', '<title>Sign in – Shop</title><a href="/sso">Go</a>'],
  ['about maintenance', 'offline', '<title>Shop</title><h1>Back soon</h1><a href="/">Log in</a>']
])('over HTTPS, a page %s counts as %s', async (_what, verdict, body) => {
  const secure = await browser.newPage()
  await secure.route('**', route => {
    const { pathname } = new URL(route.request().url())
    return pathname.startsWith('/src/')
      ? route.fulfill({ contentType: 'text/javascript', body: sourceOf(pathname) })
      : route.fulfill({ contentType: 'text/html', body })
  })
  await secure.goto(site.replace('http:', 'https:'))
  expect(await verdictOf(secure)).toBe(verdict)
})
