/** The story of `npm run long -- homes`. `homes-run.ts` starts this file in new namespaces. */
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { chromium } from 'playwright'
import type { Peer } from '../../../src/entry/nodejs.ts'
import { Shell } from '../../setup/followed-page.ts'
import { serveFriendsPage, Visit } from '../../setup/groups/friends-page.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'
import {
  buildHome,
  createInternet,
  serverIp,
  setRouter,
  startCoturn,
  type Router
} from './internet.ts'
import { addDelay, changeAddress, limitRate } from './mobile.ts'

/** In the page. */
declare const peer: Peer

const people = ['ada', 'ben', 'cara', 'dan', 'eve', 'copy'] as const
type Person = (typeof people)[number]

interface Network {
  readonly routerOf: (person: Person) => Router
  /** How Ben reaches Cara, and how he reaches Dan. */
  readonly ways: readonly string[]
}

const networks: Readonly<Record<string, Network>> = {
  udp: { routerOf: () => 'plain', ways: ['direct', 'direct'] },
  'no-udp': { routerOf: () => 'no-udp', ways: ['relayed', 'relayed'] },
  mixed: {
    routerOf: person => (person === 'dan' ? 'no-udp' : 'plain'),
    ways: ['direct', 'relayed']
  }
}

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '1' },
    only: { type: 'string' },
    kbits: { type: 'string', default: '256' },
    'round-trip-ms': { type: 'string', default: '0' }
  }
})
const minutes = Number(values.minutes)
const roundTripMs = Number(values['round-trip-ms'])
const chosen = Object.entries(networks).filter(([name]) => name === (values.only ?? name))
assert.ok(minutes >= 0 && chosen.length > 0, 'Usage: homes [--minutes N] [--only udp|no-udp|mixed]')

const dynamesh = `'${process.execPath}' '${join(projectFolder, 'dist/cli/main.js')}'`
const relayPort = 4310
const homeOf = (person: Person): number => people.indexOf(person) + 1
const isListening = (port: number): Promise<boolean> =>
  fetch(`http://127.0.0.1:${port}/health`).then(
    () => true,
    () => false
  )

async function startRelay(): Promise<Shell> {
  const started = new Shell('/run', `exec ${dynamesh} relay --no-mailboxes --port ${relayPort}`)
  await poll('the relay', () => isListening(relayPort))
  return started
}

/** The page is on port 443, and the relay on 8443. */
async function startCaddy(pageHost: string): Promise<void> {
  const siteOf = (port: number, to: string): string =>
    `:${port} {\ntls site.pem site.key\nreverse_proxy ${to}\n}\n`
  writeFileSync(
    '/run/Caddyfile',
    `{\nadmin off\nauto_https off\n}\n${siteOf(443, pageHost)}${siteOf(8443, `127.0.0.1:${relayPort}`)}`
  )
  const caddy = new Shell(
    '/run',
    `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=example -addext subjectAltName=IP:${serverIp} -keyout site.key -out site.pem
    exec caddy run`,
    { XDG_DATA_HOME: '/run', XDG_CONFIG_HOME: '/run' }
  )
  await poll('Caddy', () => caddy.hasPrinted('serving initial configuration'))
}

/** Playwright cannot drive Debian's Firefox, so only the other pages tell what it does. */
function startFirefox(profile: string, link: string): Shell {
  const { fingerprint256 } = new X509Certificate(readFileSync('/run/site.pem'))
  const exception = (port: number): string =>
    `${serverIp}:${port}:\tOID.2.16.840.1.101.3.4.2.1\t${fingerprint256}\t\n`
  mkdirSync(profile)
  writeFileSync(join(profile, 'cert_override.txt'), [443, 8443].map(exception).join(''))
  writeFileSync(join(profile, 'user.js'), 'user_pref("network.proxy.type", 0);')
  const firefox = `firefox-esr --headless --no-remote --profile . "$LINK"`
  return new Shell(profile, `exec ip netns exec home${homeOf('eve')} ${firefox}`, {
    HOME: profile,
    LINK: link
  })
}

