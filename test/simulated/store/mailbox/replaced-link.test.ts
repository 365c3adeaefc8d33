/** A story of a replaced link that `npm run simulate -- --links` seldom draws. */
import { expect, test } from 'vitest'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { SimulatedRelay } from '../../../stories/relay/simulated-relay.ts'
import { LinkDevice, settled } from '../../../stories/links/link-device.ts'
import type { Invite } from '../../../../src/store/api/invite.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { inviteOf } from '../../../../src/store/engine/invite/invite.ts'
import { successorOf } from '../../../../src/store/peer/derived-invites.ts'
import { secret } from '../../../setup/groups/mailbox-group.ts'
import { dayMs } from '../../../setup/groups/visiting-group.ts'

const old = inviteOf(secret, { relays: 'https://relay.example' })
const next = successorOf(old, 'k7mqp-x2vr9-hd4tn-8wzbe-c5yfj')
const cartOf = async (peer: Peer) => (await peer.get('cart')).texts

test('a delete that was reaped under the old link holds against a member who moves a year later', async () => {
  const cluster = new Cluster({ peers: 0, replicas: 'all', trace: false, tombstoneGraceMs: 60_000 })
  const relay = new SimulatedRelay(cluster.time)
  const newDevice = () => new LinkDevice(cluster, (_peer, _url, id) => relay.mailbox(id))
  const [ada, ben] = [newDevice(), newDevice()]
  async function visit(device: LinkDevice, link: Invite, call: (peer: Peer) => Promise<unknown>) {
    const peer = await device.open(link)
    await cluster.run(3000)
    const answer = await settled(cluster, call(peer))
    await cluster.run(300_000)
    device.crash()
    await cluster.run(30 * dayMs)
    return answer
  }
  await visit(ben, old, peer => peer.put('cart', null, 'tea'))
  await visit(ada, old, peer => peer.delete('cart', null, { force: true }))
  const { storage } = cluster.peer(ada.hostOf(old))
  expect([prefixes.row, prefixes.grave].map(kind => storage.rows(kind).length)).toEqual([0, 1])

  await visit(ada, next, peer => ada.startMove(old, peer))
  for (let month = 0; month < 12; month++) await visit(ada, next, cartOf)
  relay.isAway = true
  await visit(ben, next, peer => ben.startMove(old, peer))
  expect(await visit(ben, next, cartOf)).toEqual(['tea'])
  relay.isAway = false
  for (const device of [ben, ada]) expect(await visit(device, next, cartOf)).toEqual([])
})

test('a move carries the state of the first sync over', async () => {
  const cluster = new Cluster({ peers: 0, replicas: 'all', trace: false })
  const relay = new SimulatedRelay(cluster.time)
  const states: unknown[] = []
  // Ada finds the old mailbox empty, and Ben finds her item in it.
  for (const name of ['Ada', 'Ben']) {
    const device = new LinkDevice(cluster, (_peer, _url, id) => relay.mailbox(id))
    relay.isAway = false
    await settled(cluster, (await device.open(old)).put(name, null, 'tea'))
    await cluster.run(3000)
    device.crash()
    relay.isAway = true
    const peer = await device.open(next)
    await settled(cluster, device.startMove(old, peer))
    states.push(peer.group().snapshot().firstSync)
    device.crash()
  }
  expect(states).toEqual(['none', 'complete'])
})
