/** What it costs to open an app again, offline, with a list that the device has kept. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { toMapKey } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { text } from '../../../../src/store/crdt/data-types.ts'
import { ada, cutOff } from '../../../setup/dynamo/cast.ts'
import { kinds, type Scene } from '../device-scenes.ts'

const notesOf = (peer: Peer) => peer.collection('u', { of: text() })
const ids = ['a', 'b', 'c']

async function keptList(): Promise<Scene> {
  const scene = await (kinds['a client'] as () => Promise<Scene>)()
  const { cluster, device } = scene
  for (const id of ids) await cluster.ask(ada, peer => notesOf(peer).put(id, `note ${id}`))
  await cluster.ask(device, peer => notesOf(peer).entries())
  await cluster.run(1000)
  return scene
}

test('a reopening reads each kept copy once, and parses each field once', async () => {
  const { cluster, device } = await keptList()
  await cutOff(cluster, device)
  const { storage } = cluster.peer(device)
  const scan = storage.scan.bind(storage)
  const read: string[] = []
  storage.scan = async function* (range) {
    for await (const row of scan(range)) {
      if (row.key[0] === prefixes.kept[0]) read.push(toMapKey(row.key))
      yield row
    }
  }
  const parse = vi.spyOn(JSON, 'parse')
  onTestFinished(() => parse.mockRestore())
  await cluster.restart(device)
  let shown: readonly string[] = []
  await cluster.ask(device, async peer =>
    notesOf(peer)
      .live()
      .subscribe(({ entries }) => (shown = entries.map(({ value }) => value)))
  )
  await cluster.run(1000)
  expect(shown).toEqual(ids.map(id => `note ${id}`))
  expect(read.length).toBeGreaterThanOrEqual(ids.length)
  expect(read).toEqual([...new Set(read)])
  const fields = parse.mock.calls.flatMap(([json]) => (json.startsWith('"note') ? json : []))
  expect(fields).toEqual(ids.map(id => `"note ${id}"`))
})

test('a list that has changed since the start is read from the disk', async () => {
  const { cluster, device } = await keptList()
  await cluster.ask(ada, peer => notesOf(peer).put('b', 'changed'))
  await cluster.restart(device)
  await cluster.run(1000)
  await cluster.ask(device, peer => notesOf(peer).get('b'))
  await cluster.run(100)
  const { entries, from } = await cluster.ask(device, peer => {
    peer.cutNetwork(true)
    return notesOf(peer).entries()
  })
  expect([from, ...entries.map(({ value }) => value)]).toEqual([
    'kept',
    'note a',
    'changed',
    'note c'
  ])
})

test('a list that the disk fails to give still shows an unsent write', async () => {
  const { cluster, device } = await keptList()
  await cutOff(cluster, device)
  await cluster.ask(device, peer => notesOf(peer).put('d', 'unsent'))
  cluster.peer(device).storage.failuresLeft = Infinity
  let shown: readonly string[] = []
  await cluster.ask(device, async peer =>
    notesOf(peer)
      .live()
      .subscribe(({ entries }) => (shown = entries.map(({ value }) => value)))
  )
  await cluster.run(500)
  expect(shown).toEqual(['unsent'])
})
