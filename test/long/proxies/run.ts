/**
 * `npm run long -- proxies [word]`: pages in Chromium use three edge peers through one address of a
 * real nginx and a real Caddy, with the configurations of `src/cli/deploy/` and TLS. A word picks
 * the cases whose name has it.
 */
import assert from 'node:assert/strict'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium, type JSHandle } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import {
  authorityOf,
  createKey,
  issueTicket,
  type TicketOptions
} from '../../../src/entry/nodejs.ts'
import {
  allReady,
  cluster,
  startCaddy,
  startEdges,
  startNginx,
  type Edge,
  type Site
} from '../../setup/links/balanced-edges.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { newFolder } from '../../setup/folders.ts'
import { launchOptions } from '../../setup/launch.ts'
import type { Proxy } from '../../setup/links/local-proxies.ts'
import { poll } from '../../setup/poll.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import type { ShopPage, Visit } from './page.ts'

type Visitor = JSHandle<Visit>

interface Case {
  readonly name: string
  readonly proxy: (site: Site) => Promise<Proxy>
  readonly check: (site: Site) => Promise<void>
}

const withoutUpgrade = (site: Site): Promise<Proxy> =>
  startNginx(site, text => text.replace(/proxy_set_header Upgrade .*/, ''))
const cases: readonly Case[] = [
  { name: 'nginx, clients', proxy: startNginx, check: clientsGoOn },
  { name: 'nginx, members', proxy: startNginx, check: membersMeet },
  { name: 'nginx, mistakes', proxy: withoutUpgrade, check: mistakesAreNamed },
  { name: 'Caddy, clients', proxy: startCaddy, check: clientsGoOn },
  { name: 'Caddy, members', proxy: startCaddy, check: membersMeet }
]
const host = 'shop.example'
const asClient = { grants: [{ prefix: 'count', read: true, write: true }] }

ensurePrograms({ nginx: 'nginx', caddy: 'caddy', openssl: 'openssl' })
const key = createKey()
const script = await pageScript()
const browser = await chromium.launch(
  launchOptions([`--host-resolver-rules=MAP ${host} 127.0.0.1`, '--no-proxy-server'])
)
const word = process.argv.slice(2).find(each => !each.startsWith('--')) ?? ''
const chosen = cases.filter(({ name }) => name.includes(word))
let failed = 0
for (const each of chosen) await play(each)
await browser.close()
console.log(`\n${chosen.length - failed} passed, ${failed} failed`)
process.exit(failed === 0 && chosen.length > 0 ? 0 : 1)

async function pageScript(): Promise<string> {
  const served = await serveTabPage(new URL('page.ts', import.meta.url))
  return (await fetch(`${served.url}tab.js`)).text().finally(() => served.close())
}

async function play({ name, proxy: start, check }: Case): Promise<void> {
  console.log(`\n${name}`)
  const folder = newFolder('proxies')
  mkdirSync(join(folder, 'site'))
  writeFileSync(
    join(folder, 'site/index.html'),
    '<!doctype html><meta charset="utf-8"><script type="module" src="/page.js"></script>'
  )
  writeFileSync(join(folder, 'site/page.js'), script)
  const edges = await startEdges(folder, key, 3)
  const [port = 0] = await freePorts('127.0.0.1', 1)
  const site = { folder, host, port, edges }
  const proxy = await start(site)
  const isRight = await check(site)
    .then(() =>
      assert.deepEqual(
        edges.flatMap(({ process }) => process.complaints),
        []
      )
    )
    .then(
      () => true,
      (error: unknown) => {
        console.log(`  FAILED: ${String(error)}\n  The logs are in ${folder}.`)
        return false
      }
    )
  await Promise.all(browser.contexts().map(context => context.close()))
  await Promise.all([proxy.stop(), ...edges.map(({ process }) => process.end())])
  if (isRight) rmSync(folder, { recursive: true })
  else failed++
}

