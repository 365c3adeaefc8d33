/**
 * The networks of `npm run long -- networks`, and what must hold in each. `run.ts` starts this file
 * in new namespaces.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { JSHandle, Page } from 'playwright'
import {
  createPeer,
  type IceServer,
  type Obstacle,
  type Peer,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import {
  createInternet,
  edgePorts,
  openHome,
  privateServerIp,
  proxyIdleMs,
  serverIp,
  setRouter,
  silentTunnelCut,
  startServers,
  turnUser,
  type Router
} from './internet.ts'
import type { Home, HomePage } from './page.ts'

interface Scenario {
  readonly name: string
  readonly router: Router
  readonly iceServers: readonly IceServer[]
  /** How the browsers must reach each other: directly, or relayed for this reason. */
  readonly expected: 'direct' | Obstacle['reason']
  readonly join?: string
  readonly afterwards?: (world: World) => Promise<void>
}

interface Tab {
  readonly page: Page
  readonly home: JSHandle<Home>
  readonly peerId: string
}

interface World {
  readonly options: PeerOptions
  readonly edges: Peer[]
  readonly a: Tab
  readonly b: Tab
}

const patienceMs = 90_000
const stun = [{ urls: `stun:${serverIp}` }]
const turn = [{ urls: [`turn:${serverIp}`, `turn:${serverIp}?transport=tcp`], ...turnUser }]
const wrongTurn = turn.map(server => ({ ...server, credential: 'wrong' }))
const scenarios: readonly Scenario[] = [
  {
    name: 'plain NAT on both sides, STUN',
    router: 'plain',
    iceServers: stun,
    expected: 'direct',
    afterwards: joinWithoutTls
  },
  {
    name: 'symmetric NAT on both sides, STUN',
    router: 'symmetric',
    iceServers: stun,
    expected: 'no-path',
    afterwards: restartEdges
  },
  {
    name: 'symmetric NAT on both sides, TURN',
    router: 'symmetric',
    iceServers: turn,
    expected: 'turn'
  },
  { name: 'no UDP, STUN', router: 'no-udp', iceServers: stun, expected: 'udp-blocked' },
  { name: 'no UDP, TURN over TCP', router: 'no-udp', iceServers: turn, expected: 'turn' },
  {
    name: 'no UDP, TURN with a wrong password',
    router: 'no-udp',
    iceServers: wrongTurn,
    expected: 'turn-failed'
  },
  {
    name: 'only a proxy that cuts idle connections',
    router: 'no-udp',
    iceServers: [],
    expected: 'no-stun',
    afterwards: idle
  },
  {
    name: 'an edge peer at a private address',
    router: 'plain',
    iceServers: stun,
    expected: 'direct',
    join: `https://${privateServerIp}`,
    afterwards: comeBack
  }
]

// The first process of a namespace has no default handlers.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130))
createInternet()
startServers(new URL((await serveTabPage(new URL('page.ts', import.meta.url))).url).port)
const browsers = await Promise.all([openHome(1), openHome(2)])
const chosen = scenarios.filter(({ name }) => name.includes(process.argv[2] ?? ''))
let failed = 0
for (const scenario of chosen) {
  console.log(`\n${scenario.name}`)
  await play(scenario).catch((error: unknown) => {
    failed++
    console.log(`  FAILED: ${String(error)}`)
  })
}
await Promise.all(browsers.map(browser => browser.close()))
console.log(`\n${chosen.length - failed} passed, ${failed} failed`)
process.exit(failed === 0 && chosen.length > 0 ? 0 : 1)

async function play({
  router,
  iceServers,
  expected,
  join = 'https://shop.example',
  afterwards
}: Scenario): Promise<void> {
  for (const n of [1, 2]) setRouter(n, router)
  const options = {
    cluster: 'shop',
    secret: randomBytes(32).toString('base64url'),
    storage: randomBytes(4).toString('hex'),
    iceServers
  }
  const edges = await startEdges(options)
  const pages = await Promise.all([browsers[0].newPage(), browsers[1].newPage()])
  try {
    const [a, b] = await Promise.all([
      openTab(pages[0], { ...options, join }),
      openTab(pages[1], { ...options, join })
    ])
    const pairs = [
      ...edges.flatMap(({ peerId }, index) => [
        report(`A to edge ${index + 1}`, a, peerId, 'direct'),
        report(`B to edge ${index + 1}`, b, peerId, 'direct')
      ]),
      report('A to B', a, b.peerId, expected),
      report('B to A', b, a.peerId, expected)
    ]
    assert.ok(
      (await Promise.all(pairs)).every(Boolean),
      `expected: edge peers direct, browsers ${expected}`
    )
    await works({ options, edges, a, b })
    await afterwards?.({ options, edges, a, b })
  } finally {
    await Promise.all([...pages.map(page => page.close()), ...edges.map(edge => edge.stop())])
  }
}

/** The first edge peer announces nothing: its URL must be enough. */
async function startEdges(options: PeerOptions): Promise<Peer[]> {
  const on = (port: number): PeerOptions => ({
    ...options,
    storage: `/run/${options.storage as string}-${port}`,
    listen: [`/ip4/127.0.0.1/tcp/${port}/ws`]
  })
  const first = await createPeer(on(edgePorts[0]))
  return [
    first,
    await createPeer({
      ...on(edgePorts[1]),
      join: first.status().addresses,
      announce: ['/dns4/second.example/tcp/443/wss']
    })
  ]
}

