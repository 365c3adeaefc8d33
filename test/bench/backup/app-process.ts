/** Starts an app on a folder, writes so many entries, and prints what that took. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { promisify } from 'node:util'
import { startServer } from '../../../src/entry/server.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'

const [data = '', entries = '0', file] = process.argv.slice(2)
const [startMs, before] = [performance.now(), process.cpuUsage()]
const { peer, backup, stop } = await startServer({ cluster: 'bench', data, login: () => undefined })
const [seconds, { user, system }] = [(performance.now() - startMs) / 1000, process.cpuUsage(before)]
const peakMb = process.resourceUsage().maxRSS / 1000
let next = 0
async function write(): Promise<void> {
  while (next < Number(entries))
    await peer.put(
      [`tasks:${next % 1000}`, `task-${next++}`],
      undefined,
      randomBytes(50).toString('hex')
    )
}
await Promise.all(Array.from({ length: 128 }, write))
if (file !== undefined)
  await promisify(execFile)(process.execPath, [
    `${projectFolder}/dist/cli/main.js`,
    'backup',
    file,
    '--data',
    data
  ])
await poll('the base', () => backup?.status().state !== 'starting', 600_000)
console.log(
  JSON.stringify({ seconds, cpuSeconds: (user + system) / 1e6, peakMb, keys: peer.status().keys })
)
await stop()
