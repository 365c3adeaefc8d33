/** A machine that is cut off from the others, with real sockets, folders and accounts. */
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { createServer as createHttpServer } from 'node:http'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { once } from 'node:events'
import { betterAuth } from 'better-auth'
import { expect, onTestFinished, test } from 'vitest'
import { dynameshAdapter } from '../../../../src/entry/better-auth.ts'
import { folderStorage } from '../../../../src/entry/files-server.ts'
import {
  authorityOf,
  createKey,
  createPeer,
  type startServer
} from '../../../../src/entry/server.ts'
import { collectionsOf, historyOf } from '../../../../src/entry/teams.ts'
import { quickOptions } from '../../../setup/app/accounts.ts'
import { errorOf, temporaryFolder } from '../../../setup/peers.ts'
import { readText } from '../../../setup/project.ts'
import { hireStaff, startMachine, type MachineOptions } from '../../../setup/restaurant/machine.ts'
import { model, newOrder, team } from '../../../setup/restaurant/model.ts'
import { smallS3 } from '../../../setup/buckets/small-s3.ts'
import { eventually, until } from '../../../setup/until.ts'
import { backEnd, listening, smallRing } from './app.ts'

const key = createKey()
const quiet = { ...smallRing, logger: { debug() {}, info() {}, warn() {} } }

/** Imports a file of the guide, with the source in place of the package. */
async function printed<Exports>(name: string): Promise<Exports> {
  const [, rest = ''] = readText('web/examples/edge-box/README.md').split(`\`\`\`js ${name}\n`)
  const entry = new URL('../../../../src/entry/server.ts', import.meta.url).href
  const file = join(await temporaryFolder(), 'printed.mjs')
  await writeFile(file, rest.slice(0, rest.indexOf('```')).replace('dynamesh/server', entry))
  return (await import(file)) as Exports
}

