/** A lockout reaches the groups that only the lost phone has, also if it began offline or crashed. */
import { expect, test } from 'vitest'
import { PeopleWorld, visitMs } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { newKeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import {
  keepsLostDeviceField,
  lockoutCodeField
} from '../../../../src/groups/people/lockouts/lockout.ts'
import { linkIdOf } from '../../../../src/groups/people/formats/roster.ts'
import type { KnownGroup } from '../../../../src/groups/people/records/host.ts'
import {
  membershipOf,
  movedTo,
  withMembership
} from '../../../../src/groups/people/records/membership.ts'
import {
  groupFrom,
  personFrom,
  storedGroupOf,
  storedPersonOf,
  type StoredGroup
} from '../../../../src/groups/people/records/stored-form.ts'
import { isRemoved, relayUrl } from './flat.ts'

const otherUrl = 'https://other.example'

/** Ada has "Home" on her phone and her laptop. Only her phone has "Diary", which Ben is in too. */
async function diary(role: 'owner' | 'member', homeRelays = [relayUrl], diaryRelays = [relayUrl]) {
  const world = new PeopleWorld('a diary')
  const phone = await world.join('Ada', world.newInvite(homeRelays), 'owner')
  const laptop = await world.link(phone)
  await world.visit(laptop)
  const home = phone.group
  const invite = world.newInvite(diaryRelays)
  const founder = role === 'member' ? await world.join('Ben', invite, 'owner') : undefined
  // With two relays, the phone tells only the second one of "Diary".
  world.relayAt(relayUrl).isAway = homeRelays.length > 1
  phone.add(founder?.group.invite ?? invite, role)
  phone.records.groups = [phone.records.groups[1] as KnownGroup, home]
  await world.visit(phone)
  await world.settled(phone.person.syncKeyring('always'))
  await world.closeAll(1000)
  const ben = founder ?? (await world.join('Ben', phone.group.invite))
  const lockOut = () => world.settled(laptop.person.lockOut())
  async function beginOffline(): Promise<void> {
    for (const relay of world.relays.values()) relay.isAway = true
    await expect(lockOut()).rejects.toMatchObject({ code: 'ERR_MAILBOX', outcome: 'indeterminate' })
    await world.closeAll(1000)
  }
  async function expectPhoneOut(): Promise<void> {
    await world.closeAll(1000)
    expect(laptop.records.groups).toHaveLength(2)
    if (role === 'member') {
      await world.arrive(ben)
      const { lockouts = [] } = await ben.people()
      const { lockoutCode } = lockoutCodeField(laptop.records.groups[1] as KnownGroup)
      expect(lockouts).toMatchObject([{ code: lockoutCode }])
      await world.settled(ben.person.confirmLockout(ben.group.id, lockouts[0]?.id ?? ''))
    }
    await world.visit(ben, 'later')
    expect([await world.visit(phone), isRemoved(phone)]).toEqual([[], true])
    laptop.records.groups = laptop.records.groups.toReversed()
    expect(await world.visit(laptop)).toEqual(['later'])
    expect(laptop.records.person.unreadKeyrings).toBeUndefined()
  }
  /** The thief writes this record of his into the old keyring. */
  async function plant(group: KnownGroup): Promise<void> {
    phone.records.groups = [group]
    await world.settled(phone.person.syncKeyring('always'))
  }
  return { world, phone, laptop, ben, home, lockOut, beginOffline, expectPhoneOut, plant }
}

test.each([
  ['owner', 'a second call'],
  ['owner', 'a visit of another group'],
  ['member', 'a second call'],
  ['member', 'a visit of another group']
] as const)('an offline lockout reaches the group of its %s at %s', async (role, occasion) => {
  const { world, laptop, lockOut, beginOffline, expectPhoneOut } = await diary(role)
  await beginOffline()
  if (occasion === 'a second call') expect(await lockOut()).toEqual({ unlockable: [] })
  else await world.visit(laptop)
  await expectPhoneOut()
})

test('a lockout is not done while one of two relays is away, and goes on when it is back', async () => {
  const both = [relayUrl, otherUrl]
  const { world, laptop, expectPhoneOut } = await diary('owner', both, [otherUrl])
  world.relayAt(otherUrl).isAway = true
  // The phone could still meet a member of "Home" at the relay that lacks the new roster.
  for (let call = 0; call < 2; call++)
    await expect(world.settled(laptop.person.lockOut({ force: true }))).rejects.toMatchObject({
      outcome: 'indeterminate'
    })
  await world.closeAll(1000)
  await world.visit(laptop)
  await expectPhoneOut()
})

test('a lockout names a relay that only the old keyring uses, and goes on when it is back', async () => {
  const both = [relayUrl, otherUrl]
  const { world, laptop, lockOut, expectPhoneOut } = await diary('owner', both, [otherUrl])
  await world.settled(laptop.person.moveToRelays(laptop.group.id, relayUrl))
  world.relayAt(otherUrl).isAway = true
  expect(await lockOut()).toEqual({ unlockable: [], unreadRelays: [otherUrl] })
  await world.closeAll(1000)
  await world.visit(laptop)
  await expectPhoneOut()
})

test('a group that the phone has founded and never opened is locked out by force', async () => {
  const { world, phone, laptop, lockOut } = await diary('owner')
  phone.add(world.newInvite([relayUrl]), 'owner')
  await world.settled(phone.person.syncKeyring('always'))
  await expect(lockOut()).rejects.toMatchObject({ details: { needsForce: true } })
  expect(await world.settled(laptop.person.lockOut({ force: true }))).toEqual({ unlockable: [] })
  expect(laptop.records.groups).toHaveLength(3)
  for (const { invite } of laptop.records.groups)
    expect(JSON.stringify(phone.records)).not.toContain(invite.secret)
})

test('a lockout at an emptied relay goes on once the phone has refilled its keyring', async () => {
  const { world, phone, laptop, ben, lockOut, expectPhoneOut } = await diary('owner')
  world.relayAt(relayUrl).restart(new Map())
  expect(await lockOut()).toEqual({ unlockable: [], unreadRelays: [relayUrl] })
  for (const device of [ben, phone, laptop]) await world.visit(device)
  await expectPhoneOut()
})

test('a keyring that the thief has made unreadable stops no lockout, and is named', async () => {
  const { world, phone, laptop, home, lockOut, plant } = await diary('owner')
  const saved = await world.settled(phone.person.deviceLink('https://app.example'))
  await plant({ ...home, name: 'too long'.repeat(1000) }).catch(() => undefined)
  await expect(
    world.settled(world.newDevice().person.linkDevice(saved, { confirm: () => true }))
  ).rejects.toMatchObject({ details: { deviceLink: 'unreadable' } })
  expect(await lockOut()).toEqual({ unlockable: [], unreadRelays: [relayUrl] })
  expect(laptop.group.invite.cluster).not.toBe(home.invite.cluster)
})

test('a lockout that was stored half done goes on', async () => {
  const { world, phone, laptop, beginOffline, expectPhoneOut } = await diary('owner')
  const [old] = phone.records.person.keyrings
  await beginOffline()
  const unread = `[{"id":"${old?.id}","seed":"${old?.seed}","relays":["${relayUrl}"],"isFound":false}]`
  const fields = `{"isLockoutDue":true,"lostLink":"${'0'.repeat(32)}"}`
  const { person } = laptop.records
  laptop.records.person = personFrom({
    ...storedPersonOf({ ...person, unreadKeyrings: undefined }),
    ...(JSON.parse(`{"unreadKeyrings":${unread}}`) as object)
  })
  const stored = storedGroupOf(withMembership(laptop.group, { isLockoutDue: undefined }))
  const membership = stored.membership && {
    ...stored.membership,
    ...(JSON.parse(fields) as object)
  }
  laptop.records.groups = [groupFrom<KnownGroup>({ ...stored, ...(membership && { membership }) })]
  expect(await world.settled(laptop.person.lockOut())).toEqual({ unlockable: [laptop.group.id] })
  expect(lockoutCodeField(laptop.group)).toEqual({})
  await expectPhoneOut()
})

test('a device without groups does not take an offline lockout for done', async () => {
  const { laptop, beginOffline, lockOut } = await diary('owner')
  laptop.records.groups = []
  await beginOffline()
  await lockOut()
  expect(laptop.records.groups).toHaveLength(2)
})

/** Crashes the device after so many changes of its records. False if `work` ends before that. */
async function crashIn(
  world: PeopleWorld,
  device: PersonDevice,
  steps: number,
  work: Promise<unknown>
): Promise<boolean> {
  const { records } = device
  let [{ groups, person }, left, hasEnded] = [records, steps, false]
  void work.then(() => (hasEnded = true))
  await world.cluster.runUntil(() => {
    if (groups !== records.groups || person !== records.person) left--
    ;({ groups, person } = records)
    return left === 0 || hasEnded
  }, 15 * visitMs)
  device.crash()
  return left === 0
}

test.each(['owner', 'member'] as const)(
  'an offline lockout reaches the group of its %s after a crash at any later step',
  { timeout: 300_000 },
  async role => {
    for (let steps = 1, hasCrashed = true; hasCrashed; steps++) {
      const { world, laptop, beginOffline, expectPhoneOut } = await diary(role)
      await beginOffline()
      hasCrashed = await crashIn(world, laptop, steps, laptop.person.lockOut())
      await world.visit(laptop)
      await expectPhoneOut()
    }
  }
)

test('a link that the thief plants after the lockout has begun gets no data, and is named', async () => {
  const { world, laptop, home, lockOut, beginOffline, plant } = await diary('owner')
  await world.add(await world.offline(laptop), 'unsent')
  await beginOffline()
  const roster = newKeyPair(laptop.app.host.environment).id
  const invite = { ...world.newInvite([relayUrl]), roster }
  await plant(movedTo(home, invite))
  expect(await lockOut()).toEqual({ unlockable: [laptop.group.id] })
  expect(keepsLostDeviceField(laptop.group)).toEqual({ keepsLostDevice: true })
  expect(await world.visit(laptop)).toEqual(['unsent'])
  expect(JSON.stringify(laptop.records)).not.toContain(invite.secret)
})

test("a planted group that claims to replace one of hers gets none of that group's data", async () => {
  const { world, phone, laptop, ben, lockOut, beginOffline, plant } = await diary('member')
  await world.settled(laptop.person.syncKeyring('always'))
  await beginOffline()
  const { invite } = ben.group
  const thiefs = phone.person.own({
    id: 'thief',
    name: '',
    invite: world.newInvite([relayUrl]),
    movingFrom: []
  })
  const replaced = [`${invite.roster} ${linkIdOf(invite)}`]
  await plant(withMembership(thiefs, { replaced, former: [invite.cluster] }))
  await lockOut()
  await world.settled(laptop.person.syncKeyring('always'))
  expect(laptop.records.groups[1]?.invite).toEqual(invite)
})

test('a key that only the phone has in a group of both is locked out too', async () => {
  const { world, phone, laptop, ben, lockOut, beginOffline, expectPhoneOut } = await diary('member')
  laptop.add(ben.group.invite)
  await world.settled(laptop.app.open(laptop.records.groups[1]?.id ?? ''))
  await world.cluster.run(visitMs)
  await beginOffline()
  await lockOut()
  expect(membershipOf(laptop.records.groups[1] as KnownGroup).lockout?.strays).toEqual(
    membershipOf(phone.group).keys
  )
  await expectPhoneOut()
})

test('a group that is found in the background says if it keeps the phone', async () => {
  const { world, phone, laptop, beginOffline } = await diary('owner')
  const ownerless = world.newInvite([relayUrl])
  await world.join('Dee', ownerless)
  phone.add(ownerless)
  phone.records.groups = phone.records.groups.toReversed()
  await world.visit(phone)
  await world.settled(phone.person.syncKeyring('always'))
  await beginOffline()
  await world.visit(laptop)
  const { groups } = laptop.records
  const kept = groups.filter(group => keepsLostDeviceField(group).keepsLostDevice)
  expect(groups).toHaveLength(3)
  expect(kept.map(({ invite }) => invite)).toEqual([ownerless])
  const relinked = kept.map(group => movedTo(group, world.newInvite([relayUrl])))
  expect(relinked.map(keepsLostDeviceField)).toEqual([{}])
})

test('a stored group says that it keeps the phone', () => {
  const link = '{"cluster":"c","seen":[],"keepsLostDevice":true}'
  const membership = `{"format":1,"keys":[],"former":[],"replaced":[],"logs":[],"mergedIds":[],"label":{"text":"","version":0},"forwards":[],"erasing":[],"link":${link}}`
  const stored = `{"id":"1","name":"","invite":{"cluster":"c","secret":"s","relays":[]},"movingFrom":[],"membership":${membership}}`
  const group = groupFrom<KnownGroup>(JSON.parse(stored) as StoredGroup)
  expect(keepsLostDeviceField(group)).toEqual({ keepsLostDevice: true })
})
