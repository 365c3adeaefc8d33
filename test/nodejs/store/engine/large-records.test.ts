import { expect, test } from 'vitest'
import type { ReplicaId, RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import {
  partBytesMaxDefault,
  readBytesMax,
  valueBytesMax
} from '../../../../src/dynamo/core/limits.ts'
import { nothingSuperseded } from '../../../../src/dynamo/core/versions/record.ts'
import { siblingsAlone } from '../../../../src/dynamo/core/versions/record-values.ts'
import { asContext, memoryStorage, type Peer, type Storage } from '../../../../src/entry/nodejs.ts'
import {
  withValueRows,
  encodeRow
} from '../../../../src/dynamo/protocol/replica/value-row-writes.ts'
import { rowKey, type LocalRow } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { long } from '../../../setup/sample.ts'
import {
  bytes,
  errorOf,
  startCluster,
  startPeer,
  temporaryFolder,
  until
} from '../../../setup/peers.ts'

const valuesOfPeer = 7
const names = (values: readonly Uint8Array[]): readonly string[] =>
  values.map(value => `${value[0]}.${value[1]} ${value.length}`).sort()
const owes = (peer: Peer): boolean => peer.status().hints.length > 0

/**
 * Siblings over libp2p and from LevelDB folders: 35 MiB, which is more than a message, a row and a
 * queue take.
 */
test(
  'siblings that peers wrote while partitioned are all read after they meet, and by an owner alone after its restart',
  { ...long, timeout: 180_000 },
  async () => {
    const folders = await Promise.all(Array.from({ length: 5 }, () => temporaryFolder()))
    const peers = await startCluster(5, index => ({ storage: folders[index] ?? '' }))
    for (const peer of peers) peer.cutNetwork(true)
    const written: Uint8Array[] = []
    for (const [index, peer] of peers.entries()) {
      for (let number = 0; number < valuesOfPeer; number++) {
        const value = new Uint8Array(valueBytesMax).fill(7)
        value.set([index, number])
        await peer.put('album', null, value, { w: 1 })
        written.push(value)
      }
    }
    for (const peer of peers) peer.cutNetwork(false)
    for (const peer of peers) await until(peer, () => !owes(peer))
    for (const peer of peers)
      expect(names((await peer.get('album', { r: 3, timeoutMs: 60_000 })).values)).toEqual(
        names(written)
      )

    const owner = peers.findIndex(peer => peer.place('album').owners.includes(peer.status().peerId))
    for (const peer of peers) await peer.stop()
    const alone = await startPeer({ storage: folders[owner] ?? '' })
    const { values, context } = await alone.get('album', { r: 1, timeoutMs: 60_000 })
    expect(names(values)).toEqual(names(written))
    await alone.put('album', context, 'one', { w: 1 })
    expect((await alone.get('album', { r: 1 })).texts).toEqual(['one'])
  }
)

/** Gives a storage a copy of `key` with `count` values of the largest size. */
async function storeValues(storage: Storage, key: string, count: number): Promise<void> {
  const actor = actorOf('0123456789abcdef' as ReplicaId, 1)
  const siblings = Array.from({ length: count }, (_, index) => ({
    dot: { actor, counter: index + 1 },
    request: index.toString(16).padStart(32, '0') as RequestId,
    wallTime: 0,
    clusterMs: 0,
    value: new Uint8Array(valueBytesMax).fill(index),
    superseded: nothingSuperseded
  }))
  const copy = { epoch: 1, minted: 0, record: siblingsAlone(siblings) }
  const { row, operations } = withValueRows(bytes(key), undefined, copy, partBytesMaxDefault)
  await storage.open()
  await storage.write([
    ...operations,
    { type: 'put', key: rowKey(bytes(key)), value: encodeRow(row as LocalRow) }
  ])
  await storage.close()
}

test('if a key has more values than a read returns, the first can be merged and the rest read afterwards', async () => {
  const readable = readBytesMax / valueBytesMax
  const storage = memoryStorage()
  await storeValues(storage, 'album', readable + 2)
  const peer = await startPeer({ storage })
  const error = await errorOf(() => peer.get('album', { timeoutMs: 20_000 }))
  expect(error).toMatchObject({ code: 'ERR_TOO_MANY_SIBLINGS', outcome: 'none' })
  const { values, context } = error.details as {
    readonly values: readonly Uint8Array[]
    readonly context: Uint8Array
  }
  expect(values.map(value => value[0])).toEqual(
    Array.from({ length: readable }, (_, index) => index)
  )
  await peer.put('album', asContext(context), 'merged')
  expect(
    (await peer.get('album')).values.map(value => value.length).toSorted((a, b) => a - b)
  ).toEqual([6, valueBytesMax, valueBytesMax])
})
