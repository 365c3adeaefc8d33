/** Owners, members and viewers. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Role } from '../../../../src/groups/api/people.ts'
import { isReadOnly } from '../../../../src/store/peer/derived-invites.ts'
import { writeCard } from '../../../../src/groups/people/cards/directory.ts'
import type { Card } from '../../../../src/groups/people/records/host.ts'
import { farewellOf } from '../../../../src/groups/people/keys/farewell.ts'
import { keyringOf } from '../../../../src/groups/people/keyrings/keyring.ts'
import {
  isOwner,
  membershipOf,
  ownersKeyOf,
  rosterOf
} from '../../../../src/groups/people/records/membership.ts'
import { newKeyPair, type KeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { changeRoster } from '../../../../src/groups/people/owners/roster-change.ts'
import { rosterRegisters } from '../../../../src/groups/people/rosters/roster-log.ts'
import { linkIdOf, peopleIn } from '../../../../src/groups/people/formats/roster.ts'
import { sameAsSignatures } from '../../../../src/groups/people/keys/same-person.ts'
import { rosterOfFormatOne } from '../../../stories/people/earlier-groups.ts'
import { flat, idOf, isRemoved } from './flat.ts'
import { storedGroupOf } from '../../../../src/groups/people/records/stored-form.ts'
import { storedKeyringOf } from '../../../../src/groups/people/keyrings/keyring-format.ts'

const keyOf = ({ group }: PersonDevice) => membershipOf(group).keys[0] as KeyPair
const rolesAt = async (device: PersonDevice) =>
  (await device.people()).members.map(({ name, role }) => `${name} ${role}`).toSorted()

/** Ada and Ben own the flat, and Cy is a member. */
async function twoOwners(relays?: string[]) {
  const all = await flat(relays)
  const { world, ada, ben, cy } = all
  const setRole = (device: PersonDevice, role: Role, by = ada) =>
    world.settled(by.person.setRole(by.group.id, idOf(device), role))
  /** Writes a card as a modified page can. */
  async function forgeCard(by: PersonDevice, card: Partial<Card> & Pick<Card, 'person'>) {
    const peer = await world.arrive(by)
    const [name, link] = [{ text: '', version: 0 }, linkIdOf(by.group.invite)]
    await world.settled(writeCard(peer, { format: 1, name, device: 'forged', link, ...card }))
    await world.visit(by)
  }
  /** Signs a roster with a key that `forger` has kept, as a modified page can. */
  async function forgeRoster(forger: PersonDevice, key: KeyPair, victim: PersonDevice) {
    const { invite } = victim.group
    const { host } = forger.app
    const plan = { owner: idOf(forger), people: [forger, victim].map(idOf), relays: invite.relays }
    const roster = rosterOfFormatOne(invite, [], plan, host.environment)
    const place = { signer: key.id, relays: invite.relays }
    for (const register of rosterRegisters(host, forger.group, { ...place, key })) {
      const { names } = await world.settled(register.read([]))
      expect(await world.settled(register.append(names, roster))).toBeDefined()
    }
  }
  await setRole(ben, 'owner')
  for (const device of [ada, ben, cy]) await world.visit(device)
  return { ...all, setRole, forgeCard, forgeRoster }
}

