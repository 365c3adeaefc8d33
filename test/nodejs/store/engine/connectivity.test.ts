/** What a peer says of its connection to the cluster. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import {
  addressOf,
  errorOf,
  nextEvent,
  pullFolder,
  startPeer,
  temporaryFolder
} from '../../../setup/peers.ts'

async function deadAddress(): Promise<string> {
  const gone = await startPeer()
  const address = addressOf(gone)
  await gone.stop()
  return address
}

/** What the peer says once it has tried its address. */
async function complaintOf(peer: Peer): Promise<object> {
  await expect.poll(() => peer.status().joinFailures, { timeout: 20_000 }).toHaveLength(1)
  const { state, joinFailures } = peer.status()
  return {
    state,
    sync: peer.sync().snapshot(),
    failures: joinFailures.map(({ address, reason }) => ({ address, reason }))
  }
}

test('a peer that is given a dead address by join() says what it says for the option join', async () => {
  const address = await deadAddress()
  const [early, late] = [
    await startPeer({ durable: false, join: address, timeoutMs: 200 }),
    await startPeer({ durable: false })
  ]
  expect(late.status()).toMatchObject({ state: 'up', joinFailures: [] })
  late.join(address)
  const expected = await complaintOf(early)
  expect(expected).toMatchObject({ state: 'isolated', sync: 'waiting for the network' })
  expect(await complaintOf(late)).toEqual(expected)
})

test('a peer that is given only its own addresses by join() expects nobody', async () => {
  const peer = await startPeer()
  peer.join(peer.status().addresses)
  expect(peer.status().state).toBe('up')
  peer.join(await deadAddress())
  expect(peer.status().state).toBe('isolated')
})

test('a peer still dials an address given to join() after its storage was lost and reopened', async () => {
  const storage = join(await temporaryFolder(), 'data')
  const peer = await startPeer({ storage })
  peer.join(await deadAddress())
  const before = await complaintOf(peer)
  const reopened = nextEvent(peer, 'storage:reopened')
  pullFolder(storage)
  await errorOf(() => peer.put('k', undefined, 'v'))
  await reopened
  expect(await complaintOf(peer)).toEqual({ ...before, sync: 'refused' })
})
