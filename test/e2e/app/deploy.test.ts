/** A deploy takes the scripts of an open tab from its site. */
import { once } from 'node:events'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { basename, join } from 'node:path'
import { chromium } from 'playwright'
import { build } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { authorityOf, createKey, issueTicket } from '../../../src/entry/nodejs.ts'
import { launchOptions } from '../../setup/launch.ts'
import { patienceMs } from '../../setup/patience.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { projectFolder } from '../../setup/project.ts'

test('a tab that is a member by its ticket takes over when its scripts are gone', async () => {
  const [root, key] = [await temporaryFolder(), createKey()]
  writeFileSync(join(root, 'index.html'), '<script type="module" src="page.js"></script>')
  writeFileSync(
    join(root, 'page.js'),
    `import { createPeer } from ${JSON.stringify(join(projectFolder, 'dist/entry/browser-split.js'))}
    const ticket = async ({ peerId }) => (await fetch('/tickets/' + peerId)).text()
    window.starting = createPeer({ cluster: 'shop', storage: 'shop', authority: '${authorityOf(key)}', ticket })`
  )
  await build({ root, configFile: false, logLevel: 'silent', build: { minify: false } })
  const server = createServer(({ url = '' }, response) => {
    const file = join(root, 'dist', url === '/' ? 'index.html' : url)
    const type = url === '/' ? 'text/html' : 'text/javascript'
    if (url.startsWith('/tickets/'))
      response.end(issueTicket(key, { cluster: 'shop', peerId: basename(url), role: 'replica' }))
    else if (!existsSync(file)) response.writeHead(404).end()
    else
      response
        .writeHead(200, { 'content-type': type, 'cache-control': 'no-store' })
        .end(readFileSync(file))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const browser = await chromium.launch(launchOptions())
  onTestFinished(() => browser.close().then(() => server.close().closeAllConnections()))
  const site = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const context = await browser.newContext()
  const [leader, follower] = [await context.newPage(), await context.newPage()]
  await leader.goto(site)
  await leader.evaluate(`starting.then(peer => peer.put('note', null, 'milk'))`)

  const fetched = follower.waitForEvent('requestfinished', {
    predicate: request => request.url().includes('browser-member'),
    timeout: patienceMs
  })
  await follower.goto(site)
  await fetched
  await follower.waitForLoadState('networkidle')
  rmSync(join(root, 'dist'), { recursive: true })
  await leader.close()
  const reading = `starting.then(peer => peer.get('note')).then(({ texts }) => texts)`
  expect(await follower.evaluate(reading)).toEqual(['milk'])
})
