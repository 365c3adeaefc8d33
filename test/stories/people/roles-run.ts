/**
 * A run in which a group has several owners and viewers, invites people, and locks thieves out.
 *
 * The run founds a group, plays random *stories*, and then checks the final state. A story is a short
 * script, such as "Ada removes Ben while he has an unsent edit". Devices crash in the middle of its
 * calls, relays are restored from backups, and removed people use modified clients.
 *
 * `roles-model.ts` says what must come of the stories, and `roles-stage.ts` has their common steps.
 */
import { isReadOnly } from '../../../src/store/peer/derived-invites.ts'
import { editCalls } from '../../../src/groups/people/edits/edit-calls.ts'
import { readInvitationLink } from '../../../src/groups/people/invitations/invitation-link.ts'
import { secretsOf } from '../../../src/groups/people/invitations/invitation-register.ts'
import {
  membershipOf,
  ownersKeyOf,
  rosterOf
} from '../../../src/groups/people/records/membership.ts'
import { isOut } from '../../../src/groups/people/records/removal.ts'
import type { KeyPair } from '../../../src/groups/people/keys/person-key.ts'
import { inviteIn } from '../../../src/groups/people/formats/roster.ts'
import { reasonOf } from '../../../src/store/support/text.ts'
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import type { StoryOptions } from '../story-options.ts'
import { dayMs } from '../visits/visit-profile.ts'
import { leave, spoilCards } from './card-stories.ts'
import {
  actAtOnce,
  changeAndRestore,
  changeRole,
  forkRoster,
  handInEdits,
  returnByLink,
  stopWriter
} from './change-stories.ts'
import { changeInFormatOne } from './earlier-groups.ts'
import { inviteWithWrongClocks } from './clock-stories.ts'
import {
  claimAndRestore,
  invite,
  inviteAgain,
  tryOldInvitations,
  welcomeGuest,
  withdraw
} from './invitation-stories.ts'
import { checkStolenKeyrings, lockOutThief, raceThief } from './lockout-stories.ts'
import { emptyAfterChange, emptyBeforeChange } from './loss-stories.ts'
import { lockOutOffline } from './offline-lockout-stories.ts'
import { resultOf, sizeOf } from './people-result.ts'
import { PeopleWorld } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'
import { canWrite, type Person } from './roles-model.ts'
import { idOf, isRemoved, RolesStage } from './roles-stage.ts'
import { visitAndEdit, visitOffline } from './visit-stories.ts'

/** Each 30 of `--ops` give one step of the run: a visit with an edit, and a story. */
const operationsPerStep = 30
/** If removals leave fewer people than this, guests come before the next story. */
const peopleMin = 3

type Story = (stage: RolesStage) => Promise<unknown>

/** A story that is listed twice is drawn twice as often. */
const stories: readonly Story[] = [
  changeRole,
  stopWriter,
  stopWriter,
  returnByLink,
  actAtOnce,
  actAtOnce,
  changeAndRestore,
  forkRoster,
  emptyAfterChange,
  emptyBeforeChange,
  invite,
  invite,
  inviteWithWrongClocks,
  welcomeGuest,
  withdraw,
  claimAndRestore,
  lockOutThief,
  lockOutThief,
  lockOutThief,
  lockOutOffline,
  raceThief,
  spoilCards,
  leave,
  visitOffline
]

/**
 * These stories continue from earlier ones, such as by inviting a removed person again. If there is
 * nothing to continue from, they do nothing.
 */
const sequels: readonly Story[] = [inviteAgain, handInEdits, tryOldInvitations, visitOffline]

export async function simulateRoles(options: StoryOptions): Promise<SimulationResult> {
  const { operations, peers } = sizeOf(options)
  const world = new PeopleWorld(`roles ${options.seed}`, options.trace)
  const stage = new RolesStage(world)
  const { problems } = stage.model
  try {
    await foundGroup(stage, Math.max(peers, peopleMin))
    for (let done = 0; done < operations && problems.length === 0; done += operationsPerStep)
      await playStep(stage)
    if (problems.length === 0) await checkFinalState(stage)
  } catch (error) {
    stage.fail(`the run broke: ${reasonOf(error)}`)
  }
  return resultOf(world, options, problems, stage.outcomes)
}

