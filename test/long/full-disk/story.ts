/**
 * An app whose server becomes full. Users still log in, read, delete and sign out, also after a
 * restart of the server and of the back end, and a user who is removed meanwhile stays out.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { filesHandler, folderStorage } from '../../../src/entry/files-server.ts'
import { nodejsListener } from '../../../src/entry/http.ts'
import { openFiles } from '../../../src/entry/nodejs-files.ts'
import {
  authorityOf,
  createKey,
  createPeer,
  issueTicket,
  lastWriteWins,
  text,
  type Peer,
  type PeerOptions,
  type StoreError
} from '../../../src/entry/nodejs.ts'
import { sessionHandler } from '../../../src/entry/session-server.ts'
import { patienceMs } from '../../setup/patience.ts'
import { poll } from '../../setup/poll.ts'

export interface Setting {
  /** Has the server's storage and the uploads. */
  readonly serverFolder: string
  readonly devicesFolder: string
  /** Further options of the server. */
  readonly options?: Partial<PeerOptions>
  /** Takes the room that the server's own writes cannot take. */
  readonly fill?: () => void
  readonly tell?: (step: string) => void
}

/** Such a text does not name its writer, so a short one is smaller than its tombstone. */
const note = lastWriteWins(text())
const listOf = (peer: Peer, name: string) => peer.collection('notes', { of: note }).in(name)
const codeOf = (call: Promise<unknown>): Promise<string | undefined> =>
  call.then(
    () => undefined,
    (error: unknown) => (error as StoreError).code
  )

