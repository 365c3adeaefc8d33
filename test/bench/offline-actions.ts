/**
 * `npm run bench -- offline-actions [--actions 50] [--rounds 3] [--beside FOLDER]`: the time in which a
 * server answers the actions of a device that comes back online, with and without the continuous
 * backup. The bucket is a folder. Build first. `--beside` names another built checkout.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { z } from 'zod'
import type * as Actions from '../../src/entry/actions.ts'
import type * as Server from '../../src/entry/server.ts'
import { newFolder } from '../setup/folders.ts'
import { projectFolder } from '../setup/project.ts'
import { printTable } from '../setup/table.ts'

type Build = typeof Server & typeof Actions

interface Round {
  readonly tookMs: number
  readonly segments: number
}

const { values } = parseArgs({
  options: {
    actions: { type: 'string', default: '50' },
    rounds: { type: 'string', default: '3' },
    beside: { type: 'string' }
  }
})
const cluster = 'parcels'
const logger = { debug() {}, info() {}, warn() {} }

async function load(checkout: string): Promise<Build> {
  const entry = (name: string): Promise<object> =>
    import(pathToFileURL(resolve(checkout, `dist/entry/${name}.js`)).href) as Promise<object>
  return { ...(await entry('server')), ...(await entry('actions')) } as Build
}

async function logIn(build: Build, url: string, storage: string): Promise<Server.Peer> {
  const ask = async (path: string, method: string) => {
    const headers = { 'dynamesh-user': 'ben' }
    const response = await fetch(`${url}/session${path}`, { method, headers })
    return (await response.json()) as { authority: string; ticket: string }
  }
  return build.createPeer({
    cluster,
    authority: (await ask('', 'GET')).authority,
    ticket: async ({ peerId }) => (await ask(`/tickets/${peerId}`, 'POST')).ticket,
    storage,
    durable: false,
    listen: [],
    join: url,
    logger
  })
}

async function round(build: Build, hasBackup: boolean): Promise<Round> {
  const folder = newFolder('offline-actions')
  const bucket = join(folder, 'bucket')
  mkdirSync(bucket)
  const scannedOf = (peer: Server.Peer) => peer.collection('scanned', { of: build.flag() })
  const mesh = await build.startServer({
    cluster,
    data: join(folder, 'server'),
    login: () => ({ user: 'ben', grants: [{ prefix: 'scanned', read: true }] }),
    actions: peer => ({
      scan: build.defineAction({
        input: z.string(),
        decide: id => id,
        apply: (id, { update }) => update(scannedOf(peer), id, () => true)
      })
    }),
    backup: hasBackup && { to: bucket, secret: build.createSecret() },
    peer: { logger }
  })
  const http = createServer().listen(0, '127.0.0.1')
  mesh.attach(http)
  await once(http, 'listening')
  const { port } = http.address() as AddressInfo
  const device = await logIn(build, `http://127.0.0.1:${port}/mesh`, join(folder, 'device'))
  const actions = build.actionsOf(device, 'ben')
  const segmentsSoFar = (): number =>
    Number(/^dynamesh_backup_pieces_total (\d+)/m.exec(mesh.backup?.metrics() ?? '')?.[1] ?? 0)

  let last = await actions.send('scan', 'parcel 0')
  await actions.answer(last)
  device.cutNetwork(true)
  for (let parcel = 1; parcel <= Number(values.actions); parcel++)
    last = await actions.send('scan', `parcel ${parcel}`)
  const segmentsBefore = segmentsSoFar()
  const startMs = performance.now()
  device.cutNetwork(false)
  await actions.answer(last)
  const result = { tookMs: performance.now() - startMs, segments: segmentsSoFar() - segmentsBefore }

  assert.equal((await scannedOf(mesh.peer).keys()).length, Number(values.actions) + 1)
  await device.stop()
  await mesh.stop()
  http.close().closeAllConnections()
  rmSync(folder, { recursive: true })
  return result
}

const median = (rounds: readonly Round[]): Round =>
  rounds.toSorted((a, b) => a.tookMs - b.tookMs)[rounds.length >> 1] ?? assert.fail('no round')

const rows: string[][] = []
for (const checkout of [projectFolder, values.beside].filter(each => each !== undefined)) {
  const build = await load(checkout)
  // This round only warms the compiler up.
  await round(build, false)
  const plain: Round[] = []
  const backedUp: Round[] = []
  for (let count = 0; count < Number(values.rounds); count++) {
    plain.push(await round(build, false))
    backedUp.push(await round(build, true))
  }
  const plainMs = median(plain).tookMs
  const { tookMs, segments } = median(backedUp)
  const ratio = (tookMs / plainMs).toFixed(2)
  rows.push([checkout, plainMs.toFixed(0), tookMs.toFixed(0), ratio, String(segments)])
}
printTable(['build', 'ms without the backup', 'ms with it', 'ratio', 'segments'], rows)
