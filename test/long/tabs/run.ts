/**
 * `npm run long -- tabs [--stop-seconds 300]`: ten tabs write to one list. Their leader dies in
 * five ways, the browser is stopped and goes on, and the edge peer comes back with another identity
 * and an empty disk. Fails if an acknowledged write is missing or a tab saw an error.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { deaths, eventually, Site } from '../../setup/shared-tabs/site.ts'

const { values } = parseArgs({ options: { 'stop-seconds': { type: 'string', default: '300' } } })
const site = new Site()

async function underLoad(step: () => Promise<string>): Promise<void> {
  while (site.tabs.size < 10) await site.open()
  await site.inAll(() => app.write(1000))
  const happened = await step()
  await site.inAll(() => app.add())
  await site.verify()
  console.log(
    `${happened}; all ${site.acknowledged.size} items and ${site.counts.acknowledged} increments are in every tab and on the edge peer`
  )
}

async function stopBrowser(): Promise<string> {
  const devtools = await site.browser.browser()?.newBrowserCDPSession()
  const processes = (await devtools?.send('SystemInfo.getProcessInfo'))?.processInfo ?? []
  if (processes.length === 0) throw new Error('the processes of the browser were not found')
  try {
    for (const { id } of processes) process.kill(id, 'SIGSTOP')
    await pause(Number(values['stop-seconds']) * 1000)
  } finally {
    for (const { id } of processes) process.kill(id, 'SIGCONT')
  }
  return `browser stopped for ${values['stop-seconds']} s`
}

try {
  await site.start()
  const drawnMs: number[] = []
  while (site.tabs.size < 10) {
    drawnMs.push(Math.round(await (await site.open()).evaluate(() => app.drawnMs)))
    // A person opens one tab after the other.
    await pause(1000)
  }
  console.log(`from navigation to the list, tabs 1 to 10: ${drawnMs.join(', ')} ms`)
  for (const way of Object.keys(deaths) as (keyof typeof deaths)[])
    await underLoad(async () => {
      const { leadsMs, writesMs } = await site.killLeader(way)
      return `leader ${way}: another leads after ${leadsMs} ms, all have written after ${writesMs} ms`
    })
  await underLoad(stopBrowser)
  // Until the browser is an owner, the edge peer has the only replica.
  await eventually(async () =>
    site.edge.members().some(({ self, status }) => !self && status === 'up')
      ? undefined
      : 'the browser does not settle'
  )
  await underLoad(async () => {
    const lost = site.edge
    await lost.stop()
    await site.inAll(() => app.add())
    await site.startEdge()
    return 'edge peer replaced'
  })
  console.log(`errors in tabs: ${site.errors.length}`)
  process.exitCode = site.errors.length > 0 ? 1 : 0
} finally {
  for (const error of new Set(site.errors)) console.log(error)
  await site.stop()
}
