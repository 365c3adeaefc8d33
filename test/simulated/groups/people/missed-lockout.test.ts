/** A device has missed a granted lockout, and must not bring the stolen key back. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { movedBack } from '../../../../src/groups/people/records/set-aside.ts'
import { groupAheadOf } from '../../../../src/groups/people/rosters/opened-link.ts'
import { idOf, isRemoved, relayUrl } from './flat.ts'
import { losing, page, rolesAt } from './losing.ts'

/** Eli is a second owner, who will remove Dee. */
async function withSecondOwner(role: 'owner' | 'member') {
  const all = await losing(role)
  const { world, ada, cy, phone, tablet } = all
  const dee = await world.join('Dee', ada.group.invite)
  const eli = await world.join('Eli', ada.group.invite)
  await world.settled(ada.person.setRole(ada.group.id, idOf(eli), 'owner'))
  for (const device of [cy, dee, eli, phone, tablet]) await world.visit(device)
  await world.closeAll(1000)
  return { ...all, dee, eli }
}

test.for(['owner', 'member'] as const)(
  'an owner who was offline during the lockout of the %s builds her removal on it',
  async role => {
    const { world, dee, eli, tablet, remove, lockOutFully, expectPhoneOut } =
      await withSecondOwner(role)
    await lockOutFully(tablet)
    const before = eli.group.invite
    await world.offline(eli)
    await expect(remove(dee, eli)).rejects.toMatchObject({ code: 'ERR_MAILBOX' })
    await world.closeAll(1000)
    expect(eli.group.invite).toEqual(before)
    await remove(dee, eli)
    await expectPhoneOut(tablet)
    expect(await rolesAt(tablet)).toEqual(['Ada owner', 'Ben member', 'Cy member', 'Eli owner'])
  }
)

test.for(['lockout', 'removal'] as const)(
  "a fork keeps a member's lockout and a removal, if the relay has lost the %s",
  async lost => {
    const { world, relay, ada, dee, eli, phone, tablet, ...steps } = await withSecondOwner('member')
    const changes = [() => steps.lockOutFully(tablet), () => steps.remove(dee, eli)]
    const backup = relay.snapshot()
    for (const change of lost === 'lockout' ? changes : changes.toReversed()) {
      relay.restart(backup)
      await change()
      await world.closeAll(1000)
    }
    expect(eli.group.invite).not.toEqual(ada.group.invite)
    // The phone follows the roster that still lists its key, if the relay has that one.
    await world.visit(phone)
    expect(isRemoved(phone)).toBe(lost === 'removal')
    for (const device of [ada, eli, ada]) await world.visit(device)
    expect(eli.group.invite).toEqual(ada.group.invite)
    await steps.expectPhoneOut(tablet)
    expect(await rolesAt(tablet)).toEqual(['Ada owner', 'Ben member', 'Cy member', 'Eli owner'])
  }
)

test.for(['lockout', 'removal'] as const)(
  "an owner's lockout splits a fork that has lost the %s, and her side stays shut",
  async lost => {
    const { world, relay, dee, eli, phone, tablet, ...steps } = await withSecondOwner('owner')
    const changes = [() => steps.lockOutFully(tablet), () => steps.remove(dee, eli)]
    const backup = relay.snapshot()
    for (const change of lost === 'lockout' ? changes : changes.toReversed()) {
      relay.restart(backup)
      await change()
      await world.closeAll(1000)
    }
    for (const device of [tablet, eli, phone, tablet]) await world.visit(device)
    await world.visit(eli, 'astray')
    expect((await world.visit(phone)).includes('astray')).toBe(lost === 'lockout')
    expect(await world.visit(tablet, 'later')).toEqual(['later', 'tea'])
    expect(await world.visit(phone)).not.toContain('later')
    expect(eli.group.invite).not.toEqual(tablet.group.invite)
  }
)

