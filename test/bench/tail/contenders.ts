/** Five servers of dynamesh or of etcd as processes, with their caller in this process. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { createPeer, type Peer } from '../../../src/entry/nodejs.ts'
import { startEtcd } from '../store/etcd.ts'
import type { Server } from './faults.ts'

const count = 5
const firstGid = 61_000
const valueBytes = 100

export interface Round {
  readonly sick: Server
  readonly put: () => Promise<unknown>
  readonly hedges?: () => number
}

export interface Contender {
  /** Waits until the servers are well, and chooses the next sick one. */
  nextRound(): Promise<Round>
  stop(): Promise<unknown>
}

export async function dynamesh(folder: string): Promise<Contender> {
  const servers: Server[] = []
  const addresses: string[] = []
  for (let gid = firstGid; servers.length < count; gid++) {
    const child = fork(
      new URL('../store/peer-process.ts', import.meta.url),
      [join(folder, `${gid}`), addresses[0] ?? ''],
      {
        gid,
        execArgv: ['--import', new URL('far-away.ts', import.meta.url).href]
      }
    )
    servers.push({ child, gid })
    addresses.push(String((await once(child, 'message'))[0]))
  }
  let caller: Peer | undefined
  let keys = 0
  return {
    // A new caller knows nothing of the last round's sick server.
    nextRound: async () => {
      await caller?.stop()
      const peer = await createPeer({
        cluster: 'bench',
        storage: 'memory',
        weight: 0,
        join: addresses
      })
      caller = peer
      const well = () =>
        peer
          .members()
          .filter(
            each => each.weight > 0 && each.status === 'up' && each.reachability === 'reachable'
          )
      while (well().length < count) await pause(100)
      return {
        sick: servers[1] as Server,
        put: () => peer.put(`key:${keys++}`, null, new Uint8Array(valueBytes), { w: 2 }),
        hedges: () => peer.metrics()['put.hedged'] ?? 0
      }
    },
    stop: async () => {
      await caller?.stop()
      for (const { child } of servers) child.kill('SIGKILL')
    }
  }
}

/** Its caller always asks a member that is well: the leader if it can. */
export async function etcd(folder: string, sickOne: 'leader' | 'follower'): Promise<Contender> {
  const cluster = await startEtcd(folder, valueBytes, { count, firstGid })
  if (cluster === undefined) throw new Error('etcd is not installed')
  return {
    nextRound: async () => {
      const leader = await cluster.leader()
      const follower = (leader + 1) % count
      const [sick, asked] = sickOne === 'leader' ? [leader, follower] : [follower, leader]
      const child = cluster.children[sick] as Server['child']
      return { sick: { child, gid: firstGid + sick }, put: () => cluster.put(asked) }
    },
    stop: () => cluster.stop()
  }
}
