/** Members with real folders use the mailbox of a real relay. */
import { randomBytes } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import * as today from '../../../src/entry/nodejs.ts'
import type { Invite, Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { startRelay, type Relay } from '../../../src/entry/relay.ts'
import { errorOf, temporaryFolder } from '../../setup/peers.ts'
import { eventually, until } from '../../setup/until.ts'

async function inviteAt(starting: Promise<Relay>): Promise<Invite> {
  const relay = await starting
  onTestFinished(() => relay.stop())
  return today.createInvite({ relays: relay.url })
}

async function newGroup(): Promise<Invite> {
  return inviteAt(startRelay({ port: 0, mailboxes: await temporaryFolder() }))
}

async function start(options: PeerOptions): Promise<Peer> {
  const peer = await today.createPeer({ listen: [], ...options })
  onTestFinished(() => peer.stop())
  return peer
}

const visit = (invite: Invite, storage = 'memory'): Promise<Peer> =>
  start({ ...invite, storage, mailbox: true })

const reads = (peer: Peer, key: string, ...texts: readonly string[]): Promise<void> =>
  eventually(async () => expect((await peer.get(key)).texts.toSorted()).toEqual(texts))

async function leaveSynced(peer: Peer): Promise<void> {
  const synced = { mailbox: 'synced', isInMailbox: true }
  await eventually(() => expect(peer.group().snapshot()).toMatchObject(synced))
  await peer.stop()
}

test('siblings and deletes reach members who are never online together', async () => {
  const invite = await newGroup()
  const [adaFolder, benFolder] = [await temporaryFolder(), await temporaryFolder()]
  const ada = await visit(invite, adaFolder)
  await ada.put('cart', null, 'tea')
  await ada.put('note', null, 'call Ben')
  // A program that writes and stops need not wait for its upload.
  await ada.stop()

  const ben = await visit(invite, benFolder)
  await reads(ben, 'note', 'call Ben')
  await ben.delete('note', (await ben.get('note')).context)
  await ben.put('cart', null, 'jam')
  await leaveSynced(ben)

  await rm(benFolder, { recursive: true })
  for (const folder of [adaFolder, benFolder]) {
    const peer = await visit(invite, folder)
    await reads(peer, 'cart', 'jam', 'tea')
    await reads(peer, 'note')
    await leaveSynced(peer)
  }
})

test('options with which no mailbox can work are refused', async () => {
  const invite = await newGroup()
  const refusal = { code: 'ERR_OPTIONS', message: expect.stringContaining('mailbox') }
  const mistakes: readonly object[] = [
    { relays: [] },
    { replicas: 3 },
    { weight: 0 },
    { mailbox: 'yes' }
  ]
  for (const mistake of mistakes) {
    const options = { ...invite, storage: 'memory', mailbox: true, ...mistake }
    expect(await errorOf(() => start(options))).toMatchObject(refusal)
  }
  const plain = await start({ ...invite, storage: 'memory', mailbox: false })
  expect(await errorOf(() => plain.eraseMailbox())).toMatchObject(refusal)
  expect(plain.group().snapshot()).not.toHaveProperty('mailbox')
})

test('members and viewers share small and large values', async () => {
  const invite = await newGroup()
  const viewer = await visit(today.readOnlyInvite(invite))
  const photo = randomBytes(70_000).toString('base64')
  const texts: string[] = []
  for (const item of ['item 0', 'item 1', 'item 2']) {
    const member = await visit(invite)
    await reads(member, 'cart', ...texts)
    texts.push(item)
    await member.put('cart', null, item)
    await member.put(item, null, photo)
    await leaveSynced(member)
    await reads(viewer, 'cart', ...texts)
    await reads(viewer, item, photo)
  }
})

test('a member is warned when a friend erases the mailbox', async () => {
  const invite = await newGroup()
  const warnings: string[] = []
  const ignore = (): void => undefined
  const logger = {
    debug: ignore,
    info: ignore,
    error: ignore,
    warn: (text: string) => void warnings.push(text)
  }
  await start({ ...invite, storage: 'memory', mailbox: true, logger })
  await (await visit(invite)).eraseMailbox()
  await eventually(() => expect(warnings).toContain('a mailbox is erased'))
})

test('a relay without mailboxes tells its operator that a member has asked for one', async () => {
  const warnings: string[] = []
  const onWarning = (message: string) => warnings.push(message)
  await visit(await inviteAt(startRelay({ port: 0, onWarning })))
  await until(() => warnings.length > 0)
  expect(warnings).toEqual([expect.stringContaining('the option mailboxes')])
})

test('at a relay without mailboxes, members say that it keeps none, and sync directly', async () => {
  const invite = await inviteAt(startRelay({ port: 0 }))
  const ada = await visit(invite)
  await ada.put('cart', null, 'tea')
  await until(() => ada.group().snapshot().mailbox === 'away')
  expect(ada.status().mailboxes?.[0]?.problem).toMatch(/keeps no mailboxes.*--mailboxes/)
  expect(await errorOf(() => ada.eraseMailbox())).toMatchObject({ code: 'ERR_MAILBOX' })

  await reads(await visit(invite), 'cart', 'tea')
  await until(() => ada.group().snapshot().isShared)
  expect(ada.group().snapshot().isInMailbox).toBe(false)
})

test('an invite implies a mailbox, and a script with a folder awaits it in sent()', async () => {
  const invite = await newGroup()
  const script = await start({ ...invite, storage: await temporaryFolder() })
  await script.put('cart', null, 'tea')
  await script.sent()
  expect(script.group().snapshot().isInMailbox).toBe(true)
})

test('an implied mailbox that the relay does not keep is no problem, and nobody waits for it', async () => {
  const link = today.inviteLink('', await inviteAt(startRelay({ port: 0 })))
  const warnings: string[] = []
  const ignore = (): void => undefined
  const warn = (text: string): void => void warnings.push(text)
  const logger = { debug: ignore, info: ignore, warn, error: warn }
  const invite = today.readInvite(link) ?? expect.unreachable()
  const ada = await start({ ...invite, storage: 'memory', logger })
  await ada.update('cart', () => 'tea')
  expect(ada.group().snapshot()).not.toHaveProperty('mailbox')
  expect(ada.status()).not.toHaveProperty('mailboxes')
  expect(warnings).toEqual([])
  await ada.stop({ discard: true })
})

const viaJson = (invite: Invite): Invite => JSON.parse(JSON.stringify(invite)) as Invite
const fillName = (peer: Peer) =>
  peer.update('name', ([old]) => old ?? 'New list', { timeoutMs: 500 })

test('a device that gets an invite as JSON is a newcomer, and its maker is none', async () => {
  const mailboxes = await temporaryFolder()
  const relay = await startRelay({ port: 0, mailboxes })
  const invite = today.createInvite({ relays: relay.url })
  await relay.stop()
  const ada = await visit(invite, await temporaryFolder())
  await ada.update('name', () => 'Wedding')
  const ben = await visit(viaJson(invite), await temporaryFolder())
  await expect(fillName(ben)).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })

  const port = Number(new URL(relay.url).port)
  await inviteAt(startRelay({ port, mailboxes }))
  await reads(ben, 'name', 'Wedding')
  await Promise.all([ada, ben].map(leaveSynced))
})

test.each([
  ['keeps mailboxes', newGroup],
  ['keeps none', () => inviteAt(startRelay({ port: 0 }))]
])('a group whose peers all come from JSON begins at a relay that %s', async (_what, made) => {
  const options = { ...viaJson(await made()), storage: 'memory' }
  const ada = await start(options)
  await fillName(ada)
  await reads(await start(options), 'name', 'New list')
  await ada.sent()
})
