/** One user's visits to the page of one contender. After each, the page must have every item. */
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { pollEvery } from '../../setup/poll.ts'
import { bareBrowser, type BareBrowser, type BareTab } from '../browser/bare-browser.ts'
import { countReads, timesRead } from './database-reads.ts'
import { countWrites, writtenBytes } from './database-writes.ts'
import { LongWay } from './long-way.ts'
import { atRest, heapMb, spentOn, type Spent } from './meter.ts'
import { servers, type Server } from './servers.ts'
import { serveSite, type Contender, type Site } from './site.ts'
import { pairsOf, textOf, type Pair } from './workload.ts'

export const figures = {
  scriptKb: 'script until the first rows, kB gzipped',
  trips: 'round trips until the first rows',
  phone: 'on a phone, until the first rows, ms by the clock',
  reopenedFirst: 'reopened offline, until 50 rows, ms',
  reopenedWhole: 'reopened offline, until all rows, ms',
  reopenedTask: 'its longest task, ms',
  reloadKb: 'a reload writes to IndexedDB, kB',
  firstVisit: 'first visit, until all is shown and stored, ms',
  heap: 'heap, MB',
  idle: 'idle, ms a second',
  secondTab: 'a second tab, ms of both',
  longestTask: 'longest task of those visits, ms',
  import: 'import of 5,000, ms',
  timesRead: 'times that a reopening reads the bytes of its database',
  failedCalls: 'calls that fail in an import and a sign-out, at a sixth of the CPU'
} as const

export type Figures = Readonly<Partial<Record<keyof typeof figures, number>>>

/** They are taken in this order. */
export const steps = ['far', 'phone', 'reopen', 'reads', 'days', 'slow'] as const

const [importedCount, idleSeconds, patienceMs] = [5000, 20, 600_000]

export async function measure(
  contender: Contender,
  size: number,
  wanted: readonly string[],
  folder: string
): Promise<Figures> {
  const { name, commit } = contender
  const start = servers[name]
  if (start === undefined) throw new Error(`There is no contender ${name}.`)
  const [way, pairs, [port = 0]] = [
    new LongWay(),
    pairsOf(0, size),
    await freePorts('127.0.0.1', 1)
  ]
  const outerPort = await way.to(port)
  const server = await start(pairs, { folder: join(folder, 'server'), port, outerPort, commit })
  const site = await serveSite(contender, size, server)
  const url = `http://127.0.0.1:${await way.to(site.port)}/`
  const user = new User({ way, server, site, url, port, folder, pairs })
  try {
    const found: Figures = {}
    // Rendering changes only the way to the first rows.
    const possible = server.render === undefined ? steps : (['far', 'phone'] as const)
    for (const step of possible.filter(each => wanted.includes(each))) {
      Object.assign(found, await user[step]())
      await user.quit()
      way.oneWayMs = 0
      way.downBytesPerMs = Infinity
    }
    return found
  } finally {
    await user.quit()
    way.close()
    site.close()
    await server.stop()
  }
}

interface Stage {
  readonly way: LongWay
  readonly server: Server
  readonly site: Site
  readonly url: string
  /** The server's. */
  readonly port: number
  readonly folder: string
  readonly pairs: readonly Pair[]
}

/** A page, and the times of day at which it was asked for and had its rows. */
interface Opened {
  readonly tab: BareTab
  readonly askedMs: number
  readonly shownMs: number
}

class User {
  readonly #stage: Stage
  #browser: BareBrowser | undefined

  constructor(stage: Stage) {
    this.#stage = stage
  }

