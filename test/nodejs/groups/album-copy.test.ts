/** The files of an always-on copy, against a real relay that it does not trust. */
import { readdirSync, rmSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { hashOf } from '../../../src/files/chunks.ts'
import {
  createInvite,
  createPeer,
  readOnlyInvite,
  replaceInvite,
  type Invite
} from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { httpAlbum } from '../../../src/adapters/mailbox/http-album.ts'
import { AlbumCopy } from '../../../src/groups/nodejs/album-copy.ts'
import { fileName, isFileName } from '../../../src/relay-formats/album.ts'
import { mailboxKeys } from '../../../src/store/mailbox/format/keys.ts'
import { temporaryFolder } from '../../setup/peers.ts'

const never = new AbortController().signal
const dayMs = 86_400_000

async function groupWithCopy() {
  const root = await temporaryFolder()
  const [storage, folder] = [join(root, 'relay'), join(root, 'copy')]
  const start = (port: number) =>
    startRelay({ port, host: '127.0.0.1', mailboxes: { storage, files: true } })
  let relay = await start(0)
  onTestFinished(() => relay.stop())
  const invite = createInvite({ relays: relay.url })
  const album = await albumOf(invite)
  const name = fileName(await hashOf(new Blob(['tea'])), 3)
  await album.putPart(name, 0, new TextEncoder().encode('tea'), never)
  const sync = (link = invite) => new AlbumCopy({ folder, invite: link }).sync(never)
  await sync()
  return {
    invite,
    album,
    name,
    sync,
    held: () => readdirSync(folder).filter(isFileName),
    arrivedDaysAgo: (days: number) =>
      utimesSync(join(folder, name), 0, new Date(Date.now() - days * dayMs)),
    async declare(needed: readonly string[], daysAgo: number) {
      const { version } = await album.state(never)
      await album.declare(
        { version, wallMs: Date.now() - daysAgo * dayMs, needed, from: [] },
        never
      )
      await sync()
    },
    async loseDisk() {
      await relay.stop()
      rmSync(storage, { recursive: true })
      relay = await start(Number(new URL(relay.url).port))
      await albumOf(invite)
    }
  }
}

/** A relay takes files only for a mailbox that it has. */
async function albumOf(invite: Invite) {
  await using peer = await createPeer({
    ...invite,
    storage: 'memory',
    mailbox: true,
    founder: true
  })
  await peer.put('key', null, 'value')
  await peer.sent({ shared: true })
  return httpAlbum(invite.relays[0] ?? '', mailboxKeys(invite.secret, invite.cluster))
}

test('an always-on copy puts back the files that a relay has lost', async () => {
  const { album, name, sync, held, loseDisk } = await groupWithCopy()
  expect(held()).toEqual([name])
  await loseDisk()
  expect(await album.names(never)).toEqual([])
  await sync()
  expect(await album.names(never)).toEqual([name])
})

test('under a new link it has the relay take the files over, and uploads none', async () => {
  const { invite, name, sync } = await groupWithCopy()
  const next = replaceInvite(invite)
  const album = await albumOf(next)
  const requests = vi.spyOn(globalThis, 'fetch')
  onTestFinished(() => requests.mockRestore())
  await sync(next)
  expect(await album.names(never)).toEqual([name])
  expect(requests.mock.calls.filter(([url]) => (url as string).includes('?offset='))).toEqual([])
})

test('it deletes a file only after two signed statements, 30 days apart, have omitted it', async () => {
  const { name, held, arrivedDaysAgo, declare, loseDisk } = await groupWithCopy()
  arrivedDaysAgo(100)
  await declare([], 90)
  await declare([name], 70)
  await declare([], 40)
  await loseDisk()
  await declare([], 11)
  expect(held()).toEqual([name])
  await declare([], 9)
  expect(held()).toEqual([])
})

test('old statements that a relay replays delete no file that came after them', async () => {
  const { name, held, declare, loseDisk } = await groupWithCopy()
  await declare([], 90)
  await loseDisk()
  await declare([], 1)
  expect(held()).toEqual([name])
})

test('as a viewer under a new link, it keeps its files and downloads the new ones', async () => {
  const { invite, name, sync, held } = await groupWithCopy()
  const next = replaceInvite(invite)
  const added = fileName(await hashOf(new Blob(['jam'])), 3)
  await (await albumOf(next)).putPart(added, 0, new TextEncoder().encode('jam'), never)
  // The copy reports that it cannot put back the file that the new album lacks.
  await expect(sync(readOnlyInvite(next))).rejects.toMatchObject({ code: 'ERR_READ_ONLY' })
  expect(held().toSorted()).toEqual([name, added].toSorted())
})
