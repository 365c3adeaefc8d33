/**
 * Starts the team board on this machine: three servers, and the app server with the page. Its
 * data is kept between runs.
 */
import { once } from 'node:events'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import type { AddressInfo } from 'node:net'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { authorityOf, createKey, createPeer, issueTicket } from 'dynamesh'
import { cluster } from '../model.ts'
import { createApp } from './app.ts'
import { buildPage } from './build-page.ts'
import { startEdgePeers } from './edge-peers.ts'
import { patience } from './patience.ts'
import { serveRules } from './rules.ts'
import { addSampleBoard } from './sample-board.ts'
import { upgradeBoards } from './upgrade.ts'

const { values: flags } = parseArgs({
  options: {
    port: { type: 'string', default: '8090' },
    data: { type: 'string', default: 'team-board-data' },
    cards: { type: 'string', default: '0' }
  }
})
const folder = resolve(flags.data)
const key = await keyIn(folder)
const [edges] = await Promise.all([startEdgePeers(folder, key), buildPage(join(folder, 'page'))])

// The app server is a peer too. It owns no partition, and as an operator it may end tickets.
const peer = await createPeer({
  cluster,
  storage: join(folder, 'app-server'),
  weight: 0,
  listen: [],
  join: edges.map(({ address }) => address),
  authority: authorityOf(key),
  ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
})

const { app, teams } = createApp({
  peer,
  key,
  join: edges.map(({ address }) => address),
  fileFolder: join(folder, 'files'),
  pageFolder: join(folder, 'page')
})
const patiently = patience(line => process.stderr.write(`${line}\n`))
await patiently(() => upgradeBoards(peer, teams))
await addSampleBoard(peer, teams, Number(flags.cards), patiently)
serveRules(peer, teams)
const server = app.listen(Number(flags.port), '127.0.0.1')
// By default Node.js ends a request after five minutes, which a large file on a thin link needs.
server.requestTimeout = 3_600_000
await once(server, 'listening')
for (const { address, pid } of edges)
  process.stdout.write(`An edge peer runs as process ${pid} at ${address}\n`)
process.stdout.write(
  `Open http://localhost:${(server.address() as AddressInfo).port}/ and log in. Ctrl-C stops everything.\n`
)

await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
await Promise.all([peer.stop(), ...edges.map(edge => edge.stop())])
process.exit()

/**
 * The cluster's key, which is made at the first start. It signs tickets, and never leaves the
 * servers.
 */
async function keyIn(folder: string): Promise<string> {
  await mkdir(folder, { recursive: true })
  await writeFile(join(folder, 'key'), createKey(), { flag: 'wx', mode: 0o600 }).catch(
    (error: unknown) => {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    }
  )
  return readFile(join(folder, 'key'), 'utf8')
}
