/** Three devices that part and meet: on a ring, or as friends who share only a mailbox. */
import { expect } from 'vitest'
import type { Peer } from '../../../../src/entry/public.ts'
import { addTab, clusterOf } from '../../../setup/dynamo/cast.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'

export type Act<Result = unknown> = (peer: Peer) => Promise<Result>
export interface Devices {
  at<Result>(index: number, act: Act<Result>): Promise<Result>
  part(): void
  /** Only this device reaches the server or the mailbox again. */
  rejoin(index: number): Promise<void>
  meet(): Promise<void>
}

export async function onRing(): Promise<Devices> {
  const cluster = await clusterOf(1)
  const tabs = [await addTab(cluster, 1), await addTab(cluster, 2), await addTab(cluster, 3)]
  return {
    at: async (index, act) => {
      await cluster.run(1000)
      return cluster.ask(tabs[index] ?? expect.unreachable(), act)
    },
    part: () => cluster.partition(...cluster.peers.map(peer => [peer])),
    rejoin: async index => {
      const away = tabs.filter((_tab, at) => at !== index)
      cluster.heal()
      cluster.partition(
        cluster.peers.filter(peer => !away.includes(peer)),
        ...away.map(tab => [tab])
      )
      // The other owners are away, so their writes come by the slower repairs.
      await cluster.run(600_000)
    },
    meet: async () => {
      cluster.heal()
      await cluster.run(60_000)
      for (const tab of tabs) await cluster.ask(tab, peer => peer.get(['costs', '1']))
    }
  }
}

export async function inGroup(): Promise<Devices> {
  const { group, relay, ada, ben, cy } = mailboxGroup()
  return {
    at: (index, act) => group.visit([[ada, ben, cy][index] ?? expect.unreachable()], act),
    part: () => void (relay.isAway = true),
    rejoin: async index => {
      relay.isAway = false
      await group.meet([ada, ben, cy][index] ?? expect.unreachable())
    },
    meet: async () => {
      relay.isAway = false
      for (const friend of [ada, ben, cy, ada, ben]) await group.meet(friend)
    }
  }
}
