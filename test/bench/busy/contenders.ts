/** The servers of `npm run bench -- busy`, and how a user's device reaches them. */
import assert from 'node:assert'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import {
  authorityOf,
  createKey,
  createPeer,
  flag,
  issueTicket,
  record,
  text
} from '../../../src/entry/nodejs.ts'
import { cluster, startEdges } from '../../setup/links/balanced-edges.ts'
import { hookedApp } from '../../setup/hooked-app/app.ts'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'
import { openDevice } from '../app/device.ts'
import { Starter, type Login } from '../app/starter.ts'
import { yClients } from '../rivals/y-websocket.ts'

export interface Device {
  edit(id: string, title: string): Promise<unknown>
  close(): Promise<unknown>
}

export interface Contender {
  /** Those of its servers. */
  readonly pids: readonly (number | undefined)[]
  /** `shows` gets each title that appears in the team's list, perhaps more than once. */
  connect(team: string, shows: (title: string) => void): Promise<Device>
  stop(): Promise<unknown>
}

/** The servers are `dynamesh start`, and each device is a client with a ticket for its team. */
async function dynamesh(folder: string, count: number): Promise<Contender> {
  const key = createKey()
  const servers = (await startEdges(folder, key, count)).map(edge => edge.process)
  return {
    pids: servers.map(({ pid }) => pid),
    connect: async (team, shows) => {
      const grants = [{ prefix: `items:${team}`, read: true, write: true }]
      const peer = await createPeer({
        cluster,
        authority: authorityOf(key),
        ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, grants }),
        storage: 'memory',
        listen: [],
        join: servers.flatMap(server => server.addresses('websocket'))
      })
      const of = record({ title: text(), done: flag() })
      const items = peer.collection('items', { of }).in(team)
      items.live().subscribe(({ entries }) => entries.forEach(({ value }) => shows(value.title)))
      return {
        edit: (id, title) => items.update(id, item => ({ done: false, ...item, title })),
        close: () => peer.stop()
      }
    },
    stop: () => Promise.all(servers.map(server => server.end()))
  }
}

/** The server is `startServer` with a model. The collection `noted` has a history and a hook. */
async function app(folder: string, collection: 'plain' | 'noted'): Promise<Contender> {
  const { pid, device, kill } = await hookedApp(folder)
  return {
    pids: [pid()],
    connect: async (team, shows) => {
      const { peer, [collection]: items } = await device(team)
      items.live().subscribe(({ entries }) => entries.forEach(({ value }) => shows(value.title)))
      return {
        edit: (id, title) => items.update(id, () => ({ title, done: false, likes: 0 })),
        close: () => peer.stop()
      }
    },
    stop: kill
  }
}

/** The starter with its login, its model and a continuous backup. A team shares one login. */
async function starter(teams: number, hasHistory: boolean): Promise<Contender> {
  const server = await Starter.build({ hasHistory })
  const unused = await server.startWithUsers(teams)
  const logins = new Map<string, Login>()
  return {
    pids: [server.pid],
    connect: async (team, shows) => {
      const login = logins.get(team) ?? unused.pop() ?? assert.fail('Too many teams.')
      logins.set(team, login)
      const { peer, tasks } = await openDevice(server.url, login)
      tasks.live().subscribe(({ entries }) => entries.forEach(({ value }) => shows(value.title)))
      return {
        edit: (id, title) => tasks.update(id, () => ({ title, done: false, photo: null })),
        close: () => peer.stop()
      }
    },
    stop: () => server.stop().then(() => rm(server.folder, { recursive: true }))
  }
}

async function yWebsocket(folder: string): Promise<Contender> {
  const { Y, connect } = await yClients()
  const server = fork(new URL('y-websocket-process.ts', import.meta.url), [folder])
  endWithThisProcess(server)
  const [port] = (await once(server, 'message')) as [number]
  // Each provider listens for the end of this process.
  process.setMaxListeners(0)
  return {
    pids: [server.pid],
    connect: async (team, shows) => {
      const doc = new Y.Doc()
      const provider = await connect(port, team, doc)
      const items = doc.getMap<{ title: string; done: boolean }>('items')
      items.observe(({ keys }) => keys.forEach((_, id) => shows(items.get(id)?.title ?? '')))
      return {
        edit: async (id, title) => items.set(id, { title, done: false }),
        close: async () => (provider.destroy(), doc.destroy())
      }
    },
    stop: () => (server.kill('SIGKILL'), once(server, 'exit'))
  }
}

type Start = (folder: string, teams: number) => Promise<Contender>

export const contenders: Readonly<Record<string, Start>> = {
  one: folder => dynamesh(folder, 1),
  three: folder => dynamesh(folder, 3),
  'without-hooks': folder => app(folder, 'plain'),
  'with-hooks': folder => app(folder, 'noted'),
  starter: (_, teams) => starter(teams, true),
  'starter-without-history': (_, teams) => starter(teams, false),
  'y-websocket': yWebsocket
}
