/**
 * Fixtures for the tests of the team board: its one command, and its users, each with a browser and
 * a network of their own.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright'
import { expect } from 'vitest'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'
import { DeviceLink } from '../../setup/links/device-link.ts'
import { WatchedProcess } from '../../setup/processes/watched-process.ts'

export const patient = { timeout: 90_000, interval: 250 }
const main = fileURLToPath(
  new URL('../../../web/examples/team-board/server/main.ts', import.meta.url)
)

interface TraceEvent {
  readonly name: string
  readonly pid: number
  readonly tid: number
  /** CPU time in microseconds. */
  readonly tdur?: number
  readonly args?: { readonly name?: string }
}

export class BoardRun {
  url = ''
  /** The process of each edge peer, by its port. */
  readonly edges = new Map<number, number>()
  /** Uncaught errors and those on the console, of all pages. */
  readonly complaints: string[] = []
  stopServers = (): Promise<void> => Promise.resolve()
  #folder = ''
  readonly #ends: (() => unknown)[] = []
  #browser: Browser | undefined

  async start(...flags: readonly string[]): Promise<void> {
    this.#folder = newFolder('board')
    this.#ends.push(
      () => rm(this.#folder, { recursive: true, force: true }),
      () => this.stopServers()
    )
    await this.startServers(...flags)
    this.#browser = await startBrowser()
    this.#ends.push(() => this.#browser?.close())
  }

  /** Runs the command. From the second time on, it has the same data and the same address. */
  async startServers(...flags: readonly string[]): Promise<void> {
    const words = [
      main,
      '--port',
      URL.parse(this.url)?.port ?? '0',
      '--data',
      this.#folder,
      ...flags
    ]
    const child = spawn(process.execPath, words, {
      env: { ...process.env, NODE_ENV: 'production' },
      stdio: ['ignore', 'pipe', 'inherit']
    })
    endWithThisProcess(child)
    const exited = once(child, 'exit')
    this.stopServers = async () => void (child.kill('SIGINT') && (await exited))
    this.edges.clear()
    const servers = new WatchedProcess(child)
    const printedUrl = (): string => /(http:\S+)\s/.exec(servers.output)?.[1] ?? ''
    await servers.until(() => printedUrl() !== '', 600_000)
    this.url = printedUrl()
    for (const [, pid, port] of servers.output.matchAll(/process (\d+) at .*\/tcp\/(\d+)/g))
      this.edges.set(Number(port), Number(pid))
  }

  async logIn(
    name: string,
    options: BrowserContextOptions = { viewport: { width: 1366, height: 768 } }
  ): Promise<User> {
    const link = new DeviceLink()
    this.#ends.push(() => link.close())
    const context = await (this.#browser as Browser).newContext({
      ...options,
      proxy: { server: await link.open(), bypass: '<-loopback>' }
    })
    const page = await context.newPage()
    page.setDefaultTimeout(patient.timeout)
    page.on('pageerror', error => this.complaints.push(String(error.stack)))
    page.on('console', line => {
      if (line.type() === 'error' && !/^(WebSocket|Failed to load)/.test(line.text()))
        this.complaints.push(line.text())
    })
    await page.goto(this.url)
    await page.getByRole('button', { name: `Log in as ${name} Sample` }).click()
    return new User(page, link)
  }

  /**
   * The CPU time of the longest task of any page during `steps`. Unlike the time on the clock, it
   * hardly depends on the machine's load.
   */
  async longestTaskMs(steps: () => Promise<void>, traceFile: string): Promise<number> {
    const browser = this.#browser as Browser
    await browser.startTracing(undefined, {
      path: traceFile,
      categories: ['devtools.timeline', 'disabled-by-default-devtools.timeline']
    })
    let trace: Buffer
    try {
      await steps()
    } finally {
      trace = await browser.stopTracing()
    }
    const { traceEvents: events } = JSON.parse(trace.toString()) as {
      traceEvents: readonly TraceEvent[]
    }
    const threads = new Set(
      events
        .filter(({ args }) => args?.name === 'CrRendererMain')
        .map(({ pid, tid }) => `${pid} ${tid}`)
    )
    const tasks = events.filter(
      ({ name, pid, tid }) => name === 'RunTask' && threads.has(`${pid} ${tid}`)
    )
    return Math.round(tasks.reduce((most, { tdur = 0 }) => Math.max(most, tdur), 0) / 1000)
  }

  async end(): Promise<void> {
    for (const end of this.#ends.toReversed()) await end()
  }
}

export class User {
  readonly page: Page
  readonly link: DeviceLink

  constructor(page: Page, link: DeviceLink) {
    this.page = page
    this.link = link
  }

  column(name: string): Locator {
    return this.page.locator(`[data-column="${name}"]`)
  }

  card(title: string): Locator {
    return this.page
      .locator('.columns .card')
      .filter({ has: this.page.getByText(title, { exact: true }) })
  }

  async click(name: string, within: Page | Locator = this.page): Promise<void> {
    await within.getByRole('button', { name, exact: true }).click()
  }

  async enter(label: string, text: string, within: Page | Locator = this.page): Promise<void> {
    await within.getByLabel(label).fill(text)
    await within.getByLabel(label).press('Enter')
  }

  /** Drags a card with the mouse to just above another. */
  async drag(title: string, above: string): Promise<void> {
    await this.card(title).dragTo(this.card(above), { targetPosition: { x: 40, y: 5 }, steps: 4 })
  }

  /** Removes a member from the open board. */
  async remove(name: string): Promise<void> {
    await this.click('Share')
    const row = this.page.getByRole('dialog').getByRole('listitem').filter({ hasText: name })
    await this.click('Remove', row)
    await row.waitFor({ state: 'detached' })
    await this.click('Close')
  }

  /** Makes a link to the open board. The members' dialog stays open. */
  async invite(): Promise<string> {
    await this.click('Share')
    await this.click('Make a link')
    return this.page.getByLabel('Invitation link').inputValue()
  }

  async join(link: string): Promise<void> {
    await this.page.goto(link)
    await this.click('Join it')
  }

  async type(text: string): Promise<void> {
    await this.page.getByRole('textbox', { name: 'Description' }).press('Control+End')
    await this.page.keyboard.type(text)
  }

  /** The text of the editor, without the names at the cursors. */
  description(): Promise<string> {
    return this.page.locator('.cm-content').evaluate(content => {
      const copy = content.cloneNode(true) as Element
      for (const extra of copy.querySelectorAll('.cm-ySelectionCaret, .cm-placeholder'))
        extra.remove()
      return copy.textContent
    })
  }

  async seesFirst(column: string, ...titles: readonly string[]): Promise<void> {
    const first = async (): Promise<string[]> =>
      (await this.column(column).locator('.title').allTextContents()).slice(0, titles.length)
    await expect.poll(first, patient).toEqual(titles)
  }

  async seesHere(...names: readonly string[]): Promise<void> {
    await expect
      .poll(() => this.page.locator('.who-is-here .avatar').allTextContents(), patient)
      .toEqual(names.map(name => name[0]))
  }

  async sees(text: string): Promise<void> {
    await this.page.getByText(text).first().waitFor()
  }

  /** Cuts the network, once the service worker has the files of the page. */
  async goOffline(): Promise<void> {
    await this.page.waitForFunction(() => navigator.serviceWorker.controller !== null)
    this.link.cut(true)
    await this.sees('Offline copy')
  }
}
