/** The stories of personal invitations, of a run with roles (`roles-run.ts`). */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { Role } from '../../../src/groups/api/people.ts'
import { membershipOf } from '../../../src/groups/people/records/membership.ts'
import { dayMs } from '../visits/visit-profile.ts'
import type { PersonDevice } from './person-device.ts'
import type { Invitation, Person } from './roles-model.ts'
import { idOf, isRemoved, page, type RolesStage } from './roles-stage.ts'

/** An invitation is only claimed if it lasts this long, so that it cannot expire within the story. */
const storyMsMax = 3_600_000

/** An owner invites somebody, again if a crash has taken the link. */
export async function invite(
  stage: RolesStage,
  name: string = stage.newName()
): Promise<Invitation> {
  const { model, world } = stage
  const inviter = stage.pick(model.owners)
  const device = await stage.deviceOf(inviter)
  const role = stage.pick<Role>(['member', 'member', 'viewer', 'owner'])
  const options = { name, role, page, expiresInMs: stage.pick([2, 14, 90]) * dayMs }
  const call = (): ReturnType<PersonDevice['person']['invite']> =>
    device.person.invite(device.group.id, options)
  const rival = await linkChanger(stage, device)
  const first = call()
  const isDone = await stage.survives(Promise.all([first, rival?.()]), 'inviting', inviter)
  const made = await (isDone ? first : world.settled(call()))
  const invitation = { ...made, name, role, inviter, isOpen: true }
  model.invitations.push(invitation)
  if (!(await device.people()).invitations?.some(({ id }) => id === made.id))
    stage.fail(`OUTDATED: ${inviter.name} does not see that ${name} is invited`)
  await world.closeAll(1000)
  stage.note(`invited as ${role}`, inviter, name)
  return invitation
}

/** In a third of the cases, resolves to a call that replaces the link on an owner's device. */
async function linkChanger(
  stage: RolesStage,
  busy?: PersonDevice
): Promise<(() => Promise<void>) | undefined> {
  if (!stage.oneIn(3)) return undefined
  const owner = stage.pick(stage.model.owners)
  const device = await stage.deviceOf(owner)
  if (device === busy) return undefined
  const { person, group } = device
  return () => {
    stage.mayOfferOldLink = true
    stage.note('replaced the link meanwhile', owner)
    return stage.soon(() => person.replaceLink(group.id))
  }
}

function nowMs({ model }: RolesStage): number {
  return model.people[0]?.devices[0]?.clock.wallMs() ?? 0
}

function usableIn(stage: RolesStage): readonly Invitation[] {
  return stage.model.invitations.filter(
    ({ isOpen, expiresAtMs }) => isOpen && nowMs(stage) + storyMsMax < expiresAtMs
  )
}

/** Resolves to false if the invitation is refused as used, withdrawn or expired. */
async function accepts({ person }: PersonDevice, { link }: Invitation): Promise<boolean> {
  try {
    await person.acceptInvitation(link)
    return true
  } catch (error) {
    if (isStoreError(error) && error.code === 'ERR_INVITE') return false
    throw error
  }
}

/** A newcomer opens an invitation, which may be old. She may open it in two browsers at once. */
export async function welcomeGuest(stage: RolesStage): Promise<void> {
  const { world } = stage
  const usable = usableIn(stage)
  const invitation = usable.length > 0 ? stage.pick(usable) : await invite(stage)
  const browsers = Array.from({ length: stage.pick([1, 1, 2]) }, () => world.newDevice())
  const guest: Person = { name: invitation.name, ids: [''], devices: [] }
  const device = await claim(stage, guest, invitation, browsers)
  if (device === undefined) return
  guest.devices = stage.oneIn(3) ? [device, await world.link(device)] : [device]
}

/** A removed person is invited again. Her unsent edits must not come along, from any device. */
export async function inviteAgain(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  if (model.removed.length === 0) return
  const person = stage.pick(model.removed)
  const invitation = await invite(stage, person.name)
  const device = await claim(stage, person, invitation, [await stage.deviceOf(person)])
  if (device !== undefined) await world.settled(device.person.syncKeyring('always'))
  stage.note('came back', person)
}

