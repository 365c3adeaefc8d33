/** A newcomer becomes a member. */
import { expect, test } from 'vitest'
import type { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Invite } from '../../../../src/store/api/invite.ts'
import { readOnlyInvite } from '../../../../src/store/peer/read-only-invite.ts'
import { isJoining, sendEarlyCard } from '../../../../src/groups/people/joining.ts'
import { membershipOf, withMembership } from '../../../../src/groups/people/records/membership.ts'
import { flat, isRemoved, namesAt } from './flat.ts'

/** The page is closed before its engine has loaded, so it never runs a peer. */
async function quickLook(world: PeopleWorld, name: string, invite: Invite): Promise<PersonDevice> {
  const device = world.newDevice()
  await world.settled(device.person.setName(name))
  device.add(invite)
  await world.settled(sendEarlyCard(device.app.host, device.group, `the page of ${name}`))
  device.crash()
  return device
}

test('a newcomer is joining until the mailbox has her card, also over a restart', async () => {
  const { world, relay, invite, ada, ben } = await flat()
  relay.isAway = true
  const dee = await world.join('Dee', invite)
  await world.visit(dee)
  expect([ada, ben, dee].map(({ group }) => isJoining(group))).toEqual([false, false, true])
  relay.isAway = false
  await world.visit(dee)
  expect(isJoining(dee.group)).toBe(false)
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(dee)
  expect([isRemoved(dee), isJoining(dee.group)]).toEqual([false, false])
})

test('a viewer is not joining, and neither is a member whose record is from 0.9.0', async () => {
  const { world, invite, ben } = await flat()
  const viewer = await quickLook(world, 'Vi', readOnlyInvite(invite))
  const { card: _card, ...link } = membershipOf(ben.group).link
  const earlier = withMembership(ben.group, { link })
  expect([viewer.group, earlier].map(isJoining)).toEqual([false, false])
})

test('a quick look makes a member, and the mailbox stays whole for the next newcomer', async () => {
  const { world, invite, ada, cy, remove } = await flat()
  await world.visit(ada, 'tea')
  const dee = await quickLook(world, 'Dee', invite)
  expect(isJoining(dee.group)).toBe(false)
  const eve = await world.join('Eve', invite)
  expect((await eve.open()).group().snapshot().firstSync).toBe('complete')
  await remove(cy)
  await world.visit(ada, 'milk')
  expect(await world.visit(dee)).toEqual(['milk', 'tea'])
  await world.visit(ada)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Dee', 'Eve'])
})

test('an early card is not sent to a mailbox that is erased or empty', async () => {
  const { world, relay, invite, ada } = await flat()
  await world.settled((await world.arrive(ada)).eraseMailbox())
  await world.closeAll(1000)
  relay.requests.clear()
  const dee = await quickLook(world, 'Dee', invite)
  relay.restart(new Map())
  const eve = await quickLook(world, 'Eve', invite)
  expect([dee, eve].map(({ group }) => isJoining(group))).toEqual([true, true])
  expect(relay.requests.get('append')).toBeUndefined()
})