export async function playFullServer(setting: Setting): Promise<void> {
  const { serverFolder, devicesFolder, fill, tell } = setting
  await using ends = new AsyncDisposableStack()
  const key = createKey()
  const common = { cluster: 'app', authority: authorityOf(key), partitions: 64 }
  const start = async (options: Omit<PeerOptions, 'cluster'>): Promise<Peer> =>
    ends.adopt(await createPeer({ ...common, timeoutMs: patienceMs, ...options }), it => it.stop())
  const operator: PeerOptions['ticket'] = ({ peerId }) =>
    issueTicket(key, { cluster: 'app', peerId, role: 'operator' })
  const startServer = (listen: readonly string[]): Promise<Peer> =>
    start({ storage: join(serverFolder, 'rows'), listen, ticket: operator, ...setting.options })
  let server = await startServer(['/ip4/127.0.0.1/tcp/0'])
  const addresses = server.status().addresses
  const users = new Set(['ada', 'ben'])
  const login = ({ headers }: Request) => {
    const user = headers.get('dynamesh-user') ?? ''
    return users.has(user) && { user, grants: [{ prefix: 'notes', read: true, write: true }] }
  }
  const client = { storage: 'memory', listen: [], join: addresses }
  const startBackEnd = async () => {
    const peer = await start({ ...client, weight: 0, ticket: operator })
    return { peer, sessions: sessionHandler({ peer, key, login, onError() {} }) }
  }
  let backEnd = await startBackEnd()
  const ticketOf =
    (user: string): NonNullable<PeerOptions['ticket']> =>
    async ({ peerId }) => {
      const asking = { method: 'POST', headers: { 'dynamesh-user': user } }
      const answer = await backEnd.sessions(
        new Request(`http://app.test/tickets/${peerId}`, asking)
      )
      assert.equal(answer.status, 200)
      return ((await answer.json()) as { ticket: string }).ticket
    }
  const logIn = (user: string, storage = 'memory'): Promise<Peer> =>
    start({ ...client, storage, durable: false, ticket: ticketOf(user) })
  const uploads = filesHandler({ storage: folderStorage(join(serverFolder, 'uploads')), login })
  const site = createServer(nodejsListener(uploads)).listen(0, '127.0.0.1')
  ends.defer(() => site.close().closeAllConnections())
  await once(site, 'listening')
  const files = await openFiles({
    storage: join(devicesFolder, 'files'),
    url: `http://127.0.0.1:${(site.address() as AddressInfo).port}`,
    user: 'ada',
    headers: () => ({ 'dynamesh-user': 'ada' })
  })
  ends.defer(() => files.close())
  const areFilesSent = (): boolean => files.uploads().snapshot().unsent.length === 0

  const photo = await files.add('notes', new Blob([randomBytes(100_000)]))
  await poll('the photo is uploaded', areFilesSent)
  const phoneFolder = join(devicesFolder, 'phone')
  await (await logIn('ada', phoneFolder)).stop()
  const bensFolder = join(devicesFolder, 'ben')
  const bens = [await logIn('ben', bensFolder)]
  // A tombstone is larger than such a value, so these deletes make no room.
  const ids = Array.from({ length: 20 }, (_, id) => `${id}`)
  for (const list of ['kept', 'phone', 'tablet', 'laptop'])
    await Promise.all(ids.map(id => listOf(server, list).put(id, 'x')))
  let written = 0
  const fillUp = async (): Promise<void> => {
    fill?.()
    for (const size of [20_000, 1000, 1])
      while (!(await codeOf(listOf(server, 'filling').put(`${written++}`, 'x'.repeat(size)))));
  }
  const readAndDelete = async (device: Peer, name: string): Promise<void> => {
    const notes = listOf(device, name)
    await poll(`the ${name} reads`, async () => !(await codeOf(notes.get('0'))))
    assert.equal((await notes.get('0')).value, 'x')
    await notes.delete('0')
    await notes.clear()
    await poll(
      `the ${name} has deleted its list`,
      async () => (await listOf(server, name).keys()).length === 0
    )
    tell?.(`the ${name} has logged in, read, and deleted an entry and a list`)
  }
  const isOut = async (device: Peer): Promise<boolean> =>
    (await listOf(device, 'kept')
      .get('0', { r: 1, timeoutMs: 500 })
      .then(
        ({ from }) => from,
        () => undefined
      )) !== 'owners'

  await fillUp()
  assert.match(
    (await codeOf(listOf(backEnd.peer, 'filling').put('more', 'x'.repeat(1000)))) ?? '',
    /ERR_QUOTA|ERR_MAX_KEYS/
  )
  tell?.(`the server is full, with ${server.status().storage.bytes} bytes`)
  await readAndDelete(await logIn('ada', phoneFolder), 'phone')
  const tablet = await logIn('ada')
  await readAndDelete(tablet, 'tablet')
  assert((tablet.status().ticket?.expiresAt ?? Infinity) <= Date.now() + 60_000)
  fill?.()
  await tablet.renewTicket()
  await tablet.forget()
  tell?.('the tablet has renewed its ticket, and has signed out')

  assert.equal((await files.get(photo)).size, 100_000)
  fill?.()
  await files.delete(photo)
  await poll('the photo is deleted', areFilesSent)
  assert.deepEqual((await uploads.list('notes')).files, [])
  tell?.('the photo is deleted')

  // The servers have noted the first of Ben's devices, and had no room to note the second.
  bens.push(await logIn('ben'))
  for (const device of bens) await poll('Ben reads', async () => !(await isOut(device)))
  users.delete('ben')
  fill?.()
  await backEnd.sessions.renew('ben')
  for (const device of bens) await poll('Ben is out', () => isOut(device))
  tell?.('the removed user is out')

  await Promise.all([backEnd.peer, ...bens].map(peer => peer.stop()))
  await server.stop()
  fill?.()
  server = await startServer(addresses.map(address => address.replace(/\/p2p\/.*/, '')))
  backEnd = await startBackEnd()
  tell?.('the server and the back end have started again')
  fill?.()
  await readAndDelete(await logIn('ada'), 'laptop')
  assert.equal((await listOf(server, 'kept').keys()).length, ids.length)
  // That device has a stored ticket, which is not an hour old.
  const ben = await logIn('ben', bensFolder)
  await poll('the server refuses Ben', () => (server.metrics()['hello.refused'] ?? 0) > 0)
  assert(await isOut(ben))
  tell?.('the removed user is still out')
}
