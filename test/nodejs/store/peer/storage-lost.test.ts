/** How a running peer handles the loss of its storage. */
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  memoryStorage,
  StoreError,
  text,
  type Peer,
  type PeerEvents,
  type Storage
} from '../../../../src/entry/nodejs.ts'
import {
  addressOf,
  errorOf,
  keyTexts,
  nextEvent,
  pullFolder,
  reachableMembers,
  startPeer,
  temporaryFolder,
  until
} from '../../../setup/peers.ts'

/** The peer's storage events, in order. */
function told(peer: Peer): string[] {
  const names: string[] = []
  for (const name of ['storage:lost', 'storage:reopened'] satisfies (keyof PeerEvents)[])
    peer.addEventListener(name, () => names.push(name))
  return names
}

describe('a folder that is deleted under a running peer', () => {
  test('acknowledges no more writes; the peer reports the loss and rejoins as a new replica, which the others fill', async () => {
    const folder = await temporaryFolder()
    const edge = await startPeer()
    const peer = await startPeer({ storage: join(folder, 'data'), join: [addressOf(edge)] })
    await until(edge, () => reachableMembers(edge) === 2)
    for (let index = 0; index < 20; index++)
      await peer.put(`key-${index}`, undefined, `${index}`, { w: 2 })
    const { peerId, replicaId } = peer
    const events = told(peer)
    const [lost, reopened] = [nextEvent(peer, 'storage:lost'), nextEvent(peer, 'storage:reopened')]
    pullFolder(join(folder, 'data'))

    expect(await errorOf(() => peer.put('late', undefined, 'x', { w: 2 }))).toMatchObject({
      code: 'ERR_WRITE_QUORUM',
      outcome: 'indeterminate'
    })
    expect(await lost).toMatchObject({ code: 'ERR_STORE_EVICTED' })
    expect((await reopened).replicaId).not.toBe(replicaId)
    expect(peer.peerId).toBe(peerId)
    await until(edge, () => reachableMembers(edge) === 2)
    // The other peer also has the late write, whose outcome was indeterminate.
    await expect.poll(() => keyTexts(peer), { timeout: 20_000 }).toHaveLength(21)
    expect((await peer.put('again', undefined, 'x', { w: 2 })).acknowledged).toHaveLength(2)
    expect(events).toEqual(['storage:lost', 'storage:reopened'])
    expect(edge.members().map(member => member.status)).toEqual(['up', 'up'])
  })

  test('with no other member the peer is up again at once, and empty', async () => {
    const folder = await temporaryFolder()
    const peer = await startPeer({ storage: join(folder, 'data') })
    await peer.put('k', undefined, 'gone')
    const reopened = nextEvent(peer, 'storage:reopened')
    pullFolder(join(folder, 'data'))
    expect(await errorOf(() => peer.put('late', undefined, 'x'))).toMatchObject({
      class: 'StorageError',
      retryable: true
    })
    await reopened
    expect(peer.status().state).toBe('up')
    expect((await peer.get('k')).values).toEqual([])
    await peer.put('k', undefined, 'again')
    expect((await peer.get('k')).texts).toEqual(['again'])
  })
})

