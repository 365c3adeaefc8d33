/** A photo that has lost to a concurrent one can still be chosen, so a group keeps its file. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { httpAlbum } from '../../../src/adapters/mailbox/http-album.ts'
import { neededFilesOf } from '../../../src/entry/indexes.ts'
import {
  createInvite,
  createPeer,
  encrypted,
  record,
  register,
  resolveConflicts,
  text,
  type Invite,
  type Peer
} from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { openNodejsDevice } from '../../../src/files/nodejs-device.ts'
import type { FileReference } from '../../../src/files/reference.ts'
import type { FileMemory } from '../../../src/groups/files/file-memory.ts'
import { nameOfPath } from '../../../src/groups/files/paths.ts'
import { RunningFiles } from '../../../src/groups/files/running-files.ts'
import type { GroupFilesOptions } from '../../../src/groups/files/types.ts'
import { digestOfNames } from '../../../src/relay-formats/album.ts'
import { mailboxKeys } from '../../../src/store/mailbox/format/keys.ts'
import { editApart } from '../../setup/conflicts.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { until } from '../../setup/until.ts'

const never = new AbortController().signal
const receipt = record({ photo: register<FileReference | null>(null) })
const keys = [{ id: 'a', key: new Uint8Array(32).fill(1) }]

/** A group's only device, with a relay of its own. */
async function device(needed: GroupFilesOptions['needed'], link?: Invite) {
  const root = await temporaryFolder()
  const mailboxes = { storage: join(root, 'relay'), files: true }
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
  onTestFinished(() => relay.stop())
  const invite = { ...(link ?? createInvite({ relays: relay.url })), relays: [relay.url] }
  const peer = await createPeer({ ...invite, storage: 'memory', mailbox: true, founder: true })
  onTestFinished(() => peer.stop({ discard: true }))
  let memory: FileMemory | undefined
  const done = async (): Promise<void> => {}
  const { calls: files } = new RunningFiles(
    {
      peer,
      needed,
      openDevice: openNodejsDevice,
      storage: join(root, 'files'),
      fileBytesMax: 1000,
      cacheBytesMax: 1_000_000,
      changeMemory: async change => (memory = change(memory)),
      unsentFlag: { whileAdding: add => add(), update: done },
      untilSettled: done,
      missingOfPeople: async () => [],
      warn: () => undefined
    },
    { invite, earlierLinks: [], isFounder: true, onTakenOver: done, onCarried: done }
  )
  const album = httpAlbum(relay.url, mailboxKeys(invite.secret, invite.cluster))
  const expectKept = async (...kept: readonly FileReference[]) => {
    await until(() => files.uploads().snapshot().unsent.length === 0)
    await until(() => peer.group().snapshot().mailbox === 'synced')
    await files.freeUnneeded()
    const names = kept.map(({ path }) => nameOfPath(path))
    expect((await album.state(never)).digest).toBe(digestOfNames(names))
  }
  return { peer, files, invite, expectKept }
}

test.each([
  { reads: 'entries', isSecret: false },
  { reads: 'entries', isSecret: true },
  { reads: 'get', isSecret: true },
  { reads: 'index', isSecret: false },
  { reads: 'index', isSecret: true }
] as const)(
  'a losing photo stays at the relay and in a backup: %o',
  async ({ reads, isSecret }) => {
    const receiptsOf = (peer: Peer) =>
      peer.collection('receipts', { of: isSecret ? encrypted(receipt, keys) : receipt })
    const needed = {
      entries: async (peer: Peer) =>
        (await receiptsOf(peer).entries()).entries.map(({ value }) => value.photo),
      get: async (peer: Peer) => [(await receiptsOf(peer).get('taxi')).value?.photo],
      index: (peer: Peer) => neededFilesOf(receiptsOf(peer), ({ photo }) => photo)
    }[reads]
    const ada = await device(needed)
    const receipts = receiptsOf(ada.peer)
    const byAda = await ada.files.add(new Blob(['By Ada']))
    const byBen = await ada.files.add(new Blob(['By Ben']))
    await receipts.put('taxi', { photo: null })
    await editApart(receipts, 'taxi', { photo: byAda }, { photo: byBen })
    await ada.expectKept(byAda, byBen)

    const { backup, missing } = await ada.files.export()
    expect(missing).toEqual([])
    const restored = await device(needed, ada.invite)
    await restored.files.import(backup, { stale: 'merge' })
    const [conflict] = (await receiptsOf(restored.peer).get('taxi')).conflicts?.photo ?? []
    expect(conflict?.value).toEqual(byAda)
    expect(await (await restored.files.get(byAda)).text()).toBe('By Ada')

    await resolveConflicts(receipts, 'taxi', (await receipts.get('taxi')).conflicts?.photo)
    await ada.expectKept(byBen)
  }
)

test('a losing photo stays at the relay, also if it is encrypted in a form of the app', async () => {
  const notesOf = (peer: Peer) =>
    peer.collection('notes', { of: encrypted(record({ photo: text() }), keys) })
  const ada = await device(async peer =>
    (await notesOf(peer).entries()).entries.map(
      ({ value }) => JSON.parse(value.photo) as FileReference
    )
  )
  const photos = [
    await ada.files.add(new Blob(['By Ada'])),
    await ada.files.add(new Blob(['By Ben']))
  ]
  await notesOf(ada.peer).put('taxi', { photo: 'null' })
  await editApart(
    notesOf(ada.peer),
    'taxi',
    ...photos.map(photo => ({ photo: JSON.stringify(photo) }))
  )
  await ada.expectKept(...photos)
})

test('a backup that would lack a photo fails, unless that is allowed', async () => {
  const lost: FileReference[] = []
  const [ada, stranger] = [await device(async () => lost), await device(async () => [])]
  lost.push(await stranger.files.add(new Blob(['Only the stranger has this'])))
  await expect(ada.files.export()).rejects.toMatchObject({ code: 'ERR_BACKUP_INCOMPLETE' })
  expect((await ada.files.export({ allowIncomplete: true })).missing).toEqual(lost)
})

test("a group's photo loses its position, and a backup keeps one that was asked for", async () => {
  const photo = new Blob([readFileSync(join(import.meta.dirname, '../app/files/big-endian.jpg'))])
  const added: FileReference[] = []
  const ada = await device(async () => added)
  added.push(await ada.files.add(photo), await ada.files.add(photo, { keepLocation: true }))
  await ada.peer.collection('receipts', { of: text() }).put('taxi', JSON.stringify(added))
  const restored = await device(async () => added, ada.invite)
  await restored.files.import((await ada.files.export()).backup, { stale: 'merge' })
  const texts = await Promise.all(added.map(async file => (await restored.files.get(file)).text()))
  expect(texts.map(bytes => bytes.includes('GPSLatitude'))).toEqual([false, true])
})

test("a backup has the origin of the rosters' key only if encrypted values need it", async () => {
  const ada = await device(async () => [])
  const hasOrigin = async () =>
    (await (await ada.files.export()).backup.text()).includes(ada.peer.cluster)
  await ada.peer.put('taxi', null, 'paid')
  expect(await hasOrigin()).toBe(false)
  const { backup } = await ada.files.export()
  await ada.files.import(backup)
  await expect((await device(async () => [])).files.import(backup)).rejects.toMatchObject({
    code: 'ERR_STORE_CLUSTER'
  })
  await ada.peer.collection('notes', { of: encrypted(text(), keys) }).put('taxi', 'dear')
  expect(await hasOrigin()).toBe(true)
})
