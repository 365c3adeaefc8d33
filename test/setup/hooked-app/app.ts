/** Starts `app-process.ts`, and devices of its users. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { createPeer } from '../../../src/entry/nodejs.ts'
import { collectionsOf } from '../../../src/entry/teams.ts'
import { endWithThisProcess } from '../processes/own-children.ts'
import { model } from './model.ts'

type Status = Record<'calls' | 'waiting' | 'stuck' | 'peakMb' | 'cpuMs', number>

export async function hookedApp(data: string, ...webhook: readonly string[]) {
  const [port] = await freePorts('127.0.0.1', 1)
  const url = `http://127.0.0.1:${port}/mesh`
  async function started() {
    const forked = fork(new URL('app-process.ts', import.meta.url), [data, `${port}`, ...webhook])
    endWithThisProcess(forked)
    await once(forked, 'message')
    return forked
  }
  let [child, users] = [await started(), 0]
  const status = async (user = '') => (
    child.send(user),
    (await once(child, 'message'))[0] as Status
  )

  async function device(team: string) {
    const user = `${team}.${++users}`
    await status(user)
    const session = async (path: string, method: string) => {
      const answer = await fetch(`${url}/session${path}`, {
        method,
        headers: { 'dynamesh-user': user }
      })
      return (await answer.json()) as Record<'authority' | 'ticket', string>
    }
    const peer = await createPeer({
      cluster: 'hooks',
      storage: 'memory',
      listen: [],
      join: url,
      authority: (await session('', 'GET')).authority,
      ticket: async ({ peerId }) => (await session(`/tickets/${peerId}`, 'POST')).ticket
    })
    return { user, peer, ...collectionsOf(peer, model).team(team) }
  }

  return {
    pid: () => child.pid,
    status,
    device,
    kill: () => (child.kill('SIGKILL'), once(child, 'exit')),
    start: async () => void (child = await started())
  }
}
