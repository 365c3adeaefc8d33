/** Browsers that have the stored databases of a release, and the relay that their links name. */
import { join } from 'node:path'
import type { Browser } from 'playwright'
import { onTestFinished } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import type { Release } from '../../setup/releases/fixtures.ts'
import type { TabPage } from '../../setup/tab-page.ts'
import { putClockBack } from './earlier-clock.ts'
import type { Apps, BrowserDump } from './group-page.ts'

type Calls<App extends keyof Apps> = ReturnType<Apps[App]>

/** Calls a function of the app in the page. */
export type Phone<App extends keyof Apps> = <Name extends keyof Calls<App> & string>(
  name: Name,
  ...values: Calls<App>[Name] extends (...values: infer Values) => unknown ? Values : never
) => Promise<Calls<App>[Name] extends (...values: never) => infer Answer ? Awaited<Answer> : never>

/** Chromium refuses to dial this port, so a page with this host is offline. */
const nowhere = '127.0.0.1:1'

/** The browsers and the relay of one test. Their clocks run on from when the fixture was written. */
export class GroupBrowsers {
  readonly #browser: Browser
  readonly #page: TabPage
  readonly #storedHost: string
  #host = nowhere

  constructor(browser: Browser, page: TabPage, writtenAt: number, storedRelay = 'http://none') {
    this.#browser = browser
    this.#page = page
    this.#storedHost = new URL(storedRelay).host
    putClockBack(writtenAt + 60_000)
  }

  /** Starts a relay on a copy of a stored folder. The browsers that are opened later reach it. */
  async startRelay(release: Release, archive: string, folder: string): Promise<void> {
    const storage = join(release.unpack(archive, await temporaryFolder()), folder)
    const relay = await startRelay({
      port: 0,
      host: '127.0.0.1',
      mailboxes: { storage, files: true }
    })
    onTestFinished(() => relay.stop())
    this.#host = new URL(relay.url).host
  }

  /** Opens an app in a browser of its own. Without a dump, that browser is new. */
  async open<App extends keyof Apps>(app: App, dump?: BrowserDump): Promise<Phone<App>> {
    const page = await this.#browser.newPage()
    onTestFinished(() => page.close())
    await page.goto(this.#page.url)
    const surroundings = { wallMs: Date.now(), storedHost: this.#storedHost, host: this.#host }
    await page.evaluate(given => storedTab.enter(given), surroundings)
    // Playwright carries one long text much faster than the many small objects of a database.
    if (dump !== undefined)
      await page.evaluate(json => storedTab.load(JSON.parse(json) as never), JSON.stringify(dump))
    const calls = await page.evaluateHandle((name): object => storedTab.apps[name](), app)
    const call = (name: string, ...values: readonly unknown[]): Promise<unknown> =>
      calls.evaluate(
        (all, given) => Reflect.apply(Reflect.get(all, given.name), all, given.values),
        {
          name,
          values
        }
      )
    return call as Phone<App>
  }
}
