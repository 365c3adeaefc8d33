/** Whoever leaves a group says so, and the group keeps an owner who is there. */
import { expect, test } from 'vitest'
import { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { peopleIn } from '../../../../src/groups/people/formats/roster.ts'
import { alwaysOnName } from '../../../../src/groups/people/owners/succession.ts'
import { isOwner, rosterOf } from '../../../../src/groups/people/records/membership.ts'
import { flat, idOf, namesAt, relayUrl } from './flat.ts'

const page = 'https://app.example'
const notFound = { code: 'ERR_NOT_FOUND' }

async function leavers(stored?: 'without a roster') {
  const all = await flat([relayUrl], stored)
  const { world, ada } = all
  await world.visit(ada)
  const leave = (device: PersonDevice, force = false) => world.settled(device.forget(force))
  const setRole = (device: PersonDevice, role: 'owner' | 'viewer') =>
    world.settled(ada.person.setRole(ada.group.id, idOf(device), role))
  const after = <Result>(delayMs: number, call: () => Promise<Result>) =>
    new Promise<void>(resolve => world.cluster.time.after(delayMs, resolve)).then(call)
  /** Resolves to those of the devices that still have the group, and own it after a visit. */
  async function ownersAmong(...devices: PersonDevice[]) {
    await world.closeAll(1000)
    const staying = devices.filter(({ records }) => records.groups.length > 0)
    for (const device of staying) await world.visit(device)
    return staying.filter(({ group }) => isOwner(group))
  }
  return { ...all, leave, setRole, after, ownersAmong }
}

test('a member who leaves is no longer listed, also where no owner has visited', async () => {
  const { world, ada, ben, cy, leave } = await leavers()
  const id = idOf(ben)
  await leave(ben)
  await world.visit(cy)
  expect(await namesAt(cy)).toEqual(['Ada', 'Cy'])
  expect((await cy.people()).personOf(id)).toMatchObject({ name: 'Ben', isMember: false })
  expect(ben.records.person.unsentFarewells).toEqual([])
  await expect(world.settled(ada.person.handOver(ada.group.id, id))).rejects.toMatchObject(notFound)
})

test.for(['a viewer', 'offline'])('nobody promotes a leaver who was %s', async which => {
  const { world, relay, ada, ben, cy, leave, setRole } = await leavers()
  const id = idOf(ben)
  if (which === 'a viewer') await setRole(ben, 'viewer')
  await world.visit(ben)
  const { secret, cluster } = ben.group.invite
  relay.isAway = which === 'offline'
  await leave(ben, which === 'offline')
  expect([secret, cluster].filter(each => JSON.stringify(ben.records).includes(each))).toEqual([])
  await world.closeAll(1000)
  await world.settled(ben.person.sendFarewells())
  const promotion = ada.person.setRole(ada.group.id, id, 'owner')
  await expect(world.settled(promotion)).rejects.toMatchObject(notFound)
  await world.closeAll(1000)
  for (const device of [ada, cy]) await world.visit(device)
  expect(await namesAt(cy)).toEqual(['Ada', 'Cy'])
})

test.for(['online', 'offline'])('a person leaves with her last device, %s', async how => {
  const { world, relay, ada, ben, leave } = await leavers()
  const laptop = await world.link(ben)
  const names = []
  for (const device of [ben, laptop]) {
    await world.visit(device)
    relay.isAway = how === 'offline'
    await leave(device, true)
    await world.closeAll(1000)
    await world.settled(device.person.sendFarewells())
    await world.visit(ada)
    names.push(await namesAt(ada))
  }
  expect(names).toEqual([
    ['Ada', 'Ben', 'Cy'],
    ['Ada', 'Cy']
  ])
})

test('the only owner forgets the group on one of her two devices', async () => {
  const { world, ada, ben, cy, leave, ownersAmong } = await leavers()
  const laptop = await world.link(ada)
  await leave(ada)
  expect(await ownersAmong(laptop, ben, cy)).toEqual([laptop])
  await expect(leave(laptop)).rejects.toMatchObject({ code: 'ERR_USAGE' })
})

const delaysMs = [-600, -300, -150, -75, 0, 75, 150, 300, 600]

test.for(delaysMs)('a member leaves %d ms after a handover to him begins', async delayMs => {
  const { world, ada, ben, cy, after, ownersAmong } = await leavers()
  const id = idOf(ben)
  const calls = [
    after(Math.max(0, -delayMs), () => ada.person.handOver(ada.group.id, id)),
    after(Math.max(0, delayMs), () => ben.forget())
  ]
  await world.settled(Promise.allSettled(calls))
  expect(await ownersAmong(ada, ben, cy)).toEqual([ben.records.groups.length > 0 ? ben : ada])
})

test('a handover is taken back if its heir has left just before the commit', async () => {
  const { world, ada, ben, cy, ownersAmong } = await leavers()
  const handover = ada.person.handOver(ada.group.id, idOf(ben))
  handover.catch(() => undefined)
  // The old link is noted for erasure after the last read, and before the commit.
  await world.cluster.runUntil(() => ada.group.membership?.erasing.length === 1, 10_000)
  ada.isAsleep = true
  await world.settled(ben.forget())
  ada.isAsleep = false
  await expect(world.settled(handover)).rejects.toMatchObject(notFound)
  expect(await ownersAmong(ada, cy)).toEqual([ada])
  expect(await namesAt(ada)).toEqual(['Ada', 'Cy'])
})

test('one of two owners leaves, and the other replaces the keys that she knew', async () => {
  const { world, ada, ben, leave, setRole } = await leavers()
  await setRole(ben, 'owner')
  const before = ada.group.invite
  await leave(ada)
  await expect(leave(ben)).rejects.toMatchObject({ code: 'ERR_USAGE' })
  for (const device of [ben, ben]) await world.visit(device)
  expect(await namesAt(ben)).toEqual(['Ben', 'Cy'])
  expect(ben.group.invite.roster).not.toBe(before.roster)
})

test.for(delaysMs.flatMap(ms => [['leaves', ms] as const, ['steps down', ms] as const]))(
  'an owner leaves, and the other %s %d ms later',
  async ([what, delayMs]) => {
    const { world, ada, ben, cy, setRole, after, ownersAmong } = await leavers()
    await setRole(ben, 'owner')
    await world.visit(ben)
    const bensCall = () =>
      what === 'leaves' ? ben.forget() : ben.person.setRole(ben.group.id, idOf(ben), 'member')
    const calls = [
      after(Math.max(0, -delayMs), () => ada.forget()),
      after(Math.max(0, delayMs), bensCall)
    ]
    await world.settled(Promise.allSettled(calls))
    expect(await ownersAmong(ada, ben, cy)).toHaveLength(1)
  }
)

test.for([undefined, 'without a roster'] as const)(
  'the last owner leaves by force, and a member becomes the owner (stored: %s)',
  async stored => {
    const { ada, ben, cy, leave, ownersAmong } = await leavers(stored)
    await leave(ada, true)
    const owners = await ownersAmong(ben, cy)
    expect(owners).toHaveLength(1)
    expect(await namesAt(owners[0] ?? ben)).toEqual(['Ben', 'Cy'])
  }
)

test('the last owner leaves offline by force, and her next start passes the group on', async () => {
  const { world, relay, ada, ben, cy, leave, ownersAmong } = await leavers()
  relay.isAway = true
  await leave(ada, true)
  await world.closeAll(1000)
  await world.settled(ada.person.sendFarewells())
  expect(await ownersAmong(ben, cy)).toHaveLength(1)
})

test.for(['ben', 'cy'] as const)('she passes it on although %s has left before her', async who => {
  const { world, relay, ada, leave, ownersAmong, ...members } = await leavers()
  await world.closeAll(1000)
  await leave(members[who])
  relay.isAway = true
  await leave(ada, true)
  await world.closeAll(1000)
  await world.settled(ada.person.sendFarewells())
  expect(await ownersAmong(members.ben, members.cy)).toHaveLength(1)
})

test('an owner is refused while her invitation is open, and leaves once its guest owns', async () => {
  const { world, leave } = await leavers()
  const eve = await world.join('Eve', world.newInvite([relayUrl]), 'owner')
  const options = { name: 'Mum', role: 'owner', page } as const
  const { link } = await world.settled(eve.person.invite(eve.group.id, options))
  await expect(leave(eve)).rejects.toMatchObject({ details: { hasOpenInvitations: true } })
  eve.crash()
  const mum = world.newDevice()
  await world.settled(mum.person.acceptInvitation(link))
  await leave(eve)
  for (const device of [mum, mum]) await world.visit(device)
  expect(rosterOf(mum.group)?.people).toMatchObject([{ id: idOf(mum), role: 'owner' }])
})

test('an owner who leaves by force withdraws her open invitations', async () => {
  const { world, leave } = await leavers()
  const eve = await world.join('Eve', world.newInvite([relayUrl]), 'owner')
  const { link } = await world.settled(eve.person.invite(eve.group.id, { name: 'Mum', page }))
  await leave(eve, true)
  const claim = world.newDevice().person.acceptInvitation(link)
  await expect(world.settled(claim)).rejects.toThrow(/withdrawn/)
})

test('an owner counts a member whose card only the mailbox has', async () => {
  const { world, leave } = await leavers()
  const eve = await world.join('Eve', world.newInvite([relayUrl]), 'owner')
  await world.join('Fay', eve.group.invite)
  await expect(leave(eve)).rejects.toMatchObject({ code: 'ERR_USAGE' })
})

test.for(['leaves', 'leaves and comes back'])(
  "an emptied relay's keyring retires no laptop whose phone %s",
  async what => {
    const { world, relay, ada, ben, cy, leave, remove } = await leavers()
    const laptop = await world.link(ben)
    for (const device of [laptop, ben]) await world.visit(device)
    relay.emptyBucket()
    for (const device of [ada, ben]) await world.visit(device)
    await leave(ben)
    if (what !== 'leaves') ben.add(ada.group.invite)
    if (what !== 'leaves') await world.visit(ben)
    await remove(cy)
    expect(peopleIn(rosterOf(ada.group))).toContain(idOf(laptop))
  }
)

test('a person who has locked her phone out leaves with her other device', async () => {
  const { world, ada, ben, cy, leave, ownersAmong } = await leavers()
  const laptop = await world.link(ada)
  await world.visit(laptop)
  await world.settled(laptop.person.lockOut())
  await leave(laptop, true)
  expect(await ownersAmong(ben, cy)).toHaveLength(1)
})

test.for([undefined, 'without a roster'] as const)(
  'an always-on copy that a new link has listed inherits no group (stored: %s)',
  async stored => {
    const world = new PeopleWorld('a copy')
    const founder = stored ? 'earlier owner' : 'owner'
    const ada = await world.join('Ada', world.newInvite([relayUrl]), founder)
    await world.join(alwaysOnName, ada.group.invite)
    await world.settled(ada.person.replaceLink(ada.group.id))
    await world.closeAll(1000)
    const ben = await world.join('Ben', ada.group.invite)
    await world.settled(ada.forget(true))
    await world.visit(ben)
    expect(isOwner(ben.group)).toBe(true)
  }
)

test('a member whose stolen phone is still in the group is the last to inherit it', async () => {
  const world = new PeopleWorld('an heir')
  const ada = await world.join('Ada', world.newInvite([relayUrl]), 'owner')
  const phone = await world.join('Ben', ada.group.invite)
  await world.visit(ada)
  const [cy, tablet] = [await world.join('Cy', ada.group.invite), await world.link(phone)]
  await world.visit(tablet)
  await world.settled(tablet.person.lockOut())
  await world.visit(ada)
  await world.settled(ada.forget(true))
  await world.closeAll(1000)
  for (const device of [phone, cy]) await world.visit(device)
  expect([phone, cy].map(({ group }) => isOwner(group))).toEqual([false, true])
})
