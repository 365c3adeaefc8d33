/** A person locks her lost phone out, while a thief uses that phone. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Role } from '../../../../src/groups/api/people.ts'
import { noticeKeys } from '../../../../src/groups/notices/keys.ts'
import { isReadOnly } from '../../../../src/store/peer/derived-invites.ts'
import { readDeviceLink } from '../../../../src/groups/people/keyrings/device-link.ts'
import { DevicePerson } from '../../../../src/groups/people/device-person.ts'
import { currentEntries, writeCard } from '../../../../src/groups/people/cards/directory.ts'
import { editCalls } from '../../../../src/groups/people/edits/edit-calls.ts'
import type { KeyringAddress } from '../../../../src/groups/people/records/host.ts'
import { invitationLinkOf } from '../../../../src/groups/people/invitations/invitation-link.ts'
import { entryOf } from '../../../../src/groups/people/formats/invitation-list.ts'
import { secretsOf } from '../../../../src/groups/people/invitations/invitation-register.ts'
import {
  keyringRegisters,
  syncKeyring
} from '../../../../src/groups/people/keyrings/keyring-sync.ts'
import { findKeyring } from '../../../../src/groups/people/keyrings/find-keyring.ts'
import { keyringOf } from '../../../../src/groups/people/keyrings/keyring.ts'
import {
  postRequest,
  requestRegisterKeys
} from '../../../../src/groups/people/lockouts/lockout-register.ts'
import { signedRequest } from '../../../../src/groups/people/records/lockout-request.ts'
import {
  membershipOf,
  movedTo,
  ownersKeyOf
} from '../../../../src/groups/people/records/membership.ts'
import { movedBack } from '../../../../src/groups/people/records/set-aside.ts'
import { personFrom, storedPersonOf } from '../../../../src/groups/people/records/stored-form.ts'
import { newKeyPair, type KeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { Register } from '../../../../src/groups/people/formats/register.ts'
import { linkIdOf } from '../../../../src/groups/people/formats/roster.ts'
import { amendRoster } from '../../../../src/groups/people/rosters/roster-sync.ts'
import { sameAsSignatures } from '../../../../src/groups/people/keys/same-person.ts'
import { checkRoster } from '../../../../src/groups/people/rosters/roster-sync.ts'
import { flat, idOf, isRemoved, namesAt, relayUrl } from './flat.ts'
import { codeAt, keyOf, losing, page, rolesAt } from './losing.ts'
import { storedKeyringOf } from '../../../../src/groups/people/keyrings/keyring-format.ts'

test.each([
  ['owner', 'her tablet'],
  ['owner', 'a new phone'],
  ['member', 'her tablet'],
  ['member', 'a new phone'],
  ['viewer', 'her tablet'],
  ['viewer', 'a new phone']
] as const)(
  'a lost phone of the %s is locked out from %s, and she stays herself',
  async (role, from) => {
    const { world, cy, phone, tablet, saved, open, lockOut, confirm, expectPhoneOut } =
      await losing(role)
    const [oldId, oldPeer] = [idOf(phone), (await phone.open()).peerId]
    phone.crash()
    const device = from === 'her tablet' ? tablet : await open(saved)
    expect(await lockOut(device)).toEqual({ unlockable: [] })
    if (role !== 'owner') {
      expect(codeAt(device)).toMatch(/^\d{4}( \d{4}){4}$/)
      await confirm(device)
    }
    await expectPhoneOut(device)
    expect(await world.visit(device)).toEqual(['later', 'tea'])
    expect(isReadOnly(device.group.invite)).toBe(role === 'viewer')
    expect(await rolesAt(cy)).toEqual([
      'Ada owner',
      `Ben ${role === 'viewer' ? role : 'member'}`,
      'Cy member'
    ])
    const { personOf } = await cy.people()
    expect(personOf(oldId)).toMatchObject({ id: idOf(device), role, formerIds: [oldId] })
    if (role !== 'viewer') expect(personOf(oldPeer)?.id).toBe(idOf(device))
    expect((await device.people()).personOf(oldId)?.isSelf).toBe(true)
    // The saved link is as worthless as the phone.
    await expect(open(saved)).rejects.toMatchObject({ details: { deviceLink: 'revoked' } })
    const late = world.newDevice()
    await world.settled(late.person.linkDevice(saved, { confirm: () => true, force: true }))
    await world.visit(late)
    expect(isRemoved(late)).toBe(true)
  }
)

test("the phone gets no later notice and no later photo's key, and its last edit stays", async () => {
  const { world, cy, phone, tablet, lockOutFully } = await losing('owner')
  await world.visit(phone, 'last edit')
  await lockOutFully(tablet)
  // A photo's key is only in its reference, which is an entry like any other.
  expect(await world.visit(cy, 'reference')).toEqual(['last edit', 'reference', 'tea'])
  expect(await world.visit(phone)).toEqual(['last edit', 'tea'])
  const [lost, current] = [phone, cy].map(({ group: { invite } }) =>
    noticeKeys(invite.secret, invite.cluster)
  )
  expect(lost?.id).not.toBe(current?.id)
  expect(lost?.noticeKey).not.toEqual(current?.noticeKey)
  expect(ownersKeyOf(phone.group)?.id).not.toBe(cy.group.invite.roster)
})

test.each(['owner', 'member'] as const)(
  'the tablet of the %s is linked again with its edits, and the phone stays out',
  async role => {
    const { world, cy, tablet, saved, open, lockOutFully, expectPhoneOut } = await losing(role)
    await world.add(await world.offline(tablet), 'unsent')
    await world.closeAll(1000)
    const fresh = await open(saved)
    await lockOutFully(fresh)
    await world.visit(tablet)
    expect(isRemoved(tablet)).toBe(true)
    await open(await world.settled(fresh.person.deviceLink(page)), tablet)
    expect(await world.visit(tablet)).toEqual(['tea', 'unsent'])
    expect(await world.visit(cy)).toEqual(['tea', 'unsent'])
    expect([idOf(tablet), tablet.records.groups.length]).toEqual([idOf(fresh), 1])
    for (const device of [fresh, tablet])
      await expect(open(saved, device)).rejects.toMatchObject({ code: 'ERR_INVITE' })
    await expectPhoneOut(tablet)
  }
)

test('a tablet keeps its edits under a link that the other devices have skipped', async () => {
  const { world, ada, cy, tablet, saved, open, lockOutFully } = await losing('member')
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.settled(checkRoster(tablet.app.host, tablet.group.id))
  await world.add(await world.offline(tablet), 'unsent')
  await world.closeAll(1000)
  await world.settled(ada.person.replaceLink(ada.group.id))
  const fresh = await open(saved)
  await lockOutFully(fresh)
  await open(await world.settled(fresh.person.deviceLink(page)), tablet)
  await world.visit(tablet)
  expect(await world.visit(cy)).toEqual(['tea', 'unsent'])
})

test('a new device link opens again after a crash before the groups have its keys', async () => {
  const { world, tablet, saved, open, lockOut } = await losing('member')
  const fresh = await open(saved)
  await lockOut(fresh)
  const link = await world.settled(fresh.person.deviceLink(page))
  void tablet.person.linkDevice(link, { confirm: () => true })
  await world.cluster.runUntil(() => tablet.records.person.unfinishedMove !== undefined, 60_000)
  tablet.crash()
  await open(link, tablet)
  expect(codeAt(tablet)).toBe(codeAt(fresh))
})

test('a tablet that is linked again while the request waits follows by itself', async () => {
  const { world, tablet, saved, open, lockOut, confirm, expectPhoneOut } = await losing('member')
  const fresh = await open(saved)
  await lockOut(fresh)
  await open(await world.settled(fresh.person.deviceLink(page)), tablet)
  expect(codeAt(tablet)).toBe(codeAt(fresh))
  await confirm(fresh)
  await expectPhoneOut(tablet)
})

test('a key that the thief has put into the old keyring does not come along with the tablet', async () => {
  const { world, phone, tablet, saved, open, lockOutFully, expectPhoneOut } = await losing('owner')
  const fresh = await open(saved)
  await lockOutFully(fresh)
  const planted = newKeyPair(phone.app.host.environment)
  const membership = { ...membershipOf(phone.group), keys: [keyOf(phone), planted] }
  phone.records.groups = [{ ...phone.group, membership }]
  for (const { person } of [phone, tablet]) await world.settled(person.syncKeyring('always'))
  expect(membershipOf(tablet.group).keys).toContainEqual(planted)
  await open(await world.settled(fresh.person.deviceLink(page)), tablet)
  await world.visit(tablet)
  await expectPhoneOut(tablet)
  await expectPhoneOut(fresh)
  expect(membershipOf(fresh.group).keys).not.toContainEqual(planted)
  expect(await namesAt(fresh)).toEqual(['Ada', 'Ben', 'Cy'])
})

test.each(['owner', 'member'] as const)(
  'false keys in the old keyring of the %s oust nobody, and spoil no request',
  async role => {
    const { world, ada, cy, phone, tablet, lockOutFully, expectPhoneOut } = await losing(role)
    const { group } = phone
    const { seed } = newKeyPair(phone.app.host.environment)
    const keys = [keyOf(phone), ...[cy, ada].map(other => ({ id: idOf(other), seed }))]
    phone.records.groups = [{ ...group, membership: { ...membershipOf(group), keys } }]
    await world.settled(phone.person.syncKeyring('always'))
    phone.records.groups = [group]
    await lockOutFully(tablet)
    await expectPhoneOut(tablet)
    expect(await rolesAt(tablet)).toEqual(['Ada owner', 'Ben member', 'Cy member'])
  }
)

/** The thief makes a link with an owner, and puts it into the old keyring as the group's next link. */
async function leadAstray({ world, phone, tablet }: Awaited<ReturnType<typeof losing>>) {
  const invite = {
    ...world.newInvite([relayUrl]),
    roster: newKeyPair(phone.app.host.environment).id
  }
  phone.records.groups = [movedTo(phone.group, invite)]
  // His page is modified, and writes a keyring that is revoked.
  await world.settled(syncKeyring(phone.app.host, 'always', async () => false))
  await world.settled(tablet.person.syncKeyring('always'))
  expect(tablet.group.invite).toEqual(invite)
}

