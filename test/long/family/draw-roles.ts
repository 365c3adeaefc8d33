/** The turns with roles, invitations, lockouts and unsent edits. */
import type { Role } from '../../../src/groups/api/people.ts'
import {
  daysMax,
  isOut,
  nonOwner,
  tabOf,
  turnOf,
  type Device,
  type Family,
  type Invitation,
  type Turn
} from './family.ts'
import { personOf } from './story.ts'

const guests = ['Fay', 'Gus', 'Hal']
const roles: readonly Role[] = ['owner', 'member', 'viewer']
/** Guests and replaced phones come on top of the family's own `devicesMax`. */
const devicesWithGuestsMax = 7
/** The short invitation is over after any `monthsPass`. */
const invitationDays = { short: 14, long: 90 }

const hasRoom = ({ devices }: Family): boolean => devices.length < devicesWithGuestsMax
const viewer = (family: Family): Device | undefined =>
  family.pick(family.devices.filter(({ standing }) => standing === 'viewer'))

/** The user adds an entry with a photo, which stays on her device for now. */
function editOffline(family: Family, device: Device): void {
  family.close(device)
  const word = family.hasSecrets && device.oldVersion === undefined ? 'secret' : 'entry'
  const edits = [family.newEdit('photo', word), ...family.edits(device)]
  family.steps.push({ kind: 'offlineVisit', ...tabOf(device), edits })
}

/** A member becomes an owner, and removes somebody, who may be the owner who has promoted her. */
function addOwner(family: Family, device: Device): void {
  const person = personOf(device.name)
  family.changeLink({ call: 'setRole', person, role: 'owner' })
  family.owners.add(person)
  const other = family.member(({ name }) => personOf(name) !== person)
  if (other !== undefined && family.chance(0.7)) family.remove(other, device)
}

/** Her edits may be from before the change, or from before her device has heard of it. */
function makeViewer(family: Family, device: Device): void {
  const person = personOf(device.name)
  if (family.chance(0.4)) editOffline(family, device)
  family.changeLink({ call: 'setRole', person, role: 'viewer' })
  if (!device.isOpen && family.chance(0.5)) editOffline(family, device)
  // A device that never hears of the role sends its edits once she is a member again.
  for (const each of family.devicesOf(person)) {
    each.standing = 'viewer'
    each.hasSetAside = true
    family.visit(each, family.chance(0.5))
  }
  if (family.chance(0.3)) makeMember(family, device)
}

function makeMember(family: Family, { name }: Device): void {
  const person = personOf(name)
  family.changeLink({ call: 'setRole', person, role: 'member' })
  family.fillMailbox()
  for (const device of family.devicesOf(person)) {
    device.standing = 'member'
    if (device.hasSetAside) family.settleEdits(device)
    family.visit(device)
  }
}

function invite(family: Family, person: string, role: Role, days: number): Invitation {
  const by = family.ownersDevice()
  family.changeLink({ call: 'invite', person, role, days }, by)
  const inviter = personOf(by.name)
  const invitation = { person, role, inviter, expiresOnDay: family.days + days, isOpen: true }
  const earlier = family.invitations.findIndex(each => each.person === person)
  if (earlier >= 0) family.invitations.splice(earlier, 1)
  family.invitations.push(invitation)
  return invitation
}

function take(family: Family, invitation: Invitation): void {
  const { person, role } = invitation
  const device =
    family.devicesOf(person)[0] ?? family.addDevice(`${person}'s phone`, family.newApp())
  const admitter = family.ownersDevice()
  family.fillMailbox()
  // An owner's open page would make her an owner while she is still joining.
  family.close(device, ...family.devices.filter(each => role === 'owner' && family.isOwners(each)))
  family.steps.push({ kind: 'takeInvitation', ...tabOf(device) })
  invitation.isOpen = false
  device.hasSetAside ||= device.standing === 'removed'
  device.standing = role === 'viewer' ? 'viewer' : 'member'
  if (role === 'owner') family.steps.push({ kind: 'renewLink', ...tabOf(admitter), guest: person })
  if (role !== 'viewer' && device.hasSetAside) family.settleEdits(device)
  if (role === 'owner') family.owners.add(person)
}

function withdraw(family: Family, invitation: Invitation): void {
  family.steps.push({
    kind: 'withdraw',
    ...tabOf(family.ownersDevice()),
    person: invitation.person
  })
  invitation.isOpen = false
}

function tryInvitation(family: Family, { person }: Invitation): void {
  family.steps.push({ kind: 'tryInvitation', person })
}

/** An invitation is used, withdrawn or expires, or it stays open for the turns that follow. */
function inviteGuest(family: Family): void {
  const isFree = (guest: string): boolean =>
    family.devicesOf(guest).length === 0 &&
    !family.invitations.some(({ person, isOpen }) => person === guest && isOpen)
  const person = guests.find(isFree)
  if (person === undefined || !hasRoom(family)) return
  const fate = family.pick(['used', 'used', 'withdrawn', 'expired', 'open', 'open'] as const)
  const days = invitationDays[fate === 'expired' ? 'short' : 'long']
  const invitation = invite(family, person, family.pick(roles) ?? 'member', days)
  if (fate === 'used' && family.chance(0.5)) family.changeLink({ call: 'replaceLink' })
  if (fate === 'used') take(family, invitation)
  if (fate === 'withdrawn') withdraw(family, invitation)
  if (fate === 'expired' && family.days + days <= daysMax) family.pass(days)
  if (!invitation.isOpen && (fate !== 'used' || family.chance(0.6)))
    tryInvitation(family, invitation)
}