/** The box's way to the ports of the cloud. */
async function uplinkTo(ports: readonly number[]) {
  const sockets = new Set<Socket>()
  let isUp = true
  const urls = ports.map(async port => {
    const server = createServer(near => {
      if (!isUp) return void near.destroy()
      const far = connect(port, '127.0.0.1')
      for (const socket of [near, far]) sockets.add(socket.on('error', () => {}))
      near.pipe(far).pipe(near)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  })
  const set = (up: boolean): void => {
    isUp = up
    for (const socket of sockets) socket.destroy()
  }
  return { urls: await Promise.all(urls), set }
}

/** With `keepsTicket` it is a changed page, which never shows a second ticket. */
async function tabletAt(url: string, user: string, cookie = '', keepsTicket = false) {
  let kept: string | undefined
  const peer = await createPeer({
    ...quiet,
    cluster: 'restaurant',
    authority: authorityOf(key),
    storage: 'memory',
    join: `${url}/mesh`,
    ticket: async ({ peerId }) => {
      const request = { method: 'POST', headers: { cookie, 'dynamesh-user': user } }
      const answer = await fetch(`${url}/mesh/session/tickets/${peerId}`, request)
      const { ticket } = (await answer.json()) as { ticket: string }
      return keepsTicket ? (kept ??= ticket) : ticket
    }
  })
  onTestFinished(() => peer.stop())
  return { peer, orders: collectionsOf(peer, model).team(team).orders }
}

test(
  'the box of the guide works through an outage and a restart',
  { timeout: 240_000 },
  async () => {
    const { startBox } = await printed<{ startBox: typeof startServer }>('edge-box.js')
    const { showOutages } = await printed<{ showOutages: (...given: object[]) => void }>(
      'edge-banner.js'
    )
    const [first, second, site] = await Promise.all([listening(), listening(), listening()])
    const bucket = await listening(createHttpServer(smallS3()))
    const uplink = await uplinkTo([first.port, second.port, bucket.port])
    const credentials = { accessKeyId: 'id', secretAccessKey: 'key' }
    const backupAt = (url = '') => ({ to: `${url}/files/backup`, credentials, delayMs: 200 })
    const hooked = new Set<string>()
    const shared = { key, peer: quiet, files: { storage: folderStorage(await temporaryFolder()) } }
    async function machine(
      at: typeof site,
      own: Partial<MachineOptions>,
      start?: typeof startServer
    ) {
      const options = {
        ...shared,
        backup: backupAt(bucket.url),
        onError() {},
        data: await temporaryFolder(),
        ...own
      }
      const started = await startMachine(options, change => hooked.add(change), start)
      // A killed machine has not finished its backup, which its stop reports.
      const kill = () =>
        started.mesh.peer
          .stop()
          .then(started.mesh.stop)
          .catch(() => undefined)
      onTestFinished(kill)
      started.mesh.attach(at.server)
      return { ...started, kill }
    }
    const cloud = await machine(first, { startAnew: true })
    const cookies = await hireStaff(cloud)
    await machine(second, { machines: [first.url] })
    const ofBox = {
      data: await temporaryFolder(),
      machines: uplink.urls.slice(0, 2),
      backup: backupAt(uplink.urls[2])
    }
    const box = await machine(site, ofBox, startBox)
    const cyd = await tabletAt(site.url, 'cyd', cookies.get('cyd'))
    const [banner, kitchen] = [{ textContent: '' }, cyd.orders.live()]
    showOutages(cyd, banner)
    kitchen.subscribe(() => {})

    uplink.set(false)
    await until(() => banner.textContent.startsWith('No internet'))
    await cloud.mesh.teams.remove(team, 'ben')
    await cloud.orders.put('delivery', newOrder('pizza'))
    const ofAda = { headers: new Headers({ cookie: cookies.get('ada') ?? '' }) }
    await box.auth.api.signOut(ofAda)
    await box.kill()
    const { mesh, auth } = await machine(site, ofBox, startBox)
    expect(mesh.island?.snapshot()).toBe('island')
    expect(await auth.api.getSession(ofAda)).toBeNull()
    const ben = await tabletAt(site.url, 'ben', cookies.get('ben'), true)
    await ben.orders.put('1', newOrder('soup'))
    await until(() => kitchen.snapshot().entries.length === 1)
    await cyd.orders.update('1', old => old && { ...old, cooked: 1 })
    await until(async () => (await ben.orders.get('1')).value?.cooked === 1)
    expect(await ben.orders.get('delivery')).toMatchObject({ from: 'owners', value: undefined })
    const unchecked = () => cyd.peer.delete([cyd.orders.list, '1'], null, { force: true })
    expect((await errorOf(unchecked)).code).toBe('ERR_REJECTED')
    expect((await errorOf(() => mesh.teams.add(team, 'eve', 'boss'))).class).toBe('QuorumError')

    uplink.set(true)
    await until(() => ben.peer.status().refusal)
    await eventually(async () => expect(await cloud.auth.api.getSession(ofAda)).toBeNull())
    await until(() => banner.textContent === '' && kitchen.snapshot().entries.length === 2)
    await until(() => mesh.backup?.status().state === 'ok')
    await until(() => hooked.has('1 by ben') && hooked.has('1 by cyd'))
    await eventually(async () => {
      const lines = await historyOf(cloud.orders, '1').lines()
      expect(lines.map(({ user }) => user)).toEqual(['cyd', 'ben'])
    })
    await eventually(async () =>
      expect(await cloud.dishes.keys()).toEqual(['north:1', 'north:delivery'])
    )
  }
)

test('without islandMs, a first login in an outage gets 503, and nobody is blamed', async () => {
  const errors: unknown[] = []
  const shared = { key, files: { storage: folderStorage(await temporaryFolder()) } }
  const [cloud, port] = [await backEnd({ ...shared, startAnew: true }), await listening()]
  cloud.mesh.attach(port.server)
  const { mesh } = await backEnd({
    ...shared,
    machines: [port.url],
    onError: error => errors.push(error)
  })
  await cloud.mesh.stop()
  const { status } = await mesh.handle(new Request('http://localhost/mesh/session'), undefined)
  expect([status, errors, mesh.island]).toEqual([503, [], undefined])
})

test('without islandMs, so does a login whose account is in the store, and its sign-out', async () => {
  const files = { storage: folderStorage(await temporaryFolder()) }
  async function machine(own: Partial<MachineOptions>) {
    const options = { key, files, peer: quiet, onError() {}, data: await temporaryFolder(), ...own }
    const started = await startMachine(options, () => {})
    onTestFinished(() => started.mesh.peer.stop().then(started.mesh.stop))
    return started
  }
  const [cloud, port] = [await machine({ startAnew: true }), await listening()]
  const headers = { cookie: (await hireStaff(cloud)).get('ada') ?? '' }
  cloud.mesh.attach(port.server)
  const { mesh } = await machine({ machines: [port.url] })
  await cloud.mesh.stop()
  expect(
    (await mesh.handle(new Request('http://localhost/mesh/session', { headers }))).status
  ).toBe(503)
  const auth = betterAuth({ ...quickOptions, database: dynameshAdapter(mesh) })
  await expect(auth.api.signOut({ headers })).rejects.toMatchObject({ statusCode: 503 })
})

test.each([
  [60_000, 0, 'name at most 3 machines'],
  [60_000, 4, 'name at most 3 machines'],
  [Infinity, 1, 'islandMs must be an integer']
])('an islandMs of %d with %d machines is refused', async (islandMs, length, words) => {
  const machines = await Promise.all(Array.from({ length }, async () => (await listening()).url))
  expect((await errorOf(() => backEnd({ islandMs, machines }))).message).toContain(words)
})

test("islandMs is refused with replicas: 'all', where any lost machine would end the lease", async () => {
  const machines = [(await listening()).url]
  const starting = () => backEnd({ islandMs: 60_000, machines, peer: { replicas: 'all' } })
  expect((await errorOf(starting)).message).toContain('islandMs needs a number')
})