/** A page on a device of its own. */
async function openPage({ port }: Site, terms: Partial<TicketOptions>, path = '/mesh') {
  const page = await browser.newPage({ ignoreHTTPSErrors: true })
  await page.exposeFunction('ticketOf', (peerId: string) =>
    issueTicket(key, { cluster, peerId, ...terms })
  )
  // Caddy listens a moment before it has its certificate.
  await poll('the page', () => page.goto(`https://${host}:${port}/`).then(Boolean, () => false))
  assert.match(
    (await page.evaluate(async () => (await fetch('/')).headers.get('content-security-policy'))) ??
      '',
    /^default-src 'self'/
  )
  const options = {
    cluster,
    authority: authorityOf(key),
    storage: 'shop',
    settleMs: 0,
    join: `https://${host}:${port}${path}`
  }
  return { page, options }
}

async function open(site: Site, terms: Partial<TicketOptions>, path?: string): Promise<Visitor> {
  const { page, options } = await openPage(site, terms, path)
  return page.evaluateHandle(given => (globalThis as unknown as ShopPage).visit(given), options)
}

/**
 * Starts a client that runs at ten times its quota. The function that it returns checks that the
 * client was held to it.
 */
async function startGreedy(site: Site): Promise<() => Promise<void>> {
  const requestsPerSecond = 5
  const { page, options } = await openPage(site, {
    grants: [{ prefix: 'greed', read: true, write: true }],
    limits: { requestsPerSecond }
  })
  const beginMs = performance.now()
  const flood = [options, 10 * requestsPerSecond] as const
  const outcomes = await page.evaluateHandle(
    given => (globalThis as unknown as ShopPage).flood(...given),
    flood
  )
  return async () => {
    const [seen, seconds] = [await outcomes.jsonValue(), (performance.now() - beginMs) / 1000]
    console.log(
      `  a client with a quota of ${requestsPerSecond} a second got in ${seconds.toFixed(0)} s: ${JSON.stringify(seen)}`
    )
    const { served = 0, ERR_OVERLOADED: refused = 0 } = seen
    // Each restart gives it a new burst.
    assert.ok(
      served > 0 && served < 2 * requestsPerSecond * seconds && refused > served,
      'it was not held to its quota'
    )
  }
}

/**
 * Two clients edit all the time, while each edge peer is killed and started again, and then the
 * gateway of one hangs. A third floods.
 */
async function clientsGoOn(site: Site): Promise<void> {
  const pages = [await open(site, asClient), await open(site, asClient)] as const
  const checkGreedy = await startGreedy(site)
  for (const page of pages) await page.evaluate(visit => visit.work())
  console.log(`  all are up: ${await seeEachOther(pages)}`)
  for (const left = site.edges.map(edge => edge.process); left.length > 0;) {
    // A gateway goes first, so that the pages must move.
    const connections = (await Promise.all(pages.map(connectionsOf))).flat()
    const index = left.findIndex(({ peerId }) => connections.some(({ peer }) => peer === peerId))
    const process = left.splice(index, 1)[0] ?? assert.fail()
    const gateways = connections.filter(({ peer }) => peer === process.peerId)
    await process.kill()
    console.log(
      `  ${process.name}, the gateway of ${gateways.length}, is killed: ${await seeEachOther(pages)}`
    )
    await process.start()
    await allReady(site.edges)
  }
  const [gateway] = await connectionsOf(pages[0])
  const hanging =
    site.edges.find(({ process }) => process.peerId === gateway?.peer)?.process ??
    assert.fail('the page has no gateway')
  hanging.pause()
  console.log(
    `  ${hanging.name}, a gateway, hangs: ${await seeEachOther(pages).finally(() => hanging.resume())}`
  )
  await countedOnce(site, pages)
  await checkGreedy()
  for (const page of pages) {
    const connections = await connectionsOf(page)
    assert.ok(connections.length <= 2, `a client has ${connections.length} connections`)
    for (const { address } of connections)
      assert.ok(address.includes(`/${host}/`), `${address} is not the proxy`)
  }
}

