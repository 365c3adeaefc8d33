/** Personal invitations: who gets in by one, and who does not. */
import { expect, test } from 'vitest'
import { partsOnlyAtRelay } from '../../../../src/groups/browser/people/relay-switch-off.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Role } from '../../../../src/groups/api/people.ts'
import { isReadOnly } from '../../../../src/store/peer/derived-invites.ts'
import { readInvitationLink } from '../../../../src/groups/people/invitations/invitation-link.ts'
import {
  ownedInvitations,
  type OwnedInvitation
} from '../../../../src/groups/people/formats/invitation-list.ts'
import {
  claimOf,
  InvitationRegister,
  offerOf,
  secretsOf,
  termsOf,
  type Offer
} from '../../../../src/groups/people/invitations/invitation-register.ts'
import { invitationsOf } from '../../../../src/groups/people/invitations/invitation-sync.ts'
import { isJoining } from '../../../../src/groups/people/joining.ts'
import {
  isOwner,
  membershipOf,
  ownersKeyOf,
  rosterOf
} from '../../../../src/groups/people/records/membership.ts'
import { newKeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { unsentEditsOf } from '../../../../src/groups/people/edits/unsent-edits.ts'
import { flat, idOf, isRemoved, relayUrl } from './flat.ts'

const page = 'https://app.example'
const dayMs = 86_400_000
const ended = (invitation: string) => ({ code: 'ERR_INVITE', details: { invitation } })
const rolesAt = async (device: PersonDevice) =>
  (await device.people()).members.map(({ name, role }) => `${name} ${role}`).toSorted()
const invitedAt = async (device: PersonDevice) =>
  (await device.people()).invitations?.map(({ name }) => name)

async function inviting(relays?: string[]) {
  const all = await flat(relays)
  const { world, ada } = all
  const invite = (name: string, role: Role = 'member', by = ada) =>
    world.settled(by.person.invite(by.group.id, { name, role, page }))
  async function accept({ link }: { link: string }, device = world.newDevice()) {
    await world.settled(device.person.acceptInvitation(link))
    return device
  }
  const withdraw = ({ id }: { id: string }, by = ada) =>
    world.settled(by.person.withdraw(by.group.id, id))
  const replaceLink = () => world.settled(ada.person.replaceLink(ada.group.id))
  /** The register of an invitation, as a modified page with its link can use it. */
  function registerOf({ link }: { link: string }) {
    const { secret, relay } = readInvitationLink(link)
    const { guest, access } = secretsOf(secret)
    return {
      guest,
      register: new InvitationRegister(world.newDevice().app.host, { access, relay })
    }
  }
  await world.visit(ada, 'tea')
  return { ...all, invite, accept, withdraw, replaceLink, registerOf }
}

test('a guest comes with nobody online, once, and under the name that the owner gave', async () => {
  const { world, ada, ben, invite, accept } = await inviting()
  const invitation = await invite('Dee')
  const { invite: link } = ada.group
  await invite('Eli')
  expect(ada.group.invite).toEqual(link)
  expect(invitation.link).not.toContain(link.secret)
  expect(JSON.stringify(ada.records)).not.toContain(readInvitationLink(invitation.link).secret)
  await world.visit(ben)
  expect(await invitedAt(ben)).toEqual(['Dee', 'Eli'])
  await world.closeAll(1000)

  const dee = await accept(invitation)
  expect(await world.visit(dee, 'jam')).toEqual(['jam', 'tea'])
  await accept(invitation, dee)
  expect(dee.records.groups).toHaveLength(1)
  await expect(accept(invitation)).rejects.toMatchObject(ended('used'))
  expect(await world.visit(ada)).toEqual(['jam', 'tea'])
  expect(await invitedAt(ada)).toEqual(['Eli'])
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben member', 'Cy member', 'Dee member'])
  expect(ada.group.invite).toEqual(link)
})

test('an owner whose page is open sees the guest arrive', async () => {
  const { world, ada, invite, accept } = await inviting()
  await world.arrive(ada)
  const invitation = await invite('Gran', 'viewer')
  await world.cluster.run(60_000)
  await accept(invitation)
  await world.cluster.run(30_000)
  expect(await invitedAt(ada)).toEqual([])
  expect(await rolesAt(ada)).toContain('Gran viewer')
})

test('an invited viewer gets no link that writes, and follows a removal', async () => {
  const { world, ada, cy, invite, accept, remove } = await inviting()
  const invitation = await invite('Gran', 'viewer')
  await world.closeAll(1000)
  const gran = await accept(invitation)
  expect(isReadOnly(gran.group.invite)).toBe(true)
  expect(JSON.stringify(gran.records)).not.toContain(ada.group.invite.secret)
  await remove(cy)
  await world.visit(ada, 'jam')
  expect(await world.visit(gran)).toEqual(['jam', 'tea'])
  expect(await rolesAt(gran)).toEqual(['Ada owner', 'Ben member', 'Gran viewer'])
})

test("an invited owner is one after an owner's next visit", async () => {
  const { world, ada, cy, invite, accept, remove } = await inviting()
  const invitation = await invite('Dee', 'owner')
  await world.closeAll(1000)
  const dee = await accept(invitation)
  await world.visit(dee)
  expect(isOwner(dee.group)).toBe(false)
  await expect(remove(cy, dee)).rejects.toThrow('when an owner next opens the group')
  await world.visit(ada)
  await world.visit(dee)
  await remove(cy, dee)
  expect(await rolesAt(dee)).toEqual(['Ada owner', 'Ben member', 'Dee owner'])
})

test('an invitation works after the link has changed, and a removed person reads no name', async () => {
  const { world, ada, cy, invite, accept, remove } = await inviting()
  const invitation = await invite('Dorothea')
  await remove(cy)
  await world.visit(ada, 'jam')
  expect(JSON.stringify(rosterOf(ada.group))).not.toContain('Dorothea')
  expect(await world.visit(await accept(invitation))).toEqual(['jam', 'tea'])
})

test.for([1, 2, 3, 4])('of two devices that race, exactly one gets in (%i)', async delay => {
  const { world, invite, accept } = await inviting()
  const { link } = await invite('Dee')
  const devices = [world.newDevice(), world.newDevice()] as const
  const first = devices[0].person.acceptInvitation(link)
  first.catch(() => undefined)
  await world.cluster.run(delay)
  await Promise.allSettled([accept({ link }, devices[1]), world.settled(first)])
  expect(devices.flatMap(({ records }) => records.groups)).toHaveLength(1)
  expect(devices.flatMap(({ records }) => records.person.claims ?? [])).toEqual([])
})

test('a crash at any step of a claim leaves the group, or an invitation that still works', async () => {
  const { world, invite, accept } = await inviting()
  const outcomes = new Set<string>()
  const claim = { isDone: false }
  for (let events = 1; !claim.isDone; events++) {
    const invitation = await invite(`Guest ${events}`)
    await world.closeAll(1000)
    const guest = world.newDevice()
    void guest.person.acceptInvitation(invitation.link).then(() => (claim.isDone = true))
    const last = world.cluster.time.happened + events
    await world.cluster.runUntil(() => world.cluster.time.happened >= last, 5000)
    await world.closeAll(1000)
    const hadGroup = guest.records.groups.length > 0
    await world.settled(guest.person.resumeClaims())
    const hasGroup = guest.records.groups.length > 0
    outcomes.add(hadGroup ? 'joined' : hasGroup ? 'resumed' : 'unused')
    if (!hasGroup) await accept(invitation)
  }
  expect([...outcomes].toSorted()).toEqual(['joined', 'resumed', 'unused'])
})

test('a withdrawn invitation is worthless, moves nobody, and stays so at a restored relay', async () => {
  const { world, relay, ada, invite, accept, withdraw } = await inviting()
  const invitation = await invite('Dee')
  const [link, backup] = [ada.group.invite, relay.snapshot()]
  await withdraw(invitation)
  await withdraw(invitation)
  expect(await invitedAt(ada)).toEqual([])
  expect(ada.group.invite).toEqual(link)
  await expect(accept(invitation)).rejects.toMatchObject(ended('withdrawn'))
  await world.closeAll(1000)
  relay.restart(backup)
  await world.visit(ada)
  await expect(accept(invitation)).rejects.toMatchObject(ended('withdrawn'))
  await expect(withdraw({ id: 'other' })).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
})

test('a guest who has come cannot be withdrawn, and once removed she stays out', async () => {
  const { world, ada, invite, accept, withdraw, remove, replaceLink } = await inviting()
  const invitation = await invite('Dee')
  await world.closeAll(1000)
  const dee = await accept(invitation)
  await world.visit(dee)
  await remove(dee)
  await expect(withdraw(invitation)).rejects.toMatchObject({ code: 'ERR_CONFLICT' })
  await replaceLink()
  await world.visit(ada, 'jam')
  expect(await world.visit(dee)).toEqual(['tea'])
  expect([isRemoved(dee), isJoining(dee.group)]).toEqual([true, false])
  await expect(accept(invitation, dee)).rejects.toMatchObject(ended('used'))
})

test("an invitation expires, and an owner's visit takes the link out of its register", async () => {
  const { world, ada, invite, accept, registerOf } = await inviting()
  const invitation = await invite('Dee')
  await world.closeAll(15 * dayMs)
  await expect(accept(invitation)).rejects.toMatchObject(ended('expired'))
  await world.visit(ada)
  expect(await invitedAt(ada)).toEqual([])
  const { document } = await world.settled(registerOf(invitation).register.read())
  expect(document).toEqual({ format: 1, state: 'expired' })
})

test.each([-100, 100])('a date that is off by %i days moves no expiry', async days => {
  const { world, ada, invite, accept } = await inviting()
  const wrongPhone = () => {
    const phone = world.newDevice()
    phone.clock.wallSkewMs = days * dayMs
    return phone
  }
  ada.clock.wallSkewMs = days * dayMs
  const [first, second] = [await invite('Dee'), await invite('Eve')]
  await world.closeAll(13 * dayMs)
  ada.clock.wallSkewMs = 2 * days * dayMs
  await world.visit(ada)
  expect(await world.visit(await accept(first, wrongPhone()))).toContain('tea')
  await world.closeAll(2 * dayMs)
  await expect(accept(second, wrongPhone())).rejects.toMatchObject(ended('expired'))
  await world.visit(ada)
  expect(await invitedAt(ada)).toEqual([])
})

test('an owner whose date is ahead withdraws again what a restored relay has reopened', async () => {
  const { world, relay, ada, invite, accept, withdraw, replaceLink } = await inviting()
  const invitation = await invite('Dee')
  await withdraw(invitation)
  ada.clock.wallSkewMs = 100 * dayMs
  await replaceLink()
  await world.closeAll(1000)
  relay.restart(new Map())
  await world.visit(ada)
  await expect(accept(invitation)).rejects.toMatchObject(ended('withdrawn'))
})

test("a removed owner's invitations end, and she can claim no other", async () => {
  const { world, ada, ben, invite, accept, remove } = await inviting()
  await world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
  const ofAda = await invite('Dee')
  const [kept, claimed] = [
    await invite('Ben again', 'owner', ben),
    await invite('Too', 'owner', ben)
  ]
  const known = invitationsOf(ben.group).find(({ id }) => id === ofAda.id)
  await world.closeAll(1000)
  const puppet = await accept(claimed)
  await remove(ben)
  await expect(accept(kept)).rejects.toMatchObject(ended('withdrawn'))
  expect(await world.visit(await accept(ofAda), 'jam')).toEqual(['jam', 'tea'])
  expect(await world.visit(puppet)).toEqual([])

  if (known === undefined) throw new Error('Ben does not know the invitation')
  const { host } = ben.app
  const register = new InvitationRegister(host, known)
  const forged = claimOf(idOf(ben), newKeyPair(host.environment), known.token)
  await world.settled(register.replace(await world.settled(register.read()), forged))
  await world.visit(ada)
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Cy member', 'Dee member'])
})

test('a modified page gains nothing by a link that it gets after the guest has come', async () => {
  const { world, ada, invite, accept, replaceLink, registerOf } = await inviting()
  const invitation = await invite('Gran', 'viewer')
  const [owned] = invitationsOf(ada.group)
  const oldLink = ada.group.invite
  await world.closeAll(1000)
  const gran = await accept(invitation)
  const { guest, register } = registerOf(invitation)
  const { environment } = gran.app.host
  const write = async (state: Parameters<typeof register.replace>[1]) =>
    world.settled(register.replace(await world.settled(register.read()), state))
  const guessed = '0'.repeat(64)

  await write(claimOf(newKeyPair(environment).id, guest, guessed))
  await world.visit(ada)
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben member', 'Cy member'])
  const bait = offerOf({ ...(owned as OwnedInvitation), token: guessed }, oldLink, environment)
  await write(bait)
  await replaceLink()
  expect((await world.settled(register.read())).document).toEqual(bait)
})

test('a guest who claims just as the link changes waits, keeps her edits, and gets in', async () => {
  const { world, ada, ben, invite, accept, registerOf } = await inviting()
  const invitation = await invite('Dee')
  const { document: stale } = await world.settled(registerOf(invitation).register.read())
  // A new owner means a new owners' key, so the guest must follow the rosters into another register.
  await world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
  await world.closeAll(1000)
  const { register } = registerOf(invitation)
  await world.settled(register.replace(await world.settled(register.read()), stale as Offer))
  const dee = await accept(invitation)
  expect(await world.visit(dee, 'jam')).toEqual(['jam'])
  expect([membershipOf(dee.group).link.isAwaited, isJoining(dee.group)]).toEqual([true, true])
  await world.visit(ben)
  expect(await world.visit(dee)).toEqual(['jam', 'tea'])
  expect(await world.visit(ada)).toEqual(['jam', 'tea'])
})

test('an invitation made while another owner changes the link is carried over', async () => {
  const { world, ada, ben, cy, accept } = await inviting()
  await world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
  await world.visit(ben)
  const [invitation] = await world.settled(
    Promise.all([
      ben.person.invite(ben.group.id, { name: 'Dee', page }),
      ada.person.remove(ada.group.id, idOf(cy))
    ])
  )
  await world.visit(ada, 'jam')
  expect(await world.visit(await accept(invitation))).toEqual(['jam', 'tea'])
})

test('an emptied relay gets back an offer from an owner, and a claim from its guest', async () => {
  const { world, relay, ada, ben, invite, accept, replaceLink } = await inviting()
  const [forGran, forDee] = [await invite('Gran', 'viewer'), await invite('Dee')]
  await world.closeAll(1000)
  const gran = await accept(forGran)
  await world.visit(gran)
  await world.visit(ben)
  relay.restart(new Map())
  await expect(accept(forDee)).rejects.toMatchObject({ code: 'ERR_MAILBOX' })
  await world.visit(gran)
  await world.visit(ada)
  await replaceLink()
  await world.visit(await accept(forDee), 'jam')
  expect(await world.visit(gran)).toEqual(['jam', 'tea'])
})

test('an open invitation keeps its relay from being switched off', async () => {
  const { world, ada, ben, cy, invite, accept } = await inviting()
  const invitation = await invite('Dee')
  await world.settled(ada.person.moveToRelays(ada.group.id, 'https://new.example'))
  for (const device of [ben, cy]) await world.visit(device)
  const missing = async () => {
    await world.closeAll(1000)
    const peer = await world.arrive(ada)
    return world.settled(partsOnlyAtRelay(ada.app.host, ada.group, peer, relayUrl))
  }
  expect(await missing()).toMatchObject([{ kind: 'invitations', count: 1 }])
  expect(await world.visit(await accept(invitation))).toEqual(['tea'])
  expect(await missing()).toEqual([])
})

test.each([{ knows: 'has' }, { knows: 'has not' }])(
  'a removed person who $knows heard of it comes back after the relay is off',
  async story => {
    const { world, relay, ada, ben, cy, invite, accept, remove } = await inviting()
    await world.add(await world.offline(cy), 'gin')
    await world.closeAll(1000)
    await remove(cy)
    if (story.knows === 'has') await world.visit(cy)
    await world.settled(ada.person.moveToRelays(ada.group.id, 'https://new.example'))
    await world.visit(ben)
    relay.isAway = true
    await accept(await invite('Cy'), cy)
    expect(cy.records.groups.map(({ invite }) => invite.cluster)).toEqual([
      ada.group.invite.cluster
    ])
    expect(await world.visit(ada)).toEqual(['tea'])
  }
)

test('an owner who tries her own link does not use it up', async () => {
  const { world, ada, invite, accept } = await inviting()
  const invitation = await invite('Dee')
  await accept(invitation, ada)
  expect(ada.records.groups).toHaveLength(1)
  expect(await world.visit(await accept(invitation))).toEqual(['tea'])
})

test('a member who opens her invitation is listed once, and cannot use it after her removal', async () => {
  const { world, ada, ben, invite, accept, remove } = await inviting()
  const invitation = await invite('Benjamin')
  await world.closeAll(1000)
  await accept(invitation, ben)
  await world.visit(ada)
  expect(await invitedAt(ada)).toEqual([])
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben member', 'Cy member'])
  await remove(ben)
  await world.visit(ben)
  await expect(accept(invitation, ben)).rejects.toMatchObject(ended('used'))
})

test('a viewer who is invited as a member writes at once, and is listed once', async () => {
  const { world, ada, invite, accept } = await inviting()
  const gran = await accept(await invite('Gran', 'viewer'))
  await world.visit(gran)
  await world.visit(ada)
  const again = await invite('Gran')
  await world.closeAll(1000)
  await accept(again, gran)
  expect(await world.visit(gran, 'jam')).toEqual(['jam', 'tea'])
  expect(await world.visit(ada)).toEqual(['jam', 'tea'])
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben member', 'Cy member', 'Gran member'])
})

test('a removed person who is invited again brings no edit along, from any device', async () => {
  const { world, ada, cy, invite, accept, remove, replaceLink } = await inviting()
  const tablet = await world.link(cy)
  await world.visit(tablet)
  await world.add(await world.offline(cy), 'gin')
  await world.add(await world.offline(tablet), 'rum')
  await world.closeAll(1000)
  await remove(cy)
  await accept(await invite('Cy'), cy)
  expect(cy.records.groups).toHaveLength(1)
  expect(await world.visit(cy, 'jam')).toEqual(['jam', 'tea'])
  await replaceLink()
  await world.visit(tablet)
  expect(await world.visit(tablet)).toEqual(['jam', 'tea'])
  expect(await world.visit(ada)).toEqual(['jam', 'tea'])
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben member', 'Cy member'])
  const unsentAt = (device: PersonDevice) =>
    world.settled(unsentEditsOf(device.app.host, device.group.id))
  expect([await unsentAt(cy), await unsentAt(tablet)].map(edits => edits.length)).toEqual([1, 1])
})

test('a tablet at a link that the phone has skipped brings no edit along either', async () => {
  const { world, ada, cy, invite, accept, remove, replaceLink } = await inviting()
  const tablet = await world.link(cy)
  await replaceLink()
  await tablet.open()
  await world.cluster.run(4000)
  await world.add(await world.offline(tablet), 'rum')
  await world.closeAll(1000)
  await replaceLink()
  await remove(cy)
  await accept(await invite('Cy'), cy)
  await world.visit(cy)
  // The tablet reads the keyring before any roster, so only the phone can tell it of the removal.
  for (const { person } of [cy, tablet]) await world.settled(person.syncKeyring('always'))
  expect(tablet.group.invite.cluster).toBe(ada.group.invite.cluster)
  await world.visit(tablet)
  expect(await world.visit(tablet)).toEqual(['tea'])
  expect(await world.visit(ada)).toEqual(['tea'])
  expect(await world.settled(unsentEditsOf(tablet.app.host, tablet.group.id))).toHaveLength(1)
})

test('a removed person whose claim crashes before the link changes has the group once', async () => {
  const { world, cy, invite, remove, replaceLink, registerOf } = await inviting()
  await remove(cy)
  const invitation = await invite('Cy')
  void cy.person.acceptInvitation(invitation.link)
  await world.cluster.runUntil(() => cy.records.person.claims !== undefined)
  await world.closeAll(1000)
  const { register } = registerOf(invitation)
  for (const { claim } of cy.records.person.claims ?? [])
    await world.settled(register.replace(await world.settled(register.read()), claim))
  await replaceLink()
  await world.settled(cy.person.resumeClaims())
  expect(cy.records.groups).toHaveLength(1)
  expect(await world.visit(cy, 'jam')).toEqual(['jam', 'tea'])
})

test("a removed member's own invitation takes no copy of the group from another removed one", async () => {
  const { world, ben, cy, accept, remove, registerOf } = await inviting()
  const first = ben.group.invite
  await remove(ben)
  await remove(cy)
  await world.visit(ben)
  const eve = await world.join('Cy', world.newInvite([relayUrl]), 'owner')
  await world.join('Fay', eve.group.invite)
  const invitation = await world.settled(eve.person.invite(eve.group.id, { name: 'Ben', page }))
  const [owned] = invitationsOf(eve.group)
  const forged = { ...eve.group.invite, firstCluster: first.cluster }
  const { register } = registerOf(invitation)
  const offer = offerOf(owned as OwnedInvitation, forged, eve.app.host.environment)
  await world.settled(register.replace(await world.settled(register.read()), offer))
  await accept(invitation, ben)
  expect(ben.records.groups.map(({ invite }) => invite.cluster)).toEqual([
    first.cluster,
    eve.group.invite.cluster
  ])
})

test('a modified page reads an unclaimed offer, also an expired one, and only a new link shuts it out', async () => {
  const { world, ada, invite, replaceLink, registerOf } = await inviting()
  const { guest, register } = registerOf(await invite('Dee'))
  async function offeredLink() {
    const { document } = await world.settled(register.read())
    return document?.state === 'open' ? termsOf(document, guest)?.invite : undefined
  }
  await replaceLink()
  await world.closeAll(15 * dayMs)
  const taken = await offeredLink()
  expect(taken).toEqual(ada.group.invite)
  await world.visit(ada)
  expect([await offeredLink(), ada.group.invite]).toEqual([undefined, taken])
  await replaceLink()
  expect(await offeredLink()).toBeUndefined()
  expect(ada.group.invite.secret).not.toBe(taken?.secret)
})

test("whoever has an invitation's link can spoil its claim only until an owner has seen it", async () => {
  const { world, ada, invite, accept, registerOf } = await inviting()
  const [seen, unseen] = [await invite('Gran', 'viewer'), await invite('Pa', 'viewer')]
  await world.closeAll(1000)
  await accept(seen)
  await world.visit(ada)
  await accept(unseen)
  for (const { register } of [seen, unseen].map(registerOf)) {
    const reading = await world.settled(register.read())
    await world.settled(register.replace(reading, { format: 1, state: 'withdrawn' }))
  }
  await world.visit(ada)
  expect(await rolesAt(ada)).toEqual(['Ada owner', 'Ben member', 'Cy member', 'Gran viewer'])
})

test('a former owner can spoil or redirect an invitation of her time, and knows no later one', async () => {
  const { world, ada, ben, invite, accept, remove } = await inviting()
  await world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
  const [spoiled, redirected] = [await invite('Dee'), await invite('Eli')]
  await world.visit(ben)
  const [known, oldKey] = [invitationsOf(ben.group), ownersKeyOf(ben.group)]
  await remove(ben)
  await invite('Fay')
  expect(ownedInvitations(rosterOf(ada.group), ada.group.invite, oldKey)).toEqual([])
  await world.closeAll(1000)
  const { host } = ben.app
  const elsewhere = world.newInvite([relayUrl])
  for (const each of known) {
    const register = new InvitationRegister(host, each)
    const ending = { format: 1, state: 'withdrawn' } as const
    const state = each.id === spoiled.id ? ending : offerOf(each, elsewhere, host.environment)
    await world.settled(register.replace(await world.settled(register.read()), state))
  }
  await expect(accept(spoiled)).rejects.toMatchObject(ended('withdrawn'))
  expect((await accept(redirected)).group.invite.secret).toBe(elsewhere.secret)
})

test('a restored relay reopens a used and a withdrawn invitation until somebody repairs it', async () => {
  const { world, relay, ada, invite, accept, withdraw } = await inviting()
  const [used, withdrawn] = [await invite('Dee'), await invite('Eli')]
  const backup = relay.snapshot()
  await accept(used)
  await withdraw(withdrawn)
  await world.closeAll(1000)
  relay.restart(backup)
  for (const invitation of [used, withdrawn])
    expect((await accept(invitation)).group.invite).toEqual(ada.group.invite)
})

test('a relay stores no name, role, guest or link of an invitation', async () => {
  const { world, relay, ada, invite, accept } = await inviting()
  const [claimed, open] = [await invite('Dorothea', 'viewer'), await invite('Elizabeth')]
  const guest = await accept(claimed)
  await world.visit(ada)
  const disk = [...relay.snapshot()]
    .map(([name, bytes]) => name + new TextDecoder().decode(bytes))
    .join()
  expect(disk).toContain(ada.group.invite.roster)
  const secrets = [readInvitationLink(open.link).secret, open.id, ada.group.invite.secret]
  for (const hidden of ['Dorothea', 'Elizabeth', 'viewer', idOf(guest), ...secrets])
    expect(disk).not.toContain(hidden)
})

test('a wrong call or a damaged link changes nothing', async () => {
  const { world, ada, ben, invite, accept } = await inviting()
  const before = ada.group.invite
  for (const options of [
    { page },
    { name: 'Dee' },
    { name: 'Dee', page, role: 'admin' },
    undefined
  ])
    await expect(ada.person.invite(ada.group.id, options as never)).rejects.toMatchObject({
      code: 'ERR_OPTIONS'
    })
  await expect(invite('Dee', 'member', ben)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  expect(ada.group.invite).toEqual(before)
  const { link } = await invite('Dee')
  await expect(accept({ link: link.slice(0, -3) })).rejects.toMatchObject({ code: 'ERR_INVITE' })
  expect(await world.visit(await accept({ link: `${link}.` }))).toEqual(['tea'])
})

test("a member leaves a viewer's invitation open, and can use it after her removal", async () => {
  const { world, ada, cy, remove } = await flat()
  const wish = { name: 'Cy', role: 'viewer', page } as const
  const { link } = await world.settled(ada.person.invite(ada.group.id, wish))
  await world.settled(cy.person.acceptInvitation(link))
  await remove(cy)
  await world.visit(ada, 'later')
  expect((await ada.people()).invitations).toMatchObject([{ name: 'Cy' }])
  await world.settled(cy.person.acceptInvitation(link))
  expect(await world.visit(cy)).toEqual(['later'])
})

test('an invitation that only one relay has is lost if another owner changes the link', async () => {
  const urls = [relayUrl, 'https://second.example']
  const { world, ada, ben } = await flat(urls)
  await world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
  await world.visit(ben)
  await world.closeAll(1000)
  const reachOnly = (url: string) => {
    for (const each of urls) world.relayAt(each).isAway = each !== url
  }
  reachOnly(relayUrl)
  const wish = { name: 'Dee', page: 'https://app.example' }
  const { link } = await world.settled(ada.person.invite(ada.group.id, wish))
  ada.crash()
  reachOnly('https://second.example')
  await expect(
    world.settled(ben.person.remove(ben.group.id, '0'.repeat(64), { force: true }))
  ).rejects.toMatchObject({ outcome: 'indeterminate' })
  await world.closeAll(1000)
  for (const owner of [ben, ada]) await world.visit(owner)
  expect((await ada.people()).invitations).toEqual([])
  const guest = world.newDevice()
  await world.settled(guest.person.acceptInvitation(link))
  await world.visit(guest)
  expect(isRemoved(guest)).toBe(true)
})

test('an expired invitation at an emptied relay tells the guest to ask for a new one', async () => {
  const { world, relay, ada, invite, accept } = await inviting()
  const invitation = await invite('Gran')
  await world.closeAll(100 * dayMs)
  await world.visit(ada)
  relay.restart(new Map())
  await world.visit(ada)
  await expect(accept(invitation)).rejects.toMatchObject({
    code: 'ERR_MAILBOX',
    message: expect.stringMatching(/expired.*ask for a new one/)
  })
})
