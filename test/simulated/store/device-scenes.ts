/** A server and a device of each kind, and what the tests of its outbox do with them. */
import { expect } from 'vitest'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Cluster, ClusterOptions } from '../../../src/simulation/cluster/cluster.ts'
import { ada, addTab, clusterOf } from '../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../authority.ts'

export interface Scene {
  readonly cluster: Cluster
  readonly device: PeerId
}

export const kinds: Readonly<Record<string, (options?: ClusterOptions) => Promise<Scene>>> = {
  'a client': async options => {
    const cluster = await guardedCluster(1, options)
    return { cluster, device: await cluster.client(own('u')) }
  },
  'a browser that owns nothing yet': async options => {
    const cluster = await clusterOf(1, options)
    const device = cluster.add({ durable: false, settleMs: 3_000_000 })
    await cluster.run(2000)
    return { cluster, device }
  },
  'a browser that owns partitions': async options => {
    const cluster = await clusterOf(1, options)
    return { cluster, device: await addTab(cluster, 1) }
  }
}

export async function texts(
  cluster: Cluster,
  peer: PeerId,
  key: string
): Promise<readonly (string | undefined)[]> {
  return (await cluster.ask(peer, it => it.get(key))).texts.toSorted()
}

/** Heals the network, and waits until the device says that the server has all its writes. */
export async function deliver(scene: Scene): Promise<void> {
  const { cluster, device } = scene
  const sync = await cluster.ask(device, async peer => peer.sync())
  cluster.heal()
  expect(await cluster.runUntil(() => sync.snapshot() === 'on the server')).toBe(true)
}

/** The server goes on hearing the device, but no answer arrives. Neither notices for a minute. */
export function loseReplies({ cluster, device }: Scene): void {
  cluster.network.clog(ada, device, 60_000)
}

export function backupOf({ cluster, device }: Scene): Promise<readonly Uint8Array[]> {
  return cluster.ask(device, async peer => {
    const chunks: Uint8Array[] = []
    for await (const chunk of peer.export()) chunks.push(chunk)
    return chunks
  })
}

export async function edit(
  cluster: Cluster,
  peer: PeerId,
  key: string,
  times: number
): Promise<void> {
  for (let time = 1; time <= times; time++)
    await cluster.ask(peer, it => it.update(key, () => `edit ${time}`))
}
