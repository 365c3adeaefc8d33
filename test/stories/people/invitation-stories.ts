/**
 * The stories of a run with roles (`roles-run.ts`) that are about personal invitations.
 *
 * An owner, Ada, makes an invitation for one *guest*, Ben. It lies at the relays, where it *offers* the
 * group's current link. Ben *claims* it by writing his own key there, after which it is used up. The
 * next owner who visits sees that claim, and lists Ben in the roster.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { Role } from '../../../src/groups/api/people.ts'
import { awaitedKey } from '../../../src/groups/people/records/lockout-keys.ts'
import { membershipOf } from '../../../src/groups/people/records/membership.ts'
import { checkRoster } from '../../../src/groups/people/rosters/roster-sync.ts'
import { dayMs } from '../visits/visit-profile.ts'
import type { PersonDevice } from './person-device.ts'
import type { Invitation, Person } from './roles-model.ts'
import { idOf, isRemoved, pageUrl, type RolesStage } from './roles-stage.ts'

/**
 * No story takes longer. A guest claims only an invitation that is valid for this long, so that it
 * cannot expire in the middle of her story.
 */
const storyMsMax = 3_600_000

/**
 * An owner invites somebody, and must then see the invitation in her list. If her page crashes
 * before she has got the invitation's link, she invites again.
 */
export async function invite(
  stage: RolesStage,
  name: string = stage.newName()
): Promise<Invitation> {
  const { model, world } = stage
  const inviter = stage.pick(model.owners)
  const device = await stage.openAppOf(inviter)
  const role = stage.pick<Role>(['member', 'member', 'viewer', 'owner'])
  const options = { name, role, page: pageUrl, expiresInMs: stage.pick([2, 14, 90]) * dayMs }
  const { cluster } = (await world.settled(checkRoster(device.app.host, device.group.id))).group
    .invite
  // A lockout that she has begun before she became an owner replaces the link now.
  let isLinkAtStake = awaitedKey(device.group) !== undefined
  const call = (): ReturnType<PersonDevice['person']['invite']> =>
    device.person.invite(device.group.id, options).catch((error: unknown) => {
      if (!isStoreError(error) || error.code !== 'ERR_USAGE' || !stage.isFromEarlierRelease)
        throw error
      stage.record('agreed to a new link', inviter)
      isLinkAtStake = true
      return device.person.invite(device.group.id, { ...options, force: true })
    })
  const replaceLink = await maybeLinkReplacement(stage, device)
  const first = call()
  const isDone = await stage.finishOrCrash(
    Promise.all([first, replaceLink?.()]),
    'inviting',
    inviter
  )
  const made = await (isDone ? first : world.settled(call()))
  if (!isLinkAtStake && !replaceLink && device.group.invite.cluster !== cluster)
    stage.fail(`VANISHED: inviting ${name} has ended the group's link`)
  const invitation = { ...made, name, role, inviter, isOpen: true }
  model.invitations.push(invitation)
  if (!(await device.people()).invitations.some(({ id }) => id === made.id))
    stage.fail(`OUTDATED: ${inviter.name} does not see that ${name} is invited`)
  await world.closeAll(1000)
  stage.record(`invited as ${role}`, inviter, name)
  return invitation
}

/**
 * In a third of the cases, prepares a second call to race with the story's own: an owner replaces
 * the group's link. Resolves to the function that starts this call. It is never made on the device
 * `busy`.
 */
async function maybeLinkReplacement(
  stage: RolesStage,
  busy?: PersonDevice
): Promise<(() => Promise<void>) | undefined> {
  if (!stage.oneIn(3)) return undefined
  const owner = stage.pick(stage.model.owners)
  const device = await stage.openAppOf(owner)
  if (device === busy) return undefined
  const { person, group } = device
  return () => {
    stage.mayOfferOldLink = true
    stage.record('replaced the link meanwhile', owner)
    return stage.afterRandomDelay(() => person.replaceLink(group.id))
  }
}

/** The true time, which the relays have. */
export function nowMs({ model }: RolesStage): number {
  const clock = model.people[0]?.devices[0]?.clock
  return clock === undefined ? 0 : clock.wallMs() - clock.wallSkewMs
}

function usableInvitations(stage: RolesStage): readonly Invitation[] {
  return stage.model.invitations.filter(
    ({ isOpen, expiresAtMs }) => isOpen && nowMs(stage) + storyMsMax < expiresAtMs
  )
}

