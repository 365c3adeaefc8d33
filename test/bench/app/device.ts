/** A device that is logged in to the starter, without its page. */
import { flag, record, register, text } from '../../../src/entry/nodejs.ts'
import { startClient } from '../capacity/shared-platform.ts'
import type { Login } from './starter.ts'

const task = record({ title: text(), done: flag(), photo: register(null) })

export async function openDevice(url: string, { user: team, cookie }: Login) {
  const ask = async (
    method: string,
    path: string
  ): Promise<Record<'cluster' | 'authority' | 'ticket', string>> => {
    const headers = { cookie, connection: 'close', 'dynamesh-user': team }
    return (await fetch(`${url}/mesh/session${path}`, { method, headers })).json() as never
  }
  const { cluster, authority } = await ask('GET', '')
  const peer = await startClient({
    cluster,
    authority,
    ticket: async ({ peerId }) => (await ask('POST', `/tickets/${peerId}`)).ticket,
    join: `${url}/mesh`,
    storage: 'memory',
    listen: [],
    durable: false,
    timeoutMs: 60_000,
    logger: { debug() {}, info() {}, warn() {} }
  })
  const tasks = peer.collection('tasks', { of: task }).in(team)
  return { peer, tasks }
}
