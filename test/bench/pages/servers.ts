/**
 * The server of each contender. Only that of dynamesh encrypts and checks a login, and only that of
 * PouchDB uses a disk too.
 */
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as decoding from 'lib0/decoding'
import * as encoding from 'lib0/encoding'
import { createMergeableStore } from 'tinybase'
import { createCustomPersister } from 'tinybase/persisters'
import { createWsServer } from 'tinybase/synchronizers/synchronizer-ws-server'
import type { PouchDB } from 'virtual:pouchdb'
import { WebSocket, WebSocketServer } from 'ws'
import * as sync from 'y-protocols/sync'
import * as Y from 'yjs'
import * as today from '../../../src/entry/nodejs.ts'
import { renderedEntries, renderedScript } from '../../../src/entry/rendered.ts'
import { entryOfRelease } from '../../setup/release-sources.ts'
import { installPouchDb } from '../rivals/pouchdb.ts'
import { cluster, itemsOf } from './items.ts'
import type { Settings } from './screen.ts'
import { rowsOnScreen, type Item, type Pair } from './workload.ts'

export interface Place {
  readonly folder: string
  readonly port: number
  /** The port by which pages reach `port`. */
  readonly outerPort: number
  /** The commit of dynamesh, if it is not this checkout. */
  readonly commit: string | undefined
}

export interface Server {
  readonly settings: Omit<Settings, 'size'>
  /** The files of those imports of its page that are not installed with the project. */
  readonly modules?: Readonly<Record<string, string>>
  /** Answers a request for `/data/NAME`. */
  data?(name: string): string
  /** The first rows as HTML, read anew for each visit. */
  render?(): Promise<string>
  /** What it holds, if pages send it anything. */
  all?(): Promise<readonly Pair[]>
  has?(id: string): Promise<boolean>
  stop(): unknown
}

type Start = (pairs: readonly Pair[], place: Place) => Promise<Server>

async function dynamesh(
  pairs: readonly Pair[],
  { folder, port, outerPort, commit }: Place,
  isRendered = false
): Promise<Server> {
  const library =
    commit === undefined ? today : await entryOfRelease<typeof today>(commit, 'nodejs')
  const { authorityOf, createKey, createPeer, issueTicket } = library
  const key = createKey()
  const [authority, outer] = [authorityOf(key), `/ip4/127.0.0.1/tcp/${outerPort}/ws`]
  const peer = await createPeer({
    cluster,
    authority,
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'replica' }),
    storage: folder,
    listen: [`/ip4/127.0.0.1/tcp/${port}/ws`],
    announce: [outer],
    timeoutMs: 60_000
  })
  const items = itemsOf(peer, library)
  for (let at = 0; at < pairs.length; at += 100)
    await Promise.all(pairs.slice(at, at + 100).map(([id, item]) => items.put(id, item)))
  const grants = [{ prefix: 'items', read: true, write: true }]
  const render = async (): Promise<string> => {
    const initial = await renderedEntries(items, { user: 'ada', grants }, { limit: rowsOnScreen })
    // A title has only letters and digits.
    return (
      initial.entries.map(({ value }) => `<p>${value.title}</p>`).join('') + renderedScript(initial)
    )
  }
  return {
    ...(isRendered && { render }),
    settings: { authority, address: `${outer}/p2p/${peer.peerId}` },
    data: peerId => issueTicket(key, { cluster, peerId, grants }),
    all: async () => (await items.entries()).entries.map(({ id, value }) => [id, value]),
    has: async id => (await items.get(id)).value !== undefined,
    stop: () => peer.stop()
  }
}

