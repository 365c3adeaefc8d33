/**
 * The goodput of three peers under overload.
 *
 *     node test/bench/overload.ts [--seconds 2] [--rounds 9] [--timeout 1000]
 *
 * Three peers, each a process of its own with a folder of its own; N = 3, W = 2. Capacity is their
 * total throughput with 512 puts in flight each: with fewer, batches are not full. Then puts arrive
 * at 1, 2, 5 and 10 times that rate, whether or not earlier ones were answered. Goodput is the
 * number of puts that succeed before their timeout, per second of processor time of all peers,
 * which includes issuing and refusing puts. Compare it with the best goodput of the run.
 */
import { rm } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import { newFolder } from '../setup/folders.ts'
import { startPeers, type Peers } from './store/processes.ts'

const { values: options } = parseArgs({
  options: {
    seconds: { type: 'string', default: '2' },
    rounds: { type: 'string', default: '9' },
    timeout: { type: 'string', default: '1000' }
  }
})
const [durationMs, rounds, timeoutMs] = [
  Number(options.seconds) * 1000,
  Number(options.rounds),
  Number(options.timeout)
]
const valueBytes = 100
const loads = [1, 2, 5, 10]

interface Sample {
  readonly goodput: number
  readonly succeeded: number
  readonly refused: number
  readonly perSecond: number
}

const folder = newFolder('bench')
const peers = await startPeers(folder, undefined)
try {
  await capacity(peers)
  const samples = new Map<number, Sample[]>(loads.map(load => [load, []]))
  for (let round = 0; round < rounds; round++) {
    const full = await capacity(peers)
    for (const load of loads) samples.get(load)?.push(await flood(peers, full * load))
  }
  print(samples)
} finally {
  await peers.stop()
  await rm(folder, { recursive: true, force: true })
}

function capacity(of: Peers): Promise<number> {
  return of.measureAll({ operation: 'put', concurrency: 512, durationMs, valueBytes })
}

async function flood(of: Peers, perSecond: number): Promise<Sample> {
  const { asked, succeeded, refused, cpuSeconds } = await of.flood({
    perSecond: perSecond / 3,
    durationMs,
    valueBytes,
    timeoutMs
  })
  return {
    goodput: succeeded / cpuSeconds,
    succeeded: succeeded / asked,
    refused: refused / asked,
    perSecond: succeeded / (durationMs / 1000)
  }
}

function print(samples: ReadonlyMap<number, readonly Sample[]>): void {
  const middles = [...samples].map(
    ([load, list]) =>
      [load, list.toSorted((a, b) => a.goodput - b.goodput)[list.length >> 1] as Sample] as const
  )
  const best = Math.max(...middles.map(([, { goodput }]) => goodput))
  const cells = (...texts: readonly string[]): void =>
    console.log(texts.map(text => text.padStart(16)).join(''))
  const share = (of: number): string => `${(of * 100).toFixed(0)} %`
  cells('times capacity', 'puts/s', 'succeeded', 'refused', 'puts/CPU s', 'of the best')
  for (const [load, { goodput, succeeded, refused, perSecond }] of middles)
    cells(
      `${load}`,
      perSecond.toFixed(0),
      share(succeeded),
      share(refused),
      goodput.toFixed(0),
      share(goodput / best)
    )
}
