/** A device keeps its storage when its group gets a new link. */
import { expect, test } from 'vitest'
import {
  contactKey,
  decodeCheckpoint
} from '../../../../src/dynamo/protocol/membership/contact-checkpoint.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { sealContext } from '../../../../src/dynamo/core/versions/context-seal.ts'
import { nothingSeen } from '../../../../src/dynamo/core/versions/record.ts'
import { PeopleWorld, visitMs } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Invite } from '../../../../src/store/api/invite.ts'
import { firstVisitSeal } from '../../../../src/store/mailbox/member/handover.ts'
import { relabelOptions, storagesToMerge } from '../../../../src/store/peer/left-links.ts'
import { readOnlyInvite } from '../../../../src/store/peer/read-only-invite.ts'
import { movedTo } from '../../../../src/groups/people/records/membership.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { flat } from './flat.ts'
import { groupFrom, type StoredGroup } from '../../../../src/groups/people/records/stored-form.ts'
import fixture from './left-links.json' with { type: 'json' }

const diskOf = (world: PeopleWorld, device: PersonDevice) => world.cluster.peer(device.host).storage

/** Gives the device a storage that is named after the link, and has one item that nobody else has. */
async function storeOffline(world: PeopleWorld, device: PersonDevice, link: Invite, item: string) {
  world.relayAt(link.relays[0] ?? '').isAway = true
  await world.add(await device.storages.open(link), item)
  await world.closeAll(1000)
}

test('a crash at any step of a move loses no offline edit, and the storage stays', async () => {
  const { world, ada, ben } = await flat()
  const { host } = ben
  const items: string[] = []
  for (let events = 0; events < 80; events += 1 + Math.floor(events / 20)) {
    const before = await world.offline(ben)
    items.push(`item ${100 + events}`)
    await world.add(before, `item ${100 + events}`)
    await world.closeAll(1000)
    await world.settled(ada.person.replaceLink(ada.group.id))
    await world.crashInMove(ben, before.cluster, events)
    expect(await world.itemsOf(await world.offline(ben))).toEqual(items)
  }
  await world.closeAll(1000)
  await world.visit(ben)
  expect([ben.host, await world.visit(ada)]).toEqual([host, items])
})

test('a relabelled storage keeps its cluster time, and calls no edit sent', async () => {
  const { world, relay, invite, ben, cy, remove } = await flat()
  await world.arrive(ben)
  await world.cluster.run(600_000)
  await world.visit(ben, 'tea')
  const timeMs = () => decodeCheckpoint(diskOf(world, ben).rows(contactKey)[0]?.value)?.timeMs ?? 0
  const beforeMs = timeMs()
  await remove(cy)
  await world.settled(ben.person.needsPeer(ben.group.id))
  // The app would write its card at once, which is an unsent edit too.
  const options = { ...ben.group.invite, ...relabelOptions(ben.group), storage: invite.cluster }
  relay.isAway = true
  const peer = await world.settled(ben.storages.restart(options))
  expect(peer.group().snapshot()).toMatchObject({
    isShared: false,
    isInMailbox: false,
    firstSync: 'complete'
  })
  expect(beforeMs).toBeGreaterThan(0)
  expect(timeMs()).toBeGreaterThanOrEqual(beforeMs)
})

test('only a link that the record has come to relabels the storage', async () => {
  const { world, invite, ada, ben } = await flat()
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(ben, 'tea')
  const stale = ben.group
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(ben)
  const claiming = { ...world.newInvite(invite.relays), replaces: ben.group.invite.replaces ?? [] }
  for (const options of [{ ...stale.invite, ...relabelOptions(stale) }, claiming])
    await expect(
      world.settled(ben.storages.restart({ ...options, storage: invite.cluster }))
    ).rejects.toMatchObject({ code: 'ERR_STORE_CLUSTER' })
  expect(await world.visit(ben)).toEqual(['tea'])
})

