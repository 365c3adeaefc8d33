import { expect, test } from 'vitest'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { memoryStorage, type Peer, type Storage } from '../../../src/entry/nodejs.ts'
import type { ScanRange } from '../../../src/ports/storage.ts'
import { summedKey } from '../../../src/protocol/partition/partition-sums.ts'
import { prefixes } from '../../../src/protocol/machine/storage-layout.ts'
import { sendForClosedTabs } from '../../../src/store/tabs/closed-tabs.ts'
import { long } from '../../setup/sample.ts'
import { addressOf, reachableMembers, startCluster, startPeer, until } from '../../setup/peers.ts'

const keys = Array.from({ length: 20 }, (_, index) => `key-${index}`)

test('offline writes of closed tabs reach their owners when another tab is connected', async () => {
  const [edge] = await startCluster(3)
  if (edge === undefined) return
  const tab = { durable: false, weight: 1, join: [addressOf(edge)] }
  const [open, second, neverOnline, unused] = [memoryStorage(), memoryStorage(), memoryStorage(), memoryStorage()]
  const closed = await startPeer({ ...tab, storage: second })
  await until(closed, () => reachableMembers(closed) === 4)
  closed.cutNetwork(true)
  for (const key of keys) await closed.put(key, null, 'offline')
  await closed.stop()
  const nowhere = `/ip4/127.0.0.1/tcp/1/p2p/${edge.peerId}`
  const alone = await startPeer({ ...tab, storage: neverOnline, timeoutMs: 300, join: [nowhere], listen: [] })
  for (const key of keys) await alone.put(key, null, 'before it met anybody')
  await alone.stop()
  expect((await edge.get('key-1')).texts).toEqual([])

  let started = 0
  await sendForClosedTabs(await startPeer({ ...tab, storage: open }), {
    clock: systemClock(),
    storages: async function* () {
      yield* [open, second, neverOnline, unused]
    },
    start: storage => {
      started += 1
      return startPeer({ ...tab, storage, weight: 0 })
    }
  })
  for (const key of keys) expect((await edge.get(key)).texts.toSorted(), key).toEqual(['before it met anybody', 'offline'])
  expect(started).toBe(2)
})

test('a device that is slow to count its keys still sends them', long, async () => {
  const [edge] = await startCluster(3)
  if (edge === undefined) return
  const tab = { durable: false, weight: 1, join: [addressOf(edge)] }
  const left = memoryStorage()
  const closed = await startPeer({ ...tab, storage: left })
  await until(closed, () => reachableMembers(closed) === 4)
  closed.cutNetwork(true)
  for (const key of keys) await closed.put(key, null, 'offline')
  await closed.stop()
  // The state that a tab leaves when it closes without a clean stop.
  await left.open()
  await left.write([{ type: 'delete', key: summedKey }])
  await left.close()

  const counted = Promise.withResolvers<void>()
  const slow: Storage = {
    open: () => left.open(),
    close: () => left.close(),
    status: () => left.status(),
    read: names => left.read(names),
    write: batch => left.write(batch),
    // Only the index is scanned in full.
    scan: async function* (range: ScanRange) {
      if (range.prefix[0] === prefixes.index[0]) await counted.promise
      yield* left.scan(range)
    }
  }
  let keysAtFirst: number | undefined
  await sendForClosedTabs(await startPeer(tab), {
    clock: systemClock(),
    storages: async function* () {
      yield slow
    },
    start: async storage => {
      const peer = await startPeer({ ...tab, storage, weight: 0 })
      keysAtFirst = peer.status().keys
      setTimeout(counted.resolve, 0)
      return peer
    }
  })
  expect(keysAtFirst).toBe(0)
  for (const key of keys) expect((await edge.get(key)).texts, key).toEqual(['offline'])
})

test('a peer started to send the writes of a closed tab is stopped when its storage goes away', async () => {
  const [edge] = await startCluster(1)
  if (edge === undefined) return
  const tab = { durable: false, weight: 1, join: [addressOf(edge)] }
  const left = memoryStorage()
  const closed = await startPeer({ ...tab, storage: left, timeoutMs: 300, join: [], listen: [] })
  await closed.put('k', null, 'offline')
  await closed.stop()
  let isGone = false
  const leaving: Storage = {
    open: () => left.open(),
    close: () => left.close(),
    status: () => left.status(),
    read: names => left.read(names),
    write: batch => left.write(batch),
    scan: range => {
      if (isGone) throw new Error('gone')
      return left.scan(range)
    }
  }
  let sender: Peer | undefined
  await sendForClosedTabs(await startPeer(tab), {
    clock: systemClock(),
    storages: async function* () {
      yield leaving
    },
    start: async storage => {
      sender = await startPeer({ ...tab, storage, weight: 0 })
      isGone = true
      return sender
    }
  })
  expect(sender?.status().state).toBe('stopped')
})
