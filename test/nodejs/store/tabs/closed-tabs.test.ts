import { expect, onTestFinished, test } from 'vitest'
import {
  memoryStorage,
  type Peer,
  type PeerOptions,
  type Storage
} from '../../../../src/entry/nodejs.ts'
import { nodejsPlatform } from '../../../../src/platforms/nodejs/platform.ts'
import type { ScanRange } from '../../../../src/dynamo/ports/storage.ts'
import { summedKey } from '../../../../src/dynamo/protocol/machine/meta-rows.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { RingPeer } from '../../../../src/dynamo/protocol/ring-peer.ts'
import { readMessage } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { someRows } from '../../../../src/store/engine/disk/storage-state.ts'
import { unsentKeys } from '../../../../src/store/sync/local/unsent.ts'
import type { Inspection } from '../../../../src/store/engine/runtime/platform.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { loadReunion } from '../../../../src/store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../../src/store/peer/peer.ts'
import { startPeer as startOn } from '../../../../src/store/peer/service/start.ts'
import { changedStorage } from '../../../setup/storage/changed-storage.ts'
import { patienceMs } from '../../../setup/patience.ts'
import { long } from '../../../setup/sample.ts'
import {
  addressOf,
  reachableMembers,
  startCluster,
  startPeer,
  until
} from '../../../setup/peers.ts'
import { eventually } from '../../../setup/until.ts'

const keys = Array.from({ length: 20 }, (_, index) => `key-${index}`)

/** Opens a tab beside the storages of others. `starts` is called with each further peer. */
async function openTab(
  options: Partial<PeerOptions>,
  others: readonly Storage[],
  starts: Inspection['starts'] = () => undefined
): Promise<Peer> {
  const platform = nodejsPlatform()
  const storages = async () =>
    others.map(other =>
      changedStorage(other, { status: () => ({ ...other.status(), location: 'another tab' }) })
    )
  const inspection: Inspection = {
    starts,
    readMessage,
    performs: () => true,
    hides: () => false,
    threw: () => undefined
  }
  const otherTabs = {
    clock: platform.clock,
    storages,
    platform: () => ({ ...nodejsPlatform(), inspection })
  }
  const all = { cluster: 'test', storage: 'memory', listen: ['/ip4/127.0.0.1/tcp/0'], ...options }
  const peer = new PublicPeer(await startOn({ ...platform, otherTabs }, all), loadReunion)
  onTestFinished(() => peer.stop())
  return peer
}

async function isEmpty(storage: Storage): Promise<boolean> {
  await storage.open()
  const rows = await someRows(storage, new Uint8Array(0))
  await storage.close()
  return rows === 0
}

test('offline writes of closed tabs reach their owners when another tab is connected', async () => {
  const [edge] = await startCluster(3)
  if (edge === undefined) return
  const tab = { durable: false, weight: 1, join: [addressOf(edge)] }
  const [open, second, neverOnline, unused] = [
    memoryStorage(),
    memoryStorage(),
    memoryStorage(),
    memoryStorage()
  ]
  const closed = await startPeer({ ...tab, storage: second })
  await until(closed, () => reachableMembers(closed) === 4)
  closed.cutNetwork(true)
  for (const key of keys) await closed.put(key, null, 'offline')
  await closed.stop()
  const nowhere = `/ip4/127.0.0.1/tcp/1/p2p/${edge.peerId}`
  const alone = await startPeer({
    ...tab,
    storage: neverOnline,
    timeoutMs: 300,
    join: [nowhere],
    listen: []
  })
  for (const key of keys) await alone.put(key, null, 'before it met anybody')
  await alone.stop()
  expect((await edge.get('key-1')).texts).toEqual([])

  let started = 0
  await openTab(
    { ...tab, storage: open },
    [open, unused, second, neverOnline],
    () => (started += 1)
  )
  await eventually(async () => {
    for (const key of keys)
      expect((await edge.get(key)).texts.toSorted(), key).toEqual([
        'before it met anybody',
        'offline'
      ])
  })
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
  let isCounting = false
  let sender: RingPeer | undefined
  let keysAtFirst: number | undefined
  const slow = changedStorage(left, {
    scan: async function* (range: ScanRange) {
      // The count ends only after the tab has looked on the disk for what is left to send.
      if (isCounting && range.prefix[0] === prefixes.row[0]) counted.resolve()
      // Only the index is scanned in full.
      if (range.prefix[0] === prefixes.index[0]) {
        isCounting = true
        keysAtFirst ??= sender?.member?.index.keys
        await counted.promise
      }
      yield* left.scan(range)
    }
  })
  await openTab(tab, [slow], peer => (sender = peer))
  await counted.promise
  expect(keysAtFirst).toBe(0)
  await eventually(async () => {
    for (const key of keys) expect((await edge.get(key)).texts, key).toEqual(['offline'])
  })
})