test.for([
  ['the link', 'the lockout'],
  ['the link', 'his removal'],
  ['the link', 'nothing'],
  ['an invitation', 'the lockout'],
  ['an invitation', 'his removal'],
  ['an invitation', 'nothing']
] as const)(
  'a tablet with the stolen key comes back by %s only once it is linked again, having seen %s',
  async ([way, seen]) => {
    const { world, ada, phone, tablet, saved, open, lockOutFully, remove } = await losing('member')
    const fresh = await open(saved)
    await lockOutFully(fresh)
    if (seen === 'the lockout') await world.visit(tablet)
    await remove(fresh)
    if (seen === 'his removal') await world.visit(tablet)
    const { link } = await world.settled(ada.person.invite(ada.group.id, { name: 'Ben', page }))
    async function comeBack(device: PersonDevice) {
      if (way === 'an invitation') return void (await device.person.acceptInvitation(link))
      await groupAheadOf(device.app.host, ada.group.invite)
      device.records.groups = [movedBack(device.group, ada.group.invite)]
    }
    const refusal = await world.settled(comeBack(tablet)).catch((error: unknown) => error)
    for (const device of [tablet, ada]) await world.visit(device)
    await world.settled(ada.person.replaceLink(ada.group.id))
    await world.visit(ada, 'news')
    expect(await world.visit(phone)).toEqual(['tea'])
    expect(refusal).toMatchObject({ code: 'ERR_INVITE', details: { deviceLink: 'revoked' } })

    await open(await world.settled(fresh.person.deviceLink(page)), tablet)
    await world.settled(comeBack(tablet))
    for (const device of [tablet, ada]) await world.visit(device)
    await world.settled(ada.person.replaceLink(ada.group.id))
    expect(await world.visit(tablet)).toEqual(['news', 'tea'])
    expect(await world.visit(phone)).toEqual(['tea'])
  }
)

test('a tablet that knows of the lockout refuses the link offline, until it locks out', async () => {
  const { world, ada, phone, tablet, lockOut, lockOutFully, remove } = await losing('member')
  // The thief is quicker, and Ada removes him when she learns of her mistake.
  await lockOutFully(phone)
  await world.visit(tablet)
  await remove(phone)
  const opened = () => world.settled(groupAheadOf(tablet.app.host, ada.group.invite))
  await world.offline(tablet)
  await expect(opened()).rejects.toMatchObject({ code: 'ERR_INVITE' })
  await world.closeAll(1000)
  await lockOut(tablet)
  expect(await opened()).toBeUndefined()
  tablet.records.groups = [movedBack(tablet.group, ada.group.invite)]
  await world.visit(tablet)
  await world.settled(ada.person.replaceLink(ada.group.id))
  expect(await world.visit(tablet, 'later')).toEqual(['later', 'tea'])
  expect(await world.visit(phone)).toEqual(['tea'])
})

const clustersAt = ({ records }: PersonDevice) => records.groups.map(({ invite }) => invite.cluster)

test.for([
  ['owner', 'granted'],
  ['member', 'asked for'],
  ['member', 'granted'],
  ['viewer', 'asked for'],
  ['member', 'seen, and lost by the relay']
] as const)(
  "a new group stays on the %s's tablet until it is linked again, once the lockout is %s",
  async ([role, stage]) => {
    const { world, relay, phone, tablet, saved, open, lockOut, lockOutFully } = await losing(role)
    const fresh = await open(saved)
    await (stage === 'asked for' ? lockOut(fresh) : lockOutFully(fresh))
    if (stage === 'seen, and lost by the relay') {
      await world.visit(tablet)
      relay.restart()
    }
    const invite = world.newInvite([relayUrl])
    tablet.add(invite)
    const sync = async (...devices: PersonDevice[]) => {
      for (const { person } of devices) await world.settled(person.syncKeyring('always'))
    }
    await sync(tablet, phone, tablet, phone)
    expect(clustersAt(phone)).not.toContain(invite.cluster)
    expect(clustersAt(tablet)).toContain(invite.cluster)

    await open(await world.settled(fresh.person.deviceLink(page)), tablet)
    await sync(fresh, phone)
    expect(clustersAt(fresh)).toContain(invite.cluster)
    expect(clustersAt(phone)).not.toContain(invite.cluster)
  }
)

test.for(['the lockout', 'his removal'])(
  'a tablet that has forgotten the group keeps its new link from the thief, after %s',
  async last => {
    const { world, ada, phone, tablet, saved, open, lockOutFully, remove } = await losing('member')
    const fresh = await open(saved)
    await lockOutFully(fresh)
    if (last === 'his removal') await remove(fresh)
    await world.visit(tablet)
    await world.closeAll(1000)
    await world.settled(tablet.person.markForgotten(tablet.group.id))
    tablet.records.groups = []
    tablet.add(ada.group.invite)
    for (const device of [tablet, phone, tablet, ada]) await world.visit(device)
    await world.settled(ada.person.replaceLink(ada.group.id))
    await world.visit(ada, 'news')
    expect(await world.visit(tablet)).toEqual(['news', 'tea'])
    await world.visit(phone)
    expect(await world.visit(phone)).toEqual(['tea'])
  }
)