/** The sync messages of y-websocket. Each begins with the number 0. */
const yjs: Start = async (pairs, { port, outerPort }) => {
  const doc = new Y.Doc()
  const items = doc.getMap<Y.Map<unknown>>('items')
  doc.transact(() => {
    for (const [id, item] of pairs) items.set(id, new Y.Map(Object.entries(item)))
  })
  const server = await listening(port)
  server.on('connection', socket =>
    socket.on('message', (message: Buffer) => {
      const [asked, answer] = [decoding.createDecoder(message), encoding.createEncoder()]
      // Awareness goes back to its sender, which takes it for a sign of life.
      if (decoding.readVarUint(asked) !== 0) return socket.send(message)
      encoding.writeVarUint(answer, 0)
      sync.readSyncMessage(asked, answer, doc, socket)
      if (encoding.length(answer) > 1) socket.send(encoding.toUint8Array(answer))
    })
  )
  return {
    settings: { address: `ws://127.0.0.1:${outerPort}` },
    all: async () => Object.entries<Item>(items.toJSON()),
    has: async id => items.has(id),
    stop: () => server.close()
  }
}

const tinybase: Start = async (pairs, { port, outerPort }) => {
  const store = createMergeableStore()
  store.setTable('items', Object.fromEntries(pairs.map(([id, item]) => [id, { ...item }])))
  const nothing = async (): Promise<undefined> => undefined
  const mergeableOnly = 2
  const inMemory = createCustomPersister(
    store,
    nothing,
    nothing,
    nothing,
    nothing,
    undefined,
    mergeableOnly
  )
  const opened = Promise.withResolvers<unknown>()
  const server = createWsServer(
    await listening(port),
    () => [inMemory, opened.resolve],
    undefined,
    10
  )
  // The first visitor of a room has to wait for a timeout. So another user is there already.
  const earlier = new WebSocket(`ws://127.0.0.1:${port}/bench`)
  await opened.promise
  return {
    settings: { address: `ws://127.0.0.1:${outerPort}` },
    all: async () => Object.entries(store.getTable('items')) as unknown as Pair[],
    has: async id => store.hasRow('items', id),
    stop: () => (earlier.terminate(), server.destroy())
  }
}

interface PouchServer {
  readonly PouchDB: typeof PouchDB
  readonly express: () => { use(routes: unknown): RequestListener }
  readonly routesOf: (databases: typeof PouchDB, options: object) => unknown
}

const pouchdb: Start = async (pairs, { folder, port, outerPort }) => {
  const installed = installPouchDb()
  const rival = (await import(pathToFileURL(join(installed, 'server.mjs')).href)) as PouchServer
  mkdirSync(folder)
  const InFolder = rival.PouchDB.defaults({ prefix: `${folder}/` })
  const database = new InFolder<Item>('bench')
  await database.bulkDocs(pairs.map(([id, item]) => ({ _id: id, ...item })))
  const app = rival.express().use(rival.routesOf(InFolder, { mode: 'minimumForPouchDB' }))
  // The page is of another origin.
  const server = createServer((request, response) => {
    response
      .setHeader('access-control-allow-origin', request.headers.origin ?? '*')
      .setHeader('access-control-allow-credentials', 'true')
      .setHeader('access-control-allow-headers', 'content-type')
      .setHeader('access-control-allow-methods', 'GET, POST, PUT')
      .setHeader('access-control-max-age', '600')
    if (request.method === 'OPTIONS') response.end()
    else app(request, response)
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return {
    settings: { address: `http://127.0.0.1:${outerPort}/bench` },
    modules: { 'virtual:pouchdb': join(installed, 'page.mjs') },
    all: async () =>
      (await database.allDocs({ include_docs: true })).rows.map(({ id, doc }) => [id, doc]),
    has: id => database.get(id).then(Boolean, () => false),
    stop: () => (server.close().closeAllConnections(), database.close())
  }
}

const dexie: Start = async pairs => ({
  settings: { address: '' },
  data: () => JSON.stringify(pairs),
  stop: () => undefined
})

export const servers: Readonly<Record<string, Start>> = {
  dynamesh,
  rendered: (pairs, place) => dynamesh(pairs, place, true),
  yjs,
  tinybase,
  pouchdb,
  dexie
}

async function listening(port: number): Promise<WebSocketServer> {
  const server = new WebSocketServer({ host: '127.0.0.1', port })
  await once(server, 'listening')
  return server
}