/** Two pages that own partitions must reach every member, also one that has restarted. */
async function membersMeet(site: Site): Promise<void> {
  const pages = [
    await open(site, { role: 'replica' }),
    await open(site, { role: 'replica' })
  ] as const
  const reachAll = async (): Promise<void> => {
    for (const page of pages)
      await poll('three edge peers through the proxy, and the other page', async () => {
        const connections = await connectionsOf(page)
        // After a restart, WebRTC through another edge peer may come first. The WebSocket then
        // replaces it.
        const proxied = connections.filter(
          ({ peer, address }) => isEdge(site.edges, peer) && address.includes(`/${host}/`)
        )
        return connections.length === 4 && proxied.length === 3
      }).catch(async () =>
        assert.fail(`a page has only ${JSON.stringify(await connectionsOf(page))}`)
      )
  }
  await reachAll()
  for (const page of pages) await page.evaluate(visit => visit.work())
  console.log(`  each page reaches all edge peers and the other page: ${await seeEachOther(pages)}`)
  // Without a server, a device can edit only what it has read.
  for (const page of pages)
    await poll('an edit in every list', () => page.evaluate(visit => visit.hasAllLists()))
  for (const { process } of site.edges) await process.kill()
  for (const { process } of site.edges) await process.start()
  await reachAll()
  console.log(`  and again after all edge peers were killed: ${await seeEachOther(pages)}`)
  await countedOnce(site, pages)
}

async function mistakesAreNamed(site: Site): Promise<void> {
  for (const [path, reason] of [
    ['/mesh', 'no-upgrade'],
    ['/mash', 'wrong-path']
  ] as const) {
    const page = await open(site, asClient, path)
    const obstacle = () => page.evaluate(({ peer }) => peer.status().joinFailures[0])
    let named = await obstacle()
    await poll(reason, async () => (named = await obstacle())?.reason === reason)
    console.log(`  ${reason}: ${named?.message}`)
  }
}

/** Waits until the watches of each page show edits that the other page has made since this call. */
async function seeEachOther(pages: readonly [Visitor, Visitor]): Promise<string> {
  const beginMs = performance.now()
  const before = await Promise.all(pages.map(page => page.evaluate(visit => visit.made)))
  for (const [index, page] of pages.entries())
    await poll('the edits of the other page', () =>
      page.evaluate((visit, others) => visit.shown() - visit.made > others, before[1 - index] ?? 0)
    )
  return `each shows new edits of the other after ${((performance.now() - beginMs) / 1000).toFixed(1)} s`
}

/**
 * The pages, and a newcomer that has only the word of the edge peers, must show as many edits as
 * were made.
 */
async function countedOnce(site: Site, pages: readonly Visitor[]): Promise<void> {
  for (const page of pages) await page.evaluate(visit => visit.rest())
  const made = await madeBy(pages)
  for (const page of pages)
    await poll('the outbox', () =>
      page.evaluate(({ peer }) => peer.sync().snapshot() === 'on the server')
    )
  for (const page of [...pages, await open(site, asClient)]) {
    // If they never come, the assertion says what the page has instead.
    await poll(`${made} edits`, () =>
      page.evaluate((visit, all) => visit.shown() >= all || visit.errors.length > 0, made)
    ).catch(() => {})
    const seen = await page.evaluate(visit => ({
      shown: visit.shown(),
      errors: visit.errors,
      blocked: visit.blocked
    }))
    assert.deepEqual(seen, { shown: made, errors: [], blocked: [] })
  }
  console.log(
    `  ${made} edits, each counted once; no call failed, and the security policy blocked nothing`
  )
}

async function madeBy(pages: readonly Visitor[]): Promise<number> {
  return (await Promise.all(pages.map(page => page.evaluate(visit => visit.made)))).reduce(
    (sum, made) => sum + made
  )
}

function connectionsOf(page: Visitor) {
  return page.evaluate(({ peer }) => peer.status().connections)
}

function isEdge(edges: readonly Edge[], peer: string): boolean {
  return edges.some(({ process }) => process.peerId === peer)
}