test("a viewer's storage goes, with what a removed person wrote into the old mailbox", async () => {
  const { world, invite, ada, cy, remove, modifiedPage } = await flat()
  await world.visit(ada, 'tea')
  await remove(cy)
  await world.add(await modifiedPage(), 'forged')
  await world.cluster.run(visitMs)
  // Her page reads no roster, so it goes on reading the old mailbox.
  const { roster: _owner, ...link } = readOnlyInvite(invite)
  const viewer = await world.join('Gran', link)
  expect(await world.visit(viewer)).toEqual(['forged'])
  const old = diskOf(world, viewer)
  viewer.records.groups = [movedTo(viewer.group, ada.group.invite)]
  expect([await world.visit(viewer), old.rows(prefixes.row)]).toEqual([['tea'], []])
})

test.each(Object.entries(fixture.records))(
  'a record of %s opens with the edits of all its storages',
  async (release, record) => {
    const world = new PeopleWorld('an upgrade')
    const [first, , last] = fixture.links as unknown as readonly [Invite, Invite, Invite]
    const ben = world.newDevice()
    await storeOffline(world, ben, first, 'first')
    // Release 0.9.0 moves the data into a storage of the new link.
    const items = release === '0.10.0' ? ['first'] : ['first', 'last']
    if (items.length > 1) await storeOffline(world, ben, last, 'last')
    ben.records.groups = [groupFrom(record as unknown as StoredGroup)]
    expect(await world.visit(ben)).toEqual(items)
    expect([ben.host, storagesToMerge(ben.group)]).toEqual([ben.storages.hostOf(first), []])
    expect(await world.visit(await world.join('Cy', last))).toEqual(items)
  }
)

test('a member fills the new mailbox without the owner, and her new edit goes first', async () => {
  const { world, relay, ada, ben } = await flat()
  const peer = await world.arrive(ben)
  const noise = () => Uint8Array.from({ length: 20_000 }, () => world.random.below(256))
  for (let page = 0; page < 60; page++)
    await world.settled(peer.put(['a', String(page)], null, noise()))
  await world.visit(ben)
  const old = ada.group.invite.cluster
  await world.closeAll(1000)
  void ada.person.replaceLink(ada.group.id)
  await world.cluster.runUntil(() => ada.group.invite.cluster !== old)
  await world.closeAll(1000)
  await world.settled(ben.person.needsPeer(ben.group.id))

  const moved = await world.offline(ben)
  await world.settled(
    moved.put(['the very last list', 'tea'], null, 'tea', { until: 'saved here' })
  )
  const bytes = relay.storedBytes
  relay.isAway = false
  await world.cluster.runUntil(() => relay.storedBytes > bytes + 100_000)
  await world.closeAll(1000)
  const dee = world.newDevice()
  dee.add(ada.group.invite)
  const early = await world.arrive(dee)
  expect(early.group().snapshot().firstSync).toBe('partial')
  expect((await world.settled(early.get(['the very last list', 'tea']))).texts).toEqual(['tea'])
  await world.closeAll(1000)
  await world.visit(ben)
  expect((await world.arrive(dee)).group().snapshot().firstSync).toBe('complete')
})

test('a first visit may take place under any link, since a record can move before it has a storage', async () => {
  const { world, invite, ada, ben } = await flat()
  const tablet = await world.link(ben)
  const links = [invite]
  for (let moves = 0; moves < 2; moves++) {
    await world.settled(ada.person.replaceLink(ada.group.id))
    await world.settled(tablet.person.needsPeer(tablet.group.id))
    links.push(tablet.group.invite)
  }
  const peer = await tablet.open()
  for (const { cluster, secret } of links) {
    const key = ['items', cluster] as const
    const seal = firstVisitSeal({ cluster, secrets: [secret] })
    await world.settled(peer.put(key, sealContext(seal, keyBytes(key), nothingSeen), 'tea'))
  }
  expect(await world.itemsOf(peer)).toEqual(['tea', 'tea', 'tea'])
})