/** Exactly one of the browsers must get the group, whatever crashes. Resolves to that browser. */
async function claim(
  stage: RolesStage,
  guest: Person,
  invitation: Invitation,
  browsers: readonly PersonDevice[]
): Promise<PersonDevice | undefined> {
  const { model, world } = stage
  const rival = await linkChanger(stage)
  let isToldToWait = false
  const open = (browser: PersonDevice): Promise<unknown> =>
    accepts(browser, invitation).catch((error: unknown) => {
      // A removed person's device knows that the offered link is replaced, and claims nothing yet.
      isToldToWait = stage.mayOfferOldLink && isStoreError(error) && error.code === 'ERR_MAILBOX'
      if (!isToldToWait || guest.devices.length === 0) throw error
    })
  const claims = browsers.map(browser => stage.soon(() => open(browser)))
  const hasGroup = ({ records }: PersonDevice): boolean =>
    records.groups.some(group => membershipOf(group).invitation?.id === invitation.id)
  if (!(await stage.survives(Promise.all([...claims, rival?.()]), 'a claim', guest))) {
    // The next start finishes a claim by itself. Only if none has arrived is the link opened again.
    for (const browser of browsers) await world.settled(browser.person.resumeClaims())
    if (!browsers.some(hasGroup)) await world.settled(open(browsers[0] as PersonDevice))
  }
  if (isToldToWait) {
    await stage.visit(stage.pick(model.owners))
    await world.settled(open(browsers[0] as PersonDevice))
    stage.note('had to wait for an owner', guest)
  }
  await world.closeAll(1000)
  invitation.isOpen = false
  const [device, second] = browsers.filter(hasGroup)
  if (browsers.some(({ records }) => records.groups.length > 1))
    stage.fail(`INVENTED: ${guest.name} has the group twice`)
  if (second !== undefined) stage.fail(`UNWANTED: the invitation of ${guest.name} has worked twice`)
  if (device === undefined) {
    stage.fail(`VANISHED: ${guest.name} has not got the group`)
    return undefined
  }
  if (guest.devices.length === 0) guest.devices = [device]
  model.admit(guest, invitation.role)
  model.unseenGuests.set(guest, invitation.inviter)
  await world.visit(device)
  if (isRemoved(device) && !stage.mayOfferOldLink)
    stage.fail(`OUTDATED: ${guest.name} has been offered a replaced link`)
  // An owner's visit lists a guest who waits, and gives an invited owner her role.
  if (isRemoved(device) || invitation.role === 'owner') {
    await stage.visit(stage.pick(model.owners.filter(owner => owner !== guest)))
    await world.visit(device)
  }
  if (isRemoved(device)) stage.fail(`VANISHED: ${guest.name} has used her invitation, and is out`)
  guest.ids = [membershipOf(device.group).invitation?.claim.person ?? '']
  stage.note(browsers.length > 1 ? 'came in one of two browsers' : 'came', guest)
  return device
}

/** Any owner withdraws an invitation. The relays may then forget that, until her next visit. */
export async function withdraw(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const usable = usableIn(stage)
  const invitation = usable.length > 0 ? stage.pick(usable) : await invite(stage)
  const owner = stage.pick(model.owners)
  const device = await stage.deviceOf(owner)
  await stage.visit(owner, device)
  const restore = stage.backUp()
  const call = (): Promise<void> => device.person.withdraw(device.group.id, invitation.id)
  if (!(await stage.survives(call(), 'withdrawing', owner))) await world.settled(call())
  invitation.isOpen = false
  stage.note('withdrew an invitation', owner, invitation.name)
  if (stage.oneIn(2)) {
    await restore()
    await stage.visit(owner, device)
    stage.note('restored a withdrawn invitation', owner)
  }
  await tryInvitation(stage, invitation)
}

/** The relays forget a claim. The guest's next visit must put it back. */
export async function claimAndRestore(stage: RolesStage): Promise<void> {
  const { world, model } = stage
  const invitation = await invite(stage)
  await stage.visit(invitation.inviter)
  const restore = stage.backUp()
  const device = world.newDevice()
  if (!(await world.settled(accepts(device, invitation))))
    return stage.fail(`VANISHED: ${invitation.name} has not got the group`)
  const guest: Person = { name: invitation.name, ids: [idOf(device)], devices: [device] }
  invitation.isOpen = false
  await world.visit(device)
  await restore()
  await world.visit(device)
  await tryInvitation(stage, invitation)
  await stage.visit(stage.pick(model.owners))
  model.admit(guest, invitation.role)
  stage.note('restored a used invitation', guest)
}

/** Strangers open the invitations that have been used, withdrawn or ended, or that have expired. */
export async function tryOldInvitations(stage: RolesStage): Promise<void> {
  const worthless = stage.model.invitations.filter(
    ({ isOpen, expiresAtMs }) => !isOpen || expiresAtMs <= nowMs(stage)
  )
  for (const invitation of worthless) await tryInvitation(stage, invitation)
}

async function tryInvitation(stage: RolesStage, invitation: Invitation): Promise<void> {
  const { world, model } = stage
  const name = `a stranger with the invitation of ${invitation.name}`
  const device = world.newDevice()
  stage.note('tried a worthless invitation', { name })
  if (!(await world.settled(accepts(device, invitation)))) return
  // The offer of an owner who has stepped down stays until an owner's visit, with a replaced link.
  if ((await world.visit(device)).length > 0 || !isRemoved(device))
    stage.fail(`UNWANTED: ${name} has got in`)
  model.shutOut(name, device)
}
