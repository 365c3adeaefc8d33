/** An invitation leaves a group's link alone, in new groups and in those of earlier releases. */
import { expect, test } from 'vitest'
import type { Role } from '../../../../src/groups/api/people.ts'
import { writeCard } from '../../../../src/groups/people/cards/directory.ts'
import { linkIdOf } from '../../../../src/groups/people/formats/roster.ts'
import {
  isOwner,
  membershipOf,
  ownersKeyOf,
  rosterOf
} from '../../../../src/groups/people/records/membership.ts'
import { readOnlyInvite } from '../../../../src/store/peer/read-only-invite.ts'
import { changeInFormatOne } from '../../../stories/people/earlier-groups.ts'
import { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { idOf, isRemoved, relayUrl } from './flat.ts'

const page = 'https://app.example'
const rolesAt = async (device: PersonDevice) =>
  (await device.people()).members.map(({ name, role }) => `${name} ${role}`).toSorted()

type Origin = 'new' | 'stored without a roster' | 'stored in format 1'

async function family(origin: Origin) {
  const world = new PeopleWorld(`a family, ${origin}`)
  const ada = await world.join(
    'Ada',
    world.newInvite([relayUrl]),
    origin === 'new' ? 'owner' : 'earlier owner'
  )
  await world.visit(ada, 'cake')
  const ben = await world.join('Ben', ada.group.invite)
  if (origin === 'stored in format 1')
    await world.settled(changeInFormatOne(ada, [ada, ben].map(idOf)))
  for (const device of [ada, ben, ada]) await world.visit(device)
  const invite = (name: string, role: Role, force = false, by = ada) =>
    world.settled(by.person.invite(by.group.id, { name, role, page, force }))
  async function accept({ link }: { link: string }, guest = world.newDevice()) {
    await world.settled(guest.person.acceptInvitation(link))
    await world.visit(guest)
    return guest
  }
  const remove = (removed: PersonDevice, by: PersonDevice) =>
    world.settled(by.person.remove(by.group.id, idOf(removed)))
  return { world, ada, ben, link: ada.group.invite, invite, accept, remove }
}

test.for<Origin>(['new', 'stored without a roster', 'stored in format 1'])(
  'every person has a role in a group that is %s',
  async origin => {
    const { ada, ben } = await family(origin)
    for (const device of [ada, ben])
      expect(await rolesAt(device)).toEqual(['Ada owner', 'Ben member'])
  }
)

test.for<[Origin, Role]>([
  ['new', 'viewer'],
  ['new', 'member'],
  ['new', 'owner'],
  ['stored without a roster', 'viewer'],
  ['stored without a roster', 'member']
])('the links of a group that is %s outlast the arrival of a %s', async ([origin, role]) => {
  const { world, ada, link, invite, accept } = await family(origin)
  const viewer = await world.join('Viewer', readOnlyInvite(link))
  const gran = await accept(await invite('Gran', role))
  await world.visit(ada, 'candles')
  await world.visit(gran)
  expect(await rolesAt(gran)).toEqual(['Ada owner', 'Ben member', `Gran ${role}`])
  expect(ada.group.invite).toEqual(link)
  const late = await world.join('Dee', link)
  for (const device of [viewer, late, gran])
    expect(await world.visit(device)).toEqual(['cake', 'candles'])
})

test.for<[Origin, Role]>([
  ['stored in format 1', 'viewer'],
  ['stored without a roster', 'owner']
])('a group that is %s asks once before it invites a %s', async ([origin, role]) => {
  const { world, ada, ben, link, invite, accept } = await family(origin)
  const refusal = { code: 'ERR_USAGE', details: { needsForce: true } }
  await expect(invite('Gran', role)).rejects.toMatchObject(refusal)
  expect(ada.group.invite).toEqual(link)
  await accept(await invite('Gran', role, true))
  const converted = ada.group.invite
  expect(converted.cluster).not.toBe(link.cluster)
  const mum = await accept(await invite('Mum', 'owner'))
  for (const device of [ada, ben, mum]) await world.visit(device)
  expect(await rolesAt(ben)).toEqual(['Ada owner', 'Ben member', `Gran ${role}`, 'Mum owner'])
  expect([ada, ben].map(({ group }) => group.invite)).toEqual([converted, converted])
  expect(membershipOf(ada.group).keys).not.toContainEqual(ownersKeyOf(mum.group))
})

test('an invited owner takes up her work in a page that stays open, and can remove her inviter', async () => {
  const { world, ada, ben, link, invite, accept, remove } = await family('new')
  const mum = await accept(await invite('Mum', 'owner'))
  await mum.open()
  await world.visit(ada)
  await world.cluster.run(10_000)
  await accept(await invite('Gran', 'viewer', false, mum))
  await world.cluster.run(60_000)
  expect(await rolesAt(mum)).toEqual(['Ada owner', 'Ben member', 'Gran viewer', 'Mum owner'])
  expect(mum.group.invite.cluster).toBe(link.cluster)
  const known = ownersKeyOf(ada.group)
  await remove(ada, mum)
  for (const device of [ada, ben]) await world.visit(device)
  expect([ada, ben].map(isRemoved)).toEqual([true, false])
  expect(ben.group.invite.roster).not.toBe(known?.id)
})

test("an invitation raises a listed person's role under the same link", async () => {
  const { world, ada, link, invite, accept } = await family('new')
  const gran = await accept(await invite('Gran', 'viewer'))
  await world.visit(ada)
  await accept(await invite('Gran', 'owner'), gran)
  for (const device of [ada, gran]) await world.visit(device)
  await world.visit(gran, 'tea')
  expect(isOwner(gran.group)).toBe(true)
  expect(await world.visit(ada)).toEqual(['cake', 'tea'])
  expect(ada.group.invite).toEqual(link)
})

test('a guest who has come as an owner stays one when her inviter steps down at once', async () => {
  const { world, ada, ben, invite, accept } = await family('new')
  const mum = await accept(await invite('Mum', 'owner'))
  await world.settled(ada.person.handOver(ada.group.id, idOf(ben)))
  for (const device of [ada, ben, mum]) await world.visit(device)
  expect(await rolesAt(mum)).toEqual(['Ada member', 'Ben owner', 'Mum owner'])
})

test("a removed owner knows no owners' key, although the relay has lost her admission", async () => {
  const { world, ada, invite, accept, remove } = await family('new')
  const mum = await accept(await invite('Mum', 'owner'))
  const before = ada.records.groups
  const relay = world.relayAt(relayUrl)
  const backup = relay.snapshot()
  for (const device of [ada, mum]) await world.visit(device)
  await world.closeAll(1000)
  relay.restart(backup)
  ada.records.groups = before
  await remove(mum, ada)
  expect(ownersKeyOf(mum.group)).toBeDefined()
  expect(ada.group.invite.roster).not.toBe(ownersKeyOf(mum.group)?.id)
})

test.for<Origin>(['new', 'stored without a roster', 'stored in format 1'])(
  'an unsigned card blocks no removal in a group that is %s, which then has format 2',
  async origin => {
    const { world, ada, ben, link, remove } = await family(origin)
    const card = { format: 1, name: { text: '', version: 0 }, device: 'forged' } as const
    const forged = { ...card, link: linkIdOf(link), person: idOf(ben), sameAs: idOf(ada) }
    await world.settled(writeCard(await world.arrive(ben), forged))
    await world.visit(ben)
    await remove(ben, ada)
    await world.visit(ben)
    expect(isRemoved(ben)).toBe(true)
    expect(rosterOf(ada.group)?.format).toBe(2)
  }
)

test('a page that closes while it refills a relay leaves the former registers due', async () => {
  const { world, ada, ben, link, remove } = await family('stored in format 1')
  const cy = await world.join('Cy', link)
  await remove(cy, ada)
  for (const device of [ben, ben]) await world.visit(device)
  await world.closeAll(1000)
  world.relayAt(relayUrl).restart(new Map())
  const isDue = () => membershipOf(ben.group).forwards.every(each => each.visitedMs === undefined)
  expect(isDue()).toBe(false)
  void ben.app.open(ben.group.id)
  await world.cluster.runUntil(isDue, 10_000)
  expect(isDue()).toBe(true)
  ben.crash()
  for (const device of [ben, cy]) await world.visit(device)
  expect(isRemoved(cy)).toBe(true)
})

test.for(['setRole', 'handOver', 'lockOut'] as const)(
  'a newcomer repairs an emptied relay after %s, for a member at the first link',
  async change => {
    const { world, ada, ben, link, remove } = await family('new')
    const [cy, absent] = [await world.join('Cy', link), await world.join('Dee', link)]
    const { id } = ada.group
    if (change === 'setRole') await world.settled(ada.person.setRole(id, idOf(ben), 'owner'))
    if (change === 'handOver') await world.settled(ada.person.handOver(id, idOf(ben)))
    if (change === 'lockOut') await world.settled(ada.person.lockOut())
    const owner = change === 'handOver' ? ben : ada
    await world.visit(owner)
    await remove(cy, owner)
    const newcomer = await world.join('Eli', owner.group.invite)
    await world.closeAll(1000)
    world.relayAt(relayUrl).restart(new Map())
    await world.visit(newcomer)
    await world.visit(cy, 'late')
    expect(await world.visit(absent, 'secret')).toEqual(['cake', 'secret'])
    expect(await world.visit(cy)).toEqual(['cake', 'late'])
  }
)
