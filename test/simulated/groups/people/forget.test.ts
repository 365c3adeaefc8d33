/** A device that forgets a group keeps no secret of it, and a person who returns is listed once. */
import { expect, test } from 'vitest'
import type { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Invite } from '../../../../src/store/api/invite.ts'
import { isOwner, membershipOf } from '../../../../src/groups/people/records/membership.ts'
import { flat, idOf, isRemoved, namesAt } from './flat.ts'

async function leave(world: PeopleWorld, device: PersonDevice): Promise<void> {
  await world.settled((await device.open()).forget({ force: true, timeoutMs: 0 }))
  await world.settled(device.person.markForgotten(device.group.id))
  device.records.groups = []
  device.crash()
}

async function comeBack(world: PeopleWorld, device: PersonDevice, invite: Invite): Promise<void> {
  device.add(invite)
  await world.visit(device)
}

async function sync(world: PeopleWorld, ...devices: readonly PersonDevice[]): Promise<void> {
  for (const { person } of devices) await world.settled(person.syncKeyring('always'))
}

async function idsAt(world: PeopleWorld, device: PersonDevice): Promise<readonly string[]> {
  await world.visit(device)
  return (await device.people()).members.map(({ id }) => id)
}

test("no secret of a forgotten group remains in the person's record", async () => {
  const { world, ben } = await flat()
  const { secret, cluster } = ben.group.invite
  const secrets = [secret, cluster, ...membershipOf(ben.group).keys.map(({ seed }) => seed)]
  await leave(world, ben)
  const stored = JSON.stringify(ben.records.person)
  expect(secrets.map(each => stored.includes(each))).toEqual([false, false, false])
})

test.for(['member', 'owner'])('an old link gives no way in where the %s has left', async role => {
  const { world, invite, ada, ben, cy, remove } = await flat()
  await remove(cy)
  await world.visit(ben, 'secret')
  const device = role === 'owner' ? ada : ben
  await leave(world, device)
  await comeBack(world, device, invite)
  expect([isRemoved(device), isOwner(device.group)]).toEqual([true, false])
  expect(await world.visit(device)).toEqual([])
})

test.for(['the same', 'a newer', "a later owner's"])(
  'somebody who leaves offline and comes back by %s link is listed once',
  async which => {
    const { world, relay, ada, ben, cy } = await flat()
    const former = idOf(ben)
    relay.isAway = true
    await leave(world, ben)
    relay.isAway = false
    const owner = which === "a later owner's" ? cy : ada
    if (owner === cy) await world.settled(ada.person.handOver(ada.group.id, idOf(cy)))
    if (which !== 'the same') await world.settled(owner.person.replaceLink(owner.group.id))
    await comeBack(world, ben, owner.group.invite)
    expect(await idsAt(world, owner)).toContain(idOf(ben))
    expect(await namesAt(owner)).toEqual(['Ada', 'Ben', 'Cy'])
    expect((await owner.people()).personOf(former)).toMatchObject({ name: 'Ben', isMember: false })
    await expect(
      world.settled(owner.person.handOver(owner.group.id, former))
    ).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
  }
)

test("the owner's id is not retired", async () => {
  const { world, invite, ada, ben } = await flat()
  const founder = idOf(ada)
  await leave(world, ada)
  await comeBack(world, ada, invite)
  expect(await idsAt(world, ben)).toContain(founder)
  expect(isOwner(ada.group)).toBe(false)
})

test("a member cannot retire another member's id", async () => {
  const { world, invite, ada, ben, cy } = await flat()
  await leave(world, ben)
  const { person } = ben.records
  const formerIds = (person.formerIds ?? []).map(each => ({ ...each, id: idOf(cy) }))
  ben.records.person = { ...person, formerIds }
  await comeBack(world, ben, invite)
  expect(formerIds).toHaveLength(1)
  expect(await idsAt(world, ada)).toContain(idOf(cy))
})

test('an id that a linked device still has is not retired', async () => {
  const { world, ada, ben } = await flat()
  const laptop = await world.link(ben)
  await leave(world, ben)
  await world.settled(ada.person.replaceLink(ada.group.id))
  await comeBack(world, ben, ada.group.invite)
  expect(await idsAt(world, ada)).toContain(idOf(laptop))
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(ada, 'tea')
  expect(await world.visit(laptop)).toEqual(['tea'])
  await sync(world, laptop, ben, laptop)
  for (const device of [ben, laptop, ada]) await world.visit(device)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Cy'])
})

test('a group that two linked devices forgot, and one joins again, reaches the other', async () => {
  const { world, invite, ada, ben } = await flat()
  const laptop = await world.link(ben)
  await world.visit(laptop, 'tea')
  for (const device of [ben, laptop]) await leave(world, device)
  await sync(world, ben, laptop, ben)
  await comeBack(world, ben, invite)
  await world.visit(ada)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Cy'])
  await sync(world, ben, laptop)
  expect([await world.visit(laptop), idOf(laptop)]).toEqual([['tea'], idOf(ben)])
})
