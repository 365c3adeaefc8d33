/** The edits that a removed person or a new viewer could not send, and how an owner accepts them. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { toBase64Url, toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { position } from '../../../../src/dynamo/core/ring/position.ts'
import { visitMs } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import type { UnsentEdit } from '../../../../src/groups/api/people.ts'
import { counter } from '../../../../src/store/crdt/data-types.ts'
import { decodeStore, encodeStore } from '../../../../src/store/crdt/dot-store.ts'
import { mailboxKeys } from '../../../../src/store/mailbox/format/keys.ts'
import { editCalls } from '../../../../src/groups/people/edits/edit-calls.ts'
import {
  bytesOf,
  decodeEdits,
  encodeEdits,
  shownEdit,
  type StoredEdit
} from '../../../../src/groups/people/formats/edits-file.ts'
import { parsedRoster } from '../../../../src/groups/people/formats/stored-roster.ts'
import { movedTo, rosterOf } from '../../../../src/groups/people/records/membership.ts'
import { listingAt, Register } from '../../../../src/groups/people/formats/register.ts'
import { movedAside } from '../../../../src/groups/people/records/set-aside.ts'
import { hasSetAsideEdits } from '../../../../src/groups/people/edits/unsent-edits.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { afterMeeting } from '../../../../src/store/peer/left-links.ts'
import { flat, idOf, relayUrl } from './flat.ts'

const hourMs = 3_600_000
const savedHere = { until: 'saved here' } as const
const itemsIn = (edits: readonly UnsentEdit[]) => edits.map(({ item }) => item)
const beersOf = (peer: Peer) => peer.collection('beers', { of: counter() })

async function story() {
  const group = await flat()
  const { world, ada, cy } = group
  const calls = (device: PersonDevice) => editCalls(device.app.host)
  const at = async <Result>(device: PersonDevice, use: (peer: Peer) => Promise<Result>) => {
    const result = await world.settled(use(await world.arrive(device)))
    await world.cluster.run(visitMs / 4)
    device.crash()
    return result
  }
  return {
    ...group,
    calls,
    at,
    /** Cy edits while no relay answers. */
    async offline(edit: (peer: Peer) => Promise<unknown>) {
      await world.settled(edit(await world.offline(cy)))
      await world.closeAll(1000)
    },
    unsent: (device = cy) => world.settled(calls(device).unsentEdits(device.group.id)),
    read: (file: Blob, by = ada) => world.settled(calls(by).readEdits(by.group.id, file)),
    accept: (file: Blob, only?: readonly string[]) =>
      world.settled(calls(ada).acceptEdits(ada.group.id, file, { only })),
    textsOf: (item: string) =>
      at(ada, async peer => (await peer.get(['items', item])).texts.map(String).toSorted())
  }
}

/** Reads a blob without a turn of the event loop, which virtual time would not wait for. */
async function inMemory(file: Blob): Promise<Blob> {
  const text = await file.text()
  return Object.assign(new Blob([text]), { text: async () => text })
}

const write = (item: string, text: string) => (peer: Peer) =>
  peer.update(['items', item], () => text, savedHere)

