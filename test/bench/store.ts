/**
 * Puts and gets per second of three peers, compared with what limits them.
 *
 *     node test/bench/store.ts [--seconds 1] [--warm-up 8] [--rounds 3] [--values 100] [--in-flight 1,16,128]
 *                              [--only client-put,put,get,engine,network,etcd-put,etcd-get,valkey] [--profile folder]
 *
 * Three peers, each a process of its own with a folder of its own; N = 3, R = W = 2; one of them
 * writes and reads with 1, 16 and 128 requests in flight. A put is answered when two disks have it;
 * all three get it. The rows `client` are those of a fourth process that owns nothing, like the
 * caller of etcd. In the same run, at the same concurrency:
 *
 *     engine     synced writes of the embedded storage engine (classic-level), one process, all rows in flight in one batch: the disk's limit
 *     network    requests and replies over our network between two processes, 100 bytes each: the wire's limit
 *
 *     etcd       three members, if etcd is installed: the rival
 *     valkey     a primary and two replicas, if valkey-server is installed. An idle replica reports its flushes once a second, so it counts only with many in flight
 *
 * Read the ratios: absolute figures are those of this machine at this moment. All processes share
 * its cores.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { newFolder } from '../setup/folders.ts'
import { openClient } from './rpc/client.ts'
import { engineLimit } from './store/engine-limit.ts'
import { startPeers, startRpcServer } from './store/processes.ts'
import { startEtcd } from './store/etcd.ts'
import { sample as sampleOf, type Sample } from './store/sample.ts'
import { startValkey } from './store/valkey.ts'

const { values: options } = parseArgs({
  options: {
    seconds: { type: 'string', default: '1' },
    /**
     * Seconds for each contender. The rate of a peer rises for about as long, while its code is
     * compiled.
     */
    'warm-up': { type: 'string', default: '8' },
    rounds: { type: 'string', default: '3' },
    values: { type: 'string', default: '100' },
    'in-flight': { type: 'string', default: '1,16,128' },
    only: { type: 'string', default: 'client-put,put,get,engine,network,etcd-put,etcd-get,valkey' },
    profile: { type: 'string' }
  }
})

const inFlight = options['in-flight'].split(',').map(Number)

/** Runs for a given time at a given concurrency. */
interface Contender {
  readonly name: string
  run(concurrency: number, durationMs: number): Promise<Sample>
}

const folder = newFolder('bench')
try {
  await compare(Number(options.seconds) * 1000, Number(options.rounds), Number(options.values))
} finally {
  await rm(folder, { recursive: true, force: true })
}

async function compare(durationMs: number, rounds: number, valueBytes: number): Promise<void> {
  const peers = await startPeers(folder, options.profile)
  const writer = await peers.startClient()
  const server = await startRpcServer()
  const client = await openClient('dynamesh tcp', server.address)
  const engine = await engineLimit(join(folder, 'engine'), valueBytes)
  const contenders: Contender[] = [
    {
      name: 'client-put',
      run: (concurrency, ms) =>
        writer.measure({ operation: 'put', concurrency, durationMs: ms, valueBytes })
    },
    {
      name: 'put',
      run: (concurrency, ms) =>
        peers.measure({ operation: 'put', concurrency, durationMs: ms, valueBytes })
    },
    {
      name: 'get',
      run: (concurrency, ms) =>
        peers.measure({ operation: 'get', concurrency, durationMs: ms, valueBytes })
    },
    { name: 'engine', run: engine.run },
    {
      name: 'network',
      run: async (concurrency, ms) => ({
        rate: await client.run(concurrency, ms),
        p50Ms: undefined,
        p99Ms: undefined,
        cpuUs: undefined
      })
    }
  ]
  const etcd = await startEtcd(folder, valueBytes)
  if (etcd !== undefined)
    for (const call of ['put', 'get'] as const)
      contenders.push({
        name: `etcd-${call}`,
        run: (concurrency, ms) => sampleOf(concurrency, ms, etcd[call])
      })
  const valkey = await startValkey(folder, valueBytes)
  if (valkey !== undefined)
    contenders.push({
      name: 'valkey',
      run: (concurrency, ms) => sampleOf(concurrency, ms, valkey.put)
    })
  const wanted = contenders.filter(({ name }) => options.only.split(',').includes(name))
  try {
    print(await measure(wanted, durationMs, rounds), valueBytes)
  } finally {
    await etcd?.stop()
    await valkey?.stop()
  }
  await engine.close()
  await client.close()
  await server.stop()
  await writer.stop()
  await peers.stop()
}

