/** A note that is opened for a moment, again and again, on a page that ends without a goodbye. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { deleteDoc } from '../../../src/entry/yjs.ts'
import { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { ada as server, addTab, clusterOf, cutOff } from '../../setup/dynamo/cast.ts'
import { long } from '../../setup/sample.ts'
import { browser } from '../dynamo/friends/friend.ts'
import { openNote, storedText, type OpenNote } from './open-doc.ts'

const text = 'Pack the tent, Ben. '.repeat(500)

async function typeInto(cluster: Cluster, at: PeerId, letters: string): Promise<OpenNote> {
  const note = await openNote(cluster, at)
  await cluster.ask(at, async () => note.synced.loaded)
  note.type(letters)
  await cluster.ask(at, note.synced.saved)
  await cluster.run(500)
  return note
}

function reload(cluster: Cluster, at: PeerId, note: OpenNote): void {
  note.freeze()
  cluster.crash(at)
  cluster.start(at)
}

async function visit(cluster: Cluster, at: PeerId, letters: string): Promise<void> {
  reload(cluster, at, await typeInto(cluster, at, letters))
}

async function logBytes(cluster: Cluster, at: PeerId): Promise<number> {
  const { entries } = await cluster.ask(at, peer => peer.range('note:@yjs', { limit: 10_000 }))
  return entries.flatMap(({ values }) => values).reduce((sum, { length }) => sum + length, 0)
}

async function meet(cluster: Cluster): Promise<void> {
  cluster.heal()
  cluster.network.introduce(cluster.peers)
  await cluster.run(30_000)
}

async function friends() {
  const cluster = new Cluster({ peers: 0, replicas: 'all', trace: false })
  const [ada, ben] = [cluster.add(browser), cluster.add(browser)]
  await visit(cluster, ada, text)
  await meet(cluster)
  return { cluster, ada, ben }
}

async function expectOneCopyAfter(visits: number): Promise<void> {
  const { cluster, ada, ben } = await friends()
  await cutOff(cluster, ada)
  for (let count = 0; count < visits; count++) await visit(cluster, ada, 'x')
  // Each letter is in its edit and in the copy, and Yjs stores an id for each visit.
  expect(await logBytes(cluster, ada)).toBeLessThan(2 * text.length + 60 * visits)
  await meet(cluster)
  await cutOff(cluster, ada)
  await visit(cluster, ada, '!')
  await cluster.ask(ben, peer => deleteDoc(peer, 'note'))
  await meet(cluster)
  for (const at of [ada, ben])
    expect(await storedText(cluster, at)).toBe(`${text}${'x'.repeat(visits)}!`)
}

test('after 20 visits a note has one copy, and an edit still wins over a delete', () =>
  expectOneCopyAfter(20))

test('that also holds after 300 visits, with their compactions', long, () =>
  expectOneCopyAfter(300)
)

test('a short note with a long log survives a delete', async () => {
  const { cluster, ada, ben } = await friends()
  const note = await typeInto(cluster, ben, 'y'.repeat(150_000))
  note.doc.getText().delete(text.length, 150_000)
  await cluster.ask(ben, note.synced.stop)
  await meet(cluster)
  await cutOff(cluster, ada)
  await visit(cluster, ada, '!')
  await cluster.ask(ben, peer => deleteDoc(peer, 'note'))
  await meet(cluster)
  expect(await storedText(cluster, ben)).toBe(`${text}!`)
})

test.each([
  ['wins over his delete', '!', `${text}x!`],
  ['is needed for that', '', '']
])('an edit after a friend has left with the copy of this visit %s', async (_, letters, left) => {
  const { cluster, ada, ben } = await friends()
  const note = await typeInto(cluster, ada, 'x')
  await cutOff(cluster, ada)
  note.type(letters)
  await cluster.ask(ada, note.synced.stop)
  await cluster.ask(ben, peer => deleteDoc(peer, 'note'))
  await meet(cluster)
  expect(await storedText(cluster, ben)).toBe(left)
})

test('a device that is cut off from its server queues no copy for each visit', async () => {
  const cluster = await clusterOf(1)
  const device = await addTab(cluster, 1)
  await visit(cluster, device, text)
  await cutOff(cluster, device)
  for (let count = 0; count < 20; count++) {
    await cluster.run(5000)
    await visit(cluster, device, 'x')
  }
  expect(await logBytes(cluster, device)).toBeLessThan(2 * text.length)
  await cluster.ask(server, peer => deleteDoc(peer, 'note'))
  await meet(cluster)
  expect(await storedText(cluster, server)).toBe(text + 'x'.repeat(20))
})

test.each(['ada', 'ben'] as const)(
  'a note that Ada has typed into and left open stays deleted by %s',
  async deleter => {
    const { cluster, ...peers } = await friends()
    const note = await typeInto(cluster, peers.ada, 'x')
    for (let count = 0; count < 40; count++) {
      note.type('y')
      await cluster.run(200)
    }
    await cluster.ask(peers[deleter], peer => deleteDoc(peer, 'note'))
    await cluster.run(10_000)
    expect(note.synced.status.snapshot().isDeleted).toBe(true)
    await cluster.ask(peers.ada, note.synced.stop)
    for (const at of cluster.peers) expect(await storedText(cluster, at)).toBe('')
  }
)

test('a keystroke after a delete has arrived brings nothing back, and restore does', async () => {
  const { cluster, ada, ben } = await friends()
  const note = await typeInto(cluster, ada, 'x')
  await cluster.run(10_000)
  await cluster.ask(ben, peer => deleteDoc(peer, 'note'))
  await cluster.run(10_000)
  note.type('!')
  await cluster.run(10_000)
  expect(await storedText(cluster, ben)).toBe('')
  await cluster.ask(ada, () =>
    expect(note.synced.saved()).rejects.toMatchObject({ code: 'ERR_DELETED' })
  )
  await cluster.ask(ada, note.synced.restore)
  await cluster.run(10_000)
  expect(await storedText(cluster, ben)).toBe(`${text}x!`)
  expect(note.synced.status.snapshot()).toMatchObject({ isDeleted: false, error: undefined })
})

test('deleteList takes the text of its documents along', async () => {
  const cluster = await clusterOf(1)
  const note = await openNote(cluster, server, { key: ['notes', 'a'] })
  note.type(text)
  await cluster.ask(server, note.synced.stop)
  await cluster.ask(server, async peer => {
    const logged = async () => (await peer.range('notes/a:@yjs.5')).entries.length
    expect(await logged()).toBeGreaterThan(0)
    expect(await peer.deleteList('notes')).toMatchObject({ deleted: 1 })
    expect(await logged()).toBe(0)
  })
})

test('a note stays deleted if its editor closes as soon as it says so', async () => {
  const { cluster, ada, ben } = await friends()
  const { synced } = await typeInto(cluster, ada, 'x')
  synced.status.subscribe(({ isDeleted }) => isDeleted && void synced.stop())
  await cluster.ask(ben, peer => deleteDoc(peer, 'note'))
  await cluster.run(10_000)
  expect(await storedText(cluster, ben)).toBe('')
})

test.each([
  ['is restored for an edit that he has not seen', '!', text.length + 150_001],
  ['stays deleted without such an edit', '', 0]
])('a large open note that Ben deletes offline %s', async (_, letters, length) => {
  const { cluster, ada, ben } = await friends()
  const note = await typeInto(cluster, ada, 'y'.repeat(150_000))
  await meet(cluster)
  await cutOff(cluster, ada)
  note.type(letters)
  await cluster.ask(ben, peer => deleteDoc(peer, 'note'))
  await meet(cluster)
  expect((await storedText(cluster, ben)).length).toBe(length)
})

test("a server's client types, and deletes its open note at once", async () => {
  const cluster = await clusterOf(1)
  const device = await addTab(cluster, 1)
  const note = await typeInto(cluster, device, text)
  note.type('!')
  await cluster.ask(device, peer => deleteDoc(peer, 'note'))
  await cluster.run(10_000)
  expect(await storedText(cluster, server)).toBe('')
})