describe('a storage that goes and comes back', () => {
  test('nothing is served meanwhile, and all is as it was afterwards', async () => {
    const disk = unpluggableStorage()
    const peer = await startPeer({ storage: disk })
    await peer.put('k', undefined, 'kept')
    const { replicaId } = peer
    const lost = nextEvent(peer, 'storage:lost')
    const seen: (string | undefined)[] = []
    const watching = new AbortController()
    const watched = (async () => {
      for await (const { siblings } of peer.watch('k', { signal: watching.signal }))
        seen.push(siblings.at(-1)?.text)
    })()
    disk.isThere = false
    // No call is needed: the peer checks its storage periodically.
    await lost
    expect(peer.status().state).toBe('storage-lost')
    for (const call of [
      () => peer.put('k2', undefined, 'x'),
      () => peer.get('k'),
      () => peer.update('k', () => 'x'),
      () => keyTexts(peer)
    ])
      expect(await errorOf(call)).toMatchObject({
        code: 'ERR_STORE_EVICTED',
        outcome: 'none',
        retryable: true
      })
    const reopened = nextEvent(peer, 'storage:reopened')
    disk.isThere = true
    expect(await reopened).toEqual({ replicaId })
    expect((await peer.get('k')).texts).toEqual(['kept'])
    await peer.put('k', (await peer.get('k')).context, 'newer')
    await expect.poll(() => seen).toEqual(['kept', 'newer'])
    watching.abort()
    await watched
  })

  test('each write that is refused meanwhile shows in the sync state', async () => {
    const disk = unpluggableStorage()
    const peer = await startPeer({ storage: disk })
    const notes = peer.collection('notes', { of: text() })
    const lost = nextEvent(peer, 'storage:lost')
    disk.isThere = false
    await Promise.allSettled([peer.get('other'), lost])
    const writes = {
      put: () => peer.put(['notes', 'put'], undefined, 'x'),
      update: () => peer.update(['notes', 'update'], () => 'x'),
      delete: () => peer.delete(['notes', 'delete'], undefined, { force: true }),
      putEntry: () => notes.put('putEntry', 'x'),
      updateEntry: () => notes.update('updateEntry', () => 'x'),
      deleteEntry: () => notes.delete('deleteEntry')
    }
    for (const [id, write] of Object.entries(writes)) {
      const state = peer.sync({ key: ['notes', id] })
      expect([id, state.snapshot(), (await errorOf(write)).code, state.snapshot()]).toEqual([
        id,
        'on the server',
        'ERR_STORE_EVICTED',
        'refused'
      ])
    }
  })

  test('an unsent write that goes with the storage is not said to be on the server, and one that stays still waits', async () => {
    const stateAfter = async (isEmptied: boolean): Promise<string> => {
      const server = await startPeer()
      const disk = unpluggableStorage()
      const device = await startPeer({ storage: disk, durable: false, join: [addressOf(server)] })
      await until(device, () => reachableMembers(device) > 1)
      device.cutNetwork(true)
      await server.stop()
      await device.put('k', undefined, 'offline')
      const [lost, reopened] = [
        nextEvent(device, 'storage:lost'),
        nextEvent(device, 'storage:reopened')
      ]
      disk.isThere = false
      await Promise.allSettled([device.put('other', undefined, 'x'), lost])
      if (isEmptied) disk.rows = memoryStorage()
      disk.isThere = true
      await reopened
      return device.sync({ key: 'k' }).snapshot()
    }
    expect(await Promise.all([true, false].map(stateAfter))).toEqual([
      'refused',
      'waiting for the network'
    ])
  })

  test('a live list that begins meanwhile says why it has nothing, and then goes on by itself', async () => {
    const disk = unpluggableStorage()
    const peer = await startPeer({ storage: disk })
    const notes = peer.collection('notes', { of: text() })
    await notes.put('a', 'kept')
    const lost = nextEvent(peer, 'storage:lost')
    disk.isThere = false
    await errorOf(() => peer.put('k', undefined, 'x'))
    await lost
    const shown: unknown[] = []
    const back = Promise.withResolvers<void>()
    const stop = notes.live().subscribe(({ entries, isKnown, error }) => {
      if (isKnown || error !== undefined) shown.push(error?.code ?? entries[0]?.value)
      disk.isThere ||= error !== undefined
      if (isKnown) back.resolve()
    })
    await back.promise
    stop()
    expect(shown).toEqual(['ERR_STORE_EVICTED', 'kept'])
  })

  test('is reopened even if closing it failed, and a peer that was cut off stays cut off', async () => {
    const edge = await startPeer()
    const disk = unpluggableStorage()
    const peer = await startPeer({ storage: disk, join: [addressOf(edge)] })
    await until(peer, () => reachableMembers(peer) === 2)
    peer.cutNetwork(true)
    const reopened = nextEvent(peer, 'storage:reopened')
    const { close } = disk
    disk.close = async () => {
      disk.isThere = true
      await close()
      throw new StoreError('ERR_IO', 'The disk is not there.')
    }
    disk.isThere = false
    await reopened
    expect(await errorOf(() => peer.get('k', { r: 2, timeoutMs: 1500 }))).toMatchObject({
      code: 'ERR_READ_QUORUM'
    })
    disk.close = close
    peer.cutNetwork(false)
    await until(peer, () => reachableMembers(peer) === 2)
  })

  test('a peer without its storage can be stopped', async () => {
    const disk = unpluggableStorage()
    const peer = await startPeer({ storage: disk })
    const lost = nextEvent(peer, 'storage:lost')
    disk.isThere = false
    await errorOf(() => peer.put('k', undefined, 'x'))
    await lost
    await peer.stop()
    expect(peer.status().state).toBe('stopped')
  })
})

type UnpluggableStorage = Storage & { isThere: boolean; rows: Storage }

/** A storage in memory on a disk that can be taken out and put back. */
function unpluggableStorage(): UnpluggableStorage {
  const assertThere = (): void => {
    if (!disk.isThere)
      throw new StoreError('ERR_STORE_EVICTED', 'The disk is not there.', {
        outcome: 'indeterminate'
      })
  }
  const disk: UnpluggableStorage = {
    isThere: true,
    rows: memoryStorage(),
    open: async () => {
      assertThere()
      await disk.rows.open()
    },
    close: () => disk.rows.close(),
    read: async keys => {
      assertThere()
      return disk.rows.read(keys)
    },
    write: async batch => {
      assertThere()
      await disk.rows.write(batch)
    },
    scan: async function* (range) {
      assertThere()
      yield* disk.rows.scan(range)
    },
    status: () => disk.rows.status()
  }
  return disk
}
