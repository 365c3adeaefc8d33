/** The stored indexes of a member with a folder, when a friend erases the past of an entry. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { indexOf, searchOf } from '../../../src/entry/indexes.ts'
import { filesystemStorage, text, type Peer } from '../../../src/entry/nodejs.ts'
import { nodejsPlatform } from '../../../src/platforms/nodejs/platform.ts'
import { PublicPeer } from '../../../src/store/peer/peer.ts'
import { loadReunion } from '../../../src/store/peer/collections/reunion.ts'
import { startPeer as startOn } from '../../../src/store/peer/service/start.ts'
import { recordListOf } from '../../../src/store/support/history-lists.ts'
import { utf8 } from '../../../src/store/support/text.ts'
import { addressOf, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { rowsOnDisk } from '../../setup/storage/disk-rows.ts'
import { until } from '../../setup/until.ts'

const member = { replicas: 'all', durable: false } as const
const notesOf = (peer: Peer) => peer.collection('notes', { of: text() })
const byText = { keys: (note: string) => [[note]] }
/** Only a browser keeps a history, so these tests write and delete a record by its key. */
const recordKey = [recordListOf('notes', 'entry'), 'a record of the bank'] as const

async function erase(peer: Peer): Promise<void> {
  await notesOf(peer).delete('bank')
  await peer.delete(recordKey, (await peer.get(recordKey)).context)
}

/** True if a file of the indexes has this word, also in a record that was deleted since. */
function isOnDisk(storage: string, word: string): boolean {
  const folder = join(storage, 'dynamesh-indexes')
  return (
    existsSync(folder) &&
    readdirSync(folder).some(name => readFileSync(join(folder, name)).includes(word))
  )
}

async function friends() {
  const ada = await startPeer({ ...member, founder: true })
  await notesOf(ada).put('bank', 'swordfish')
  await notesOf(ada).put('milk', 'oat')
  await ada.put(recordKey, undefined, 'added swordfish')
  const storage = await temporaryFolder()
  const visit = () => startPeer({ ...member, storage, join: [addressOf(ada)] })
  const ben = await visit()
  await until(async () => (await ben.get(recordKey)).values.length === 1)
  const hasErasure = async (peer: Peer) => (await peer.get(recordKey)).values.length === 0
  return { ada, ben, storage, visit, hasErasure }
}

test('a search that is not opened again loses the words that were erased meanwhile', async () => {
  const { ada, ben, storage, visit, hasErasure } = await friends()
  expect(await searchOf(notesOf(ben), note => note).count('sword')).toBe(1)
  await ben.stop()
  expect(isOnDisk(storage, 'swordfish')).toBe(true)
  await erase(ada)
  const later = await visit()
  await until(() => hasErasure(later))
  await later.stop()
  expect(isOnDisk(storage, 'swordfish')).toBe(false)
})

test('an index in use is built anew, and its live result never goes blank', async () => {
  const { ada, ben, storage, hasErasure } = await friends()
  const index = indexOf(notesOf(ben), byText)
  await index.current()
  const live = index.live()
  const shown: string[] = []
  live.subscribe(({ entries, isKnown }) => {
    if (isKnown) shown.push(entries.map(({ id }) => id).join())
  })
  await until(() => shown.at(-1) === 'milk,bank')
  await erase(ada)
  await until(() => hasErasure(ben))
  await notesOf(ben).put('tea', 'sencha')
  await index.current()
  await until(() => shown.at(-1) === 'milk,tea')
  await index.current()
  expect(shown.filter(ids => !ids.includes('milk'))).toEqual([])
  await ben.stop()
  expect([isOnDisk(storage, 'swordfish'), isOnDisk(storage, 'sencha')]).toEqual([false, true])
})

test('a delete, the expiry of a record, and an erasure that is known cost no index', async () => {
  const { ada, ben, visit, hasErasure } = await friends()
  await erase(ada)
  await until(() => hasErasure(ben))
  await ben.batch(batch => {
    for (let at = 0; at < 100; at++) batch.put(notesOf(ben), `note ${at}`, '')
  })
  await indexOf(notesOf(ben), byText).current()
  await ben.stop()

  const later = await visit()
  await notesOf(later).delete('milk')
  const expiring = [recordKey[0], 'an old record'] as const
  await later.put(expiring, undefined, 'added oat', { expiresAt: Date.now() + 200 })
  await until(async () => {
    for await (const { key, deleted } of later.keys())
      if (deleted && Buffer.from(key).includes(expiring[1])) return true
    return false
  })
  const notes = notesOf(later)
  const decode = vi.fn<typeof notes.decode>(notes.decode)
  expect(await indexOf({ ...notes, decode }, byText).count()).toBe(100)
  expect(decode.mock.calls.length).toBeLessThan(10)
})

/** Ben's next visit, in which the test decides when a deletion of his indexes ends. */
async function visitClearingBy(
  clearIndexes: (location: string) => Promise<void>,
  storage: string,
  ada: Peer
): Promise<Peer> {
  const options = { ...member, cluster: 'test', weight: 4, storage, join: [addressOf(ada)] }
  const peer = new PublicPeer(
    await startOn({ ...nodejsPlatform(), clearIndexes }, options),
    loadReunion
  )
  onTestFinished(() => peer.stop({ discard: true }))
  return peer
}

test('an erasure that arrives while the indexes are deleted has them deleted again', async () => {
  const { ada, ben, storage, hasErasure } = await friends()
  const otherKey = [recordKey[0], 'a record of the milk'] as const
  await ada.put(otherKey, undefined, 'added oat')
  await ben.stop()
  const deletion = Promise.withResolvers<void>()
  const clearIndexes = vi.fn<() => Promise<void>>(() => deletion.promise)
  const later = await visitClearingBy(clearIndexes, storage, ada)
  await erase(ada)
  await until(() => hasErasure(later))
  await until(async () => (await later.get(otherKey)).values.length === 1)
  await later.delete(otherKey, (await later.get(otherKey)).context)
  expect(clearIndexes).toHaveBeenCalledTimes(1)
  deletion.resolve()
  await until(() => clearIndexes.mock.calls.length === 2)
})

test('a start deletes the indexes that the last run still owed to an erasure', async () => {
  const { ada, ben, storage, visit, hasErasure } = await friends()
  expect(await searchOf(notesOf(ben), note => note).count('sword')).toBe(1)
  await ben.stop()
  const cutOff = await visitClearingBy(() => new Promise(() => undefined), storage, ada)
  await erase(ada)
  await until(() => hasErasure(cutOff))
  await cutOff.stop()
  expect(isOnDisk(storage, 'swordfish')).toBe(true)
  // These are the bytes that 0.11.0 stores, and that every later release must act on.
  const mark = { key: utf8('merased/1'), value: new Uint8Array(0) }
  const rows = async () =>
    (await rowsOnDisk(filesystemStorage(storage))).map(({ key, value }) => ({
      key: new Uint8Array(key),
      value: new Uint8Array(value)
    }))
  expect(await rows()).toContainEqual(mark)
  await (await visit()).stop()
  expect(isOnDisk(storage, 'swordfish')).toBe(false)
})
