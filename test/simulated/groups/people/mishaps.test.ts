/** Everyday mishaps with invitations, roles and lockouts: double clicks, wrong clocks, mangled links. */
import { expect, test, vi } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Role } from '../../../../src/groups/api/people.ts'
import { isInvitationLink } from '../../../../src/store/engine/invite/link-fields.ts'
import { readInvitationLink } from '../../../../src/groups/people/invitations/invitation-link.ts'
import { newKeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { draftOf, type Plan } from '../../../../src/groups/people/rosters/roster-plan.ts'
import { peopleIn, type ListedPerson } from '../../../../src/groups/people/formats/roster.ts'
import { flat, idOf, isRemoved, relayUrl } from './flat.ts'

const page = 'https://app.example/'
const hourMs = 3_600_000
const yearMs = 365 * 24 * hourMs
const roleAt = async (device: PersonDevice, person: PersonDevice) =>
  (await device.people()).personOf(idOf(person))?.role

async function inviting() {
  const all = await flat()
  const { world, ada } = all
  const invite = (name: string, role: Role = 'member') =>
    world.settled(ada.person.invite(ada.group.id, { name, role, page }))
  async function accept({ link }: { link: string }, device = world.newDevice()) {
    await world.settled(device.person.acceptInvitation(link))
    return device
  }
  const setRole = (person: PersonDevice, role: Role) =>
    world.settled(ada.person.setRole(ada.group.id, idOf(person), role))
  await world.visit(ada, 'tea')
  return { ...all, invite, accept, setRole }
}

test('a link works after a messenger or a mail program has handled it', async () => {
  const { world, invite, accept } = await inviting()
  const { link } = await invite('Dee')
  const tracked = link.replace('#', '?click=1#')
  for (const mangled of [
    tracked,
    `${link}?source=mail`,
    `<${link}>`,
    link.replaceAll('&', '&amp;'),
    link.replace(/.{60}/g, '$&\r\n'),
    link.replace('#', '#/'),
    decodeURIComponent(link)
  ]) {
    expect(isInvitationLink(mangled)).toBe(true)
    expect(readInvitationLink(mangled)).toEqual(readInvitationLink(link))
  }
  expect(await world.visit(await accept({ link: tracked }))).toEqual(['tea'])
})

test('a guest who clicks twice joins once', async () => {
  const { world, ada, invite } = await inviting()
  const { link } = await invite('Dee')
  const dee = world.newDevice()
  const ids = await world.settled(Promise.all([1, 2].map(() => dee.person.acceptInvitation(link))))
  expect(ids).toEqual([dee.group.id, dee.group.id])
  await world.visit(dee)
  await world.visit(ada)
  expect((await ada.people()).members).toHaveLength(4)
})

test("each of a group's first invitations works if they are made at once", async () => {
  const { world, ada, accept } = await inviting()
  const names = Array.from({ length: 12 }, (_, index) => `Guest ${index}`)
  const invitations = await world.settled(
    Promise.all(names.map(name => ada.person.invite(ada.group.id, { name, page })))
  )
  await world.closeAll(1000)
  for (const invitation of invitations) await accept(invitation)
  await world.visit(ada)
  expect((await ada.people()).members).toHaveLength(3 + names.length)
})

test('an owner whose clock is ahead ends no invitation, and loses no guest', async () => {
  const { world, ada, invite, accept } = await inviting()
  const [claimed, open] = [await invite('Gran', 'viewer'), await invite('Dee')]
  await world.closeAll(1000)
  const gran = await accept(claimed)
  ada.clock.wallSkewMs = yearMs
  await world.visit(ada)
  expect(await roleAt(ada, gran)).toBe('viewer')
  expect(await world.visit(await accept(open))).toEqual(['tea'])
})

test("an owner's page reads many open invitations within a budget of requests", async () => {
  const { world, relay, ada, invite } = await inviting()
  await world.arrive(ada)
  for (let count = 0; count < 20; count++) await invite('Dee')
  const opened = vi.spyOn(relay, 'mailbox')
  async function requestsIn(durationMs: number) {
    opened.mockClear()
    await world.cluster.run(durationMs)
    // Reading an invitation opens its mailbox once, and makes two requests.
    return 2 * opened.mock.calls.filter(([id]) => id !== ada.group.invite.roster).length
  }
  const early = await requestsIn(120_000)
  await requestsIn(hourMs / 2)
  const late = await requestsIn(hourMs)
  expect(Math.min(early, late)).toBeGreaterThan(0)
  expect(early).toBeLessThanOrEqual(120)
  expect(24 * late).toBeLessThanOrEqual(8640)
})

test('the page gets a turn while a link is sealed for many people', async () => {
  const { world, ada } = await inviting()
  const { environment } = ada.app.host
  const owner = { id: idOf(ada), role: 'owner' } as const
  const members = Array.from({ length: 30 }, (): ListedPerson => {
    return { id: newKeyPair(environment).id, role: 'member' }
  })
  const plan: Plan = { people: [owner, ...members], relays: [relayUrl], invitations: [] }
  const order: string[] = []
  environment.schedule(0, () => order.push('page'))
  const draft = draftOf(ada.group, [], plan, environment).finally(() => order.push('draft'))
  expect(peopleIn((await world.settled(draft)).roster)).toEqual(plan.people.map(({ id }) => id))
  expect(order).toEqual(['page', 'draft'])
})

test.for(['', '語'.repeat(100), '👩‍👩‍👧 \u202E"<b>\n\0', '\uFEFFDee', 'Dee \uD83D'])(
  'an odd name stops neither its guest nor a new link (%#)',
  async name => {
    const { world, ada, cy, invite, accept, remove } = await inviting()
    const invitation = await invite(name)
    await remove(cy)
    const guest = await accept(invitation)
    expect(await world.visit(guest)).toEqual(['tea'])
    await world.visit(ada)
    expect((await ada.people()).personOf(idOf(guest))?.name).toBe(name.replace(/\uD83D$/, '\uFFFD'))
  }
)

test('of two owners who step down at once, one stays', async () => {
  const { world, ada, ben, setRole } = await inviting()
  await setRole(ben, 'owner')
  await world.visit(ben)
  await world.settled(
    Promise.allSettled(
      [ada, ben].map(each => each.person.setRole(each.group.id, idOf(each), 'member'))
    )
  )
  for (const each of [ada, ben, ada]) await world.visit(each)
  expect((await ada.people()).members.filter(({ isOwner }) => isOwner)).toHaveLength(1)
})

test('an owner who opens an invitation for a viewer stays an owner', async () => {
  const { world, ada, ben, invite, accept, setRole } = await inviting()
  await setRole(ben, 'owner')
  await world.visit(ben)
  const invitation = await invite('Gran', 'viewer')
  await accept(invitation, ben)
  await accept(invitation)
  await world.visit(ada)
  expect(await roleAt(ada, ben)).toBe('owner')
})

test.for([true, false])(
  'an invitation does not give back a role that an owner has taken (guest is listed: %s)',
  async isListed => {
    const { world, ada, invite, accept, setRole } = await inviting()
    const invitation = await invite('Dee', 'owner')
    await world.closeAll(1000)
    const dee = await accept(invitation)
    await world.visit(dee)
    if (isListed) await world.visit(ada)
    await setRole(dee, 'member')
    await accept(invitation, dee)
    for (const each of [dee, ada, ada]) await world.visit(each)
    expect(await roleAt(ada, dee)).toBe('member')
  }
)

test('a person is removed and invited again twice', async () => {
  const { world, ada, cy, invite, accept, remove } = await inviting()
  for (const role of ['viewer', 'member'] as const) {
    await remove(cy)
    await world.visit(cy)
    await accept(await invite('Cy', role), cy)
    expect(await world.visit(cy)).toEqual(['tea'])
    await world.visit(ada)
    expect([isRemoved(cy), await roleAt(ada, cy)]).toEqual([false, role])
    expect((await ada.people()).members).toHaveLength(3)
  }
})

test.for([0, 20, 100])(
  'an owner who clicks twice on a lockout keeps her group (%i)',
  async gapMs => {
    const { world, ada, ben, cy, remove } = await inviting()
    const phone = await world.link(ada)
    await world.visit(phone)
    const first = ada.person.lockOut()
    first.catch(() => undefined)
    await world.cluster.run(gapMs)
    const results = await world.settled(Promise.all([first, ada.person.lockOut()]))
    expect(results).toEqual([{ unlockable: [] }, { unlockable: [] }])
    await world.visit(ada, 'jam')
    await remove(cy)
    expect(await world.visit(ben)).toEqual(['jam', 'tea'])
    expect(await world.visit(phone)).toEqual(['tea'])
  }
)
