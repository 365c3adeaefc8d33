/**
 * `npm run bench -- group-files [--rounds 7] [--photos 1000] [--round-trip-ms 100]`: what photos cost
 * a newcomer, and what an upload costs an edit on a link of 400 kbit/s.
 */
import { join } from 'node:path'
import { Transform } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { build, preview } from 'vite'
import { startRelay } from '../../src/entry/relay.ts'
import { folderUntilExit } from '../setup/folders.ts'
import { poll } from '../setup/poll.ts'
import { printMedians } from '../setup/table.ts'
import { tcpProxy } from '../setup/links/tcp-proxy.ts'
import { bareBrowser } from './browser/bare-browser.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '7' },
    photos: { type: 'string', default: '1000' },
    'round-trip-ms': { type: 'string', default: '100' }
  }
})
const folder = folderUntilExit('group-files')
const root = fileURLToPath(new URL('group-files', import.meta.url))
const config = {
  root,
  configFile: false,
  logLevel: 'error',
  build: { outDir: join(folder, 'site') }
} as const
await build(config)
const site = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } })
const { port } = new URL(site.resolvedUrls?.local[0] ?? '')
const mailboxes = { storage: join(folder, 'relay'), files: true }
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
const relayPort = Number(new URL(relay.url).port)
let receivedBytes = 0
const counted = await tcpProxy(relayPort, (client, server) => {
  server.on('data', (bytes: Buffer) => (receivedBytes += bytes.length))
  client.pipe(server).pipe(client)
})
const [up, down] = [queue(), queue()]
const slow = await tcpProxy(relayPort, (client, server) => {
  client.pipe(up()).pipe(server).pipe(down()).pipe(client)
})
const browser = bareBrowser(join(folder, 'profile'))
try {
  await newcomers()
  await edits()
} finally {
  for (const proxy of [counted, slow]) proxy.close()
  await Promise.all([browser.close(), site.close(), relay.stop()])
}

async function newcomers(): Promise<void> {
  const pages = []
  for (const name of ['plain', 'photos']) {
    const fill = `screens.fill('http://127.0.0.1:${counted.port}', ${values.photos}, ${name === 'photos'})`
    pages.push({
      name,
      link: String(await visit(name, '', fill)),
      costs: [] as { ms: number; kb: number }[]
    })
  }
  for (let round = 0; round < Number(values.rounds); round++)
    for (const { name, link, costs } of pages) {
      receivedBytes = 0
      const ms = Number(await visit(`${name}-${round}`, link, 'screens.firstRows'))
      costs.push({ ms, kb: receivedBytes / 1000 })
    }
  printMedians(
    `a newcomer to ${values.photos} entries. "plain" has only their references, and not the option files`,
    { ms: 'time until the list is shown, ms', kb: 'bytes from the relay, kB' },
    pages.map(({ name, costs }) => [name, costs])
  )
}

async function edits(): Promise<void> {
  const { alone, beside, kbits } = (await visit(
    'photos-editor',
    '',
    `screens.edits('http://127.0.0.1:${slow.port}', 25)`
  )) as { alone: number[]; beside: number[]; kbits: number }
  const rowOf = (delaysMs: number[]) =>
    delaysMs.map(ms => ({ ms, slowestMs: Math.max(...delaysMs) }))
  printMedians(
    `an edit at 400 kbit/s, with a round trip of ${values['round-trip-ms']} ms`,
    { ms: 'time until the mailbox has it, ms', slowestMs: 'the slowest of 25, ms' },
    [
      ['alone', rowOf(alone)],
      ['beside an upload', rowOf(beside)]
    ]
  )
  console.log(`The upload got ${kbits.toFixed(0)} kbit/s meanwhile.`)
}

/** One direction of the link. All connections share one queue, so no packet overtakes another. */
function queue(): () => Transform {
  let freeAtMs = 0
  return () =>
    new Transform({
      transform(bytes: Buffer, _encoding, done) {
        const nowMs = performance.now()
        freeAtMs = Math.max(freeAtMs, nowMs) + (bytes.length * 8) / 400
        setTimeout(() => this.push(bytes), freeAtMs - nowMs + Number(values['round-trip-ms']) / 2)
        done()
      },
      flush(done) {
        setTimeout(
          done,
          Math.max(freeAtMs - performance.now(), 0) + Number(values['round-trip-ms'])
        )
      }
    })
}

/** Each host name has a storage and a cache of its own. */
async function visit(user: string, link: string, screen: string): Promise<unknown> {
  const tab = await browser.open(`http://${user}.localhost:${port}/${link}`)
  await poll('the page', async () => (await tab.evaluate(`'screens' in globalThis`)) === true)
  const result = await tab.evaluate(screen)
  await tab.close()
  return result
}
