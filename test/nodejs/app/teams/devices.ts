/** Devices of a real server, whose login is a header. */
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { createPeer, startServer, type ServerOptions } from '../../../../src/entry/server.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { cluster, smallRing } from '../server/app.ts'
import { rules, type Rules } from './app.ts'

export const headersOf = (user: string) => ({ 'dynamesh-user': encodeURIComponent(user) })

export const userOf = ({ headers }: Request) =>
  decodeURIComponent(headers.get('dynamesh-user') ?? '')

export async function serverOn(data?: string, options?: Partial<ServerOptions<void, Rules>>) {
  const folder = data ?? join(await temporaryFolder(), 'data')
  const mesh = await startServer({
    cluster,
    data: folder,
    startAnew: true,
    login: request => userOf(request) && { user: userOf(request) },
    teams: rules,
    peer: { ...smallRing, logger: { debug() {}, info() {}, warn() {} } },
    ...options
  })
  onTestFinished(mesh.stop)
  return { mesh, data: folder }
}

/** With `keepsTicket`, it never fetches a second ticket, like a page that its user has changed. */
export async function deviceAt(url: string, user: string, keepsTicket = false) {
  const headers = headersOf(user)
  const ask = async (path: string, method: string) =>
    (await fetch(`${url}/mesh/session${path}`, { method, headers })).json() as Promise<{
      authority: string
      ticket: string
    }>
  let kept: string | undefined
  const peer = await createPeer({
    ...smallRing,
    cluster,
    storage: 'memory',
    durable: false,
    listen: [],
    join: `${url}/mesh`,
    authority: (await ask('', 'GET')).authority,
    ticket: async ({ peerId }) =>
      (kept = keepsTicket && kept ? kept : (await ask(`/tickets/${peerId}`, 'POST')).ticket)
  })
  onTestFinished(() => peer.stop({ discard: true }))
  return { user, peer, headers }
}
