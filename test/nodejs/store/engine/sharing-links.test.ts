/** Read-only and replaced links, with real folders and a real relay. See the threat model. */
import { expect, onTestFinished, test } from 'vitest'
import { Doc } from 'yjs'
import { httpMailbox } from '../../../../src/adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../../src/adapters/system/system-clock.ts'
import { sha256 } from '../../../../src/dynamo/core/bytes/hash.ts'
import * as today from '../../../../src/entry/nodejs.ts'
import type { Invite, Peer, PeerOptions } from '../../../../src/entry/nodejs.ts'
import { startRelay } from '../../../../src/entry/relay.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { portableCipher } from '../../../../src/store/mailbox/format/cipher.ts'
import { mailboxKeys } from '../../../../src/store/mailbox/format/keys.ts'
import { MailboxWriter } from '../../../setup/relay/mailbox-writer.ts'
import { errorOf, temporaryFolder } from '../../../setup/peers.ts'
import { entryOfRelease } from '../../../setup/release-sources.ts'
import { eventually, until } from '../../../setup/until.ts'

const { counter, inviteLink, moveGroup, readOnlyInvite, replaceInvite } = today
const readOnly = { code: 'ERR_READ_ONLY', outcome: 'none' }
const release070 = (): Promise<typeof today> => entryOfRelease('983afb33', 'nodejs')

async function newGroup() {
  const relay = await startRelay({ port: 0, mailboxes: await temporaryFolder() })
  onTestFinished(() => relay.stop())
  const invite = today.createInvite({ relays: relay.url })
  const { id } = mailboxKeys(invite.secret, invite.cluster)
  return { relay, invite, mailbox: httpMailbox(relay.url, id, systemClock()) }
}

async function device(invite: Invite): Promise<PeerOptions> {
  return { ...invite, storage: await temporaryFolder(), mailbox: true, listen: [] }
}

async function start(options: PeerOptions, { createPeer } = today): Promise<Peer> {
  const peer = await createPeer(options)
  onTestFinished(() => peer.stop())
  return peer
}

const likesOf = (peer: Peer) => peer.collection('likes', { of: counter() })
const like = (peer: Peer) => likesOf(peer).update('soup', (count = 0) => count + 1)
const reads = (peer: Peer, key: string, ...texts: readonly string[]): Promise<void> =>
  eventually(async () => expect((await peer.get(key)).texts).toEqual(texts))
const hasLikes = (peer: Peer, count: number): Promise<void> =>
  eventually(async () => expect((await likesOf(peer).get('soup')).value).toBe(count))

test('a viewer follows the group, keeps its data offline, and is refused every write', async () => {
  const { invite, relay } = await newGroup()
  const options = await device(readOnlyInvite(invite))
  const [ada, vera] = [await start(await device(invite)), await start(options)]
  const [written, shown] = [new Doc(), new Doc()]
  const [writing, showing] = [syncDoc(ada, 'note', written), syncDoc(vera, 'note', shown)]
  written.getText().insert(0, 'Hello')
  await ada.put('cart', null, 'tea')
  await reads(vera, 'cart', 'tea')
  await until(() => shown.getText().toJSON() === 'Hello')
  await until(() => vera.group().snapshot().firstSync === 'complete')

  for (const write of [
    () => vera.put('cart', null, 'jam'),
    () => vera.update('cart', () => 'jam'),
    () => vera.delete('cart', null, { force: true }),
    () => vera.batch(batch => batch.put(likesOf(vera), 'soup', 1)),
    () => vera.deleteList('likes'),
    () => like(vera),
    () => likesOf(vera).delete('soup'),
    () => likesOf(vera).clear(),
    () => vera.import(vera.export()),
    () => vera.eraseMailbox(),
    () => vera.revoke(ada.peerId)
  ])
    await expect(write(), String(write)).rejects.toMatchObject(readOnly)
  shown.getText().insert(0, 'No')
  await expect(showing.saved()).rejects.toMatchObject(readOnly)
  expect([ada, vera].map(peer => peer.members().length)).toEqual([1, 1])

  await writing.stop()
  await Promise.all([vera.stop(), ada.stop()])
  await relay.stop()
  const offline = await start(options)
  await reads(offline, 'cart', 'tea')
  expect(await offline.forget()).toEqual({ givenUp: 0 })
})

test('the keys of a read-only link open neither the ring nor the mailbox for writing', async () => {
  const { invite, mailbox } = await newGroup()
  const { secret, cluster } = readOnlyInvite(invite)
  const keys = mailboxKeys(secret, cluster)
  const content = new MailboxWriter().segment().subarray(0, -64)
  for (const signingKey of [keys.readKey, Buffer.from(keys.id, 'hex')]) {
    const signature = await portableCipher({ ...keys, signingKey }).sign(sha256(content))
    await expect(mailbox.append(Buffer.concat([content, signature]))).rejects.toThrow(/sign/)
  }

  // 0.7.0 stands for a modified page: it knows no viewers, so it dials with that secret.
  const ada = await start({ ...(await device(invite)), listen: ['/ip4/127.0.0.1/tcp/0'] })
  const join = ada.status().addresses.filter(address => !address.includes('p2p-circuit'))
  const modified = {
    ...structuredClone(invite),
    secret,
    relays: [],
    listen: [],
    join,
    storage: 'memory'
  }
  await expect(start({ ...modified, timeoutMs: 60_000 }, await release070())).rejects.toMatchObject(
    {
      code: 'ERR_NOT_ADMITTED'
    }
  )
})

