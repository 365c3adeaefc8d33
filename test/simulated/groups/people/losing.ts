/** A group in which somebody is about to lose her phone, and the steps of her lockout. */
import { expect } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Role } from '../../../../src/groups/api/people.ts'
import { inviteIn } from '../../../../src/groups/people/formats/roster.ts'
import type { KeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { lockoutCodeField } from '../../../../src/groups/people/lockouts/lockout.ts'
import { membershipOf } from '../../../../src/groups/people/records/membership.ts'
import { newestRoster } from '../../../../src/groups/people/rosters/roster-chain.ts'
import { flat, idOf, isRemoved } from './flat.ts'

export const page = 'https://app.example'
export const codeAt = ({ group }: PersonDevice) => lockoutCodeField(group).lockoutCode
export const keyOf = ({ group }: PersonDevice) => membershipOf(group).keys[0] as KeyPair
export const rolesAt = async (device: PersonDevice) =>
  (await device.people()).members.map(({ name, role }) => `${name} ${role}`).toSorted()

/** Ada, the owner, or Ben in another role, has a phone, a tablet and a saved device link. */
export async function losing(role: Role) {
  const all = await flat()
  const { world, ada, ben } = all
  const phone = role === 'owner' ? ada : ben
  await world.visit(phone, 'tea')
  if (role === 'viewer') {
    await world.settled(ada.person.setRole(ada.group.id, idOf(ben), role))
    await world.visit(phone)
  }
  const saved = await world.settled(phone.person.deviceLink(page))
  async function open(link: string, device = world.newDevice()) {
    await world.settled(device.person.linkDevice(link, { confirm: () => true }))
    return device
  }
  const tablet = await open(saved)
  await world.visit(tablet)
  await world.closeAll(1000)
  async function lockOut(device: PersonDevice) {
    const result = await world.settled(device.person.lockOut())
    device.crash()
    return result
  }
  async function requestsAt(owner = ada) {
    await world.arrive(owner)
    return (await owner.people()).lockouts ?? []
  }
  /** Ada grants the request whose code `device` shows. */
  async function confirm(device: PersonDevice) {
    const request = (await requestsAt()).find(({ code }) => code === codeAt(device))
    await world.settled(ada.person.confirmLockout(ada.group.id, request?.id ?? 'no request'))
    await world.visit(ada)
    await world.visit(device)
  }
  /** Takes the lockout of `device` to its end. */
  async function lockOutFully(device: PersonDevice) {
    expect(await lockOut(device)).toEqual({ unlockable: [] })
    if (role !== 'owner') await confirm(device)
  }
  /** Checks that nothing on the phone or in its keyring leads to the link at which `device` is. */
  async function expectPhoneOut(device: PersonDevice) {
    await world.visit(device)
    await world.visit(all.cy, 'later')
    expect(await world.visit(phone, role === 'viewer' ? undefined : 'stolen')).not.toContain(
      'later'
    )
    expect(isRemoved(phone)).toBe(true)
    const items = await world.visit(device)
    expect(items).toContain('later')
    expect(items).not.toContain('stolen')
    expect(codeAt(device)).toBeUndefined()
    const { keys } = membershipOf(phone.group)
    const newest = await world.settled(newestRoster(phone.app.host, phone.group))
    expect(newest && inviteIn(newest.roster, phone.group.invite, keys)).toBeUndefined()
    const known = JSON.stringify(phone.records)
    const [keyring] = device.records.person.keyrings
    for (const secret of [device.group.invite.secret, keyOf(device).seed, keyring?.seed])
      expect(known).not.toContain(secret)
  }
  const steps = { open, lockOut, requestsAt, confirm, lockOutFully, expectPhoneOut }
  return { ...all, ...steps, phone, tablet, saved }
}
