/** Friends who are never online together, as real peers with a real relay. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInvite, createPeer, readOnlyInvite, type Invite, type Peer } from 'dynamesh'
import { startRelay } from 'dynamesh/relay'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { addItem, editItem, itemsOf } from './model.ts'

const timeout = 60_000
vi.setConfig({ testTimeout: 2 * timeout })

const mailboxes = mkdtempSync(join(tmpdir(), 'my-app-'))
const relay = await startRelay({ port: 0, mailboxes })
afterAll(async () => {
  await relay.stop()
  rmSync(mailboxes, { recursive: true })
})

const stateOf = (peer: Peer) => peer.group().snapshot()
const upToDate = { mailbox: 'synced', isShared: true, isReceiving: false, firstSync: 'complete' }

/** The device is online until it is up to date. */
async function sync(peer: Peer) {
  peer.cutNetwork(false)
  await expect.poll(() => stateOf(peer), { timeout }).toMatchObject(upToDate)
  peer.cutNetwork(true)
}

async function device(invite: Invite, { founder = false } = {}) {
  const peer = await createPeer({ ...invite, founder, storage: 'memory' })
  onTestFinished(() => peer.stop({ discard: true }))
  await sync(peer)
  return peer
}

async function listWithMilk() {
  const invite = createInvite({ relays: relay.url })
  const ada = await device(invite, { founder: true })
  const milk = await addItem(itemsOf(ada), 'Milk')
  await sync(ada)
  return { invite, ada, milk }
}

test('offline edits of one item all count', async () => {
  const { invite, ada, milk } = await listWithMilk()
  const ben = await device(invite)
  await editItem(itemsOf(ada), milk, ({ amount }) => ({ amount: amount + 1, title: 'Oat milk' }))
  await editItem(itemsOf(ben), milk, ({ amount }) => ({ amount: amount + 1, isDone: true }))
  for (const peer of [ada, ben, ada]) await sync(peer)
  for (const peer of [ada, ben])
    expect((await itemsOf(peer).get(milk)).value).toEqual({
      title: 'Oat milk',
      isDone: true,
      amount: 3,
      addedBy: ada.peerId,
      photos: {}
    })
})

test('a viewer reads the list, and cannot edit it', async () => {
  const { invite, milk } = await listWithMilk()
  const viewer = await device(readOnlyInvite(invite))
  expect((await itemsOf(viewer).get(milk)).value?.title).toBe('Milk')
  await expect(addItem(itemsOf(viewer), 'Sweets')).rejects.toMatchObject({ code: 'ERR_READ_ONLY' })
})

test('the sync state tells of an edit that has not left the device', async () => {
  const { ada } = await listWithMilk()
  expect(stateOf(ada).isShared).toBe(true)
  await addItem(itemsOf(ada), 'Tea')
  expect(stateOf(ada).isShared).toBe(false)
})