/** Opens an invitation. Resolves to false if it is refused as used, withdrawn or expired. */
async function accepts(
  { person }: PersonDevice,
  { link, mayBeLost }: Invitation
): Promise<boolean> {
  try {
    await person.acceptInvitation(link)
    return true
  } catch (error) {
    if (!isStoreError(error)) throw error
    if (error.code === 'ERR_INVITE') return false
    if (
      mayBeLost &&
      error.code === 'ERR_MAILBOX' &&
      /expired.*ask for a new one/.test(error.message)
    )
      return false
    throw error
  }
}

/**
 * A newcomer opens an invitation, which may be many days old. She may open it in two browsers at
 * once, and may link a second device afterwards.
 */
export async function welcomeGuest(
  stage: RolesStage,
  given?: Invitation,
  skewMs = 0
): Promise<void> {
  const { world } = stage
  const usable = given ? [given] : usableInvitations(stage)
  const invitation = usable.length > 0 ? stage.pick(usable) : await invite(stage)
  const browsers = Array.from({ length: stage.pick([1, 1, 2]) }, () => world.newDevice())
  const guest: Person = { name: invitation.name, ids: [''], devices: [] }
  for (const { clock } of browsers) clock.wallSkewMs = skewMs
  const device = await claim(stage, guest, invitation, browsers)
  for (const { clock } of browsers) clock.wallSkewMs = 0
  if (device === undefined) return
  guest.devices = stage.oneIn(3) ? [device, await world.link(device)] : [device]
}

/**
 * Ada has removed Ben, and now invites him again. The edits that he could not send must stay
 * unsent, on each of his devices, until an owner accepts them.
 */
export async function inviteAgain(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  if (model.removed.length === 0) return
  const person = stage.pick(model.removed)
  const invitation = await invite(stage, person.name)
  const device = await claim(stage, person, invitation, [await stage.openAppOf(person)])
  if (device !== undefined) await world.settled(device.person.syncKeyring('always'))
  stage.record('came back', person)
}

/**
 * A guest claims an invitation in one or two browsers, and arrives in the group. Exactly one browser
 * must get the group, whatever crashes. Resolves to that browser, or to `undefined` if none has.
 */
async function claim(
  stage: RolesStage,
  guest: Person,
  invitation: Invitation,
  browsers: readonly PersonDevice[]
): Promise<PersonDevice | undefined> {
  const { model } = stage
  await openInBrowsers(stage, guest, invitation, browsers)
  invitation.isOpen = false
  const device = checkOneBrowserHasGroup(stage, guest, invitation, browsers)
  if (device === undefined) return undefined
  if (guest.devices.length === 0) guest.devices = [device]
  model.admit(guest, invitation.role)
  model.unseenGuests.set(guest, invitation.inviter)
  await visitAsGuest(stage, guest, invitation, device)
  guest.ids = [membershipOf(device.group).invitation?.claim.person ?? '']
  stage.record(browsers.length > 1 ? 'came in one of two browsers' : 'came', guest)
  return device
}

function hasGroupBy(invitation: Invitation, { records }: PersonDevice): boolean {
  return records.groups.some(group => membershipOf(group).invitation?.id === invitation.id)
}

/** The browsers open the invitation at once. The guest tries again after a crash, or if told to wait. */
async function openInBrowsers(
  stage: RolesStage,
  guest: Person,
  invitation: Invitation,
  browsers: readonly PersonDevice[]
): Promise<void> {
  const { model, world } = stage
  const [firstBrowser] = browsers as readonly [PersonDevice]
  const replaceLink = await maybeLinkReplacement(stage)
  let isToldToWait = false
  const open = (browser: PersonDevice): Promise<unknown> =>
    accepts(browser, invitation).catch((error: unknown) => {
      // Ben was in the group before, so his device can tell that the invitation offers a replaced
      // link. It then claims nothing, and tells him to wait. A newcomer must never get this error.
      isToldToWait = stage.mayOfferOldLink && isStoreError(error) && error.code === 'ERR_MAILBOX'
      const isNewcomer = guest.devices.length === 0
      if (!isToldToWait || isNewcomer) throw error
    })
  const claims = browsers.map(browser => stage.afterRandomDelay(() => open(browser)))
  const isDone = await stage.finishOrCrash(
    Promise.all([...claims, replaceLink?.()]),
    'a claim',
    guest
  )
  if (!isDone) {
    // A page finishes a stored claim when it starts. The guest opens the link again only if none did.
    for (const browser of browsers) await world.settled(browser.person.resumeClaims())
    if (!browsers.some(browser => hasGroupBy(invitation, browser)))
      await world.settled(open(firstBrowser))
  }
  if (isToldToWait) {
    const owner = stage.pick(model.owners)
    const device = stage.pick(owner.devices)
    const { cluster } = device.group.invite
    await stage.visit(owner, device)
    // A visit that follows a new link ends as soon as it has opened that link, unlike a real one.
    if (device.group.invite.cluster !== cluster) await stage.visit(owner, device)
    await world.settled(open(firstBrowser))
    stage.record('had to wait for an owner', guest)
  }
  await world.closeAll(1000)
}

