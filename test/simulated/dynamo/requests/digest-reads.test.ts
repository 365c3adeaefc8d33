/** One owner sends the value of a read, the others only a digest. */
import { expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { Counts } from '../../../../src/dynamo/core/containers/counts.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Dot } from '../../../../src/dynamo/core/versions/dot.ts'
import { isWhole } from '../../../../src/dynamo/core/versions/record-values.ts'
import { valueKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { ada, addTab, ben, clusterOf, cyd } from '../../../setup/dynamo/cast.ts'

const value = 'v'.repeat(10_000)

test('a value does not travel to a reader that owns it, and usually travels once to any other', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 0)
  await cluster.put(ada, 'key', value, { quorum: 3 })
  const copies = new Counts<PeerId>()
  cluster.observer = {
    sent: (from, to, message) => {
      if (
        from !== to &&
        message.type === 'fetched' &&
        message.record !== undefined &&
        isWhole(message.record)
      )
        copies.add(to, 1)
    }
  }
  for (let round = 0; round < 50; round++)
    for (const reader of [ada, tab])
      expect((await cluster.ask(reader, peer => peer.get('key'))).texts).toEqual([value])
  expect(copies.get(ada)).toBeUndefined()
  expect(copies.get(tab)).toBeLessThan(75)
})

test.each([ada, ben, cyd])(
  'a read does not wait for the value from %s when that owner hangs',
  async owner => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    await cluster.put(ada, 'key', value, { quorum: 3 })
    cluster.peer(owner).pause(10_000)
    expect(await cluster.ask(tab, peer => peer.get('key', { timeoutMs: 200 }))).toMatchObject({
      texts: [value],
      from: 'owners'
    })
  }
)

test('a newer version whose digest comes after the answer still repairs the stale owners', async () => {
  const cluster = await clusterOf(3)
  cluster.withholds = ({ lane, message }) => lane === 'bulk' || message.type === 'replicate'
  await cluster.put(cyd, 'key', value, { quorum: 1 })
  cluster.peer(cyd).pause(200)
  expect((await cluster.ask(ada, peer => peer.get('key'))).texts).toEqual([])
  await cluster.run(1000)
  expect(cluster.copy(ben, 'key')?.siblings).toHaveLength(1)
})

test('a read is answered by the other owners when the only holder of a value dies after its digest', async () => {
  const cluster = await clusterOf(3)
  cluster.withholds = ({ message: { type } }) => type === 'replicate' || type === 'handoff'
  await cluster.put(cyd, 'key', value, { quorum: 1 })
  cluster.peer(ben).pause(100)
  cluster.observer = {
    sent: (_from, _to, message) => {
      if (message.type === 'fetch' && message.from !== undefined && cluster.peer(cyd).isRunning)
        cluster.time.after(0, () => cluster.crash(cyd))
    }
  }
  expect(await cluster.ask(ada, peer => peer.get('key', { r: 2 }))).toMatchObject({
    values: [],
    replied: [ada, ben]
  })
  expect(cluster.peer(cyd).isRunning).toBe(false)
})

test('a read shows the older value when the only holder of its successor loses that after its digest', async () => {
  const cluster = await clusterOf(3)
  const { context } = await cluster.put(cyd, 'key', 'older', { quorum: 3 })
  const snapshot = cluster.peer(cyd).storage.snapshot()
  cluster.withholds = ({ message }) =>
    message.type === 'replicate' ||
    message.type === 'handoff' ||
    (message.type === 'fetch' && message.from !== undefined)
  await cluster.put(cyd, 'key', value, { quorum: 1, context })
  cluster.time.after(300, () => {
    cluster.crash(cyd)
    cluster.peer(cyd).storage.restore(snapshot)
    cluster.start(cyd)
    cluster.withholds = () => false
  })
  expect(
    (await cluster.ask(ada, peer => peer.get('key', { r: 3, timeoutMs: 10_000 }))).texts
  ).toEqual(['older'])
})

test('a read does not wait for a value whose only holder has lost the whole key after its digest', async () => {
  const cluster = await clusterOf(3)
  const snapshot = cluster.peer(cyd).storage.snapshot()
  cluster.withholds = ({ message }) =>
    message.type === 'replicate' ||
    message.type === 'handoff' ||
    (message.type === 'fetch' && message.from !== undefined)
  await cluster.put(cyd, 'key', value, { quorum: 1 })
  cluster.time.after(300, () => {
    cluster.crash(cyd)
    cluster.peer(cyd).storage.restore(snapshot)
    cluster.start(cyd)
    cluster.withholds = () => false
  })
  expect(await cluster.ask(ada, peer => peer.get('key', { r: 3 }))).toMatchObject({
    values: [],
    from: 'owners'
  })
})

test.each(['damaged', 'missing'])(
  'a strict read waits for another holder when the row of a value is %s',
  async how => {
    const cluster = await clusterOf(3)
    await cluster.put(ben, 'key', 'A'.repeat(700_000), { quorum: 3 })
    cluster.withholds = ({ to, message: { type } }) =>
      to === ada && (type === 'replicate' || type === 'handoff')
    const { dot } = await cluster.put(ben, 'key', 'B'.repeat(700_000), { quorum: 2, sloppy: false })
    const row = valueKey(encodeUtf8('key'), dot as Dot)
    if (how === 'damaged') expect(cluster.peer(ben).storage.flip(row)).toBe(true)
    else cluster.peer(ben).storage.tamper({ type: 'delete', key: row })
    cluster.peer(cyd).pause(400)
    const { texts } = await cluster.ask(ada, peer => peer.get('key', { r: 2, sloppy: false }))
    expect(texts.map(text => text?.[0]).join('')).toContain('B')
  }
)
