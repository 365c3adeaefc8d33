/**
 * `npm run bench -- indexes [--entries 30000] [--rounds 3]`: the CPU time of a visit that finds the
 * last dose and a word in a group's long log, and of building its two indexes. Each visit is a whole
 * page load in Chromium, up to its result, and first edits one entry. Then the CPU time of 200
 * edits, one after the other, with and without both indexes and a history.
 */
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { build, preview } from 'vite'
import { startRelay } from '../../src/entry/relay.ts'
import { folderUntilExit } from '../setup/folders.ts'
import { poll } from '../setup/poll.ts'
import { median, printMedians } from '../setup/table.ts'
import { bareBrowser, type BareTab } from './browser/bare-browser.ts'
import { atRest, spentOn, type Spent } from './pages/meter.ts'

const { values } = parseArgs({
  options: {
    entries: { type: 'string', default: '30000' },
    rounds: { type: 'string', default: '3' }
  }
})
const [entries, rounds] = [Number(values.entries), Number(values.rounds)]
const titles = { cpuMs: 'CPU time of the main thread, ms', longestTaskMs: 'longest task, ms' }
/** A user stays on a page after it has shown its result. */
const stayMs = 2000

const folder = folderUntilExit('indexes')
const config = {
  root: fileURLToPath(new URL('indexes', import.meta.url)),
  configFile: false,
  logLevel: 'error',
  build: { outDir: join(folder, 'site') }
} as const
await build(config)
const headers = { 'cache-control': 'max-age=3600' }
const site = await preview({ ...config, preview: { host: '127.0.0.1', port: 0, headers } })
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(folder, 'relay') })
const browser = bareBrowser(join(folder, 'profile'))
try {
  const [long, short] = [await fill(entries), await fill(entries / 10)]
  await visit(`find('${short}', 1, true)`)
  await visit(`findByClosure('${long}', 'note')`)
  const visits = {
    '40 rows by id': () => `rows('${long}')`,
    'reading all entries': () => `scan('${long}')`,
    'a first build': (round: number) => `find('${long}', ${round}, true)`,
    'a visit with indexes': (round: number) => `find('${long}', ${round}, false)`,
    'that visit with a tenth of the entries': () => `find('${short}', 1, false)`,
    'a visit that checks the index of a closure': () => `findByClosure('${long}', 'note')`
  }
  const costs = Object.entries(visits).map(([title, call]) => ({
    title,
    call,
    spent: [] as Spent[]
  }))
  for (let round = 1; round <= rounds; round++) {
    const found: unknown[] = []
    for (const { call, spent } of costs) {
      const { result, ...cost } = await visit(call(round))
      found.push(result)
      spent.push(cost)
    }
    if (new Set(found.slice(1, 4)).size > 1) throw new Error(`The results differ: ${found.join()}`)
  }
  printMedians<keyof typeof titles>(
    `${entries} entries`,
    titles,
    costs.map(({ title, spent }) => [title, spent])
  )
  const msOf = (at: number): number => median(costs[at]?.spent.map(({ cpuMs }) => cpuMs) ?? [])
  for (const [a, b] of [
    [3, 0],
    [3, 4],
    [2, 1],
    [5, 1]
  ] as const)
    console.log(`${costs[a]?.title}, to ${costs[b]?.title}: ${(msOf(a) / msOf(b)).toFixed(2)}`)
  const [plainMs, withFeaturesMs]: [number[], number[]] = [[], []]
  for (let round = 1; round <= rounds; round++) {
    plainMs.push(await editsMs(long, false))
    withFeaturesMs.push(await editsMs(long, true))
  }
  const [plain, withFeatures] = [median(plainMs), median(withFeaturesMs)]
  const ratio = `${withFeatures.toFixed(0)} ms to ${plain.toFixed(0)} ms`
  console.log(
    `edits with two indexes and a history, to plain ones: ${ratio}, ${(withFeatures / plain).toFixed(2)}`
  )
} finally {
  await Promise.all([browser.close(), site.close(), relay.stop()])
}

async function loadPage(): Promise<BareTab> {
  const tab = await browser.open(site.resolvedUrls?.local[0] ?? '')
  await poll('the page', async () => (await tab.evaluate(`'indexesPage' in globalThis`)) === true)
  return tab
}

async function fill(count: number): Promise<string> {
  const tab = await loadPage()
  const id = await tab.evaluate(`indexesPage.fill('${relay.url}', ${count})`)
  await tab.close()
  return String(id)
}

async function visit(call: string): Promise<Spent & { readonly result: unknown }> {
  const loaded = Promise.withResolvers<BareTab>()
  let result: unknown
  const spent = await spentOn(browser, async () => {
    loaded.resolve(loadPage())
    result = await (await loaded.promise).evaluate(`indexesPage.${call}`)
  })
  // The stay is not measured. Its cost is the engine's upkeep, which varies more than a visit does.
  await setTimeout(stayMs)
  await (await loaded.promise).close()
  return { ...spent, result }
}

async function editsMs(id: string, hasFeatures: boolean): Promise<number> {
  const tab = await loadPage()
  await tab.evaluate(`indexesPage.prepareEdits('${id}', ${hasFeatures})`)
  await atRest(tab)
  const { cpuMs } = await spentOn(browser, async () => {
    await tab.evaluate('indexesPage.edit()')
    await setTimeout(stayMs)
  })
  await tab.close()
  return cpuMs
}
