import { describe, expect, test } from 'vitest'
import {
  json,
  type CodecCollection,
  type Peer,
  type PeerOptions,
  type WatchChange
} from '../../../../src/entry/nodejs.ts'
import {
  addressOf,
  errorOf,
  reachableMembers,
  startCluster,
  startPeer,
  temporaryFolder,
  until
} from '../../../setup/peers.ts'

const ids = Array.from({ length: 20 }, (_, index) => String(index))
const lists = (peer: Peer): CodecCollection<string[]> =>
  peer.collection('list', {
    codec: json(),
    merge: versions => [...new Set(versions.flat())].toSorted()
  })

/** Four edge peers, and a device that has read all lists: it owns the partitions of some. */
async function startHome(
  options: Partial<PeerOptions> = {}
): Promise<{ readonly edge: Peer; readonly device: Peer }> {
  const [edge] = await startCluster(4)
  if (edge === undefined) throw new Error('no edge peer')
  for (const id of ids) await lists(edge).put(id, undefined, ['milk'])
  const device = await startPeer({ durable: false, weight: 1, join: [addressOf(edge)], ...options })
  await until(device, () => reachableMembers(device) === 5)
  for (const id of ids)
    expect(await lists(device).get(id)).toMatchObject({ value: ['milk'], from: 'owners' })
  return { edge, device }
}

const shown = (result: IteratorResult<WatchChange>): unknown => {
  const { siblings, from } = result.value as WatchChange
  return [...siblings.map(({ text }) => text), from]
}