/**
 * Every contender in every round, so that other load on the machine hits all alike; the round with
 * the median rate counts.
 */
async function measure(
  contenders: readonly Contender[],
  durationMs: number,
  rounds: number
): Promise<ReadonlyMap<string, Sample>> {
  const samples = new Map<string, Sample[]>()
  for (const contender of contenders)
    await contender.run(Math.max(...inFlight), Number(options['warm-up']) * 1000)
  for (let round = 0; round < rounds; round++) {
    for (const concurrency of inFlight) {
      for (const contender of contenders) {
        const key = `${contender.name} ${concurrency}`
        samples.set(key, [
          ...(samples.get(key) ?? []),
          await contender.run(concurrency, durationMs)
        ])
      }
    }
  }
  return new Map(
    [...samples].map(([key, list]) => [
      key,
      list.toSorted((a, b) => a.rate - b.rate)[Math.floor(list.length / 2)] as Sample
    ])
  )
}

function print(samples: ReadonlyMap<string, Sample>, valueBytes: number): void {
  const sample = (name: string, concurrency: number): Sample | undefined =>
    samples.get(`${name} ${concurrency}`)
  const row = (title: string, cell: (concurrency: number) => string): void =>
    console.log(title.padEnd(28) + inFlight.map(each => cell(each).padStart(12)).join(''))
  const rate = (name: string) => (concurrency: number) =>
    Math.round(sample(name, concurrency)?.rate ?? 0).toLocaleString('en')
  const time = (name: string, field: 'p50Ms' | 'p99Ms' | 'cpuUs') => (concurrency: number) =>
    (sample(name, concurrency)?.[field] ?? 0).toFixed(2)
  const ratio = (of: string, to: string) => (concurrency: number) =>
    sample(to, concurrency) === undefined
      ? '-'
      : `${(((sample(of, concurrency)?.rate ?? 0) / (sample(to, concurrency)?.rate ?? 1)) * 100).toFixed(1)} %`
  console.log(
    `Three peers in three processes, N = 3, R = W = 2, durable, values of ${valueBytes} bytes\n`
  )
  row('in flight', String)
  row('client: puts/s', rate('client-put'))
  row('  p50 ms', time('client-put', 'p50Ms'))
  row('  p99 ms', time('client-put', 'p99Ms'))
  row('  processor us, all four', time('client-put', 'cpuUs'))
  row('puts/s', rate('put'))
  row('  p50 ms', time('put', 'p50Ms'))
  row('  p99 ms', time('put', 'p99Ms'))
  row('  processor us, all peers', time('put', 'cpuUs'))
  row('gets/s', rate('get'))
  row('  p50 ms', time('get', 'p50Ms'))
  row('  p99 ms', time('get', 'p99Ms'))
  row('  processor us, all peers', time('get', 'cpuUs'))
  row('engine: synced writes/s', rate('engine'))
  row('network: requests/s', rate('network'))
  row('puts / engine', ratio('put', 'engine'))
  row('puts / network', ratio('put', 'network'))
  row('gets / network', ratio('get', 'network'))
  for (const call of ['put', 'get'].filter(each => samples.has(`etcd-${each} ${inFlight[0]}`))) {
    row(`etcd: ${call}s/s`, rate(`etcd-${call}`))
    if (call === 'put') row('client: puts / etcd', ratio('client-put', 'etcd-put'))
    row(`${call}s / etcd`, ratio(call, `etcd-${call}`))
  }
  if (!samples.has(`valkey ${inFlight[0]}`)) return
  row('valkey: puts/s', rate('valkey'))
  row('valkey / etcd', ratio('valkey', 'etcd-put'))
}