async function openTab(page: Page, options: PeerOptions): Promise<Tab> {
  await page.context().grantPermissions(['local-network-access'])
  await page.goto('https://app.example/', { timeout: patienceMs })
  const home = await page.evaluateHandle(
    given => (globalThis as unknown as HomePage).start(JSON.parse(given) as PeerOptions),
    JSON.stringify(options)
  )
  return { page, home, peerId: await home.evaluate(({ peer }) => peer.peerId) }
}

/** Polls, because a link that improves fires no event. False if the time runs out. */
async function becomes(holds: () => Promise<boolean>): Promise<boolean> {
  for (const end = performance.now() + patienceMs; performance.now() < end; await pause(200))
    if (await holds()) return true
  return false
}

/** Prints the link once it is as expected, or else as it is in the end. */
async function report(
  pair: string,
  from: Tab,
  to: string,
  expected: Scenario['expected']
): Promise<boolean> {
  const read = () => from.home.evaluate(({ links }, peer) => links[peer], to)
  const isExpected = await becomes(() =>
    read().then(link => (link?.way === 'relayed' ? link.obstacle?.reason : link?.way) === expected)
  )
  const { way = 'none', obstacle, firstMs = 0, presentMs = 0 } = (await read()) ?? {}
  const earlier = firstMs < presentMs ? ` (through an edge peer after ${seconds(firstMs)})` : ''
  const how =
    way === 'none' ? 'not at all' : `${way.padEnd(7)} after ${seconds(presentMs)}${earlier}`
  console.log(`  ${pair.padEnd(12)} ${how}  ${obstacle?.message ?? ''}`.trimEnd())
  return isExpected
}

/** Both browsers have two relays and reach all members, and one reads what the other wrote. */
async function works({ a, b, edges }: World): Promise<void> {
  const relays = edges.map(({ peerId }) => `${peerId}/p2p-circuit`)
  for (const { home } of [a, b]) {
    const status = () => home.evaluate(({ peer }) => peer.status())
    const isWhole = await becomes(async () => {
      const { addresses, connections } = await status()
      return connections.length === 3 && relays.every(relay => addresses.join().includes(relay))
    })
    assert.ok(isWhole, `a relay or a connection is missing: ${JSON.stringify(await status())}`)
  }
  const key = randomBytes(4).toString('hex')
  await a.home.evaluate(
    async ({ peer }, key) =>
      void (await peer.put(key, undefined, 'milk', { w: 2, timeoutMs: 30_000 })),
    key
  )
  const read = () =>
    b.home.evaluate(
      async ({ peer }, key) => (await peer.get(key, { r: 2, timeoutMs: 30_000 })).texts,
      key
    )
  assert.deepEqual(await read(), ['milk'])
}

async function idle(world: World): Promise<void> {
  const closes = () =>
    Promise.all([world.a, world.b].map(({ home }) => home.evaluate(each => each.closes)))
  const [before, beginMs] = [await closes(), performance.now()]
  await silentTunnelCut()
  console.log(`  the proxy cut a silent tunnel after ${seconds(performance.now() - beginMs)}`)
  await pause(proxyIdleMs / 4)
  assert.deepEqual(await closes(), before)
  console.log(
    `  no peer lost a connection in ${seconds(performance.now() - beginMs)} without a request`
  )
  await works(world)
}

async function restartEdges(world: World): Promise<void> {
  await Promise.all(world.edges.splice(0).map(edge => edge.stop()))
  const reasons = () =>
    world.a.home.evaluate(({ peer }) => peer.status().links.map(({ obstacle }) => obstacle?.reason))
  assert.ok(
    await becomes(
      async () => (await reasons()).map(String).toSorted().join() === 'no-answer,no-answer,no-relay'
    )
  )
  console.log(`  without edge peers, A says of the members: ${(await reasons()).join(', ')}`)
  world.edges.push(...(await startEdges(world.options)))
  const beginMs = performance.now()
  await works(world)
  console.log(
    `  all connections and both relays are back ${seconds(performance.now() - beginMs)} after the edge peers`
  )
}

async function comeBack(world: World): Promise<void> {
  const a = await openTab(world.a.page, world.options)
  console.log('  A is loaded again, without join:')
  assert.ok(await report('A to edge 1', a, world.edges[0]?.peerId ?? '', 'direct'))
  await works({ ...world, a })
}

async function joinWithoutTls({ a, options }: World): Promise<void> {
  const join = ['http://shop.example', '/dns4/shop.example/tcp/80/ws']
  const { home } = await openTab(a.page, { ...options, storage: 'memory', join, timeoutMs: 100 })
  const failures = () => home.evaluate(({ peer }) => peer.status().joinFailures)
  assert.ok(
    await becomes(
      async () =>
        (await failures()).filter(({ reason }) => reason === 'not-https').length === join.length
    )
  )
  console.log(`  joining without TLS: ${(await failures())[0]?.message ?? ''}`)
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