test('the thief can lead her tablet to a link of his own, and its lockout names that group', async () => {
  const all = await losing('member')
  const { world, phone, tablet, lockOut, requestsAt } = all
  await leadAstray(all)
  for (const device of [phone, tablet]) await world.visit(device)
  expect(await lockOut(tablet)).toEqual({ unlockable: [tablet.group.id] })
  expect(await requestsAt()).toEqual([])
})

test.each(['owner', 'member'] as const)(
  'a true link that the tablet of the %s has from the keyring raises no alarm',
  async role => {
    const { world, ada, phone, tablet, lockOutFully, expectPhoneOut } = await losing(role)
    await world.settled(ada.person.replaceLink(ada.group.id))
    await world.visit(phone)
    for (const { person } of [phone, tablet]) await world.settled(person.syncKeyring('always'))
    expect(tablet.group.invite).toEqual(ada.group.invite)
    await lockOutFully(tablet)
    await expectPhoneOut(tablet)
  }
)

test.each(['owner', 'member'] as const)(
  'a tablet of the %s that was led astray comes back with nothing that the thief wrote',
  async role => {
    const all = await losing(role)
    const { world, phone, tablet, saved, open, lockOutFully } = all
    const fresh = await open(saved)
    await lockOutFully(fresh)
    await leadAstray(all)
    await world.visit(phone, 'stolen')
    expect(await world.visit(tablet, 'astray')).toContain('stolen')
    // The thief's mailbox has long had the tablet's edit, which proves nothing.
    await world.closeAll(3_600_000)
    await world.visit(tablet)
    await open(await world.settled(fresh.person.deviceLink(page)), tablet)
    await world.visit(tablet, 'back')
    expect(await world.visit(fresh)).toEqual(['back', 'tea'])
    const { edits } = await world.settled(editCalls(tablet.app.host).unsentEdits(tablet.group.id))
    expect(edits).toMatchObject([
      { item: 'stolen', isOwn: false },
      { item: 'astray', isOwn: true }
    ])
  }
)