function openInvitation(family: Family): void {
  const invitation = family.pick(family.invitations)
  if (invitation === undefined) return
  if (invitation.isOpen) return take(family, invitation)
  const { person } = invitation
  const isTried = family.steps.some(step => step.kind === 'tryInvitation' && step.person === person)
  if (!isTried) tryInvitation(family, invitation)
}

/**
 * An invitation lies at one relay. Before that relay is emptied or switched off, the owners end the
 * open invitations, and see who has come.
 */
export function windUpInvitations(family: Family): void {
  if (family.invitations.length === 0) return
  for (const invitation of family.invitations.filter(({ isOpen }) => isOpen))
    (family.chance(0.6) ? take : withdraw)(family, invitation)
  family.steps.push({ kind: 'lookAtPeople', ...tabOf(family.ownersDevice()) })
  family.invitations.length = 0
}

function inviteBack(family: Family, device: Device): void {
  const drawn = family.pick(roles) ?? 'member'
  // Somebody who has left retires her former id by a card, which a viewer cannot write.
  const role = drawn === 'viewer' && device.standing === 'left' ? 'member' : drawn
  take(family, invite(family, personOf(device.name), role, invitationDays.long))
}

/** A removed person has unsent edits. She hands them to an owner, or is invited again. */
function removeAuthor(family: Family, device: Device): void {
  if (family.chance(0.6)) editOffline(family, device)
  family.remove(device)
  editOffline(family, family.updated(device))
  if (family.isOnlyDevice(device) && family.chance(0.5)) inviteBack(family, device)
  else family.settleEdits(device, true)
}

/** She locks the phone out from another device, which may be new. Whoever has the phone visits on. */
function losePhone(family: Family, phone: Device): void {
  const person = personOf(phone.name)
  family.fillMailbox()
  family.updated(phone)
  if (phone.standing === 'member') family.steps.push({ kind: 'subscribe', ...tabOf(phone) })
  if (!phone.isOpen && family.chance(0.4)) family.visit(phone, true)
  let kept = family.devicesOf(person).find(each => each !== phone)
  if (kept === undefined) {
    kept = family.addDevice(`${person}'s laptop ${family.devices.length}`, family.newApp())
    kept.standing = phone.standing
    family.steps.push({ kind: 'linkDevice', ...tabOf(phone), newDevice: tabOf(kept) })
  }
  const others = family.devicesOf(person).filter(each => each !== kept)
  const lost = others.map(({ name }) => name)
  if (family.isOwners(kept)) family.changeLink({ call: 'lockOut', person, lost }, kept)
  else {
    family.steps.push({ kind: 'askForLockout', ...tabOf(family.updated(kept)) })
    family.changeLink({ call: 'confirmLockout', person, lost })
  }
  family.endInvitationsBy(person)
  for (const device of others) device.standing = 'lockedOut'
  family.visit(family.ownersDevice())
  family.visit(phone, family.chance(0.5))
}

/** A device that was locked out comes back by a new device link, with its edits. */
function findPhone(family: Family, phone: Device): void {
  const kept = family.member(({ name }) => personOf(name) === personOf(phone.name))
  if (kept === undefined || phone.hasSetAside) return
  family.fillMailbox()
  family.close(phone)
  family.steps.push({ kind: 'linkDevice', ...tabOf(kept), newDevice: tabOf(phone) })
  phone.standing = 'member'
}

function phoneAmong(holds: (family: Family, device: Device) => boolean) {
  return (family: Family): Device | undefined => {
    const inGroup = family.devices.filter(each => ['member', 'viewer'].includes(each.standing))
    return hasRoom(family) ? family.pick(inGroup.filter(each => holds(family, each))) : undefined
  }
}

export const roleTurns: Readonly<Record<string, Turn>> = {
  addOwner: turnOf(8, nonOwner, addOwner),
  makeViewer: turnOf(7, nonOwner, makeViewer),
  makeMember: turnOf(8, viewer, makeMember),
  removeViewer: turnOf(2, viewer, (family, device) => family.remove(device)),
  inviteGuest: { weight: 16, add: inviteGuest },
  openInvitation: { weight: 10, add: openInvitation },
  inviteBack: turnOf(
    4,
    family => family.pick(family.devices.filter(each => isOut(each) && family.isOnlyDevice(each))),
    inviteBack
  ),
  removeAuthor: turnOf(8, nonOwner, removeAuthor),
  loseOwnersPhone: turnOf(
    4,
    phoneAmong((family, each) => family.isOwners(each)),
    losePhone
  ),
  loseOthersPhone: turnOf(
    4,
    phoneAmong((family, each) => !family.isOwners(each)),
    losePhone
  ),
  findPhone: turnOf(
    3,
    family => family.pick(family.devices.filter(({ standing }) => standing === 'lockedOut')),
    findPhone
  )
}
