/** Which group a backup goes into. `e2e/groups/p2p-starter.test.ts` has a browser, and photos. */
import { afterAll, expect, onTestFinished, test } from 'vitest'
import {
  createInvite,
  createPeer,
  encrypted,
  readOnlyInvite,
  replaceInvite,
  text,
  type Invite,
  type Peer
} from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import type { Group, Groups } from '../../../src/groups/api/groups.ts'
import { restoreGroupIn } from '../../../src/groups/browser/device/restore-group.ts'
import { temporaryFolder } from '../../setup/peers.ts'

const relay = await startRelay({ port: 0, host: '127.0.0.1' })
afterAll(() => relay.stop())

const newInvite = (): Invite => createInvite({ relays: relay.url })
const secretText = encrypted(text(), [{ id: 'a', key: new Uint8Array(32).fill(1) }])

async function start(invite: Invite, storage: string): Promise<Peer> {
  const peer = await createPeer({ ...invite, storage, founder: true })
  onTestFinished(() => peer.stop())
  return peer
}

async function backupOf(invite: Invite, write: (peer: Peer) => Promise<unknown>): Promise<Blob> {
  const peer = await start(invite, await temporaryFolder())
  await write(peer)
  const chunks: Uint8Array<ArrayBuffer>[] = []
  for await (const chunk of peer.export()) chunks.push(chunk)
  return new Blob(chunks)
}

/** `openGroups` needs a browser, so this lists the groups in memory. Their peers are real. */
async function deviceWith(...known: readonly (Partial<Group> & Pick<Group, 'invite'>)[]) {
  const root = await temporaryFolder()
  const all = known.map((group, index) => ({ id: `known-${index}`, ...group }) as Group)
  const groups = {
    list: async () => all,
    create: async () => all[all.push({ id: 'new', invite: newInvite() } as Group) - 1],
    open: (id: string) =>
      start((all.find(group => group.id === id) as Group).invite, `${root}/${id}`)
  } as unknown as Groups
  return { groups, restore: (backup: Blob) => restoreGroupIn(groups, backup, undefined) }
}

const addMilk = (peer: Peer) => peer.put(['items', '1'], null, 'milk')

test('a backup from before a change of link goes into its group', async () => {
  const first = newInvite()
  const device = await deviceWith({ invite: newInvite() }, { invite: replaceInvite(first) })
  const restored = await device.restore(await backupOf(first, addMilk))
  expect(restored).toEqual({ id: 'known-1', isNew: false })
  const peer = await device.groups.open(restored.id)
  expect((await peer.get(['items', '1'])).texts).toEqual(['milk'])
})

test("a viewer or a removed person gets a new group, without the old group's own lists", async () => {
  const invite = newInvite()
  const backup = await backupOf(invite, async peer => {
    await addMilk(peer)
    for (const list of ['people', 'accepted', 'history.1.time.items'])
      await peer.put([`dynamesh.${list}`, '1'], null, 'old')
  })
  const device = await deviceWith(
    { invite: readOnlyInvite(invite), isReadOnly: true },
    { invite, isRemoved: true, isReadOnly: true }
  )
  expect(await device.restore(backup)).toEqual({ id: 'new', isNew: true })
  const peer = await device.groups.open('new')
  expect((await peer.get(['items', '1'])).texts).toEqual(['milk'])
  const keys: unknown[] = []
  for await (const key of peer.keys()) keys.push(key)
  expect(keys).toHaveLength(1)
})

test('a backup that is cut short, or fits two groups, is refused', async () => {
  const invite = newInvite()
  const backup = await backupOf(invite, addMilk)
  const empty = await deviceWith()
  await expect(empty.restore(backup.slice(0, -1))).rejects.toMatchObject({
    code: 'ERR_BACKUP_CORRUPT'
  })
  expect(await empty.groups.list()).toEqual([])
  const twice = await deviceWith({ invite }, { invite: replaceInvite(invite) })
  await expect(twice.restore(backup)).rejects.toMatchObject({ code: 'ERR_CONFLICT' })
})

test('encrypted values go only into the group that can read them', async () => {
  const invite = newInvite()
  const notesOf = (peer: Peer) => peer.collection('notes', { of: secretText })
  const backup = await backupOf(invite, peer => notesOf(peer).put('1', 'door code'))
  const empty = await deviceWith()
  await expect(empty.restore(backup)).rejects.toMatchObject({ code: 'ERR_STORE_CLUSTER' })
  expect(await empty.groups.list()).toEqual([])
  const member = await deviceWith({ invite })
  const peer = await member.groups.open((await member.restore(backup)).id)
  expect((await notesOf(peer).get('1')).value).toBe('door code')
})
