/**
 * `npm run bench -- idle [--minutes 5]`: the requests of the starter in Chromium while nobody touches
 * it, with one list and with twenty. The last list is open, and the device has a keyring.
 *
 * A request is one by HTTP, a new WebSocket, or a frame other than a heartbeat. Heartbeats are
 * counted apart, because they wake no Durable Object.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { chromium } from 'playwright'
import { startRelay } from '../../src/entry/relay.ts'
import { heartbeat } from '../../src/relay-formats/frames.ts'
import { folderUntilExit } from '../setup/folders.ts'
import { launchOptions } from '../setup/launch.ts'
import { ListUser } from '../setup/groups/p2p-story.ts'
import { starterFor } from '../setup/groups/served-starter.ts'

const { minutes } = parseArgs({ options: { minutes: { type: 'string', default: '5' } } }).values
/** The count begins when the work of opening a list has ended. */
const settleMs = 15_000
/** The heartbeats of a mailbox's socket, and of the socket by which peers meet. */
const pings = [heartbeat.ping, JSON.stringify({ type: 'ping' })]

const mailboxes = { storage: folderUntilExit('idle'), files: true, push: true }
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
await using site = await starterFor(relay.url)
await using browser = await chromium.launch(launchOptions())
const [one, twenty] = await Promise.all([idleWith(1), idleWith(20)])
await relay.stop()
console.log(`In ${minutes} idle minutes:`)
console.table({ 'one list': one, 'twenty lists': twenty })

async function idleWith(lists: number): Promise<Record<string, number>> {
  const device = await browser.newContext({ viewport: { width: 390, height: 844 } })
  const user = new ListUser(await device.newPage())
  const none = { HTTP: 0, sockets: 0, frames: 0, heartbeats: 0 }
  const counts = { ...none }
  device.on('request', () => (counts.HTTP += 1))
  user.page.on('websocket', socket => {
    counts.sockets += 1
    socket.on('framesent', ({ payload }) => {
      counts[pings.includes(String(payload)) ? 'heartbeats' : 'frames'] += 1
    })
  })
  await user.page.goto(site.url)
  for (let list = 1; list <= lists; list++) {
    await user.createList(`List ${list}`, 'Tea')
    await user.follow('All lists')
  }
  await user.press('You and your devices', 'Link a device')
  await user.page.getByRole('textbox', { name: 'Link' }).waitFor()
  await user.page.reload()
  await user.follow(`List ${lists}`)
  await user.sees('Up to date')
  await sleep(settleMs)
  Object.assign(counts, none)
  await sleep(Number(minutes) * 60_000)
  return { requests: counts.HTTP + counts.sockets + counts.frames, ...counts }
}
