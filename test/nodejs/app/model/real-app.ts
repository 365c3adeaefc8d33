/** The plumbers' app on real sockets, and clients that skip their own checks. */
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { createPeer, startServer } from '../../../../src/entry/server.ts'
import type { AppServer, Peer, PeerOptions, ServerOptions } from '../../../../src/entry/server.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { listening, smallRing } from '../server/app.ts'
import { model, staff } from './plumbers.ts'

export const cluster = 'firm'
export type Options = Partial<ServerOptions<unknown, typeof model>>

export async function realApp(options: Options = {}) {
  const { server, url } = await listening()
  const errors: unknown[] = []
  const all = {
    cluster,
    data: join(await temporaryFolder(), 'data'),
    startAnew: true,
    login: ({ headers }: Request) => ({ user: headers.get('dynamesh-user') ?? 'ada' }),
    model,
    onError: (error: unknown) => void errors.push(error),
    ...options,
    peer: { ...smallRing, ...options.peer }
  }
  const mesh: AppServer<unknown, typeof model> = await startServer(all)
  onTestFinished(mesh.stop)
  mesh.attach(server)
  await mesh.teams.found('ada', 'Plumbers', { id: 'firm' })
  for (const [user, role] of Object.entries(staff)) await mesh.teams.add('firm', user, role)

  /** `start` may be the `createPeer` of an earlier release. */
  async function client(
    user: string,
    more: Partial<PeerOptions> = {},
    start = createPeer
  ): Promise<Peer> {
    const ask = async (path: string, method: string) => {
      const answer = await fetch(`${url}/mesh/session${path}`, {
        method,
        headers: { 'dynamesh-user': user }
      })
      return (await answer.json()) as { authority: string; ticket: string }
    }
    const peer = await start({
      ...smallRing,
      cluster,
      storage: 'memory',
      durable: false,
      listen: [],
      join: `${url}/mesh`,
      authority: (await ask('', 'GET')).authority,
      ticket: async ({ peerId }) => (await ask(`/tickets/${peerId}`, 'POST')).ticket,
      ...more
    })
    onTestFinished(() => peer.stop())
    return peer
  }
  const deploy = (changed: object) => startServer({ ...all, ...changed })
  return { mesh, url, errors, client, deploy }
}