/** Returns the browser that has got the group. */
function checkOneBrowserHasGroup(
  stage: RolesStage,
  guest: Person,
  invitation: Invitation,
  browsers: readonly PersonDevice[]
): PersonDevice | undefined {
  const [device, second] = browsers.filter(browser => hasGroupBy(invitation, browser))
  if (browsers.some(({ records }) => records.groups.length > 1))
    stage.fail(`INVENTED: ${guest.name} has the group twice`)
  if (second !== undefined) stage.fail(`UNWANTED: the invitation of ${guest.name} has worked twice`)
  if (device === undefined) stage.fail(`VANISHED: ${guest.name} has not got the group`)
  return device
}

/**
 * The guest's first visit, after which she must be in the group. In two cases an owner must visit
 * first: the guest has claimed a link that was replaced meanwhile, or she is to become an owner.
 */
async function visitAsGuest(
  stage: RolesStage,
  guest: Person,
  { role }: Invitation,
  device: PersonDevice
): Promise<void> {
  const { model, world } = stage
  await world.visit(device)
  if (isRemoved(device) && !stage.mayOfferOldLink)
    stage.fail(`OUTDATED: ${guest.name} has been offered a replaced link`)
  if (isRemoved(device) || role === 'owner') {
    await stage.visit(stage.pick(model.owners.filter(owner => owner !== guest)))
    await world.visit(device)
  }
  if (isRemoved(device)) stage.fail(`VANISHED: ${guest.name} has used her invitation, and is out`)
}

/**
 * Ada withdraws an invitation, which another owner may have made. In half of the cases the relays
 * are then restored, which revives the invitation, and Ada's next visit must withdraw it again.
 * Either way, it must not let a stranger in.
 */
export async function withdraw(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const usable = usableInvitations(stage)
  const invitation = usable.length > 0 ? stage.pick(usable) : await invite(stage)
  const owner = stage.pick(model.owners)
  const device = await stage.openAppOf(owner)
  await stage.visit(owner, device)
  const restore = stage.backUpRelays()
  const call = (): Promise<void> => device.person.withdraw(device.group.id, invitation.id)
  if (!(await stage.finishOrCrash(call(), 'withdrawing', owner))) await world.settled(call())
  invitation.isOpen = false
  stage.record('withdrew an invitation', owner, invitation.name)
  if (stage.oneIn(2)) {
    await restore()
    await stage.visit(owner, device)
    stage.record('restored a withdrawn invitation', owner)
  }
  await tryInvitation(stage, invitation)
}

/**
 * Ben claims an invitation, and the relays are restored from a backup in which it is still open.
 * Ben's next visit must write his claim again, so that a stranger cannot use the same invitation.
 */
export async function claimAndRestore(stage: RolesStage): Promise<void> {
  const { world, model } = stage
  const invitation = await invite(stage)
  await stage.visit(invitation.inviter)
  const restore = stage.backUpRelays()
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
  stage.record('restored a used invitation', guest)
}

/** Strangers open the invitations that have been used, withdrawn or ended, or that have expired. */
export async function tryOldInvitations(stage: RolesStage): Promise<void> {
  const invalid = stage.model.invitations.filter(
    ({ isOpen, expiresAtMs }) => !isOpen || expiresAtMs <= nowMs(stage)
  )
  for (const invitation of invalid) await tryInvitation(stage, invitation)
}

export async function tryInvitation(
  stage: RolesStage,
  invitation: Invitation,
  skewMs = 0
): Promise<void> {
  const { world, model } = stage
  const name = `a stranger with the invitation of ${invitation.name}`
  const device = world.newDevice()
  device.clock.wallSkewMs = skewMs
  stage.record('tried a worthless invitation', { name })
  if (!(await world.settled(accepts(device, invitation)))) return
  // Accepting may succeed: if Ada has stepped down, her invitation stays at the relays until an owner
  // visits. But it offers a replaced link, so the stranger must read nothing, and be told he is out.
  if ((await world.visit(device)).length > 0 || !isRemoved(device))
    stage.fail(`UNWANTED: ${name} has got in`)
  model.addOutsider(name, device)
}
