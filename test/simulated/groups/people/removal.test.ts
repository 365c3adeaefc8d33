/** What a removed person, a former owner and a relay can do to a group with a roster. */
import { expect, test } from 'vitest'
import { visitMs } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { mailboxKeys } from '../../../../src/store/mailbox/format/keys.ts'
import { directoryList, writeCard } from '../../../../src/groups/people/cards/directory.ts'
import { ownersKeyOf, membershipOf } from '../../../../src/groups/people/records/membership.ts'
import { newKeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { listingAt, Register } from '../../../../src/groups/people/formats/register.ts'
import { gateMs } from '../../../../src/groups/people/rosters/roster-gate.ts'
import { linkIdOf, rosterKeys } from '../../../../src/groups/people/formats/roster.ts'
import { long } from '../../../setup/sample.ts'
import { dayMs } from '../../../setup/groups/visiting-group.ts'
import { rosterOfFormatOne } from '../../../stories/people/earlier-groups.ts'
import { parsedRoster } from '../../../../src/groups/people/formats/stored-roster.ts'
import type { KeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { flat, idOf, isRemoved, namesAt, relayUrl } from './flat.ts'

type Flat = Awaited<ReturnType<typeof flat>>

/** Signs a roster that leads `people` from the first link to the forger's own. */
async function forgeRoster(
  { world, relay, invite }: Flat,
  forger: PersonDevice,
  people: readonly PersonDevice[],
  key = membershipOf(forger.group).keys[0] as KeyPair
) {
  const [owner, { environment }] = [idOf(forger), forger.app.host]
  const keys = rosterKeys(invite, key.id, [key])
  const roster = rosterOfFormatOne(
    invite,
    [],
    { owner, people: people.map(idOf), relays: invite.relays },
    environment
  )
  const port = relay.mailbox(keys.id)
  await world.settled(
    new Register(port, keys, parsedRoster).write(
      await world.settled(listingAt(port)),
      roster,
      environment
    )
  )
}

test('a member who has missed two removals brings his offline edit, and none of a removed person', async () => {
  const { world, relay, invite, ada, ben, cy, remove, modifiedPage } = await flat()
  const dee = await world.join('Dee', invite)
  await world.visit(cy, 'rent')
  relay.isAway = true
  await world.visit(ben, 'milk')
  relay.isAway = false
  for (const removed of [cy, dee]) await remove(removed)
  await world.closeAll(100 * dayMs)
  const modified = await modifiedPage()
  await world.add(modified, 'forged')
  // A slow relay gives the two peers time to meet.
  relay.delayMs = 200
  await world.arrive(ben)
  expect(await world.visit(ben)).toEqual(['milk', 'rent'])
  expect(await world.itemsOf(modified)).toEqual(['forged'])
  expect(await world.visit(cy, 'late')).toEqual(['late', 'rent'])
  expect(isRemoved(cy)).toBe(true)
  expect(await world.visit(ada)).toEqual(['milk', 'rent'])
})

test('an open page leaves the removed person within seconds', async () => {
  const { world, ada, ben, cy, remove, modifiedPage } = await flat()
  const modified = await modifiedPage()
  expect((await world.arrive(ben)).group().snapshot().online).toEqual([modified.peerId])
  await remove(cy)
  await world.cluster.run(gateMs.beforeLongPoll)
  await world.add(modified, 'forged')
  expect(ben.group.invite).toEqual(ada.group.invite)
  expect(await world.visit(ben, 'secret')).toEqual(['secret'])
  expect(await world.itemsOf(modified)).toEqual(['forged'])
})

test('an open page that hears nothing from its relay stops syncing when its lease ends', async () => {
  const { world, relay, ben, modifiedPage } = await flat()
  const modified = await modifiedPage()
  const peer = await world.arrive(ben)
  await world.add(peer, 'tea')
  relay.delayMs = dayMs
  await world.cluster.run(gateMs.lease)
  await world.add(peer, 'secret')
  await world.cluster.run(visitMs)
  expect(await world.itemsOf(modified)).toEqual(['tea'])
})

test('a phone that wakes after a removal reads the roster before it syncs', async () => {
  const { world, relay, ben, cy, remove, modifiedPage } = await flat()
  const peer = await world.settled(ben.app.open(ben.group.id))
  await world.cluster.run(200)
  peer.cutNetwork(true)
  await world.add(peer, 'secret')
  await remove(cy)
  const modified = await modifiedPage()
  expect(peer.cluster).toBe(ben.group.invite.cluster)
  // Its timers have stood still, so only the wall clock tells of the sleep.
  ben.clock.wallSkewMs += dayMs
  relay.delayMs = 500
  peer.cutNetwork(false)
  await world.cluster.run(3 * visitMs)
  expect(await world.itemsOf(modified)).toEqual([])
})

test("an owner's new phone changes nothing before it has the group's members", async () => {
  const { world, relay, ada } = await flat()
  const phone = await world.link(ada)
  relay.restart(new Map())
  await expect(world.settled(phone.person.replaceLink(phone.group.id))).rejects.toMatchObject({
    code: 'ERR_NOT_KNOWN_YET'
  })
})

test('a member cannot stop her removal by bad cards or by an unreadable mailbox', async () => {
  const { world, relay, invite, ada, ben, cy, remove, modifiedPage } = await flat()
  const modified = await modifiedPage()
  const card = {
    format: 1,
    name: { text: '', version: 0 },
    device: 'x',
    link: linkIdOf(invite)
  } as const
  for (const person of ['0'.repeat(64), 'f'.repeat(64)])
    await world.settled(writeCard(modified, { ...card, person }))
  await world.settled(writeCard(modified, { ...card, person: idOf(ada), sameAs: idOf(cy) }))
  await world.settled(modified.put([directoryList, `${card.link} junk`], null, '{"format":1,'))
  await world.cluster.run(visitMs)
  await world.visit(ada, 'tea')
  await world.closeAll(1000)
  const keys = mailboxKeys(invite.secret, invite.cluster)
  const port = relay.mailbox(keys.id)
  await world.settled(
    new Register(port, keys, Number).write(
      await world.settled(listingAt(port)),
      7,
      cy.app.host.environment
    )
  )
  await expect(remove(cy)).rejects.toMatchObject({ details: { needsForce: true } })
  expect(ada.group.invite).toEqual(invite)
  await remove(cy, ada, true)
  expect(await world.visit(ben)).toEqual(['tea'])
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben'])
})

test('a second key of a removed person stays in the group, where the owner sees it', async () => {
  const { world, invite, ada, cy, remove } = await flat()
  const disguised = await world.join('Ben', invite)
  await remove(cy)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Ben'])
  await remove(disguised)
  await world.visit(disguised)
  expect(isRemoved(disguised)).toBe(true)
})

test('a newcomer whose card has not arrived is told, and keeps her edits', async () => {
  const { world, relay, invite, cy, remove } = await flat()
  relay.isAway = true
  const dee = await world.join('Dee', invite)
  await world.visit(dee, 'jam')
  await expect(remove(cy)).rejects.toMatchObject({ code: 'ERR_MAILBOX' })
  relay.isAway = false
  await remove(cy)
  expect(await world.visit(dee)).toEqual(['jam'])
  expect(isRemoved(dee)).toBe(true)
})

test('only the owner changes the roster, and she cannot leave it without an owner', async () => {
  const { world, invite, ada, ben, cy, remove } = await flat()
  await expect(remove(ben, cy)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  await expect(remove(ada)).rejects.toMatchObject({ code: 'ERR_USAGE' })
  const stranger = newKeyPair(ada.app.host.environment).id
  await expect(world.settled(ada.person.handOver(ada.group.id, stranger))).rejects.toMatchObject({
    code: 'ERR_NOT_FOUND'
  })
  world.relayAt('https://mistyped.example').isAway = true
  await expect(
    world.settled(ada.person.moveToRelays(ada.group.id, 'https://mistyped.example'))
  ).rejects.toMatchObject({ code: 'ERR_MAILBOX' })
  expect(ada.group.invite).toEqual(invite)
})

test("a relay cannot pass a member's roster off as the owner's", async () => {
  const group = await flat()
  const { world, relay, invite, ben, cy } = group
  await forgeRoster(group, cy, [ben, cy])
  const honest = relay.mailbox.bind(relay)
  relay.mailbox = id => honest(id === invite.roster ? idOf(cy) : id)
  await world.visit(ben)
  expect(ben.group.invite).toEqual(invite)
})

test('a former owner can mislead only a device that has not visited since the handover', async () => {
  const group = await flat()
  const { world, invite, ada, ben, cy, remove } = group
  const absent = await world.join('Dee', invite)
  const key = ownersKeyOf(ada.group)
  await world.settled(ada.person.handOver(ada.group.id, idOf(ben)))
  const newcomer = await world.join('Eli', ada.group.invite)
  expect(await namesAt(newcomer)).toEqual(['Ada', 'Ben', 'Cy', 'Dee', 'Eli'])
  await world.visit(cy)
  await remove(ada, ben)
  await forgeRoster(group, ada, [ada, cy, absent], key)
  for (const device of [cy, absent]) await world.visit(device)
  expect(cy.group.invite).toEqual(ben.group.invite)
  expect(absent.group.invite.roster).toBe(idOf(ada))
  expect(absent.group.invite.cluster).not.toBe(invite.cluster)
})

test('a restored relay leads nobody back, and a new phone of the owner repairs it', async () => {
  const { world, relay, invite, ada, ben, cy, remove } = await flat()
  const [dee, absent] = [await world.join('Dee', invite), await world.join('Eli', invite)]
  await remove(dee)
  const [backup, between] = [relay.snapshot(), ada.group.invite]
  await remove(cy)
  await world.visit(ben)
  // These two have the newest link from a keyring, and so lack the signed rosters.
  const [laptop, phone] = [await world.link(ben), await world.link(ada)]
  await world.closeAll(1000)
  relay.restart(backup)
  for (const device of [laptop, absent]) await world.visit(device)
  expect([laptop.group.invite, absent.group.invite]).toEqual([ada.group.invite, between])
  for (const device of [phone, absent]) await world.visit(device)
  expect(absent.group.invite).toEqual(ada.group.invite)
})

test('a forced removal that misses one of two relays rejects, holds, and is finished by the next start', async () => {
  const { world, invite, ada, ben, cy, remove } = await flat([relayUrl, 'https://second.example'])
  await world.visit(ben, 'tea')
  world.relayAt('https://second.example').isAway = true
  await expect(remove(cy, ada, true)).rejects.toMatchObject({
    code: 'ERR_MAILBOX',
    outcome: 'indeterminate'
  })
  await world.closeAll(1000)
  await world.visit(ben, 'secret')
  const leftBehind = async () => world.itemsOf(await world.newPlainPage().open(invite))
  expect(await leftBehind()).toEqual(['tea'])
  await world.closeAll(1000)
  expect(await world.visit(ada)).toEqual(['secret', 'tea'])
  expect(await leftBehind()).toEqual([])
})

test('a removal waits for the relay that alone has an edit', async () => {
  const { world, relay, ada, cy, remove } = await flat([relayUrl, 'https://second.example'])
  relay.isAway = true
  await world.visit(cy, 'rent')
  await world.closeAll(1000)
  world.relayAt('https://second.example').isAway = true
  await expect(remove(cy)).rejects.toMatchObject({ code: 'ERR_MAILBOX' })
  await world.closeAll(1000)
  await remove(cy)
  expect(await world.visit(ada)).toEqual(['rent'])
})

test('a member cannot forget a group that was handed to him while he was away', async () => {
  const { world, relay, ada, ben, cy } = await flat()
  const leave = ({ person, group }: PersonDevice) => world.settled(person.beforeForget(group.id))
  await world.settled(ada.person.handOver(ada.group.id, idOf(ben)))
  relay.isAway = true
  await expect(leave(ben)).rejects.toMatchObject({ code: 'ERR_MAILBOX' })
  relay.isAway = false
  await expect(leave(ben)).rejects.toThrow(/Hand the group over/)
  for (const device of [ada, cy]) await expect(leave(device)).resolves.toBeUndefined()
})

test('a former relay that is gone for good keeps no later mailbox from being erased', async () => {
  const { world, ada, ben, cy, remove } = await flat([relayUrl, 'https://second.example'])
  await world.visit(ben, 'tea')
  world.relayAt('https://second.example').isAway = true
  const moved = world.settled(ada.person.moveToRelays(ada.group.id, relayUrl, { force: true }))
  await expect(moved).rejects.toMatchObject({ outcome: 'indeterminate' })
  const { invite } = ada.group
  await remove(cy)
  expect(await world.itemsOf(await world.newPlainPage().open(invite))).toEqual([])
})

test("a removal from the owner's open page takes along the last edit of the removed phone", async () => {
  const { world, ada, cy, remove } = await flat()
  await world.arrive(ada)
  await world.visit(cy, 'milk')
  await remove(cy)
  expect(await world.visit(ada)).toEqual(['milk'])
})

test('a relay stores no name and no link of a roster or a keyring', async () => {
  const { world, relay, ada, ben, cy, remove } = await flat()
  await world.settled(ada.person.setName('Ada Lovelace'))
  await remove(cy)
  await world.link(ada)
  const disk = [...relay.snapshot()]
    .map(([name, bytes]) => name + new TextDecoder().decode(bytes))
    .join()
  expect(disk).toContain(ada.group.invite.roster)
  for (const secret of ['Lovelace', idOf(ada), idOf(ben), ada.group.invite.secret])
    expect(disk).not.toContain(secret)
})

test(
  'in a group of 100 people, the 99 who stay all follow a removal',
  { ...long, timeout: 600_000 },
  async () => {
    const { world, invite, ada, ben, cy, remove } = await flat()
    const staying = [ada, ben]
    while (staying.length < 99) staying.push(await world.join(`Guest ${staying.length}`, invite))
    await remove(cy)
    await world.visit(ada, 'secret')
    for (const device of staying) expect(await world.visit(device)).toEqual(['secret'])
    expect(await world.visit(cy)).toEqual([])
    expect(await namesAt(ada)).toHaveLength(99)
  }
)