test('a peer started to send the writes of a closed tab is stopped when its storage goes away', async () => {
  const [edge] = await startCluster(1)
  if (edge === undefined) return
  const tab = { durable: false, weight: 1, join: [addressOf(edge)] }
  const left = memoryStorage()
  const closed = await startPeer({ ...tab, storage: left, timeoutMs: 300, join: [], listen: [] })
  await closed.put('k', null, 'offline')
  await closed.stop()
  let hasStarted = false
  const stopped = Promise.withResolvers<void>()
  const leaving = changedStorage(left, {
    close: () => left.close().then(() => (hasStarted ? stopped.resolve() : undefined)),
    scan: range => {
      if (hasStarted && edge.members().length > 2) throw new Error('gone')
      return left.scan(range)
    }
  })
  await openTab(tab, [leaving], () => (hasStarted = true))
  await expect(stopped.promise).resolves.toBeUndefined()
})

/** A tab that has been an owner beside `other`, and is closed after `use`. */
async function closedTab(
  other: Peer,
  options: Partial<PeerOptions>,
  use: (tab: Peer) => Promise<unknown>
): Promise<Storage> {
  const storage = memoryStorage()
  const closed = await startPeer({ ...options, join: [addressOf(other)], storage })
  await Promise.all(
    [closed, other].map(peer =>
      until(
        peer,
        () => reachableMembers(peer) === other.members().length && other.members().length > 1
      )
    )
  )
  await use(closed)
  await closed.stop()
  return storage
}

const device = { durable: false, weight: 1 }

test("a sign-out waits for a closed tab's unsent write, delivers it, and leaves nothing of that tab", async () => {
  const server = await startPeer()
  const left = await closedTab(
    server,
    device,
    tab => (tab.cutNetwork(true), tab.put('diary', null, 'private'))
  )
  const peer = await openTab({ ...device, join: [addressOf(server)] }, [left])
  expect(await peer.forget({ timeoutMs: patienceMs })).toEqual({ givenUp: 0 })
  expect([(await server.get('diary')).texts, await isEmpty(left)]).toEqual([['private'], true])
})

test("after a sign-out that a closed tab's write has stopped, that write is still sent", async () => {
  const server = await startPeer()
  const left = await closedTab(
    server,
    device,
    tab => (tab.cutNetwork(true), tab.put('diary', null, 'private'))
  )
  const peer = await openTab({ ...device, weight: 0 }, [left])
  peer.cutNetwork(true)
  await expect(peer.forget({ timeoutMs: 0 })).rejects.toMatchObject({
    code: 'ERR_UNSENT_WRITES',
    details: { keys: 1 }
  })
  peer.cutNetwork(false)
  peer.join([addressOf(server)])
  await eventually(async () => expect((await server.get('diary')).texts).toEqual(['private']))
})

test('a closed tab that has sent all does not stop an offline sign-out', async () => {
  const server = await startPeer()
  const left = await closedTab(server, device, async tab => {
    await tab.put('diary', null, 'private')
    await eventually(() => expect(unsentKeys(runOf(tab))).toBe(0))
  })
  const peer = await openTab({ ...device, weight: 0 }, [left])
  peer.cutNetwork(true)
  expect(await peer.forget({ timeoutMs: patienceMs })).toEqual({ givenUp: 0 })
  expect(await isEmpty(left)).toBe(true)
})

test('a tab and a closed one do not each rely on the copy of the other', long, async () => {
  const others: Storage[] = []
  const peer = await openTab(device, others)
  others.push(
    await closedTab(peer, device, async tab => {
      await tab.put('diary', null, 'private', { w: 2 })
      await eventually(() =>
        expect([tab, peer].map(each => unsentKeys(runOf(each)))).toEqual([0, 0])
      )
    })
  )
  peer.cutNetwork(true)
  await expect(peer.forget({ timeoutMs: 200 })).rejects.toMatchObject({ code: 'ERR_UNSENT_WRITES' })
  peer.cutNetwork(false)
  await expect(peer.forget({ timeoutMs: 2000 })).rejects.toMatchObject({
    code: 'ERR_UNSENT_WRITES'
  })
  expect([(await peer.get('diary')).texts, peer.status().keys]).toEqual([['private'], 1])
})