test('offline edits reach the new link once, only by moveGroup, and never the old one', async () => {
  const { invite, mailbox } = await newGroup()
  const [adaOld, benOld] = [await device(invite), await device(invite)]
  const eve = await start({ ...(await device(invite)), listen: ['/ip4/127.0.0.1/tcp/0'] })
  await eve.put('cart', null, 'tea')
  await like(eve)
  for (const options of [adaOld, benOld]) {
    const peer = await start(options)
    await hasLikes(peer, 1)
    await reads(peer, 'cart', 'tea')
    peer.cutNetwork(true)
    await like(peer)
    if (options === benOld) await peer.delete('cart', null, { force: true })
    await peer.stop()
  }
  await until(() => eve.group().snapshot().isInMailbox)
  const listing = await mailbox.list('')

  const next = replaceInvite(invite)
  expect(await errorOf(() => start({ ...adaOld, ...next }))).toMatchObject({
    code: 'ERR_STORE_CLUSTER'
  })
  const [ada, ben] = [await start(await device(next)), await start(await device(next))]
  await reads(ada, 'cart')
  await moveGroup(adaOld, ada)
  await reads(ben, 'cart', 'tea')
  await moveGroup(benOld, ben)
  await moveGroup(benOld, ben)
  for (const peer of [ada, ben]) await Promise.all([hasLikes(peer, 3), reads(peer, 'cart')])

  await Promise.all([hasLikes(eve, 1), reads(eve, 'cart', 'tea')])
  expect(await mailbox.list('')).toEqual(listing)
  await reads(await start({ ...adaOld, relays: [], mailbox: false }), 'cart')
})

test('encrypted values open for a viewer and under later links, and in no other group', async () => {
  const { invite } = await newGroup()
  const of = today.encrypted(counter(), [{ id: 'first', key: new Uint8Array(32).fill(7) }])
  const debtsOf = (peer: Peer) => peer.collection('debts', { of })
  const byLink = async (sent: Invite): Promise<Peer> =>
    start(await device(today.readInvite(inviteLink('', sent)) as Invite))
  const shows = (peer: Peer, debt: number): Promise<void> =>
    eventually(async () => expect((await debtsOf(peer).get('ben')).value).toBe(debt))
  const old = await device(invite)
  const before = await start(old)
  await debtsOf(before).put('ben', 5)
  await shows(await byLink(readOnlyInvite(invite)), 5)
  await before.stop()

  const next = replaceInvite(replaceInvite(invite))
  const after = await byLink(next)
  await moveGroup(old, after)
  await debtsOf(after).update('ben', (debt = 0) => debt + 1)
  await shows(await byLink(readOnlyInvite(next)), 6)

  const stranger = await byLink(today.createInvite({ relays: invite.relays }))
  const [stored] = (await after.get(['debts', 'ben'])).values
  await stranger.put(['debts', 'ben'], null, stored as Uint8Array)
  await expect(debtsOf(stranger).put('ben', 1)).rejects.toMatchObject({ code: 'ERR_DECRYPTION' })
})

test('what a page has encrypted without firstCluster opens, and an update rebinds it', async () => {
  const next = replaceInvite((await newGroup()).invite)
  const of = today.encrypted(counter(), [{ id: 'first', key: new Uint8Array(32).fill(7) }])
  const debtsOf = (peer: Peer) => peer.collection('debts', { of })
  const olga = await device(next)
  const oldPage = await start({ ...olga, firstCluster: undefined })
  await debtsOf(oldPage).put('ben', 5)
  await oldPage.stop()
  const newPage = await start(olga)
  expect((await debtsOf(newPage).get('ben')).value).toBe(5)
  await debtsOf(newPage).update('ben', debt => debt)
  await newPage.stop()
  const later = await start(await device(replaceInvite(next)))
  await moveGroup(olga, later)
  expect((await debtsOf(later).get('ben')).value).toBe(5)
})

test("with shared, a script's sent() waits until its writes have left its memory", async () => {
  const options = { ...(await device((await newGroup()).invite)), storage: 'memory' }
  const script = await start(options)
  await script.put('plan', null, 'beach')
  await script.sent({ shared: true })
  expect(script.group().snapshot().isInMailbox).toBe(true)
})

test('a backup opens under a later link of its group, and in no other group', async () => {
  const { invite } = await newGroup()
  const second = replaceInvite(invite)
  const latest = await start(await device(replaceInvite(second)))
  const stranger = await start(await device(replaceInvite((await newGroup()).invite)))
  for (const link of [invite, second]) {
    const before = await start(await device(link))
    await like(before)
    await latest.import(before.export())
    await expect(stranger.import(before.export())).rejects.toMatchObject({
      code: 'ERR_STORE_CLUSTER'
    })
  }
  await hasLikes(latest, 2)
})

test('a move that is refused changes nothing, and one that fails keeps the data frozen', async () => {
  const { invite } = await newGroup()
  const [old, next] = [await device(invite), replaceInvite(invite)]
  const viewer = await start(await device(readOnlyInvite(next)))
  const inMemory = await start({ ...next, listen: [], storage: 'memory' })
  await expect(moveGroup(old, viewer)).rejects.toMatchObject(readOnly)
  await expect(moveGroup(old, inMemory)).rejects.toThrow('storages that last')
  await inMemory.stop()
  const before = await start(old)
  await expect(moveGroup(old, before)).rejects.toThrow('two different invites')
  for (const key of ['cart', 'note']) await before.put(key, null, 'tea')
  await before.stop()

  const options = await device(next)
  const small = await start({ ...options, keysMax: 1 })
  await expect(moveGroup(old, small)).rejects.toMatchObject({ code: 'ERR_MAX_KEYS' })
  const frozen = await start(old)
  await expect(frozen.put('cart', null, 'jam')).rejects.toMatchObject(readOnly)
  await Promise.all([frozen.stop(), small.stop()])
  await moveGroup(old, await start(options))
  for (const key of ['cart', 'note']) await reads(viewer, key, 'tea')
})
