/**
 * What the same clients cost each edge peer, with 3 and with 6 of them behind one nginx with TLS.
 * Twice the servers should halve it.
 *
 *     npm run bench -- capacity [--clients 300] [--edges 3,6] [--seconds 15]
 *
 * Five clients share a list. Each watches it, and edits it once in a round of `--seconds`. Memory
 * is what an edge peer has more than before the clients came, and CPU time is that of one round.
 * Then an edge peer is killed and started again, and each of its clients is timed until a new edit
 * of its own is on a server. A last round shows that all watches still work. For Linux, with nginx
 * installed.
 */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { freePorts } from '../../src/cli/start/listen.ts'
import { createKey } from '../../src/entry/nodejs.ts'
import { cluster, startEdges, startNginx, type Edge } from '../setup/links/balanced-edges.ts'
import { ensurePrograms } from '../setup/debian.ts'
import { newFolder } from '../setup/folders.ts'
import { projectFolder } from '../setup/project.ts'
import { printTable } from '../setup/table.ts'
import { Crowd, type Report } from './capacity/crowd.ts'

const { values: options } = parseArgs({
  options: {
    clients: { type: 'string', default: '300' },
    edges: { type: 'string', default: '3,6' },
    seconds: { type: 'string' },
    install: { type: 'boolean' }
  }
})
const clientsOfList = 5
const count = Math.ceil(Number(options.clients) / clientsOfList) * clientsOfList
/**
 * Two cores carry the clients and the edge peers through about 50 edits a second with room to
 * spare.
 */
const roundMs = Number(options.seconds ?? Math.max(15, count / 50)) * 1000
const sizes = options.edges.split(',').map(Number)
if (![count, roundMs].every(each => each > 0) || !sizes.every(size => size >= 3))
  throw new Error(
    '--clients and --seconds take a positive number, and --edges takes numbers from 3 on, as in 3,6.'
  )

ensurePrograms({ nginx: 'nginx', openssl: 'openssl' })
execFileSync('npm', ['run', '--silent', 'build'], { cwd: projectFolder, stdio: 'inherit' })
const columns: Readonly<Record<string, number>>[] = []
for (const size of sizes) columns.push(await measure(size))
const [firstColumn = {}, lastColumn = {}] = [columns[0], columns.at(-1)]
printTable(
  [`${count} clients`, ...sizes.map(size => `${size} edge peers`), 'ratio'],
  Object.entries(firstColumn).map(([name, first]) => [
    name,
    ...columns.map(column =>
      (column[name] ?? 0).toLocaleString('en', { maximumFractionDigits: 1 })
    ),
    first > 0 ? ((lastColumn[name] ?? 0) / first).toFixed(2) : ''
  ])
)

async function measure(size: number): Promise<Readonly<Record<string, number>>> {
  const [folder, key] = [newFolder('bench'), createKey()]
  const edges = await startEdges(folder, key, size)
  const [port = 0] = await freePorts('127.0.0.1', 1)
  const proxy = await startNginx({ folder, host: 'localhost', port, edges })
  const crowd = new Crowd(
    { key, cluster, join: `https://localhost:${port}/mesh`, count, clientsOfList, roundMs },
    proxy.certificateFile
  )
  const step = async (name: string, work: Promise<Report>): Promise<Report> => {
    const [beginMs, report] = [performance.now(), await work]
    const seconds = (performance.now() - beginMs) / 1000
    console.error(
      `${size} edge peers: ${name} took ${seconds.toFixed(0)} s, and the clients ${report.cpuSeconds.toFixed(1)} s of CPU time`
    )
    return report
  }
  try {
    const idle = await memoryOf(edges)
    await step('starting the clients', crowd.order({ to: 'start' }))
    const cpuBefore = await cpuSecondsOf(edges)
    await step('a round', crowd.order({ to: 'edit' }))
    const cpuSeconds = (await cpuSecondsOf(edges)) - cpuBefore
    const clients = (await Promise.all(edges.map(edge => edge.process.status()))).map(
      ({ connections }) => connections.length - size + 1
    )
    const busy = await memoryOf(edges)
    await crowd.order({ to: 'note', gateway: edges[0]?.process.peerId ?? '' })
    const killedAtMs = Date.now()
    const back = await step('the restart', restart(edges, crowd))
    const backMs = back.backAtMs.map(atMs => atMs - killedAtMs).toSorted((a, b) => a - b)
    const { errors } = await step('the last round', crowd.order({ to: 'edit' }))
    for (const text of new Set([...errors, ...edges.flatMap(edge => edge.process.complaints)]))
      console.error(text)
    return {
      'connections of clients, mean': mean(clients),
      'connections of clients, most': Math.max(...clients),
      'live heap for clients, MB': (busy.heapBytes - idle.heapBytes) / 1e6,
      'resident memory for clients, MB': (busy.residentBytes - idle.residentBytes) / 1e6,
      'resident memory in all, MB': busy.residentBytes / 1e6,
      'CPU time of a round, s': cpuSeconds,
      'clients of the edge peer that restarts': backMs.length,
      'half of them are back after, s': (backMs[Math.floor(backMs.length / 2)] ?? 0) / 1000,
      'all are back after, s': (backMs.at(-1) ?? 0) / 1000,
      'CPU time of the clients meanwhile, s': back.cpuSeconds,
      'calls that failed': errors.length
    }
  } finally {
    crowd.end()
    await Promise.all([proxy.stop(), ...edges.map(edge => edge.process.end())])
    rmSync(folder, { recursive: true })
  }
}

async function restart([edge]: readonly Edge[], crowd: Crowd): Promise<Report> {
  await edge?.process.kill()
  const [report] = await Promise.all([crowd.order({ to: 'come back' }), edge?.process.start()])
  return report
}

async function memoryOf(
  edges: readonly Edge[]
): Promise<{ readonly heapBytes: number; readonly residentBytes: number }> {
  const samples = await Promise.all(edges.map(edge => edge.process.memory()))
  return {
    heapBytes: mean(samples.map(each => each.heapBytes)),
    residentBytes: mean(samples.map(each => each.residentBytes ?? 0))
  }
}

async function cpuSecondsOf(edges: readonly Edge[]): Promise<number> {
  return mean(
    await Promise.all(edges.map(async edge => (await edge.metrics())['cpu_seconds_total'] ?? 0))
  )
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}