  /** The first visit of all, so the counts begin at nothing. */
  async far(): Promise<Figures> {
    const { way, site, server, pairs } = this.#stage
    // What a page sends after a pause counts as a further trip, if an answer came in that pause. So
    // a round trip is much longer than any pause for computing.
    way.oneWayMs = 250
    const { tab, shownMs } = await this.#open(await this.#launch('far'), 'first')
    if (server.render !== undefined) {
      await reached(tab, 'whole')
      mustEqual('page', await allIn(tab), pairs)
    }
    const scripts = site.fetched.filter(({ atMs }) => atMs + way.oneWayMs <= shownMs)
    return {
      trips: way.tripsUntil(shownMs),
      scriptKb: scripts.reduce((sum, { bytes }) => sum + bytes, 0) / 1000
    }
  }

  /** Lighthouse's phone: a fourth of the CPU, 150 ms for a round trip, and 1.6 Mbit/s. */
  async phone(): Promise<Figures> {
    const { way } = this.#stage
    way.oneWayMs = 75
    way.downBytesPerMs = 200
    const { askedMs, shownMs } = await this.#open(await this.#launch('phone'), 'first', 4)
    return { phone: shownMs - askedMs }
  }

  /** The user signs out as soon as the import is stored, while most of it is unsent. */
  async slow(): Promise<Figures> {
    const { server, pairs } = this.#stage
    const { tab } = await this.#open(await this.#launch('near'), 'whole')
    if ((await tab.evaluate(`'signOut' in bench.app`)) !== true) return {}
    const before = (await server.all?.()) ?? []
    const added = pairsOf(pairs.length + importedCount, importedCount)
    await tab.evaluate(`void (bench.added = ${JSON.stringify(added)})`)
    await tab.send('Emulation.setCPUThrottlingRate', { rate: 6 })
    let failedCalls = 0
    for (const call of ['add(bench.added)', 'signOut()']) {
      const failure = await tab.evaluate(`bench.app.${call}.then(() => undefined, String)`)
      if (typeof failure !== 'string') continue
      console.error(`${call} has failed: ${failure}`)
      failedCalls += 1
    }
    if (failedCalls === 0) mustEqual('server', (await server.all?.()) ?? [], [...before, ...added])
    return { failedCalls }
  }

