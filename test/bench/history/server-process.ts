/** `node server-process.ts BUILD FOLDER`: an app of that build, with and without a history. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { entriesOf, type CollectionName } from './build.ts'

const [build = '', data = ''] = process.argv.slice(2)
const { server, teams, model } = await entriesOf(build)
const key = server.createKey()
const options = { cluster: 'history', data, key, startAnew: true, model, login: () => undefined }
const mesh = await server.startServer(options)
const http = createServer().listen(0, '127.0.0.1')
mesh.attach(http)
await once(http, 'listening')
let written = 0

/** Writes so many new entries, waits for the queue, and answers with the CPU time so far. */
async function answer([collection, count]: [CollectionName, number]): Promise<void> {
  const items = teams.collectionsOf(mesh.peer, model).team('bulk')[collection]
  const end = written + count
  const write = async (): Promise<void> => {
    while (written < end)
      await items.put(`${++written}`, { title: `Visit ${written}`, done: false })
  }
  await Promise.all(Array.from({ length: 64 }, write))
  do await sleep(300)
  while (mesh.jobs.metrics()['jobs.waiting'] !== 0)
  const { user, system } = process.cpuUsage()
  process.send?.((user + system) / 1000)
}
process.on('message', (message: [CollectionName, number]) => void answer(message))
process.send?.({ key, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}/mesh` })