test('a second owner removes a member while the first is away, and a member changes nothing', async () => {
  const { world, ada, ben, cy, remove, setRole } = await twoOwners()
  const dee = await world.join('Dee', ben.group.invite)
  expect(await rolesAt(dee)).toEqual(['Ada owner', 'Ben owner', 'Cy member', 'Dee member'])
  expect([ada, ben, cy].map(({ group }) => isOwner(group))).toEqual([true, true, false])
  await expect(setRole(cy, 'owner', cy)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  expect(ownersKeyOf(cy.group)).toBeUndefined()
  await remove(cy, ben)
  await world.visit(ben, 'tea')
  expect(await world.visit(ada)).toEqual(['tea'])
  expect(await world.visit(cy)).toEqual([])
  expect(isRemoved(cy)).toBe(true)
})

test('a group keeps an owner, and a wrong call changes nothing', async () => {
  const { world, ada, ben, remove, setRole } = await twoOwners()
  await setRole(ben, 'member')
  const { invite, id } = ada.group
  await expect(setRole(ada, 'member')).rejects.toMatchObject({ code: 'ERR_USAGE' })
  await expect(setRole(ada, 'viewer')).rejects.toMatchObject({ code: 'ERR_USAGE' })
  await expect(remove(ada)).rejects.toMatchObject({ code: 'ERR_USAGE' })
  await expect(setRole(ben, 'admin' as Role)).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  await expect(
    world.settled(ada.person.setRole(id, invite.roster ?? '', 'owner'))
  ).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
  await setRole(ben, 'member')
  expect(ada.group.invite).toEqual(invite)
})

test('a viewer is listed, follows each link, and gets no link that writes', async () => {
  const { world, ada, ben, cy, remove, setRole, modifiedPage } = await twoOwners()
  await setRole(cy, 'viewer')
  await world.visit(ada, 'tea')
  expect(await world.visit(cy)).toEqual(['tea'])
  expect(isReadOnly(cy.group.invite)).toBe(true)
  await expect(world.add(await cy.open(), 'rum')).rejects.toMatchObject({ code: 'ERR_READ_ONLY' })
  await world.add(await modifiedPage(), 'gin')
  await remove(ben)
  await world.settled(ada.person.replaceLink(ada.group.id))
  expect(await world.visit(ada, 'milk')).toEqual(['milk', 'tea'])
  expect(await world.visit(cy)).toEqual(['milk', 'tea'])
  expect(await rolesAt(cy)).toEqual(['Ada owner', 'Cy viewer'])
  expect(JSON.stringify(cy.records)).not.toContain(ada.group.invite.secret)

  await setRole(cy, 'member')
  await world.visit(cy, 'jam')
  expect(await world.visit(ada)).toEqual(['jam', 'milk', 'tea'])
  await setRole(cy, 'viewer')
  await remove(cy)
  await world.visit(ada, 'oil')
  expect(await world.visit(cy)).not.toContain('oil')
  expect(isRemoved(cy)).toBe(true)
})

test("a removed owner's key leads no device that has visited since", async () => {
  const { world, ada, ben, cy, remove, forgeRoster } = await twoOwners()
  const kept = ownersKeyOf(ben.group) as KeyPair
  await remove(ben)
  await world.visit(cy)
  await forgeRoster(ben, kept, cy)
  await world.visit(cy)
  expect(cy.group.invite).toEqual(ada.group.invite)
})

test('a removed owner can mislead a device that has not visited since', async () => {
  const { world, ben, cy, remove, forgeRoster } = await twoOwners()
  await remove(ben)
  await forgeRoster(ben, ownersKeyOf(ben.group) as KeyPair, cy)
  await world.visit(cy)
  expect(cy.group.invite.roster).toBe(idOf(ben))
})

test('the key and the link of an owner who steps down are replaced at the next visit of an owner', async () => {
  const { world, ada, ben, cy, setRole } = await twoOwners()
  await setRole(ada, 'member')
  const made = ada.group.invite
  expect(ownersKeyOf(ada.group)).toBeUndefined()
  // A newcomer finds the roster, though no owner has visited yet.
  expect(await rolesAt(await world.join('Dee', made))).toContain('Ben owner')
  for (const device of [ben, ben, ada, cy]) await world.visit(device)
  expect(ben.group.invite.roster).not.toBe(made.roster)
  expect(rosterOf(ben.group)?.replaces[0]).toBe(linkIdOf(made))
  expect([ada.group.invite, cy.group.invite]).toEqual([ben.group.invite, ben.group.invite])
  expect(await rolesAt(cy)).toEqual(['Ada member', 'Ben owner', 'Cy member', 'Dee member'])
})

test('of two owners who remove each other at once, exactly one stays', async () => {
  const { world, ada, ben, cy } = await twoOwners()
  const results = await world.settled(
    Promise.allSettled([
      ada.person.remove(ada.group.id, idOf(ben)),
      ben.person.remove(ben.group.id, idOf(ada))
    ])
  )
  const [winner, loser] = results[0].status === 'fulfilled' ? [ada, ben] : [ben, ada]
  expect(results.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { code: 'ERR_FORBIDDEN' } }
  ])
  await world.visit(cy)
  expect([isRemoved(winner), isRemoved(loser)]).toEqual([false, true])
  expect(cy.group.invite).toEqual(winner.group.invite)
})

test('a fork keeps the people whom both owners list, each with her lower role', async () => {
  const { world, relay, ada, ben, cy, remove, setRole } = await twoOwners()
  const dee = await world.join('Dee', ada.group.invite)
  const eli = await world.join('Eli', ada.group.invite)
  for (const device of [ada, ben]) await world.visit(device)
  const backup = relay.snapshot()
  await remove(dee)
  await world.closeAll(1000)
  relay.restart(backup)
  await setRole(cy, 'viewer', ben)
  await remove(eli, ben)
  for (const device of [ada, ben, cy, dee]) await world.visit(device)
  expect(ben.group.invite).toEqual(ada.group.invite)
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben owner', 'Cy viewer'])
  expect([isReadOnly(cy.group.invite), isRemoved(dee)]).toEqual([true, true])
})

test('a card that only one key has signed hides nobody, and neither does a forged farewell', async () => {
  const { world, ada, ben, cy, setRole, forgeCard } = await twoOwners()
  const dee = await world.join('Dee', ada.group.invite)
  const [own = ''] = sameAsSignatures(keyOf(cy), keyOf(dee))
  await forgeCard(cy, { person: idOf(dee), sameAs: idOf(ada) })
  await forgeCard(cy, { person: idOf(cy), sameAs: idOf(dee), signatures: [own, own] })
  await forgeCard(cy, {
    person: idOf(ben),
    farewells: [{ ...farewellOf(keyOf(cy)), id: idOf(ben) }]
  })
  await setRole(dee, 'owner')
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben owner', 'Cy member', 'Dee owner'])
})