test('a lockout that is called again after a failure keeps its code, until a device is linked', async () => {
  const { world, relay, tablet, lockOut, requestsAt } = await losing('member')
  async function failedCode() {
    relay.isAway = true
    await expect(lockOut(tablet)).rejects.toMatchObject({ outcome: 'indeterminate' })
    await world.closeAll(1000)
    relay.isAway = false
    return codeAt(tablet)
  }
  const first = await failedCode()
  await lockOut(tablet)
  expect(await requestsAt()).toMatchObject([{ code: first }])
  const second = await failedCode()
  await world.settled(tablet.person.deviceLink(page))
  await lockOut(tablet)
  expect(new Set([first, second, codeAt(tablet)]).size).toBe(3)
})

test("a modified page of an owner leaves an invitation in another owner's name", async () => {
  const { world, ben, phone, tablet, lockOutFully } = await losing('owner')
  await world.settled(phone.person.setRole(phone.group.id, idOf(ben), 'owner'))
  const { host } = phone.app
  const [secret, token] = ['1'.repeat(64), '2'.repeat(64)]
  const { guest, access } = secretsOf(secret)
  const expiresAtMs = Math.floor(host.environment.wallMs()) + 86_400_000
  const terms = { name: 'Gran', role: 'member', expiresAtMs, relay: relayUrl } as const
  const forged = { ...terms, id: guest.id, inviter: idOf(ben), access, token }
  await world.settled(
    amendRoster(host, phone.group.id, group => {
      const key = ownersKeyOf(group) as KeyPair
      return { people: [], invitations: [entryOf(forged, group.invite, key, host.environment)] }
    })
  )
  await world.closeAll(1000)
  await lockOutFully(tablet)
  await world.visit(tablet, 'later')
  expect((await tablet.people()).invitations).toMatchObject([{ name: 'Gran' }])
  const thief = world.newDevice()
  const link = invitationLinkOf(page, { secret, relay: relayUrl })
  await world.settled(thief.person.acceptInvitation(link))
  expect(await world.visit(thief)).toContain('later')
})