describe('a device that was cut off', () => {
  test('shows, changes and deletes what it has read, and all of it reaches the owners once', async () => {
    const { edge, device } = await startHome()
    expect((await device.get('nothing here')).values).toEqual([])
    device.cutNetwork(true)
    for (const id of ids)
      expect(await lists(device).get(id)).toMatchObject({ value: ['milk'], from: 'kept' })
    await Promise.all(
      ids.map(async id => lists(device).update(id, (list = []) => [...list, 'bread']))
    )
    for (const id of ids)
      expect(await lists(device).get(id)).toMatchObject({ value: ['bread', 'milk'], from: 'kept' })
    const { context } = await lists(device).get('0')
    await lists(device).delete('0', context)
    expect(await lists(device).get('0')).toMatchObject({ value: undefined, from: 'kept' })
    // A key that was absent at its last read is still absent. A key that was never read is unknown.
    expect(await device.get('nothing here')).toMatchObject({ values: [], from: 'kept' })
    const unknown = await errorOf(() => device.get('never read'))
    expect(unknown).toMatchObject({ code: 'ERR_NOT_KNOWN_YET', retryable: true, outcome: 'none' })
    expect(await errorOf(() => device.update('never read', () => 'x'))).toMatchObject({
      code: 'ERR_NOT_KNOWN_YET',
      outcome: 'none'
    })
    device.cutNetwork(false)
    await until(device, () => reachableMembers(device) === 5)
    // The device sees its own edits at once, even if they have not reached another peer yet.
    for (const id of ids.slice(1)) await lists(device).update(id, (list = []) => [...list, 'eggs'])
    await until(device, () => device.status().hints.length === 0)
    for (const id of ids.slice(1))
      expect((await lists(edge).get(id, { r: 3 })).values).toEqual([['bread', 'milk', 'eggs']])
    expect((await lists(edge).get('0', { r: 3 })).values).toEqual([])
  })

  test('does not bring back what others deleted meanwhile', async () => {
    const { edge, device } = await startHome()
    device.cutNetwork(true)
    for (const id of ids) await lists(edge).delete(id, (await lists(edge).get(id)).context)
    for (const id of ids) expect((await lists(device).get(id)).value).toEqual(['milk'])
    device.cutNetwork(false)
    await until(device, () => reachableMembers(device) === 5)
    for (const id of ids)
      expect(await lists(device).get(id)).toMatchObject({ value: undefined, from: 'owners' })
    device.cutNetwork(true)
    for (const id of ids) expect((await lists(device).get(id)).value).toBeUndefined()
    for (const id of ids) expect((await lists(edge).get(id)).value).toBeUndefined()
  })

  test('still has keys that it read as an owner and that other peers own now', async () => {
    const [device] = await startCluster(3, { weight: 1 })
    if (device === undefined) return
    // Each item has a list of its own. A single list lies in one partition, which this peer may
    // happen to keep.
    for (const id of ids) await device.put([id, 'item'], undefined, 'milk')
    const before = device.status().keys
    for (let index = 0; index < 3; index++)
      await startPeer({ weight: 16, join: [addressOf(device)] })
    await expect.poll(() => device.status().keys, { timeout: 20_000 }).toBeLessThan(before / 2)
    device.cutNetwork(true)
    for (const id of ids) expect((await device.get([id, 'item'])).texts).toEqual(['milk'])
  })

  test('meets an explicitly requested quorum or refuses the call', async () => {
    const { device } = await startHome()
    device.cutNetwork(true)
    expect(await errorOf(() => device.get(['list', '1'], { r: 2 }))).toMatchObject({
      code: 'ERR_READ_QUORUM'
    })
    expect(await errorOf(() => device.get(['list', '1'], { sloppy: false }))).toMatchObject({
      code: 'ERR_READ_QUORUM'
    })
    // One answer is enough: that of this device, whether it owns the key or not.
    for (const id of ids)
      expect(await lists(device).get(id, { r: 1 })).toMatchObject({ value: ['milk'], from: 'kept' })
    expect(await errorOf(() => device.put(['list', '1'], undefined, 'x', { w: 2 }))).toMatchObject({
      code: 'ERR_WRITE_QUORUM'
    })
    expect((await device.put('new', undefined, 'x')).acknowledged).toEqual([device.peerId])
    expect((await device.get('new')).texts).toEqual(['x'])
  })

  test('shows after a restart what it knew, at once', async () => {
    const storage = await temporaryFolder()
    const { edge, device } = await startHome({ storage })
    await device.stop()
    // Nothing listens at this join address.
    const again = await startPeer({
      storage,
      durable: false,
      weight: 1,
      join: ['/ip4/127.0.0.1/tcp/1/p2p/' + edge.peerId],
      listen: []
    })
    again.cutNetwork(true)
    const results = await Promise.all(ids.map(async id => lists(again).get(id)))
    for (const result of results) expect(result).toMatchObject({ value: ['milk'], from: 'kept' })
    await lists(again).update('3', (list = []) => [...list, 'bread'])
    expect((await lists(again).get('3')).value).toEqual(['bread', 'milk'])
  })

  test('that never met its cluster knows nothing of it, and still takes writes', async () => {
    const device = await startPeer({
      durable: false,
      timeoutMs: 500,
      join: ['/ip4/127.0.0.1/tcp/1/p2p/12D3KooWLpcKzV5Nx9YdYTf9u1gTtWjBHgVKDP2o4cqYX3vGmmuF']
    })
    expect(await errorOf(() => device.get(['list', '1']))).toMatchObject({
      code: 'ERR_NOT_KNOWN_YET'
    })
    await device.put(['list', '1'], undefined, 'mine')
    expect(await device.get(['list', '1'])).toMatchObject({ texts: ['mine'], from: 'kept' })
  })

  test('watches its kept copies, emits nothing for unknown keys, and continues with updates from the owners', async () => {
    const { edge, device } = await startHome()
    device.cutNetwork(true)
    const known = device.watch(['list', '1'])[Symbol.asyncIterator]()
    const unknown = device.watch('late')[Symbol.asyncIterator]()
    const first = await known.next()
    expect(shown(first)).toEqual(['["milk"]', 'kept'])
    const firstOfUnknown = unknown.next()
    await edge.put('late', undefined, 'there')
    device.cutNetwork(false)
    expect(shown(await known.next())).toEqual(['["milk"]', 'owners'])
    // The value may reach the device before enough owners have answered its watch.
    let late = await firstOfUnknown
    if ((late.value as WatchChange).from === 'kept') {
      expect(shown(late)).toEqual(['there', 'kept'])
      late = await unknown.next()
    }
    expect(shown(late)).toEqual(['there', 'owners'])
    await edge.put(['list', '1'], (first.value as WatchChange).context, 'changed')
    expect(shown(await known.next())).toEqual(['changed', 'owners'])
    device.cutNetwork(true)
    expect(shown(await known.next())).toEqual(['changed', 'kept'])
    await Promise.all([known.return?.(), unknown.return?.()])
  })
})
