/**
 * The story of `npm run long -- box`. `run.ts` starts this file in new namespaces.
 *
 *     three Chromium profiles ── the box, 192.168.1.1 ── router ── two machines and a bucket, 203.0.113.1
 *
 * The cloud never dials the box. In the outage the router drops all packets, so no socket is closed.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { setDefaultCACertificates } from 'node:tls'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { chromium, type JSHandle, type Page } from 'playwright'
import { createKey } from '../../../src/entry/server.ts'
import { historyOf } from '../../../src/entry/teams.ts'
import { ensureBrowser } from '../../setup/browser.ts'
import { launchOptions } from '../../setup/launch.ts'
import {
  hireStaff,
  printError,
  startMachine,
  type MachineOptions
} from '../../setup/restaurant/machine.ts'
import { newOrder, team } from '../../setup/restaurant/model.ts'
import { poll } from '../../setup/poll.ts'
import { smallS3 } from '../../setup/buckets/small-s3.ts'
import { bundle } from '../../setup/tab-page.ts'
import { createInternet, serverIp } from '../networks/internet.ts'
import type { Tablet } from './page.ts'

const lifetimeMs = 20_000
const boxUrl = 'https://192.168.1.1:3000'
const bucketUrl = `https://${serverIp}:9000`
const machines = [3001, 3002].map(port => `http://${serverIp}:${port}`)
const session = { lifetimeMs }
/** The waiter of each order whose call has resolved. The cook cooks each of them once. */
const ledger = new Map<string, string>()
const hooked = new Set<unknown>()

const shell = (script: string): unknown => execFileSync('sh', ['-ec', script])
const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url))
const passed = (step: string): void => console.log(`ok  ${step}`)
const secondsSince = (ms: number): string => `${((performance.now() - ms) / 1000).toFixed(1)} s`
const setUplink = (isUp: boolean): unknown =>
  shell(`ip netns exec router sh -c 'echo ${Number(isUp)} > /proc/sys/net/ipv4/ip_forward'`)

function buildSite(): void {
  createInternet()
  shell(`for name in router box tablets; do ip netns add $name; ip -n $name link set lo up; done
    ip link add line type veth peer name wan netns router
    ip -n router link add lan type veth peer name wan netns box
    ip -n box link add lan type veth peer name wan netns tablets
    ip address add 198.51.100.1/24 dev line
    ip link set line up
    up() { ip -n $1 address add $3/24 dev $2; ip -n $1 link set $2 up; }
    up router wan 198.51.100.2; up router lan 192.168.0.1
    up box wan 192.168.0.2; up box lan 192.168.1.1
    up tablets wan 192.168.1.2
    ip route add 192.168.0.0/16 via 198.51.100.2
    ip -n router route add default via 198.51.100.1
    ip -n router route add 192.168.1.0/24 via 192.168.0.2
    ip -n box route add default via 192.168.0.1
    ip -n tablets route add default via 192.168.1.1
    ip netns exec box sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'`)
  setUplink(true)
  const browser = `#!/bin/sh\nexec ip netns exec tablets '${ensureBrowser()}' "$@"\n`
  writeFileSync('/run/browser', browser, { mode: 0o755 })
}