/** Returns a function that lists the links which these pages have lost since. */
async function watchDrops(visits: readonly Visit[]): Promise<() => Promise<readonly string[]>> {
  const logs = await Promise.all(
    visits.map(({ page }) =>
      page.evaluateHandle(others => {
        const log: string[] = []
        const note = (what: string): void =>
          void log.push(`${new Date().toISOString()} ${peer.peerId}: ${what}`)
        const directPeers = (): readonly string[] =>
          peer.status().links.flatMap(link => (link.way === 'direct' ? [link.peer] : []))
        let before = directPeers()
        peer.addEventListener('connection:closed', ({ detail }) =>
          note(`closed ${JSON.stringify(detail)}`)
        )
        peer.group().subscribe(({ online }) => {
          if (online.length < others) note(`only ${online.length} online`)
        })
        setInterval(() => {
          const now = directPeers()
          for (const id of before) if (!now.includes(id)) note(`the direct link to ${id} has ended`)
          before = now
        }, 1000)
        return log
      }, visits.length + 1)
    )
  )
  return async () => (await Promise.all(logs.map(log => log.jsonValue()))).flat()
}

async function tellStory(name: string, { routerOf, ways }: Network): Promise<void> {
  for (const person of people) setRouter(homeOf(person), routerOf(person))
  const visits: Visit[] = []
  const visit = async (person: Person, address: string): Promise<Visit> => {
    const profile = await chromium.launchPersistentContext(
      `/run/${name}-${person}`,
      homes.get(person)
    )
    const opened = await Visit.open(profile, address)
    visits.push(opened)
    return opened
  }
  let sinceMs = performance.now()
  const passed = (step: string): void => {
    console.log(`ok  ${name}: ${step} (${((performance.now() - sinceMs) / 1000).toFixed(1)} s)`)
    sinceMs = performance.now()
  }
  let relay = await startRelay()

  const ada = await visit('ada', `https://${serverIp}/`)
  for (const title of ['tea', 'milk']) await ada.add(title)
  await ada.says('Others online: 0. Some edits are only on this device.')
  const link = await ada.link()
  let [ben, cara] = await Promise.all([visit('ben', link), visit('cara', link)])
  for (const each of [ben, cara]) await each.lists('tea', 'milk')
  await ada.says('Others online: 2. You have no unshared edits.')
  passed('Ada founds a list, and two friends get it')

  await ada.close()
  await cara.add('jam')
  await ben.lists('tea', 'milk', 'jam')
  await ben.says('Others online: 1.')
  passed('the founder leaves for good')

  await Promise.all([ben.close(), cara.close()])
  ben = await visit('ben', link)
  await ben.lists('tea', 'milk', 'jam')
  await ben.remove('milk')
  await ben.close()
  cara = await visit('cara', link)
  await cara.add('rice')
  await cara.lists('tea', 'milk', 'jam', 'rice')
  ben = await visit('ben', link)
  const titles = ['tea', 'jam', 'rice']
  for (const each of [ben, cara]) await each.lists(...titles)
  passed('everybody leaves, edits alone, and returns')

  await relay.stop('SIGKILL')
  await ben.add('salt')
  titles.push('salt')
  relay = await startRelay()
  await cara.lists(...titles)
  passed('the relay is killed, and restarts')

  const copy = new Shell(
    '/run',
    `exec ip netns exec home${homeOf('copy')} ${dynamesh} start --data ${name}-copy`,
    {
      DYNAMESH_INVITE: link,
      NODE_EXTRA_CA_CERTS: '/run/site.pem'
    }
  )
  for (const each of [ben, cara]) await each.says('Others online: 2.')
  await poll('the copy has stored the list', async () => {
    const keys = new Shell('/run', `${dynamesh} keys --data ${name}-copy`)
    await keys.ended
    const ids = await ben.page.evaluate(async () =>
      (await peer.range('items')).entries.map(({ itemText }) => itemText)
    )
    return ids.every(id => keys.output.includes(String(id)))
  })
  passed('a Node.js peer joins by the link')

  await Promise.all([ben.close(), cara.close()])
  await relay.stop()
  relay = await startRelay()
  const dan = await visit('dan', link)
  await dan.lists(...titles)
  passed('after another restart, a newcomer gets the list from that peer alone')

  ;[ben, cara] = await Promise.all([visit('ben', link), visit('cara', link)])
  const online = [ben, cara, dan]
  for (const each of online) await each.says('Others online: 3.')
  const reachesAsExpected = async (): Promise<void> => {
    for (const [at, other] of [cara, dan].entries()) {
      const peerId = await other.page.evaluate(() => peer.peerId)
      await ben.page.waitForFunction(
        ([id, way]) => peer.status().links.some(each => each.peer === id && each.way === way),
        [peerId, ways[at]],
        { polling: 200 }
      )
    }
  }
  await reachesAsExpected()
  passed(`all four are connected, and Ben's links to browsers are ${ways.join(' and ')}`)

  const known = await cara.page.evaluate(() => peer.status().links.map(each => each.peer))
  const firefox = startFirefox(`/run/${name}-eve`, link)
  await cara.page.waitForFunction(
    ({ others, way }) =>
      peer.status().links.some(each => !others.includes(each.peer) && each.way === way),
    { others: known, way: ways[0] },
    { polling: 200 }
  )
  for (const each of online) await each.says('Others online: 4.')
  passed(`Firefox joins, and its link to Chromium is ${ways[0]}`)

  const dropsSoFar = await watchDrops(online)
  await ben.page.evaluate(async () => {
    await peer.put('photo', null, new Uint8Array(200_000), { w: 5, timeoutMs: 300_000 })
  })
  passed(`all four have Ben's photo of 200 kB, over ${values.kbits} kbit/s`)
  // Nobody edits meanwhile, because NATs and proxies cut the links that are idle.
  await pause(minutes * 60_000)
  const drops = await dropsSoFar()
  await dan.add('cake')
  for (const each of online) await each.lists(...titles, 'cake')
  assert.deepEqual(drops, [], `${drops.length} drops in ${minutes} min:\n${drops.join('\n')}`)
  passed(`0 drops on 9 links in ${minutes} min`)
  await copy.stop()
  await poll('a real drop is counted', async () => (await dropsSoFar()).length > 0)
  await firefox.stop()
  passed('a real drop is counted')

  changeAddress(homeOf('ben'))
  await ben.add('ferry')
  await Promise.all([cara, dan].map(each => each.lists(...titles, 'cake', 'ferry')))
  passed("Ben's address changes in silence, and his next edit arrives")

  await reachesAsExpected()
  await pause(12_000)
  passed('his links are as before, and fall idle')
  changeAddress(homeOf('ben'))
  await cara.add('map')
  await ben.lists(...titles, 'cake', 'ferry', 'map')
  passed("it changes again while he only listens, and Cara's edit arrives")

  const complaints = [...new Set(visits.flatMap(each => each.complaints))]
  for (const complaint of complaints) console.log(`    a page said: ${complaint}`)
  assert.ok(!complaints.some(complaint => complaint.startsWith('uncaught')))
  await Promise.all(online.map(each => each.close()))
  await relay.stop()
}

createInternet()
startCoturn()
const homes = new Map(people.map(person => [person, buildHome(homeOf(person))]))
limitRate(homeOf('ben'), Number(values.kbits))
if (roundTripMs > 0) await addDelay(homeOf('ben'), roundTripMs)
const site = await serveFriendsPage('/run/site', `https://${serverIp}:8443`, {
  // A mailbox would hide a failure of the connections between the homes.
  mailbox: false,
  iceServers: [{ urls: `stun:${serverIp}` }]
})
await startCaddy(new URL(site.url).host)
for (const [name, network] of chosen) await tellStory(name, network)
// The servers end with this process, which is the first of its namespace.
process.exit(0)
