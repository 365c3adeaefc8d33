/**
 * `npm run bench -- watch [--peers 5] [--keys 1000] [--writes 300]`: the time from a put at one
 * peer to the watch callback at another peer that does not own the key, compared with the time of
 * the put alone; and what watched keys cost while nothing changes. Real peers in one process, over
 * loopback.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { createPeer, type Peer } from '../../src/entry/nodejs.ts'
import { newFolder } from '../setup/folders.ts'
import { quantile } from '../setup/table.ts'

const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: '5' },
    keys: { type: 'string', default: '1000' },
    writes: { type: 'string', default: '300' }
  }
})
const [peerCount, keyCount, writeCount] = [
  Number(values.peers),
  Number(values.keys),
  Number(values.writes)
]
const folder = newFolder('watch')
const quietMs = 10_000

const msAt = (times: readonly number[], share: number): string => quantile(times, share).toFixed(1)

async function cluster(): Promise<readonly Peer[]> {
  const peers: Peer[] = []
  for (let number = 0; number < peerCount; number++) {
    const others = peers[0]?.status().addresses ?? []
    peers.push(
      await createPeer({
        cluster: 'watch',
        storage: join(folder, `${number}`),
        listen: ['/ip4/127.0.0.1/tcp/0'],
        join: others
      })
    )
  }
  const isUp = (): boolean =>
    peers.every(peer => peer.members().filter(({ status }) => status === 'up').length === peerCount)
  while (!isUp()) await new Promise(resolve => setTimeout(resolve, 50))
  return peers
}

const peers = await cluster()
try {
  const [writer, watcher] = [peers[0] as Peer, peers.at(-1) as Peer]
  const isElsewhere = (key: string): boolean => !watcher.place(key).owners.includes(watcher.peerId)
  const keys = Array.from({ length: keyCount * 10 }, (_, index) => `key-${index}`)
    .filter(isElsewhere)
    .slice(0, keyCount)
  const shown = new Map<string, () => void>()
  let first = 0
  const follow = async (key: string): Promise<void> => {
    for await (const { values: found } of watcher.watch(key)) {
      if (found.length === 0) first += 1
      shown.get(key)?.()
    }
  }
  for (const key of keys) void follow(key)
  while (first < keys.length) await new Promise(resolve => setTimeout(resolve, 50))
  await new Promise(resolve => setTimeout(resolve, 2000))
  const before = { cpu: process.cpuUsage(), gets: watcher.metrics()['get.started'] ?? 0 }
  await new Promise(resolve => setTimeout(resolve, quietMs))
  const { user, system } = process.cpuUsage(before.cpu)
  const gets = (watcher.metrics()['get.started'] ?? 0) - before.gets
  const told: number[] = []
  const put: number[] = []
  for (let write = 0; write < writeCount; write++) {
    const key = keys[write % keys.length] ?? ''
    const isShown = new Promise<void>(resolve => shown.set(key, resolve))
    const sinceMs = performance.now()
    await writer.put(key, null, 'value')
    put.push(performance.now() - sinceMs)
    await isShown
    told.push(performance.now() - sinceMs)
    shown.delete(key)
  }
  console.table({
    'from the put to the callback': {
      'p50 ms': msAt(told, 0.5),
      'p99 ms': msAt(told, 0.99)
    },
    'the put alone': { 'p50 ms': msAt(put, 0.5), 'p99 ms': msAt(put, 0.99) }
  })
  console.log(
    `${keys.length} watched keys at rest: ${((gets * 1000) / quietMs).toFixed(1)} reads a second; ${peerCount} peers take ${((user + system) / quietMs / 10).toFixed(1)} % of a core`
  )
} finally {
  await Promise.all(peers.map(peer => peer.stop()))
  await rm(folder, { recursive: true, force: true })
}
