/** An app in one process, and a page of it: real sockets, folders and handlers. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { onTestFinished, vi } from 'vitest'
import { pageLogins } from '../../../../src/app/rendered/page-logins.ts'
import { openSessionOn } from '../../../../src/app/session/session.ts'
import type { Session } from '../../../../src/app/session/types.ts'
import { openFiles } from '../../../../src/entry/nodejs-files.ts'
import { counter, createPeer, isStoreError, startServer } from '../../../../src/entry/server.ts'
import type { Peer, ServerOptions } from '../../../../src/entry/server.ts'
import { until } from '../../../../src/store/support/live.ts'
import { patienceMs } from '../../../setup/patience.ts'
import { temporaryFolder } from '../../../setup/peers.ts'

export const cluster = 'shop'
export const countsOf = (peer: Peer) => peer.collection('counts', { of: counter() })
export const countOf = async (peer: Peer, id = 'a') => (await countsOf(peer).get(id))?.value
export const addOne = (peer: Peer, id = 'a') => countsOf(peer).update(id, (count = 0) => count + 1)

const grants = ['counts', 'photos'].map(prefix => ({ prefix, read: true, write: true }))
export const smallRing = { partitions: 64, timeoutMs: patienceMs }

/** Starts a back end whose user is Ada, and collects its warnings. */
export async function backEnd(options: Partial<ServerOptions<unknown>> = {}) {
  const data = options.data ?? join(await temporaryFolder(), 'data')
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, warn: (text: string) => void warnings.push(text) }
  const mesh = await startServer({
    cluster,
    login: () => ({ user: 'ada', grants }),
    ...options,
    data,
    peer: { ...smallRing, logger, ...options.peer }
  })
  // A test may end while its bucket is away, or is removed already.
  onTestFinished(() =>
    mesh.stop().catch((error: unknown) => {
      if (!isStoreError(error) || error.code !== 'ERR_BACKUP_INCOMPLETE') throw error
    })
  )
  return { mesh, data, warnings }
}

/** A port that stays the same while back ends come and go. */
export async function listening(server: Server = createServer((_, answer) => answer.end('page'))) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  return { server, port, url: `http://127.0.0.1:${port}` }
}

/** Returns a function that opens the page again in the same browser. It names no cluster. */
export async function browserAt(
  url: string,
  profile?: string
): Promise<(logOut?: () => unknown) => Promise<Session>> {
  const [folder, stored] = [profile ?? (await temporaryFolder()), new Map<string, string>()]
  vi.stubGlobal('addEventListener', () => {})
  vi.stubGlobal('localStorage', {
    getItem: (name: string) => stored.get(name) ?? null,
    removeItem: (name: string) => stored.delete(name),
    setItem: (name: string, text: string) => stored.set(name, text)
  })
  onTestFinished(() => {
    vi.unstubAllGlobals()
    // Test files share a process, and no other one may find this page's user.
    pageLogins.set(new Map())
  })
  return async logOut => {
    const session = await openSessionOn(
      {
        createPeer: options => createPeer({ ...options, storage: join(folder, 'peer') }),
        openFiles: options => openFiles({ ...options, storage: join(folder, 'files') })
      },
      {
        url: `${url}/mesh/session`,
        files: `${url}/mesh/files`,
        join: `${url}/mesh`,
        logOut,
        peer: { ...smallRing, durable: false }
      }
    )
    if (session === undefined) throw new Error('nobody is logged in')
    onTestFinished(() => session.close())
    return session
  }
}

export const delivered = (session: Session) =>
  until(session.sync(), state => state === 'on the server', new AbortController().signal)
