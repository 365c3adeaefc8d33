/**
 * `npm run bench -- moves [--peers 8] [--keys 4000] [--value 400] [--seeds 4]`: what a change of
 * the ring costs, in virtual time, without faults.
 *
 * Each seed is another cluster, and the table has their sum.
 *
 * A copy that moves is one that an owner of the new ring did not have. The table shows records sent
 * per moved copy (1 is the minimum), and the other handoff traffic (offers and their replies) per
 * byte moved.
 */
import { parseArgs } from 'node:util'
import { Writer } from '../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../src/dynamo/core/identifiers.ts'
import { valueBytes } from '../../src/dynamo/core/versions/record.ts'
import { type Message, writeMessage } from '../../src/dynamo/protocol/wire/messages.ts'
import { type Cluster, simulateCluster } from '../../src/simulation/cluster/cluster.ts'

const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: '8' },
    keys: { type: 'string', default: '4000' },
    value: { type: 'string', default: '400' },
    seeds: { type: 'string', default: '4' }
  }
})
const [peerCount, keyCount, valueLength] = [
  Number(values.peers),
  Number(values.keys),
  Number(values.value)
]
const keys = Array.from({ length: keyCount }, (_, index) => `key-${index}`)
const text = 'v'.repeat(valueLength)

interface Traffic {
  records: number
  recordBytes: number
  otherBytes: number
  perGiver: Map<PeerId, number>
}

function sized(message: Message): number {
  const out = new Writer()
  writeMessage(out, message)
  return out.finish().length
}

function watch(cluster: Cluster): Traffic {
  const traffic: Traffic = { records: 0, recordBytes: 0, otherBytes: 0, perGiver: new Map() }
  cluster.observer = {
    sent: (from, _to, message) => {
      if (message.type === 'handoff') {
        const bytes = message.entries.reduce(
          (sum, { key, record }) => sum + key.length + valueBytes(record),
          0
        )
        traffic.records += message.entries.length
        traffic.recordBytes += bytes
        traffic.perGiver.set(from, (traffic.perGiver.get(from) ?? 0) + bytes)
      } else if (/^(compare|handed-off|transfer)/.test(message.type))
        traffic.otherBytes += sized(message)
    }
  }
  return traffic
}

function ownersOf(cluster: Cluster): ReadonlyMap<string, ReadonlySet<PeerId>> {
  return new Map(keys.map(key => [key, new Set(cluster.owners(key))]))
}

interface Change {
  moved: number
  records: number
  recordBytes: number
  otherBytes: number
  givers: number
  largestShare: number
  tookMs: number
  wrong: number
}

const changes = new Map<string, Change>()

/** Makes the change, waits for its end, and adds what it cost to its row of the table. */
async function measure(name: string, cluster: Cluster, change: () => unknown): Promise<void> {
  await cluster.settle()
  await cluster.run(20_000)
  const before = ownersOf(cluster)
  const traffic = watch(cluster)
  const sinceMs = cluster.time.nowMs
  await change()
  await cluster.run(100)
  await cluster.settle(3_600_000)
  const tookMs = cluster.time.nowMs - sinceMs
  await cluster.run(20_000)
  let moved = 0
  let wrong = 0
  for (const key of keys) {
    const owners = cluster.owners(key)
    moved += owners.filter(owner => before.get(key)?.has(owner) === false).length
    wrong += cluster
      .running()
      .filter(
        ({ peer }) => owners.includes(peer) !== (cluster.copy(peer, key) !== undefined)
      ).length
  }
  const sum = changes.get(name) ?? {
    moved: 0,
    records: 0,
    recordBytes: 0,
    otherBytes: 0,
    givers: 0,
    largestShare: 0,
    tookMs: 0,
    wrong: 0
  }
  changes.set(name, sum)
  sum.moved += moved
  sum.records += traffic.records
  sum.recordBytes += traffic.recordBytes
  sum.otherBytes += traffic.otherBytes
  sum.givers = Math.max(sum.givers, traffic.perGiver.size)
  sum.largestShare = Math.max(
    sum.largestShare,
    Math.max(...traffic.perGiver.values()) / traffic.recordBytes
  )
  sum.tookMs = Math.max(sum.tookMs, tookMs)
  sum.wrong += wrong
}

async function filled(seed: number): Promise<Cluster> {
  const cluster = await simulateCluster({
    seed,
    peers: peerCount,
    partitions: 256,
    trace: false,
    evictAfterMs: 60_000,
    profile: index => ({ durable: index !== 1 })
  })
  const [first] = cluster.peers
  if (first === undefined) throw new Error('a cluster has peers')
  let open = 0
  for (const key of keys) {
    open += 1
    cluster.startPut(first, key, text, { quorum: 3 }, () => {
      open -= 1
    })
    if (open >= 64) await cluster.runUntil(() => open < 32)
  }
  await cluster.runUntil(() => open === 0)
  return cluster
}

for (let seed = 1; seed <= Number(values.seeds); seed++) {
  const cluster = await filled(seed)
  await measure('one joins', cluster, () => cluster.add({}))
  await measure('one leaves', cluster, () => cluster.peer(cluster.peers[2] as PeerId).leave())
  await measure('one vanishes', cluster, async () => {
    const gone = cluster.peers[1] as PeerId
    cluster.crash(gone)
    cluster.departed.add(gone)
    await cluster.runUntil(
      () => cluster.peer(cluster.peers[0] as PeerId).ringPeer?.view.get(gone)?.status === 'evicted',
      400_000
    )
  })
  await measure('three join at once', cluster, () => {
    for (let newcomer = 0; newcomer < 3; newcomer++) cluster.add({})
  })
  await measure('one joins, one leaves', cluster, () => {
    cluster.add({})
    cluster.peer(cluster.peers[3] as PeerId).leave()
  })
}
const valueShare = valueLength + keyCount.toString().length + 4
console.table(
  Object.fromEntries(
    [...changes].map(
      ([name, { moved, records, otherBytes, givers, largestShare, tookMs, wrong }]) => [
        name,
        {
          moved,
          'sent/moved': (records / moved).toFixed(3),
          'other bytes/moved bytes': (otherBytes / (moved * valueShare)).toFixed(3),
          'most givers': givers,
          'largest share': largestShare.toFixed(2),
          'longest, virtual s': (tookMs / 1000).toFixed(1),
          'wrong copies': wrong
        }
      ]
    )
  )
)
