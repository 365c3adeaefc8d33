/**
 * The latency percentiles of puts while one of five servers is sick (the paper, section 6.1), beside
 * etcd with a sick follower and with a sick leader. All servers are processes.
 *
 *     npm run bench -- tail [--puts 1000] [--per-second 100] [--only dynamesh] [--plot]
 *
 * Puts start on schedule, whether or not earlier ones have ended. A put that fails counts with its
 * timeout. `--plot` draws `docs/plots/tail.svg`. It needs Linux, root, etcd, strace and nft, and runs
 * in a network namespace of its own.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { newFolder } from '../setup/folders.ts'
import { writePlot } from '../setup/plot.ts'
import { asPercent, printTable, quantile } from '../setup/table.ts'
import { sample } from './store/sample.ts'
import { dynamesh, etcd, type Round } from './tail/contenders.ts'
import { faults } from './tail/faults.ts'

const { values: options } = parseArgs({
  options: {
    puts: { type: 'string', default: '1000' },
    'per-second': { type: 'string', default: '100' },
    only: { type: 'string', default: '' },
    plot: { type: 'boolean' },
    'in-namespace': { type: 'boolean' }
  }
})
if (options['in-namespace'] !== true) {
  const command = [
    process.execPath,
    import.meta.filename,
    ...process.argv.slice(2),
    '--in-namespace'
  ]
  process.exit(spawnSync('unshare', ['--net', ...command], { stdio: 'inherit' }).status ?? 1)
}
execFileSync('ip', ['link', 'set', 'lo', 'up'])

const timeoutMs = 5000
const fullLoadMs = 10_000
const shares = { '50 %': 0.5, '90 %': 0.9, '99 %': 0.99, '99.9 %': 0.999 }
const contenders = {
  dynamesh,
  'etcd, a sick follower': (folder: string) => etcd(folder, 'follower'),
  'etcd, a sick leader': (folder: string) => etcd(folder, 'leader')
}

async function timesOf({ put }: Round, count: number): Promise<number[]> {
  const startMs = performance.now()
  const times: Promise<number>[] = []
  while (times.length < count) {
    const sinceMs = performance.now()
    const timed = put().then(
      () => performance.now() - sinceMs,
      () => timeoutMs
    )
    times.push(Promise.race([timed, pause(timeoutMs, timeoutMs)]))
    const nextMs = startMs + (times.length * 1000) / Number(options['per-second'])
    await pause(Math.max(nextMs - performance.now(), 0))
  }
  return Promise.all(times)
}

/** This also lets the servers compile their code. */
async function fullLoad({ put, hedges }: Round): Promise<void> {
  if (hedges === undefined) return
  const puts = ((await sample(128, fullLoadMs, put)).rate * fullLoadMs) / 1000
  console.log(`At full load, ${asPercent(hedges() / puts)} of ${puts.toFixed(0)} puts were hedged.`)
}

const results: { fault: string; name: string; times: number[]; hedged: string }[] = []
for (const [name, start] of Object.entries(contenders)) {
  if (!name.includes(options.only)) continue
  const folder = newFolder('tail')
  const contender = await start(folder)
  try {
    await fullLoad(await contender.nextRound())
    for (const [fault, sicken] of Object.entries(faults)) {
      const round = await contender.nextRound()
      await timesOf(round, 200)
      const before = round.hedges?.() ?? 0
      const cure = await sicken(round.sick)
      if (cure === undefined) continue
      const times = await timesOf(round, Number(options.puts)).finally(cure)
      results.push({ fault, name, times, hedged: round.hedges ? `${round.hedges() - before}` : '' })
      await pause(2000)
    }
  } finally {
    await contender.stop()
    await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  }
}

const percentiles = (times: number[]) => Object.values(shares).map(share => quantile(times, share))
printTable(
  ['contender', 'one server', ...Object.keys(shares), 'failed', 'hedged'],
  results.map(({ name, fault, times, hedged }) => [
    name,
    fault,
    ...percentiles(times).map(ms => ms.toFixed(1)),
    `${times.filter(ms => ms >= timeoutMs).length}`,
    hedged
  ])
)
if (options.plot === true)
  writePlot(
    'tail',
    Object.keys(faults).map(fault => ({
      title: `ms if one ${fault}`,
      xLabels: Object.keys(shares),
      yTicks: [1, 10, 100, 1000, timeoutMs],
      isLogarithmic: true,
      lines: Object.fromEntries(
        results
          .filter(row => row.fault === fault)
          .map(({ name, times }) => [name, percentiles(times)])
      )
    }))
  )
