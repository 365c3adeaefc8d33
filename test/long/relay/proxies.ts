/** Pages without WebRTC meet through nginx and Caddy, with TLS and the manual's configurations. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { chromium, type Page } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { newFolder } from '../../setup/folders.ts'
import { launchOptions } from '../../setup/launch.ts'
import { replaced, runCaddy, runNginx } from '../../setup/local-proxies.ts'
import { poll } from '../../setup/poll.ts'
import { readText } from '../../setup/project.ts'
import { deployFile } from '../../setup/scrape.ts'
import { serveTabPage } from '../../setup/tab-page.ts'

/** nginx closes a connection that has been idle for 60 seconds. */
const idleMs = 75_000

function printed(language: string, relay: string): string {
  const [, rest = ''] = readText('docs/operating/relay.md').split(`\`\`\`${language}\n`)
  return replaced(rest.slice(0, rest.indexOf('```')), [['127.0.0.1:4310', new URL(relay).host]])
}

export async function proxies(relay: string): Promise<void> {
  ensurePrograms({ nginx: 'nginx', caddy: 'caddy', openssl: 'openssl' })
  const folder = newFolder('relay')
  const [nginxPort = 0, caddyPort = 0] = await freePorts('127.0.0.1', 2)
  const locations = `${printed('nginx', relay)} location /plain/ { proxy_pass ${relay}; }`
  const nginxText = replaced(deployFile('nginx.conf'), [
    [/upstream dynamesh \{[^}]*\}/, ''],
    [/proxy_http_version[^]*/, `${locations} } }`]
  ])
  const nginx = await runNginx(nginxText, { folder, host: 'localhost', port: nginxPort })
  const caddy = await runCaddy(printed('caddyfile', relay), {
    folder,
    host: 'localhost',
    port: caddyPort
  })
  const site = await serveTabPage(new URL('../../setup/relay-page.ts', import.meta.url))
  const browser = await chromium.launch(launchOptions())
  const open = async (relays: string, secret: string, onSocket = (): void => {}): Promise<Page> => {
    const page = await browser.newPage({ ignoreHTTPSErrors: true })
    await page.on('websocket', onSocket).addInitScript('delete window.RTCPeerConnection')
    await page.goto(site.url)
    await page.evaluate(options => relayPage.start(options), { relays, secret })
    return page
  }
  const statusOf = (page: Page) => page.evaluate(() => relayPage.peer().status())

  const meetAt = async (url: string): Promise<void> => {
    const secret = createSecret()
    let sockets = 0
    const ada = await open(url, secret, () => void sockets++)
    await ada.evaluate(
      async () => void (await relayPage.peer().put('list', undefined, new Uint8Array(1e6)))
    )
    await poll(
      `${url} is connected`,
      async () => (await statusOf(ada)).relays?.[0]?.connected === true
    )
    const socketsBefore = sockets
    await sleep(idleMs)
    const ben = await open(url, secret)
    await poll('the newcomer has the list', async () => (await statusOf(ben)).keys === 1)
    assert.equal(sockets, socketsBefore)
    assert.equal((await ada.request.get(`${url}/health`)).status(), 200)
    assert.equal((await ada.request.get(`${url}/metrics`)).status(), 404)
    console.log(`${url}: one WebSocket has lasted ${idleMs / 1000} idle seconds, and carried 1 MB`)
  }
  try {
    await Promise.all(
      [`https://localhost:${nginxPort}/relay`, `https://localhost:${caddyPort}`].map(meetAt)
    )
    const page = await open(`https://localhost:${nginxPort}/plain`, createSecret())
    await poll(
      'the missing header is named',
      async () => (await statusOf(page)).relays?.[0]?.obstacle?.reason === 'no-upgrade'
    )
    console.log('a proxy that drops the Upgrade header is named as the obstacle')
  } finally {
    site.close()
    await Promise.all([browser.close(), nginx.stop(), caddy.stop()])
    rmSync(folder, { recursive: true })
  }
}
