/**
 * A site with `app.ts`, its edge peer, a real Chromium, the ways in which a tab dies, and a ledger
 * of what the tabs acknowledged.
 */
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { BrowserContext, Page } from 'playwright'
import { build, type Rolldown } from 'vite'
import {
  counter,
  createPeer,
  createSecret,
  record,
  text,
  type Entry,
  type Peer,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { libraryVersion } from '../../../src/store/peer/tabs/channel.ts'
import { newFolder } from '../folders.ts'
import { openProfile } from '../launch.ts'
import { pollEvery } from '../poll.ts'

/** Each ends a tab, and may return a function that brings it back. */
export const deaths: Readonly<
  Record<
    'closed' | 'crashed' | 'navigated' | 'frozen' | 'hanging',
    (page: Page) => Promise<(() => Promise<unknown>) | void>
  >
> = {
  closed: page => page.close(),
  crashed: async page => {
    const devtools = await page.context().newCDPSession(page)
    devtools.send('Page.crash').catch(() => undefined)
    await page.waitForEvent('crash')
  },
  navigated: async page => void (await page.goto(new URL('/empty', page.url()).href)),
  // Playwright keeps every page visible, and Chromium freezes only hidden ones. So the event is
  // ours, and the debugger stops the page.
  frozen: page =>
    halt(
      page,
      `setTimeout(() => { document.dispatchEvent(new Event('freeze')); setTimeout(() => { debugger; document.dispatchEvent(new Event('resume')) }) })`
    ),
  // Without warning, and while a write transaction is open.
  hanging: page =>
    halt(
      page,
      `{ const store = IDBObjectStore.prototype, { add } = store
      store.add = function (...row) { store.add = add; queueMicrotask(() => { debugger }); return add.apply(this, row) } }`
    )
}

async function halt(page: Page, expression: string): Promise<() => Promise<unknown>> {
  const devtools = await page.context().newCDPSession(page)
  await devtools.send('Debugger.enable')
  const paused = new Promise(resolve => devtools.once('Debugger.paused', resolve))
  await devtools.send('Runtime.evaluate', { expression })
  await paused
  return () => devtools.send('Debugger.disable')
}

/** Polls until `problem` finds none. */
export async function eventually(
  problem: () => Promise<string | undefined>,
  timeoutMs = 90_000
): Promise<void> {
  let found: string | undefined
  const isSolved = async (): Promise<boolean> => (found = await problem()) === undefined
  await pollEvery(100, () => found ?? '', isSolved, timeoutMs)
}

export class Site {
  readonly acknowledged = new Set<string>()
  readonly errors: string[] = []
  readonly counts = { begun: 0, acknowledged: 0 }
  /** The tabs that are alive. */
  readonly tabs = new Set<Page>()
  /** The server holds back the engine until this resolves. */
  engine: Promise<void> = Promise.resolve()
  readonly #secret = createSecret()
  readonly #ends: (() => unknown)[] = []
  #folder = ''
  url = ''
  edge!: Peer
  browser!: BrowserContext

  get options(): PeerOptions {
    return { cluster: 'list', secret: this.#secret, storage: 'list', join: this.url }
  }

  async start(): Promise<void> {
    this.#folder = newFolder('site')
    this.#ends.push(() => rm(this.#folder, { recursive: true, force: true, maxRetries: 5 }))
    await this.startEdge()
    await this.#serve()
    this.browser = await openProfile(join(this.#folder, 'browser'))
    this.#ends.push(() => this.browser.close())
  }

  /** On an empty folder, so with a new identity. */
  async startEdge(): Promise<void> {
    const storage = await mkdtemp(join(this.#folder, 'edge-'))
    const edge = await createPeer({
      cluster: 'list',
      secret: this.#secret,
      storage,
      listen: ['/ip4/127.0.0.1/tcp/0/ws']
    })
    this.edge = edge
    this.#ends.push(() => edge.stop())
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.toReversed()) await end()
  }

  /** `path` is `/`, or `/newer/` for a later version of the library. */
  async open(path = '/'): Promise<Page> {
    const page = await this.browser.newPage()
    page.on('pageerror', error => this.errors.push(error.stack ?? error.message))
    page.on('console', line => {
      const [, kind, what = ''] = /^app (\w+) (.*)/s.exec(line.text()) ?? []
      if (kind === 'ack') this.acknowledged.add(what)
      if (kind === 'count') this.counts.begun += 1
      if (kind === 'counted') this.counts.acknowledged += 1
      if (kind === 'error') this.errors.push(what)
    })
    await page.goto(
      `${this.url}${path}?options=${encodeURIComponent(JSON.stringify(this.options))}`
    )
    await page.evaluate(() => started)
    this.tabs.add(page)
    return page
  }

  async leader(): Promise<Page> {
    let leaders: Page[] = []
    await eventually(async () => {
      const roles = await Promise.all(
        [...this.tabs].map(page => page.evaluate(() => app.peer.status().tab))
      )
      leaders = [...this.tabs].filter((_, index) => roles[index] === 'leader')
      return leaders.length === 1 ? undefined : `the tabs are ${roles.join()}`
    })
    return leaders[0] as Page
  }

  /**
   * Ends the leader. Returns the time until another tab leads, and until all have a write
   * acknowledged.
   */
  async killLeader(
    way: keyof typeof deaths
  ): Promise<{ readonly leadsMs: number; readonly writesMs: number }> {
    const page = await this.leader()
    this.tabs.delete(page)
    const revive = await deaths[way](page)
    const diedMs = performance.now()
    const timed = (work: Promise<unknown>): Promise<number> =>
      work.then(() => Math.round(performance.now() - diedMs))
    const [leadsMs, writesMs] = await Promise.all([
      timed(this.leader()),
      timed(this.inAll(() => app.add()))
    ])
    if (revive === undefined) await page.close()
    else {
      await revive()
      this.tabs.add(page)
      await page.evaluate(() => app.add())
    }
    return { leadsMs, writesMs }
  }

  inAll<Result>(run: () => Result | Promise<Result>): Promise<Result[]> {
    return Promise.all([...this.tabs].map(page => page.evaluate(run)))
  }

  /**
   * Ends the load, and waits until the watch of every tab and the edge peer show all acknowledged
   * writes, each counted once.
   */
  async verify(): Promise<void> {
    await this.inAll(() => app.rest())
    const items = this.edge.collection('items', { of: record({ title: text(), count: counter() }) })
    const problemOf = (
      entries: readonly Entry<{ readonly count: number }>[],
      reader: number
    ): string | undefined => {
      const values = new Map(entries.map(({ id, value }) => [id, value]))
      const missing = [...this.acknowledged].filter(id => !values.has(id)).length
      const total = values.get('total')?.count ?? 0
      if (missing === 0 && total >= this.counts.acknowledged && total <= this.counts.begun)
        return undefined
      return `${reader === 0 ? 'the edge peer' : `tab ${reader}`} lacks ${missing} items, and counts ${total} of ${JSON.stringify(this.counts)}`
    }
    await eventually(async () => {
      const { entries } = await items.entries().catch(() => ({ entries: [] }))
      return [entries, ...(await this.inAll(() => app.list.snapshot().entries))]
        .map(problemOf)
        .find(Boolean)
    })
  }

  async #serve(): Promise<void> {
    const input = fileURLToPath(new URL('app.ts', import.meta.url))
    const rolldownOptions = {
      input,
      output: { entryFileNames: '[name].js', chunkFileNames: '[name].js' }
    }
    const built = await build({
      configFile: false,
      logLevel: 'error',
      build: { write: false, target: 'es2023', modulePreload: false, rolldownOptions }
    })
    const scripts = new Map(
      (built as Rolldown.RolldownOutput).output.map(file => [
        file.fileName,
        'code' in file ? file.code : ''
      ])
    )
    const server = createServer(({ url = '' }, response) => {
      const name = new URL(url, this.url).pathname.split('/').at(-1) ?? ''
      const script = scripts
        .get(name)
        ?.replaceAll(`\`${libraryVersion}\``, url.startsWith('/newer/') ? '"99.0.0"' : '$&')
      if (name === 'dynamesh.json')
        return void response.end(
          JSON.stringify({ cluster: 'list', join: this.edge.status().addresses })
        )
      if (script === undefined)
        return void response
          .setHeader('content-type', 'text/html')
          .end(name === '' ? '<script type="module" src="app.js"></script>' : '')
      response.setHeader('content-type', 'text/javascript')
      void (name.includes('engine') ? this.engine : Promise.resolve()).then(() =>
        response.end(script)
      )
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    this.#ends.push(() => server.close().closeAllConnections())
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }
}