async function playStep(stage: RolesStage): Promise<void> {
  const { model } = stage
  while (model.people.length < peopleMin && model.problems.length === 0)
    await play(stage, welcomeGuest)
  await play(stage, visitAndEdit)
  await play(stage, stage.pick(stories))
  if (stage.oneIn(2)) await play(stage, stage.pick(sequels))
}

/** Plays a story, closes all pages, and lets a second or some days pass. */
async function play(stage: RolesStage, story: Story): Promise<void> {
  await story(stage)
  await stage.world.closeAll(stage.pick([1000, 1000, 1000, dayMs, 5 * dayMs]))
}

/**
 * The group begins with one owner, and with members who have come by its link. In half of the runs
 * an earlier release has stored it, without a roster or with one of format 1.
 */
async function foundGroup(stage: RolesStage, size: number): Promise<void> {
  const { world, model } = stage
  const relays = Array.from(
    { length: stage.pick([1, 1, 2]) },
    (_, at) => `https://relay-${at}.example`
  )
  const origin = stage.pick(['new', 'new', 'no roster', 'format 1'] as const)
  stage.isFromEarlierRelease = origin !== 'new'
  let link = world.newInvite(relays)
  for (let count = 1; count <= size; count++) {
    const [name, device] = [stage.newName(), world.newDevice()]
    const role = count === 1 ? 'owner' : 'member'
    await world.settled(device.person.setName(name))
    device.add(link, role === 'owner' && origin !== 'new' ? 'earlier owner' : role)
    link = device.group.invite
    await world.visit(device)
    const linked = count < size && stage.oneIn(2) ? [await world.link(device)] : []
    model.admit({ name, ids: [idOf(device)], devices: [device, ...linked] }, role)
  }
  const [founder] = model.people as readonly [Person]
  const device = await stage.openAppOf(founder)
  await stage.arrive(founder, device)
  if (origin === 'format 1') {
    await world.settled(
      changeInFormatOne(
        device,
        model.people.map(({ ids }) => ids[0])
      )
    )
    await stage.arrive(founder, device)
  }
  stage.record(`founded a group (${origin})`, founder)
  await stage.checkAndAdoptRoles(device, [model.roles])
  await world.closeAll(1000)
}

async function checkFinalState(stage: RolesStage): Promise<void> {
  const { model } = stage
  await tryOldInvitations(stage)
  const owner = stage.pick(model.owners)
  const ownerDevice = await stage.openAppOf(owner)
  // The owner's first visit finishes what crashes have left half done. Her second gets the last edits.
  await stage.visit(owner, ownerDevice)
  for (const person of model.people)
    for (const device of person.devices) await checkRoleAndEdit(stage, person, device)
  await stage.visit(owner, ownerDevice)
  await checkOutsiders(stage, ownerDevice)
  const listed = await unsentTexts(stage)
  for (const person of model.people)
    await checkPerson(stage, person, listed, { owner, ownerDevice })
  await checkStolenKeyrings(stage, ownerDevice)
}

/** A viewer's device must have the read-only link. Any other must have the full link, and adds an item. */
async function checkRoleAndEdit(
  stage: RolesStage,
  person: Person,
  device: PersonDevice
): Promise<void> {
  const peer = await stage.arrive(person, device)
  const mayWrite = canWrite(stage.model.roles.get(person))
  const hasFullLink = !isReadOnly(device.group.invite)
  if (isRemoved(device) || hasFullLink !== mayWrite)
    stage.fail(`OUTDATED: a device of ${person.name} does not have her role`)
  else if (mayWrite) await stage.edit(person, device, peer)
  await stage.world.cluster.run(1000)
  device.crash()
}

