/** Two users of a test cluster. */
import { onTestFinished } from 'vitest'
import type { Peer } from '../../../src/entry/public.ts'
import { testCluster, type TestCluster } from '../../../src/entry/testing.ts'
import { until } from '../../setup/until.ts'

export async function twoUsers(): Promise<{
  readonly cluster: TestCluster
  readonly ada: Peer
  readonly ben: Peer
}> {
  const cluster = await testCluster()
  onTestFinished(() => cluster.stop())
  return { cluster, ada: await cluster.device(), ben: await cluster.device() }
}

/** Brings the devices online, and waits until the server has their writes. */
export async function reconnect(...devices: readonly Peer[]): Promise<void> {
  for (const device of devices) device.cutNetwork(false)
  await until(() => devices.every(device => device.sync().snapshot() === 'on the server'))
}