test('a forged card takes no role that the first call gives to somebody else', async () => {
  const { world, ada, ben, cy } = await flat()
  const [forger, victim] = idOf(ben) < idOf(cy) ? [ben, cy] : [cy, ben]
  const card: Card = {
    format: 1,
    person: idOf(victim),
    sameAs: idOf(forger),
    name: { text: '', version: 0 },
    device: 'forged',
    link: linkIdOf(ada.group.invite)
  }
  await world.settled(writeCard(await world.arrive(forger), card))
  await world.visit(forger)
  await world.settled(ada.person.setRole(ada.group.id, idOf(victim), 'owner'))
  for (const device of [victim, forger]) await world.visit(device)
  expect([victim, forger].map(({ group }) => isOwner(group))).toEqual([true, false])
})

test('two keys of one person are one member, and both lose the right to write', async () => {
  const { world, ada, cy, setRole } = await twoOwners()
  const tablet = await world.join('Cy', ada.group.invite)
  const further = idOf(tablet)
  await world.link(cy, tablet)
  for (const device of [cy, tablet, ada]) await world.visit(device)
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben owner', 'Cy member'])
  expect((await ada.people()).personOf(further)?.id).toBe(idOf(cy))
  await setRole(cy, 'viewer')
  for (const device of [cy, tablet]) await world.visit(device)
  expect([cy, tablet].map(({ group }) => isReadOnly(group.invite))).toEqual([true, true])
})

test('a former id is an alias, and no card brings its key back', async () => {
  const { world, ada, ben, cy, remove, forgeCard } = await twoOwners()
  const [lost, { id }] = [idOf(cy), newKeyPair(ada.app.host.environment)]
  await world.settled(
    changeRoster(
      ada.app.host,
      ada.group.id,
      plan => ({ ...plan, people: [...plan.people, { id, role: 'member', formerIds: [lost] }] }),
      false
    )
  )
  expect(peopleIn(rosterOf(ada.group))).not.toContain(lost)
  await forgeCard(ben, { person: lost })
  await world.visit(ada)
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben owner', 'Cy member'])
  expect((await ada.people()).personOf(lost)).toMatchObject({ id, formerIds: [lost] })
  await remove(cy)
  expect(peopleIn(rosterOf(ada.group))).toEqual([ada, ben].map(idOf))
})

test("an owner's new device is an owner, and no keyring has the owners' key", async () => {
  const { world, relay, ada, ben, cy, remove } = await twoOwners()
  const phone = await world.link(ben)
  expect(isOwner(phone.group)).toBe(true)
  const keyring = keyringOf(ben.records.person, ben.records.groups)
  expect(JSON.stringify(keyring)).not.toContain(ownersKeyOf(ben.group)?.seed)
  await world.visit(phone)
  await world.closeAll(1000)
  relay.restart(new Map())
  await remove(cy, phone)
  await world.visit(ada)
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben owner'])
})

test('a roster of format 2 is stored in no field that has rosters of format 1', async () => {
  const { world, ada, ben, cy, remove } = await twoOwners()
  await remove(cy)
  for (const device of [ada, ben, cy]) {
    await world.visit(device)
    const { link, forwards = [] } = storedGroupOf(device.group).membership ?? {}
    const [entry] = storedKeyringOf(keyringOf(device.records.person, device.records.groups)).groups
    expect(link?.seen).toEqual([])
    expect(link?.seenTwo).toHaveLength(1)
    expect([link, entry, ...forwards].flatMap(each => each?.roster ?? [])).toEqual([])
  }
})

test('an owner hands over, moves to another relay, and one of two owners may forget', async () => {
  const { world, ada, ben, cy, setRole } = await twoOwners()
  const forget = (device: PersonDevice) =>
    world.settled(device.person.beforeForget(device.group.id))
  await setRole(cy, 'viewer')
  await world.settled(ada.person.moveToRelays(ada.group.id, 'https://next.example'))
  await world.visit(ada, 'tea')
  expect(await world.visit(cy)).toEqual(['tea'])
  await world.settled(ada.person.handOver(ada.group.id, idOf(cy)))
  for (const device of [ada, cy]) await expect(forget(device)).resolves.toBeUndefined()
  for (const device of [cy, cy]) await world.visit(device)
  expect(await world.visit(ben)).toEqual(['tea'])
  expect(ben.group.invite.relays).toEqual(['https://next.example'])
  expect(await rolesAt(ben)).toEqual(['Ada member', 'Ben owner', 'Cy owner'])
})
