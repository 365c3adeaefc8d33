/** `node app-process.ts FOLDER PORT [WEBHOOK]`: that app. A user named `TEAM.N` is in that team. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { startServer } from '../../../src/entry/server.ts'
import { model } from './model.ts'

const [data = '', port, webhook] = process.argv.slice(2)
let calls = 0
const mesh = await startServer({
  cluster: 'hooks',
  data,
  startAnew: true,
  model,
  login: ({ headers }) => ({ user: headers.get('dynamesh-user') ?? 'nobody' }),
  onError: webhook === undefined ? undefined : () => {},
  onChange: {
    async noted({ id, user, after, changeId }) {
      calls += 1
      if (webhook === undefined) return
      const body = JSON.stringify({ id, user, title: after?.title, changeId })
      const { ok, status } = await fetch(webhook, { method: 'POST', body })
      if (!ok) throw new Error(`The webhook has answered ${status}.`)
    }
  }
})
const server = createServer().listen(Number(port), '127.0.0.1')
mesh.attach(server)
await once(server, 'listening')

/** Adds the user to her team, if one is named. */
async function answer(user: string): Promise<void> {
  const [id = ''] = user.split('.')
  if ((await mesh.teams.members(id)).length > 0) await mesh.teams.add(id, user, 'member')
  else if (user !== '') await mesh.teams.found(user, id, { id })
  const { maxRSS, userCPUTime, systemCPUTime } = process.resourceUsage()
  const { 'jobs.waiting': waiting, 'jobs.stuck': stuck } = mesh.jobs.metrics()
  process.send?.({
    calls,
    waiting,
    stuck,
    peakMb: maxRSS / 1024,
    cpuMs: (userCPUTime + systemCPUTime) / 1000
  })
}
process.on('message', user => void answer(String(user)))
process.send?.('ready')
