/**
 * The story of a run with roles (`roles-run.ts`) in which the relays lose all their data around a
 * change. No acknowledged edit may then be on no device and in no list of unsent edits.
 */
import { editCalls } from '../../../src/groups/people/edits/edit-calls.ts'
import { changeRole, drawChange, makeChange } from './change-stories.ts'
import { tryInvitation, welcomeGuest } from './invitation-stories.ts'
import { lockOutThief } from './lockout-stories.ts'
import type { PersonDevice } from './person-device.ts'
import { canWrite, type Change, type Item, type Person, type Roles } from './roles-model.ts'
import { isRemoved, type RolesStage } from './roles-stage.ts'

const hourMs = 3_600_000

/** Ada hands the group to a member, and is then a member herself. */
async function handOver(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const owner = stage.pick(model.owners)
  const others = model.people.filter(person => model.roles.get(person) === 'member')
  if (others.length === 0) return
  const heir = stage.pick(others)
  const device = await stage.openAppOf(owner)
  await stage.arrive(owner, device)
  await world.settled(device.person.handOver(device.group.id, heir.ids[0]))
  const roles: Roles = new Map(model.roles).set(owner, 'member').set(heir, 'owner')
  await stage.checkAndAdoptRoles(device, [roles])
  stage.mayOfferOldLink = true
  stage.record('handed the group over', owner, heir.name)
}

async function moveToNewRelay(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const owner = stage.pick(model.owners)
  const device = await stage.openAppOf(owner)
  await stage.arrive(owner, device)
  const relay = `https://relay-${world.relays.size}.example`
  await world.settled(device.person.moveToRelays(device.group.id, relay))
  await stage.checkAndAdoptRoles(device, [model.roles])
  stage.record('moved to a new relay', owner)
}

/**
 * Visits on every device, and on those of owners also before that, so that each has all rosters. An
 * item that one of these visits sends reaches only the devices that come after it.
 */
async function visitAll(stage: RolesStage): Promise<void> {
  const { model } = stage
  for (const person of [...model.owners, ...model.people])
    for (const device of person.devices) await stage.visit(person, device)
}

async function emptyRelays(stage: RolesStage): Promise<void> {
  await stage.world.closeAll(1000)
  for (const relay of stage.world.relays.values()) relay.restart(new Map())
}

/** Strangers open the invitations that had expired when the owners refilled the relays. */
async function tryLostInvitations(stage: RolesStage): Promise<void> {
  const nowMs = stage.world.newDevice().clock.wallMs()
  for (const invitation of stage.model.invitations.filter(each => each.expiresAtMs <= nowMs)) {
    invitation.mayBeLost = true
    await tryInvitation(stage, invitation)
  }
}

/**
 * The relays are emptied after a change of any kind. Everybody has heard of the change by then, for
 * a relay that has lost a roster hides it until somebody who has it visits.
 */
export async function emptyAfterChange(stage: RolesStage): Promise<void> {
  const change = stage.pick([
    changeRole,
    changeRole,
    handOver,
    welcomeGuest,
    lockOutThief,
    moveToNewRelay
  ])
  await change(stage)
  await stage.world.closeAll(1000)
  await visitAll(stage)
  await emptyRelays(stage)
  stage.record(`emptied the relays after ${change.name}`, stage.pick(stage.model.owners))
  await visitAll(stage)
  await tryLostInvitations(stage)
}

/**
 * Ben adds an item, and Cy sees it an hour later. They may be one person. The relays are emptied, and
 * Ada, who lacks the item, removes Cy or makes her a viewer. Unless Cy has only seen it and keeps her
 * storage, Cy's device must list the item. She must also list each earlier item of hers that no other
 * writer has got, because a viewer can give the relays nothing back.
 */
export async function emptyBeforeChange(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const owner = stage.pick(model.owners)
  const endsWriting = ({ target, role }: Change): boolean =>
    model.roles.get(target) === 'member' && !canWrite(role)
  await visitAll(stage)
  const change = drawChange(stage, owner, endsWriting)
  if (change === undefined) return
  const { target } = change
  const author = stage.pick([target, stage.pick(model.people)])
  if (model.roles.get(author) !== 'member') return
  const [written, seen] = [stage.pick(author.devices), stage.pick(target.devices)]
  const item = await stage.edit(author, written, await stage.arrive(author, written))
  await world.cluster.run(1000)
  await world.closeAll(hourMs)
  for (let visits = 0; visits < 2; visits++) await stage.visit(target, seen)
  await emptyRelays(stage)
  if (item === undefined) return
  const stranded = model.itemsOnlyWith(target)
  for (const each of [item, ...stranded]) each.isInMailbox = false
  await makeChange(stage, change)
  await world.closeAll(1000)
  if (!canWrite(model.roles.get(target))) {
    await checkListed(stage, target, seen, item)
    for (const each of stranded)
      if (each !== item) await checkListed(stage, target, each.device, each)
    stage.record('lost the right to write after the relays were emptied', target)
  }
  await world.closeAll(1000)
  await visitAll(stage)
  await tryLostInvitations(stage)
}

/** After a visit, the device must list the item as unsent. A removed one lists only its own edits. */
async function checkListed(
  stage: RolesStage,
  { name }: Person,
  device: PersonDevice,
  item: Item
): Promise<void> {
  const { world } = stage
  await world.visit(device)
  const { edits } = await world.settled(editCalls(device.app.host).unsentEdits(device.group.id))
  const mustList = device === item.device || !isRemoved(device)
  if (mustList && !edits.some(({ text }) => text === item.text))
    stage.fail(`VANISHED: ${name} does not list "${item.text}", which the relays have lost`)
}
