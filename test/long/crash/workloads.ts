/**
 * The workloads of the exhaustive runs: short scripts that together write, read and delete every
 * kind of row.
 */
import type { ClusterOptions } from '../../../src/simulation/cluster/cluster.ts'
import { peerName } from '../../../src/simulation/cluster/simulated-identity.ts'
import type { Script } from './script.ts'

const ada = peerName(0)
const ben = peerName(1)
const cyd = peerName(2)
const dee = peerName(3)

export interface Workload {
  readonly options: ClusterOptions
  /**
   * True when a copy may be the only one of an acknowledged write, so that the loss of a row may be
   * the loss of a write.
   */
  readonly isFragile?: boolean
  run(script: Script): Promise<void>
}

export const workloads = {
  'puts, gets and deletes': {
    options: { peers: 3 },
    run: async script => {
      await script.write(ada, 'a')
      await script.writeBlind(ben, 'a')
      await script.read(cyd, 'a')
      await script.write(cyd, 'a', 3)
      await script.write(ben, 'b')
      await script.remove(ada, 'a')
      await script.writeBlind(cyd, 'b')
      await script.read(ada, 'b', 3)
      await script.write(ada, 'b')
      await script.read(ben, 'a')
      await script.write(ben, 'a')
    }
  },
  'restarts between writes': {
    options: { peers: 3 },
    run: async script => {
      for (const peer of [ada, ben, cyd]) {
        await script.write(peer, 'a')
        await script.writeBlind(peer, 'b')
        await script.stop(peer)
        await script.write(ada, 'a')
        script.start(peer)
        await script.settle()
      }
    }
  },
  'hints stored and delivered': {
    options: { peers: 4 },
    run: async script => {
      const key = script.cluster.keyWhere(owners => owners.includes(ben) && !owners.includes(dee))
      await script.write(ada, key, 3)
      await script.stop(ben)
      await script.run(3000)
      await script.write(ada, key)
      await script.writeBlind(cyd, key)
      await script.write(dee, 'b')
      script.start(ben)
      await script.settle()
      await script.read(ben, key)
      await script.write(ben, key)
    }
  },
  'a tab that writes alone': {
    options: { peers: 4 },
    isFragile: true,
    run: async script => {
      const { cluster } = script
      const key = cluster.keyWhere(owners => !owners.includes(dee))
      await script.write(ada, key)
      cluster.partition([dee], [ada, ben, cyd])
      await script.run(3000)
      await script.writeBlind(dee, key, 1)
      await script.write(dee, 'b', 1)
      await script.write(ada, key)
      cluster.heal()
      await script.settle()
      await script.read(ada, key)
      await script.write(ada, key)
    }
  },
  'a join with its transfer': {
    options: { peers: 3 },
    run: async script => {
      for (const key of ['a', 'b', 'c', 'd']) await script.write(ada, key)
      script.cluster.add()
      await script.write(ben, 'a')
      await script.settle()
      await script.read(dee, 'a')
      await script.write(dee, 'a')
      await script.write(dee, 'e')
    }
  },
  'a leave with its transfer': {
    options: { peers: 4 },
    run: async script => {
      for (const key of ['a', 'b', 'c', 'd']) await script.write(ada, key)
      script.leave(ben)
      await script.write(cyd, 'a')
      await script.settle()
      await script.read(dee, 'a')
      await script.write(dee, 'a')
    }
  },
  'a read that repairs': {
    options: { peers: 3 },
    run: async script => {
      const { cluster } = script
      await script.write(ada, 'a', 3)
      cluster.partition([cyd], [ada, ben])
      await script.run(3000)
      await script.write(ada, 'a')
      await script.writeBlind(cyd, 'a', 2)
      cluster.heal()
      await script.run(300)
      await script.read(cyd, 'a', 3)
      await script.write(cyd, 'a')
      await script.settle()
    }
  },
  'an exchange that refills a lost disk': {
    options: { peers: 3 },
    run: async script => {
      for (const key of ['a', 'b', 'c']) await script.write(ada, key, 3)
      await script.remove(ada, 'b', 3)
      script.lose(ben)
      script.start(ben)
      await script.run(20_000)
      await script.read(ben, 'a', 3)
      await script.write(ben, 'a', 3)
    }
  },
  'a delete that is forgotten': {
    options: { peers: 3, tombstoneGraceMs: 60_000 },
    run: async script => {
      await script.write(ada, 'a')
      await script.remove(ada, 'a')
      await script.write(ada, 'b')
      script.forgetDeletes('a')
      await script.run(90_000)
      await script.writeBlind(ben, 'a')
      await script.read(cyd, 'a')
      await script.remove(cyd, 'a')
    }
  }
} as const satisfies Readonly<Record<string, Workload>>

export type WorkloadName = keyof typeof workloads