/** One of a person's devices must show what the model has, and be able to do no more than her role allows. */
async function checkPerson(
  stage: RolesStage,
  person: Person,
  listed: readonly string[],
  { owner, ownerDevice }: { readonly owner: Person; readonly ownerDevice: PersonDevice }
): Promise<void> {
  const { world, model } = stage
  const device = stage.pick(person.devices)
  const texts = await world.itemsOf(await stage.arrive(person, device))
  model.checkAtEnd(person, texts, await device.people(), listed)
  if (model.roles.get(person) !== 'owner') {
    const removal = device.person.remove(device.group.id, owner.ids[0])
    await stage.expectRefusal(removal, 'ERR_FORBIDDEN', `${person.name} removes an owner`)
  }
  checkSecrets(stage, person, device, ownerDevice)
  device.crash()
  stage.record('checked', person)
}

/**
 * Each outsider visits, and tries to write. She must read nothing new, and must be told that she is
 * out.
 *
 * A modified client would ignore that message, so her keys are checked too. The newest roster, as
 * the owner's device has it, must open with none of them, nor with the key in any invitation.
 */
async function checkOutsiders(stage: RolesStage, { group }: PersonDevice): Promise<void> {
  const { world, model } = stage
  const roster = rosterOf(group)
  const opens = (keys: readonly KeyPair[]): boolean =>
    roster !== undefined && inviteIn(roster, group.invite, keys) !== undefined
  for (const { link, name } of model.invitations)
    if (opens([secretsOf(readInvitationLink(link).secret).guest]))
      stage.fail(`UNWANTED: whoever has seen the invitation of ${name} gets each new link`)
  for (const outsider of model.outsiders) {
    const { name, device } = outsider
    const peer = await world.arrive(device)
    const write = async (): Promise<void> => world.add(peer, `forged by ${name}`)
    if (isOut(device.group))
      await stage.expectRefusal(write(), 'ERR_READ_ONLY', `${name} writes although she is out`)
    if (!isReadOnly(device.group.invite)) await world.addAnyway(device, peer, `forged by ${name}`)
    await world.cluster.run(1000)
    model.checkOutsider(outsider, await world.itemsOf(peer))
    if (!isRemoved(device)) stage.fail(`UNWANTED: ${name} is not shut out`)
    if (opens(membershipOf(device.group).keys))
      stage.fail(`UNWANTED: ${name} has a key that opens the newest link`)
    if (ownersKeyOf(device.group)?.id === group.invite.roster)
      stage.fail(`UNWANTED: ${name} has the key that signs rosters`)
    device.crash()
  }
}

/**
 * A modified client can use whatever its device has stored. So a viewer's records must not contain
 * the full link's secret, and only an owner's may contain the key that signs rosters.
 */
function checkSecrets(
  stage: RolesStage,
  person: Person,
  { records }: PersonDevice,
  { group: groupAtOwner }: PersonDevice
): void {
  const stored = JSON.stringify(records)
  const role = stage.model.roles.get(person)
  if (role === 'viewer' && stored.includes(groupAtOwner.invite.secret))
    stage.fail(`UNWANTED: ${person.name} is a viewer, and has the link that writes`)
  if (role !== 'owner' && stored.includes(ownersKeyOf(groupAtOwner)?.seed ?? 'no key'))
    stage.fail(`UNWANTED: ${person.name} is no owner, and has the key that signs rosters`)
}

/** Resolves to the edits that the devices list as unsent. */
async function unsentTexts({ world, model }: RolesStage): Promise<readonly string[]> {
  const mayBeListed = model.items.filter(
    ({ fate }) => fate === 'is only listed' || fate === 'arrives or is listed'
  )
  const texts: string[] = []
  for (const device of new Set(mayBeListed.map(item => item.device))) {
    const { edits } = await world.settled(editCalls(device.app.host).unsentEdits(device.group.id))
    texts.push(...edits.flatMap(({ text }) => text ?? []))
    device.crash()
  }
  return texts
}
