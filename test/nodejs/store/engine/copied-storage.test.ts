/** A migration tool copies the storage of a group's member, and both machines stay in use. */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import {
  counter,
  createPeer,
  createSecret,
  type Peer,
  type PeerOptions
} from '../../../../src/entry/nodejs.ts'
import { startRelay } from '../../../../src/entry/relay.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'

const votesOf = (peer: Peer) => peer.collection('votes', { of: counter() })
const vote = (peer: Peer) => votesOf(peer).update('beach', (votes = 0) => votes + 1)

async function expectVotes(count: number, ...peers: readonly Peer[]): Promise<void> {
  for (const peer of peers)
    await expect.poll(async () => (await votesOf(peer).get('beach')).value).toBe(count)
}

/** The folders `old` and `new` have one identity, and one vote. */
async function copied(given: Partial<PeerOptions> = {}) {
  const [relay, folder] = [await startRelay({ port: 0 }), await temporaryFolder()]
  onTestFinished(() => relay.stop())
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, warn: (text: string) => void warnings.push(text) }
  const options = { cluster: 'trip', secret: createSecret(), relays: relay.url, listen: [], logger }
  const open = async (name: string, more: Partial<PeerOptions> = {}): Promise<Peer> => {
    const device = { replicas: 'all', durable: false, storage: join(folder, name) } as const
    const peer = await createPeer({ ...options, ...device, ...given, ...more })
    onTestFinished(() => peer.stop())
    return peer
  }
  const first = await open('old')
  await vote(first)
  await first.stop()
  cpSync(join(folder, 'old'), join(folder, 'new'), { recursive: true })
  return { open, warnings, id: first.peerId }
}

const untilRegistered = (peer: Peer) => until(() => peer.status().relays?.[0]?.connected === true)

test('one takes a new identity for good, and no call fails', async () => {
  const { open, id } = await copied()
  const [friend, old] = [await open('friend'), await open('old')]
  await untilRegistered(old)
  const screen = votesOf(old).live()
  screen.subscribe(() => undefined)
  const opening = open('new')
  let votes = 1
  for (; old.peerId === id; votes += 2) {
    const watch = old.watchRange(`list ${votes}`)[Symbol.asyncIterator]()
    await Promise.all([vote(old), vote(friend), watch.next(), votesOf(old).keys()])
    await watch.return?.()
  }
  const copy = await opening
  await vote(copy)
  await expectVotes(votes + 1, old, copy, friend)
  await expect.poll(() => screen.snapshot().entries[0]?.value).toBe(votes + 1)
  expect(copy.peerId).toBe(id)
  await old.stop()
  expect((await open('old')).peerId).toBe(old.peerId)
})

test('a visitor of a room is there once under the new identity', async () => {
  const { open, id } = await copied()
  const old = await open('old')
  const room = old.presence('room')
  room.subscribe(() => undefined)
  room.set({ name: 'Ada' })
  await untilRegistered(old)
  const rooms = [room, (await open('new')).presence('room')]
  rooms[1]?.subscribe(() => undefined)
  await until(() => old.peerId !== id)
  for (const each of rooms)
    await expect.poll(() => each.snapshot().map(({ peerId }) => peerId)).toEqual([old.peerId])
})

test('without a relay, the friend whom both join by tells them apart', async () => {
  const { open } = await copied({ relays: [] })
  const friend = await open('friend', { listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
  const old = await open('old', { join: friend.status().addresses })
  await expectVotes(1, friend)
  const copy = await open('new', { join: friend.status().addresses })
  await until(() => old.peerId !== copy.peerId)
  await Promise.all([vote(old), vote(copy)])
  await expectVotes(3, old, copy, friend)
})

test('copies that are used in turns lose no edit', async () => {
  const { open } = await copied()
  const friend = await open('friend')
  for (const [turn, name] of ['old', 'new', 'new', 'old', 'new', 'old'].entries()) {
    const laptop = await open(name)
    await vote(laptop)
    await expectVotes(turn + 2, laptop, friend)
    await laptop.stop()
  }
})

test('a copied server warns, and keeps its identity', async () => {
  const { open, warnings, id } = await copied({ durable: true })
  const servers = [await open('old'), await open('new')]
  await until(() => warnings.some(text => text.includes('a data folder was copied')))
  expect(servers.map(({ peerId }) => peerId)).toEqual([id, id])
})
