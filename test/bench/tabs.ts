/**
 * `npm run bench -- tabs [--seconds 60]`: what twenty visits a minute cost two edge peers with 2 MB
 * of data, and a tab that stays. Each visitor is a new device that reads, writes, and closes after
 * six seconds. Empty pages show what opening tabs costs the machine, and `settleMs: 0` what
 * settling saves. Bytes are those of the messages that the edge peers send.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Writer } from '../../src/dynamo/core/bytes/codec.ts'
import { nodejsPlatform, type Peer } from '../../src/entry/nodejs.ts'
import { readMessage, writeMessage } from '../../src/dynamo/protocol/wire/messages.ts'
import { PublicPeer } from '../../src/store/peer/peer.ts'
import { startPeer } from '../../src/store/peer/service/start.ts'
import type { Inspection } from '../../src/store/engine/runtime/platform.ts'
import { newFolder } from '../setup/folders.ts'
import { pollEvery } from '../setup/poll.ts'
import { serveTabPage } from '../setup/tab-page.ts'
import { bareBrowser, type BareTab } from './browser/bare-browser.ts'
import type { visitor } from './browser/visitor.ts'

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '60' } } })
const [everyMs, visitMs] = [3000, 6000]
const visits = Math.ceil((Number(values.seconds) * 1000) / everyMs)
const folder = newFolder('tabs')
const site = await serveTabPage(new URL('browser/visitor.ts', import.meta.url))
const browser = bareBrowser(join(folder, 'browser'))
const edges: Peer[] = []
let sent = { all: 0, moved: 0 }

const inspection: Inspection = {
  readMessage,
  starts: () => undefined,
  hides: () => false,
  threw: console.error,
  performs: effect => {
    if (effect.kind !== 'send') return true
    const out = new Writer()
    writeMessage(out, effect.message)
    sent.all += out.view().length
    if (effect.message.type === 'handoff') sent.moved += out.view().length
    return true
  }
}

const shared = (): object => ({
  cluster: 'tabs',
  join: edges.flatMap(edge => edge.status().addresses)
})

async function until(isSo: () => unknown): Promise<void> {
  await pollEvery(10, 'the tabs', async () => (await isSo()) === true)
}

async function start(tab: BareTab, how: 'visit' | 'stay', options: object): Promise<unknown> {
  await until(() => tab.evaluate('globalThis.visitor !== undefined'))
  return tab.evaluate(
    `visitor.${how}(${JSON.stringify({ ...shared(), storage: crypto.randomUUID(), ...options })})`
  )
}

/**
 * Returns the milliseconds from closing the tab until both edge peers know. Without options the
 * page is empty.
 */
async function visit(number: number, options: object | undefined): Promise<number> {
  await pause(number * everyMs)
  const tab = await browser.open(options === undefined ? 'data:text/html,' : site.url)
  const [peerId] = await Promise.all([options && start(tab, 'visit', options), pause(visitMs)])
  const closedMs = performance.now()
  await tab.close()
  await until(() =>
    edges.every(edge => edge.status().connections.every(({ peer }) => peer !== peerId))
  )
  return performance.now() - closedMs
}

function spread(timesMs: readonly number[]): string {
  return [0.5, 0.99]
    .map(share => timesMs.toSorted((a, b) => a - b)[Math.floor(timesMs.length * share)]?.toFixed(1))
    .join(' / ')
}

async function round(staying: BareTab, options?: object): Promise<object> {
  await staying.evaluate('visitor.takeTimes()')
  sent = { all: 0, moved: 0 }
  const goodbyesMs = await Promise.all(
    Array.from({ length: visits }, (_, number) => visit(number, options))
  )
  const { put, get, failed } = (await staying.evaluate('visitor.takeTimes()')) as ReturnType<
    typeof visitor.takeTimes
  >
  console.error(`${visits} visits done, ${sent.moved} bytes moved`)
  return {
    'kB moved': Math.round(sent.moved / 1000),
    'kB sent': Math.round(sent.all / 1000),
    'put ms, p50 / p99': spread(put),
    'get ms, p50 / p99': spread(get),
    failed: failed.length,
    'slowest goodbye ms': Math.round(Math.max(...goodbyesMs)),
    'members after': edges[0]?.status().members
  }
}

try {
  for (const name of ['one', 'other']) {
    const options = {
      ...shared(),
      storage: join(folder, name),
      listen: ['/ip4/127.0.0.1/tcp/0/ws']
    }
    edges.push(new PublicPeer(await startPeer({ ...nodejsPlatform(), inspection }, options)))
  }
  for (let number = 0; number < 1000; number++)
    await edges[0]?.put(`key-${number}`, null, new Uint8Array(2000))
  const staying = await browser.open(site.url)
  await start(staying, 'stay', { settleMs: 0 })
  await until(() =>
    edges.every(edge => edge.members().filter(({ status }) => status === 'up').length === 3)
  )
  console.table({
    'empty pages': await round(staying),
    visitors: await round(staying, {}),
    'visitors, settleMs: 0': await round(staying, { settleMs: 0 })
  })
} finally {
  await browser.close()
  site.close()
  await Promise.all(edges.map(edge => edge.stop()))
  await rm(folder, { recursive: true, force: true, maxRetries: 3 })
}
