/** Pages without WebRTC meet through nginx and Caddy, with TLS and the manual's configurations. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { chromium, type Page } from 'playwright'
import { createSecret } from '../../../src/platforms/secret.ts'
import { newFolder } from '../../setup/folders.ts'
import { launchOptions } from '../../setup/launch.ts'
import { poll } from '../../setup/poll.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { manualProxies } from './manual-proxies.ts'

/** nginx closes a connection that has been idle for 60 seconds. */
const idleMs = 75_000

export async function proxies(relay: string): Promise<void> {
  const folder = newFolder('relay')
  const front = await manualProxies(relay, folder)
  const site = await serveTabPage(new URL('../../setup/relay/relay-page.ts', import.meta.url))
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
    await Promise.all(Object.values(front.urls).map(meetAt))
    const page = await open(front.plainUrl, createSecret())
    await poll(
      'the missing header is named',
      async () => (await statusOf(page)).relays?.[0]?.obstacle?.reason === 'no-upgrade'
    )
    console.log('a proxy that drops the Upgrade header is named as the obstacle')
  } finally {
    site.close()
    await Promise.all([browser.close(), front.stop()])
    rmSync(folder, { recursive: true })
  }
}
