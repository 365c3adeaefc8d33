/**
 * `npm run bench -- stale-reads [--seeds 10]`: what two rings and sloppy quorums give up. It counts
 * the reads that miss a write which was acknowledged just before through another peer, with R = W =
 * 2, while two peers join a cluster of six and one leaves. In virtual time.
 */
import { parseArgs } from 'node:util'
import type { PeerId } from '../../src/dynamo/core/identifiers.ts'
import { prng } from '../../src/dynamo/core/prng.ts'
import type { Cluster } from '../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, cyd, dee, eve, fay } from '../setup/dynamo/cast.ts'

const { values } = parseArgs({ options: { seeds: { type: 'string', default: '10' } } })
const callers = [ada, ben, cyd, dee]
const faults: Readonly<Record<string, (cluster: Cluster) => void>> = {
  none: () => undefined,
  'a peer is down': cluster => cluster.crash(eve),
  'a peer is down, and two cannot reach each other': cluster => {
    cluster.crash(eve)
    cluster.partition([ada], [ben])
  },
  'the six are split in halves': cluster => cluster.partition([ada, cyd, eve], [ben, dee, fay])
}

async function count(
  seed: number,
  fault: (cluster: Cluster) => void,
  row: Record<'reads' | 'stale' | 'failed', number>
): Promise<void> {
  const [cluster, random] = [await clusterOf(6, { seed, trace: false }), prng(seed)]
  fault(cluster)
  await cluster.run(20_000)
  for (let number = 0; number < 200; number++) {
    if (number === 0 || number === 70) cluster.add()
    if (number === 140) cluster.peer(fay).leave()
    const first = random.below(callers.length)
    const [writer, reader] = [
      first,
      (first + 1 + random.below(callers.length - 1)) % callers.length
    ].map(index => callers[index]) as [PeerId, PeerId]
    if ((await cluster.put(writer, `key-${number}`, 'value')).status !== 'ok') continue
    const { status, values: found } = await cluster.get(reader, `key-${number}`)
    row.reads += 1
    if (status !== 'ok') row.failed += 1
    else if (found.length === 0) row.stale += 1
  }
}

const rows = []
for (const [name, fault] of Object.entries(faults)) {
  const row = { 'other faults': name, reads: 0, stale: 0, failed: 0 }
  for (let seed = 1; seed <= Number(values.seeds); seed++) await count(seed, fault, row)
  rows.push(row)
}
console.table(rows)