test('a group that only the phone has is locked too, and one without an owner is named', async () => {
  const { world, phone, tablet, lockOut } = await losing('owner')
  phone.add(world.newInvite([relayUrl]), 'owner')
  phone.add(world.newInvite([relayUrl]))
  const [, owned, ownerless] = phone.records.groups
  await world.settled(phone.app.open(owned?.id ?? ''))
  await world.cluster.run(4000)
  await world.settled(phone.person.syncKeyring('always'))
  phone.crash()
  const { unlockable } = await lockOut(tablet)
  const stolen = phone.records.groups.map(({ invite }) => invite.cluster)
  const unmoved = tablet.records.groups.filter(({ invite }) => stolen.includes(invite.cluster))
  expect(tablet.records.groups).toHaveLength(3)
  expect(unmoved.map(({ invite }) => invite)).toEqual([ownerless?.invite])
  expect(unlockable).toEqual(unmoved.map(({ id }) => id))
})

test('a second lockout shuts out the device of the first, and keeps both former ids', async () => {
  const { world, cy, phone, tablet, open, lockOutFully } = await losing('member')
  await lockOutFully(tablet)
  const second = await world.settled(tablet.person.deviceLink(page))
  const third = await open(second)
  await lockOutFully(third)
  await world.visit(cy, 'later')
  expect(await world.visit(tablet)).toEqual(['tea'])
  expect((await cy.people()).personOf(idOf(third))?.formerIds).toEqual([phone, tablet].map(idOf))
  await expect(open(second, third)).rejects.toMatchObject({ code: 'ERR_INVITE' })
})

