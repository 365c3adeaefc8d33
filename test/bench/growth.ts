/**
 * `npm run bench -- growth [--plot]`: the balance of the load and the cost of a put, in simulated
 * rings of 3 to 100 servers (the paper, section 6.2). `--plot` draws `docs/plots/growth.svg`.
 */
import type { PeerId } from '../../src/dynamo/core/identifiers.ts'
import { connectionsMaxNodejs, neighboursMaxNodejs } from '../../src/dynamo/core/limits.ts'
import type { Peer } from '../../src/store/api/peer.ts'
import { writePlot } from '../setup/plot.ts'
import { timesOf } from '../setup/dynamo/sicknesses.ts'
import { printTable, quantile } from '../setup/table.ts'
import { ScaleRun } from './scale/scale.ts'

const sizes = [3, 5, 10, 30, 100]
const puts = 1000
const messagesOfPuts = new Set(['forward-put', 'put-result', 'replicate', 'replicated'])

async function measure(peers: number) {
  const limits = { neighboursMax: neighboursMaxNodejs, connectionsMax: connectionsMaxNodejs }
  const run = new ScaleRun({ seed: 1, peers, churnPerMinute: 0, ...limits })
  if (!(await run.start())) throw new Error(`${peers} servers did not all start`)
  const { cluster } = run
  await cluster.run(10_000)
  const sent = { messages: 0, bytes: 0 }
  cluster.observer = {
    framed: (_from, { type }, bytes) => {
      if (!messagesOfPuts.has(type)) return
      sent.messages += 1
      sent.bytes += bytes
    }
  }
  const callers: Peer[] = []
  for (const name of cluster.peers) callers.push(await cluster.ask(name, async peer => peer))
  const times = await timesOf(cluster, { count: puts, everyMs: 5 }, async number =>
    callers[number % peers]?.put(`key:${number}`, null, new Uint8Array(100))
  )
  await cluster.run(100)
  const ring = cluster.peer(cluster.peers[0] as PeerId).ringPeer?.ring()
  const loads = cluster.peers.map(peer => ring?.partitionsOf(peer).length ?? 0)
  return {
    balance: loads.reduce((sum, load) => sum + load) / peers / Math.max(...loads),
    messages: sent.messages / puts,
    bytes: sent.bytes / puts,
    p99Ms: quantile(times, 0.99)
  }
}

const rows: Awaited<ReturnType<typeof measure>>[] = []
for (const peers of sizes) rows.push(await measure(peers))
const xLabels = sizes.map(String)
const figures = [
  ['mean load to the largest', rows.map(row => row.balance), [0, 0.25, 0.5, 0.75, 1]],
  ['messages of a put', rows.map(row => row.messages), [0, 2, 4, 6, 8]],
  ['bytes of a put', rows.map(row => row.bytes), [0, 250, 500, 750, 1000]]
] as const
printTable(
  ['servers', ...xLabels],
  [
    ...figures.map(([title, values]) => [title, ...values.map(value => value.toPrecision(3))]),
    ['p99 of puts, virtual ms', ...rows.map(row => row.p99Ms.toFixed(0))]
  ]
)
if (process.argv.includes('--plot'))
  writePlot(
    'growth',
    figures.map(([title, values, yTicks]) => ({
      title,
      xLabels,
      yTicks,
      lines: { 'by the number of servers': values }
    }))
  )
