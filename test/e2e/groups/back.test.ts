/** Chromium's cache for Back, which Playwright turns off in all other tests. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { stripTypeScriptTypes } from 'node:module'
import type { AddressInfo } from 'node:net'
import { chromium } from 'playwright'
import { expect, onTestFinished, test } from 'vitest'
import { launchOptions } from '../../setup/launch.ts'
import { readText } from '../../setup/project.ts'
import { until } from '../../setup/until.ts'

/** A file of the project as a browser can import it, without a bundler. */
const moduleAt = (url: string): string =>
  stripTypeScriptTypes(readText(url.slice(1))).replaceAll(" from '@", " from '/node_modules/@")

test('Back asks the server for a private file again once the user has a new ticket', async () => {
  let requests = 0
  const server = createServer(({ url = '' }, response) => {
    if (url === '/receipt') requests += 1
    const [type, body] = /^\/(src|node_modules)\//.test(url)
      ? ['text/javascript', moduleAt(url)]
      : url.startsWith('/api/')
        ? ['application/json', '{ "ticket": "with fewer grants" }']
        : ['text/plain', url]
    response
      .writeHead(200, { 'content-type': type, 'cache-control': 'private, no-store' })
      .end(body)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const site = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const ignoreDefaultArgs = ['--disable-back-forward-cache']
  const browser = await chromium.launch({ ...launchOptions(), ignoreDefaultArgs })
  onTestFinished(async () => {
    await browser.close()
    server.close().closeAllConnections()
  })
  const tab = await browser.newPage()
  await tab.goto(`${site}/receipt`)
  await tab.goto(`${site}/app`)
  await tab.evaluate(`import('/src/app/session/login.ts').then(({ Login }) =>
    new Login({ cluster: 'home', url: '/api/mesh' })
      .ticket({ user: 'ben', authority: 'key' }, 'phone', new AbortController().signal)
  )`)
  await tab.evaluate('void setTimeout(() => history.back())')
  await until(() => requests > 1)
  expect(requests).toBe(2)
})