/** The bucket and the box share one certificate. */
function startBucket(): void {
  shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=restaurant \
    -addext subjectAltName=IP:${serverIp} -keyout /run/key.pem -out /run/cert.pem 2>&1`)
  const tls = { key: readFileSync('/run/key.pem'), cert: readFileSync('/run/cert.pem') }
  setDefaultCACertificates([tls.cert])
  const serve = smallS3()
  createTlsServer(tls, (request, response) => {
    for (const what of ['allow-origin', 'allow-methods', 'allow-headers', 'expose-headers'])
      response.setHeader(`access-control-${what}`, '*')
    if (request.method === 'OPTIONS') response.end()
    else serve(request, response)
  }).listen(9000, serverIp)
  Object.assign(process.env, {
    DYNAMESH_FILES: `${bucketUrl}/files/uploads`,
    NODE_EXTRA_CA_CERTS: '/run/cert.pem',
    AWS_ACCESS_KEY_ID: 'id',
    AWS_SECRET_ACCESS_KEY: 'key'
  })
}

async function startBox(): Promise<ChildProcess> {
  const options: MachineOptions = { data: '/run/box', machines, session, islandMs: 3_600_000 }
  const words = [process.execPath, pathOf('machine.ts'), '3000', JSON.stringify(options)]
  const child = spawn('ip', ['netns', 'exec', 'box', ...words], { stdio: [0, 1, 2, 'ipc'] })
  let isReady = false
  child.on('message', message => (message === 'ready' ? (isReady = true) : hooked.add(message)))
  await poll('the start of the box', () => isReady)
  return child
}

async function startCloud(port: number, options: Partial<MachineOptions>) {
  const machine = await startMachine(
    { data: `/run/${port}`, session, onError: printError, ...options },
    change => hooked.add(change)
  )
  machine.mesh.attach(createServer().listen(port, serverIp))
  return machine
}

async function openProfile(user: string, cookie = ''): Promise<Page> {
  const flags = ['--no-proxy-server', '--ignore-certificate-errors']
  const context = await chromium.launchPersistentContext(`/run/${user}`, {
    ...launchOptions(flags),
    executablePath: '/run/browser'
  })
  const [name = '', value = ''] = cookie.split('=')
  await context.addCookies([{ name, value, url: boxUrl }])
  context.setDefaultTimeout(120_000)
  const page = await context.newPage()
  await page.goto(boxUrl)
  return page
}

async function on<Result>(user: string, act: (tablet: Tablet, id: string) => Result, id = '') {
  const tablet: JSHandle<Tablet> = await (pages.get(user) as Page).evaluateHandle('tablet')
  return tablet.evaluate(act, id)
}

async function order(waiter: string): Promise<string> {
  const id = `order ${ledger.size + 1}`
  ledger.set(id, waiter)
  await on(waiter, (tablet, id) => tablet.order(id), id)
  return id
}

async function cook(id: string): Promise<void> {
  await poll(`${id} in the kitchen`, () => on('cyd', (it, id) => it.shown(id) !== undefined, id))
  await on('cyd', (tablet, id) => tablet.cook(id), id)
  await poll(`${id} is cooked`, () => on('ada', (it, id) => it.shown(id)?.cooked === 1, id))
}

async function serveGuests(forMs: number): Promise<void> {
  for (const untilMs = performance.now() + forMs; performance.now() < untilMs; await pause(1000))
    for (const waiter of ['ada', 'ben']) await cook(await order(waiter))
}

const isOnIsland = (): Promise<boolean> =>
  on('ada', tablet => tablet.session.peer.group().snapshot().isOnIsland === true)

buildSite()
startBucket()
process.env['DYNAMESH_KEY'] = createKey()
writeFileSync('/run/page.js', await bundle(pathOf('page.ts')))
const cloud = await startCloud(3001, { startAnew: true })
const cookies = await hireStaff(cloud)
await startCloud(3002, { machines })
const box = await startBox()
const pages = new Map<string, Page>()
for (const [user, cookie] of cookies) pages.set(user, await openProfile(user, cookie))
await serveGuests(2000)
passed(`${ledger.size} orders with the uplink`)

setUplink(false)
const cutAtMs = performance.now()
await cook(await order('ada'))
await poll('the page knows of the outage', isOnIsland)
passed(`the first order is cooked ${secondsSince(cutAtMs)} after the cut, and the page knows of it`)
await on('ada', tablet => tablet.session.actions.send('bill', 'order 1'))
const photo = await on('ada', tablet => tablet.photograph('the receipt'))
await cloud.mesh.teams.remove(team, 'ben')
await cloud.orders.put('delivery', newOrder('delivery'))
await serveGuests(2 * lifetimeMs)
passed(`${ledger.size} orders after two lifetimes of a ticket`)

const underWay = [order('ada'), order('ben')]
await Promise.race(underWay)
box.kill('SIGKILL')
await once(box, 'exit')
const unsent = await Promise.all([...underWay, order('ada')])
await startBox()
for (const id of unsent) await cook(id)
for (const page of pages.values()) await page.reload()
await serveGuests(2 * lifetimeMs)
assert.equal(await on('ada', tablet => tablet.session.actions.live().snapshot().waiting.length), 1)
assert.equal(await on('ben', tablet => tablet.read('order 1')), 'owners')
assert.ok(await isOnIsland())
passed(`${ledger.size} orders after a kill -9 of the box and a reload of each page; the bill waits`)

setUplink(true)
const backAtMs = performance.now()
passed(`the uplink was cut for ${secondsSince(cutAtMs)}`)
const isBenOut = async () => (await on('ben', it => it.read('order 1'))) === 'ERR_FORBIDDEN'
const isBenAway = () => on('ben', it => it.session.peer.status().connections.length === 0)
await poll('Ben loses his access', async () => (await isBenAway()) || isBenOut(), 20_000)
passed(`the removed waiter is out ${secondsSince(backAtMs)} after the link's return`)
await poll('a ticket without the team for Ben', isBenOut)
await cook(await order('ada'))
await poll('the order from the cloud', () => on('cyd', it => it.shown('delivery') !== undefined))
for (const user of ['ada', 'cyd'])
  await poll(`all work of ${user}`, () =>
    on(user, it => it.session.sync().snapshot() === 'on the server')
  )
assert.equal(await isOnIsland(), false)
assert.equal(await (await cloud.mesh.files.get(photo)).text(), 'the receipt')
passed(`the bill and the photo are through after ${secondsSince(backAtMs)}`)

for (const [id, waiter] of ledger) {
  await poll(`the hooks of ${id}`, () => [waiter, 'cyd'].every(by => hooked.has(`${id} by ${by}`)))
  await poll(
    `the history of ${id}`,
    async () => (await historyOf(cloud.orders, id).lines()).length >= 2
  )
  const lines = await historyOf(cloud.orders, id).lines()
  const authors = lines.filter(({ after }) => after?.billed !== 1).map(({ user }) => user)
  assert.deepEqual(authors, ['cyd', waiter], id)
}
// Without the box, only what has reached the cloud's disks can answer.
setUplink(false)
const { entries } = await cloud.orders.entries({ r: 2 })
const expected = [...ledger.keys()].map(
  id => [id, { ...newOrder(id), cooked: 1, billed: Number(id === 'order 1') }] as const
)
assert.deepEqual(
  new Map(entries.map(({ id, value }) => [id, { ...value }])),
  new Map([...expected, ['delivery', newOrder('delivery')]])
)
passed(`the cloud has each of ${ledger.size} orders once, with its history and its hook calls`)
process.exit()
