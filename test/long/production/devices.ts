/** Chromium in the network of the devices, and the addresses that it has dialled. */
import assert from 'node:assert/strict'
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { chromium, type Browser, type BrowserContextOptions } from 'playwright'
import { launchOptions } from '../../setup/launch.ts'
import { poll } from '../../setup/poll.ts'
import type { Machines } from './machines.ts'
import { MediaWindow } from './media-window.ts'

export const url = 'https://tasks.example/'

export class Devices {
  readonly #browser: Browser
  readonly #logFile: string

  private constructor(browser: Browser, logFile: string) {
    this.#browser = browser
    this.#logFile = logFile
  }

  static async start(folder: string, { browserProgram }: Machines): Promise<Devices> {
    const logFile = join(folder, 'net-log.json')
    // A service worker does not follow its context's setting for certificates.
    const flags = ['--no-proxy-server', '--ignore-certificate-errors', `--log-net-log=${logFile}`]
    const options = { ...launchOptions(flags), executablePath: browserProgram }
    return new Devices(await chromium.launch(options), logFile)
  }

  /** A new device. */
  async open(path: string, options: BrowserContextOptions = {}): Promise<MediaWindow> {
    const window = new MediaWindow(await (await this.#browser.newContext(options)).newPage())
    // Caddy listens a moment before it has its certificate, and a unit before its app does.
    await poll('the page', () =>
      window.page.request.get(url + path).then(
        response => response.ok(),
        () => false
      )
    )
    await window.page.goto(url + path)
    return window
  }

  async leave({ page, complaints }: MediaWindow): Promise<void> {
    assert.deepEqual(complaints, [])
    await page.context().close()
  }

  /** What the open pages show, but for their rows. */
  async screens(): Promise<string> {
    const pages = this.#browser.contexts().flatMap(context => context.pages())
    const texts = pages.map(async page => {
      const lines = await page.locator('header, p').allInnerTexts().catch(String)
      const workers = await page
        .evaluate(async () => {
          const { installing, waiting, active } =
            (await navigator.serviceWorker.getRegistration()) ?? {}
          return [installing, waiting, active].map(worker => worker?.state)
        })
        .catch(String)
      return `${page.url()}: ${String(lines)}\nservice workers: ${String(workers)}`
    })
    return (await Promise.all(texts)).join('\n')
  }

  /** Ends Chromium, and gives each address that any page or worker has tried to connect to. */
  async close(): Promise<readonly string[]> {
    await this.#browser.close()
    const addresses = new Set<string>()
    let attempt: string | undefined
    for await (const line of createInterface(createReadStream(this.#logFile))) {
      attempt ??= /"TCP_CONNECT_ATTEMPT":(\d+)/.exec(line)?.[1]
      const address = /"params":\{"address":"([^"]+)"/.exec(line)?.[1]
      if (address !== undefined && new RegExp(`"type":${attempt}\\}[\\],]*$`).test(line))
        addresses.add(address)
    }
    return [...addresses].sort()
  }
}