test("the thief asks too: the owner sees both requests, and the person's code decides", async () => {
  const { world, ada, cy, phone, tablet, lockOut, requestsAt, confirm, expectPhoneOut } =
    await losing('member')
  await lockOut(tablet)
  await lockOut(phone)
  const requests = await requestsAt()
  expect(requests.map(({ code }) => code).toSorted()).toEqual(
    [tablet, phone].map(device => codeAt(device) ?? '').toSorted()
  )
  expect(requests.map(({ personId }) => personId)).toEqual([idOf(phone), idOf(phone)])
  expect(await requestsAt(cy)).toEqual([])
  const thiefs = requests.find(({ code }) => code === codeAt(phone))?.id ?? ''
  const confirmThiefs = ({ person, group }: PersonDevice) =>
    world.settled(person.confirmLockout(group.id, thiefs))
  await expect(confirmThiefs(cy)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  await confirm(tablet)
  expect(await requestsAt()).toEqual([])
  await expect(confirmThiefs(ada)).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
  await expectPhoneOut(tablet)
})

test('a request needs the old key, and one that the thief has wiped is put back', async () => {
  const { world, cy, phone, tablet, lockOut, requestsAt } = await losing('member')
  await lockOut(tablet)
  const { host } = phone.app
  const keys = requestRegisterKeys(phone.group.invite)
  const register = new Register(host.mailbox(relayUrl, keys.id), keys, text => text)
  const { names } = await world.settled(register.read([]))
  await world.settled(register.write(names, 'nonsense', host.environment))
  const forged = {
    ...signedRequest(newKeyPair(host.environment), [keyOf(phone)]),
    oldIds: [idOf(cy)]
  }
  await world.settled(postRequest(host, phone.group, forged))
  expect(await requestsAt()).toEqual([])
  await world.visit(tablet)
  expect(await requestsAt()).toMatchObject([{ code: codeAt(tablet) }])
})

test('a key that the thief has linked to hers is out too, and one of a new person stays', async () => {
  const { world, ada, phone, tablet, lockOutFully, expectPhoneOut } = await losing('member')
  const own = newKeyPair(phone.app.host.environment)
  const card = {
    format: 1,
    person: own.id,
    sameAs: idOf(phone),
    signatures: sameAsSignatures(own, keyOf(phone)),
    name: { text: '', version: 0 },
    device: 'thief',
    link: linkIdOf(phone.group.invite)
  } as const
  await world.settled(writeCard(await world.arrive(phone), card))
  await world.visit(phone)
  phone.records.groups = [
    { ...phone.group, membership: { ...membershipOf(phone.group), keys: [keyOf(phone), own] } }
  ]
  await world.join('Thief', phone.group.invite)
  await lockOutFully(tablet)
  await expectPhoneOut(tablet)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Cy', 'Thief'])
})

test("a thief who is quicker takes an owner's place, until another owner removes him", async () => {
  const { world, ben, phone, tablet, lockOut, remove } = await losing('owner')
  await world.settled(phone.person.setRole(phone.group.id, idOf(ben), 'owner'))
  await lockOut(phone)
  expect(await lockOut(tablet)).toEqual({ unlockable: [tablet.group.id] })
  expect(isRemoved(tablet)).toBe(true)
  await world.visit(ben)
  await remove(phone, ben)
  const { link } = await world.settled(ben.person.invite(ben.group.id, { name: 'Ada', page }))
  await world.settled(tablet.person.acceptInvitation(link))
  await world.visit(ben, 'later')
  expect(await world.visit(tablet)).toEqual(['later', 'tea'])
  expect(await world.visit(phone)).toEqual(['tea'])
})

test('of an owner and her thief who lock out at once, exactly one stays', async () => {
  const { world, cy, phone, tablet } = await losing('owner')
  await world.settled(Promise.allSettled([phone, tablet].map(({ person }) => person.lockOut())))
  for (const device of [phone, tablet, cy]) await world.visit(device)
  const staying = [phone, tablet].filter(device => !isRemoved(device))
  expect(staying.map(({ group }) => group.invite)).toEqual([cy.group.invite])
})

test("the invitations of an owner's phone end with it, and another owner's stay", async () => {
  const { world, ben, phone, tablet, lockOutFully } = await losing('owner')
  await world.settled(phone.person.setRole(phone.group.id, idOf(ben), 'owner'))
  await world.visit(ben)
  const invite = ({ person, group }: PersonDevice, name: string, role: Role) =>
    world.settled(person.invite(group.id, { name, role, page }))
  const accept = async ({ link }: { link: string }) => {
    const guest = world.newDevice()
    await world.settled(guest.person.acceptInvitation(link))
    return guest
  }
  const [kept, claimed] = [
    await invite(phone, 'Kept', 'owner'),
    await invite(phone, 'Claimed', 'owner')
  ]
  const honest = await invite(ben, 'Dee', 'member')
  await world.closeAll(1000)
  const accomplice = await accept(claimed)
  await lockOutFully(tablet)
  await expect(accept(kept)).rejects.toMatchObject({ details: { invitation: 'withdrawn' } })
  await world.visit(tablet, 'later')
  expect(await world.visit(accomplice)).not.toContain('later')
  expect(await world.visit(await accept(honest))).toContain('later')
  await world.visit(tablet)
  expect(await rolesAt(tablet)).toEqual(['Ada owner', 'Ben owner', 'Cy member', 'Dee member'])
})

test.each(['owner', 'member', 'viewer'] as const)(
  'an invited %s who is not listed yet locks her phone out, and gets her role',
  async role => {
    const { world, ada } = await flat()
    const { link } = await world.settled(
      ada.person.invite(ada.group.id, { name: 'Dee', role, page })
    )
    await world.closeAll(1000)
    const phone = world.newDevice()
    await world.settled(phone.person.acceptInvitation(link))
    const tablet = await world.link(phone)
    expect(await world.settled(tablet.person.lockOut())).toEqual({ unlockable: [] })
    const code = codeAt(tablet)
    await world.closeAll(1000)
    await world.arrive(ada)
    const [request] = (await ada.people()).lockouts ?? []
    expect(request).toMatchObject({ code, personId: idOf(phone) })
    await world.settled(ada.person.confirmLockout(ada.group.id, request?.id ?? ''))
    await world.visit(ada, 'later')
    expect(await world.visit(tablet)).toEqual(['later'])
    expect(await world.visit(phone)).toEqual([])
    expect(await rolesAt(tablet)).toContain(`Dee ${role}`)
  }
)

test('a request outlasts a change of the link, and lapses when its person is removed', async () => {
  const { world, ada, tablet, lockOut, requestsAt, remove } = await losing('member')
  await lockOut(tablet)
  await world.settled(ada.person.replaceLink(ada.group.id))
  expect(await requestsAt()).toMatchObject([{ code: codeAt(tablet) }])
  await remove(tablet)
  expect(await requestsAt()).toEqual([])
  await world.visit(tablet)
  expect([isRemoved(tablet), codeAt(tablet)]).toEqual([true, undefined])
})

test.for(
  ['the link', 'an invitation', 'a new phone', 'a new phone with a keyring'].flatMap(way =>
    ['before', 'after'].map(lockout => ({ way, lockout }))
  )
)('a removed person who comes back leaves her thief outside: %o', async ({ way, lockout }) => {
  const { world, ada, phone, tablet, lockOut, remove, open, confirm, expectPhoneOut } =
    await losing('member')
  const stolenId = idOf(phone)
  if (lockout === 'before') await lockOut(tablet)
  await remove(tablet)
  await world.visit(tablet)
  if (lockout === 'after') await lockOut(tablet)
  const devices = [tablet]
  if (way === 'the link') tablet.records.groups = [movedBack(tablet.group, ada.group.invite)]
  else if (way === 'an invitation') {
    const { link } = await world.settled(ada.person.invite(ada.group.id, { name: 'Ben', page }))
    await world.settled(tablet.person.acceptInvitation(link))
  } else {
    const added = await world.join('Ben', ada.group.invite)
    if (way === 'a new phone with a keyring') await world.settled(added.person.deviceLink(page))
    devices.unshift(await open(await world.settled(tablet.person.deviceLink(page)), added))
  }
  for (const device of [...devices, ...devices, ada]) await world.visit(device)
  // Which of her keys the roster lists depends on their order, so the stolen one must have no card.
  const cards = await world.settled(currentEntries(await ada.open(), ada.group))
  expect(cards.flatMap(({ texts }) => texts).join()).not.toContain(stolenId)
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(ada, 'news')
  expect(await world.visit(phone)).toEqual(['tea'])
  expect(await world.visit(tablet)).toEqual(['news', 'tea'])
  await confirm(tablet)
  await expectPhoneOut(tablet)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Cy'])
})

test('a new owner whose lockout still waits makes an invitation that outlasts it', async () => {
  const { world, ada, phone, tablet, lockOut } = await losing('member')
  await lockOut(tablet)
  await world.closeAll(1000)
  await world.settled(ada.person.setRole(ada.group.id, idOf(phone), 'owner'))
  const { link } = await world.settled(tablet.person.invite(tablet.group.id, { name: 'Di', page }))
  await world.visit(tablet)
  const guest = world.newDevice()
  await world.settled(guest.person.acceptInvitation(link))
  expect(await world.visit(guest)).toEqual(['tea'])
  await world.visit(phone)
  expect(isRemoved(phone)).toBe(true)
})

test('a lockout ends a key that another device has brought back after her removal', async () => {
  const { world, ada, phone, tablet, lockOut, remove, confirm, expectPhoneOut } =
    await losing('member')
  await remove(tablet)
  for (const device of [phone, tablet]) await world.visit(device)
  await lockOut(tablet)
  for (const device of [phone, tablet])
    device.records.groups = [movedBack(device.group, ada.group.invite)]
  for (const device of [phone, ada, tablet]) await world.visit(device)
  await confirm(tablet)
  await expectPhoneOut(tablet)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Cy'])
})

test.each([
  ['member', 0, 10_000],
  ['viewer', 12, 310_000]
] as const)(
  'an idle owner sees the request of a %s, for %i more requests an hour',
  async (role, cost, waitMs) => {
    const { world, relay, ada, tablet, lockOut } = await losing(role)
    const count = () =>
      [...relay.requests.values()].reduce((sum, each) => sum + each, relay.openedSockets)
    await world.arrive(ada)
    await world.cluster.run(60_000)
    const before = count()
    await world.cluster.run(3_600_000)
    // Any page lists the roster every ten minutes.
    expect(count() - before).toBeLessThanOrEqual(6 + cost)
    await lockOut(tablet)
    await world.cluster.run(waitMs)
    expect((await ada.people()).lockouts).toMatchObject([{ code: codeAt(tablet) }])
  }
)

test.each([
  ['owner', 'a visit'],
  ['member', 'a background sync']
] as const)('a lockout of the %s that began offline goes on at %s', async (role, occasion) => {
  const { world, relay, tablet, lockOut, confirm, expectPhoneOut } = await losing(role)
  relay.isAway = true
  await expect(lockOut(tablet)).rejects.toMatchObject({
    code: 'ERR_MAILBOX',
    outcome: 'indeterminate'
  })
  expect(codeAt(tablet)).toBeDefined()
  await world.closeAll(1000)
  if (occasion === 'a visit') await world.visit(tablet)
  else {
    await world.settled(tablet.person.needsPeer(tablet.group.id))
    await confirm(tablet)
  }
  await expectPhoneOut(tablet)
})

/**
 * Starts `work`, and crashes the device after so many changes of its records or of the relay. Resolves
 * to false if the work ends before that.
 */
async function crashIn(
  { world, relay }: Awaited<ReturnType<typeof losing>>,
  device: PersonDevice,
  steps: number,
  work: Promise<unknown>
): Promise<boolean> {
  const stateNow = () => [device.records.groups, device.records.person, relay.storedBytes]
  let [state, left, hasEnded] = [stateNow(), steps, false]
  void work.then(() => (hasEnded = true))
  await world.cluster.runUntil(() => {
    if (stateNow().some((part, index) => part !== state[index])) left--
    state = stateNow()
    return left === 0 || hasEnded
  }, 60_000)
  device.crash()
  return left === 0
}

test.each(['owner', 'member'] as const)(
  'a lockout of the %s ends after a crash at any step',
  { timeout: 300_000 },
  async role => {
    for (let steps = 1, hasCrashed = true; hasCrashed; steps++) {
      const all = await losing(role)
      const { world, tablet, lockOut, confirm, expectPhoneOut } = all
      hasCrashed = await crashIn(all, tablet, steps, tablet.person.lockOut())
      // Before the first write nothing has begun, and the user calls again.
      if (tablet.records.person.keyrings[0]?.replaces === undefined) await lockOut(tablet)
      await world.visit(tablet)
      if (role === 'member') await confirm(tablet)
      await expectPhoneOut(tablet)
    }
  }
)

test('a tablet is linked again after a crash at any step', { timeout: 300_000 }, async () => {
  for (let steps = 1, hasCrashed = true; hasCrashed; steps++) {
    const all = await losing('owner')
    const { world, tablet, saved, open, lockOutFully, expectPhoneOut } = all
    await world.add(await world.offline(tablet), 'unsent')
    await world.closeAll(1000)
    const fresh = await open(saved)
    await lockOutFully(fresh)
    const link = await world.settled(fresh.person.deviceLink(page))
    hasCrashed = await crashIn(
      all,
      tablet,
      steps,
      tablet.person.linkDevice(link, { confirm: () => true })
    )
    await world.visit(tablet)
    await expectPhoneOut(tablet)
    expect(await world.visit(fresh)).toContain('unsent')
  }
})

test('a sync of the old keyring that is under way in another tab gets no new key', async () => {
  const { world, phone, tablet, saved, lockOutFully } = await losing('owner')
  const { app } = tablet
  const delayed = Promise.withResolvers<void>()
  const otherTab = new DevicePerson({
    ...app.host,
    groups: {
      read: async () => tablet.records.groups,
      update: async change => (tablet.records.groups = change(tablet.records.groups))
    },
    person: {
      read: async () => tablet.records.person,
      update: async change => (tablet.records.person = change(tablet.records.person))
    },
    mailbox: (url, id) => {
      const port = world.relayAt(url).mailbox(id)
      return { ...port, list: digest => delayed.promise.then(() => port.list(digest)) }
    }
  })
  await world.settled(otherTab.setName('Ada L.'))
  const syncing = otherTab.syncKeyring('always')
  await lockOutFully(tablet)
  delayed.resolve()
  await expect(world.settled(syncing)).rejects.toMatchObject({ code: 'ERR_MAILBOX' })
  const old = await world.settled(
    findKeyring(phone.app.host, readDeviceLink(saved) as KeyringAddress)
  )
  expect(JSON.stringify(old)).not.toContain(keyOf(tablet).seed)
  expect(old.keyrings).toHaveLength(1)
})

test('a thief who spoils the old keyring plants no lockout, and stops none', async () => {
  const { world, phone, tablet, lockOutFully, expectPhoneOut } = await losing('owner')
  const { host } = phone.app
  const keyring = keyringOf(phone.records.person, phone.records.groups)
  const lockout = { newKeys: [newKeyPair(host.environment)], strays: [] }
  const groups = keyring.groups.map(entry => ({ ...entry, lockout }))
  const registers = keyring.keyrings.flatMap(address => keyringRegisters(host, address, []))
  for (const register of registers) {
    let { names } = await world.settled(register.read([]))
    for (const isFromLockout of [false, true]) {
      const name = await world.settled(
        register.write(names, { ...keyring, isFromLockout, groups }, host.environment)
      )
      names = [name ?? '']
      await expect(world.settled(tablet.person.syncKeyring('always'))).rejects.toThrow('keyring')
      expect(codeAt(tablet)).toBeUndefined()
    }
  }
  await lockOutFully(tablet)
  await expectPhoneOut(tablet)
})

test.each(['owner', 'member'] as const)(
  'a relay that is restored from a backup does not bring back the phone of the %s',
  async role => {
    const { world, relay, tablet, open, lockOutFully, expectPhoneOut } = await losing(role)
    const backup = relay.snapshot()
    await lockOutFully(tablet)
    const link = await world.settled(tablet.person.deviceLink(page))
    await world.closeAll(1000)
    relay.restart(backup)
    await expectPhoneOut(tablet)
    expect(await world.visit(await open(link))).toEqual(['later', 'tea'])
  }
)

test('a lockout gives the keyring format 2, and the stored person another field', async () => {
  const { world, tablet, lockOutFully } = await losing('owner')
  expect(storedPersonOf(tablet.records.person)).toBe(tablet.records.person)
  await lockOutFully(tablet)
  const address = readDeviceLink(await world.settled(tablet.person.deviceLink(page)))
  const keyring = await world.settled(findKeyring(tablet.app.host, address as KeyringAddress))
  expect(storedKeyringOf(keyring).format).toBe(2)
  const stored = storedPersonOf(tablet.records.person)
  expect(stored).not.toHaveProperty('keyrings')
  expect(personFrom(stored)).toEqual(tablet.records.person)
})
