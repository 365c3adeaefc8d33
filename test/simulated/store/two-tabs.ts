/** The cast of the stories about tabs. */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import { SimulatedBrowser } from '../../stories/browser/simulated-browser.ts'
import { SimulatedTab } from '../../stories/browser/simulated-tab.ts'
import { simulateCluster } from '../../../src/simulation/cluster/cluster.ts'
import type { PeerRun } from '../../../src/simulation/cluster/peer-run.ts'
import type { DataTypeCollection } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { set } from '../../../src/store/crdt/data-types.ts'

export type Carts = DataTypeCollection<readonly string[]>

export const cartsOf = (peer: Peer): Carts => peer.collection('carts', { of: set() })
export const adding =
  (good: string) =>
  (cart: readonly string[] = []) => [...cart, good]

/** A server, and a browser with two tabs that show a cart with milk in it. */
export async function twoTabs() {
  const cluster = await simulateCluster({ peers: 1, trace: false })
  const server = cluster.peers[0] as PeerId
  const host = cluster.peer(cluster.add({ durable: false, settleMs: 600_000, hasTabs: true }))
  const browser = new SimulatedBrowser(host, host.run as PeerRun, prng('browser'))
  const open = async (name: string) => {
    const tab = new SimulatedTab(browser, prng(name))
    await cluster.run(3000)
    const carts = cartsOf(await tab.created)
    const shown: string[] = []
    carts.liveEntry('ours').subscribe(({ value = [] }) => shown.push(value.join()))
    return { tab, carts, shown }
  }
  const tabs = { leader: await open('leader'), follower: await open('follower') }
  cluster.time.watch(tabs.leader.carts.put('ours', ['milk']))
  await cluster.run(3000)
  return { cluster, server, host, browser, tabs, openTab: open }
}
