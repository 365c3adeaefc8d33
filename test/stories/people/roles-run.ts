/**
 * A run in which a group has several owners and viewers, invites people, and locks thieves out. The
 * seed draws one story after the other. Devices crash within the stories' calls, relays go back in
 * time, and some pages are modified.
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
import type { KeyPair } from '../../../src/groups/people/keys/person-key.ts'
import { inviteIn } from '../../../src/groups/people/formats/roster.ts'
import { reasonOf } from '../../../src/store/support/text.ts'
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import type { StoryOptions } from '../story-options.ts'
import { dayMs } from '../visits/visit-profile.ts'
import {
  actAtOnce,
  changeAndRestore,
  changeRole,
  forkRoster,
  handInEdits,
  returnByLink,
  stopWriter
} from './change-stories.ts'
import {
  claimAndRestore,
  invite,
  inviteAgain,
  tryOldInvitations,
  welcomeGuest,
  withdraw
} from './invitation-stories.ts'
import { checkStolenKeyrings, lockOutThief, raceThief } from './lockout-stories.ts'
import { resultOf, sizeOf } from './people-result.ts'
import { PeopleWorld } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'
import { canWrite, type Person } from './roles-model.ts'
import { idOf, isRemoved, RolesStage } from './roles-stage.ts'
import { visitAndEdit, visitOffline } from './visit-stories.ts'

/** A step is one visit and one story. */
const operationsPerStep = 30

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
  invite,
  invite,
  welcomeGuest,
  withdraw,
  claimAndRestore,
  lockOutThief,
  lockOutThief,
  lockOutThief,
  raceThief,
  visitOffline
]

/** These stories take up what earlier ones have left, and do nothing if that is nothing. */
const sequels: readonly Story[] = [inviteAgain, handInEdits, tryOldInvitations, visitOffline]

export async function simulateRoles(options: StoryOptions): Promise<SimulationResult> {
  const { operations, peers } = sizeOf(options)
  const world = new PeopleWorld(`roles ${options.seed}`, options.trace)
  const stage = new RolesStage(world)
  const { model } = stage
  const play = async (story: Story): Promise<void> => {
    await story(stage)
    await world.closeAll(stage.pick([1000, 1000, 1000, dayMs, 5 * dayMs]))
  }
  try {
    await found(stage, Math.max(peers, 3))
    for (
      let done = 0;
      done < operations && model.problems.length === 0;
      done += operationsPerStep
    ) {
      while (model.people.length < 3 && model.problems.length === 0) await play(welcomeGuest)
      await play(visitAndEdit)
      await play(stage.pick(stories))
      if (stage.oneIn(2)) await play(stage.pick(sequels))
    }
    if (model.problems.length === 0) await checkFinalState(stage)
  } catch (error) {
    stage.fail(`the run broke: ${reasonOf(error)}`)
  }
  return resultOf(world, options, model.problems, stage.outcomes)
}

/** The group begins with one owner, and with members who have come by its link. */
async function found(stage: RolesStage, size: number): Promise<void> {
  const { world, model } = stage
  const relays = Array.from(
    { length: stage.pick([1, 1, 2]) },
    (_, at) => `https://relay-${at}.example`
  )
  let link = world.newInvite(relays)
  for (let count = 1; count <= size; count++) {
    const [name, device] = [stage.newName(), world.newDevice()]
    const role = count === 1 ? 'owner' : 'member'
    await world.settled(device.person.setName(name))
    device.add(link, role)
    link = device.group.invite
    await world.visit(device)
    const more = count < size && stage.oneIn(2) ? [await world.link(device)] : []
    model.admit({ name, ids: [idOf(device)], devices: [device, ...more] }, role)
  }
  const [founder] = model.people as readonly [Person]
  const device = await stage.deviceOf(founder)
  await stage.arrive(founder, device)
  await stage.learn(device, [model.roles])
  await world.closeAll(1000)
}

async function checkFinalState(stage: RolesStage): Promise<void> {
  const { world, model } = stage
  await tryOldInvitations(stage)
  const owner = stage.pick(model.owners)
  const ownerDevice = await stage.deviceOf(owner)
  await stage.visit(owner, ownerDevice)
  for (const person of model.people)
    for (const device of person.devices) {
      const peer = await stage.arrive(person, device)
      if (
        isRemoved(device) ||
        isReadOnly(device.group.invite) === canWrite(model.roles.get(person))
      )
        stage.fail(`OUTDATED: a device of ${person.name} does not have her role`)
      else if (canWrite(model.roles.get(person))) await stage.edit(person, device, peer)
      await world.cluster.run(1000)
      device.crash()
    }
  await stage.visit(owner, ownerDevice)
  await checkOutsiders(stage, ownerDevice)
  const listed = await unsentTexts(stage)
  for (const person of model.people) {
    const device = stage.pick(person.devices)
    const texts = await world.itemsOf(await stage.arrive(person, device))
    model.checkAtEnd(person, texts, await device.people(), listed)
    if (model.roles.get(person) !== 'owner') {
      const removal = device.person.remove(device.group.id, owner.ids[0])
      await stage.expectRefusal(removal, 'ERR_FORBIDDEN', `${person.name} removes an owner`)
    }
    checkSecrets(stage, person, device, ownerDevice)
    device.crash()
    stage.note('checked', person)
  }
  await checkStolenKeyrings(stage, ownerDevice)
}

/** Each outsider visits, and tries to write. No key that she may have opens the newest roster. */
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
    if (!isReadOnly(device.group.invite)) await world.add(peer, `forged by ${name}`)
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

/** A modified page can use whatever its device has stored. */
function checkSecrets(
  stage: RolesStage,
  person: Person,
  { records }: PersonDevice,
  { group }: PersonDevice
): void {
  const [stored, role] = [JSON.stringify(records), stage.model.roles.get(person)]
  if (role === 'viewer' && stored.includes(group.invite.secret))
    stage.fail(`UNWANTED: ${person.name} is a viewer, and has the link that writes`)
  if (role !== 'owner' && stored.includes(ownersKeyOf(group)?.seed ?? 'no key'))
    stage.fail(`UNWANTED: ${person.name} is no owner, and has the key that signs rosters`)
}

/** Resolves to the edits that the devices list as unsent. */
async function unsentTexts({ world, model }: RolesStage): Promise<readonly string[]> {
  const inDoubt = model.items.filter(({ fate }) => fate.endsWith('listed'))
  const texts: string[] = []
  for (const device of new Set(inDoubt.map(item => item.device))) {
    const { edits } = await world.settled(editCalls(device.app.host).unsentEdits(device.group.id))
    texts.push(...edits.flatMap(({ text }) => text ?? []))
    device.crash()
  }
  return texts
}