test('a removed person is told which edits never arrived, and the owner takes some', async () => {
  const { world, ada, ben, cy, remove, offline, unsent, read, accept } = await story()
  await world.visit(cy, 'rent')
  await world.closeAll(hourMs)
  await world.visit(ben, 'tea')
  await world.visit(cy, 'jam')
  await offline(write('milk', 'milk'))
  expect((await unsent()).edits).toEqual([])
  // She is still a member, so her next visit sends that edit.
  await world.visit(cy)
  await offline(write('eggs', 'eggs'))
  await remove(cy)
  await world.visit(cy, 'late')
  const { edits, file } = await unsent()
  expect(edits.filter(edit => !edit.mayHaveArrived)).toMatchObject([
    { list: 'items', item: 'eggs', text: 'eggs', isDelete: false },
    { item: 'late' }
  ])
  expect(itemsIn(edits)).toEqual(['eggs', 'late'])
  const handed = await inMemory(file)
  await expect(read(handed, ben)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  const preview = await read(handed)
  expect(itemsIn(preview)).toEqual(['eggs', 'late'])
  await accept(handed, [preview[0]?.id ?? ''])
  expect(await world.visit(ben)).toEqual(['eggs', 'jam', 'milk', 'rent', 'tea'])
  expect(itemsIn(await read(handed))).toEqual(['late'])
  await world.settled(editCalls(cy.app.host).discardUnsentEdits(cy.group.id))
  expect((await unsent()).edits).toEqual([])
  expect(await world.visit(ada)).not.toContain('late')
})

test("an edit that the old mailbox took after the owner's last fetch is listed", async () => {
  const { world, ada, cy, remove, unsent, read } = await story()
  const { host } = ada.app
  const { during } = host
  const peer = await world.arrive(cy)
  host.during = async (id, use) => {
    host.during = during
    const result = await during(id, use)
    await write('milk', 'milk')(peer)
    await new Promise<void>(resolve => host.environment.schedule(1000, resolve))
    expect(peer.group().snapshot().isInMailbox).toBe(true)
    cy.crash()
    return result
  }
  // Ada's phone is so slow to commit that her peer has stopped meanwhile.
  const stopping = host.during
  host.during = (id, use) =>
    stopping(id, async own => {
      const result = await use(own)
      await own.stop()
      return result
    })
  await remove(cy)
  await world.closeAll(hourMs)
  expect(await world.visit(ada)).toEqual([])
  await world.visit(cy)
  const { edits, file } = await unsent()
  expect(edits).toMatchObject([{ item: 'milk', mayHaveArrived: true }])
  expect(itemsIn(await read(await inMemory(file)))).toEqual(['milk'])
})

test('the edits that a forced removal has given up are listed, also after a new invitation', async () => {
  const { world, ada, cy, remove, unsent } = await story()
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(cy)
  await world.closeAll(1000)
  await world.visit(cy, 'rent')
  await world.closeAll(hourMs)
  await world.visit(cy)
  const { secret, cluster } = cy.group.invite
  const keys = mailboxKeys(secret, cluster)
  const { host } = cy.app
  const port = host.mailbox(relayUrl, keys.id)
  const names = await world.settled(listingAt(port))
  await world.settled(new Register(port, keys, text => text).write(names, 'junk', host.environment))
  await expect(remove(cy)).rejects.toMatchObject({ details: { needsForce: true } })
  await remove(cy, ada, true)
  expect(await world.visit(ada)).toEqual([])
  expect(await world.visit(cy)).toEqual(['rent'])
  expect((await unsent()).edits).toMatchObject([{ item: 'rent', mayHaveArrived: true }])
  const wish = { name: 'Cy', page: 'https://app.example' }
  const { link } = await world.settled(ada.person.invite(ada.group.id, wish))
  await world.settled(cy.person.acceptInvitation(link))
  expect(await world.visit(cy)).toEqual([])
  expect(itemsIn((await unsent()).edits)).toEqual(['rent'])
})

test("a viewer's open page stops listing the edits that an owner has accepted", async () => {
  const { world, ada, cy, offline, unsent, accept } = await story()
  await offline(peer => peer.put(['items', 'pisa'], null, 'Pisa', savedHere))
  await world.settled(ada.person.setRole(ada.group.id, idOf(cy), 'viewer'))
  await world.arrive(cy)
  await accept((await unsent()).file)
  expect(hasSetAsideEdits(cy.group)).toBe(true)
  await world.cluster.run(120_000)
  expect(hasSetAsideEdits(cy.group)).toBe(false)
})

test('accepted edits replace what she had seen, conflict with the rest, and count once', async () => {
  const { world, ada, cy, remove, at, offline, unsent, read, accept, textsOf } = await story()
  const addBeers = (more: number) => (peer: Peer) =>
    beersOf(peer).update('fridge', (count = 0) => count + more, savedHere)
  const names = ['calm', 'fought', 'deleted', 'rescued']
  await at(ada, peer =>
    Promise.all([...names.map(name => write(name, 'old')(peer)), addBeers(1)(peer)])
  )
  await world.visit(cy)
  await offline(async peer => {
    for (const text of ['draft', 'Cy'])
      for (const name of ['calm', 'fought']) await write(name, text)(peer)
    for (const name of ['deleted', 'rescued'])
      await peer.update(['items', name], () => undefined, savedHere)
    await addBeers(10)(peer)
  })
  await remove(cy)
  await at(ada, peer =>
    Promise.all([write('fought', 'Ada')(peer), write('rescued', 'Ada')(peer), addBeers(100)(peer)])
  )
  await world.visit(cy)
  const file = await inMemory((await unsent()).file)
  const replacing = (await read(file)).filter(({ replaces }) => replaces.length > 0)
  expect(itemsIn(replacing)).toEqual(['calm', 'deleted'])
  await accept(file)
  const texts = []
  for (const name of names) texts.push(await textsOf(name))
  expect(texts).toEqual([['Cy'], ['Ada', 'Cy'], [], ['Ada']])
  // So many later writes make the entry forget the request id of the accepted write.
  await at(ada, async peer => {
    for (let count = 0; count < 40; count++)
      await peer.update(['items', 'calm'], () => `${count}`, {
        requestId: `${count + 10}`.repeat(16)
      })
  })
  await accept(file)
  expect(await textsOf('calm')).toEqual(['39'])
  expect(await at(ada, peer => beersOf(peer).get('fridge'))).toMatchObject({ value: 111 })
})

test("accepted edits do not arrive again when she returns by the group's link", async () => {
  const { world, ada, ben, cy, remove, at, offline, unsent, accept, textsOf } = await story()
  const names = ['deleted', 'edited', 'kept']
  await offline(async peer => {
    for (const text of ['draft', 'Cy']) for (const name of names) await write(name, text)(peer)
  })
  await remove(cy)
  await world.visit(cy)
  await accept(await inMemory((await unsent()).file))
  await at(ben, async peer => {
    await peer.update(['items', 'deleted'], () => undefined, savedHere)
    await write('edited', 'Ben')(peer)
  })
  // The delete's tombstone is garbage-collected meanwhile.
  await world.closeAll(40 * 24 * hourMs)
  await world.visit(ada)
  cy.records.groups = [movedTo(cy.group, ada.group.invite)]
  expect(await world.visit(cy, 'back')).toEqual(['back', 'Ben', 'Cy'])
  const texts = []
  for (const name of names) texts.push(await textsOf(name))
  expect(texts).toEqual([[], ['Ben'], ['Cy']])
})

test("a file that names the dot of a member's unsent write does not hide that write", async () => {
  const { world, ada, ben, cy, remove, offline, unsent, accept, textsOf } = await story()
  await offline(write('milk', 'Cy'))
  // A forger can guess the dots of a run of which she has seen one write.
  const peer = await world.arrive(ben)
  await world.add(peer, 'tea')
  await world.cluster.run(visitMs)
  for (const relay of world.relays.values()) relay.isAway = true
  await world.settled(write('milk', 'Ben')(peer))
  const { siblings } = await world.settled(peer.get(['items', 'milk']))
  await world.closeAll(1000)
  await remove(cy)
  await world.visit(cy)
  const edits = await decodeEdits(cy.group.invite, (await unsent()).file)
  const forged = edits.map(edit => ({ ...edit, dot: siblings[0]?.dot ?? '' }))
  await accept(await inMemory(encodeEdits(ada.group.invite, forged)))
  await world.visit(ben)
  expect(await textsOf('milk')).toEqual(['Ben', 'Cy'])
})

test('the edit of a person who was invited again is offered once', async () => {
  const { world, ada, cy, remove, unsent, read, accept, textsOf } = await story()
  // The group knows this run as Cy's. So the accepted write does not name the original's dot.
  const peer = await world.arrive(cy)
  await world.add(peer, 'tea')
  await world.cluster.run(visitMs)
  for (const relay of world.relays.values()) relay.isAway = true
  await world.settled(write('milk', 'Cy')(peer))
  await world.closeAll(1000)
  await remove(cy)
  const wish = { name: 'Cy', page: 'https://app.example' }
  const { link } = await world.settled(ada.person.invite(ada.group.id, wish))
  await world.visit(cy)
  await world.settled(cy.person.acceptInvitation(link))
  await world.visit(cy)
  const file = await inMemory((await unsent()).file)
  await accept(file)
  expect(await textsOf('milk')).toEqual(['Cy'])
  expect(await read(file)).toEqual([])
})

test('a file with a card, a forged version vector or the edits of another group is refused', async () => {
  const { world, ada, cy, remove, at, offline, unsent, accept } = await story()
  await at(ada, peer => beersOf(peer).put('fridge', 1))
  await world.visit(cy)
  await offline(peer => beersOf(peer).update('fridge', (count = 0) => count + 1, savedHere))
  await remove(cy)
  await world.visit(cy)
  const { invite } = cy.group
  const [edit] = (await decodeEdits(invite, (await unsent()).file)) as [StoredEdit]
  const card = keyBytes(['dynamesh.people', 'card'])
  const store = decodeStore(bytesOf(edit.value) as Uint8Array)
  const seen = new Map([...store.seen].map(([actor, count]) => [actor, count + 1000]))
  const files = [
    encodeEdits(invite, [{ ...edit, key: toBase64Url(card), place: toHex(position(card)) }]),
    encodeEdits(invite, [{ ...edit, key: toBase64Url(keyBytes('elsewhere')) }]),
    encodeEdits(invite, [{ ...edit, value: toBase64Url(encodeStore({ ...store, seen })) }]),
    encodeEdits(world.newInvite(invite.relays), [edit]),
    encodeEdits(invite, [edit]).slice(0, -1)
  ]
  for (const file of files)
    await expect(accept(await inMemory(file))).rejects.toMatchObject({
      code: 'ERR_VALUE_MALFORMED'
    })
  expect(await at(ada, peer => beersOf(peer).get('fridge'))).toMatchObject({ value: 1 })
})

test.each([0, 5, 15, 30, 45, 60, 80, 120, 200])(
  'a new viewer keeps her unsent edit until an owner accepts it, with a crash after %i events',
  async events => {
    const { world, invite, ada, cy, offline, unsent, accept } = await story()
    await world.visit(cy, 'rent')
    await offline(write('milk', 'milk'))
    await world.settled(ada.person.setRole(ada.group.id, idOf(cy), 'viewer'))
    await world.crashInMove(cy, invite.cluster, events)
    expect(await world.visit(cy)).toEqual(['rent'])
    expect(cy.group.movingFrom).toEqual([])
    const { edits, file } = await unsent()
    expect(itemsIn(edits)).toEqual(['milk'])
    await accept(await inMemory(file))
    cy.crash()
    expect(await world.visit(cy)).toEqual(['milk', 'rent'])
    expect(hasSetAsideEdits(cy.group)).toBe(false)
  }
)

test('the delete of an entry that the group never got does not stay unsent for good', async () => {
  const { world, ada, cy, offline, unsent } = await story()
  await world.visit(cy, 'rent')
  await offline(async peer => {
    await write('typo', 'typo')(peer)
    for (const item of ['typo', 'rent']) {
      const { context } = await peer.get(['items', item])
      await peer.delete(['items', item], context, savedHere)
    }
  })
  await world.settled(ada.person.setRole(ada.group.id, idOf(cy), 'viewer'))
  expect(await world.visit(cy)).toEqual(['rent'])
  expect(itemsIn((await unsent()).edits)).toEqual(['rent'])
})

test('a person who comes back brings no edit along, on any of her devices', async () => {
  const { world, ada, ben, cy, remove, offline, unsent } = await story()
  await world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
  const tablet = await world.link(cy)
  for (const device of [cy, tablet]) await world.visit(device)
  await offline(write('milk', 'milk'))
  await world.add(await world.offline(tablet), 'jam')
  await world.closeAll(1000)
  await remove(cy)
  await world.visit(cy)
  cy.records.groups = [movedAside(cy.group, ada.group.invite)]
  for (const device of [cy, cy, tablet, ada]) expect(await world.visit(device)).toEqual([])
  expect(tablet.group.invite.cluster).toBe(ada.group.invite.cluster)
  expect(itemsIn((await unsent()).edits)).toEqual(['milk'])
  expect(itemsIn((await unsent(tablet)).edits)).toEqual(['jam'])
})

test.each(['old', 'new'] as const)(
  'a person who comes back on a new device brings no edit along by a link of the %s one',
  async maker => {
    const { world, ada, remove, unsent } = await story()
    const page = 'https://app.example'
    async function invited() {
      const { link } = await world.settled(ada.person.invite(ada.group.id, { name: 'Dee', page }))
      const device = world.newDevice()
      await world.settled(device.person.acceptInvitation(link))
      await world.visit(device)
      return device
    }
    const phone = await invited()
    await remove(phone)
    await world.visit(phone, 'late')
    const tablet = await invited()
    const [from, to] = maker === 'old' ? [phone, tablet] : [tablet, phone]
    const link = await world.settled(from.person.deviceLink(page))
    await world.settled(to.person.linkDevice(link, { confirm: () => true }))
    await world.settled(from.person.syncKeyring('always'))
    for (const device of [phone, tablet, ada]) expect(await world.visit(device)).toEqual([])
    expect(phone.group.invite).toEqual(ada.group.invite)
    expect(itemsIn((await unsent(phone)).edits)).toEqual(['late'])
  }
)

test('a file of format 1 is read as when it was written', async () => {
  const text = readFileSync(new URL('edits-1.json', import.meta.url), 'utf8')
  const invite = { ...(await flat()).invite, firstCluster: 'flat' }
  expect((await decodeEdits(invite, new Blob([text]))).map(edit => shownEdit(edit))).toMatchObject([
    { id: 'bed556363bbd13da6be0b6d97fdd7837', list: 'items', item: 'milk', text: '2 l' }
  ])
})

test('the optional fields of an edit and of a roster are read as they were written', async () => {
  const { invite, ada, cy, remove } = await flat()
  const text = readFileSync(new URL('edits-1.json', import.meta.url), 'utf8')
  const flagged = text.replace('"mayHaveArrived"', '"isOfOthers":true,"hasUnsentFile":true,$&')
  const edits = await decodeEdits({ ...invite, firstCluster: 'flat' }, new Blob([flagged]))
  expect(edits).toMatchObject([{ isOfOthers: true, hasUnsentFile: true }])
  await remove(cy)
  const stored = '[{"writer":"0123456789abcdef","timeMs":1800000000000}]'
  const roster = { ...rosterOf(ada.group), lastWrites: JSON.parse(stored) as unknown }
  expect(parsedRoster(JSON.stringify(roster))?.lastWrites).toEqual([
    { writer: '0123456789abcdef', timeMs: 1_800_000_000_000 }
  ])
})

test.for([false, true])(
  "edits that an owner has accepted do not pass for a later removed person's own (crash: %s)",
  async crashesBeforeReceipt => {
    const { world, ada, ben, cy, remove, offline, unsent, accept } = await story()
    await offline(write('milk', 'milk'))
    await remove(cy)
    await world.visit(cy)
    const file = await inMemory((await unsent()).file)
    if (crashesBeforeReceipt) {
      const peer = await world.arrive(ada)
      const put = peer.put.bind(peer)
      let puts = 0
      peer.put = (...call) => (++puts === 2 ? Promise.reject(new Error('closed')) : put(...call))
      await expect(accept(file)).rejects.toThrow('closed')
      ada.crash()
    }
    await accept(file)
    await world.visit(ada)
    expect(await world.visit(ben)).toEqual(['milk'])
    await remove(ben)
    await world.visit(ben)
    expect(itemsIn((await unsent(ben)).edits)).toEqual([])
  }
)

test('only her own edits are listed, whoever has a card and whatever the request ids are', async () => {
  const { world, ada, ben, cy, invite, remove, at, offline, unsent } = await story()
  const withId = (item: string, requestId: string) => (peer: Peer) =>
    peer.put(['items', item], null, item, { ...savedHere, requestId })
  // A page that knows nothing of people writes no card.
  const page = await world.newPlainPage().open(invite)
  await world.add(page, 'of a page')
  await world.cluster.run(visitMs)
  await at(ben, withId('of Ben', 'b'.repeat(32)))
  const bensReplica = await at(ben, async peer => peer.replicaId)
  expect(await world.visit(cy)).toEqual(['of Ben', 'of a page'])
  await offline(async peer => {
    await write('milk', 'milk')(peer)
    await withId('eggs', 'c'.repeat(32))(peer)
    await withId('jam', bensReplica + 'c'.repeat(16))(peer)
  })
  await remove(cy)
  await world.visit(cy)
  // She comes back offline, so her device cannot look what the group has.
  cy.records.groups = [movedAside(cy.group, ada.group.invite)]
  await world.offline(cy)
  const setAside = cy.group.setAsideEdits?.map(each => shownEdit(each)) ?? []
  expect(itemsIn(setAside.filter(({ isOwn }) => isOwn)).toSorted()).toEqual(['eggs', 'jam', 'milk'])
  await world.closeAll(1000)
  await world.visit(cy)
  expect((await unsent()).edits).toHaveLength(3)
})

test('an edit is listed that a second storage of the device has brought along', async () => {
  const { world, ada, cy, remove, offline, unsent } = await story()
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(ada)
  await world.visit(cy)
  // Cy has also opened the new link by itself, which has given her a second record and storage.
  const first = cy.group
  cy.records.groups = []
  cy.add(ada.group.invite)
  await world.visit(cy)
  await offline(write('milk', 'milk'))
  cy.records.groups = [{ ...first, movingFrom: afterMeeting(first, cy.group) }]
  await offline(async () => undefined)
  await remove(cy)
  await world.visit(cy)
  expect(itemsIn((await unsent()).edits)).toEqual(['milk'])
})
