/**
 * `npm run bench -- group-history [--only note,batch,visit,tasks] [--rounds 3]`: what a group's
 * signed history costs in Chromium. `README.md` has the method of each figure.
 */
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { build, preview } from 'vite'
import { startRelay } from '../../src/entry/relay.ts'
import { folderUntilExit } from '../setup/folders.ts'
import { poll } from '../setup/poll.ts'
import { median } from '../setup/table.ts'
import { bareBrowser, type BareBrowser, type BareTab } from './browser/bare-browser.ts'
import { atRest, spentOn, type Spent } from './pages/meter.ts'

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: 'note,batch,visit,tasks' },
    rounds: { type: 'string', default: '3' }
  }
})
const rounds = Number(values.rounds)
const folder = folderUntilExit('group-history')
const config = {
  root: fileURLToPath(new URL('group-history', import.meta.url)),
  configFile: false,
  logLevel: 'error',
  build: { outDir: join(folder, 'site') }
} as const
await build(config)
const site = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } })
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(folder, 'relay') })
let profiles = 0

/** The samples of each figure: first those that are compared, then those they are compared to. */
const samples = new Map<string, [number[], number[]]>()
function note(title: string, value: unknown, isCompared = true): void {
  const pair = samples.get(title) ?? [[], []]
  pair[isCompared ? 0 : 1].push(Number(value))
  samples.set(title, pair)
}

interface Device {
  call(expression: string): Promise<unknown>
  measure(expression: string): Promise<Spent>
  readonly link: string
}

const parts: Readonly<Record<string, () => Promise<void>>> = {
  async note() {
    for (const length of [20_000, 2000])
      await inNewGroup(true, async ada => {
        const bytes = await ada.call(`typedBytes(${length})`)
        note('bytes for a note of 20 kB, to 2 kB', bytes, length > 2000)
      })
  },

  async batch() {
    for (let round = 0; round < rounds; round++)
      await withAndWithout(async (ada, hasHistory) => {
        for (const kind of ['put', 'update', 'delete']) {
          const { cpuMs } = await ada.measure(`batch('${kind}', 5000)`)
          note(`CPU ms of 5,000 ${kind}s`, cpuMs, hasHistory)
        }
      })
  },

  async visit() {
    const links = new Map<boolean, string>()
    await withAndWithout(async (ada, hasHistory) => {
      await ada.call(`batch('put', 150)`)
      note('bytes of the mailbox', await ada.call('edit(2000, 150)'), hasHistory)
      links.set(hasHistory, ada.link)
    })
    for (let round = 0; round < rounds; round++)
      for (const [hasHistory, link] of links)
        await inNewBrowser(async browser => {
          const { untilFirstMs } = await spentOn(browser, async () => {
            const call = `historyPage.join('${link}', ${hasHistory}, 150)`
            note('bytes of a first visit', await (await load(browser)).evaluate(call), hasHistory)
          })
          note('CPU ms of a first visit', untilFirstMs, hasHistory)
        })
  },

  /** These are times and no ratios, so one browser runs at a time. */
  async tasks() {
    const noteTasks = async (ada: Device, title: string, expression: string): Promise<void> => {
      const { longestTaskMs, longestWorkMs } = await ada.measure(expression)
      note(`longest task of ${title}, ms`, longestTaskMs)
      note(`the same of ${title} without major garbage collections`, longestWorkMs)
    }
    for (let round = 0; round < rounds; round++) {
      await inNewGroup(true, async ada => {
        for (const kind of ['put', 'update', 'delete'])
          await noteTasks(ada, `5,000 ${kind}s`, `batch('${kind}', 5000)`)
      })
      await inNewGroup(true, async ada => {
        for (const kind of ['put', 'delete']) await ada.call(`batch('${kind}', 1000)`)
        await noteTasks(ada, '100 lines', 'lines(100)')
        await noteTasks(ada, 'a bin of 1,000', 'bin(1000)')
        await noteTasks(ada, 'emptying that bin', 'emptyBin()')
        await noteTasks(ada, 'an entry of 1 MiB', 'largeEntry()')
      })
    }
  }
}

try {
  for (const name of values.only.split(',')) {
    await parts[name]?.()
    for (const [title, [compared, others]] of samples) {
      const [a, b] = [median(compared), median(others)]
      const ratio = others.length > 0 ? ` to ${b.toFixed(0)}, ${(a / b).toFixed(2)}` : ''
      console.log(`${title}: ${a.toFixed(0)}${ratio}`)
    }
    samples.clear()
  }
} finally {
  await Promise.all([site.close(), relay.stop()])
}

async function inNewBrowser(work: (browser: BareBrowser) => Promise<void>): Promise<void> {
  const browser = bareBrowser(join(folder, `profile-${++profiles}`))
  await work(browser).finally(() => browser.close())
}

async function load(browser: BareBrowser): Promise<BareTab> {
  const tab = await browser.open(site.resolvedUrls?.local[0] ?? '')
  await poll('the page', async () => (await tab.evaluate(`'historyPage' in globalThis`)) === true)
  return tab
}

/** Both browsers run at once, and so share whatever else the machine does. */
function withAndWithout(
  work: (ada: Device, hasHistory: boolean) => Promise<void>
): Promise<unknown> {
  return Promise.all([true, false].map(has => inNewGroup(has, ada => work(ada, has))))
}

function inNewGroup(hasHistory: boolean, work: (ada: Device) => Promise<void>): Promise<void> {
  return inNewBrowser(async browser => {
    const tab = await load(browser)
    const call: Device['call'] = expression => tab.evaluate(`historyPage.${expression}`)
    const measure: Device['measure'] = async expression => {
      await atRest(tab)
      return spentOn(browser, () => call(expression), { tracesCollections: true })
    }
    await work({ call, measure, link: String(await call(`create('${relay.url}', ${hasHistory})`)) })
  })
}