  /** The browser is closed after a first visit. It comes back offline, and later reloads online. */
  async reopen(): Promise<Figures> {
    await atRest((await this.#open(await this.#launch('reopen'), 'whole')).tab)
    await this.quit()
    this.#setOnline(false)
    const reopened = await this.#visit(await this.#launch('reopen'))
    await this.quit()
    this.#setOnline(true)

    const tab = await (await this.#launch('reopen')).open('about:blank')
    await countWrites(tab)
    await this.#settle(tab)
    const bytesBefore = await writtenBytes(tab)
    await tab.evaluate('void (bench.isOld = true)')
    await tab.send('Page.reload', {})
    await until('the reload', () => tab.evaluate('bench.isOld !== true'))
    await reached(tab, 'whole')
    await atRest(tab)
    return {
      reopenedFirst: reopened.untilFirstMs,
      reopenedWhole: reopened.untilWholeMs,
      reopenedTask: reopened.longestTaskMs,
      reloadKb: ((await writtenBytes(tab)) - bytesBefore) / 1000
    }
  }

  /** Only a page of dynamesh can sign out, and only its database is known here. */
  async reads(): Promise<Figures> {
    const { tab: first } = await this.#open(await this.#launch('reads'), 'whole')
    if ((await first.evaluate(`'signOut' in bench.app`)) !== true) return {}
    await atRest(first)
    await this.quit()
    this.#setOnline(false)
    const tab = await (await this.#launch('reads')).open('about:blank')
    await countReads(tab)
    await this.#settle(tab)
    this.#setOnline(true)
    return { timesRead: await timesRead(tab) }
  }

  async days(): Promise<Figures> {
    let browser = await this.#launch('near')
    const first = await this.#visit(browser)
    const heap = await heapMb(first.tab)
    // V8 goes on collecting for some seconds.
    await setTimeout(10_000)
    const idle = await spentOn(browser, () => setTimeout(idleSeconds * 1000))
    const second = await this.#visit(browser)

    await this.quit()
    browser = await this.#launch('near')
    const imported = await this.#import(browser, (await this.#visit(browser)).tab)
    return {
      firstVisit: first.cpuMs,
      heap,
      idle: idle.cpuMs / idleSeconds,
      secondTab: second.cpuMs,
      longestTask: Math.max(first.longestTaskMs, second.longestTaskMs),
      import: imported.cpuMs
    }
  }

  async quit(): Promise<void> {
    await this.#browser?.close()
    this.#browser = undefined
  }

  async #launch(profile: string): Promise<BareBrowser> {
    this.#browser = bareBrowser(join(this.#stage.folder, profile))
    await atRest(await this.#browser.open('about:blank'))
    return this.#browser
  }

  #setOnline(isOnline: boolean): void {
    const { site, way, port } = this.#stage
    site.isOnline = isOnline
    if (isOnline) way.closed.delete(port)
    else way.closed.add(port)
  }

  async #open(browser: BareBrowser, rows: 'first' | 'whole', slowdown = 1): Promise<Opened> {
    const tab = await browser.open('about:blank')
    if (slowdown > 1) await tab.send('Emulation.setCPUThrottlingRate', { rate: slowdown })
    return { tab, askedMs: Date.now(), shownMs: await this.#load(tab, rows) }
  }

  async #load(tab: BareTab, rows: 'first' | 'whole'): Promise<number> {
    await tab.send('Page.navigate', { url: this.#stage.url })
    await until('the page', () => tab.evaluate(`'bench' in globalThis`))
    return reached(tab, rows)
  }

  async #settle(tab: BareTab): Promise<void> {
    await this.#load(tab, 'whole')
    await atRest(tab)
  }

  async #visit(browser: BareBrowser): Promise<Spent & { readonly tab: BareTab }> {
    const opened = Promise.withResolvers<BareTab>()
    const spent = await spentOn(browser, async () => {
      opened.resolve((await this.#open(browser, 'whole')).tab)
      await atRest(await opened.promise)
    })
    const tab = await opened.promise
    mustEqual('page', await allIn(tab), this.#stage.pairs)
    return { ...spent, tab }
  }

  async #import(browser: BareBrowser, tab: BareTab): Promise<Spent> {
    const { server, pairs } = this.#stage
    const added = pairsOf(pairs.length, importedCount)
    await tab.evaluate(`void (bench.added = ${JSON.stringify(added)})`)
    const spent = await spentOn(browser, async () => {
      await tab.evaluate('Promise.resolve(bench.app.add(bench.added)).then(() => undefined)')
      await until('the import', async () => (await server.has?.(added.at(-1)?.[0] ?? '')) ?? true)
      await atRest(tab)
    })
    mustEqual('page', await allIn(tab), [...pairs, ...added])
    if (server.all !== undefined) mustEqual('server', await server.all(), [...pairs, ...added])
    return spent
  }
}

/** Resolves with the time of day at which the page had these rows. */
async function reached(tab: BareTab, rows: 'first' | 'whole'): Promise<number> {
  const late = `new Promise((_, fail) => setTimeout(fail, ${patienceMs}, 'the rows did not come'))`
  return Number(await tab.evaluate(`Promise.race([bench.${rows}.promise, ${late}])`))
}

async function allIn(tab: BareTab): Promise<readonly Pair[]> {
  return (await tab.evaluate('bench.app.all()')) as Pair[]
}

function mustEqual(who: string, held: readonly Pair[], wanted: readonly Pair[]): void {
  if (textOf(held) !== textOf(wanted))
    throw new Error(
      `The ${held.length} items of the ${who} are not the ${wanted.length} that were written.`
    )
}

async function until(what: string, isThere: () => Promise<unknown>): Promise<void> {
  await pollEvery(50, what, async () => (await isThere().catch(() => false)) === true, patienceMs)
}
