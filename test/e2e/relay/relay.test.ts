/** Pages in Chromium that meet at `dynamesh relay`. */
import type { Page } from 'playwright'
import { expect, onTestFinished, test } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { startBrowser } from '../../setup/launch.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { eventually } from '../../setup/until.ts'

/** Notes a page's WebRTC connections, without keeping them alive. */
const noteConnections = `window.made = []
  window.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(options) { super(options); made.push(new WeakRef(this)) }
  }`

const waysOf = (page: Page): Promise<string[]> =>
  page.evaluate(() =>
    relayPage
      .peer()
      .status()
      .links.map(({ way }) => way)
      .sort()
  )

const hasWays = (page: Page, ...ways: string[]): Promise<void> =>
  eventually(async () => expect(await waysOf(page)).toEqual(ways))

const valuesAfterPut = (page: Page, key: string, w: number): Promise<number> =>
  page.evaluate(
    async put => {
      const value = crypto.getRandomValues(new Uint8Array(60_000))
      await relayPage.peer().put(put.key, undefined, value, { w: put.w })
      return (await relayPage.peer().get(put.key, { r: put.w })).values.length
    },
    { key, w }
  )

test('pages upgrade to WebRTC, which outlives the relay, and one without it is forwarded', async () => {
  let relay = await startRelay({ port: 0 })
  const site = await serveTabPage(new URL('../../setup/relay/relay-page.ts', import.meta.url))
  const browser = await startBrowser()
  onTestFinished(async () => {
    site.close()
    await Promise.all([browser.close(), relay.stop()])
  })
  const options = { secret: createSecret(), relays: relay.url }
  const errors: Error[] = []
  const open = async (script = ''): Promise<Page> => {
    const page = await browser.newPage()
    await page.on('pageerror', error => errors.push(error)).addInitScript(script)
    await page.goto(site.url)
    await page.evaluate(given => relayPage.start(given), options)
    return page
  }
  const [ada, ben, cleo] = await Promise.all([
    open(noteConnections),
    open(),
    open('delete window.RTCPeerConnection')
  ])
  await hasWays(ada, 'direct', 'relayed')

  await relay.stop()
  await hasWays(ada, 'direct', 'none')
  expect(await valuesAfterPut(ada, 'without the relay', 2)).toBe(1)

  relay = await startRelay({ port: Number(new URL(relay.url).port) })
  await hasWays(cleo, 'relayed', 'relayed')
  expect(await valuesAfterPut(cleo, 'through the relay', 3)).toBe(1)

  await ben.evaluate(() => relayPage.peer().stop())
  await eventually(async () => {
    await ada.requestGC()
    expect(await ada.evaluate('made[0].deref() === undefined')).toBe(true)
  })
  expect(errors).toEqual([])
})
